"""Test which ports a container relays, and that the relays follow changes."""

import json
import socket

import pytest

from argosy.deploy.container import ports
from argosy.deploy.linux import netns
from argosy.deploy.spec.cluster import ClusterConfig
from argosy.deploy.spec.port_mapping import parse_port_mapping


def test_only_ports_on_the_loopback_need_a_relay() -> None:
    mappings = tuple(map(parse_port_mapping, ("53:30053/udp", "0.0.0.0:81:30081")))
    config = ClusterConfig("a", port=6443, ingress_port=8080, local_registry_port=5001, port_mappings=mappings)
    assert ports.list_loopback_ports(config) == {(6443, "TCP"), (8080, "TCP"), (5001, "TCP"), (53, "UDP")}


def device(name: str, kind: str = "", address: str = "", *, is_up: bool = True, **more: object) -> dict:
    """Return a device as `ip -json -details address` prints it."""
    addresses = [{"local": address, "scope": "global"}] if address else []
    info = {"linkinfo": {"info_kind": kind, "info_data": {"type": more.pop("mode", "")}}} if kind else {}
    return {"ifname": name, "flags": ["UP"] * is_up, "addr_info": addresses, **info, **more}


ADDRESS = "192.0.2.2"
VETH = device("eth0", "veth", ADDRESS, link_netnsid=0)
NETWORKS = {
    "bridge network": ([VETH, device("sit0", "sit", is_up=False)], [ADDRESS]),
    "pasta": ([device("enp1s0", "tun", ADDRESS, mode="tap")], [ADDRESS]),
    "restarted pod": ([VETH, device("argosy-argosy", "veth", "10.77.0.2", link_netnsid=1)], [ADDRESS]),
    "host without a bridge": ([device("eth0", address=ADDRESS)], []),
    "host with a VPN": ([device("wlan0", is_up=False), device("tap0", "tun", ADDRESS, mode="tap")], []),
    "host that is a container": ([VETH, device("podman0", "bridge", is_up=False)], []),
    "host of other containers": ([VETH, device("cali12ab", "veth", link_netnsid=1)], []),
    "macvlan": ([device("eth0", "macvlan", ADDRESS, link_netnsid=0)], []),
}


@pytest.mark.parametrize("network", NETWORKS)
def test_only_a_containers_own_network_gets_relays(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], network: str
) -> None:
    devices, addresses = NETWORKS[network]
    loopback = {"ifname": "lo", "flags": ["LOOPBACK", "UP"], "addr_info": [{"local": "127.0.0.1", "scope": "host"}]}
    monkeypatch.setattr(netns, "run_command", lambda _: json.dumps([loopback, *devices]))
    assert ports.list_addresses() == addresses
    assert ("ports stay on 127.0.0.1" in capsys.readouterr().out) == (not addresses)


def test_a_port_is_relayed_until_it_is_no_longer_published() -> None:
    relays = ports.PortRelays(["127.0.0.2"])
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(120)
        port = server.getsockname()[1]
        try:
            relays.sync({(port, "TCP")})
            with socket.create_connection(("127.0.0.2", port)) as client, server.accept()[0] as accepted:
                client.sendall(b"x")
                assert accepted.recv(1) == b"x"
        finally:
            relays.sync(set())
        with pytest.raises(ConnectionRefusedError):
            socket.create_connection(("127.0.0.2", port))
