"""Generates the nftables rules for partitions and packet loss on a LAN. Does no I/O.

Each member has a bridge port. Frames are marked with the sender's number on ingress and dropped by that mark on
egress. A cut, in one or both directions, therefore applies whatever addresses are used: pod IPs, Service IPs, routed
traffic or ARP.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Final

TABLE: Final = "argosy_chaos"
MARK: Final = 0x00C4A000
"""The base of the packet mark, to which a member's number is added."""
LOSS_STEPS: Final = 10_000


@dataclass(frozen=True)
class LostFrames:
    """A loss rate for frames from `source` to `target`. An empty name matches every member."""

    source: str
    target: str
    percent: float


@dataclass(frozen=True)
class Wires:
    """The partitions and packet loss to apply to a LAN's links."""

    cuts: frozenset[tuple[str, str]] = frozenset()
    """The (source, target) pairs whose frames are all dropped."""
    losses: tuple[LostFrames, ...] = ()
    away: Mapping[str, str] | None = None
    """The veths that a delay relay reads, by member. The LAN namespace itself must ignore their frames."""


def script(ports: Mapping[str, str], numbers: Mapping[str, int], wires: Wires) -> str:
    """Return an nft script that atomically replaces all rules. `ports` maps each attached member to its port."""
    # Create the table before deleting it: nft has no "delete if it exists" before 1.0.8.
    lines = [f"table netdev {TABLE}", f"delete table netdev {TABLE}"]
    chains = []
    for member in sorted(ports, key=lambda item: numbers[item]):
        number, device = numbers[member], ports[member]
        out = _from_member(member, wires)
        if out is not None:
            chains += _chain(f"from_{number}", "ingress", device, [f"meta mark set {MARK + number:#x}", *out])
        into = _to_member(member, numbers, wires)
        if into:
            chains += _chain(f"to_{number}", "egress", device, into)
    for member, device in sorted((wires.away or {}).items()):
        if member in ports:
            chains += _chain(f"away_{numbers[member]}", "ingress", device, ["drop"])
    if chains:
        lines += [f"table netdev {TABLE} {{", *chains, "}"]
    return "\n".join(lines) + "\n"


def _chain(name: str, hook: str, device: str, rules: Sequence[str]) -> list[str]:
    head = f'    type filter hook {hook} device "{device}" priority 0; policy accept;'
    return [f"  chain {name} {{", head, *(f"    {rule}" for rule in rules), "  }"]


def _from_member(member: str, wires: Wires) -> list[str] | None:
    """Return the ingress rules for a member, or None if its frames need neither dropping nor marking."""
    lost = [_lose(item.percent) for item in wires.losses if item.source == member and not item.target]
    asked = any(source == member for source, _ in wires.cuts)
    asked = asked or any(item.source == member and item.target for item in wires.losses)
    return lost if lost or asked else None


def _to_member(member: str, numbers: Mapping[str, int], wires: Wires) -> list[str]:
    marks = sorted(MARK + numbers[source] for source, target in wires.cuts if target == member and source in numbers)
    rules = [f"meta mark {{ {', '.join(f'{mark:#x}' for mark in marks)} }} drop"] if marks else []
    for item in wires.losses:
        if item.target == member:
            which = f"meta mark {MARK + numbers[item.source]:#x} " if item.source else ""
            rules.append(which + _lose(item.percent))
    return rules


def _lose(percent: float) -> str:
    steps = round(percent * LOSS_STEPS / 100)
    return "drop" if steps >= LOSS_STEPS else f"numgen random mod {LOSS_STEPS} < {steps} drop"
