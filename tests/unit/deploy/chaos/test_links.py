"""Faults of links on a real LAN of namespaces. Needs root."""

from __future__ import annotations

import os
import socket
import time
from collections.abc import Iterator

import pytest

from argosy.deploy.chaos import inject, links
from argosy.deploy.chaos.api import Chaos
from argosy.deploy.linux import netns
from argosy.deploy.linux.polling import wait_until
from argosy.deploy.network.lan import Lan
from argosy.deploy.network.network import topology_of
from argosy.deploy.spec.cluster import ClusterConfig
from argosy.deploy.spec.layout import Layout

PORT = 9099
SOON_S = 0.7
"""A target counts as unreachable if no connection succeeds within this time."""
PATIENCE_S = 30.0
"""The timeout for a connection that must succeed, long enough for a busy machine."""
ADDRESSES = {"etcd-1": "10.77.1.1", "etcd-2": "10.77.1.2", "cp-1": "10.77.2.1", "node-1": "10.77.3.1"}


@pytest.fixture
def chaos(layout: Layout, config: ClusterConfig) -> Iterator[Chaos]:
    """Faults of that cluster, whose LAN is real and whose members listen."""
    Lan(layout).ensure(topology_of(layout, config).members)
    listening = [netns.listening(layout.namespace_path(name), ip, PORT) for name, ip in ADDRESSES.items()]
    yield Chaos(layout.name)
    for sock in listening:
        sock.close()
    inject.heal(inject.cluster_of(layout))


def took_s(layout: Layout, source: str, target: str, timeout_s: float) -> float | None:
    """How long a connection takes; None when there is none by then."""

    def connect() -> float:
        begun_s = time.monotonic()
        with socket.create_connection((ADDRESSES[target], PORT), timeout=timeout_s):
            return time.monotonic() - begun_s

    try:
        return netns.inside(layout.namespace_path(source), connect)
    except OSError:
        return None


def connects(layout: Layout, source: str, target: str, least_s: float = 0.0, most_s: float = PATIENCE_S) -> bool:
    """Return whether a connection eventually succeeds in between `least_s` and `most_s` seconds."""

    def connected() -> bool:
        duration_s = took_s(layout, source, target, PATIENCE_S)
        return duration_s is not None and least_s <= duration_s < most_s

    return wait_until(connected, PATIENCE_S)


def is_cut_off(layout: Layout, source: str, target: str) -> bool:
    return took_s(layout, source, target, SOON_S) is None


def datagram_comes(layout: Layout, source: str, target: str) -> bool:
    """Return whether a datagram from `source` reaches `target` within `SOON_S`."""
    with netns.inside(
        layout.namespace_path(target), lambda: socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    ) as sock:
        sock.bind((ADDRESSES[target], PORT))
        sock.settimeout(SOON_S)

        def send() -> None:
            with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sender:
                sender.sendto(b"here", (ADDRESSES[target], PORT))

        netns.inside(layout.namespace_path(source), send)
        try:
            return sock.recv(10) == b"here"
        except TimeoutError:
            return False


def test_partitions_between_two_and_from_all(layout: Layout, chaos: Chaos) -> None:
    with chaos.partition("node-1", from_=["apiserver-1"]):
        assert is_cut_off(layout, "node-1", "cp-1")
        assert is_cut_off(layout, "cp-1", "node-1")
        assert connects(layout, "node-1", "etcd-1")
        with chaos.partition("etcd-1"):
            assert is_cut_off(layout, "node-1", "etcd-1")
            assert is_cut_off(layout, "etcd-2", "etcd-1")
        assert connects(layout, "etcd-2", "etcd-1")
        assert is_cut_off(layout, "node-1", "cp-1"), "each mends only its own"
    assert connects(layout, "node-1", "cp-1")
    assert "argosy_chaos" not in netns.tool(["ip", "netns", "exec", layout.namespace("lan"), "nft", "list", "tables"])


def test_one_way(layout: Layout, chaos: Chaos) -> None:
    assert connects(layout, "etcd-1", "etcd-2"), "addresses are known to both"
    with chaos.partition("etcd-1", from_=["etcd-2"], one_way=True):
        assert not datagram_comes(layout, "etcd-1", "etcd-2")
        assert wait_until(lambda: datagram_comes(layout, "etcd-2", "etcd-1"), PATIENCE_S)
    assert wait_until(lambda: datagram_comes(layout, "etcd-1", "etcd-2"), PATIENCE_S)


def test_loss_and_delay(layout: Layout, chaos: Chaos) -> None:
    with chaos.loss("etcd-1", percent=100, with_=["etcd-2"]):
        assert is_cut_off(layout, "etcd-2", "etcd-1")
        assert connects(layout, "cp-1", "etcd-1")
    with chaos.delay("etcd-1", delay_ms=60):
        assert connects(layout, "etcd-2", "etcd-1", least_s=0.12)
        with chaos.partition("etcd-1", from_=["cp-1"]):
            assert is_cut_off(layout, "cp-1", "etcd-1"), "also over a link that is slow"
            assert connects(layout, "etcd-2", "etcd-1")
    assert connects(layout, "etcd-2", "etcd-1", most_s=0.06)
    assert links.devices(layout.namespace("lan")) >= {"v-etcd-1"}
    assert "d-etcd-1" not in links.devices(layout.namespace("lan"))


def test_bulk_data_crosses_a_delayed_link_intact(layout: Layout, chaos: Chaos) -> None:
    """Large frames whose checksums nobody has filled in yet are among it."""
    import hashlib
    import threading

    sent = os.urandom(1 << 20) * 8
    received = hashlib.sha256()
    with chaos.delay("etcd-1", delay_ms=5, jitter_ms=1):
        server = netns.listening(layout.namespace_path("etcd-2"), ADDRESSES["etcd-2"], PORT + 1)
        server.setblocking(True)

        def take() -> None:
            sock, _ = server.accept()
            with sock:
                while part := sock.recv(1 << 16):
                    received.update(part)

        def give() -> None:
            with socket.create_connection((ADDRESSES["etcd-2"], PORT + 1), timeout=20) as sock:
                sock.sendall(sent)

        thread = threading.Thread(target=take)
        thread.start()
        netns.inside(layout.namespace_path("etcd-1"), give)
        thread.join(30)
        server.close()
    assert received.digest() == hashlib.sha256(sent).digest()


def test_rate_limit_is_applied_and_removed(layout: Layout, chaos: Chaos) -> None:
    with chaos.rate("etcd-1", bits_per_s=4_000_000):
        shown = netns.tool(["tc", "-n", layout.namespace("lan"), "qdisc", "show", "dev", "v-etcd-1"])
        assert "rate 4Mbit" in shown
        assert "rate 4Mbit" in netns.tool(["tc", "-n", layout.namespace("etcd-1"), "qdisc", "show", "dev", "eth0"])
    assert "rate" not in netns.tool(["tc", "-n", layout.namespace("lan"), "qdisc", "show", "dev", "v-etcd-1"])


def test_partition_is_reapplied_to_a_recreated_link(layout: Layout, config: ClusterConfig, chaos: Chaos) -> None:
    chaos.partition("node-1", from_=["etcd-1"])
    lan = Lan(layout)
    lan.remove_member("node-1")
    lan.ensure(topology_of(layout, config).members)
    # From Linux 6.16 on, rules find a device of the same name again by themselves.
    links.reassert(layout, config)
    assert is_cut_off(layout, "node-1", "etcd-1")
    # Whoever comes later heals it, from what was written down.
    Chaos(layout.name).heal()
    assert connects(layout, "node-1", "etcd-1")
