"""Expands local-path PVCs, with the same states and events as CSI's external-resizer (KEP-1790).

A directory has no size limit, so the node has nothing to do and does not even need to be up.
"""

from typing import Final

from argosy._kube.objects import conditions, meta, quantity, storage
from argosy._kube.objects.times import rfc3339
from argosy._kube.objects.types import JsonObject
from argosy._kube.scheduling.volume_binding import is_bound_to
from argosy._servers.lookup.resource_names import PERSISTENT_VOLUME_CLAIMS, PERSISTENT_VOLUMES
from argosy.control_plane.controllers.base import Context, Controller
from argosy.control_plane.controllers.common.finalizers import add_change_handler

RESIZING: Final = "Resizing"


def needs_expansion(claim: JsonObject) -> bool:
    """Return whether the PVC is bound and requests more storage than its current capacity."""
    status = meta.status(claim)
    held = (status.get("capacity") or {}).get("storage")
    return (
        status.get("phase") == "Bound"
        and held is not None
        and storage.pvc_requested_bytes(claim) > quantity.parse_value(held)
    )


class LocalPathResizer(Controller):
    """The controller that expands local-path volumes by raising the capacity recorded in the PV and the PVC."""

    name = "local-path-resizer"
    event_source = storage.LOCAL_PATH_PROVISIONER
    watches = (PERSISTENT_VOLUME_CLAIMS, PERSISTENT_VOLUMES)
    writes = (PERSISTENT_VOLUME_CLAIMS, PERSISTENT_VOLUMES)

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        add_change_handler(self.informer(PERSISTENT_VOLUME_CLAIMS), self._claim_changed)

    def _claim_changed(self, claim: JsonObject) -> None:
        if needs_expansion(claim):
            self.enqueue(claim)

    async def reconcile(self, key: str) -> float | None:
        """Raise the capacity of a local-path PVC and its PV to the size that the PVC requests."""
        claim = self.informer(PERSISTENT_VOLUME_CLAIMS).get(key)
        if claim is None or not needs_expansion(claim):
            return None
        name = meta.spec(claim)["volumeName"]
        volume = self.informer(PERSISTENT_VOLUMES).get(name) or await self.reader(PERSISTENT_VOLUMES).get(name)
        if not storage.is_local_path(volume) or not is_bound_to(volume, claim):
            return None
        claims = self.writer(PERSISTENT_VOLUME_CLAIMS)
        size = {"storage": meta.spec(claim)["resources"]["requests"]["storage"]}
        resizing = conditions.new_condition(RESIZING, True, rfc3339(self.host.clock.now()))
        begun = {
            "conditions": conditions.with_condition(meta.status(claim).get("conditions") or (), resizing),
            "allocatedResources": size,
            "allocatedResourceStatuses": {"storage": "ControllerResizeInProgress"},
        }
        claim = await claims.update_status({**claim, "status": meta.status(claim) | begun})
        self.events.event(claim, "Normal", RESIZING, f"External resizer is resizing volume {name}")
        if storage.pv_capacity_bytes(volume) < storage.pvc_requested_bytes(claim):
            volume = await self.writer(PERSISTENT_VOLUMES).update(
                {**volume, "spec": {**meta.spec(volume), "capacity": size}}
            )
        done = {
            "conditions": conditions.without_condition(meta.status(claim)["conditions"], RESIZING),
            "capacity": meta.spec(volume)["capacity"],
            "allocatedResourceStatuses": None,
        }
        await claims.update_status({**claim, "status": meta.status(claim) | done})
        self.events.event(claim, "Normal", "VolumeResizeSuccessful", "Resize volume succeeded")
        return None
