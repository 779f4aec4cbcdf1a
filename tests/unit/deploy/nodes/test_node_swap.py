"""Test that a node's cgroup allows swap wherever its kubelet's setting comes from."""

import pytest

from argosy.deploy.nodes.node import _may_swap
from argosy.deploy.spec.cluster import ClusterConfig, NodeConfig

LIMITED = ("--swap-behavior=LimitedSwap",)


@pytest.mark.parametrize(
    ("shared", "own", "expected"),
    [((), (), False), (LIMITED, (), True), ((), LIMITED, True), (LIMITED, ("--swap-behavior", "NoSwap"), False)],
)
def test_the_last_swap_behavior_decides(shared, own, expected) -> None:
    assert _may_swap(ClusterConfig(name="a", kubelet=shared), NodeConfig("node-1", 1, 0, 0, flags=own)) == expected
