"""Test that on a joined machine, traffic to cluster addresses never leaves by the default route."""

import pytest

from argosy._base.well_known import POD_BRIDGE
from argosy._servers.pod_network import fixed_tables
from argosy.deploy.linux import netns
from argosy.deploy.machine import preflight
from argosy.deploy.network import pod_bridge
from argosy.deploy.network.machine_network import MachineNetwork
from argosy.deploy.network.network import build_network
from argosy.deploy.spec.cluster import ClusterConfig, NodeConfig
from argosy.deploy.spec.layout import Layout
from argosy.deploy.spec.topology import NetworkMember

PORT = 8099
MACHINE_IP, ROUTER_IP = "172.31.9.1", "172.31.9.2"
NO_SERVICE, NO_POD, WORLD = "10.96.0.99", "10.244.7.7", "203.0.113.7"
METADATA = "203.0.113.254"


@pytest.mark.parametrize("is_in_cloud", [False, True])
def test_a_machine_keeps_back_cluster_traffic_and_pods_requests_for_its_metadata(
    layout: Layout, monkeypatch: pytest.MonkeyPatch, is_in_cloud: bool
) -> None:
    monkeypatch.setattr(fixed_tables, "METADATA_ADDRESSES", (METADATA, "2001:db8::254"))
    monkeypatch.setattr(fixed_tables, "WIRE_SERVER_ADDRESS", WORLD)
    machine, router, pod = (layout.netns_name(name) for name in ("cp-7", "cp-8", "cp-9"))
    at_machine, at_router, at_pod = (layout.netns_path(name) for name in ("cp-7", "cp-8", "cp-9"))
    netns.run_ip_batch([f"netns add {name}" for name in (machine, router, pod)])
    netns.run_ip_batch(
        [
            *("link set lo up", f"link add out type veth peer name eth0 netns {router}", "link set out up"),
            *(f"addr add {MACHINE_IP}/24 dev out", f"route add default via {ROUTER_IP}"),
        ],
        machine,
    )
    everywhere = (NO_SERVICE, NO_POD, WORLD, METADATA)
    netns.run_ip_batch(
        [
            "link set eth0 up",
            f"addr add {ROUTER_IP}/24 dev eth0",
            *(f"addr add {ip}/32 dev eth0" for ip in everywhere),
        ],
        router,
    )

    def reached(topology: str, port: int = PORT) -> list[str]:
        found = []
        for address in everywhere:
            with netns.open_listener(at_router, address, port):
                if netns.is_port_open(topology, address, port):
                    found.append(address)
        return found

    assert reached(at_machine) == list(everywhere)
    node = NodeConfig("node-1", 1, 1, 1 << 30, flags=("--cloud", "gce") if is_in_cloud else ())
    network = build_network(layout, ClusterConfig(layout.name, nodes=(node,), address=MACHINE_IP))
    before = netns.run_command(["ip", "-n", machine, "route"])
    netns.run_in_namespace(
        at_machine, lambda: network.ensure_members([NetworkMember("node-1", MACHINE_IP, is_node=True)])
    )
    netns.run_ip_batch(
        [
            *(f"link add v9 type veth peer name eth0 netns {pod}", f"link set v9 master {POD_BRIDGE} up"),
            *(f"addr add 10.244.0.1/24 dev {POD_BRIDGE}", f"link set {POD_BRIDGE} up"),
        ],
        machine,
    )
    netns.run_ip_batch(
        ["addr add 10.244.0.2/24 dev eth0", "link set eth0 up", "route add default via 10.244.0.1"], pod
    )
    assert reached(at_machine) == [WORLD, METADATA]
    assert reached(at_pod) == ([WORLD] if is_in_cloud else [WORLD, METADATA])
    assert reached(at_pod, port=53) == [WORLD, METADATA]
    for port in (80, 32526):  # On these, the world's address stands for Azure's wire server.
        assert reached(at_pod, port) == ([] if is_in_cloud else [WORLD, METADATA])
        assert reached(at_machine, port) == [WORLD, METADATA]
    netns.run_in_namespace(at_machine, network.remove)
    assert netns.run_command(["ip", "-n", machine, "route"]) == before
    assert reached(at_machine) == list(everywhere)
    assert "metadata" not in netns.run_command(["ip", "netns", "exec", machine, "nft", "list", "tables"])


def test_a_pod_bridge_that_an_earlier_node_left_is_replaced(layout: Layout) -> None:
    netns.add_namespaces([machine := layout.netns_name("machine")])

    def join() -> None:
        pod_bridge.ensure_pod_bridge("", ["10.99.0.0/16"])
        netns.run_ip_batch(["link set lo up", f"addr add 10.99.0.1/24 dev {POD_BRIDGE}"])
        preflight.check_node_network("127.0.0.1")
        network = MachineNetwork(layout, [MACHINE_IP])
        network.ensure_members([NetworkMember("node-1", MACHINE_IP, is_node=True)])
        assert "10.99." not in netns.run_command(["ip", "-n", machine, "address", "show", POD_BRIDGE])
        netns.run_ip_batch(["link add pod type veth peer name eth0", f"link set pod master {POD_BRIDGE}"])
        with pytest.raises(preflight.PreflightError, match="another cluster"):
            preflight.check_node_network("127.0.0.1")
        network.remove()

    netns.run_in_namespace(layout.netns_path("machine"), join)
