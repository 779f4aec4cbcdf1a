"""The provisioner for the `local-path` StorageClass, whose volumes are directories on this node's disk.

It works like CSI's external-provisioner deployed on every node. The scheduler names a node on the PVC
(`volume.kubernetes.io/selected-node`); that node creates the directory and the PersistentVolume, and removes both
when the volume is released with policy Delete. The API server lets a node read and write only its own PVCs and
volumes (NodeRestriction).

A PVC with a data source starts as a copy (`local/`), and the control plane sends it to the node that has the
original.

A ReadWriteMany or ReadOnlyMany volume is in a directory that all nodes share, which those of `argosy up` have. Its
PersistentVolume is a `hostPath` without a node affinity. Every node watches these, and the quickest reclaims one.

It is not a CSI driver, because existing volumes are of type `local` and a volume's source is immutable. A node lists
its own PVCs and volumes with the field selectors `argosy.io/selected-node` and `argosy.io/node`. The data is not
mounted in the pod's directory, so removing that directory cannot delete it.
"""

import asyncio
import functools
import os
from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from argosy._base import logs
from argosy._base.errors import describe_error
from argosy._base.host import Host
from argosy._base.tasks import background
from argosy._kube.objects import meta, snapshots, storage
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.types import JsonObject
from argosy._sdk.client import Client
from argosy._sdk.controllers.events import EventRecorder
from argosy._sdk.controllers.informer import Informer
from argosy._sdk.controllers.work_queue import WorkQueue, run_workers
from argosy.node_agent.volumes import mount_options
from argosy.node_agent.volumes.local.contents import SnapshotContentReconciler
from argosy.node_agent.volumes.local.copier import BlockingCallRunner, VolumeCopier
from argosy.node_agent.volumes.local.directory import VolumeDirectory

log = logs.get("node_agent.volumes.local_path")

FINALIZER: Final = "external-provisioner.volume.kubernetes.io/finalizer"
"""Keeps a PersistentVolume until its directory is removed, even if it is deleted directly (KEP-2644)."""
PVC_KEY_PREFIX: Final = "claim:"
PV_KEY_PREFIX: Final = "volume:"
SWEEP_KEY: Final = "sweep"
SWEEP_INTERVAL_S: Final = 2.0
RETRY_DELAY_S: Final = 1.0
_SHARED_SELECTOR: Final = f"{storage.PV_SHARED_FIELD}=true"


class UnsupportedFeature(Exception):
    """A PVC or StorageClass requests a feature that local-path volumes lack. The message names it."""


@dataclass(frozen=True)
class NodeScope:
    """The nodes for which a local-path provisioner creates volumes.

    `includes` returns whether a node name is one of them. `selector` says the same as the operator and value of a
    field selector.
    """

    selector: str
    includes: Callable[[str], bool]
    event_node: str = ""
    """The node that events come from."""


def single_node_scope(name: str) -> NodeScope:
    """Return the scope of a local-path provisioner that serves only the named node."""
    return NodeScope(f"={name}", name.__eq__, name)


def check_supported(claim: JsonObject, storage_class: JsonObject, *, can_share: bool = False) -> None:
    """Raise UnsupportedFeature if the PVC or StorageClass requests a feature that these volumes lack.

    `can_share` says whether the node has a directory that all nodes share.
    """
    spec = meta.spec(claim)
    if spec.get("selector"):
        raise UnsupportedFeature("claim.Spec.Selector is not supported")
    if storage.volume_mode(claim) != "Filesystem":
        raise UnsupportedFeature("only volumes of volumeMode Filesystem are supported")
    if storage.allows_multi_attach(claim):
        _check_shareable(claim, storage_class, can_share=can_share)
    if storage_class.get("parameters"):
        names = ", ".join(sorted(storage_class["parameters"]))
        raise UnsupportedFeature(f"parameters of a StorageClass are not supported: {names}")
    try:
        mount_options.parse_mount_flags(storage_class.get("mountOptions"))
    except ValueError as error:
        raise UnsupportedFeature(str(error)) from None


def _check_shareable(claim: JsonObject, storage_class: JsonObject, *, can_share: bool) -> None:
    mode = "ReadWriteMany" if "ReadWriteMany" in meta.spec(claim)["accessModes"] else "ReadOnlyMany"
    if not can_share:
        raise UnsupportedFeature(
            f"the access mode {mode} needs a directory that all nodes share, which hollow nodes and clusters of "
            "several machines lack; use ReadWriteOnce, an NFS volume or a CSI driver"
        )
    if snapshots.data_source(claim) is not None:
        raise UnsupportedFeature(f"a data source is not supported with the access mode {mode}")
    if storage_class.get("mountOptions"):
        raise UnsupportedFeature(f"mountOptions are not supported with the access mode {mode}")


def build_persistent_volume(claim: JsonObject, storage_class: JsonObject, node: str, path: str) -> JsonObject:
    """Return a PersistentVolume for the directory `path`, pre-bound to the PVC. Unless shared, it is on `node`."""
    spec, options = meta.spec(claim), storage_class.get("mountOptions")
    if storage.allows_multi_attach(claim):
        source = storage.shared_volume_source(path)
    else:
        source = {"local": {"path": path}, "nodeAffinity": storage.local_node_affinity(node)}
    return {
        "apiVersion": "v1",
        "kind": "PersistentVolume",
        "metadata": {
            "name": f"pvc-{meta.uid(claim)}",
            "annotations": {storage.PROVISIONED_BY_ANNOTATION: storage.LOCAL_PATH_PROVISIONER},
            "finalizers": [FINALIZER],
        },
        "spec": {
            "accessModes": list(spec.get("accessModes") or ()),
            "capacity": {"storage": spec["resources"]["requests"]["storage"]},
            "claimRef": {
                "apiVersion": "v1",
                "kind": "PersistentVolumeClaim",
                "namespace": meta.namespace(claim),
                "name": meta.name(claim),
                "uid": meta.uid(claim),
                "resourceVersion": meta.resource_version(claim),
            },
            **source,
            **({"mountOptions": options} if options else {}),
            "persistentVolumeReclaimPolicy": storage_class.get("reclaimPolicy") or "Delete",
            "storageClassName": meta.name(storage_class),
            "volumeMode": "Filesystem",
        },
    }


class LocalPathProvisioner:
    """Provisions and deletes the local-path volumes of one or more nodes until `run()` is cancelled."""

    def __init__(
        self,
        nodes: NodeScope,
        directory: VolumeDirectory,
        host: Host,
        client: Client,
        run_blocking: BlockingCallRunner = asyncio.to_thread,
        copier: VolumeCopier | None = None,
        shared: VolumeDirectory | None = None,
    ) -> None:
        """Create the provisioner. Without a `copier`, clones are empty and there are no snapshots.

        `shared` is the directory that all nodes share, if they have one.
        """
        self._shared = shared
        self._nodes, self._directory, self._run_blocking, self._copier = nodes, directory, run_blocking, copier
        self._host, self._client = host, client
        claims, volumes = (client.resource("", "v1", f"persistentvolume{end}") for end in ("claims", "s"))
        self._volumes = volumes
        self._classes = client.storageclasses
        self._claim_cache = Informer(claims, host, fields=storage.SELECTED_NODE_FIELD + nodes.selector)
        self._volume_cache = Informer(volumes, host, fields=storage.PV_NODE_FIELD + nodes.selector)
        self._shared_cache = Informer(volumes, host, fields=_SHARED_SELECTOR)
        self._events = EventRecorder(client, host, storage.LOCAL_PATH_PROVISIONER, node=nodes.event_node)
        self._queue = WorkQueue()
        self._copies = WorkQueue(base_s=RETRY_DELAY_S)
        """A separate queue for PVCs with a data source, so that copies do not block the others."""
        self._busy: set[str] = set()
        """Directories that are being provisioned or swept; the two must not overlap."""
        self._removed: set[str] = set()
        """The UIDs of removed volumes that are still cached. The node authorizer forbids requests for them."""
        self._contents: SnapshotContentReconciler | None = None
        self._serving: asyncio.Task[None] | None = None
        self._follow(self._claim_cache, PVC_KEY_PREFIX)
        for informer in (self._volume_cache, self._shared_cache):
            informer.add_handler(deleted=lambda volume: self._removed.discard(meta.uid(volume)))
            self._follow(informer, PV_KEY_PREFIX)

    def _follow(self, informer: Informer, prefix: str) -> None:
        def enqueue(obj: JsonObject) -> None:
            queue = self._queue if snapshots.data_source(obj) is None else self._copies
            queue.add(prefix + meta.key(obj))

        informer.add_handler(added=enqueue, updated=lambda _old, new: enqueue(new))

    def watch_node(self, add_handler: Callable[..., object]) -> None:
        """Follow changes to this node's Node object, whose annotation says whether there are volume snapshots to
        manage here.

        `add_handler` is the method of the Node's informer that registers callbacks.
        """
        add_handler(
            added=self._node_changed, updated=lambda _old, new: self._node_changed(new), deleted=self._node_gone
        )

    def _node_changed(self, node: JsonObject) -> None:
        """Start or stop reconciling this node's VolumeSnapshotContents after its Node object changed.

        They are watched only while an annotation on the Node, which the control plane sets, says that the node has
        volume snapshots.
        """
        is_wanted = snapshots.HAS_SNAPSHOTS_MARKER in meta.annotations(node)
        if is_wanted and self._serving is None and self._copier is not None:
            self._contents = SnapshotContentReconciler(
                meta.name(node), self._copier, self._original, self._host, self._client, self._events
            )
            self._serving = background.spawn_essential(self._serve(self._contents), "local snapshots")
        elif not is_wanted:
            self._node_gone(node)

    def _node_gone(self, _node: JsonObject) -> None:
        """Stop reconciling this node's VolumeSnapshotContents, because its Node was deleted or no longer has
        snapshots.

        The control plane marks a deleted Node's snapshots as lost. Each is checked again if the Node returns.
        """
        if self._serving is not None:
            self._serving.cancel()
            self._contents = self._serving = None

    async def _serve(self, contents: SnapshotContentReconciler) -> None:
        await self._volume_cache.wait_synced()
        await contents.run()

    async def run(self) -> None:
        """Watch PVCs and PersistentVolumes, and provision and delete local volume directories for them until
        cancelled.
        """
        self._queue.add(SWEEP_KEY)
        jobs = (
            self._claim_cache.run(),
            self._volume_cache.run(),
            *([self._shared_cache.run()] if self._shared is not None else []),
            self._events.run(),
            run_workers(self._queue, self._reconcile, count=1, name="local-path"),
            run_workers(self._copies, self._reconcile, count=1, name="local copies"),
        )
        tasks = [background.spawn(job, "local volumes") for job in jobs]
        try:
            await asyncio.gather(*tasks)
        finally:
            tasks += [self._serving] if self._serving is not None else []
            await background.cancel_and_wait(*tasks)

    async def _reconcile(self, key: str) -> float | None:
        if key == SWEEP_KEY:
            return await self._sweep()
        if key.startswith(PV_KEY_PREFIX):
            return await self._reconcile_volume(key.removeprefix(PV_KEY_PREFIX))
        claim = self._claim_cache.get(key.removeprefix(PVC_KEY_PREFIX))
        if claim is None or not self._is_wanted(claim):
            return None
        source = snapshots.data_source(claim)
        if source is not None and source[0] not in (snapshots.PVC_SOURCE_KIND, snapshots.SNAPSHOT_SOURCE_KIND):
            self._record_event(
                claim, "Normal", "Provisioning", "Assuming an external populator will provision the volume"
            )
        elif source is None or snapshots.COPY_OF_ANNOTATION in meta.annotations(claim):
            path = self._directory_for(claim).path_for(claim)
            if path in self._busy:
                return RETRY_DELAY_S
            self._busy.add(path)
            try:
                await self._provision(claim, path)
            finally:
                self._busy.discard(path)
        return None

    async def _reconcile_volume(self, name: str) -> float | None:
        volume = self._volume_cache.get(name)
        if volume is not None and self._nodes.includes(storage.local_path_node(volume)):
            if self._copier is not None and self._copier.current_source == _path(volume):
                return RETRY_DELAY_S
            await self._release(volume, self._directory)
        elif self._shared is not None and (volume := self._shared_cache.get(name)) is not None:
            try:
                await self._release(volume, self._shared)
            except ApiError as error:
                # The node authorizer forbids requests for a volume that no longer exists.
                if error.code not in (403, 404, 409):
                    raise
                log.info("another node may have reclaimed a shared volume", volume=name, error=error)
                return RETRY_DELAY_S
        return None

    def _directory_for(self, claim: JsonObject) -> VolumeDirectory:
        return self._shared if self._shared is not None and storage.allows_multi_attach(claim) else self._directory

    def _list_pending(self) -> list[tuple[VolumeDirectory, str]]:
        return [(each, path) for each in (self._directory, self._shared) if each for path in each.pending_paths()]

    async def _sweep(self) -> float | None:
        """Remove the directories left by interrupted provisioning, which will never get a PersistentVolume.

        Return the seconds until the next sweep, or None if no directory is still pending. Raises ApiError or OSError.
        """
        for directory, path in self._list_pending():
            await self._claim_cache.wait_synced()
            wanted = (directory.path_for(claim) for claim in self._claim_cache.list() if self._is_wanted(claim))
            if path in self._busy or path in wanted:
                continue
            self._busy.add(path)
            try:
                # The cache may not show a PersistentVolume yet whose creation seemed to fail.
                name = os.path.basename(path).partition("_")[0]
                own = storage.PV_NODE_FIELD + self._nodes.selector
                selector = _SHARED_SELECTOR if directory is self._shared else own
                found = await self._volumes.list(fields=f"{selector},metadata.name={name}")
                if not found.items:
                    await self._run_blocking(functools.partial(directory.remove, path))
                    log.info("removed the directory of a claim that was deleted during provisioning", path=path)
                directory.clear_pending(path)
            finally:
                self._busy.discard(path)
        return SWEEP_INTERVAL_S if self._list_pending() else None

    def _is_wanted(self, claim: JsonObject) -> bool:
        return (
            meta.annotations(claim).get(storage.PROVISIONER_ANNOTATION) == storage.LOCAL_PATH_PROVISIONER
            and self._nodes.includes(storage.selected_node(claim))
            and not meta.spec(claim).get("volumeName")
            and not meta.is_deleting(claim)
        )

    async def _provision(self, claim: JsonObject, path: str) -> None:
        """Create the PVC's directory and PersistentVolume. Raises ApiError or OSError to be retried."""
        space, name = meta.namespace(claim), meta.name(claim)
        self._record_event(
            claim, "Normal", "Provisioning", f'External provisioner is provisioning volume for claim "{space}/{name}"'
        )
        try:
            storage_class = await self._classes.get(storage.pvc_class_name(claim))
            check_supported(claim, storage_class, can_share=self._shared is not None)
            self._directory_for(claim).mark_pending(path)
            if not await self._make(claim, path):
                return
            volume = await self._volumes.create(
                build_persistent_volume(claim, storage_class, storage.selected_node(claim), path)
            )
            self._directory_for(claim).clear_pending(path)
        except UnsupportedFeature as error:
            self._fail(claim, str(error))
            return
        except ApiError as error:
            if error.reason == "AlreadyExists":
                return
            self._fail(claim, error.message)
            raise
        except OSError as error:
            self._fail(claim, describe_error(error))
            raise
        finally:
            self._queue.add_after(SWEEP_KEY, SWEEP_INTERVAL_S)
        log.info("volume provisioned", claim=meta.key(claim), path=path)
        self._record_event(
            claim, "Normal", "ProvisioningSucceeded", f"Successfully provisioned volume {meta.name(volume)}"
        )

    async def _make(self, claim: JsonObject, path: str) -> bool:
        """Create the volume directory `path` for the PVC `claim`, either empty or as a copy of the PVC's data source.

        If the PVC was deleted during the copy, remove the directory again and return False. Otherwise return True.
        Raises OSError on failure.
        """
        source = snapshots.data_source(claim)
        if source is None or self._copier is None:
            self._directory_for(claim).create(path)
            return True
        if self._copier.completed_at_ns(path) is not None:
            return True
        # The PVC's author controls its annotations, so trust them only where they match its data source.
        (kind, key), origin = source, meta.annotations(claim)[snapshots.COPY_OF_ANNOTATION]
        if kind == snapshots.PVC_SOURCE_KIND:
            await self._volume_cache.wait_synced()
            volume, directory = self._original(origin)
            if storage.bound_pvc_key(volume) != key:
                raise PermissionError(f"volume {origin} is not bound to the PVC {key}")
            await self._copier.copy(directory, path, key)
        elif self._contents is None:
            raise FileNotFoundError(f"snapshot {key} is not on this node")
        else:
            await self._copier.copy(self._contents.snapshot_dir(origin, key), path)
        now = self._claim_cache.get(meta.key(claim))
        if now is None or meta.uid(now) != meta.uid(claim):
            await self._run_blocking(lambda: self._directory.remove(path))
            return False
        return True

    def _original(self, name: str) -> tuple[JsonObject, str]:
        """Return the bound PersistentVolume `name` and its directory, as the source of a clone or snapshot.

        Raises OSError if this node has no such volume.
        """
        volume = self._volume_cache.get(name)
        if volume is None or meta.status(volume).get("phase") != "Bound":
            raise FileNotFoundError(f"there is no bound volume {name} on this node")
        self._directory.validate_path(_path(volume))
        return volume, _path(volume)

    def _fail(self, claim: JsonObject, why: str) -> None:
        message = f'failed to provision volume with StorageClass "{storage.pvc_class_name(claim)}": {why}'
        self._record_event(claim, "Warning", "ProvisioningFailed", message)

    async def _release(self, volume: JsonObject, directory: VolumeDirectory) -> None:
        """Delete a Released or Failed PersistentVolume and its directory, if its reclaim policy is Delete.

        With another policy the data is kept, and only the finalizer is removed once the unbound volume is being
        deleted. Raises ApiError or OSError on failure, so that the work queue retries.
        """
        spec, name = meta.spec(volume), meta.name(volume)
        if spec.get("persistentVolumeReclaimPolicy") != "Delete":
            if meta.is_deleting(volume) and meta.status(volume).get("phase") != "Bound":
                await self._remove_finalizer(volume)  # Its data must be retained.
            return
        if meta.status(volume).get("phase") not in ("Released", "Failed"):
            return
        if (uid := meta.uid(volume)) in self._removed:
            return
        path = _path(volume)
        try:
            await self._run_blocking(lambda: directory.remove(path))
        except OSError as error:
            self._events.event(
                _referable(volume, "PersistentVolume"), "Warning", "VolumeFailedDelete", describe_error(error)
            )
            raise
        try:
            if not meta.is_deleting(volume):
                volume = await self._volumes.delete(name, uid=uid)
            await self._remove_finalizer(volume)
        except ApiError as error:
            if error.code != 404:
                raise
        if self._volume_cache.get(name) or self._shared_cache.get(name):
            self._removed.add(uid)
        log.info("volume removed", volume=name, path=path)

    async def _remove_finalizer(self, volume: JsonObject) -> None:
        kept = [each for each in meta.finalizers(volume) if each != FINALIZER]
        if kept != meta.finalizers(volume):
            await self._volumes.update({**volume, "metadata": {**meta.metadata(volume), "finalizers": kept}})

    def _record_event(self, claim: JsonObject, type_: str, reason: str, message: str) -> None:
        self._events.event(_referable(claim, "PersistentVolumeClaim"), type_, reason, message)


def _path(volume: JsonObject) -> str:
    spec = meta.spec(volume)
    return str((spec.get("local") or spec.get("hostPath") or {}).get("path", ""))


def _referable(obj: JsonObject, kind: str) -> JsonObject:
    """Return the object with apiVersion and kind, which list items lack and events need."""
    return {**obj, "apiVersion": "v1", "kind": kind}
