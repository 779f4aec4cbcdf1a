"""Assigns a local-path PVC that has a data source to the node that holds the source's data.

The PVC's selected node is set to that node, overriding the scheduler, and `argosy.io/copy-of` is added. The node
starts copying only after that. The checks and messages follow CSI's external-provisioner.
"""

from __future__ import annotations

from typing import ClassVar

from argosy.control_plane.controllers.base import Context, Controller
from argosy.control_plane.controllers.common.holding import follow, with_finalizers
from argosy.lookup.resource_names import PERSISTENT_VOLUME_CLAIMS, STORAGE_CLASSES, VOLUMES
from argosy.objects import meta, snapshots, storage
from argosy.objects.types import JsonObject
from argosy.scheduling.volume_binding import is_bound_to


class Unavailable(Exception):
    """A PVC's data source cannot be copied, or not yet. The message explains why."""


class Copies(Controller):
    """The base class of the controllers for PVC clones and snapshot restores."""

    event_source = storage.LOCAL_PATH_PROVISIONER
    writes = (PERSISTENT_VOLUME_CLAIMS,)
    kind: ClassVar[tuple[str, str]]
    """The API group and kind of the data source."""

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self._claims = self.informer(PERSISTENT_VOLUME_CLAIMS)
        self._claims.add_index(self.name, lambda claim: snapshots.source_keys(claim, self.kind))
        follow(self._claims, self._claim_changed)
        follow(self.informer(STORAGE_CLASSES), self._class_changed)

    def original(self, key: str, claim: JsonObject) -> tuple[str, str]:
        """Return the node that holds the source, and the name of its PV or VolumeSnapshotContent.

        Raises Unavailable if the source cannot be copied.
        """
        raise NotImplementedError

    async def hold(self, key: str) -> None:
        """Protect the source from deletion until it has been copied."""

    def source_changed(self, key: str) -> None:
        for claim in self._claims.by_index(self.name, key):
            self.enqueue(claim)

    def _claim_changed(self, claim: JsonObject) -> None:
        if snapshots.source_keys(claim, self.kind):
            self.enqueue(claim)

    def _class_changed(self, _class: JsonObject) -> None:
        for key in self._claims.index_values(self.name):
            self.source_changed(key)

    def is_ours(self, claim: JsonObject) -> bool:
        class_ = self.informer(STORAGE_CLASSES).get(storage.claim_class(claim)) or {}
        return class_.get("provisioner") == storage.LOCAL_PATH_PROVISIONER and not meta.is_deleting(claim)

    async def reconcile(self, key: str) -> float | None:
        claim = self._claims.get(key)
        if claim is None or not self.is_ours(claim):
            return None
        for source in snapshots.source_keys(claim, self.kind):
            notes = {name: value for name, value in meta.annotations(claim).items() if name != snapshots.ORIGIN}
            try:
                notes[storage.SELECTED_NODE], notes[snapshots.ORIGIN] = self.original(source, claim)
                await self.hold(source)
            except Unavailable as error:
                self.fail(claim, source, str(error))
            if notes != meta.annotations(claim):
                changed = {**claim, "metadata": {**meta.metadata(claim), "annotations": notes}}
                await self.writer(PERSISTENT_VOLUME_CLAIMS).update(changed)
        return None

    def fail(self, claim: JsonObject, source: str, why: str) -> None:
        message = (
            f'failed to provision volume with StorageClass "{storage.claim_class(claim)}": error getting handle for '
            f"DataSource Type {self.kind[1]} by Name {meta.split_key(source)[1]}: {why}"
        )
        self.events.event(claim, "Warning", "ProvisioningFailed", message)


class LocalPathClones(Copies):
    name = "local-path-clones"
    watches = (PERSISTENT_VOLUME_CLAIMS, STORAGE_CLASSES, VOLUMES)
    kind = snapshots.FROM_CLAIM

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        follow(self._claims, self._any_claim_changed)
        follow(self.informer(VOLUMES), self._volume_changed)

    def _any_claim_changed(self, claim: JsonObject) -> None:
        self.source_changed(meta.key(claim))
        if snapshots.CLONING_PROTECTION in meta.finalizers(claim):
            self.enqueue(claim)
        for key in snapshots.source_keys(claim, self.kind):
            self.queue.add(key)

    def _volume_changed(self, volume: JsonObject) -> None:
        self.source_changed(storage.volume_claim(volume))

    def original(self, key: str, claim: JsonObject) -> tuple[str, str]:
        source, name = self._claims.get(key), meta.split_key(key)[1]
        if source is None:
            raise Unavailable(f'persistentvolumeclaims "{name}" not found')
        if meta.is_deleting(source) and snapshots.CLONING_PROTECTION not in meta.finalizers(source):
            raise Unavailable(f"the PVC DataSource {name} is currently being deleted")
        volume = self.informer(VOLUMES).get(str(meta.spec(source).get("volumeName", "")))
        if volume is None or not is_bound_to(volume, source) or meta.status(volume).get("phase") != "Bound":
            raise Unavailable(f"the PVC DataSource {name} must have a status of Bound")
        if not storage.local_node(volume):
            raise Unavailable(f"the volume of PVC {name} was not provisioned by {storage.LOCAL_PATH_PROVISIONER}")
        if storage.claim_bytes(claim) < storage.claim_bytes(source):
            raise Unavailable(
                "the new PVC request must be greater than or equal in size to the specified PVC data source, "
                f"requested {storage.claim_bytes(claim)} but source is {storage.claim_bytes(source)}"
            )
        return storage.local_node(volume), meta.name(volume)

    async def hold(self, key: str) -> None:
        source = self._claims.get(key) or {}
        await with_finalizers(self.writer(PERSISTENT_VOLUME_CLAIMS), source, add=[snapshots.CLONING_PROTECTION])

    async def reconcile(self, key: str) -> float | None:
        """Reconcile the PVC in both of its possible roles: as the source of other clones, and as a clone."""
        claim = self._claims.get(key)
        clones = self._claims.by_index(self.name, key)
        if claim is not None and not any(self._can_be_made(clone, key) for clone in clones):
            await with_finalizers(self.writer(PERSISTENT_VOLUME_CLAIMS), claim, remove=[snapshots.CLONING_PROTECTION])
        return await super().reconcile(key)

    def _can_be_made(self, clone: JsonObject, key: str) -> bool:
        """Return whether the clone can be provisioned. If not, it must not block its source's deletion forever."""
        try:
            self.original(key, clone)
        except Unavailable:
            return False
        return self.is_ours(clone)


class NoRestores(Copies):
    """Reports on each PVC that restores a snapshot that the snapshots add-on is needed. Runs while the add-on is off.
    It takes the place of `restores.LocalPathRestores`.
    """

    name = "local-path-restores"
    watches = (PERSISTENT_VOLUME_CLAIMS, STORAGE_CLASSES)
    kind = snapshots.FROM_SNAPSHOT

    def original(self, key: str, claim: JsonObject) -> tuple[str, str]:
        raise Unavailable(
            "local-path snapshots are not enabled in this cluster; enable them with `argosy addons add snapshots`"
        )
