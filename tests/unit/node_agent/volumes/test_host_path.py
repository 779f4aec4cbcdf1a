"""Tests for checking and creating hostPath volumes."""

from pathlib import Path

from tests.unit.node_agent.volumes.volume_cases import Node, pod_with_volume


def test_host_paths_are_made_and_checked(tmp_path: Path) -> None:
    node = Node(tmp_path / "root")
    for type_, made in (
        ("DirectoryOrCreate", tmp_path / "d"),
        ("FileOrCreate", tmp_path / "f"),
        ("", tmp_path / "n"),
    ):
        pod = pod_with_volume({"hostPath": {"path": str(made), "type": type_}})
        node.set_up(pod)
        assert node.path(pod) == made and made.exists()
    assert (tmp_path / "f").is_file() and (tmp_path / "d").is_dir()
