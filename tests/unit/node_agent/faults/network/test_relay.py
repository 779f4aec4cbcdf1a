"""Tests for the effect of network and DNS faults on single packets."""

import ipaddress
import struct

import pytest

from argosy._base.host import SeededRng
from argosy.node_agent.faults.injection import Injection
from argosy.node_agent.faults.network import dns_responses
from argosy.node_agent.faults.network.relay import flip_bit, peer_matcher

PACKET = b"\x45" + bytes(999)


def falsify(options: dict, packet: bytes) -> bytes:
    injection = Injection("f", {"dnsError": options}, search_domains=("shop.svc.cluster.local",))
    return dns_responses.falsify(packet, 20, injection, SeededRng(1))


def test_corrupt_flips_one_bit_after_the_ip_header() -> None:
    for seed in range(20):
        packet = flip_bit(PACKET, 20, SeededRng(seed))
        assert packet[:20] == PACKET[:20] and int.from_bytes(packet[20:]).bit_count() == 1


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
        ("web", True),
        ("web.shop.svc.cluster.local", False),
    ],
)
def test_dns_patterns_match_with_or_without_search_domains(name: str, fails: bool) -> None:
    packet = falsify({"patterns": ["db", "git?ub.*", "web."]}, dns_response(name))
    assert packet[31] & 15 == (2 if fails else 3)


def test_truncated_dns_responses_pass_unchanged() -> None:
    whole = dns_response("db.shop")
    for size in range(20, len(whole)):
        assert falsify({}, whole[:size]) == whole[:size]
