"""Tests for exec, attach, port-forward and logs on real containers, with every installed kubectl."""

from pathlib import Path

import pytest

from tests.unit.node_agent.own_machine import needs_containerd, run_isolated


@pytest.mark.root
@needs_containerd
def test_streams_of_real_containers(tmp_path: Path) -> None:
    run_isolated("tests.unit.node_agent.real_streams", tmp_path)
