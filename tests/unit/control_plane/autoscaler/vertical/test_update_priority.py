"""Tests for which pods are updated first, and whether in place, later or by eviction."""

from typing import Any

import pytest

from argosy.control_plane.autoscaler.vertical.recommendation import container_recommendation
from argosy.control_plane.autoscaler.vertical.update_priority import (
    InPlace,
    evictable,
    in_place,
    is_disruptive,
    priority,
    should_update,
)
from argosy.objects.times import rfc3339
from argosy.objects.types import JsonObject
from tests.unit.control_plane.autoscaler.vertical.test_pod_patch import pod as asking
from tests.unit.control_plane.autoscaler.vertical.test_recommendation import RECOMMENDED

NOW = 1_000_000.0


def waiting(type_: str, age_s: float, reason: str = "", message: str = "", phase: str = "Running") -> JsonObject:
    condition = {"type": type_, "status": "True", "lastTransitionTime": rfc3339(NOW - age_s)}
    condition |= {key: text for key, text in (("reason", reason), ("message", message)) if text}
    return {"spec": {"containers": []}, "status": {"phase": phase, "conditions": [condition]}}


@pytest.mark.parametrize(
    ("made", "disruptable", "expected"),
    [
        (waiting("Ready", 0), True, InPlace.RESIZE),
        (waiting("Ready", 0), False, InPlace.WAIT),
        (waiting("Ready", 0, phase="Pending"), True, InPlace.WAIT),
        (waiting("PodResizePending", 299, "Deferred"), True, InPlace.WAIT),
        (waiting("PodResizePending", 301, "Deferred"), True, InPlace.EVICT),
        (waiting("PodResizePending", 301, "Deferred"), False, InPlace.WAIT),
        (waiting("PodResizePending", 0, "Infeasible"), True, InPlace.EVICT),
        (waiting("PodResizePending", 0, "Unheard"), True, InPlace.EVICT),
        (waiting("PodResizeInProgress", 3599), True, InPlace.WAIT),
        (waiting("PodResizeInProgress", 3601), True, InPlace.EVICT),
        (waiting("PodResizeInProgress", 1, "Error", "busy"), True, InPlace.EVICT),
    ],
)
def test_in_place_decision_for_a_pod(made: JsonObject, disruptable: bool, expected: InPlace) -> None:
    assert in_place(made, NOW, disruptable=disruptable) is expected


def test_priority_uses_actual_resources_rather_than_the_spec() -> None:
    bounds = {"target": {"cpu": "500m"}, "lowerBound": {"cpu": "400m"}, "upperBound": {"cpu": "600m"}}
    listed = [{"containerName": "app", **bounds}]
    made = asking(requests={"cpu": "500m"})
    assert not priority(made, listed).outside
    small = {"name": "app", "resources": {"requests": {"cpu": "100m"}}}
    assert priority({**made, "status": {"containerStatuses": [small]}}, listed).outside


def test_restart_container_resize_policy_is_disruptive() -> None:
    made = asking()
    assert not is_disruptive(made)
    made["spec"]["containers"][0]["resizePolicy"] = [{"resourceName": "cpu", "restartPolicy": "RestartContainer"}]
    assert is_disruptive(made)


def pod(cpu: str, *, started_s: float = 0.0, **status: Any) -> JsonObject:
    container = {"name": "web", "resources": {"requests": {"cpu": cpu, "memory": str(200 << 20)}}}
    return {
        "metadata": {"name": "p"},
        "spec": {"containers": [container]},
        "status": {"startTime": rfc3339(NOW - started_s), **status},
    }


LIST = [container_recommendation("web", RECOMMENDED, {}) or {}]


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
    assert should_update(made, priority(made, LIST), NOW) is expected


def test_quickly_oom_killed_pod_is_updated_at_once() -> None:
    ended = {"reason": "OOMKilled", "startedAt": rfc3339(NOW - 90), "finishedAt": rfc3339(NOW - 60)}
    made = pod("150m", started_s=100, containerStatuses=[{"name": "web", "lastState": {"terminated": ended}}])
    assert should_update(made, priority(made, LIST), NOW)
    assert should_update(made, priority(made, LIST), NOW, 31), "evictAfterOOMSeconds: it ran for 30 s"
    assert not should_update(made, priority(made, LIST), NOW, 30)


def test_pods_that_need_more_come_first() -> None:
    ranks = {cpu: priority(pod(cpu), LIST).rank for cpu in ("50m", "150m", "800m")}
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
    assert evictable(replicas, running, evicted) == expected
