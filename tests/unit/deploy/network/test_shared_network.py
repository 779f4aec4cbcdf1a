"""Test LANs on a shared bridge with real sockets. A separate namespace acts as the host."""

from __future__ import annotations

import os
from collections.abc import Iterator
from dataclasses import replace

import pytest

from argosy.deploy.linux import netns
from argosy.deploy.network import lan_cidrs, shared_bridge, shared_network
from argosy.deploy.network.network import build_network
from argosy.deploy.spec.cluster import ClusterConfig
from argosy.deploy.spec.layout import Layout, node_ip
from argosy.deploy.spec.topology import NetworkMember

PORT = 8099


@pytest.fixture
def configs(layout: Layout, monkeypatch: pytest.MonkeyPatch) -> list[ClusterConfig]:
    """Return two dual-stack clusters on one network, and a third on another."""
    first = ClusterConfig(
        layout.name,
        network="one",
        cluster_cidr="10.244.0.0/16,fd00:1::/56",
        service_cidr="10.96.0.0/16,fd00:2::/112",
    )
    found = [
        first,
        replace(first, name=f"{layout.name}-b", lan="10.78.0.0/16"),
        replace(first, name=f"{layout.name}-c", lan="10.79.0.0/16", network="another-one"),
    ]
    monkeypatch.setattr(lan_cidrs, "_load_others", lambda name: {c.name: c for c in found if c.name != name})
    return found


@pytest.fixture
def host(layout: Layout, configs: list[ClusterConfig]) -> Iterator[str]:
    """Start a node of each cluster, and yield the host's namespace, in which the test then runs."""
    netns.add_namespaces([layout.netns_name("host")])
    with netns.enter_namespace(layout.netns_path("host")):
        try:
            for config in configs:
                lan = build_network(Layout(config.name), config)
                lan.ensure_members([NetworkMember("node-1", node_ip(1, config.lan), is_node=True)])
                lan.sync_shared_network()
            yield layout.netns_path("host")
        finally:
            for config in configs:
                build_network(Layout(config.name), config).remove()
            for config in configs[1:]:
                os.rmdir(Layout(config.name).run_dir)


def test_a_network_connects_its_clusters_until_the_last_leaves(host: str, configs: list[ClusterConfig]) -> None:
    first, second, apart = (Layout(config.name).netns_path("node-1") for config in configs)
    with netns.open_listener(second, "::", PORT), netns.open_listener(host, "::", PORT):
        for address in ("10.78.3.1", "fd00:10:78::3:1"):
            assert netns.is_port_open(first, address, PORT) and netns.is_port_open(host, address, PORT)
        assert netns.is_port_open(first, "10.77.0.2", PORT)
        assert not netns.is_port_open(apart, "10.78.3.1", PORT)
        build_network(Layout(configs[0].name), configs[0]).remove()
        assert netns.is_port_open(host, "10.78.3.1", PORT)
    lan_cidrs.check_cidr_is_free(configs[0].lan, ipv6=True)
    build_network(Layout(configs[1].name), configs[1]).remove()
    bridges = [name for name in shared_bridge.list_devices() if name.startswith("argosy.")]
    assert bridges == [shared_bridge.own_bridge_name("another-one")]


def test_a_device_that_only_has_the_bridges_name_is_left_alone(host: str, configs: list[ClusterConfig]) -> None:
    netns.run_ip_batch(["link add argosy.mine type bridge"])
    with pytest.raises(netns.CommandError, match="Argosy did not make it"):
        shared_bridge.attach(Layout(configs[0].name), configs[0].lan, "br0", "argosy.mine", ipv6=False)
    assert "argosy.mine" in shared_bridge.list_devices()


def test_a_subnet_that_covers_another_cluster_is_reported_and_not_routed(configs: list[ClusterConfig]) -> None:
    config = replace(configs[0], cluster_cidr="10.78.0.0/15", service_cidr="10.96.0.0/16")
    assert not shared_network.plan_link(config).subnets
    (note,) = shared_network.describe_limits(config)
    assert f"10.78.0.0/15 of cluster {config.name!r} overlaps the nodes of cluster {configs[1].name!r}" in note


def test_addresses_on_dockers_network_avoid_dockers_range_and_the_top() -> None:
    blocks = [str(shared_network.docker_block(lan, "172.18.0.0/16")) for lan in lan_cidrs.CANDIDATE_CIDRS]
    assert (blocks[0], blocks[1], blocks[-1]) == ("172.18.64.0/22", "172.18.68.0/22", "172.18.144.0/22")
    assert shared_network.docker_block("10.77.0.0/16", "192.168.16.0/20") is None
