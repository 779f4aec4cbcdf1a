"""A cluster's pods do not reach the other clusters on their machine."""

from __future__ import annotations

import os

import pytest

from argosy.deploy.lifecycle import cleanup
from argosy.deploy.linux import netns
from argosy.deploy.linux.polling import wait_until
from argosy.deploy.network.cluster_isolation import ClusterIsolation
from argosy.deploy.network.lan import Lan
from argosy.deploy.spec import cluster
from argosy.deploy.spec.cluster import ClusterConfig
from argosy.deploy.spec.layout import LAN_CIDR, UPLINK, Layout, node_ip
from argosy.deploy.spec.topology import NetworkMember

WORLD_IP = "10.0.2.2"
UPLINK_IP = "10.0.2.100"
PORT = 8099


@pytest.mark.parametrize("theirs", ["10.95.200.1", "fd00:10:95::200:1"])
def test_other_clusters_on_the_machine_are_not_reached_by_the_uplink(layout: Layout, theirs: str) -> None:
    """A load balancer of theirs answers the machine, and so whoever comes by the uplink."""
    ipv6 = ":" in theirs
    lan = Lan(layout, uplink=True, pods=["fd00:1::/56" if ipv6 else "10.244.0.0/16"])
    lan.ensure([NetworkMember("node-1", node_ip(1), is_node=True)])
    world = layout.namespace("cp-9")
    netns.batch([f"netns add {world}"])
    netns.batch(
        [
            f"link add {UPLINK} type veth peer name eth0 netns {world}",
            f"addr add {UPLINK_IP}/24 dev {UPLINK}",
            f"link set {UPLINK} up",
            f"route add default via {WORLD_IP}",
        ],
        layout.namespace("lan"),
    )
    netns.set_sysctls(layout.namespace_path("cp-9"), {"ipv6/conf/eth0/accept_dad": "0"})
    netns.batch([f"addr add {WORLD_IP}/24 dev eth0", f"addr add {theirs} dev eth0", "link set eth0 up"], world)
    if ipv6:
        netns.batch(["addr add fd00::2/64 dev eth0"], world)
        netns.batch([f"addr add fd00::100/64 dev {UPLINK}", "route add default via fd00::2"], layout.namespace("lan"))
    node, other = layout.namespace_path("node-1"), Layout(f"{layout.name}-b")
    os.makedirs(other.state, mode=0o700)
    try:
        with netns.listening(layout.namespace_path("cp-9"), theirs, PORT):
            isolation = ClusterIsolation(layout, LAN_CIDR, ipv6=ipv6)
            isolation.look()
            assert wait_until(lambda: netns.accepts(node, theirs, PORT), 10.0)
            cluster.save(ClusterConfig(other.name, lan="10.95.0.0/16"), other)
            isolation.look()
            assert not netns.accepts(node, theirs, PORT)
            cleanup.remove(other)
            isolation.look()
            assert netns.accepts(node, theirs, PORT)
    finally:
        cleanup.remove(other)
