# ruff: noqa: E501  # tables of upstream messages, one to a line
"""Test Deployment defaults, validation and table columns."""

import pytest

from argosy._kube.objects.types import JsonObject
from tests.unit.argosy._kube.kinds.rules import (
    EARLIER_TIMESTAMP,
    create_errors,
    prepare_for_create,
    table_cells,
    update_errors,
    workload_spec,
)


def test_deployment_defaults_and_columns() -> None:
    obj = prepare_for_create("Deployment", {"spec": workload_spec()})
    spec = obj["spec"]
    assert (spec["replicas"], spec["revisionHistoryLimit"], spec["progressDeadlineSeconds"]) == (1, 10, 600)
    assert spec["strategy"] == {
        "type": "RollingUpdate",
        "rollingUpdate": {"maxUnavailable": "25%", "maxSurge": "25%"},
    }
    assert create_errors("Deployment", {"spec": workload_spec()}) == []
    obj["status"] = {"readyReplicas": 1, "updatedReplicas": 1, "availableReplicas": 0}
    obj["metadata"]["creationTimestamp"] = EARLIER_TIMESTAMP
    assert table_cells("Deployment", obj) == {
        "Name": "x", "Ready": "1/1", "Up-to-date": 1, "Available": 0, "Age": "90s",
        "Containers": "c,d", "Images": "i,j:1", "Selector": "app=a",
    }  # fmt: skip


@pytest.mark.parametrize(
    ("change", "failure"),
    [
        ({"replicas": -1}, "spec.replicas: Invalid value: -1: must be greater than or equal to 0"),
        ({"selector": None}, "spec.selector: Required value"),
        ({"selector": {}}, "spec.selector: Invalid value: {}: empty selector is invalid for deployment"),
        (
            {"selector": {"matchLabels": {"app": "b"}}},
            'spec.template.metadata.labels: Invalid value: {"app":"a"}: `selector` does not match template `labels`',
        ),
        (
            {"strategy": {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 0, "maxUnavailable": 0}}},
            "spec.strategy.rollingUpdate.maxUnavailable: Invalid value: 0: may not be 0 when `maxSurge` is 0",
        ),
        (
            {"strategy": {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": "x"}}},
            "spec.strategy.rollingUpdate.maxSurge: Invalid value: \"x\": a valid percent string must be a numeric string "
            "followed by an ending '%' (e.g. '1%',  or '93%', regex used for validation is '[0-9]+%')",
        ),
        (
            {"strategy": {"type": "Recreate", "rollingUpdate": {}}},
            "spec.strategy.rollingUpdate: Forbidden: may not be specified when strategy `type` is 'Recreate'",
        ),
        (
            {"strategy": {"type": "Blue"}},
            'spec.strategy: Unsupported value: {"type":"Blue"}: supported values: "Recreate", "RollingUpdate"',
        ),
        (
            {"minReadySeconds": 700},
            "spec.progressDeadlineSeconds: Invalid value: 600: must be greater than minReadySeconds",
        ),
    ],
)  # fmt: skip
def test_deployment_rules(change: JsonObject, failure: str) -> None:
    assert failure in create_errors("Deployment", {"spec": workload_spec(**change)})


def test_selectors_are_immutable() -> None:
    old = {"spec": {"selector": {"matchLabels": {"app": "a"}}}}
    new = {"spec": {"selector": {"matchLabels": {"app": "b"}}}}
    for name in ("Deployment", "ReplicaSet"):
        assert update_errors(name, new, old) == [
            'spec.selector: Invalid value: {"matchLabels":{"app":"b"}}: field is immutable'
        ]
        assert update_errors(name, old, old) == []
