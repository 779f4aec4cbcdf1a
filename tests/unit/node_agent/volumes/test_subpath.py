"""Tests that subPath mounts cannot escape their volume through symlinks."""

import os
from pathlib import Path

import pytest

from argosy._base.files.mounts import mounts_below
from argosy.node_agent.pod.machine_interfaces import VolumeError
from argosy.node_agent.volumes import atomic
from argosy.node_agent.volumes.source import ProjectedFile
from argosy.node_agent.volumes.subpath import SubPathError, open_inside
from tests.unit.node_agent.volumes.volume_cases import Node, needs_root, pod_with_volume


@pytest.mark.root
@needs_root
def test_a_sub_path_is_mounted_from_inside(tmp_path: Path) -> None:
    node = Node(tmp_path)
    pod = pod_with_volume({"emptyDir": {}})
    try:
        node.set_up(pod)
        exposed = node.path(pod, {"subPathExpr": "$(WHERE)/deep"})
        (exposed / "x").write_text("1")
        assert (node.path(pod) / "sub/deep/x").read_text() == "1"
        assert node.path(pod, {"subPath": "sub/deep/x"}).read_text() == "1"
        (node.path(pod) / "trap").symlink_to("/etc")
        with pytest.raises(VolumeError, match="leads out of the volume"):
            node.path(pod, {"subPath": "trap/passwd"})
        with pytest.raises(VolumeError, match="not set"):
            node.path(pod, {"subPathExpr": "$(NOWHERE)"})
    finally:
        node.tear_down()
    assert mounts_below(str(tmp_path)) == []


def test_links_are_followed_only_inside(tmp_path: Path) -> None:
    base = tmp_path / "v"
    (base / "real").mkdir(parents=True)
    (base / "real/file").write_text("in")
    (tmp_path / "secret").write_text("out")
    (base / "link").symlink_to("real")
    (base / "back").symlink_to("real/../real")
    (base / "up").symlink_to("../secret")
    (base / "loop").symlink_to("loop")
    (tmp_path / "alias").symlink_to(base)
    links = {
        "real/absolute": base / "real",
        "aliased": tmp_path / "alias/link",
        "around": "../v/real",
        "root": "/",
        "out": tmp_path / "secret",
        "sibling": f"{base}2",
        "through": f"{base}/real/../../secret",
        "circle": base / "circle",
    }
    for name, target in links.items():
        (base / name).symlink_to(target)
    (tmp_path / "v2").mkdir()
    for directory in ("link", "back", "real", "real/absolute", "aliased", "around", f"root{base}/real"):
        inside = f"{directory}/file"
        descriptor = open_inside(str(base), inside, create=False)
        assert Path(f"/proc/self/fd/{descriptor}").read_text() == "in"
        os.close(descriptor)
    with pytest.raises(SubPathError):
        open_inside(str(base), "missing", create=False)
    for outside in ("up", "loop", "../secret", "root", "out", "sibling/new", "through", "circle"):
        with pytest.raises(SubPathError):
            open_inside(str(base), outside, create=True)
    assert os.listdir(tmp_path / "v2") == []


def test_a_link_that_changes_after_it_was_resolved_does_not_lead_out(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    base, resolve = tmp_path / "v", os.path.realpath
    (base / "real").mkdir(parents=True)
    (base / "link").symlink_to(base / "real")

    def resolve_and_swap(path: str) -> str:
        found = resolve(path)
        if found == str(base / "real"):
            (base / "real").rmdir()
            (base / "real").symlink_to(tmp_path)
        return found

    monkeypatch.setattr(os.path, "realpath", resolve_and_swap)
    with pytest.raises(SubPathError, match="leads out"):
        open_inside(str(base), "link", create=False)


@pytest.mark.root
@needs_root
def test_file_sub_path_is_cleaned_up_after_a_kubelet_restart(tmp_path: Path) -> None:
    node, pod = Node(tmp_path), pod_with_volume({"emptyDir": {}})
    try:
        node.set_up(pod)
        (node.path(pod) / "file").write_text("1")
        assert node.path(pod, {"subPath": "file"}).read_text() == "1"
        (node.path(pod).parent / "stray").write_text("no volume")
    finally:
        Node(tmp_path).tear_down()
    assert os.listdir(tmp_path / "pods") == []


def test_what_a_container_creates_first_keeps_its_mode(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def lose_the_race(name: str, _mode: int, *, dir_fd: int) -> None:
        os.close(os.open(name, os.O_CREAT, 0o600, dir_fd=dir_fd))
        raise FileExistsError

    tmp_path.chmod(0o777)
    monkeypatch.setattr(os, "mkdir", lose_the_race)
    os.close(open_inside(str(tmp_path), "key", create=True))
    assert (tmp_path / "key").stat().st_mode & 0o777 == 0o600


def test_an_empty_variable_does_not_expose_the_whole_volume(tmp_path: Path) -> None:
    node, pod = Node(tmp_path), pod_with_volume({"emptyDir": {}})
    node.set_up(pod)
    mount = {"name": pod["spec"]["volumes"][0]["name"], "mountPath": "/data", "subPathExpr": "$(TENANT)"}
    with pytest.raises(VolumeError, match="missing value for TENANT"):
        node.volumes.mounts(pod, {"name": "main", "volumeMounts": [mount]}, {"TENANT": ""})


@pytest.mark.root
@needs_root
@pytest.mark.parametrize(
    "source",
    [
        {"configMap": {"name": "absent", "optional": True}},
        {"secret": {"secretName": "absent", "optional": True}},
        {"downwardAPI": {}},
        {"projected": {"sources": []}},
    ],
)
def test_an_absent_sub_path_becomes_a_directory_that_does_not_block_updates(tmp_path: Path, source) -> None:
    node = Node(tmp_path)
    pod = pod_with_volume(source)
    try:
        node.set_up(pod)
        assert os.listdir(node.path(pod, {"subPath": "late/deep"})) == []
        payload = dict.fromkeys(("late", "other"), ProjectedFile(b"1", 0o644))
        atomic.write_payload(str(node.path(pod)), payload, None, 0)
        assert (node.path(pod) / "other").read_text() == "1"
    finally:
        node.tear_down()


def test_a_created_sub_path_has_the_mode_of_the_volume(tmp_path: Path) -> None:
    tmp_path.chmod(0o777)
    (tmp_path / "private").mkdir(0o700)
    os.close(open_inside(str(tmp_path), "private/new", create=True))
    assert (tmp_path / "private/new").stat().st_mode & 0o777 == 0o777
