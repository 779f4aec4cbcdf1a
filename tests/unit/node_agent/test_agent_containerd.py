"""Tests for the kubelet with real containers: containerd, CNI and cgroups."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.unit.node_agent.own_machine import Machines, needs_containerd

SCENES = (
    "whole_pod",
    "agent_restart",
    "node_crash",
    "bandwidth",
    "limits",
    "pod_limits",
    "hanging_shim",
    "lost_state",
    "hanging_volume",
    "unpacking",
    "cut_off",
    "collected_logs",
)


@pytest.fixture(scope="module")
def machines() -> Iterator[Machines]:
    with Machines("tests.unit.node_agent.real_node") as made:
        yield made


@pytest.mark.root
@needs_containerd
@pytest.mark.parametrize("scene", SCENES)
def test_on_a_real_node(scene: str, machines: Machines, tmp_path: Path) -> None:
    machines.run(tmp_path, scene)
