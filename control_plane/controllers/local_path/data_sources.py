"""Assigns a local-path PVC that has a data source to the node that holds the source's data.

The PVC's selected node is set to that node, overriding the scheduler, and `argosy.io/copy-of` is added. The node
starts copying only after that. The checks and messages follow CSI's external-provisioner.

Users can write annotations too, so the kubelet checks this one against the PVC's `dataSource`.
"""

from typing import ClassVar

from argosy._kube.objects import meta, snapshots, storage
from argosy._kube.objects.types import JsonObject
from argosy._kube.scheduling.volume_binding import is_bound_to
from argosy._servers.lookup.resource_names import PERSISTENT_VOLUME_CLAIMS, PERSISTENT_VOLUMES, STORAGE_CLASSES
from argosy.control_plane.controllers.base import Context, Controller
from argosy.control_plane.controllers.common.finalizers import add_change_handler, update_finalizers


class SourceUnavailableError(Exception):
    """A PVC's data source cannot be copied, or not yet. The message explains why."""


class DataSourceController(Controller):
    """The base class of the controllers for PVC clones and snapshot restores."""

    event_source = storage.LOCAL_PATH_PROVISIONER
    writes = (PERSISTENT_VOLUME_CLAIMS,)
    source_kind: ClassVar[tuple[str, str]]
    """The API group and kind of the data source."""

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self._claims = self.informer(PERSISTENT_VOLUME_CLAIMS)
        self._claims.add_index(self.name, lambda claim: snapshots.data_source_keys(claim, self.source_kind))
        add_change_handler(self._claims, self._claim_changed)
        add_change_handler(self.informer(STORAGE_CLASSES), self._class_changed)

    def locate_source(self, key: str, claim: JsonObject) -> tuple[str, str]:
        """Return the node that holds the source, and the name of its PV or VolumeSnapshotContent.

        Raises SourceUnavailableError if the source cannot be copied.
        """
        raise NotImplementedError

    async def protect_source(self, key: str) -> None:
        """Protect the PVC data source with this key from deletion until its data has been copied."""

    def enqueue_pvcs_of_source(self, key: str) -> None:
        """Enqueue the PVCs whose data source is the PVC or VolumeSnapshot with this key."""
        for claim in self._claims.by_index(self.name, key):
            self.enqueue(claim)

    def _claim_changed(self, claim: JsonObject) -> None:
        if snapshots.data_source_keys(claim, self.source_kind) or _is_copied(claim):
            self.enqueue(claim)

    def _class_changed(self, _class: JsonObject) -> None:
        for key in self._claims.index_values(self.name):
            self.enqueue_pvcs_of_source(key)

    def is_local_path_pvc(self, claim: JsonObject) -> bool:
        """Return whether the PVC's StorageClass uses the local-path provisioner and the PVC is not being deleted."""
        class_ = self.informer(STORAGE_CLASSES).get(storage.pvc_class_name(claim)) or {}
        return class_.get("provisioner") in storage.LOCAL_PATH_PROVISIONERS and not meta.is_deleting(claim)

    async def reconcile(self, key: str) -> float | None:
        """Annotate a local-path PVC with the data to copy and the node that holds it. Remove the copy annotation
        afterwards.
        """
        claim = self._claims.get(key)
        if claim is None or not self.is_local_path_pvc(claim):
            return None
        annotations = {
            name: value for name, value in meta.annotations(claim).items() if name != snapshots.COPY_OF_ANNOTATION
        }
        if _is_copied(claim):
            # Tools that own the PVC would report the annotation as drift.
            await self._set_annotations(claim, annotations)
            return None
        for source in snapshots.data_source_keys(claim, self.source_kind):
            try:
                annotations[storage.SELECTED_NODE_ANNOTATION], annotations[snapshots.COPY_OF_ANNOTATION] = (
                    self.locate_source(source, claim)
                )
                await self.protect_source(source)
            except SourceUnavailableError as error:
                self.report_failure(claim, source, str(error))
            if annotations != meta.annotations(claim):
                await self._set_annotations(claim, annotations)
        return None

    async def _set_annotations(self, claim: JsonObject, annotations: dict[str, str]) -> None:
        changed = {**claim, "metadata": {**meta.metadata(claim), "annotations": annotations}}
        await self.writer(PERSISTENT_VOLUME_CLAIMS).update(changed)

    def report_failure(self, claim: JsonObject, source: str, reason: str) -> None:
        """Record a ProvisioningFailed event on the PVC, saying why its data source with the key `source` cannot be
        used.
        """
        message = (
            f'failed to provision volume with StorageClass "{storage.pvc_class_name(claim)}": error getting handle '
            "for "
            f"DataSource Type {self.source_kind[1]} by Name {meta.split_key(source)[1]}: {reason}"
        )
        self.events.event(claim, "Warning", "ProvisioningFailed", message)


def _is_copied(claim: JsonObject) -> bool:
    """Return whether a PVC has its volume, but still has the annotation that told the kubelet what to copy."""
    return bool(meta.spec(claim).get("volumeName")) and snapshots.COPY_OF_ANNOTATION in meta.annotations(claim)


class LocalPathCloneController(DataSourceController):
    """The controller that prepares local-path PVCs to be cloned from the PVC that their data source names."""

    name = "local-path-clones"
    watches = (PERSISTENT_VOLUME_CLAIMS, STORAGE_CLASSES, PERSISTENT_VOLUMES)
    source_kind = snapshots.PVC_SOURCE_KIND

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        add_change_handler(self._claims, self._any_claim_changed)
        add_change_handler(self.informer(PERSISTENT_VOLUMES), self._volume_changed)

    def _any_claim_changed(self, claim: JsonObject) -> None:
        self.enqueue_pvcs_of_source(meta.key(claim))
        if snapshots.CLONING_FINALIZER in meta.finalizers(claim):
            self.enqueue(claim)
        for key in snapshots.data_source_keys(claim, self.source_kind):
            self.queue.add(key)

    def _volume_changed(self, volume: JsonObject) -> None:
        self.enqueue_pvcs_of_source(storage.bound_pvc_key(volume))

    def locate_source(self, key: str, claim: JsonObject) -> tuple[str, str]:
        """Return the (node name, PV name) of the source PVC `key`. Raises SourceUnavailableError if `claim` cannot
        clone it.
        """
        source, name = self._claims.get(key), meta.split_key(key)[1]
        if source is None:
            raise SourceUnavailableError(f'persistentvolumeclaims "{name}" not found')
        if meta.is_deleting(source) and snapshots.CLONING_FINALIZER not in meta.finalizers(source):
            raise SourceUnavailableError(f"the PVC DataSource {name} is currently being deleted")
        volume = self.informer(PERSISTENT_VOLUMES).get(str(meta.spec(source).get("volumeName", "")))
        if volume is None or not is_bound_to(volume, source) or meta.status(volume).get("phase") != "Bound":
            raise SourceUnavailableError(f"the PVC DataSource {name} must have a status of Bound")
        if storage.is_shared_local_path(volume):
            raise SourceUnavailableError(f"PVC {name} is ReadWriteMany or ReadOnlyMany, so it cannot be cloned")
        if not storage.local_path_node(volume):
            raise SourceUnavailableError(
                f"the volume of PVC {name} was not provisioned by {storage.LOCAL_PATH_PROVISIONER}"
            )
        if storage.pvc_requested_bytes(claim) < storage.pvc_requested_bytes(source):
            raise SourceUnavailableError(
                "the new PVC request must be greater than or equal in size to the specified PVC data source, "
                f"requested {storage.pvc_requested_bytes(claim)} but source is {storage.pvc_requested_bytes(source)}"
            )
        return storage.local_path_node(volume), meta.name(volume)

    async def protect_source(self, key: str) -> None:
        """Add a finalizer to the source PVC `key`, so that it is not deleted while it is being cloned."""
        source = self._claims.get(key) or {}
        await update_finalizers(self.writer(PERSISTENT_VOLUME_CLAIMS), source, add=[snapshots.CLONING_FINALIZER])

    async def reconcile(self, key: str) -> float | None:
        """Reconcile the PVC in both of its possible roles: as the source of other clones, and as a clone."""
        claim = self._claims.get(key)
        clones = self._claims.by_index(self.name, key)
        if claim is not None and not any(self._can_provision(clone, key) for clone in clones):
            await update_finalizers(
                self.writer(PERSISTENT_VOLUME_CLAIMS), claim, remove=[snapshots.CLONING_FINALIZER]
            )
        return await super().reconcile(key)

    def _can_provision(self, clone: JsonObject, key: str) -> bool:
        """Return whether the PVC `clone` is a local-path PVC that can be copied from the source PVC `key`.

        A clone that cannot be provisioned must not block its source's deletion forever.
        """
        try:
            self.locate_source(key, clone)
        except SourceUnavailableError:
            return False
        return self.is_local_path_pvc(clone)


class DisabledRestoreController(DataSourceController):
    """Reports that restoring a PVC from a VolumeSnapshot requires the `snapshots` add-on.

    It runs in place of `restores.LocalPathRestoreController` while that add-on is disabled.
    """

    name = "local-path-restores"
    watches = (PERSISTENT_VOLUME_CLAIMS, STORAGE_CLASSES)
    source_kind = snapshots.SNAPSHOT_SOURCE_KIND

    def locate_source(self, key: str, claim: JsonObject) -> tuple[str, str]:
        """Raise SourceUnavailableError, because local-path snapshots are not enabled in the cluster."""
        raise SourceUnavailableError(
            "local-path snapshots are not enabled in this cluster; enable them with `argosy addons add snapshots`"
        )
