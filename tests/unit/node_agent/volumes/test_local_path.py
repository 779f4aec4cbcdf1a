"""Tests for the local-path provisioner, which creates volumes on the node's disk."""

import asyncio
import os
from collections.abc import Callable
from pathlib import Path

import pytest

from argosy._base.tasks import background
from argosy._kube.objects import meta, storage
from argosy._kube.objects.types import JsonObject
from argosy.node_agent.hollow.nodes import build_hollow_provisioner
from argosy.node_agent.volumes.local.directory import LocalVolumeDirectory
from argosy.node_agent.volumes.local_path import (
    FINALIZER,
    LocalPathProvisioner,
    UnsupportedFeature,
    check_supported,
    single_node_scope,
)
from tests.support.scene import scene
from tests.unit.control_plane.controllers.cluster import Cluster, run
from tests.unit.control_plane.controllers.volume.test_binder import NAMES, PVCS, PVS
from tests.unit.control_plane.controllers.volume.test_binder import make_pvc as new_claim


def test_only_folders_of_volumes_are_removed(tmp_path: Path) -> None:
    root = tmp_path / "root"
    folder = LocalVolumeDirectory(str(root))
    outside = tmp_path / "outside"
    outside.mkdir()
    good = str(root / "pvc-1_default_c")
    folder.create(good)
    folder.create(good)
    assert os.stat(good).st_mode & 0o777 == 0o777
    (root / "pvc-link").symlink_to(outside)
    for path in (
        f"{root}/../outside",
        str(outside),
        str(root),
        f"{root}/pvc-link",
        f"{root}/pvc-1/../../outside",
        "",
    ):
        with pytest.raises(PermissionError):
            folder.remove(path)
    Path(good, "file").write_text("x")
    folder.remove(good)
    assert not os.path.exists(good) and outside.is_dir()
    long = {"metadata": {"uid": "u" * 36, "namespace": "n" * 63, "name": "c" * 253}}
    folder.create(folder.path_for(long))


@pytest.mark.parametrize(
    ("spec", "fields", "word"),
    [
        ({"selector": {"matchLabels": {"a": "b"}}}, {}, "Selector"),
        ({"volumeMode": "Block"}, {}, "Filesystem"),
        ({"accessModes": ["ReadWriteMany"]}, {}, "ReadWriteOnce"),
        ({}, {"parameters": {"path": "/etc"}}, "parameters of a StorageClass are not supported: path"),
        ({}, {"mountOptions": ["ro", "discard"]}, "mountOptions discard are not supported"),
    ],
)
def test_unsupported_pvc_options_are_rejected(spec: JsonObject, fields: JsonObject, word: str) -> None:
    with pytest.raises(UnsupportedFeature, match=word):
        check_supported({"spec": spec}, fields)
    check_supported({"spec": {"accessModes": ["ReadWriteOnce"]}}, {"provisioner": "x"})


def test_a_shared_volume_has_no_data_source_or_mount_options() -> None:
    spec = {"accessModes": ["ReadOnlyMany"]}
    check_supported({"spec": spec}, {}, can_share=True)
    with pytest.raises(UnsupportedFeature, match="mountOptions are not supported with the access mode ReadOnlyMany"):
        check_supported({"spec": spec}, {"mountOptions": ["ro"]}, can_share=True)
    clone = {"spec": spec | {"dataSource": {"kind": "PersistentVolumeClaim", "name": "a"}}}
    with pytest.raises(UnsupportedFeature, match="a data source is not supported"):
        check_supported(clone, {}, can_share=True)


async def run_inline(work: Callable[[], None]) -> None:
    """The simulator has no threads."""
    work()


def selected_node_patch(node: str) -> JsonObject:
    return {"metadata": {"annotations": {storage.SELECTED_NODE_ANNOTATION: node}}}


@scene(run)
async def test_a_node_makes_and_removes_the_volumes_of_its_claims(cluster: Cluster, *, tmp_path: Path) -> None:
    cluster.start_controllers(*NAMES)
    folder = LocalVolumeDirectory(str(tmp_path / "root"))
    cluster.start(
        LocalPathProvisioner(single_node_scope("node-1"), folder, cluster.host, cluster.client, run_inline).run()
    )
    for name in ("mine", "other", "many"):
        modes = ["ReadWriteMany"] if name == "many" else ["ReadWriteOnce"]
        await cluster.create(PVCS, new_claim(name, storageClassName="local-path", accessModes=modes))
        await cluster.patch(PVCS, f"default/{name}", selected_node_patch("node-2" if name == "other" else "node-1"))
    await cluster.settle()
    mine = await cluster.get(PVCS, "default/mine")
    assert mine is not None
    assert meta.status(mine)["phase"] == "Bound"
    volume = await cluster.get(PVS, meta.spec(mine)["volumeName"])
    assert volume is not None
    path = Path(meta.spec(volume)["local"]["path"])
    assert path.is_dir() and path.parent == tmp_path / "root"
    assert FINALIZER in meta.finalizers(volume)
    assert meta.spec(volume)["nodeAffinity"] == storage.local_node_affinity("node-1")
    assert len(await cluster.list(PVS)) == 1
    assert (await cluster.events("ProvisioningFailed"))[0].count("ReadWriteMany needs a directory that all nodes")
    (path / "file").write_text("x")
    # A deleted PV remains while it is bound, and its directory is removed before the object.
    await cluster.delete(PVS, meta.name(volume))
    await cluster.settle()
    assert (path / "file").exists()
    await cluster.delete(PVCS, "default/mine")
    await cluster.settle()
    assert not path.exists()
    assert await cluster.list(PVS) == []


@scene(run)
async def test_the_other_nodes_reclaim_a_shared_volume_of_a_node_that_is_gone(
    cluster: Cluster, *, tmp_path: Path
) -> None:
    def start(node: str) -> asyncio.Task:
        own = LocalVolumeDirectory(str(tmp_path / node))
        shared = LocalVolumeDirectory(str(tmp_path / "shared"), str(tmp_path / node / "shared"))
        provisioner = LocalPathProvisioner(
            single_node_scope(node), own, cluster.host, cluster.client, run_inline, shared=shared
        )
        return cluster.start(provisioner.run())

    cluster.start_controllers(*NAMES)
    (tmp_path / "shared").mkdir()
    first, *_ = map(start, ("node-1", "node-2", "node-3"))
    for name in ("deleted", "retained"):
        await cluster.create(PVCS, new_claim(name, storageClassName="local-path", accessModes=["ReadWriteMany"]))
        await cluster.patch(PVCS, f"default/{name}", selected_node_patch("node-1"))
    await cluster.settle()
    cluster.tasks.remove(first)
    await background.cancel_and_wait(first)
    deleted, retained = sorted(await cluster.list(PVS), key=storage.bound_pvc_key)
    assert storage.is_shared_local_path(deleted) and meta.status(deleted)["phase"] == "Bound"
    assert len(os.listdir(tmp_path / "shared")) == 2
    await cluster.patch(PVS, meta.name(retained), {"spec": {"persistentVolumeReclaimPolicy": "Retain"}})
    for name in ("deleted", "retained"):
        await cluster.delete(PVCS, f"default/{name}")
    await cluster.delete(PVS, meta.name(retained))
    await cluster.settle()
    assert await cluster.list(PVS) == []
    assert list((tmp_path / "shared").iterdir()) == [Path(storage.path_on_node(retained))]


@scene(run)
async def test_a_volume_is_removed_once_however_often_it_changes(cluster: Cluster, *, tmp_path: Path) -> None:
    removed = []

    class Directory(LocalVolumeDirectory):
        def remove(self, path: str) -> None:
            removed.append(path)

    cluster.start_controllers(*NAMES)
    scope, directory = single_node_scope("node-1"), Directory(str(tmp_path))
    cluster.start(LocalPathProvisioner(scope, directory, cluster.host, cluster.client, run_inline).run())
    await cluster.create(PVCS, new_claim("mine", storageClassName="local-path"))
    await cluster.patch(PVCS, "default/mine", selected_node_patch("node-1"))
    await cluster.settle()
    (volume,) = await cluster.list(PVS)
    await cluster.patch(PVS, meta.name(volume), {"metadata": {"finalizers": [FINALIZER, "example.com/slow"]}})
    await cluster.delete(PVCS, "default/mine")
    await cluster.settle()
    assert meta.finalizers((await cluster.list(PVS))[0]) == ["example.com/slow"]
    assert removed == [meta.spec(volume)["local"]["path"]]


@scene(run)
async def test_hollow_nodes_make_volumes_that_hold_nothing(cluster: Cluster) -> None:
    cluster.start_controllers(*NAMES)
    cluster.start(build_hollow_provisioner(frozenset(("hollow-1", "hollow-2")), cluster.host, cluster.client).run())
    for node in ("hollow-1", "hollow-2", "node-1"):
        await cluster.create(PVCS, new_claim(f"on-{node}", storageClassName="local-path"))
        await cluster.patch(PVCS, f"default/on-{node}", selected_node_patch(node))
    await cluster.settle()
    assert {storage.local_path_node(volume) for volume in await cluster.list(PVS)} == {"hollow-1", "hollow-2"}
    await cluster.delete(PVCS, "default/on-hollow-1")
    await cluster.settle()
    assert [storage.local_path_node(volume) for volume in await cluster.list(PVS)] == ["hollow-2"]


@scene(run)
async def test_a_retained_volume_keeps_its_folder(cluster: Cluster, *, tmp_path: Path) -> None:
    cluster.start_controllers(*NAMES)
    folder = LocalVolumeDirectory(str(tmp_path / "root"))
    cluster.start(
        LocalPathProvisioner(single_node_scope("node-1"), folder, cluster.host, cluster.client, run_inline).run()
    )
    await cluster.create(PVCS, new_claim("c", storageClassName="local-path"))
    await cluster.patch(PVCS, "default/c", selected_node_patch("node-1"))
    await cluster.settle()
    (volume,) = await cluster.list(PVS)
    name, path = meta.name(volume), Path(meta.spec(volume)["local"]["path"])
    await cluster.patch(PVS, name, {"spec": {"persistentVolumeReclaimPolicy": "Retain"}})
    await cluster.delete(PVCS, "default/c")
    await cluster.settle()
    found = await cluster.get(PVS, name)
    assert found is not None
    assert meta.status(found)["phase"] == "Released"
    assert path.is_dir()
    await cluster.delete(PVS, name)
    await cluster.settle()
    assert await cluster.get(PVS, name) is None
    assert path.is_dir()


@scene(run)
async def test_provisioning_disk_errors_are_reported_and_retried(cluster: Cluster, *, tmp_path: Path) -> None:
    cluster.start_controllers(*NAMES)
    root = tmp_path / "root"
    root.write_text("a file is in the way")
    cluster.start(
        LocalPathProvisioner(
            single_node_scope("node-1"), LocalVolumeDirectory(str(root)), cluster.host, cluster.client, run_inline
        ).run()
    )
    await cluster.create(PVCS, new_claim("c", storageClassName="local-path"))
    await cluster.patch(PVCS, "default/c", selected_node_patch("node-1"))
    await cluster.settle()
    assert "File exists" in (await cluster.events("ProvisioningFailed"))[0]
    root.unlink()
    await cluster.settle(60)
    found = await cluster.get(PVCS, "default/c")
    assert found is not None
    assert meta.status(found)["phase"] == "Bound"


@scene(run)
async def test_ranchers_name_is_served_unless_its_own_provisioner_runs(cluster: Cluster) -> None:
    async def provision(name: str) -> tuple[str, str]:
        await cluster.create(PVCS, new_claim(name, storageClassName="own"))
        await cluster.patch(PVCS, f"default/{name}", selected_node_patch("hollow-1"))
        await cluster.settle()
        claim = await cluster.get(PVCS, f"default/{name}")
        return meta.status(claim)["phase"], meta.annotations(claim)[storage.PROVISIONER_ANNOTATION]

    cluster.start_controllers(*NAMES)
    cluster.start(build_hollow_provisioner(frozenset(["hollow-1"]), cluster.host, cluster.client).run())
    await cluster.client.storageclasses.create({"metadata": {"name": "own"}, "provisioner": "rancher.io/local-path"})
    assert await provision("first") == ("Bound", "argosy.io/local-path")
    metadata = {"name": "theirs", "namespace": "default", "labels": {"app": "local-path-provisioner"}}
    await cluster.create("pods", {"metadata": metadata, "spec": {"containers": [{"name": "a", "image": "a"}]}})
    await cluster.settle()
    assert await provision("second") == ("Pending", "rancher.io/local-path")
