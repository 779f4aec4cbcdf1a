"""Tests for image volumes."""

from pathlib import Path

from argosy._base.files.mounts import mounts_below
from argosy.node_agent.runtime.interface import FilesystemMount
from tests.unit.node_agent.volumes.volume_cases import Node, needs_root, pod_with_volume


@needs_root
def test_an_images_files_are_mounted_once_however_often_containers_start(tmp_path: Path) -> None:
    """The files of a single-layer image are a directory on the same file system."""
    layer = tmp_path / "layer"
    layer.mkdir()
    (layer / "word").write_text("hello")
    node, pod = Node(tmp_path / "node"), pod_with_volume({"image": {"reference": "files:v1"}})
    node.set_up(pod)
    try:
        for _ in range(2):
            node.volumes.mount_image(pod, "v", FilesystemMount("bind", str(layer), ("ro", "rbind")))
        assert (node.path(pod) / "word").read_text() == "hello"
        assert len(mounts_below(node.root)) == 1
    finally:
        node.tear_down()
    assert (layer / "word").exists() and mounts_below(node.root) == []
