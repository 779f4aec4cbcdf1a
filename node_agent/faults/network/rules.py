"""Generates the nftables rules that select the packets of faulty pods. Does no I/O.

The rules run on the node after a ClusterIP has been translated and before any masquerading. Both ends of a packet are
therefore real addresses, also between pods of one node. A selected packet goes one of three ways:

- A partition or plain loss drops it at once.
- If exactly one fault shapes it and netem can, its priority names an ifb device, through which it then leaves.
- Otherwise its mark sends it to the relay (`queue_rules.py`), which applies all the faults that select it.

Pings are selected before conntrack sees them. While the relay holds the first packet of a flow, each further one gets
a conntrack entry of its own. The kernel later merges those of UDP, but drops the packets of ICMP.

Tables are flushed instead of recreated, because removing a hook drops the packets that the relay is holding. Sets
that select packets are replaced instead of changed, because a packet in the old rules would see the new elements.
A set is filled in an earlier transaction than the one that starts to use it, because some kernels, such as Linux
6.18, publish the elements of an interval set after the rules. It is deleted after the transaction that stops.
"""

import hashlib
import ipaddress
import itertools
import math
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

from argosy._base.well_known import POD_BRIDGE
from argosy._servers.pod_network import nft_counters
from argosy.node_agent.faults.injection import Injection
from argosy.node_agent.faults.network import shapes

TABLE: Final = "argosy-faults"
MARK_MASK: Final = 0xF3000000
HEADERS_MARK: Final = 0xA1000000
CONTENT_MARK: Final = 0xA3000000
"""Includes the bits of HEADERS_MARK, so that it wins if faults set both."""
DNS_BIT: Final = 0x04000000
SERVICE_PORT_BIT: Final = 0x08000000
"""These two tell the relay what only conntrack knows, because a Service may have changed the packet's port."""
DUPLICATE_MARK: Final = 0x0A000000
"""The mark of packets that the relay sends itself, which must not be selected again."""
LOSS_RESOLUTION: Final = 1_000_000
MAX_FRESH: Final = 1 << 20
"""How many directions of new connections a partition with `openOnly` can spare."""
_RESET: Final = 0x14
_WITH_DATA: Final = (0x18, 0x19)
"""TCP's flags RST and ACK, and then PSH and ACK without and with FIN."""
_CLASS: Final = "a4a4"
_HAS_CLASS: Final = f"meta priority & ffff:0 == {_CLASS}:0"
_BRIDGED: Final = f"{_CLASS}:0"
_TO_RELAY: Final = f"meta mark set meta mark | {HEADERS_MARK:#x}"
_IS_FOR_RELAY: Final = f"meta mark & {MARK_MASK:#x} == {{ {HEADERS_MARK:#x}, {CONTENT_MARK:#x} }}"
_PINGS: Final = ("icmp type echo-request", "icmpv6 type echo-request")
_ENDS: Final = {"Egress": ("saddr", "daddr"), "Ingress": ("daddr", "saddr")}
"""The fields that hold the address of the pod and of its peer, by direction."""
_PROTOCOLS: Final = {4: "ip", 6: "ip6"}


@dataclass(frozen=True)
class NetemLinks:
    """The network devices that take part in shaping with netem."""

    shapers: Mapping[tuple[str, str], str] = field(default_factory=dict)
    """The name of an ifb device, by injection ID and direction."""
    exits: Mapping[int, str] = field(default_factory=dict)
    """The names of the devices whose outgoing packets can be diverted, by ifindex."""


def build_transactions(
    injections: Sequence[Injection], links: NetemLinks, old_sets: Collection[str], now_s: float
) -> list[list[str]]:
    """Return the transactions that fill new sets, replace all rules, and delete those `old_sets` that are unused."""
    table = f"inet {TABLE}"
    peer_lists = {each.peers for each in injections if each.peers is not None}
    sets = {_set_name(peers, version): (peers, version) for peers in peer_lists for version in _PROTOCOLS}
    filling = [f"add table {table}"]
    filling += [f"add counter {table} {name}" for each in injections for name in list_counters(each)]
    for name, (peers, version) in sets.items():
        if name not in old_sets:
            filling += _add_set(name, f"type ipv{version}_addr; flags interval", _merge(peers, version))
    fresh_sets = {
        _name_fresh_set(each, version): version
        for each in filter(shapes.spares_new_connections, injections)
        for version in _PROTOCOLS
    }
    for name, version in fresh_sets.items():
        if name not in old_sets:  # It must outlast changes of the rules.
            key = f"ipv{version}_addr . inet_service"
            filling += _add_set(name, f"type {key} . {key}; flags dynamic; size {MAX_FRESH}", ())
    live_set, exits_set = (
        next(name for number in itertools.count() if (name := f"{prefix}-{number}") not in old_sets)
        for prefix in ("live", "exits")
    )
    live = [f"{number}{_timeout(each, now_s)}" for number, each in enumerate(injections, 1)]
    filling += _add_set(live_set, "type mark; flags timeout", live)
    filling += _add_set(exits_set, "type iface_index", list(map(str, links.exits)))
    removal = [f"delete set {table} {name}" for name in old_sets if name not in sets and name not in fresh_sets]
    return [filling, _replace_rules(injections, links, live_set, exits_set), *([removal] if removal else [])]


def counter_name(injection: Injection) -> str:
    """Return the name of an injection's counter, which outlasts changes of the rules. The relay counts for DNS."""
    is_counted = injection.hits_path and "dnsError" not in injection.effects
    return f"hits-{hashlib.sha256(injection.id.encode()).hexdigest()[:16]}" if is_counted else ""


def list_counters(injection: Injection) -> list[str]:
    """Return the names of an injection's counters: that of its hits and, for a random loss, of all that it sees."""
    if not (name := counter_name(injection)):
        return []
    is_random = shapes.only_drops(injection) and shapes.shape_of(injection).loss.percent < 100
    return [name, nft_counters.name_for_seen(name)] if is_random else [name]


def _replace_rules(injections: Sequence[Injection], links: NetemLinks, live_set: str, exits_set: str) -> list[str]:
    table = f"inet {TABLE}"
    lines = [f"flush table {table}"]
    lines += _add_chain(table, "select", "", list(_select(injections, links, live_set)))
    # Linux cannot reject a packet in the postrouting hook, from which `select` runs.
    refusals = _refuse(injections, live_set)
    if refusals:
        for hook in ("input", "forward", "output"):
            lines += _add_chain(table, f"refuse-{hook}", f"{hook} priority filter - 1", refusals)
    # netem delays a packet after conntrack has confirmed its flow, but routing would erase a priority set this early.
    early = () if links.shapers else _PINGS
    after = [f"{_IS_FOR_RELAY} meta mark set meta mark & 0x00ffffff"]  # A tunnel's outer packet inherits the mark.
    for hook in ("prerouting", "output"):
        lines += _add_chain(
            table, f"before-{hook}", f"{hook} priority raw - 1", [f"{each} jump select" for each in early]
        )
        lines += _add_chain(table, f"after-{hook}", f"{hook} priority raw + 1", after)
    for hook, cannot_divert in (("input", ""), ("postrouting", f"oif != @{exits_set}")):
        before = [
            *(f"{each} accept" for each in early),
            "jump select",
            f"{_HAS_CLASS} {cannot_divert} meta priority != {_BRIDGED} {_TO_RELAY}",
            f"{_HAS_CLASS} {_IS_FOR_RELAY} meta priority set none",
        ]
        lines += _add_chain(table, f"before-{hook}", f"{hook} priority mangle - 1", before)
        lines += _add_chain(table, f"after-{hook}", f"{hook} priority mangle + 1", after)
    return lines + (divert_to_netem(links) if links.exits else [])


def divert_to_netem(links: NetemLinks) -> list[str]:
    """Return the commands that divert outgoing packets to the ifb device that their priority names."""
    netdev = f"netdev {TABLE}"
    bridge = f"bridge {TABLE}"
    lines = [f"{verb} table {table}" for table in (netdev, bridge) for verb in ("add", "flush")]
    diversions = [
        f'meta priority {priority} meta priority set none fwd to "{links.shapers[key]}"'
        for key, priority in _priorities(links).items()
    ]
    lines += _add_chain(netdev, "divert", "", diversions)
    for index, name in links.exits.items():
        lines += _add_chain(netdev, f"exit-{index}", f'egress device "{name}" priority 0', ["jump divert"])
    # br_netfilter bridges a request to a Service's endpoint on the same node, so it never leaves through an exit.
    return lines + _add_chain(
        bridge, "bridged", "forward priority filter", [f'meta ibrname "{POD_BRIDGE}" meta priority set {_BRIDGED}']
    )


def _select(injections: Sequence[Injection], links: NetemLinks, live_set: str) -> Iterator[str]:
    yield f"meta mark {DUPLICATE_MARK:#x} return"
    # Losing neighbor discovery would also cut off traffic that the fault does not select.
    yield "icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } return"
    priorities = _priorities(links)
    for number, each in enumerate(injections, 1):
        is_live = _is_live(number, live_set)
        if shapes.refuses(each):
            continue
        if shapes.spares_new_connections(each):
            yield from _drop_old_connections(each, is_live)
            continue
        for direction in shapes.directions(each):
            priority = priorities.get((each.id, direction), "")
            for match, (ports, bit) in itertools.product(_matches(each, direction), _port_matches(each)):
                yield from (f"{match} {ports} {is_live} {action}" for action in _actions(each, priority, bit))


def _drop_old_connections(injection: Injection, is_live: str) -> Iterator[str]:
    """Yield the rules that remember each handshake, and drop the packets of all other TCP connections."""
    versions = [ipaddress.ip_address(each).version for each in injection.addresses]
    (drop,) = _actions(injection, "", 0)
    for direction in shapes.directions(injection):
        for version, match in zip(versions, _matches(injection, direction), strict=True):
            ip, fresh = _PROTOCOLS[version], _name_fresh_set(injection, version)
            ends = f"{ip} saddr . tcp sport . {ip} daddr . tcp dport"
            yield f"{match} tcp flags & syn == syn add @{fresh} {{ {ends} }}"
            yield from (
                f"{match} {ports} {is_live} {ends} != @{fresh} {drop}" for ports, _ in _port_matches(injection)
            )


def _name_fresh_set(injection: Injection, version: int) -> str:
    return f"fresh{version}-{hashlib.sha256(injection.id.encode()).hexdigest()[:16]}"


def _refuse(injections: Sequence[Injection], live_set: str) -> list[str]:
    handshakes, rejections = [], []
    for number, each in enumerate(injections, 1):
        count, is_live = f'counter name "{name}" ' if (name := counter_name(each)) else "", _is_live(number, live_set)
        if not shapes.refuses(each):
            continue
        for direction in shapes.directions(each):
            replies = _matches(each, "Ingress" if direction == "Egress" else "Egress")
            pairs = zip(_matches(each, direction), replies, strict=True)
            for (match, reply), (ports, _) in itertools.product(pairs, _port_matches(each)):
                # The reset for a rejected SYN would not get its Service's address back, so the client would ignore
                # it. That handshake passes instead. If the faulty pod is the server, `refuse_in_pod` rejects it,
                # and otherwise the connection is reset at its first ACK.
                translated = f"{is_live} ct status dnat tcp flags & (syn | ack) =="
                reply_ports = ports.replace("dport", "sport").replace("direction original", "direction reply")
                handshakes.append(f"{match} {ports} {translated} syn {count}accept")
                handshakes.append(f"{reply} {reply_ports} {translated} syn | ack accept")
                # Resets and ICMP errors pass, because they are the refusal.
                rejections.append(f"{match} {ports} {is_live} tcp flags & rst == 0 {count}reject with tcp reset")
                rejections += [] if ports else [f"{match} {is_live} meta l4proto udp {count}reject"]
    return handshakes + rejections


def name_pod_table(injection: Injection) -> str:
    """Return the table that a refusing partition has in its pod's own network namespace."""
    return f"inet {TABLE}-{hashlib.sha256(injection.id.encode()).hexdigest()[:16]}"


def refuse_in_pod(injection: Injection, now_s: float) -> list[str]:
    """Return the commands that make a pod refuse the new connections that its node's rules have let pass."""
    table = name_pod_table(injection)
    lines = [f"add table {table}", f"delete table {table}", f"add table {table}"]
    lines.append(
        f"add set {table} live {{ type mark; flags timeout; elements = {{ 1{_timeout(injection, now_s)} }}; }}"
    )
    ports = f"tcp dport {{ {', '.join(map(str, set(injection.ports)))} }}" if injection.ports else ""
    peers = ("0.0.0.0/0", "::/0") if injection.peers is None else injection.peers
    refusal = f"{_is_live(1, 'live')} tcp flags & (syn | ack) == syn reject with tcp reset"
    rules = [
        f"iif != lo {ip} saddr {{ {', '.join(found)} }} {ports} {refusal}"
        for version, ip in _PROTOCOLS.items()
        if (found := _merge(peers, version)) and "Ingress" in shapes.directions(injection)
    ]
    return lines + _add_chain(table, "input", "input priority filter", rules)


def _is_live(number: int, live_set: str) -> str:
    return f"meta mark & 0 | {number} @{live_set}"  # nft cannot look up a constant, so this computes one.


def _matches(injection: Injection, direction: str) -> Iterator[str]:
    own, other = _ENDS[direction]
    for address in map(ipaddress.ip_address, injection.addresses):
        ip = _PROTOCOLS[address.version]
        words = [f"{ip} {own} {address}"]
        if injection.peers is not None:
            words.append(f"{ip} {other} @{_set_name(injection.peers, address.version)}")
        yield " ".join(words)


def _port_matches(injection: Injection) -> Iterator[tuple[str, int]]:
    """Yield the matches for a port, as the packet has it or as its client dialed it, each with a mark bit."""
    if "dnsError" in injection.effects:
        for protocol in ("tcp", "udp"):
            yield f"{protocol} sport 53", DNS_BIT
            yield f"{protocol} sport != 53 ct direction reply ct original proto-dst 53", DNS_BIT
    elif injection.ports:
        ports = f"{{ {', '.join(map(str, sorted(set(injection.ports))))} }}"
        yield f"tcp dport {ports}", 0
        yield f"tcp dport != {ports} ct direction original ct original proto-dst {ports}", SERVICE_PORT_BIT
    else:
        yield "", 0


def _actions(injection: Injection, priority: str, bit: int) -> list[str]:
    count = f'counter name "{name}" ' if (name := counter_name(injection)) else ""
    if shapes.only_drops(injection):
        steps = round(shapes.shape_of(injection).loss.percent * LOSS_RESOLUTION / 100)
        seen = "".join(f'counter name "{each}" ' for each in list_counters(injection)[1:])
        chance = "" if steps >= LOSS_RESOLUTION else f"numgen random mod {LOSS_RESOLUTION} < {steps} "
        if shapes.resets_replies(injection):
            # The reply itself becomes the reset, because it has the sequence number that the client expects. `reject`
            # would reset only the server, which instead learns of it from the client when it retransmits.
            # `tcp flags set` also writes the header's length, which Linux 7.3 forbids. A raw write leaves the
            # checksum alone, so the unused urgent pointer makes up for the difference.
            return [
                f"ct direction reply tcp flags == {flags:#x} {seen}{chance}{count}"
                f"@th,104,8 set {_RESET:#x} @th,144,16 set {flags - _RESET}"
                for flags in _WITH_DATA
            ]
        return [f"{seen}{chance}{count}drop"]
    mark = CONTENT_MARK if shapes.needs_content(injection) else HEADERS_MARK
    to_relay = f"meta mark set meta mark | {mark | bit:#x}"
    if priority and not bit:
        return [f"{_HAS_CLASS} {to_relay}", f"{count}meta priority set {priority}"]
    return [count + to_relay]


def _priorities(links: NetemLinks) -> dict[tuple[str, str], str]:
    return {key: f"{_CLASS}:{number:x}" for number, key in enumerate(links.shapers, 1)}


def _timeout(injection: Injection, now_s: float) -> str:
    if (expiry_s := shapes.expiry_s(injection)) == math.inf:
        return ""
    days, rest_ms = divmod(max(10, math.ceil((expiry_s - now_s) * 1000)), 86_400_000)
    return f" timeout {days}d{rest_ms // 1000}s{rest_ms % 1000}ms"


def _set_name(peers: tuple[str, ...], version: int) -> str:
    return f"peers{version}-{hashlib.sha256(' '.join(peers).encode()).hexdigest()[:16]}"


def _merge(peers: tuple[str, ...], version: int) -> list[str]:
    """Return the peers of one IP version without overlaps, which nftables rejects."""
    networks = [ipaddress.ip_network(peer, strict=False) for peer in peers]
    merged = ipaddress.collapse_addresses(each for each in networks if each.version == version)  # type: ignore[type-var]
    return list(map(str, merged))


def _add_set(name: str, definition: str, elements: Sequence[str]) -> list[str]:
    lines = [f"add set inet {TABLE} {name} {{ {definition}; }}"]
    return [*lines, f"add element inet {TABLE} {name} {{ {', '.join(elements)} }}"] if elements else lines


def _add_chain(table: str, name: str, hook: str, rules: Sequence[str]) -> list[str]:
    definition = f" {{ type filter hook {hook}; }}" if hook else ""
    return [f"add chain {table} {name}{definition}", *(f"add rule {table} {name} {rule}" for rule in rules)]
