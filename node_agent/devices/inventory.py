"""Pure functions that choose which devices of one resource a container gets.

The order of preference and the messages follow upstream (pkg/kubelet/cm/devicemanager).
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from argosy.node_agent.topology.hints import Hint, Nodes, Unexpected, hints_for

Ids = frozenset[str]


@dataclass(frozen=True)
class Device:
    healthy: bool
    nodes: Nodes = frozenset()
    """The device's NUMA nodes; empty if the plugin reports no topology."""


@dataclass(frozen=True)
class Choice:
    """A pending choice of `count` devices: all of `certain`, plus as many `candidates` (best first) as are needed."""

    count: int
    certain: tuple[str, ...]
    candidates: tuple[str, ...] = ()

    @property
    def is_open(self) -> bool:
        return len(self.certain) < self.count

    def settled(self, preferred: Iterable[str] = ()) -> list[str]:
        """Return the final selection, honouring the plugin's preferred devices where they are candidates."""
        allowed = set(self.candidates)
        liked = [name for name in preferred if name in allowed]
        return list(dict.fromkeys((*self.certain, *liked, *self.candidates)))[: self.count]


def choice(resource: str, devices: Mapping[str, Device], free: Ids, reusable: Ids, count: int, hint: Hint) -> Choice:
    """Choose devices: first those reusable from init containers, then those on the hint's nodes, then the rest.

    Raises Unexpected if too few healthy devices are available.
    """
    if not any(device.healthy for device in devices.values()):
        raise Unexpected(f"no healthy devices present; cannot allocate unhealthy devices {resource}")
    certain = tuple(sorted(reusable)[:count])
    needed = count - len(certain)
    if len(free) < needed:
        amounts = f"Requested: {needed}, Available: {len(free)}"
        raise Unexpected(f"requested number of devices unavailable for {resource}. {amounts}")
    listed = [name for name in devices if name in free]
    near = tuple(name for name in listed if devices[name].nodes & (hint.nodes or frozenset()))
    if needed < len(near):
        return Choice(count, certain, near)
    others = sorted((name for name in listed if name not in near), key=lambda name: not devices[name].nodes)
    return Choice(count, (*certain, *near), tuple(others))


def hints(devices: Mapping[str, Device], free: Ids, reusable: Ids, count: int, machine: Nodes) -> list[Hint] | None:
    """Return the topology hints for `count` devices, or None if the plugin reports no topology.

    Only NUMA nodes that have such devices are combined, because a machine may have dozens of others.
    """
    homes = {node for device in devices.values() for node in device.nodes}
    if not homes:
        return None

    def within(names: Iterable[str], nodes: Nodes) -> int:
        return sum(bool(devices[name].nodes & nodes) for name in names)

    placed = [name for name in reusable if devices[name].nodes]
    return hints_for(
        homes & machine,
        lambda nodes: within(devices, nodes) >= count,
        lambda nodes: within(placed, nodes) == len(placed) and within(free | reusable, nodes) >= count,
    )
