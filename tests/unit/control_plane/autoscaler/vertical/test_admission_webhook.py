"""Tests for the VPA admission webhook with valid and malformed reviews."""

import base64
import json

import pytest

from argosy._kube.objects import meta, selectors
from argosy._kube.objects.selectors import Selector
from argosy._kube.objects.types import JsonObject
from argosy.control_plane.autoscaler.target_ref import TargetLookupError
from argosy.control_plane.autoscaler.vertical.admission_webhook import AdmissionWebhook
from tests.support.scene import real_time, scene
from tests.unit.control_plane.autoscaler.vertical.test_pod_patch import RECOMMENDED, pod
from tests.unit.control_plane.autoscaler.vertical_world import autoscaler


@scene(real_time)
async def test_webhook_patches_pods_and_rejects_malformed_reviews() -> None:
    item = {**autoscaler(), "status": {"recommendation": RECOMMENDED}}
    lost = {**autoscaler(), "metadata": {"name": "lost", "namespace": "default"}}

    async def selector_of(each: JsonObject) -> Selector:
        if meta.name(each) == "lost":
            raise TargetLookupError("gone")
        return selectors.parse("app=web")

    async def top_controller_of(_namespace: str, each: JsonObject) -> tuple[str, str]:
        return "Deployment", meta.labels(each).get("owner", "web")

    webhook = AdmissionWebhook(
        lambda namespace: [lost, item] if namespace == "default" else [], selector_of, top_controller_of
    )
    foreign = {**pod(), "metadata": {"labels": {"app": "web", "owner": "other"}}}
    assert "patch" not in (await webhook.review({"request": {"namespace": "default", "object": foreign}}))["response"]
    review = {"request": {"uid": "u", "namespace": "default", "object": pod()}}
    answer = (await webhook.review(review))["response"]
    assert (answer["uid"], answer["allowed"], answer["patchType"]) == ("u", True, "JSONPatch")
    assert len(json.loads(base64.b64decode(answer["patch"]))) == 2
    elsewhere = {"request": {"uid": "u", "namespace": "other", "object": pod()}}
    assert (await webhook.review(elsewhere))["response"] == {"uid": "u", "allowed": True}
    with pytest.raises(ValueError, match="expected an AdmissionReview"):
        await webhook.review({"request": None})
