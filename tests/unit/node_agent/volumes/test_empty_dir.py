"""Tests for an emptyDir's lifetime, size limit and disk usage."""

import asyncio
import os
from dataclasses import replace
from pathlib import Path

import pytest

from argosy._kube.objects.types import JsonObject
from argosy.node_agent.volumes.empty_dir import disk_usage_bytes
from tests.unit.node_agent.volumes.volume_cases import SURROUNDINGS, Node, needs_root, pod_with_volume


def test_disk_usage_of_a_directory_tree(tmp_path: Path) -> None:
    assert disk_usage_bytes(str(tmp_path)) == 0
    (tmp_path / "a").write_bytes(b"x" * 100_000)
    os.link(tmp_path / "a", tmp_path / "again")
    (tmp_path / "folder").mkdir()
    (tmp_path / "folder" / "b").write_bytes(b"x" * 50_000)
    (tmp_path / "folder" / "elsewhere").symlink_to("/proc")
    with (tmp_path / "hole").open("wb") as file:
        file.truncate(1 << 30)
    assert 150_000 <= disk_usage_bytes(str(tmp_path)) < 250_000


def test_an_empty_dir_lasts_while_the_pod_does(tmp_path: Path) -> None:
    node = Node(tmp_path)
    pod = pod_with_volume({"emptyDir": {}})
    node.set_up(pod)
    (node.path(pod) / "kept").write_text("x")
    node.set_up(pod)
    assert (node.path(pod) / "kept").exists()
    assert os.stat(node.path(pod)).st_mode & 0o777 == 0o777
    path = node.path(pod)
    node.tear_down()
    assert not path.exists()


@pytest.mark.root
@needs_root
@pytest.mark.parametrize(
    ("limit", "pod_limit", "size_mib"),
    [("", "64Mi", 64), ("16Mi", "64Mi", 16), ("1Gi", "64Mi", 64), ("", "", 128), ("1Gi", "", 128), ("0", "64Mi", 64)],
)
def test_an_empty_dir_in_memory_is_no_larger_than_its_pod(
    tmp_path: Path, limit: str, pod_limit: str, size_mib: int
) -> None:
    """The size is the smallest of the volume's, pod's and node's limits (upstream's
    `calculateEmptyDirMemorySize`).
    """
    node, source = Node(tmp_path), {"medium": "Memory", **({"sizeLimit": limit} if limit else {})}
    resources = {"limits": {"memory": pod_limit}} if pod_limit else {}
    pod = pod_with_volume({"emptyDir": source})
    pod["spec"]["containers"][0]["resources"] = resources
    try:
        asyncio.run(node.volumes.set_up(pod, replace(SURROUNDINGS, allocatable={"memory": "128Mi"})))
        found = os.statvfs(node.path(pod))
        assert found.f_blocks * found.f_frsize == size_mib << 20
    finally:
        node.tear_down()


@pytest.mark.root
@needs_root
@pytest.mark.parametrize(
    ("source", "group", "mode"),
    [({}, None, 0o777), ({}, 7, 0o2777), ({"medium": "Memory"}, None, 0o1777), ({"medium": "Memory"}, 7, 0o3777)],
)
def test_an_empty_dir_has_upstreams_mode(tmp_path: Path, source: JsonObject, group: int | None, mode: int) -> None:
    """In memory with an fsGroup the mode is `drwxrwsrwt`: a tmpfs has the sticky bit, and the kubelet keeps it."""
    node = Node(tmp_path)
    pod = pod_with_volume({"emptyDir": source}, securityContext={} if group is None else {"fsGroup": group})
    try:
        node.set_up(pod)
        node.set_up(pod)
        assert os.stat(node.path(pod)).st_mode & 0o7777 == mode
    finally:
        node.tear_down()
