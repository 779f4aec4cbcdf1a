"""Tests for which pods are updated first, and whether in place, later or by eviction."""

from typing import Any

import pytest

from argosy._kube.objects.times import rfc3339
from argosy._kube.objects.types import JsonObject
from argosy.control_plane.autoscaler.vertical.recommendation import build_container_recommendation
from argosy.control_plane.autoscaler.vertical.update_priority import (
    InPlaceAction,
    choose_in_place_action,
    compute_update_priority,
    count_evictable_pods,
    is_resize_disruptive,
    should_update,
)
from tests.unit.control_plane.autoscaler.vertical.test_pod_patch import pod as asking
from tests.unit.control_plane.autoscaler.vertical.test_recommendation import RECOMMENDED

NOW = 1_000_000.0


def pod_with_condition(
    type_: str, age_s: float, reason: str = "", message: str = "", phase: str = "Running"
) -> JsonObject:
    condition = {"type": type_, "status": "True", "lastTransitionTime": rfc3339(NOW - age_s)}
    condition |= {key: text for key, text in (("reason", reason), ("message", message)) if text}
    return {"spec": {"containers": []}, "status": {"phase": phase, "conditions": [condition]}}


@pytest.mark.parametrize(
    ("made", "disruptable", "expected"),
    [
        (pod_with_condition("Ready", 0), True, InPlaceAction.RESIZE),
        (pod_with_condition("Ready", 0), False, InPlaceAction.WAIT),
        (pod_with_condition("Ready", 0, phase="Pending"), True, InPlaceAction.WAIT),
        (pod_with_condition("PodResizePending", 299, "Deferred"), True, InPlaceAction.WAIT),
        (pod_with_condition("PodResizePending", 301, "Deferred"), True, InPlaceAction.EVICT),
        (pod_with_condition("PodResizePending", 301, "Deferred"), False, InPlaceAction.WAIT),
        (pod_with_condition("PodResizePending", 0, "Infeasible"), True, InPlaceAction.EVICT),
        (pod_with_condition("PodResizePending", 0, "Unheard"), True, InPlaceAction.EVICT),
        (pod_with_condition("PodResizeInProgress", 3599), True, InPlaceAction.WAIT),
        (pod_with_condition("PodResizeInProgress", 3601), True, InPlaceAction.EVICT),
        (pod_with_condition("PodResizeInProgress", 1, "Error", "busy"), True, InPlaceAction.EVICT),
    ],
)
def test_in_place_decision_for_a_pod(made: JsonObject, disruptable: bool, expected: InPlaceAction) -> None:
    assert choose_in_place_action(made, NOW, disruptable=disruptable) is expected


def test_priority_uses_actual_resources_rather_than_the_spec() -> None:
    bounds = {"target": {"cpu": "500m"}, "lowerBound": {"cpu": "400m"}, "upperBound": {"cpu": "600m"}}
    listed = [{"containerName": "app", **bounds}]
    made = asking(requests={"cpu": "500m"})
    assert not compute_update_priority(made, listed).is_outside_bounds
    small = {"name": "app", "resources": {"requests": {"cpu": "100m"}}}
    assert compute_update_priority({**made, "status": {"containerStatuses": [small]}}, listed).is_outside_bounds


def test_restart_container_resize_policy_is_disruptive() -> None:
    made = asking()
    assert not is_resize_disruptive(made)
    made["spec"]["containers"][0]["resizePolicy"] = [{"resourceName": "cpu", "restartPolicy": "RestartContainer"}]
    assert is_resize_disruptive(made)


def pod(cpu: str, *, started_s: float = 0.0, **status: Any) -> JsonObject:
    container = {"name": "web", "resources": {"requests": {"cpu": cpu, "memory": str(200 << 20)}}}
    return {
        "metadata": {"name": "p"},
        "spec": {"containers": [container]},
        "status": {"startTime": rfc3339(NOW - started_s), **status},
    }


LIST = [build_container_recommendation("web", RECOMMENDED, {}) or {}]


@pytest.mark.parametrize(
    ("cpu", "age_s", "expected"),
    [
        ("50m", 60, True),  # below the lower bound
        ("500m", 60, True),  # above the upper bound
        ("150m", 60, False),  # within, and young
        ("150m", 13 * 3600, True),  # within, but old and far from its target
        ("195m", 13 * 3600, False),  # close to its target
    ],
)
def test_pod_age_and_requests_decide_whether_it_is_updated(cpu: str, age_s: float, expected: bool) -> None:
    made = pod(cpu, started_s=age_s)
    assert should_update(made, compute_update_priority(made, LIST), NOW) is expected


def test_quickly_oom_killed_pod_is_updated_at_once() -> None:
    ended = {"reason": "OOMKilled", "startedAt": rfc3339(NOW - 90), "finishedAt": rfc3339(NOW - 60)}
    made = pod("150m", started_s=100, containerStatuses=[{"name": "web", "lastState": {"terminated": ended}}])
    assert should_update(made, compute_update_priority(made, LIST), NOW)
    assert should_update(made, compute_update_priority(made, LIST), NOW, 31), "evictAfterOOMSeconds: it ran for 30 s"
    assert not should_update(made, compute_update_priority(made, LIST), NOW, 30)


def test_pods_that_need_more_come_first() -> None:
    ranks = {cpu: compute_update_priority(pod(cpu), LIST).sort_key for cpu in ("50m", "150m", "800m")}
    assert sorted(ranks, key=lambda cpu: ranks[cpu], reverse=True) == ["50m", "150m", "800m"]


@pytest.mark.parametrize(
    ("replicas", "running", "evicted", "expected"),
    [
        (1, 1, 0, 0),
        (2, 2, 0, 1),
        (2, 1, 0, 0),
        (3, 3, 0, 1),
        (3, 3, 1, 0),
        (10, 10, 0, 5),
        (10, 7, 0, 2),
        (10, 4, 0, 0),
    ],
)
def test_concurrent_evictions_are_limited(replicas: int, running: int, evicted: int, expected: int) -> None:
    assert count_evictable_pods(replicas, running, evicted) == expected
