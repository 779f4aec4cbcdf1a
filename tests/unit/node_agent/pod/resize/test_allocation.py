"""Tests for the limits of a pod's cgroup during a resize."""

import pytest

from argosy._kube.objects.types import JsonObject
from argosy.node_agent.pod.resize import allocation
from argosy.node_agent.pod_spec.resources import PodCgroupLimits

GIB, MIB = 1 << 30, 1 << 20


def make_resources(cpu: str, memory: str = "64Mi", *, limit_cpu: str = "", limit_memory: str = "") -> JsonObject:
    limits = {name: text for name, text in (("cpu", limit_cpu), ("memory", limit_memory)) if text}
    return {"requests": {"cpu": cpu, "memory": memory}, **({"limits": limits} if limits else {})}


@pytest.mark.parametrize(
    ("before", "after", "expected"),
    [
        (PodCgroupLimits(2, 10, 20), PodCgroupLimits(3, 5, 40), PodCgroupLimits(3, 10, 40)),
        (PodCgroupLimits(2, 0, 20), PodCgroupLimits(3, 5, 0), PodCgroupLimits(3, 0, 0)),
    ],
)
def test_pod_cgroup_limit_covers_old_and_new_size(
    before: PodCgroupLimits, after: PodCgroupLimits, expected: PodCgroupLimits
) -> None:
    assert allocation.widest_limits(before, after) == expected


@pytest.mark.parametrize(
    ("new", "old", "bytes_"),
    [("64Mi", "128Mi", 64 * MIB), ("128Mi", "64Mi", 0), ("64Mi", "", 64 * MIB), ("", "64Mi", 0), ("64Mi", "64Mi", 0)],
)
def test_which_memory_limits_shrink(new: str, old: str, bytes_: int) -> None:
    assert (
        allocation.lowered_memory_limit(make_resources("1", limit_memory=new), make_resources("1", limit_memory=old))
        == bytes_
    )
