"""The node's part of expanding a CSI volume: the driver grows the filesystem, and the PVC's status is updated.

By then the external resizer has expanded the volume and set NodeResizePending. A resizer from before KEP-1790 sets no
such state, so the sizes alone are compared. Upstream: pkg/volume/util/operationexecutor (node_expander.go).
"""

from __future__ import annotations

from typing import Final

from argosy.node_agent.machine.machine import NodeLinks
from argosy.node_agent.volumes.csi import claim_growth
from argosy.node_agent.volumes.csi.claim_growth import IN_PROGRESS, OUR_TURN
from argosy.node_agent.volumes.csi.driver import Can, CsiError, Driver
from argosy.node_agent.volumes.csi.layout import Place
from argosy.node_agent.volumes.csi.use import Use
from argosy.objects import conditions, meta, quantity, storage
from argosy.objects.errors import ApiError
from argosy.objects.times import rfc3339
from argosy.objects.types import JsonObject
from argosy.pb import csi_pb2 as pb
from argosy.wire.rpc import Code

NOT_REQUIRED: Final = "volume.kubernetes.io/node-expansion-not-required"
INFEASIBLE: Final = (Code.INVALID_ARGUMENT, Code.OUT_OF_RANGE, Code.NOT_FOUND)
FAILED: Final = "Expander.NodeExpand failed to expand the volume : "


class Expansion:
    """The expansion state of one volume while it is on the node."""

    def __init__(self, links: NodeLinks) -> None:
        self._links = links
        self._size_bytes: int | None = None
        """The filesystem's size on this node. A shared PVC's status reflects only the first node that expanded it."""
        self._has_failed = False
        self._is_offline_only = False
        """Whether the driver refuses to expand the volume while it is in use."""

    def is_due(self, use: Use) -> bool:
        if use.claim is None or use.volume is None:
            return False
        if self._size_bytes is None:
            self._size_bytes = _has_bytes(use.claim)
        if self._is_offline_only:
            return False
        state = storage.growth_state(use.claim)
        return state in OUR_TURN or (not state and storage.volume_bytes(use.volume) > self._size_bytes)

    async def grow(self, use: Use, place: Place, staging: str, driver: Driver) -> None:
        """Expand the volume if it is the node's turn. Raises CsiError on failure."""
        claims, known = self._links.client.persistentvolumeclaims, use.claim or {}
        try:
            claim = await claims.get(meta.name(known), namespace=meta.namespace(known))
            await self._grow(use, claim, place, staging, driver)
        except ApiError as error:
            raise CsiError(f"the status of PVC {meta.key(known)} was not updated: {error.message}") from None

    async def _grow(self, use: Use, claim: JsonObject, place: Place, staging: str, driver: Driver) -> None:
        state, allocated = storage.growth_state(claim), storage.allocated_size(claim)
        size = str(allocated or meta.spec(use.volume or {})["capacity"]["storage"])
        is_told = not state and _has_bytes(claim) >= quantity.value(size)
        is_shared = "ReadWriteMany" in use.modes and NOT_REQUIRED not in meta.annotations(claim)
        if is_told and not is_shared:
            self._size_bytes = _has_bytes(claim)
            return
        if not is_told and state not in OUR_TURN and (state or allocated):
            return
        if use.read_only:
            words = f'failed for volume "{place.name}" requested read-only file system'
            claim_growth.tell(self._links, use.setting.pod, claim, words, failed=True)
            return
        abilities = await driver.abilities()
        if Can.EXPAND_VOLUME not in abilities and not state:
            self._size_bytes = storage.volume_bytes(use.volume or {})
            return
        if state:
            claim = await claim_growth.write(
                self._links, claim, {"allocatedResourceStatuses": {"storage": IN_PROGRESS}}
            )
        request = pb.NodeExpandVolumeRequest(
            volume_id=place.handle,
            volume_path=place.target,
            staging_target_path=staging,
            capacity_range=pb.CapacityRange(required_bytes=quantity.value(size)),
            volume_capability=use.capability(abilities),
            secrets=await use.secrets("nodeExpandSecretRef"),
        )
        try:
            if Can.EXPAND_VOLUME not in abilities:
                raise CsiError(f"NodeExpand is not supported by the CSI driver {driver.name}", Code.UNIMPLEMENTED)
            await driver.call(request, pb.NodeExpandVolumeResponse)
        except CsiError as error:
            await self._failed(claim, size, error)
            return
        words = f'succeeded for volume "{place.name}" {self._links.node_name}'
        claim_growth.tell(self._links, use.setting.pod, claim, words)
        if not is_told:
            await claim_growth.write(self._links, claim, claim_growth.finished(claim, size))
        self._size_bytes, self._has_failed = max(quantity.value(size), storage.volume_bytes(use.volume or {})), False

    async def _failed(self, claim: JsonObject, size: str, error: CsiError) -> None:
        """Record a failed expansion. Raises CsiError unless the driver only requires the volume to be offline."""
        if error.is_final and storage.growth_state(claim):
            now = rfc3339(self._links.host.clock.now())
            found = conditions.make(
                "NodeResizeError", True, now, message=f"failed to expand pvc with {FAILED}{error}"
            )
            listed = conditions.with_condition(meta.status(claim).get("conditions") or (), found)
            change: JsonObject = {"conditions": listed}
            # The user has requested another size, which the resizer handles only once this one is marked infeasible.
            is_given_up = self._has_failed and storage.claim_bytes(claim) != quantity.value(size)
            if error.code in INFEASIBLE or is_given_up:
                change["allocatedResourceStatuses"] = {"storage": "NodeResizeInfeasible"}
            self._has_failed = True
            await claim_growth.write(self._links, claim, change)
        if error.code is not Code.FAILED_PRECONDITION:
            raise CsiError(f"{FAILED}{error}")
        self._is_offline_only = True


def _has_bytes(claim: JsonObject) -> int:
    return quantity.value((meta.status(claim).get("capacity") or {}).get("storage") or "0")
