"""Test what the members of the namespace LAN can reach, using real sockets."""

from __future__ import annotations

import socket

from argosy.deploy.linux import netns
from argosy.deploy.network.lan import Lan
from argosy.deploy.spec.layout import LAN_GATEWAY_IP, UPLINK_DEVICE, Layout, node_ip
from argosy.deploy.spec.topology import NetworkMember

WORLD_IP = "10.0.2.2"
UPLINK_IP = "10.0.2.100"
PORT = 8099


def observed_source_ip(path: str, host: str) -> str:
    """Connect from inside a namespace, and return the source address that the server sees."""

    def ask() -> str:
        with socket.create_connection((host, PORT), timeout=5) as sock:
            return sock.makefile().readline().strip()

    return netns.run_in_namespace(path, ask)


def reply_with_peer_ip(server: socket.socket) -> None:
    """Accept one connection and reply with the client's address."""
    sock, peer = server.accept()
    with sock:
        sock.sendall(peer[0].encode() + b"\n")


def test_members_reach_each_other_and_the_uplink_hides_them(layout: Layout) -> None:
    import threading

    lan = Lan(layout, uplink=True)
    lan.ensure_members(
        [NetworkMember("node-1", node_ip(1), is_node=True), NetworkMember("node-2", node_ip(2), is_node=True)]
    )
    # Replace the uplink with a veth to a namespace that, like slirp4netns, knows only the uplink's address.
    world = layout.netns_name("cp-9")
    netns.run_ip_batch([f"netns add {world}"])
    netns.run_ip_batch(
        [
            f"link add {UPLINK_DEVICE} type veth peer name eth0 netns {world}",
            f"addr add {UPLINK_IP}/24 dev {UPLINK_DEVICE}",
            f"link set {UPLINK_DEVICE} up",
        ],
        layout.netns_name("lan"),
    )
    netns.run_ip_batch([f"addr add {WORLD_IP}/24 dev eth0", "link set eth0 up"], world)
    for member, host, seen in (
        ("cp-9", WORLD_IP, UPLINK_IP),
        ("node-2", node_ip(2), node_ip(1)),
        ("lan", LAN_GATEWAY_IP, node_ip(1)),
    ):
        with netns.open_listener(layout.netns_path(member), host, PORT) as server:
            server.setblocking(True)
            thread = threading.Thread(target=reply_with_peer_ip, args=(server,))
            thread.start()
            assert observed_source_ip(layout.netns_path("node-1"), host) == seen
            thread.join()
    lan.remove()
    assert not lan.namespace_paths()
