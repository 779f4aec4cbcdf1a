"""Measures network faults between real network namespaces. `make test-host` repeats this on a kernel with netem."""

import contextlib
import os
import re
import signal
import socket
import struct
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from argosy._base.descriptors import wait_readable
from argosy._kube.objects.chaos.hits import Hits
from argosy._servers.shaping.shape import MAX_HELD_PACKETS
from argosy.deploy.linux import netns
from argosy.deploy.linux.polling import wait_until
from argosy.node_agent.faults import hangs
from argosy.node_agent.faults.effect import Outcome
from argosy.node_agent.faults.hit_counters import HitFiles
from argosy.node_agent.faults.injection import Subject
from argosy.node_agent.faults.network import effect, netem_links
from argosy.node_agent.faults.workers import Workers
from tests.support.nft_log import NftLog
from tests.support.pod_lab import ADDRESSES, SERVICES, TIMEOUT_S, Lab, measure_bits_per_s, on_pod, open_lab, transit_s

pytestmark = pytest.mark.root

PARTITION: dict = {"partition": {}}
DELAY_S = 0.03
DELAY = {"delay": {"latency": "30ms"}}
LONG_DELAY = {"delay": {"latency": "1m"}}
PATHS = [*((host, address) for host in ("b", "far", "node") for address in ADDRESSES[host]), *SERVICES.items()]
PEERS = (*ADDRESSES["b"], *ADDRESSES["node"], "10.9.2.0/24", *ADDRESSES["far"])


@pytest.fixture(scope="module")
def shared_lab(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lab]:
    with open_lab(tmp_path_factory.mktemp("lab")) as lab:
        yield lab


@pytest.fixture
def lab(shared_lab: Lab) -> Iterator[Lab]:
    yield shared_lab
    shared_lab.sockets.close()
    shared_lab.restart_injector()
    shared_lab.apply()
    assert "faults" not in shared_lab.on_node("nft list ruleset").lower()
    assert netem_links.PREFIX not in shared_lab.on_node("ip link")
    assert not list(shared_lab.directory.iterdir())


def relay_pid(lab: Lab) -> int:
    return Workers(lab.directory).pid(effect.RELAY)


def assert_delays(sender: socket.socket, receiver: socket.socket, count: int) -> None:
    """Assert that packets get `count` delays: never fewer, and no more once the machine is idle for a moment."""

    def is_exact() -> bool:
        taken_s = transit_s(sender, receiver)
        assert taken_s >= count * DELAY_S, sender
        return taken_s < (count + 1) * DELAY_S

    assert wait_until(is_exact, TIMEOUT_S), sender


def arrives(sender: socket.socket, receiver: socket.socket) -> bool:
    sender.send(b"probe")
    return bool(wait_readable(receiver, timeout_s=0.05) and receiver.recv(16))


def test_a_partition_cuts_established_connections_on_every_path_without_a_process(lab: Lab) -> None:
    pairs = [lab.connect(*path) for path in PATHS]
    assert lab.apply(on_pod("cut", PARTITION, "Both", peers=PEERS)) == {}
    assert not relay_pid(lab)
    for end in (end for pair in pairs for end in pair):
        with contextlib.suppress(PermissionError):  # The node's own sockets are told of the drop.
            end.send(b"leak")
    assert lab.apply(on_pod("cut", PARTITION, "Both", peers=())) == {}
    for client, server in pairs:
        transit_s(client, server)
        transit_s(server, client)


@pytest.mark.parametrize("path", [("b", ADDRESSES["b"][1]), *SERVICES.items()])
def test_a_refusing_partition_resets_connections_and_refuses_new_ones(lab: Lab, path: tuple[str, str]) -> None:
    client, server = lab.connect(*path, kind=socket.SOCK_STREAM)
    address = client.getpeername()
    refusal = {"partition": {"refuse": True}}
    assert lab.apply(on_pod("stop", refusal, "Both", path[0], peers=ADDRESSES["a"], netns=lab.path(path[0]))) == {}
    with pytest.raises(ConnectionError):
        transit_s(client, server)
    with pytest.raises(ConnectionRefusedError):
        lab.open("a", path[1], socket.SOCK_STREAM).connect(address)
    lab.apply()
    lab.open("a", path[1], socket.SOCK_STREAM).connect(address)
    assert not netns.run_command(["nsenter", f"--net={lab.path(path[0])}", "nft", "list", "tables"])


@pytest.mark.parametrize("path", [("b", ADDRESSES["b"][1]), *SERVICES.items()])
def test_a_partition_of_open_connections_spares_new_ones_also_when_the_rules_change(
    lab: Lab, path: tuple[str, str]
) -> None:
    old_client, old_server = lab.connect(*path, kind=socket.SOCK_STREAM)
    forgetting = on_pod("nat", {"partition": {"openOnly": True}}, "Both")
    assert lab.apply(forgetting) == {}
    old_client.send(b"lost")
    client, server = lab.connect(*path, kind=socket.SOCK_STREAM)
    assert lab.apply(forgetting, on_pod("other", PARTITION, "Both", peers=())) == {}
    transit_s(client, server)
    transit_s(server, client)
    assert not wait_readable(old_server, timeout_s=0.05)
    lab.apply()
    assert old_server.recv(16) == b"lost"


@pytest.mark.parametrize("path", [("b", ADDRESSES["b"][1]), *SERVICES.items()])
def test_a_lost_reply_resets_the_client_after_the_server_has_got_the_call(lab: Lab, path: tuple[str, str]) -> None:
    client, server = lab.connect(*path, kind=socket.SOCK_STREAM)
    assert lab.apply(on_pod("replies", {"loss": {"percent": 100, "resetReplies": True}}, "Both")) == {}
    transit_s(client, server)
    server.send(b"done")
    assert wait_readable(client, timeout_s=10)
    with pytest.raises(ConnectionResetError):
        client.recv(16)


def test_nothing_crosses_a_partition_while_its_peers_and_injector_change(lab: Lab) -> None:
    client, server = lab.connect("far")
    lab.apply(on_pod("cut", PARTITION))
    sender = Workers(lab.directory.parent / "sender")

    def flood() -> None:
        while True:
            client.send(b"leak")

    sender.fork("flood", flood, descriptors=[client.fileno()])
    try:
        for number in range(6):
            lab.restart_injector()
            cut = on_pod("cut", PARTITION, peers=(*PEERS, f"10.7.0.{number}"), deadline_s=time.monotonic() + 600)
            assert lab.apply(cut, *[on_pod("another", PARTITION, pod="b")] * (number % 2)) == {}
    finally:
        sender.stop("flood")
    assert not arrives(client, server)


def test_sets_are_filled_before_rules_use_them_and_deleted_afterwards(
    lab: Lab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    nft_log = NftLog(tmp_path, monkeypatch)
    for peers in (PEERS, (*PEERS, "10.7.0.0/24"), PEERS):
        assert lab.apply(on_pod("cut", PARTITION, peers=peers), on_pod("slow", DELAY, peers=PEERS[:1])) == {}
    nft_log.assert_no_gap()


def test_the_set_of_live_faults_is_replaced_instead_of_changed(lab: Lab) -> None:
    """Faults are renumbered, so a packet that is still in the old rules would miss its fault in a changed set."""
    seen = []
    for names in (["b"], ["a", "b"], ["b"]):
        assert lab.apply(*(on_pod(name, PARTITION) for name in names)) == {}
        (live_set,) = re.findall(r"set (live\S*) ", lab.on_node("nft list ruleset"))
        seen.append(live_set)
    assert seen[0] != seen[1] != seen[2]


@pytest.mark.parametrize("direction", ["Egress", "Ingress"])
def test_a_delay_applies_once_in_its_direction_on_every_path(lab: Lab, direction: str) -> None:
    pairs = [lab.connect(*path) for path in PATHS]
    assert lab.apply(on_pod("slow", DELAY, direction, peers=PEERS)) == {}
    for client, server in pairs:
        assert_delays(client, server, direction == "Egress")
        assert_delays(server, client, direction == "Ingress")


def test_delays_add_up_unless_exclusive_and_select_by_peer_and_port(lab: Lab) -> None:
    near = lab.connect("b")
    far = lab.connect("far")
    web = lab.connect("far", kind=socket.SOCK_STREAM, port=80)
    service = lab.connect("far", SERVICES["far"], socket.SOCK_STREAM, 80)
    exclusive = [on_pod(name, DELAY, is_exclusive=True, peers=ADDRESSES["b"]) for name in "xy"]
    assert lab.apply(*exclusive, on_pod("in", DELAY, "Ingress", "b"), on_pod("web", DELAY, ports=(80,))) == {}
    assert_delays(*near, 2)
    assert_delays(*far, 0)
    assert_delays(*web, 1)
    assert_delays(*service, 1)


@pytest.mark.parametrize(("source", "target"), [("a", "b"), ("a", "far"), ("a", "node"), ("node", "a"), ("far", "a")])
def test_a_delay_loses_no_ping_and_delays_each_once(lab: Lab, source: str, target: str) -> None:
    direction = "Egress" if source == "a" else "Ingress"
    assert lab.apply(on_pod("slow", DELAY, direction)) == {}
    for address, family, protocol, request, reply in (
        (ADDRESSES[target][0], socket.AF_INET, socket.IPPROTO_ICMP, 8, 0),
        (ADDRESSES[target][1], socket.AF_INET6, socket.IPPROTO_ICMPV6, 128, 129),
    ):
        netns.set_sysctls(lab.path(source), {"ipv4/ping_group_range": "0 0"})
        with netns.enter_namespace(lab.path(source)):
            ping = lab.sockets.enter_context(socket.socket(family, socket.SOCK_DGRAM, protocol))
        ping.settimeout(TIMEOUT_S)
        start_s = time.monotonic()
        for number in range(5):
            ping.sendto(struct.pack(">B5xH", request, number), (address, 0))
        assert [struct.unpack(">B5xH", ping.recv(8)) for _ in range(5)] == [(reply, number) for number in range(5)]
        assert time.monotonic() - start_s >= DELAY_S


def test_hits_are_counted_across_changes_and_injectors(lab: Lab, tmp_path: Path) -> None:
    files = HitFiles(str(tmp_path))
    (far, _), (near, near_server) = lab.connect("far"), lab.connect("b")
    faults = [
        on_pod(name, effects, peers=peers, hits_path=files.path(Subject(name, "a")))
        for name, effects, peers in (
            ("cut", PARTITION, ADDRESSES["far"]),
            ("slow", DELAY, ADDRESSES["b"]),
            ("idle", PARTITION, ("10.7.0.1",)),
            ("spared", {"loss": {"percent": 0.0001}}, ADDRESSES["b"]),
        )
    ]
    for active in (faults, faults[:2], faults[:1], faults):
        lab.restart_injector()
        assert lab.apply(*active) == {}
        far.send(b"lost")
        transit_s(near, near_server)
    lab.apply()
    counts = {"cut": Hits(4), "slow": Hits(3), "idle": Hits(0), "spared": Hits(0, saw_traffic=True)}
    assert files.collect(counts) == counts


def test_jitter_loss_duplicates_and_bandwidth(lab: Lab) -> None:
    sent = list(range(100))

    def deliver(effects: dict, count: int) -> list[int]:
        lab.apply(on_pod("keeps-the-relay", DELAY, pod="b"))
        client, server = lab.connect("far")
        assert lab.apply(on_pod("keeps-the-relay", DELAY, pod="b"), on_pod("fault", effects)) == {}
        for number in sent:
            client.send(bytes([number]))
        return [server.recv(1)[0] for _ in range(count)]

    jitter = {"latency": "50ms", "jitter": "50ms"}
    assert deliver({"delay": jitter}, 100) == sent
    assert deliver({"delay": {**jitter, "unordered": True}}, 100) != sent
    assert deliver({**DELAY, "reorder": {"percent": 50}}, 100) != sent
    assert deliver({"loss": {"percent": 50}}, 25) != sent[:25]
    assert deliver({**DELAY, "loss": {"percent": 50}}, 25) != sent[:25]
    assert sorted(deliver({"duplicate": {"percent": 100}}, 200)) == sorted(sent * 2)
    for mbit in (50, 100):  # The relay reads whole packets for one, and only headers for the other.
        lab.apply(on_pod("fault", {"bandwidth": {"rate": f"{mbit}mbit"}}))
        assert 0 < measure_bits_per_s(*lab.connect("far", kind=socket.SOCK_STREAM), 0.05) < mbit * 1e6


def test_faults_expire_without_the_injector(lab: Lab) -> None:
    pair = lab.connect("far")
    lab.apply(on_pod("cut", PARTITION), on_pod("slow", LONG_DELAY))
    deadline_s = time.monotonic() + 0.2
    lab.apply(on_pod("cut", PARTITION, deadline_s=deadline_s), on_pod("slow", LONG_DELAY, deadline_s=deadline_s))
    assert wait_until(lambda: arrives(*pair), TIMEOUT_S)
    assert time.monotonic() >= deadline_s
    assert wait_until(lambda: not relay_pid(lab), TIMEOUT_S)


def test_lapses_are_repaired_and_reported_once(lab: Lab) -> None:
    slow = lab.connect("far")
    cut = lab.connect("b")
    faults = (on_pod("slow", DELAY), on_pod("cut", PARTITION, peers=ADDRESSES["b"]))
    lab.apply(*faults)
    pid = relay_pid(lab)
    lab.restart_injector()
    assert lab.apply(*faults) == {} and relay_pid(lab) == pid
    os.kill(pid, signal.SIGKILL)
    assert wait_until(lambda: not relay_pid(lab), TIMEOUT_S)
    assert lab.apply(*faults) == {"slow": Outcome(lapse=effect.RELAY_DIED)}
    for command, lapsed in (
        ("iptables -t mangle -F", ["slow"]),
        ("nft flush table inet argosy-faults", ["slow", "cut"]),
        ("nft delete table inet argosy-faults", ["slow", "cut"]),
    ):
        lab.on_node(command)
        assert lab.apply(*faults) == dict.fromkeys(lapsed, Outcome(lapse=effect.RULES_REMOVED))
        assert lab.apply(*faults) == {}
        assert_delays(*slow, 1)
        assert not arrives(*cut)


def test_a_relay_that_hangs_is_replaced_and_reported(lab: Lab, monkeypatch) -> None:
    slow = lab.connect("far")
    fault = on_pod("slow", DELAY)
    lab.apply(fault)
    os.kill(relay_pid(lab), signal.SIGSTOP)
    monkeypatch.setattr(hangs, "HANG_AFTER_S", 0.2)
    outcomes = {}
    assert wait_until(lambda: outcomes.update(lab.apply(fault)) or bool(outcomes), TIMEOUT_S)
    assert outcomes["slow"].lapse == effect.RELAY_HUNG
    assert_delays(*slow, 1)


def test_the_relay_keeps_its_packets_through_changes_and_releases_them_when_healed(lab: Lab) -> None:
    client, server = lab.connect("node")
    lab.apply(on_pod("slow", LONG_DELAY))
    assert not arrives(client, server)
    lab.apply(on_pod("slow", LONG_DELAY), on_pod("cut", PARTITION, pod="b"))
    lab.apply()
    assert server.recv(16) == b"probe"


def test_an_overflow_warns_and_lets_nothing_through(lab: Lab) -> None:
    client, server = lab.connect("far")
    client.setsockopt(socket.SOL_SOCKET, 32, 1 << 28)  # SO_SNDBUFFORCE: held packets count against their sender.
    fault = on_pod("slow", LONG_DELAY)
    assert lab.apply(fault) == {}
    for _ in range(MAX_HELD_PACKETS + 100):
        client.send(b"flood")
    assert wait_until(lambda: "ceiling" in lab.apply(fault).get("slow", Outcome()).warning, TIMEOUT_S, 0.1)
    assert not arrives(client, server)


def test_a_partition_holds_when_the_relay_cannot_start(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    pair = lab.connect("b")
    monkeypatch.setattr(effect, "RELAY_MODULE", "argosy.missing")
    outcomes = lab.apply(on_pod("slow", DELAY), on_pod("cut", PARTITION))
    assert list(outcomes) == ["slow"] and "relay exited" in outcomes["slow"].error
    assert not arrives(*pair)


def test_dns_fails_over_udp_and_tcp(lab: Lab, tmp_path: Path) -> None:
    record = struct.pack(">HHHIH4x", 0xC00C, 1, 1, 0, 4)
    response = struct.pack(">6H", 7, 0x8180, 1, 1, 0, 0) + b"\2db\0\0\1\0\1" + record
    files = HitFiles(str(tmp_path))
    counter = files.path(Subject("dns", "a"))
    assert lab.apply(on_pod("dns", {"dnsError": {"patterns": ["db"]}}, "Ingress", hits_path=counter)) == {}
    for path in (("far", SERVICES["far"]), ("b", ADDRESSES["b"][1])):
        for kind, prefix in ((socket.SOCK_DGRAM, b""), (socket.SOCK_STREAM, len(response).to_bytes(2))):
            client, server = lab.connect(*path, kind, 53)
            server.send(prefix + response)
            assert client.recv(512).startswith(prefix + struct.pack(">4H", 7, 0x8182, 1, 0))
            server.send(prefix + response.replace(b"db", b"ok"))
            assert client.recv(512) == prefix + response.replace(b"db", b"ok")
    assert files.collect({"dns"}) == {"dns": Hits(4)}


@pytest.mark.skipif(not netem_links.is_supported(), reason="the kernel has no netem")
def test_netem_delays_without_the_relay_and_is_repaired(lab: Lab) -> None:
    pairs = [lab.connect(*path) for path in PATHS if path[0] != "node" and path[1] != SERVICES["b"]]
    fault = on_pod("slow", DELAY, "Both", peers=PEERS)
    lab.apply(fault)
    lab.on_node(f"tc qdisc del dev {netem_links.device_name(fault, 'Egress')} root")
    assert lab.apply(fault) == {"slow": Outcome(lapse=effect.RULES_REMOVED)}
    os.kill(relay_pid(lab), signal.SIGSTOP)
    for client, server in pairs:
        assert_delays(client, server, 1)
        assert_delays(server, client, 1)
