"""Tests for the effect of network and DNS faults on single packets."""

import ipaddress
import struct

import pytest

from argosy.host import SeededRng
from argosy.node_agent.faults.injection import Injection
from argosy.node_agent.faults.shaping import Packet, Shaper, peer_matcher

PACKET = b"\x45" + bytes(999)


def shape(effects: dict, count: int, interval_s: float = 0.0, data: bytes = PACKET) -> list[Packet]:
    shaper = Shaper(Injection("f", effects, search_domains=("shop.svc.cluster.local",)), SeededRng(1))
    packets = [Packet(data, number * interval_s) for number in range(count)]
    for packet in packets:
        shaper.shape(packet)
    return packets


def test_correlation_makes_bursts_without_changing_the_loss_rate() -> None:
    bursts = []
    for correlation in (0, 75):
        packets = shape({"loss": {"percent": 20, "correlation": correlation}}, 10_000)
        fates = "".join("x" if packet.is_dropped else " " for packet in packets)
        assert fates.count("x") == pytest.approx(2000, rel=0.15)
        bursts.append(len(fates.split()))
    assert bursts[1] < bursts[0] / 2


def test_jitter_keeps_the_order_and_reorder_breaks_it() -> None:
    delay = {"latency": "100ms", "jitter": "50ms"}
    due = [packet.due_s for packet in shape({"delay": delay}, 100, 0.01)]
    assert due == sorted(due) and all(0.05 <= at - number * 0.01 <= 0.15 for number, at in enumerate(due))
    packets = shape({"delay": delay, "reorder": {"percent": 100, "gap": 3}}, 6)
    assert [packet.due_s == 0 for packet in packets] == [False, False, True] * 2


def test_bandwidth_spaces_packets_and_bounds_the_backlog() -> None:
    passed = [packet.due_s for packet in shape({"bandwidth": {"rate": "800kbit"}}, 100) if not packet.is_dropped]
    assert passed[:2] == pytest.approx([0.01, 0.02]) and len(passed) in (40, 41)


def test_corrupt_flips_one_bit_after_the_ip_header() -> None:
    for packet in shape({"corrupt": {"percent": 100}}, 20):
        assert packet.data[:20] == PACKET[:20] and int.from_bytes(packet.data[20:]).bit_count() == 1


def test_peers_match_addresses_and_cidrs_of_their_own_family() -> None:
    is_peer = peer_matcher(("10.0.0.5", "192.168.0.0/16", "fd00::/8"))
    addresses = ("10.0.0.5", "192.168.3.4", "fd00::1", "10.0.0.6", "::a00:5")
    assert [is_peer(ipaddress.ip_address(each).packed) for each in addresses] == [True] * 3 + [False] * 2


def dns_response(name: str) -> bytes:
    labels = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
    message = struct.pack(">HHHHHH", 7, 0x8183, 1, 0, 0, 0) + labels + struct.pack(">BHH", 0, 1, 1)
    return b"\x45" + bytes(8) + b"\x11" + bytes(10) + struct.pack(">HHHH", 53, 4000, 8 + len(message), 0) + message


@pytest.mark.parametrize(
    ("name", "fails"),
    [
        ("DB.shop.svc.cluster.local", True),
        ("github.com", True),
        ("db.other.svc.cluster.local", False),
        ("a.b", False),
    ],
)
def test_dns_patterns_match_with_or_without_search_domains(name: str, fails: bool) -> None:
    (packet,) = shape({"dnsError": {"patterns": ["db", "git?ub.*"]}}, 1, data=dns_response(name))
    assert packet.data[31] & 15 == (2 if fails else 3)


def test_truncated_dns_responses_pass_unchanged() -> None:
    whole = dns_response("db.shop")
    for size in range(20, len(whole)):
        assert shape({"dnsError": {}}, 1, data=whole[:size])[0].data == whole[:size]
