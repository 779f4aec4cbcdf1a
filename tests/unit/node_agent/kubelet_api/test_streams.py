"""Tests for exec, attach, port-forward and logs on real containers, with every installed kubectl."""

from pathlib import Path

import pytest

from tests.unit.node_agent.own_machine import Machines, needs_containerd


@pytest.mark.root
@needs_containerd
def test_streams_of_real_containers(tmp_path: Path) -> None:
    with Machines("tests.unit.node_agent.real_streams") as machines:
        machines.run(tmp_path)
