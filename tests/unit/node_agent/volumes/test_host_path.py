"""Tests for checking and creating hostPath volumes."""

from pathlib import Path

import pytest

from argosy.node_agent.pod.machine_interfaces import VolumeError
from tests.unit.node_agent.volumes.volume_cases import Node, pod_with_volume


def test_host_paths_are_made_and_checked(tmp_path: Path) -> None:
    node = Node(tmp_path / "root")
    for type_, made in (
        ("DirectoryOrCreate", tmp_path / "d"),
        ("FileOrCreate", tmp_path / "f"),
    ):
        pod = pod_with_volume({"hostPath": {"path": str(made), "type": type_}})
        node.set_up(pod)
        assert node.path(pod) == made and made.exists()
    assert (tmp_path / "f").is_file() and (tmp_path / "d").is_dir()


def test_a_missing_path_without_a_type_is_left_to_the_runtime_and_has_no_sub_path(tmp_path: Path) -> None:
    node, missing = Node(tmp_path / "root"), tmp_path / "missing"
    node.set_up(pod := pod_with_volume({"hostPath": {"path": str(missing)}}))
    assert node.path(pod) == missing
    with pytest.raises(VolumeError, match=f"stat {missing}: no such file or directory"):
        node.path(pod, {"subPath": "data"})
    assert not missing.exists()
