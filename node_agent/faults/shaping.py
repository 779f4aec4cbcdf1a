"""Decides what a network fault does to each packet. Does no I/O."""

from __future__ import annotations

import functools
import ipaddress
from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from argosy.host import Rng
from argosy.node_agent.faults import dns_responses
from argosy.node_agent.faults.injection import Injection
from argosy.objects import durations
from argosy.objects.chaos import pod_faults
from argosy.objects.types import JsonObject

MAX_BACKLOG_S: Final = 0.4
MIN_BACKLOG_BYTES: Final = 16 << 10
"""A bandwidth limit drops a packet that would wait longer than MAX_BACKLOG_S behind more than this much data."""
MAX_CORRELATION: Final = 0.99


@dataclass
class Packet:
    """An IP packet and what network faults have decided for it: when to release it, and whether to drop or duplicate
    it.

    Several faults may change it in turn.
    """

    data: bytes
    due_s: float
    is_dropped: bool = False
    is_duplicated: bool = False

    @property
    def is_ipv6(self) -> bool:
        return self.data[0] >> 4 == 6

    @property
    def addresses(self) -> tuple[bytes, bytes]:
        """The packed source and destination addresses."""
        return (self.data[8:24], self.data[24:40]) if self.is_ipv6 else (self.data[12:16], self.data[16:20])

    @property
    def header_bytes(self) -> int:
        """The length of the packet's IP header in bytes, not counting IPv6 extension headers."""
        return 40 if self.is_ipv6 else (self.data[0] & 15) * 4


class _Draws:
    """A source of uniform random numbers for a network fault, such as for deciding which packets to drop.

    Each number repeats the previous one with the probability in the fault's `correlation` option. That causes bursts
    without changing the average rate.
    """

    def __init__(self, options: JsonObject, rng: Rng) -> None:
        self._rng = rng
        self._correlation = min((options.get("correlation") or 0) / 100, MAX_CORRELATION)
        self._last = rng.random()

    def next(self) -> float:
        if not self._correlation or self._rng.random() >= self._correlation:
            self._last = self._rng.random()
        return self._last


class Shaper:
    """Applies one PodFault's network effects, such as delay or loss, to one direction of one pod's traffic."""

    def __init__(self, injection: Injection, rng: Rng) -> None:
        self.injection = injection
        self._effects = effects = injection.effects
        self._rng = rng
        self._draws = {name: _Draws(options, rng) for name, options in effects.items()}
        delay = effects.get("delay", {})
        self._latency_s = durations.parse_go_duration(delay.get("latency") or "0")
        self._jitter_s = durations.parse_go_duration(delay.get("jitter") or "0")
        self._bytes_per_s = pod_faults.bits_per_s(effects["bandwidth"]["rate"]) / 8 if "bandwidth" in effects else 0
        self._link_free_s = 0.0
        self._last_due_s = 0.0
        self._since_reordered = 0

    def shape(self, packet: Packet) -> None:
        """Apply this network fault to a packet, by recording on it whether to delay, drop or otherwise disturb it."""
        if "dnsError" in self._effects:
            packet.data = dns_responses.falsify(packet.data, packet.header_bytes, self.injection, self._rng)
        if "partition" in self._effects or self._strikes("loss") or not self._transmit(packet):
            packet.is_dropped = True
            return
        packet.is_duplicated |= self._strikes("duplicate")
        if self._strikes("corrupt") and (size := len(packet.data) - packet.header_bytes) > 0:
            data = bytearray(packet.data)
            data[packet.header_bytes + self._rng.randrange(size)] ^= 1 << self._rng.randrange(8)
            packet.data = bytes(data)
        if "delay" in self._effects and not self._overtakes():
            delay_s = self._latency_s + self._jitter_s * (2 * self._draws["delay"].next() - 1)
            packet.due_s = self._last_due_s = max(self._last_due_s, packet.due_s + max(0.0, delay_s))

    def _strikes(self, effect: str) -> bool:
        return effect in self._effects and self._draws[effect].next() * 100 < self._effects[effect]["percent"]

    def _overtakes(self) -> bool:
        self._since_reordered += 1
        if self._since_reordered < (self._effects.get("reorder", {}).get("gap") or 1) or not self._strikes("reorder"):
            return False
        self._since_reordered = 0
        return True

    def _transmit(self, packet: Packet) -> bool:
        """Postpone the packet's release time as far as the fault's bandwidth limit requires, and return True.

        Return False instead if too much traffic is already waiting, in which case the packet must be dropped.
        """
        if not self._bytes_per_s:
            return True
        if self._link_free_s - packet.due_s > max(MAX_BACKLOG_S, MIN_BACKLOG_BYTES / self._bytes_per_s):
            return False
        packet.due_s = self._link_free_s = max(self._link_free_s, packet.due_s) + len(packet.data) / self._bytes_per_s
        return True


@functools.lru_cache(64)
def peer_matcher(peers: tuple[str, ...] | None) -> Callable[[bytes], bool]:
    """Return a function that tests whether an IP address, given as raw bytes, matches one of the addresses and CIDRs
    in `peers`.

    If `peers` is None, every address matches.
    """
    if peers is None:
        return lambda _address: True
    prefixes: dict[tuple[int, int], set[int]] = {}
    for network in map(ipaddress.ip_network, peers):
        size, host_bits = network.max_prefixlen // 8, network.max_prefixlen - network.prefixlen
        prefixes.setdefault((size, host_bits), set()).add(int(network.network_address) >> host_bits)
    return lambda address: any(
        len(address) == size and int.from_bytes(address) >> host_bits in known
        for (size, host_bits), known in prefixes.items()
    )
