"""Tests for which ReplicaSets a rolling update scales, in what order and how far."""

import pytest

from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject
from argosy.control_plane.controllers.deployment.rolling_update import new_set_replicas, scale_down_old_sets

Size = tuple[int, int]
"""A ReplicaSet's desired and available replica counts."""


def deployment(replicas: int, surge: int, unavailable: int) -> JsonObject:
    rolling = {"maxSurge": surge, "maxUnavailable": unavailable}
    return {"spec": {"replicas": replicas, "strategy": {"type": "RollingUpdate", "rollingUpdate": rolling}}}


def replica_set(name: str, size: Size) -> JsonObject:
    return {
        "metadata": {"name": name, "uid": name, "creationTimestamp": "2026-01-01T00:00:00Z"},
        "spec": {"replicas": size[0]},
        "status": {"availableReplicas": size[1]},
    }


@pytest.mark.parametrize(
    ("unavailable", "old", "new", "expected"),
    [
        (0, [(10, 10)], (0, 0), [10]),  # all must stay available, and there are no new pods yet
        (2, [(10, 10)], (0, 0), [8]),
        (2, [(8, 8)], (5, 5), [3]),  # available new pods stand in for old ones
        (2, [(8, 8)], (5, 0), [8]),  # unavailable new pods allow no scale-down
        (2, [(8, 7)], (5, 0), [8]),  # not even when an old pod has failed too
        (2, [(10, 8)], (0, 0), [8]),  # phase 1 only: the unhealthy two are all that may go
        (2, [(8, 8), (5, 0)], (0, 0), [8, 0]),  # phase 1 reaches the younger set before phase 2 the older
        (0, [(5, 3), (5, 5)], (2, 2), [3, 5]),
        (2, [(3, 3), (7, 7)], (0, 0), [1, 7]),  # phase 2 begins with the oldest
        (5, [(3, 3), (7, 7)], (0, 0), [0, 5]),  # and goes on with the next
        (5, [(4, 2), (6, 6)], (0, 0), [0, 5]),  # both phases in one step
        (2, [(0, 0)], (10, 10), [0]),
    ],
)
def test_old_replicasets_scale_down_within_max_unavailable(
    unavailable: int, old: list[Size], new: Size, expected: list[int]
) -> None:
    sets = [replica_set(f"old-{number}", size) for number, size in enumerate(old)]
    newest = replica_set("young", new)
    steps = scale_down_old_sets(deployment(10, 3, unavailable), [newest, *sets], newest)
    shrunk = {meta.name(step.replica_set): step.replicas for step in steps}
    assert [shrunk.get(f"old-{number}", size[0]) for number, size in enumerate(old)] == expected
    assert all(shrunk[f"old-{number}"] < size[0] for number, size in enumerate(old) if f"old-{number}" in shrunk)


@pytest.mark.parametrize(("old", "new", "expected"), [(10, 0, 3), (8, 3, 5), (13, 0, 0), (0, 9, 10), (12, 2, 2)])
def test_new_replicaset_scales_up_within_max_surge(old: int, new: int, expected: int) -> None:
    sets = [replica_set("old", (old, old)), replica_set("young", (new, new))]
    assert new_set_replicas(deployment(10, 3, 2), sets, sets[1]) == expected
