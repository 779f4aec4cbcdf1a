"""Test a LAN with several subnets: which members are neighbours, and what the router forwards."""

import pytest

from argosy.deploy.linux import netns
from argosy.deploy.network.lan import Lan
from argosy.deploy.spec.layout import Layout, address_in_family, control_plane_ip, node_ip
from argosy.deploy.spec.topology import NetworkMember

PODS = {"IPv4": "10.244.{}.1", "IPv6": "fd00:10:244:{}::1"}


def test_nodes_are_assigned_to_subnets_round_robin() -> None:
    assert [node_ip(number, segments=3) for number in (1, 2, 3, 4)] == [
        *("10.77.3.1", "10.77.8.2", "10.77.9.3", "10.77.3.4")
    ]


@pytest.mark.root
@pytest.mark.parametrize("family", ["IPv4", "IPv6"])
def test_router_forwards_only_control_plane_traffic_to_pods(layout: Layout, family: str) -> None:
    nodes = {number: NetworkMember(f"node-{number}", node_ip(number, segments=2), True) for number in (1, 2, 3, 4)}
    lan = Lan(layout, pods=("10.244.0.0/16", "fd00:10:244::/56"), is_segmented=True, pod_bridges=False)
    lan.ensure_members([NetworkMember("cp-1", control_plane_ip(1)), *nodes.values()])
    for number, node in nodes.items():
        netns.run_ip_batch([f"addr add {PODS[family].format(number)} dev lo"], layout.netns_name(node.name))
        lan.set_pod_routes({PODS[family].format(number): address_in_family(node.ip, family)})

    def reaches(member: str, address: str, wait_s: int = 20) -> bool:
        ping = ["nsenter", f"--net={layout.netns_path(member)}", "busybox", "ping", "-c1", f"-W{wait_s}", address]
        try:
            return bool(netns.run_command(ping))
        except netns.CommandError:
            return False

    for one, neighbour in ((1, 3), (2, 4)):
        pod = PODS[family].format(neighbour)
        netns.run_ip_batch(
            [f"route add {pod} via {address_in_family(nodes[neighbour].ip, family)}"],
            layout.netns_name(f"node-{one}"),
        )
        assert reaches(f"node-{one}", pod) and reaches("cp-1", pod)
    assert reaches("node-1", address_in_family(nodes[2].ip, family))
    assert not reaches("node-1", PODS[family].format(2), wait_s=1)
