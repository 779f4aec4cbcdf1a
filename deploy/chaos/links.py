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
from argosy.deploy.chaos.link_rules import LinkFaults, PacketLossRule
from argosy.deploy.linux import netns
from argosy.deploy.network.lan import veth_name
from argosy.deploy.spec.cluster import ClusterConfig
from argosy.deploy.spec.layout import Layout

PARTITION, LOSS, DELAY, RATE = "partition", "loss", "delay", "rate"
LINK_FAULT_KINDS: Final = (PARTITION, LOSS, DELAY, RATE)
TBF_LATENCY_MS: Final = 400
MIN_BURST_BYTES: Final = 64 << 10
"""The minimum tbf burst. tbf drops packets larger than its burst, and a veth carries packets of 64 KiB."""


@dataclass(frozen=True)
class DirectionShaping:
    """The delay and rate limit for one direction of a network link."""

    delay_ms: float = 0.0
    jitter_ms: float = 0.0
    bits_per_s: int = 0
    """The rate limit, or 0 for none."""


@dataclass(frozen=True)
class LinkShaping:
    """The traffic shaping of a member's link, outbound and inbound."""

    outbound: DirectionShaping = field(default_factory=DirectionShaping)
    inbound: DirectionShaping = field(default_factory=DirectionShaping)


def compute_link_faults(faults: Iterable[Fault]) -> LinkFaults:
    """Compute the partitions and packet loss between LAN hosts that these faults call for."""
    cuts: set[tuple[str, str]] = set()
    losses: list[PacketLossRule] = []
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
                    losses.append(PacketLossRule(member, other, fault.settings["percent"]))
                    if not one_way:
                        losses.append(PacketLossRule(other, member, fault.settings["percent"]))
    return LinkFaults(frozenset(cuts), tuple(losses))


def compute_link_shaping(faults: Iterable[Fault]) -> dict[str, LinkShaping]:
    """Return the delay and bandwidth limit that these faults impose on each host of the cluster's LAN, by host name.

    If several faults affect one host, their delays add up and the lowest bandwidth limit wins.
    """
    result: dict[str, LinkShaping] = {}
    for fault in faults:
        if fault.kind not in (DELAY, RATE):
            continue
        for member in fault.settings["members"]:
            found = result.get(member, LinkShaping())
            into = found.inbound if fault.settings.get("one_way") else _add_fault(found.inbound, fault)
            result[member] = LinkShaping(_add_fault(found.outbound, fault), into)
    return result


def _add_fault(direction: DirectionShaping, fault: Fault) -> DirectionShaping:
    if fault.kind == DELAY:
        return replace(
            direction,
            delay_ms=direction.delay_ms + fault.settings["delay_ms"],
            jitter_ms=direction.jitter_ms + fault.settings["jitter_ms"],
        )
    rates = [rate for rate in (direction.bits_per_s, fault.settings["bits_per_s"]) if rate]
    return replace(direction, bits_per_s=min(rates))


def reapply_link_faults(layout: Layout, config: ClusterConfig) -> None:
    """Apply the active network faults again after hosts, such as nodes, were reattached to the cluster's virtual LAN.

    Raises CommandError, OSError or FaultError.
    """
    if config.is_on_lan and any(fault.kind in LINK_FAULT_KINDS for fault in journal.list_active_faults(layout)):
        with journal.lock(layout):
            apply_link_faults(LocalCluster.from_config(layout, config), ())


def apply_link_faults(cluster: LocalCluster, changed: Iterable[str]) -> None:
    """Make the links of the cluster's virtual LAN match the active network faults, such as delays and partitions.

    `changed` names the hosts whose links to update even if no fault delays or limits them, as after a fault is
    healed. Raises CommandError, OSError or FaultError.
    """
    lan = cluster.layout.netns_name("lan")
    if lan not in netns.list_namespaces():
        return
    faults = [fault for fault in journal.list_active_faults(cluster.layout) if fault.kind in LINK_FAULT_KINDS]
    shapes = compute_link_shaping(faults)
    members = cluster.list_lan_members()
    here = list_devices(lan)
    away: dict[str, str] = {}
    for member in members:
        concerned = veth_name(member) in here and (member in shapes or member in changed)
        if concerned and _apply_shaping(cluster, member, shapes.get(member, LinkShaping())):
            away[member] = veth_name(member)
    here = list_devices(lan)
    ports = {}
    for member in members:
        for device in (delay_relay_processes.relay_port_name(member), veth_name(member)):
            if device in here and member not in ports:
                ports[member] = device
    numbers = {member: number for number, member in enumerate(members, start=1)}
    text = link_rules.render_nft_script(ports, numbers, replace(compute_link_faults(faults), relayed_veths=away))
    try:
        netns.run_command(
            ["nsenter", f"--net={cluster.layout.netns_path('lan')}", "--", "nft", "-f", "-"], stdin=text
        )
    except netns.CommandError as error:
        raise FaultError(
            f"cannot apply the network fault, which needs nftables' egress hook (Linux 5.16 or later): {error}"
        ) from None


def list_devices(namespace: str) -> set[str]:
    """Return the names of the links in a namespace. Raises CommandError."""
    read: list[dict[str, Any]] = json.loads(netns.run_command(["ip", "-n", namespace, "-j", "link", "show"]))
    return {str(item["ifname"]) for item in read}


def has_netem(namespace: str) -> bool:
    """Return whether the kernel supports netem."""
    probe = ["tc", "-n", namespace, "qdisc", "add", "dev", "lo", "root", "netem", "delay", "1ms"]
    try:
        netns.run_command(probe)
    except netns.CommandError:
        return False
    netns.run_command(["tc", "-n", namespace, "qdisc", "del", "dev", "lo", "root"])
    return True


def _apply_shaping(cluster: LocalCluster, member: str, shape: LinkShaping) -> bool:
    """Apply delays and rate limits to the link of the LAN host `member`.

    Return True if the kernel lacks netem, so that a `delay_relay` process now delays the link's frames.
    """
    lan, own = cluster.layout.netns_name("lan"), cluster.layout.netns_name(member)
    netem = has_netem(lan)
    for namespace, device, direction in ((lan, veth_name(member), shape.inbound), (own, "eth0", shape.outbound)):
        with contextlib.suppress(netns.CommandError):
            netns.run_command(["tc", "-n", namespace, "qdisc", "del", "dev", device, "root"])
        discipline = qdisc_args(direction, netem=netem)
        if discipline:
            netns.run_command(["tc", "-n", namespace, "qdisc", "add", "dev", device, "root", *discipline])
    delayed = (
        max(shape.inbound.delay_ms, shape.inbound.jitter_ms, shape.outbound.delay_ms, shape.outbound.jitter_ms) > 0
    )
    if delayed and not netem:
        delay_relay_processes.ensure_relay(cluster.layout, member, relay_flags(shape))
        return True
    delay_relay_processes.stop_relay(cluster.layout, member)
    return False


def qdisc_args(direction: DirectionShaping, *, netem: bool) -> list[str]:
    """Return the tc qdisc arguments for one direction, or an empty list if none is needed."""
    if netem and (direction.delay_ms or direction.jitter_ms or direction.bits_per_s):
        delay = [
            "delay",
            f"{direction.delay_ms:g}ms",
            *([f"{direction.jitter_ms:g}ms"] if direction.jitter_ms else []),
        ]
        rate = ["rate", f"{direction.bits_per_s}bit"] if direction.bits_per_s else []
        return ["netem", *(delay if direction.delay_ms or direction.jitter_ms else []), *rate]
    if direction.bits_per_s:
        burst = max(MIN_BURST_BYTES, direction.bits_per_s // 8 // 100)
        return ["tbf", "rate", f"{direction.bits_per_s}bit", "burst", f"{burst}b", "latency", f"{TBF_LATENCY_MS}ms"]
    return []


def relay_flags(shape: LinkShaping) -> Mapping[str, float]:
    """Convert a link's delay and jitter in each direction to the flags of a `delay_relay` process."""
    return {
        "out_ms": shape.outbound.delay_ms,
        "out_jitter_ms": shape.outbound.jitter_ms,
        "into_ms": shape.inbound.delay_ms,
        "into_jitter_ms": shape.inbound.jitter_ms,
    }
