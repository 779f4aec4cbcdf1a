"""What nodes take over of the machine's resolver configuration, and so what pods with dnsPolicy Default read."""

from __future__ import annotations

from pathlib import Path

import pytest

from argosy.deploy.network import machine_network
from argosy.deploy.nodes import containerd, node
from argosy.deploy.spec.cluster import ClusterConfig, NodeConfig
from argosy.deploy.spec.layout import Layout
from argosy.deploy.spec.topology import Topology, on_lan, on_machine
from argosy.node_agent.pod_spec.dns import parse_resolv_conf
from argosy.node_agent.runtime.interface import Dns

STUB = "nameserver 127.0.0.53\noptions edns0 trust-ad\nsearch corp.example\n"
BEHIND = (
    "# by systemd\nnameserver 192.0.2.53\nsearch old.example\nsearch corp.example lab.example\noptions timeout:1\n"
)
NODE = NodeConfig("node-1", 1, 1, 1 << 30)


@pytest.fixture
def around(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> machine_network.Surroundings:
    paths = (tmp_path / "behind", tmp_path / "stub")
    for path, text in zip(paths, (BEHIND, STUB), strict=True):
        path.write_text(text)
    monkeypatch.setattr(machine_network, "RESOLVERS", tuple(map(str, paths)))
    monkeypatch.setattr(containerd, "cni_bin_folder", lambda: "/usr/lib/cni")
    return machine_network.surroundings()


def of_node(config: ClusterConfig, topology: Topology) -> Dns:
    return parse_resolv_conf(node.files(config, topology, NODE)["/etc/resolv.conf"])


def test_nodes_look_names_up_as_their_machine_does(around: machine_network.Surroundings) -> None:
    config = ClusterConfig("m", nodes=(NODE,), address="192.0.2.7")
    search = ("corp.example", "lab.example")
    assert of_node(config, on_machine(config, around)) == Dns(("192.0.2.53",), search, ("timeout:1",))
    lan = ClusterConfig("l", nodes=(NODE,), uplink=True)
    assert of_node(lan, on_lan(Layout("l"), lan, around)) == Dns(("10.0.2.3",), search, ("timeout:1",))
    own = ClusterConfig("l", nodes=(NODE,), uplink=True, dns_search=("mine.example",))
    assert of_node(own, on_lan(Layout("l"), own, around)).searches == ("mine.example",)


def test_host_search_domains_are_not_used_without_an_uplink(around: machine_network.Surroundings) -> None:
    config = ClusterConfig("l", nodes=(NODE,), uplink=False)
    assert of_node(config, on_lan(Layout("l"), config, around)) == Dns(("127.0.0.1",))


def test_search_domains_are_read_without_reachable_nameservers(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "stub").write_text(STUB)
    monkeypatch.setattr(machine_network, "RESOLVERS", (str(tmp_path / "none"), str(tmp_path / "stub")))
    found = machine_network.surroundings()
    assert found.reachable_nameservers == () and found.search == ("corp.example",)
