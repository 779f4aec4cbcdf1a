"""The snapshot controller, which creates and binds VolumeSnapshotContents for any driver and manages finalizers.

It follows the protocol and events of external-snapshotter's `snapshot-controller`: the driver's csi-snapshotter
sidecar takes and deletes the actual snapshots. While upstream's controller holds its Lease, this one handles only
local-path volumes, which upstream's does not recognize as CSI volumes.
"""

from typing import Final

from argosy._kube.objects import meta, snapshots, storage
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.times import parse_rfc3339, rfc3339
from argosy._kube.objects.types import JsonObject
from argosy._kube.scheduling.volume_binding import is_bound_to
from argosy._servers.lookup.resource_names import LEASES, PERSISTENT_VOLUME_CLAIMS, PERSISTENT_VOLUMES
from argosy.control_plane.controllers.base import Context, Controller, ResourceName
from argosy.control_plane.controllers.common.finalizers import add_change_handler, update_finalizers
from argosy.control_plane.controllers.common.snapshot_resources import SNAPSHOT_CLASSES, SNAPSHOT_CONTENTS, SNAPSHOTS
from argosy.control_plane.controllers.snapshot import rules
from argosy.control_plane.controllers.snapshot.rules import SnapshotError

UPSTREAM_LEASES: Final = LEASES._replace(fields="metadata.name=snapshot-controller-leader")
SNAPSHOT_KEY_PREFIX: Final = "snapshot:"
CONTENT_KEY_PREFIX: Final = "content:"
PVC_KEY_PREFIX: Final = "claim:"
SOURCE_PVC_INDEX: Final = "source-claim"
CONTENT_INDEX: Final = "content"
RESTORED_SNAPSHOT_INDEX: Final = "restored-snapshot"


def _claim_keys(snapshot: JsonObject) -> list[str]:
    name = snapshots.source_field(snapshot, "persistentVolumeClaimName")
    return [f"{meta.namespace(snapshot)}/{name}"] if name else []


def _restored(claim: JsonObject) -> list[str]:
    return snapshots.data_source_keys(claim, snapshots.SNAPSHOT_SOURCE_KIND)


class SnapshotController(Controller):
    """Creates and binds the VolumeSnapshotContent of each VolumeSnapshot, and manages their finalizers.
    It uses a single worker, so that a PVC's finalizer is never removed while another snapshot is adding it.
    """

    name = "volume-snapshot-controller"
    event_source = "snapshot-controller"
    watches = (
        SNAPSHOTS,
        SNAPSHOT_CONTENTS,
        SNAPSHOT_CLASSES,
        PERSISTENT_VOLUME_CLAIMS,
        PERSISTENT_VOLUMES,
        UPSTREAM_LEASES,
    )
    writes = (SNAPSHOTS, SNAPSHOT_CONTENTS, PERSISTENT_VOLUME_CLAIMS)

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self._snapshots, self._contents = self.informer(SNAPSHOTS), self.informer(SNAPSHOT_CONTENTS)
        self._classes, self._claims = self.informer(SNAPSHOT_CLASSES), self.informer(PERSISTENT_VOLUME_CLAIMS)
        self._snapshots.add_index(SOURCE_PVC_INDEX, _claim_keys)
        self._snapshots.add_index(CONTENT_INDEX, lambda snapshot: [snapshots.content_name(snapshot)])
        self._claims.add_index(RESTORED_SNAPSHOT_INDEX, _restored)
        add_change_handler(self._snapshots, self._snapshot_changed)
        add_change_handler(self._contents, self._content_changed)
        add_change_handler(self._classes, self._class_changed)
        add_change_handler(self._claims, self._claim_changed)
        add_change_handler(self.informer(PERSISTENT_VOLUMES), self._volume_changed)

    # Event handlers.

    def _snapshot_changed(self, snapshot: JsonObject) -> None:
        self.queue.add(SNAPSHOT_KEY_PREFIX + meta.key(snapshot))
        self.queue.add(CONTENT_KEY_PREFIX + snapshots.content_name(snapshot))
        for key in _claim_keys(snapshot):
            self.queue.add(PVC_KEY_PREFIX + key)

    def _content_changed(self, content: JsonObject) -> None:
        self.queue.add(CONTENT_KEY_PREFIX + meta.name(content))
        for snapshot in self._snapshots.by_index(CONTENT_INDEX, meta.name(content)):
            self.queue.add(SNAPSHOT_KEY_PREFIX + meta.key(snapshot))

    def _class_changed(self, _class: JsonObject) -> None:
        for snapshot in self._snapshots.list():
            if not snapshots.is_ready(snapshot):
                self.queue.add(SNAPSHOT_KEY_PREFIX + meta.key(snapshot))

    def _claim_changed(self, claim: JsonObject) -> None:
        if snapshots.PVC_AS_SOURCE_FINALIZER in meta.finalizers(claim):
            self.queue.add(PVC_KEY_PREFIX + meta.key(claim))
        for key in [*map(meta.key, self._snapshots.by_index(SOURCE_PVC_INDEX, meta.key(claim))), *_restored(claim)]:
            self.queue.add(SNAPSHOT_KEY_PREFIX + key)

    def _volume_changed(self, volume: JsonObject) -> None:
        for snapshot in self._snapshots.by_index(SOURCE_PVC_INDEX, storage.bound_pvc_key(volume)):
            self.queue.add(SNAPSHOT_KEY_PREFIX + meta.key(snapshot))

    async def reconcile(self, key: str) -> float | None:
        """Sync the VolumeSnapshot, VolumeSnapshotContent or PVC that `key` names.

        While an upstream snapshot controller holds its Lease, only local-path objects are synced, and the rest are
        requeued.
        """
        kind, _, name = key.partition(":")
        informer, sync = {
            SNAPSHOT_KEY_PREFIX: (self._snapshots, self._sync_snapshot),
            CONTENT_KEY_PREFIX: (self._contents, self._sync_content),
            PVC_KEY_PREFIX: (self._claims, self._sync_claim),
        }[f"{kind}:"]
        obj = informer.get(name)
        if obj is None:
            return None
        held_s = self._upstream_lease_remaining_s()
        if held_s > 0 and not self._is_local(f"{kind}:", obj):
            return held_s
        await sync(obj)
        return None

    def _upstream_lease_remaining_s(self) -> float:
        """Return the seconds until the Lease of upstream's controller expires. It is not positive if none is held."""
        held = [meta.spec(lease) for lease in self.informer(UPSTREAM_LEASES).list()]
        ends = [
            parse_rfc3339(spec["renewTime"]) + spec.get("leaseDurationSeconds", 0)
            for spec in held
            if spec.get("holderIdentity") and spec.get("renewTime")
        ]
        return float(max(ends, default=0.0)) - self.host.clock.now()

    def _is_local(self, kind: str, obj: JsonObject) -> bool:
        if kind == SNAPSHOT_KEY_PREFIX:
            claims = (self._claims.get(key) or {} for key in _claim_keys(obj))
            return any(self._is_local(PVC_KEY_PREFIX, claim) for claim in claims)
        volume = self.informer(PERSISTENT_VOLUMES).get(str(meta.spec(obj).get("volumeName", "")))
        return volume is not None and storage.is_local_path(volume)

    # Snapshots

    async def _sync_snapshot(self, snapshot: JsonObject) -> None:
        content = await self._find(SNAPSHOT_CONTENTS, snapshots.content_name(snapshot))
        if meta.is_deleting(snapshot):
            await self._finalize_snapshot(
                snapshot, content if content and snapshots.is_bound_to(content, snapshot) else None
            )
            return
        try:
            if content is None:
                snapshot = await self._with_class(snapshot)
                snapshot = await update_finalizers(
                    self.writer(SNAPSHOTS), snapshot, add=[snapshots.SNAPSHOT_AS_SOURCE_FINALIZER]
                )
                content = await self._create_content(snapshot)
            rules.validate_content(content, snapshot)
        except SnapshotError as problem:
            await self._fail(snapshot, problem)
            return
        is_deleted_with_it = meta.spec(content)["deletionPolicy"] == "Delete"
        wanted = [
            snapshots.SNAPSHOT_AS_SOURCE_FINALIZER,
            *([snapshots.SNAPSHOT_BOUND_FINALIZER] if is_deleted_with_it else []),
        ]
        snapshot = await update_finalizers(self.writer(SNAPSHOTS), snapshot, add=wanted)
        await self._report(snapshot, await self._bind(content, snapshot))

    async def _with_class(self, snapshot: JsonObject) -> JsonObject:
        """Give a VolumeSnapshot that names no VolumeSnapshotClass the default class of its source PVC's driver.

        Return the snapshot, updated if necessary. Raises SnapshotError if the default class cannot be determined.
        """
        spec = meta.spec(snapshot)
        if spec.get("volumeSnapshotClassName") or not _claim_keys(snapshot):
            return snapshot
        try:
            driver, _ = snapshots.driver_and_handle(self._source(snapshot)[1])
            if not driver:
                raise ValueError(f"snapshotting non-CSI volumes is not supported, snapshot:{meta.key(snapshot)}")
            name = meta.name(rules.find_default_class(self._classes.list(), driver))
        except ValueError as error:
            message = f"Failed to set default snapshot class with error {error}"
            raise SnapshotError("SetDefaultSnapshotClassFailed", message) from None
        return await self.writer(SNAPSHOTS).update({**snapshot, "spec": {**spec, "volumeSnapshotClassName": name}})

    def _source(self, snapshot: JsonObject) -> tuple[JsonObject, JsonObject]:
        """Return the snapshot's source PVC and its PV. Raises ValueError if the PVC is missing or not bound."""
        name = snapshots.source_field(snapshot, "persistentVolumeClaimName")
        claim = self._claims.get(f"{meta.namespace(snapshot)}/{name}")
        if claim is None:
            raise ValueError(f'failed to retrieve PVC {name}: persistentvolumeclaim "{name}" not found')
        volume = self.informer(PERSISTENT_VOLUMES).get(str(meta.spec(claim).get("volumeName", "")))
        if meta.status(claim).get("phase") != "Bound" or volume is None or not is_bound_to(volume, claim):
            raise ValueError(f"the PVC {name} is not yet bound to a PV, will not attempt to take a snapshot")
        return claim, volume

    async def _create_content(self, snapshot: JsonObject) -> JsonObject:
        """Create the snapshot's VolumeSnapshotContent. Raises SnapshotError if that is not possible.

        The content of a snapshot that was already taken is never recreated, since it would capture a different point
        in time.
        """
        if not _claim_keys(snapshot) or "creationTime" in meta.status(snapshot):
            raise SnapshotError("SnapshotContentMissing", "VolumeSnapshotContent is missing")
        name = meta.spec(snapshot)["volumeSnapshotClassName"]
        class_ = self._classes.get(name)
        if class_ is None:
            why = f'volumesnapshotclass.{snapshots.GROUP} "{name}" not found'
            raise SnapshotError("GetSnapshotClassFailed", f"Failed to get snapshot class with error {why}")
        try:
            claim, volume = self._source(snapshot)
            wanted = rules.new_content(snapshot, class_, volume)
            if meta.is_deleting(claim) and snapshots.PVC_AS_SOURCE_FINALIZER not in meta.finalizers(claim):
                raise ValueError("cannot add finalizer on claim because it is being deleted")
        except ValueError as error:
            message = f"Failed to create snapshot content with error {error}"
            raise SnapshotError("SnapshotContentCreationFailed", message) from None
        await update_finalizers(self.writer(PERSISTENT_VOLUME_CLAIMS), claim, add=[snapshots.PVC_AS_SOURCE_FINALIZER])
        try:
            content = await self.writer(SNAPSHOT_CONTENTS).create(wanted)
        except ApiError as error:
            if error.reason != "AlreadyExists":
                message = f"Error creating volume snapshot content object for snapshot {meta.key(snapshot)}: "
                self.events.event(snapshot, "Warning", "CreateSnapshotContentFailed", f"{message}{error.message}.")
            raise
        message = f"Waiting for a snapshot {meta.key(snapshot)} to be created by the CSI driver."
        self.events.event(snapshot, "Normal", "CreatingSnapshot", message)
        return content

    async def _bind(self, content: JsonObject, snapshot: JsonObject) -> JsonObject:
        """Bind a pre-provisioned VolumeSnapshotContent to a VolumeSnapshot, and return the updated
        VolumeSnapshotContent.

        Binding writes the snapshot's UID into `spec.volumeSnapshotRef`.
        """
        if snapshots.is_bound_to(content, snapshot):
            return content
        reference = {**snapshots.snapshot_ref(content), "uid": meta.uid(snapshot)}
        spec = {**meta.spec(content), "volumeSnapshotRef": reference}
        if meta.spec(snapshot).get("volumeSnapshotClassName"):
            spec["volumeSnapshotClassName"] = meta.spec(snapshot)["volumeSnapshotClassName"]
        return await self.writer(SNAPSHOT_CONTENTS).update({**content, "spec": spec})

    async def _report(self, snapshot: JsonObject, content: JsonObject) -> None:
        before, status, key = (
            meta.status(snapshot),
            rules.compute_snapshot_status(snapshot, content),
            meta.key(snapshot),
        )
        if status == before:
            return
        await self.writer(SNAPSHOTS).update_status({**snapshot, "status": status})
        if "creationTime" in status and "creationTime" not in before:
            message = f"Snapshot {key} was successfully created by the CSI driver."
            self.events.event(snapshot, "Normal", "SnapshotCreated", message)
        if status["readyToUse"] and not before.get("readyToUse"):
            self.events.event(snapshot, "Normal", "SnapshotReady", f"Snapshot {key} is ready to use.")

    async def _fail(self, snapshot: JsonObject, problem: SnapshotError) -> None:
        """Report a VolumeSnapshot's error in an Event and in its `status.error`, unless that error is already
        reported.

        The status is left alone while the upstream external-snapshotter controller is also running. Otherwise the two
        controllers would overwrite each other's message forever.
        """
        if snapshots.error_message(snapshot) == problem.message:
            return
        self.events.event(snapshot, "Warning", problem.reason, problem.message)
        if self._upstream_lease_remaining_s() <= 0:
            error = {"message": problem.message, "time": rfc3339(self.host.clock.now())}
            status = {**meta.status(snapshot), "readyToUse": False, "error": error}
            await self.writer(SNAPSHOTS).update_status({**snapshot, "status": status})

    async def _finalize_snapshot(self, snapshot: JsonObject, content: JsonObject | None) -> None:
        """Release a terminating snapshot's content and remove the snapshot's finalizers.

        With the Delete policy the snapshot stays until its content is gone, so the user can see when the data is
        deleted.
        """
        gone = [snapshots.SNAPSHOT_AS_SOURCE_FINALIZER, snapshots.SNAPSHOT_BOUND_FINALIZER]
        if content is not None:
            if self._claims.is_indexed(RESTORED_SNAPSHOT_INDEX, meta.key(snapshot)) and not snapshots.is_released(
                content
            ):
                self.events.event(
                    snapshot, "Warning", "SnapshotDeletePending", "Snapshot is being used to restore a PVC"
                )
                return
            await self._release(content)
            if meta.spec(content)["deletionPolicy"] == "Delete":
                if not meta.is_deleting(content):
                    await self.writer(SNAPSHOT_CONTENTS).delete(meta.name(content), uid=meta.uid(content))
                if snapshots.SNAPSHOT_BOUND_FINALIZER in meta.finalizers(snapshot):
                    gone.remove(snapshots.SNAPSHOT_BOUND_FINALIZER)
        await update_finalizers(self.writer(SNAPSHOTS), snapshot, remove=gone)

    # VolumeSnapshotContents and PVCs

    async def _sync_content(self, content: JsonObject) -> None:
        if not snapshots.snapshot_ref(content).get("uid"):
            return
        if not meta.is_deleting(content):
            await update_finalizers(self.writer(SNAPSHOT_CONTENTS), content, add=[snapshots.CONTENT_FINALIZER])
        elif not snapshots.is_released(content):
            # The snapshot may have disappeared without releasing the content, if its finalizers were removed by hand.
            snapshot = await self._find(SNAPSHOTS, snapshots.snapshot_key(content))
            if snapshot is None or not snapshots.is_bound_to(content, snapshot):
                await self._release(content)

    async def _release(self, content: JsonObject) -> None:
        if snapshots.BEING_DELETED_ANNOTATION not in meta.annotations(content):
            patch = {
                "metadata": {"uid": meta.uid(content), "annotations": {snapshots.BEING_DELETED_ANNOTATION: "yes"}}
            }
            await self.writer(SNAPSHOT_CONTENTS).patch(meta.name(content), patch)

    async def _sync_claim(self, claim: JsonObject) -> None:
        if not any(map(rules.needs_source_pvc, self._snapshots.by_index(SOURCE_PVC_INDEX, meta.key(claim)))):
            await update_finalizers(
                self.writer(PERSISTENT_VOLUME_CLAIMS), claim, remove=[snapshots.PVC_AS_SOURCE_FINALIZER]
            )

    async def _find(self, resource: ResourceName, key: str) -> JsonObject | None:
        """Return the object from the cache, or None once the API server confirms that it does not exist."""
        space, name = meta.split_key(key)
        try:
            return self.informer(resource).get(key) or await self.reader(resource).get(name, namespace=space)
        except ApiError as error:
            if error.code != 404:
                raise
            return None
