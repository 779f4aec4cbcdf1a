"""Reconciles a LAN's links with the active faults, without touching the host's network.

It runs when a link fault starts or ends, and when the supervisor reattaches a member. It always applies the full
desired state, so it is idempotent. Loss and partitions use nftables (`link_rules`). Delay uses netem if the kernel
has it, and otherwise `delay_relay`. Rate limits use netem or tbf.
"""

from __future__ import annotations

import contextlib
import json
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from typing import Any, Final

from argosy.deploy.chaos import delay_relay_processes, journal, link_rules
from argosy.deploy.chaos.components import LocalCluster
from argosy.deploy.chaos.fault import Fault, FaultError
from argosy.deploy.chaos.link_rules import LostFrames, Wires
from argosy.deploy.linux import netns
from argosy.deploy.network.lan import cable
from argosy.deploy.spec.cluster import ClusterConfig
from argosy.deploy.spec.layout import Layout

PARTITION, LOSS, DELAY, RATE = "partition", "loss", "delay", "rate"
KINDS: Final = (PARTITION, LOSS, DELAY, RATE)
TBF_LATENCY_MS: Final = 400
LEAST_BURST_BYTES: Final = 64 << 10
"""The minimum tbf burst. tbf drops packets larger than its burst, and a veth carries packets of 64 KiB."""


@dataclass(frozen=True)
class Way:
    """The delay and rate limit for one direction of a network link."""

    delay_ms: float = 0.0
    jitter_ms: float = 0.0
    bits_per_s: int = 0
    """The rate limit, or 0 for none."""


@dataclass(frozen=True)
class Shape:
    """The traffic shaping of a member's link, outbound and inbound."""

    out: Way = field(default_factory=Way)
    into: Way = field(default_factory=Way)


def wires_of(faults: Iterable[Fault]) -> Wires:
    """Compute the partitions and packet loss between LAN hosts that these faults call for."""
    cuts: set[tuple[str, str]] = set()
    losses: list[LostFrames] = []
    for fault in faults:
        one_way = bool(fault.settings.get("one_way"))
        if fault.kind == PARTITION:
            groups: list[list[str]] = fault.settings["groups"]
            for number, left in enumerate(groups):
                for right in groups[number + 1 :]:
                    cuts |= {(one, two) for one in left for two in right}
                    cuts |= set() if one_way else {(two, one) for one in left for two in right}
        elif fault.kind == LOSS:
            for member in fault.settings["members"]:
                for other in fault.settings["others"] or [""]:
                    losses.append(LostFrames(member, other, fault.settings["percent"]))
                    if not one_way:
                        losses.append(LostFrames(other, member, fault.settings["percent"]))
    return Wires(frozenset(cuts), tuple(losses))


def shapes_of(faults: Iterable[Fault]) -> dict[str, Shape]:
    """Compute each member's traffic shaping. Delays add up, and the lowest rate wins."""
    result: dict[str, Shape] = {}
    for fault in faults:
        if fault.kind not in (DELAY, RATE):
            continue
        for member in fault.settings["members"]:
            found = result.get(member, Shape())
            into = found.into if fault.settings.get("one_way") else _slower(found.into, fault)
            result[member] = Shape(_slower(found.out, fault), into)
    return result


def _slower(way: Way, fault: Fault) -> Way:
    if fault.kind == DELAY:
        return replace(
            way,
            delay_ms=way.delay_ms + fault.settings["delay_ms"],
            jitter_ms=way.jitter_ms + fault.settings["jitter_ms"],
        )
    rates = [rate for rate in (way.bits_per_s, fault.settings["bits_per_s"]) if rate]
    return replace(way, bits_per_s=min(rates))


def reassert(layout: Layout, config: ClusterConfig) -> None:
    """Reapply link faults after the supervisor reattaches members. Raises CommandError, OSError or FaultError."""
    if config.is_on_lan and any(fault.kind in KINDS for fault in journal.in_force(layout)):
        with journal.lock(layout):
            sync(LocalCluster.of(layout, config), ())


def sync(cluster: LocalCluster, changed: Iterable[str]) -> None:
    """Apply the active link faults. `changed` lists members whose shaping may have to be removed.

    Raises CommandError, OSError or FaultError.
    """
    lan = cluster.layout.namespace("lan")
    if lan not in netns.names():
        return
    faults = [fault for fault in journal.in_force(cluster.layout) if fault.kind in KINDS]
    shapes = shapes_of(faults)
    members = cluster.members()
    here = devices(lan)
    away: dict[str, str] = {}
    for member in members:
        concerned = cable(member) in here and (member in shapes or member in changed)
        if concerned and _shape(cluster, member, shapes.get(member, Shape())):
            away[member] = cable(member)
    here = devices(lan)
    ports = {}
    for member in members:
        for device in (delay_relay_processes.port(member), cable(member)):
            if device in here and member not in ports:
                ports[member] = device
    numbers = {member: number for number, member in enumerate(members, start=1)}
    text = link_rules.script(ports, numbers, replace(wires_of(faults), away=away))
    try:
        netns.tool(["nsenter", f"--net={cluster.layout.namespace_path('lan')}", "--", "nft", "-f", "-"], stdin=text)
    except netns.CommandError as error:
        raise FaultError(
            f"cannot apply the network fault, which needs nftables' egress hook (Linux 5.16 or later): {error}"
        ) from None


def devices(namespace: str) -> set[str]:
    """Return the names of the links in a namespace. Raises CommandError."""
    read: list[dict[str, Any]] = json.loads(netns.tool(["ip", "-n", namespace, "-j", "link", "show"]))
    return {str(item["ifname"]) for item in read}


def has_netem(namespace: str) -> bool:
    """Return whether the kernel supports netem."""
    probe = ["tc", "-n", namespace, "qdisc", "add", "dev", "lo", "root", "netem", "delay", "1ms"]
    try:
        netns.tool(probe)
    except netns.CommandError:
        return False
    netns.tool(["tc", "-n", namespace, "qdisc", "del", "dev", "lo", "root"])
    return True


def _shape(cluster: LocalCluster, member: str, shape: Shape) -> bool:
    """Apply a member's traffic shaping, and return whether a relay now carries its frames."""
    lan, own = cluster.layout.namespace("lan"), cluster.layout.namespace(member)
    netem = has_netem(lan)
    for namespace, device, way in ((lan, cable(member), shape.into), (own, "eth0", shape.out)):
        with contextlib.suppress(netns.CommandError):
            netns.tool(["tc", "-n", namespace, "qdisc", "del", "dev", device, "root"])
        discipline = qdisc(way, netem=netem)
        if discipline:
            netns.tool(["tc", "-n", namespace, "qdisc", "add", "dev", device, "root", *discipline])
    delayed = max(shape.into.delay_ms, shape.into.jitter_ms, shape.out.delay_ms, shape.out.jitter_ms) > 0
    if delayed and not netem:
        delay_relay_processes.ensure(cluster.layout, member, relay_flags(shape))
        return True
    delay_relay_processes.end(cluster.layout, member)
    return False


def qdisc(way: Way, *, netem: bool) -> list[str]:
    """Return the tc qdisc arguments for one direction, or an empty list if none is needed."""
    if netem and (way.delay_ms or way.jitter_ms or way.bits_per_s):
        delay = ["delay", f"{way.delay_ms:g}ms", *([f"{way.jitter_ms:g}ms"] if way.jitter_ms else [])]
        rate = ["rate", f"{way.bits_per_s}bit"] if way.bits_per_s else []
        return ["netem", *(delay if way.delay_ms or way.jitter_ms else []), *rate]
    if way.bits_per_s:
        burst = max(LEAST_BURST_BYTES, way.bits_per_s // 8 // 100)
        return ["tbf", "rate", f"{way.bits_per_s}bit", "burst", f"{burst}b", "latency", f"{TBF_LATENCY_MS}ms"]
    return []


def relay_flags(shape: Shape) -> Mapping[str, float]:
    return {
        "out_ms": shape.out.delay_ms,
        "out_jitter_ms": shape.out.jitter_ms,
        "into_ms": shape.into.delay_ms,
        "into_jitter_ms": shape.into.jitter_ms,
    }
