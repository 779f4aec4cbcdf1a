"""The messages between the kubelet and its fault injector process."""

from __future__ import annotations

from typing import Any, Final, Protocol

from msgspec import Struct

from argosy.node_agent.faults.volume.rules import Rule

JOURNAL: Final = "frozen.json"
"""The file that lists the frozen cgroups. It exists until an injector has undone everything."""


class Injection(Struct, frozen=True):
    """An instruction to apply one PodFault's effect, such as a pause or packet loss, to one pod or container."""

    id: str
    effects: dict[str, dict[str, Any]]
    """The fault's `spec.effect`."""
    deadline_s: float | None = None
    """When the effect ends on the machine's monotonic clock, even if the kubelet hangs."""
    addresses: tuple[str, ...] = ()
    """The pod's IP addresses, for network and DNS effects."""
    direction: str = "Ingress"
    peers: tuple[str, ...] | None = None
    """The addresses and CIDRs at the other end, or None for all."""
    ports: tuple[int, ...] = ()
    """If there are any, only TCP packets to these ports are affected."""
    is_exclusive: bool = False
    """Of a pod's exclusive injections that select a packet, only the one with the lowest ID shapes it."""
    search_domains: tuple[str, ...] = ()
    cgroups: tuple[str, ...] = ()
    """The container's cgroup directory in each hierarchy, for pause and stress."""
    memory_bytes: int = 0
    memory_limit_bytes: int = 0
    """The container's memory limit, or 0 if it has none."""
    pod_uid: str = ""
    netns: str = ""
    """The path of the pod's network namespace, for network, DNS and HTTP effects."""
    shim_pid: int = 0
    """The PID of the pod's containerd shim, for volume effects."""
    volume_rule: Rule | None = None


class Injector(Protocol):
    """Applies the effects of PodFaults, such as pauses, stress and network faults, to this node's pods."""

    async def apply(self, injections: list[Injection]) -> dict[str, str]:
        """Make exactly these injections active, and return an error message for each that failed, by ID.

        Raises OSError if the outcome is unknown.
        """


class HollowInjector:
    """Rejects every injection, because a hollow node has no processes or network to apply them to."""

    async def apply(self, injections: list[Injection]) -> dict[str, str]:
        """Apply nothing, and return a "not supported" error message for every injection, by ID."""
        reason = "is not supported on a hollow node, which runs no containers; use kill, containerKill or failure"
        return {each.id: f"{next(iter(each.effects))} {reason}" for each in injections}
