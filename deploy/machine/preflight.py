"""Rejects a start that cannot work before anything is changed, using `checks` and the cluster's configuration."""

from __future__ import annotations

import os
import socket
from collections.abc import Collection
from typing import Final

from argosy.base.errors import UserError
from argosy.base.ip_families import IPV6
from argosy.base.places import POD_BRIDGE, STATE_ROOT
from argosy.deploy.linux import netns
from argosy.deploy.machine.checks import all as checks
from argosy.deploy.machine.checks import disk
from argosy.deploy.machine.checks.disk import LEAST_FREE_BYTES as LEAST_FREE_BYTES
from argosy.deploy.machine.checks.disk import file_system as file_system
from argosy.deploy.machine.checks.ports import port_is_free as port_is_free
from argosy.deploy.machine.checks.result import Plan, Result, Status
from argosy.deploy.network import machine_firewall, machine_network, pod_bridge, segments
from argosy.deploy.spec.cluster import ClusterConfig
from argosy.deploy.spec.layout import AGENT_PORT
from argosy.deploy.spec.topology import MACHINE_DNS_PORT, Surroundings, on_machine

PORTS_TRIED: Final = 100
_ROOT: Final = (
    "a cluster needs root (namespaces, mounts, cgroups): run it with sudo, or run only the API with `argosy up "
    "--api-only`"
)


class NotReady(UserError):
    """This machine lacks something. Each line of the message says what, and how to fix it."""


def check(*, uplink: bool) -> None:
    """Check that the host can run nodes. Raises NotReady if not."""
    _check(Plan(uplink=uplink, is_start=True))
    try:
        pod_bridge.check()
    except netns.CommandError as error:
        raise NotReady(str(error)) from None


def check_tunnel(config: ClusterConfig) -> None:
    """Raise NotReady if the configuration needs a VXLAN tunnel and the kernel has none."""
    if config.cni == "vxlan" or (config.has_own_cni and config.segments > 1):
        try:
            segments.check_tunnel()
        except netns.CommandError as error:
            raise NotReady(str(error)) from None


def check_server() -> None:
    """Check that the host can run a control plane without nodes. Raises NotReady if not."""
    _check(Plan(nodes=False, is_start=True))


def check_firewall(config: ClusterConfig, *, is_ignored: bool = False) -> None:
    """Check that the firewall lets a new control plane or node work. Raises NotReady with the commands to run."""
    problem = machine_firewall.problem(config)
    if problem and not is_ignored:
        raise NotReady(f"{problem}\nThen run this command again, or add --ignore-firewall to start anyway.")
    if problem:
        print(f"Note: {problem}")


def check_families(config: ClusterConfig) -> None:
    """Raise NotReady if the cluster uses IPv6 and the kernel lacks it."""
    if IPV6 in config.families and not machine_network.has_ipv6():
        raise NotReady("this kernel has no IPv6 (ipv6.disable=1 switches it off): use --ip-family ipv4")


def check_root() -> None:
    """Raise NotReady unless running as root."""
    if os.geteuid() != 0:
        raise NotReady(_ROOT)


def examine() -> list[tuple[str, Result]]:
    """Return the results of every host check, each with the name of its check."""
    return list(checks.run(Plan(uplink=has_default_route())))


def _check(plan: Plan) -> None:
    """Print the warnings. Raises NotReady with the problems."""
    problems = [] if os.geteuid() == 0 else [_ROOT]
    for _, result in checks.run(plan):
        if result.status is Status.PROBLEM:
            problems.append(str(result))
        elif result.status is Status.WARNING:
            print(f"Note: {result}.")
    if problems:
        raise NotReady("\n".join(problems))


def check_server_ports(config: ClusterConfig) -> None:
    """Raise NotReady if a port that a control plane needs on the host's network is in use."""
    topology = on_machine(config, Surroundings())
    wanted = [(item.ip, item.port, "the API") for item in topology.sockets.values()]
    wanted += [(item.ip, item.grpc_port, "the API's gRPC") for item in topology.control]
    wanted += [(item.ip, port, item.name) for item in topology.stores for port in (item.client_port, item.peer_port)]
    wanted += [(config.address, MACHINE_DNS_PORT, "DNS")]
    problems = [f"port {port} on {ip} ({what})" for ip, port, what in wanted if not port_is_free(port, ip)]
    if not port_is_free(MACHINE_DNS_PORT, config.address, socket.SOCK_DGRAM):
        problems.append(f"port {MACHINE_DNS_PORT}/udp on {config.address} (DNS)")
    if problems:
        raise NotReady(f"in use on this machine: {', '.join(problems)}; use --port to change the API's ports")


def check_store_ports(config: ClusterConfig) -> None:
    """Raise NotReady unless etcd's ports are free on the host's address, to which it moves from loopback."""
    for item in on_machine(config, Surroundings()).stores:
        for port in (item.client_port, item.peer_port):
            if not port_is_free(port, item.ip):
                raise NotReady(
                    f"port {port} on {item.ip} is in use, and etcd needs it when there are several control planes"
                )


def check_node_network(ip: str) -> None:
    """Raise NotReady if the host's network is already used by a node of another cluster."""
    if any(name == POD_BRIDGE for _, name in socket.if_nameindex()):
        raise NotReady(f"this machine has a network device {POD_BRIDGE}: it is, or was, a node of another cluster")
    if not port_is_free(AGENT_PORT, ip):
        raise NotReady(f"port {AGENT_PORT} on {ip} is in use: this machine is a node of another cluster")


def choose_port(asked: int, default: int, excluded: Collection[int] = ()) -> int:
    """Return the requested port, or else the first free one from `default`. Raises NotReady if it is taken.

    `excluded` holds the ports of other clusters.
    """
    if asked in excluded:
        raise NotReady(f"port {asked} on 127.0.0.1 is another cluster's; choose another with --port, or leave it out")
    if asked:
        if not port_is_free(asked):
            raise NotReady(f"port {asked} on 127.0.0.1 is in use; choose another with --port, or leave it out")
        return asked
    for port in range(default, default + PORTS_TRIED):
        if port not in excluded and port_is_free(port):
            return port
    raise NotReady(f"no port from {default} to {default + PORTS_TRIED - 1} is free; choose one with --port")


def check_file_system(config: ClusterConfig) -> None:
    """Raise NotReady if nodes without their own disk would put pods' overlays on another overlay."""
    if any(not node.disk_bytes for node in config.nodes) and file_system(STATE_ROOT) == "overlay":
        raise NotReady(str(disk.OVERLAY))


def has_default_route() -> bool:
    """Return whether this machine has a default route, without which an uplink is useless."""
    try:
        with open("/proc/net/route", encoding="ascii") as file:
            return any(line.split()[1] == "00000000" for line in file.readlines()[1:])
    except OSError:
        return False
