"""Tests for the validation and defaulting of VPAs at admission."""

import asyncio
import base64
import json

import pytest

from argosy._kube.objects.types import JsonObject
from argosy.control_plane.autoscaler.vertical.vpa_validation import review_vpa
from tests.unit.control_plane.autoscaler.vertical_world import autoscaler

PATH = "spec.resourcePolicy.containerPolicies[0]"


def with_policy(mode_of_vpa: str = "Recreate", **policy: object) -> JsonObject:
    return autoscaler(mode_of_vpa, resourcePolicy={"containerPolicies": [{"containerName": "app", **policy}]})


def review(new: JsonObject, old: JsonObject | None = None) -> JsonObject:
    return asyncio.run(review_vpa({"request": {"object": new, "oldObject": old}}))["response"]


@pytest.mark.parametrize(
    ("vpa", "field"),
    [
        (with_policy(maxAllowed={"memory": "512m"}), f"{PATH}.maxAllowed[memory]"),
        (with_policy(minAllowed={"cpu": "0.5m"}), f"{PATH}.minAllowed[cpu]"),
        (with_policy(minAllowed={"cpu": 2}, maxAllowed={"cpu": "1500m"}), f"{PATH}.maxAllowed[cpu]"),
        (with_policy(containerName=""), f"{PATH}.containerName"),
        (with_policy(mode="Off", controlledValues="RequestsAndLimits"), f"{PATH}.controlledValues"),
        (with_policy(oomBumpUpRatio="0.9"), f"{PATH}.oomBumpUpRatio"),
        (with_policy(oomMinBumpUp="-1"), f"{PATH}.oomMinBumpUp"),
        (autoscaler(updatePolicy={"minReplicas": 1}), "spec.updatePolicy.updateMode"),
    ],
)
def test_invalid_vpa_is_rejected_unless_it_was_stored_so(vpa: JsonObject, field: str) -> None:
    for old in (None, autoscaler()):
        status = review(vpa, old)["status"]
        assert (status["code"], [each["field"] for each in status["details"]["causes"]]) == (422, [field])
    edited = {**vpa, "spec": {**vpa["spec"], "recommenders": [{"name": "other"}]}}
    response = review(edited, vpa)
    assert response["allowed"] and response["warnings"][0].startswith(field)


@pytest.mark.parametrize(
    "vpa",
    [
        with_policy(minAllowed={"cpu": "1m", "memory": "0.5Gi"}, maxAllowed={"memory": "512Mi"}),
        with_policy(maxAllowed={"memory": "a lot"}, minAllowed=[1]),
        autoscaler(resourcePolicy="none"),
    ],
)
def test_valid_vpa_passes_and_a_malformed_one_is_left_to_the_schema(vpa: JsonObject) -> None:
    assert review(vpa) == {"uid": "", "allowed": True}


def test_update_mode_is_defaulted_and_auto_is_deprecated() -> None:
    (operation,) = json.loads(base64.b64decode(review(autoscaler(updatePolicy=None))["patch"]))
    assert (operation["path"], operation["value"]) == ("/spec/updatePolicy", {"updateMode": "Recreate"})
    assert "deprecated" in review(autoscaler("Auto"))["warnings"][0]
