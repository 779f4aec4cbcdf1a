"""Tests for volumes on a real file system: selected keys and modes, setup errors, and token refresh."""

import asyncio
import base64
import os
import shutil
import threading
from pathlib import Path
from typing import Any

import pytest

from argosy._base.files.mounts import mounts_below
from argosy._kube.objects import errors as status
from argosy._kube.objects.types import JsonObject
from argosy.node_agent.pod.machine_interfaces import VolumeError
from tests.unit.node_agent.volumes.volume_cases import Node, needs_root, pod_with_volume


def set_up_error(node: Node, source: JsonObject) -> VolumeError:
    with pytest.raises(VolumeError) as caught:
        node.set_up(pod_with_volume(source))
    return caught.value


def test_config_map_keys_items_and_modes(tmp_path: Path) -> None:
    node = Node(tmp_path)
    node.objects.config_maps["cfg"] = {"data": {"a": "1", "b": "2"}, "binaryData": {"c": "AAE="}}
    pod = pod_with_volume({"configMap": {"name": "cfg", "items": [{"key": "a", "path": "x/y", "mode": 0o440}]}})
    node.set_up(pod)
    assert (node.path(pod) / "x/y").read_text() == "1"
    assert os.stat(node.path(pod) / "x/y").st_mode & 0o777 == 0o440
    everything = pod_with_volume({"configMap": {"name": "cfg", "defaultMode": 0o444}})
    node.set_up(everything)
    assert (node.path(everything) / "c").read_bytes() == b"\x00\x01"
    node.objects.config_maps["cfg"] = {"data": {"a": "changed"}}
    node.set_up(everything)
    assert (node.path(everything) / "a").read_text() == "changed"
    assert not (node.path(everything) / "b").exists()
    node.tear_down()
    assert node.volumes.pod_uids() == []


@pytest.mark.parametrize(
    ("source", "message", "final"),
    [
        ({"configMap": {"name": "no"}}, 'configmap "no" not found', False),
        ({"secret": {"secretName": "no"}}, 'secret "no" not found', False),
        ({"configMap": {"name": "cfg", "items": [{"key": "z", "path": "z"}]}},
         "configmap references non-existent config key: z", False),
        ({"configMap": {"name": "cfg", "items": [{"key": "a", "path": "../a"}]}},
         "invalid path '../a': must be relative, without '..'", False),
        ({"iscsi": {"targetPortal": "x"}}, "volume source iscsi is not supported on this node", True),
        ({"iscsi": {"targetPortal": "x"}}, "volume source iscsi is not supported on this node", True),
        (
            {"emptyDir": {"medium": "HugePages"}},
            "medium HugePages: hugePages storage requested, but there is no resource request for huge pages",
            True,
        ),
        ({"emptyDir": {"medium": "Tape"}}, "emptyDir medium 'Tape' is not supported on this node", True),
        ({"hostPath": {"path": "/etc/../x"}}, "hostPath '/etc/../x' must be absolute, without '..'", True),
        ({"hostPath": {"path": "/", "type": "Weird"}}, "hostPath type 'Weird' is not supported", True),
        ({"hostPath": {"path": "/", "type": "File"}}, "hostPath type check failed: / is not a file", False),
    ],
)  # fmt: skip
def test_volume_setup_errors_are_reported(tmp_path: Path, source: JsonObject, message: str, final: bool) -> None:
    node = Node(tmp_path)
    node.objects.config_maps["cfg"] = {"data": {"a": "1"}}
    error = set_up_error(node, source)
    assert (error.volume, error.message, error.final) == ("v", message, final)


def test_forbidden_config_map_is_a_quiet_error(tmp_path: Path) -> None:
    node = Node(tmp_path)
    node.objects.refuse = status.forbidden("", "configmaps", "cfg", "no relationship found")
    assert set_up_error(node, {"configMap": {"name": "cfg"}}).quiet


def test_failed_refresh_keeps_the_old_contents(tmp_path: Path) -> None:
    node = Node(tmp_path)
    node.objects.config_maps["words"] = {"metadata": {"name": "words"}, "data": {"a": "1"}}
    pod = pod_with_volume({"configMap": {"name": "words"}})
    node.set_up(pod)
    del node.objects.config_maps["words"]
    another = Node(tmp_path)
    for agent in (node, another):
        with pytest.raises(VolumeError, match='configmap "words" not found') as failure:
            agent.set_up(pod)
        assert failure.value.stale
        assert (agent.path(pod) / "a").read_text() == "1"


def test_optional_objects_may_be_missing(tmp_path: Path) -> None:
    node = Node(tmp_path)
    pod = pod_with_volume({"configMap": {"name": "no", "optional": True}})
    node.set_up(pod)
    assert [name for name in os.listdir(node.path(pod)) if not name.startswith("..")] == []


def test_large_volume_removal_does_not_block_the_event_loop(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Removing a hundred thousand files takes seconds, during which no other pod would be probed."""
    node, pod, turns = Node(tmp_path), pod_with_volume({"emptyDir": {}}), 0
    node.set_up(pod)
    gate, rmtree = threading.Event(), shutil.rmtree

    def slow(path: str, **more: Any) -> None:
        assert gate.wait(20)
        rmtree(path, **more)

    async def others() -> None:
        nonlocal turns
        removing = asyncio.ensure_future(node.volumes.tear_down("uid-1"))
        for _ in range(10):
            await asyncio.sleep(0)
            turns += 1
        gate.set()
        await removing

    monkeypatch.setattr(shutil, "rmtree", slow)
    asyncio.run(others())
    assert turns == 10 and not (tmp_path / "pods/uid-1").exists()


def test_undeletable_file_does_not_block_removing_the_rest(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    node, pod = Node(tmp_path), pod_with_volume({"emptyDir": {}})
    node.set_up(pod)
    folder, unlink = node.path(pod), os.unlink
    for name in ("a", "stuck", "z"):
        (folder / name).touch()

    def refuse(path: str, **more: Any) -> None:
        if path == "stuck":
            raise PermissionError(1, "Operation not permitted", path)
        unlink(path, **more)

    with monkeypatch.context() as patched:
        patched.setattr(os, "unlink", refuse)
        with pytest.raises(PermissionError, match="stuck"):
            node.tear_down()
    assert os.listdir(folder) == ["stuck"]
    node.tear_down()
    assert not folder.exists()


@pytest.mark.root
@needs_root
def test_projected_volumes_are_in_memory_and_tokens_are_renewed(tmp_path: Path) -> None:
    node = Node(tmp_path)
    node.objects.secrets["key"] = {"data": {"k": base64.b64encode(b"s").decode()}}
    sources = [
        {"serviceAccountToken": {"path": "token", "audience": "x", "expirationSeconds": 1000}},
        {"secret": {"name": "key"}},
        {},  # This is what remains of a source whose feature gate is off.
        {"downwardAPI": {"items": [{"path": "ns", "fieldRef": {"fieldPath": "metadata.namespace"}}]}},
    ]
    pod = pod_with_volume({"projected": {"sources": sources}}, securityContext={"fsGroup": 1234})
    try:
        node.set_up(pod)
        path = node.path(pod)
        assert os.path.ismount(path)
        assert ((path / "token").read_text(), (path / "k").read_text(), (path / "ns").read_text()) == (
            "token-x-1", "s", "default",
        )  # fmt: skip
        assert os.stat(path / "token").st_gid == 1234 and os.stat(path / "token").st_mode & 0o777 == 0o640
        assert node.volumes.next_refresh_s(pod) == 800
        node.objects.clock.time_s += 799
        node.set_up(pod)
        assert (path / "token").read_text() == "token-x-1"
        node.objects.clock.time_s += 2
        node.objects.refuse = status.unavailable("away")
        node.set_up(pod)
        assert (path / "token").read_text() == "token-x-1", "an old token that still holds is kept"
        node.objects.refuse = None
        node.objects.clock.time_s += 31
        node.set_up(pod)
        assert (path / "token").read_text() == "token-x-2"
    finally:
        node.tear_down()
    assert mounts_below(str(tmp_path)) == [] and not path.exists()


@pytest.mark.root
@needs_root
def test_token_file_is_owned_by_the_pods_single_user(tmp_path: Path) -> None:
    sources = [{"serviceAccountToken": {"path": "token"}}]
    for context, inner, wanted in (
        ({}, {}, (0, 0o644)),
        ({"runAsUser": 1001}, {}, (1001, 0o600)),
        ({"runAsUser": 1001, "fsGroup": 7}, {}, (1001, 0o640)),
        ({"runAsUser": 1001}, {"runAsUser": 1002}, (0, 0o644)),
    ):
        node = Node(tmp_path)
        other = {"name": "other", "image": "busybox:1", "securityContext": inner}
        pod = pod_with_volume({"projected": {"sources": sources}}, securityContext=context)
        pod["spec"]["containers"] = [*pod["spec"]["containers"], other]
        try:
            node.set_up(pod)
            found = os.stat(node.path(pod) / "token")
            assert (found.st_uid, found.st_mode & 0o777) == wanted
            node.set_up(pod)
            assert os.stat(node.path(pod) / "token").st_ino == found.st_ino, "unchanged, it is not written again"
        finally:
            node.tear_down()


def test_files_for_variables_are_read_from_inside(tmp_path: Path) -> None:
    node, pod = Node(tmp_path), pod_with_volume({"emptyDir": {}})
    node.set_up(pod)
    folder = node.path(pod)
    (folder / "d").mkdir()
    (folder / "d/env").write_text("A='1'")
    (folder / "trap").symlink_to("/etc/hostname")
    (folder / "large").write_bytes(bytes((1 << 20) + 1))
    os.mkfifo(folder / "pipe")
    assert node.volumes.read_file(pod, "v", "d/env") == b"A='1'" and node.volumes.read_file(pod, "v", "none") is None
    for path, why in (
        ("trap", "leads out"),
        ("large", "larger than"),
        ("pipe", "not a regular file"),
        ("d", "not a regular file"),
    ):
        with pytest.raises(VolumeError, match=why):
            node.volumes.read_file(pod, "v", path)


@pytest.mark.parametrize(
    "source", [{"secret": {"secretName": "absent"}}, {"persistentVolumeClaim": {"claimName": "absent"}}, {"fc": {}}]
)
def test_a_volume_is_left_alone_until_a_container_uses_it(tmp_path: Path, source: JsonObject) -> None:
    node, pod = Node(tmp_path), pod_with_volume(source, containers=[{"name": "main"}])
    node.set_up(pod)
    assert (node.volumes.locations(pod), list(tmp_path.iterdir())) == ([], [])
    pod["spec"]["ephemeralContainers"] = [{"name": "debug", "volumeMounts": [{"name": "v", "mountPath": "/v"}]}]
    with pytest.raises(VolumeError, match=r"not found|not supported"):
        node.set_up(pod)


@needs_root
@pytest.mark.parametrize(
    ("source", "group", "modes"),
    [
        ({"configMap": {"name": "cfg"}}, None, (0o777, 0o755)),
        ({"configMap": {"name": "cfg"}}, 2000, (0o2777, 0o2755)),
        ({"secret": {"secretName": "cfg"}}, None, (0o1777, 0o755)),
        ({"downwardAPI": {}}, 2000, (0o3777, 0o2755)),
        ({"projected": {"sources": [{"secret": {"name": "cfg"}}]}}, 2000, (0o3777, 0o2755)),
    ],
)
def test_directories_have_upstreams_modes(
    tmp_path: Path, source: JsonObject, group: int | None, modes: tuple[int, int]
) -> None:
    node = Node(tmp_path)
    node.objects.config_maps["cfg"] = node.objects.secrets["cfg"] = {"data": {"a": "YQ=="}}
    pod = pod_with_volume(source, securityContext={"fsGroup": group})
    node.set_up(pod)
    try:
        found = [os.stat(node.path(pod) / name) for name in ("", "..data")]
        assert tuple(each.st_mode & 0o7777 for each in found) == modes
        assert {os.lstat(node.path(pod) / name).st_gid for name in ("", "..data")} == {group or 0}
    finally:
        node.tear_down()


def test_nested_mount_points_are_directories_that_hide_keys_and_survive_updates(tmp_path: Path) -> None:
    node = Node(tmp_path)
    node.objects.config_maps["cfg"] = {"data": {"kept": "1", "hidden": "2"}}
    paths = ("/v/a/b/", "/v/a/b/deeper", "//v/hidden", "/v/../outside", "/v2/beside")
    inner = [{"name": "other", "mountPath": path} for path in paths]
    outer = {"name": "v", "mountPath": "/v/"}
    pod = pod_with_volume(
        {"configMap": {"name": "cfg"}},
        containers=[{"name": "main", "volumeMounts": [outer, *inner]}],
        initContainers=[{"name": "init", "volumeMounts": [outer, {"name": "other", "mountPath": "/v/init"}]}],
        ephemeralContainers=[{"name": "apart", "volumeMounts": [{"name": "other", "mountPath": "/v/apart"}]}],
    )
    node.set_up(pod)
    node.objects.config_maps["cfg"] = {"data": {"kept": "3", "hidden": "4"}}
    node.set_up(pod)
    volume = node.path(pod)
    visible = {path.name: path.is_dir() for path in volume.iterdir() if not path.name.startswith("..")}
    assert visible == {"a": True, "hidden": True, "init": True, "kept": False}
    assert list((volume / "a/b").iterdir()) == []
    assert [path.name for path in volume.parent.iterdir()] == ["v"]
