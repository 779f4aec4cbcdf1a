"""Tests for the kubelet with real containers: containerd, CNI and cgroups."""

from pathlib import Path

import pytest

from tests.unit.node_agent.own_machine import needs_containerd, run_isolated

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


@pytest.mark.root
@needs_containerd
@pytest.mark.parametrize("scene", SCENES)
def test_on_a_real_node(scene: str, tmp_path: Path) -> None:
    run_isolated("tests.unit.node_agent.real_node", tmp_path, scene)
