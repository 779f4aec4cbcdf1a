"""What pod workers need of the devices, CPUs and memory that containers have to themselves.

`node_agent/resource_managers/` has a real node's.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass

from argosy.node_agent.pod_spec.resources import PodLimits
from argosy.node_agent.runtime.interface import ContainerConfig, Resources
from argosy.objects.types import JsonObject


class AssignmentError(Exception):
    """A container cannot start with what it is to have, for now."""


@dataclass(frozen=True)
class AgentHooks:
    """What the managers know of their node, and do to it."""

    holders: Callable[[], Collection[str] | None]
    """Uids of the pods that run or are being judged; None while not all are known."""
    wake: Callable[[str], None]
    """What a pod's status tells of has changed."""
    fail: Callable[[str, str, str], None]
    """Ends a pod for good, with a reason and a message."""
    offer_changed: Callable[[], None]
    """What the Node's status tells of has."""


class Assignments:
    """As it is, a hollow node's: nothing is anybody's own."""

    def attach(self, node: AgentHooks) -> None:
        """Before anything else."""

    async def run(self) -> None:
        """Until cancelled, or until there is nothing to do."""

    def node_restarted(self) -> None:
        """Nothing runs that ran before. Raises OSError."""

    def offer(self, told: Mapping[str, str]) -> dict[str, tuple[int, int]]:
        """Capacity and allocatable of devices by resource; `told` is the capacity that the Node has by now."""
        return {}

    def decided(self) -> dict[str, str]:
        """Amounts that hold no pod back which `assign` has taken, whatever the Node says by now."""
        return {}

    async def assign(self, pod: JsonObject) -> tuple[str, str] | None:
        """Give a new pod all that it is to have, or nothing: then (reason, message). Raises OSError."""
        return None

    def release(self, pod_uid: str) -> None:
        """Of a pod that was not admitted after all."""

    def collect(self) -> None:
        """A pod may have ended."""

    def resize_refusal(self, pod: JsonObject, granted: JsonObject) -> str:
        """Why a pod can never have what it asks for by now; empty when it can."""
        return ""

    def pod_limits(self, pod_uid: str, limits: PodLimits) -> PodLimits:
        """As they are to be set."""
        return limits

    def resources(self, pod_uid: str, container_name: str, resources: Resources) -> Resources:
        """As they are to be set."""
        return resources

    async def prepare(self, pod: JsonObject, container: JsonObject) -> None:
        """Before each start. Raises AssignmentError."""

    def environment(self, pod_uid: str, container_name: str) -> dict[str, str]:
        """What its devices' plug-ins want it to have."""
        return {}

    def equip(self, pod_uid: str, config: ContainerConfig) -> ContainerConfig:
        """With the rest of that, and with its CPUs and memory."""
        return config

    def started(self, container_id: str, config: ContainerConfig) -> None:
        """The shared CPUs may have changed while it was made."""

    def health(self, pod_uid: str) -> dict[str, list[JsonObject]]:
        """`allocatedResourcesStatus` by container name."""
        return {}
