"""Test which route is planned to each node's pods."""

from ipaddress import ip_address, ip_network

from argosy._kube.objects.types import JsonObject
from argosy._servers.pod_network.plan import peer_from_node, plan_routes


def node(ip: str, *cidrs: str) -> JsonObject:
    addresses = [{"type": "ExternalIP", "address": "192.0.2.1"}, {"type": "InternalIP", "address": ip}]
    return {"spec": {"podCIDRs": list(cidrs)}, "status": {"addresses": addresses}}


def test_incomplete_or_malformed_nodes_do_not_affect_other_routes() -> None:
    nodes = [
        node("10.77.3.1", "10.244.0.0/24"),
        node("10.77.3.2", "10.244.1.0/24"),
        node("10.77.8.3", "10.244.3.0/24"),
        node("10.77.3.4"),
        node("10.77.3.5", "nonsense", "0.0.0.0/0", "fd00::%x\nlink del eth0/64"),
        node("fe80::1%x\nlink del eth0", "fd00::/64"),
        {"spec": {"podCIDR": "10.244.9.0/24"}},
    ]
    found = plan_routes(
        [ip_address("10.77.3.1")], map(peer_from_node, nodes), ip_network("10.77.3.0/24").__contains__
    )
    assert found.direct == {ip_network("10.244.1.0/24"): ip_address("10.77.3.2")}
    assert found.tunnelled == {ip_network("10.244.3.0/24"): ip_address("10.77.8.3")}
    assert found.tunnel_endpoints == {ip_address("10.77.8.3"): ip_address("10.77.8.3")}
