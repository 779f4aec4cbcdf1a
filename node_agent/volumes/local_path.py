"""The provisioner for the `local-path` StorageClass, whose volumes are directories on this node's disk.

It works like CSI's external-provisioner deployed on every node. The scheduler names a node on the PVC
(`volume.kubernetes.io/selected-node`); that node creates the directory and the PersistentVolume, and removes both
when the volume is released with policy Delete. The API server lets a node read and write only its own PVCs and
volumes (NodeRestriction).

A PVC with a data source starts as a copy (`local/`), and the control plane sends it to the node that has the
original.

Only a PersistentVolume leads to a directory's removal. So a marker file stands beside each new directory until its
PersistentVolume exists, and a marked directory whose PVC no longer needs it is removed, even after a crash.
"""

from __future__ import annotations

import asyncio
import contextlib
import functools
import os
import shutil
from collections.abc import Callable
from dataclasses import dataclass
from typing import Final, Protocol

from argosy import logs
from argosy.base.errors import message_of
from argosy.client import Client
from argosy.events import EventRecorder
from argosy.host import Host
from argosy.informer import Informer
from argosy.node_agent.volumes import mount_options
from argosy.node_agent.volumes.local.contents import Contents
from argosy.node_agent.volumes.local.copier import Aside, Copier
from argosy.objects import meta, snapshots, storage
from argosy.objects.errors import ApiError
from argosy.objects.types import JsonObject
from argosy.tasks import background
from argosy.work_queue import WorkQueue, run_workers

log = logs.get("node_agent.volumes.local_path")

FINALIZER: Final = "external-provisioner.volume.kubernetes.io/finalizer"
"""Keeps a PersistentVolume until its directory is removed, even if it is deleted directly (KEP-2644)."""
CLAIM: Final = "claim:"
VOLUME: Final = "volume:"
SWEEP: Final = "sweep"
SWEEP_S: Final = 2.0
MARKER: Final = ".new-"
MAX_NAME_CHARS: Final = 250
RETRY_S: Final = 1.0


class Unsupported(Exception):
    """A PVC or StorageClass requests a feature that local-path volumes lack. The message names it."""


@dataclass(frozen=True)
class Nodes:
    """The nodes to provision for.

    `holds` tests a node's name; `selector` is a field selector's operator and value.
    """

    selector: str
    holds: Callable[[str], bool]
    reporter: str = ""
    """The node that events come from."""


def one_node(name: str) -> Nodes:
    return Nodes(f"={name}", name.__eq__, name)


class Folder(Protocol):
    def path_for(self, claim: JsonObject) -> str: ...

    def make(self, path: str) -> None: ...

    def remove(self, path: str) -> None: ...

    def check(self, path: str) -> None: ...

    def mark(self, path: str) -> None: ...

    def unmark(self, path: str) -> None: ...

    def marked(self) -> list[str]: ...


class LocalFolder:
    """The root directory of the volumes. Nothing outside it is ever created or removed."""

    def __init__(self, root: str) -> None:
        self.root = root

    def path_for(self, claim: JsonObject) -> str:
        """Return the volume's path, named after the PVC so that people can find it, and truncated to fit."""
        name = f"pvc-{meta.uid(claim)}_{meta.namespace(claim)}_{meta.name(claim)}"
        return os.path.join(self.root, name[:MAX_NAME_CHARS])

    def make(self, path: str) -> None:
        """Create a world-writable directory, like an emptyDir, unless it exists. Raises OSError on failure."""
        os.makedirs(self.root, mode=0o755, exist_ok=True)
        self.check(path)
        if not os.path.isdir(path):
            os.mkdir(path)
            os.chmod(path, 0o777)  # noqa: S103  # any user of the pod's containers may write

    def remove(self, path: str) -> None:
        """Remove a volume's directory recursively. Raises OSError on failure or for any other path."""
        self.check(path)
        if os.path.lexists(path):
            shutil.rmtree(path)

    def check(self, path: str) -> None:
        """Raise OSError unless `path` is a `pvc-` entry directly under the root and is not a symlink."""
        folder, name = os.path.split(path)
        if folder != self.root or name in ("", ".", "..") or not name.startswith("pvc-") or os.path.islink(path):
            raise PermissionError(f"{path!r} is not a volume directory")

    def mark(self, path: str) -> None:
        """Record that a directory is about to be created. One that exists may hold data, and is never marked."""
        if not os.path.lexists(path):
            os.makedirs(self.root, mode=0o755, exist_ok=True)
            os.close(os.open(self._marker(path), os.O_WRONLY | os.O_CREAT, 0o600))

    def unmark(self, path: str) -> None:
        with contextlib.suppress(FileNotFoundError):
            os.unlink(self._marker(path))

    def marked(self) -> list[str]:
        """Return the directories that may not have a PersistentVolume."""
        names = sorted(os.listdir(self.root)) if os.path.isdir(self.root) else []
        return [os.path.join(self.root, name.removeprefix(MARKER)) for name in names if name.startswith(MARKER)]

    def _marker(self, path: str) -> str:
        return os.path.join(self.root, MARKER + os.path.basename(path))


def refuse(claim: JsonObject, storage_class: JsonObject) -> None:
    """Raise Unsupported if the PVC or StorageClass requests a feature that these volumes lack."""
    spec = meta.spec(claim)
    if spec.get("selector"):
        raise Unsupported("claim.Spec.Selector is not supported")
    if storage.volume_mode(claim) != "Filesystem":
        raise Unsupported("only volumes of volumeMode Filesystem are supported")
    modes = [mode for mode in spec.get("accessModes") or () if mode not in ("ReadWriteOnce", "ReadWriteOncePod")]
    if modes:
        raise Unsupported("only the access modes ReadWriteOnce and ReadWriteOncePod are supported")
    if storage_class.get("parameters"):
        names = ", ".join(sorted(storage_class["parameters"]))
        raise Unsupported(f"parameters of a StorageClass are not supported: {names}")
    try:
        mount_options.flags(storage_class.get("mountOptions"))
    except ValueError as error:
        raise Unsupported(str(error)) from None


def volume_for(claim: JsonObject, storage_class: JsonObject, node: str, path: str) -> JsonObject:
    spec, options = meta.spec(claim), storage_class.get("mountOptions")
    return {
        "apiVersion": "v1",
        "kind": "PersistentVolume",
        "metadata": {
            "name": f"pvc-{meta.uid(claim)}",
            "annotations": {storage.PROVISIONED_BY: storage.LOCAL_PATH_PROVISIONER},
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
            "local": {"path": path},
            **({"mountOptions": options} if options else {}),
            "nodeAffinity": storage.local_affinity(node),
            "persistentVolumeReclaimPolicy": storage_class.get("reclaimPolicy") or "Delete",
            "storageClassName": meta.name(storage_class),
            "volumeMode": "Filesystem",
        },
    }


class LocalPath:
    """Provisions and deletes these nodes' volumes until `run()` is cancelled."""

    def __init__(
        self,
        nodes: Nodes,
        folder: Folder,
        host: Host,
        client: Client,
        aside: Aside = asyncio.to_thread,
        copier: Copier | None = None,
    ) -> None:
        """Create the provisioner. Without a `copier`, clones are empty and there are no snapshots."""
        self._nodes, self._folder, self._aside, self._copier = nodes, folder, aside, copier
        self._host, self._client = host, client
        claims, volumes = (client.resource("", "v1", f"persistentvolume{end}") for end in ("claims", "s"))
        self._volumes = volumes
        self._classes = client.storageclasses
        self._claim_cache = Informer(claims, host, fields=storage.SELECTED_NODE_FIELD + nodes.selector)
        self._volume_cache = Informer(volumes, host, fields=storage.NODE_FIELD + nodes.selector)
        self._events = EventRecorder(client, host, storage.LOCAL_PATH_PROVISIONER, node=nodes.reporter)
        self._queue = WorkQueue()
        self._copies = WorkQueue(base_s=RETRY_S)
        """A separate queue for PVCs with a data source, so that copies do not block the others."""
        self._busy: set[str] = set()
        """Directories that are being provisioned or swept; the two must not overlap."""
        self._contents: Contents | None = None
        self._serving: asyncio.Task[None] | None = None
        for informer, prefix in ((self._claim_cache, CLAIM), (self._volume_cache, VOLUME)):
            self._follow(informer, prefix)

    def _follow(self, informer: Informer, prefix: str) -> None:
        def enqueue(obj: JsonObject) -> None:
            queue = self._queue if snapshots.data_source(obj) is None else self._copies
            queue.add(prefix + meta.key(obj))

        informer.add_handler(added=enqueue, updated=lambda _old, new: enqueue(new))

    def follow_node(self, add_handler: Callable[..., object]) -> None:
        """Subscribe to this Node's changes through its informer's `add_handler`."""
        add_handler(
            added=self._node_changed, updated=lambda _old, new: self._node_changed(new), deleted=self._node_gone
        )

    def _node_changed(self, node: JsonObject) -> None:
        """Watch snapshots only while the control plane's annotation says that this node has some."""
        is_wanted = snapshots.HAS_SNAPSHOTS in meta.annotations(node)
        if is_wanted and self._serving is None and self._copier is not None:
            self._contents = Contents(
                meta.name(node), self._copier, self._original, self._host, self._client, self._events
            )
            self._serving = background.essential(self._serve(self._contents), "local snapshots")
        elif not is_wanted:
            self._node_gone(node)

    def _node_gone(self, _node: JsonObject) -> None:
        """Stop serving snapshots.

        The control plane marks them lost, and each is checked again if the Node returns.
        """
        if self._serving is not None:
            self._serving.cancel()
            self._contents = self._serving = None

    async def _serve(self, contents: Contents) -> None:
        await self._volume_cache.wait_synced()
        await contents.run()

    async def run(self) -> None:
        self._queue.add(SWEEP)
        jobs = (
            self._claim_cache.run(),
            self._volume_cache.run(),
            self._events.run(),
            run_workers(self._queue, self._reconcile, count=1, name="local-path"),
            run_workers(self._copies, self._reconcile, count=1, name="local copies"),
        )
        tasks = [background.spawn(job, "local volumes") for job in jobs]
        try:
            await asyncio.gather(*tasks)
        finally:
            tasks += [self._serving] if self._serving is not None else []
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)

    async def _reconcile(self, key: str) -> float | None:
        if key == SWEEP:
            return await self._sweep()
        if key.startswith(VOLUME):
            volume = self._volume_cache.get(key.removeprefix(VOLUME))
            if volume is not None and self._nodes.holds(storage.local_node(volume)):
                if self._copier is not None and self._copier.reading == _path(volume):
                    return RETRY_S
                await self._release(volume)
            return None
        claim = self._claim_cache.get(key.removeprefix(CLAIM))
        if claim is None or not self._is_wanted(claim):
            return None
        source = snapshots.data_source(claim)
        if source is not None and source[0] not in (snapshots.FROM_CLAIM, snapshots.FROM_SNAPSHOT):
            self._tell(claim, "Normal", "Provisioning", "Assuming an external populator will provision the volume")
        elif source is None or snapshots.ORIGIN in meta.annotations(claim):
            path = self._folder.path_for(claim)
            if path in self._busy:
                return RETRY_S
            self._busy.add(path)
            try:
                await self._provision(claim, path)
            finally:
                self._busy.discard(path)
        return None

    async def _sweep(self) -> float | None:
        """Remove marked directories that will never get a PersistentVolume. Raises ApiError and OSError."""
        for path in self._folder.marked():
            await self._claim_cache.wait_synced()
            wanted = (self._folder.path_for(claim) for claim in self._claim_cache.list() if self._is_wanted(claim))
            if path in self._busy or path in wanted:
                continue
            self._busy.add(path)
            try:
                # The cache may not show a PersistentVolume yet whose creation seemed to fail.
                name = os.path.basename(path).partition("_")[0]
                found = await self._volumes.list(
                    fields=f"{storage.NODE_FIELD}{self._nodes.selector},metadata.name={name}"
                )
                if not found.items:
                    await self._aside(functools.partial(self._folder.remove, path))
                    log.info("removed the directory of a claim that was deleted during provisioning", path=path)
                self._folder.unmark(path)
            finally:
                self._busy.discard(path)
        return SWEEP_S if self._folder.marked() else None

    def _is_wanted(self, claim: JsonObject) -> bool:
        return (
            meta.annotations(claim).get(storage.STORAGE_PROVISIONER) == storage.LOCAL_PATH_PROVISIONER
            and self._nodes.holds(storage.selected_node(claim))
            and not meta.spec(claim).get("volumeName")
            and not meta.is_deleting(claim)
        )

    async def _provision(self, claim: JsonObject, path: str) -> None:
        """Create the PVC's directory and PersistentVolume. Raises ApiError or OSError to be retried."""
        space, name = meta.namespace(claim), meta.name(claim)
        self._tell(
            claim, "Normal", "Provisioning", f'External provisioner is provisioning volume for claim "{space}/{name}"'
        )
        try:
            storage_class = await self._classes.get(storage.claim_class(claim))
            refuse(claim, storage_class)
            self._folder.mark(path)
            if not await self._make(claim, path):
                return
            volume = await self._volumes.create(volume_for(claim, storage_class, storage.selected_node(claim), path))
            self._folder.unmark(path)
        except Unsupported as error:
            self._fail(claim, str(error))
            return
        except ApiError as error:
            if error.reason == "AlreadyExists":
                return
            self._fail(claim, error.message)
            raise
        except OSError as error:
            self._fail(claim, message_of(error))
            raise
        finally:
            self._queue.add_after(SWEEP, SWEEP_S)
        log.info("volume provisioned", claim=meta.key(claim), path=path)
        self._tell(claim, "Normal", "ProvisioningSucceeded", f"Successfully provisioned volume {meta.name(volume)}")

    async def _make(self, claim: JsonObject, path: str) -> bool:
        """Create or copy the volume's directory, and return whether the PVC still exists. May raise OSError."""
        source = snapshots.data_source(claim)
        if source is None or self._copier is None:
            self._folder.make(path)
            return True
        if self._copier.made_ns(path) is not None:
            return True
        # The PVC's author controls its annotations, so trust them only where they match its data source.
        (kind, key), origin = source, meta.annotations(claim)[snapshots.ORIGIN]
        if kind == snapshots.FROM_CLAIM:
            await self._volume_cache.wait_synced()
            volume, folder = self._original(origin)
            if storage.volume_claim(volume) != key:
                raise PermissionError(f"volume {origin} is not bound to the PVC {key}")
            await self._copier.copy(folder, path, key)
        elif self._contents is None:
            raise FileNotFoundError(f"snapshot {key} is not on this node")
        else:
            await self._copier.copy(self._contents.folder(origin, key), path)
        now = self._claim_cache.get(meta.key(claim))
        if now is None or meta.uid(now) != meta.uid(claim):
            await self._aside(lambda: self._folder.remove(path))
            return False
        return True

    def _original(self, name: str) -> tuple[JsonObject, str]:
        """Return a bound volume to copy and its directory. Raises OSError if this node has none by that name."""
        volume = self._volume_cache.get(name)
        if volume is None or meta.status(volume).get("phase") != "Bound":
            raise FileNotFoundError(f"there is no bound volume {name} on this node")
        self._folder.check(_path(volume))
        return volume, _path(volume)

    def _fail(self, claim: JsonObject, why: str) -> None:
        message = f'failed to provision volume with StorageClass "{storage.claim_class(claim)}": {why}'
        self._tell(claim, "Warning", "ProvisioningFailed", message)

    async def _release(self, volume: JsonObject) -> None:
        """Delete a released volume unless it is retained. Raises ApiError or OSError to be retried."""
        spec, name = meta.spec(volume), meta.name(volume)
        if spec.get("persistentVolumeReclaimPolicy") != "Delete":
            if meta.is_deleting(volume) and meta.status(volume).get("phase") != "Bound":
                await self._let_go(volume)  # Its data must be retained.
            return
        if meta.status(volume).get("phase") not in ("Released", "Failed"):
            return
        path = _path(volume)
        try:
            await self._aside(lambda: self._folder.remove(path))
        except OSError as error:
            self._events.event(
                _referable(volume, "PersistentVolume"), "Warning", "VolumeFailedDelete", message_of(error)
            )
            raise
        log.info("volume removed", volume=name, path=path)
        try:
            if not meta.is_deleting(volume):
                await self._volumes.delete(name, uid=meta.uid(volume))
                volume = await self._volumes.get(name)
            await self._let_go(volume)
        except ApiError as error:
            if error.code != 404:
                raise

    async def _let_go(self, volume: JsonObject) -> None:
        kept = [each for each in meta.finalizers(volume) if each != FINALIZER]
        if kept != meta.finalizers(volume):
            await self._volumes.update({**volume, "metadata": {**meta.metadata(volume), "finalizers": kept}})

    def _tell(self, claim: JsonObject, type_: str, reason: str, message: str) -> None:
        self._events.event(_referable(claim, "PersistentVolumeClaim"), type_, reason, message)


def _path(volume: JsonObject) -> str:
    return str((meta.spec(volume).get("local") or {}).get("path", ""))


def _referable(obj: JsonObject, kind: str) -> JsonObject:
    """Return the object with apiVersion and kind, which list items lack and events need."""
    return {**obj, "apiVersion": "v1", "kind": kind}
