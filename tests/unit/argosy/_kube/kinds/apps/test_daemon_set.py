# ruff: noqa: E501  # tables of upstream messages, one to a line
"""Test DaemonSet defaults, validation, table columns and generation changes."""

import pytest

from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject
from tests.unit.argosy._kube.kinds.rules import (
    EARLIER_TIMESTAMP,
    create_errors,
    kind_of,
    prepare_for_create,
    table_cells,
    workload_spec,
)


def test_daemon_set_defaults_and_columns() -> None:
    obj = prepare_for_create("DaemonSet", {"spec": workload_spec()})
    assert obj["spec"]["updateStrategy"] == {
        "type": "RollingUpdate", "rollingUpdate": {"maxUnavailable": 1, "maxSurge": 0},
    }  # fmt: skip
    assert obj["spec"]["revisionHistoryLimit"] == 10
    assert create_errors("DaemonSet", {"spec": workload_spec()}) == []
    obj["status"] = {"desiredNumberScheduled": 3, "currentNumberScheduled": 2, "numberReady": 1}
    obj["metadata"]["creationTimestamp"] = EARLIER_TIMESTAMP
    assert table_cells("DaemonSet", obj) == {
        "Name": "x", "Desired": 3, "Current": 2, "Ready": 1, "Up-to-date": 0, "Available": 0,
        "Node Selector": "<none>", "Age": "90s", "Containers": "c,d", "Images": "i,j:1", "Selector": "app=a",
    }  # fmt: skip


def test_template_change_increments_the_template_generation() -> None:
    key = "deprecated.daemonset.template.generation"
    kind = kind_of("DaemonSet")
    old = prepare_for_create("DaemonSet", {"spec": workload_spec()})
    assert old["metadata"]["annotations"] == {key: "1"}
    new = meta.copy_object(old)
    new["metadata"]["annotations"] = {key: "7", "a": "b"}
    kind.prepare_update(new, old)
    assert new["metadata"]["annotations"] == {key: "1", "a": "b"}
    new["spec"]["template"]["spec"]["containers"][0]["image"] = "other"
    kind.prepare_update(new, old)
    assert new["metadata"]["annotations"] == {key: "2", "a": "b"}


@pytest.mark.parametrize(
    ("rolling", "failure"),
    [
        ({"maxUnavailable": 1, "maxSurge": 1}, "maxSurge: Invalid value: 1: may not be set when maxUnavailable is non-zero"),
        ({"maxUnavailable": 0, "maxSurge": "0%"}, "maxUnavailable: Required value: cannot be 0 when maxSurge is 0"),
        ({"maxUnavailable": "101%"}, "maxUnavailable: Invalid value: \"101%\": must not be greater than 100%"),
        ({"maxUnavailable": -1}, "maxUnavailable: Invalid value: -1: must be greater than or equal to 0"),
    ],
)  # fmt: skip
def test_daemon_set_rules(rolling: JsonObject, failure: str) -> None:
    strategy = {"type": "RollingUpdate", "rollingUpdate": rolling}
    found = create_errors("DaemonSet", {"spec": workload_spec(updateStrategy=strategy)})
    assert f"spec.updateStrategy.rollingUpdate.{failure}" in found
