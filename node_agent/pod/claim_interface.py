"""What pod workers need of the devices that ResourceClaims were allocated. `node_agent/dra/` has a real node's."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from argosy.objects.types import JsonObject


class ClaimError(Exception):
    """Devices cannot be prepared, or given back, now."""


@dataclass(frozen=True)
class PreparedDevice:
    driver: str
    pool: str
    device: str
    share_id: str = ""
    cdi_ids: Sequence[str] = ()
    requests: Sequence[str] = ()
    """Of its claim; none for all."""


@dataclass(frozen=True)
class PreparedClaim:
    name: str
    namespace: str
    devices: Sequence[PreparedDevice]


class Claims:
    """As it is, a hollow node's: pods with claims run, and no driver is asked."""

    async def prepare(self, pod: JsonObject) -> None:
        """Before each sandbox; idempotent. Raises ClaimError."""

    async def unprepare(self, pod_uid: str) -> None:
        """When nothing of the pod runs any more; idempotent. Raises ClaimError."""

    def holds(self, pod_uid: str) -> bool:
        """Whether there is something to unprepare."""
        return False

    def pod_uids(self) -> list[str]:
        """Of all for which there is."""
        return []

    def of_container(self, pod: JsonObject, container: JsonObject) -> Sequence[PreparedClaim]:
        """The claims that it uses, each with the devices of the requests that it uses."""
        return ()

    def cdi_devices(self, pod: JsonObject, container: JsonObject) -> list[str]:
        """Raises ClaimError."""
        return []

    def add_health(self, pod: JsonObject, status: JsonObject) -> None:
        """To containers' `allocatedResourcesStatus` in a pod's status that is being made."""
