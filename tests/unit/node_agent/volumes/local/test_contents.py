"""Tests for expanding, cloning and snapshotting local-path PVCs, with real controllers and node permissions."""

import contextlib
import shutil
from pathlib import Path
from typing import Any

import pytest

from argosy._kube.objects import meta, snapshots, storage
from argosy._kube.objects.errors import ApiError, unavailable
from argosy._kube.objects.types import JsonObject
from argosy._sdk.client import Client
from argosy._sdk.controllers.informer import Informer
from argosy._sdk.resource import Resource
from argosy.control_plane.apiserver.state.request import User
from argosy.node_agent.volumes.local import tree_copy
from argosy.node_agent.volumes.local.copier import VolumeCopier
from argosy.node_agent.volumes.local.directory import LocalVolumeDirectory
from argosy.node_agent.volumes.local.freezer import PodFreezer
from argosy.node_agent.volumes.local_path import LocalPathProvisioner, single_node_scope
from tests.support.scene import scene
from tests.unit.control_plane.controllers.cluster import Cluster, run
from tests.unit.control_plane.controllers.snapshot.objects import (
    CLASSES,
    CONTENTS,
    SNAPSHOTS,
    content,
    from_snapshot,
    get_existing,
    install_snapshot_crds,
    snapshot,
    snapshot_class,
)
from tests.unit.control_plane.controllers.volume.test_binder import NAMES, PVCS, PVS, make_pvc
from tests.unit.node_agent.volumes.test_local_path import run_inline, selected_node_patch

BASE_CONTROLLERS = (*NAMES, "local-path-resizer", "local-path-clones", "local-path-restores")
SNAPSHOT_CONTROLLERS = ("volume-snapshot-controller", "local-path-snapshots")
DATA = {"kind": "PersistentVolumeClaim", "name": "data"}


@pytest.fixture(autouse=True)
def _no_syncing(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(tree_copy, "_sync_file_system", lambda _path: None)


async def start_node(cluster: Cluster, name: str, root: Path) -> Client:
    await cluster.create("nodes", {"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}})
    client = await cluster.start_api_server(f"api:700{name[-1]}", User(f"system:node:{name}", ("system:nodes",)))
    copier = VolumeCopier(
        str(root / name), PodFreezer(list, list, lambda _: [], lambda _: contextlib.nullcontext()), run_inline
    )
    local = LocalPathProvisioner(
        single_node_scope(name), LocalVolumeDirectory(str(root / name)), cluster.host, client, run_inline, copier
    )
    own = Informer(client.nodes, cluster.host, fields=f"metadata.name={name}")
    local.watch_node(own.add_handler)
    cluster.start(own.run())
    cluster.start(local.run())
    return client


async def start_with_volume(cluster: Cluster, root: Path, *, addon: bool = True) -> Path:
    """Start a cluster with the PVC `data` on node-1, and return the path of a file in its volume."""
    if addon:
        await install_snapshot_crds(cluster)
    cluster.start_controllers(*BASE_CONTROLLERS, *(SNAPSHOT_CONTROLLERS if addon else ()), volume_snapshots=addon)
    await start_node(cluster, "node-1", root)
    await create_pvc(cluster, "data", "node-1")
    file = await volume_directory(cluster, "data") / "file"
    file.write_text("monday")
    return file


async def create_pvc(cluster: Cluster, name: str, node: str = "", size: str = "1Gi", **spec: Any) -> None:
    """Create a PVC. `node` is the node that the scheduler selected for it, if any."""
    wanted = make_pvc(name, size, **{"storageClassName": "local-path", **spec})
    wanted["metadata"] |= selected_node_patch(node)["metadata"] if node else {}
    await cluster.create(PVCS, wanted)
    await cluster.settle()


async def volume_directory(cluster: Cluster, name: str) -> Path:
    volume = await get_existing(
        cluster, PVS, meta.spec(await get_existing(cluster, PVCS, f"default/{name}"))["volumeName"]
    )
    return Path(meta.spec(volume)["local"]["path"])


async def take_snapshot(cluster: Cluster, name: str, **spec: Any) -> JsonObject:
    await cluster.create(SNAPSHOTS, snapshot(name, **({} if "content" in spec else {"claim": "data"}), **spec))
    await cluster.settle()
    return await get_existing(cluster, SNAPSHOTS, f"default/{name}")


async def failures(cluster: Cluster) -> str:
    return "\n".join(await cluster.events("ProvisioningFailed"))


@scene(run)
async def test_pvc_expansion_goes_through_upstreams_states(cluster: Cluster, *, tmp_path: Path) -> None:
    await start_with_volume(cluster, tmp_path, addon=False)
    seen: list[JsonObject] = []
    claims = Informer(cluster.resource(PVCS), cluster.host)
    claims.add_handler(updated=lambda _old, new: seen.append(meta.status(new)))
    cluster.start(claims.run())
    await claims.wait_synced()
    await cluster.patch(PVCS, "default/data", {"spec": {"resources": {"requests": {"storage": "3Gi"}}}})
    await cluster.settle()
    _, during, after = seen
    assert during["allocatedResourceStatuses"] == {"storage": "ControllerResizeInProgress"}
    assert [(each["type"], each["status"]) for each in during["conditions"]] == [("Resizing", "True")]
    assert after["capacity"] == after["allocatedResources"] == {"storage": "3Gi"}
    assert not after.get("conditions") and not after.get("allocatedResourceStatuses")
    assert [storage.pv_capacity_bytes(each) for each in await cluster.list(PVS)] == [3 << 30]
    assert await cluster.events("VolumeResizeSuccessful") == ["Resize volume succeeded"]


@pytest.mark.parametrize(("stored", "then"), [(None, True), (False, False)])
@scene(run)
async def test_storage_class_from_an_earlier_release_allows_expansion(
    cluster: Cluster, *, stored: Any, then: bool
) -> None:
    classes = "storageclasses.storage.k8s.io"
    await cluster.patch(classes, "local-path", {"allowVolumeExpansion": stored})
    await cluster.start_api_server("api:7000", User("admin", ("system:masters",)))
    await cluster.settle(1)
    assert (await get_existing(cluster, classes, "local-path"))["allowVolumeExpansion"] is then


@pytest.mark.parametrize("spec", [{}, {"dataSource": DATA}], ids=["empty", "clone"])
@pytest.mark.parametrize("is_created", [False, True], ids=["rejected", "response lost"])
@scene(run)
async def test_a_claim_deleted_during_provisioning_leaves_no_directory(
    cluster: Cluster, *, tmp_path: Path, spec: JsonObject, is_created: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    file = await start_with_volume(cluster, tmp_path, addon=False)
    create = Resource.create

    async def fail(resource: Resource, obj: JsonObject, **options: Any) -> JsonObject:
        is_volume = obj.get("kind") == "PersistentVolume"
        created = await create(resource, obj, **options) if is_created or not is_volume else obj
        if is_volume:
            raise unavailable("the connection broke")
        return created

    monkeypatch.setattr(Resource, "create", fail)
    await create_pvc(cluster, "new", "node-1", **spec)
    await cluster.settle(10)
    assert len(list((tmp_path / "node-1").glob("pvc-*"))) == 2, "a claim that still exists keeps its directory"
    await cluster.delete(PVCS, "default/new")
    await cluster.settle(10)
    assert list((tmp_path / "node-1").iterdir()) == [file.parent]


@scene(run)
async def test_a_restart_removes_only_directories_that_never_got_a_volume(
    cluster: Cluster, *, tmp_path: Path
) -> None:
    folder = LocalVolumeDirectory(str(tmp_path / "node-1"))
    retained, abandoned = (f"{folder.root}/pvc-{number}_default_c" for number in (1, 2))
    folder.create(retained)
    for path in (retained, abandoned):
        folder.mark_pending(path)
        folder.create(path)
    await start_node(cluster, "node-1", tmp_path)
    await cluster.settle()
    assert list(Path(folder.root).iterdir()) == [Path(retained)]


@scene(run)
async def test_clone_is_provisioned_on_its_sources_node(cluster: Cluster, *, tmp_path: Path) -> None:
    file = await start_with_volume(cluster, tmp_path, addon=False)
    await start_node(cluster, "node-2", tmp_path)
    await create_pvc(cluster, "second", "node-2", dataSource={**DATA, "name": "first"})
    await create_pvc(cluster, "small", "node-1", "1Mi", dataSource=DATA)
    await create_pvc(cluster, "restored", "node-1", dataSource=from_snapshot("s"))
    said = await failures(cluster)
    assert 'persistentvolumeclaims "first" not found' in said
    assert "requested 1048576 but source is 1073741824" in said
    assert "`argosy addons add snapshots`" in said
    await create_pvc(cluster, "first", dataSource=DATA)
    file.write_text("tuesday")
    for name in ("first", "second"):
        assert (await volume_directory(cluster, name) / "file").read_text() == "monday"
    assert [storage.local_path_node(each) for each in await cluster.list(PVS)] == ["node-1"] * 3
    assert not any("argosy.io/copy-of" in meta.annotations(each) for each in await cluster.list(PVCS))
    assert all(meta.finalizers(each) == [storage.PVC_PROTECTION_FINALIZER] for each in await cluster.list(PVCS))


@scene(run)
async def test_clone_source_is_kept_until_it_is_copied(cluster: Cluster, *, tmp_path: Path) -> None:
    file = await start_with_volume(cluster, tmp_path, addon=False)
    obstacle = tmp_path / "node-1" / "unfinished"
    obstacle.touch()
    await create_pvc(cluster, "clone", dataSource=DATA)
    await cluster.delete(PVCS, "default/data")
    await cluster.settle()
    assert file.exists() and "Not a directory" in await failures(cluster)
    obstacle.unlink()
    await cluster.settle(30)
    assert (await volume_directory(cluster, "clone") / "file").read_text() == "monday"
    assert not file.exists()


@scene(run)
async def test_annotations_do_not_open_another_namespaces_data(cluster: Cluster, *, tmp_path: Path) -> None:
    await start_with_volume(cluster, tmp_path)
    taken = await take_snapshot(cluster, "s")
    (volume,) = await cluster.list(PVS)
    for task in cluster.tasks[:1]:  # the controllers, which would correct the annotations
        cluster.tasks.remove(task)
        task.cancel()
    for name, source, origin in (
        ("a", DATA, meta.name(volume)),
        ("b", from_snapshot("s"), snapshots.content_name(taken)),
    ):
        wanted = make_pvc(name, storageClassName="local-path", dataSource=source)
        notes = {
            storage.PROVISIONER_ANNOTATION: storage.LOCAL_PATH_PROVISIONER,
            storage.SELECTED_NODE_ANNOTATION: "node-1",
        }
        wanted["metadata"] |= {
            "namespace": "kube-public",
            "annotations": {**notes, snapshots.COPY_OF_ANNOTATION: origin},
        }
        await cluster.create(PVCS, wanted)
    await cluster.settle()
    assert len(await cluster.list(PVS)) == 1
    said = await failures(cluster)
    assert "is not bound to the PVC kube-public/data" in said and "snapshot kube-public/s is not on node" in said


@scene(run)
async def test_a_snapshot_outlives_its_claim_and_is_restored(cluster: Cluster, *, tmp_path: Path) -> None:
    file = await start_with_volume(cluster, tmp_path)
    other = await start_node(cluster, "node-2", tmp_path)
    await create_pvc(cluster, "early", "node-2", dataSource=from_snapshot("s"))
    taken = await take_snapshot(cluster, "s")
    assert snapshots.is_ready(taken) and meta.status(taken)["restoreSize"] == "1Gi"
    marked = [meta.name(each) for each in await cluster.list("nodes") if meta.annotations(each)]
    assert marked == ["node-1"]
    contents = other.resource(snapshots.GROUP, "v1", snapshots.CONTENTS_PLURAL)
    for asking in (
        contents.list(),
        contents.list(labels=f"{snapshots.MANAGED_BY_LABEL}=node-1"),
        contents.patch(snapshots.content_name(taken), {"status": {"readyToUse": False}}, subresource="status"),
    ):
        with pytest.raises(ApiError, match="forbidden"):
            await asking
    file.write_text("tuesday")
    await cluster.delete(PVCS, "default/data")
    await create_pvc(cluster, "small", size="1Mi", dataSource=from_snapshot("s"))
    assert "1048576 is less than the size 1073741824" in await failures(cluster)
    await cluster.delete(PVCS, "default/small")
    await create_pvc(cluster, "late", size="2Gi", dataSource=from_snapshot("s"))
    await cluster.delete(SNAPSHOTS, "default/s")
    await cluster.settle()
    assert await cluster.list(SNAPSHOTS) == await cluster.list(CONTENTS) == []
    assert list((tmp_path / "node-1" / "snapshots").iterdir()) == []
    assert not any(map(meta.annotations, await cluster.list("nodes")))
    for name in ("early", "late"):
        assert (await volume_directory(cluster, name) / "file").read_text() == "monday"


@scene(run)
async def test_retained_data_are_found_again_by_their_handle(cluster: Cluster, *, tmp_path: Path) -> None:
    await start_with_volume(cluster, tmp_path)
    driver = storage.LOCAL_PATH_PROVISIONER
    await cluster.create(CLASSES, snapshot_class("kept", driver, deletionPolicy="Retain"))
    await take_snapshot(cluster, "s", volumeSnapshotClassName="kept")
    (kept,) = await cluster.list(CONTENTS)
    await cluster.delete(SNAPSHOTS, "default/s")
    await cluster.delete(CONTENTS, meta.name(kept))
    await cluster.settle()
    assert await cluster.list(CONTENTS) == []
    for name, handle, error in (
        ("again", snapshots.snapshot_handle(kept), ""),
        ("wrong", "node-1/snapshot-0", "does not exist"),
        ("outside", "node-1/../..", "is not a snapshot directory"),
        ("formless", "what", "must have the form NODE/DIRECTORY"),
    ):
        await cluster.create(CONTENTS, content(name, driver, handle, name, "Delete"))
        taken = await take_snapshot(cluster, name, content=name)
        assert snapshots.is_ready(taken) == (not error) and error in snapshots.error_message(taken)
    await create_pvc(cluster, "restored", dataSource=from_snapshot("again"))
    assert (await volume_directory(cluster, "restored") / "file").read_text() == "monday"
    for each in await cluster.list(SNAPSHOTS):
        await cluster.delete(SNAPSHOTS, meta.key(each))
    await cluster.settle()
    assert await cluster.list(CONTENTS) == list((tmp_path / "node-1" / "snapshots").iterdir()) == []


@scene(run)
async def test_snapshot_failure_is_reported_and_retried_with_backoff(cluster: Cluster, *, tmp_path: Path) -> None:
    await start_with_volume(cluster, tmp_path)
    obstacle = tmp_path / "node-1" / "snapshots"
    obstacle.touch()
    taken = await take_snapshot(cluster, "s")
    assert not snapshots.is_ready(taken) and "Failed to create snapshot" in snapshots.error_message(taken)
    obstacle.unlink()
    await cluster.settle(30)
    taken = await get_existing(cluster, SNAPSHOTS, "default/s")
    assert snapshots.is_ready(taken) and not snapshots.error_message(taken)


@scene(run)
async def test_a_snapshot_whose_node_or_data_are_gone_says_so(cluster: Cluster, *, tmp_path: Path) -> None:
    await start_with_volume(cluster, tmp_path)
    await take_snapshot(cluster, "lost")
    (folder,) = (tmp_path / "node-1" / "snapshots").iterdir()
    await take_snapshot(cluster, "whole")
    await cluster.delete("nodes", "node-1")
    await cluster.settle()
    for each in await cluster.list(SNAPSHOTS):
        assert not snapshots.is_ready(each) and "node-1, which is not in the cluster" in snapshots.error_message(each)
    shutil.rmtree(folder)
    await cluster.create("nodes", {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "node-1"}})
    await cluster.settle()
    lost, whole = await cluster.list(SNAPSHOTS)
    assert snapshots.is_ready(whole) and "does not exist" in snapshots.error_message(lost)
    assert not folder.exists()
    await cluster.delete("nodes", "node-1")
    for name in ("lost", "whole"):
        await cluster.delete(SNAPSHOTS, f"default/{name}")
    await cluster.settle()
    assert await cluster.list(SNAPSHOTS) == await cluster.list(CONTENTS) == []
