"""`python -m argosy.node_agent.proxy` runs kube-proxy, network policies and routes in a node's network namespace."""

from __future__ import annotations

import contextlib
import functools
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Final

import uvloop

from argosy import logs
from argosy.base.places import POD_BRIDGE
from argosy.daemon.api_calls import ApiCalls
from argosy.daemon.entry import Runs, client_of, together, until_signalled
from argosy.daemon.flags import parse
from argosy.events import EventRecorder
from argosy.host import real_host
from argosy.node_agent.network import cni
from argosy.node_agent.network.command import WRITERS, CommandError
from argosy.node_agent.network.health import NetworkHealth
from argosy.node_agent.network.host_ports import HostPorts
from argosy.node_agent.network.routes import NodeRoutes
from argosy.node_agent.network_policy.enforcer import Enforcer
from argosy.node_agent.network_policy.policy_table import PolicyTable
from argosy.node_agent.proxy import removed_rules
from argosy.node_agent.proxy.iptables import BothFamilies, Iptables
from argosy.node_agent.proxy.lb_announcer import LanAddresses
from argosy.node_agent.proxy.nftables import Nftables
from argosy.node_agent.proxy.proxy import Config, Proxy
from argosy.node_agent.proxy.proxy_status import ProxyStatus
from argosy.objects.load_balancer import FENCE_S
from argosy.pod_network.firewall.accept_rules import NODE, AcceptRules
from argosy.pod_network.firewall.guard import Guard
from argosy.pod_network.firewall.watch import RulesetWatch
from argosy.pod_network.fixed_tables import bridge_table, masquerade_tables
from argosy.pod_network.kernel import KernelError, show
from argosy.pod_network.pod_routes import PodRoutes

SYSCTLS: Final = {
    "net/ipv4/ip_forward": "1",
    "net/ipv4/conf/all/route_localnet": "1",
}
"""Sysctls for this network namespace. NodePorts on 127.0.0.1 need route_localnet, which `iptables_rules` guards."""
BE_LIBERAL: Final = Path("/proc/sys/net/netfilter/nf_conntrack_tcp_be_liberal")


Mode = Iptables | Nftables


def modes(config: Config) -> tuple[list[Mode], list[Mode]]:
    """Return the appliers of the chosen mode and of the other one. Raises SystemExit for an unknown mode."""
    iptables: list[Mode] = [Iptables(family) for family in config.families]
    nftables: list[Mode] = [Nftables(family) for family in config.families]
    if config.proxy_mode == "iptables":
        return iptables, nftables
    if config.proxy_mode == "nftables":
        return nftables, iptables
    if config.proxy_mode == "none":
        return [], []
    sys.exit(f"--proxy-mode={config.proxy_mode} is not supported: use iptables, nftables or none")


async def clear(others: list[Mode]) -> None:
    """Remove the other mode's rules, which would still handle traffic after a mode change."""
    for mode in others:
        try:
            await mode.remove()
        except CommandError as error:
            logs.get("node_agent.proxy").warning("cannot remove the other proxy mode's rules", error=error)


def set_sysctls() -> None:
    log = logs.get("node_agent.proxy")
    for name, value in SYSCTLS.items():
        path = Path("/proc/sys") / name
        try:
            if path.read_text().strip() != value:
                path.write_text(value)
        except OSError as error:
            log.warning("cannot set sysctl", name=name, error=error)


def is_liberal() -> bool:
    """Return whether conntrack is configured to accept out-of-window TCP packets."""
    try:
        return BE_LIBERAL.read_text().strip() != "0"
    except OSError:
        return False


def guard_of(config: Config) -> Guard:
    """Return the guard that restores this node's firewall accept rules and its bridge and masquerade tables.
    With a third-party CNI plugin, which brings its own tables, only the accept rules are guarded.
    """
    ports = [("tcp", int(port)) for port in config.pod_ports]
    accept = AcceptRules(NODE, config.cluster_cidr, ports, own_cni=config.cni != "none")
    if not accept.own_cni:
        return Guard(accept)
    tables = []
    with contextlib.suppress(KernelError):  # There is no bridge if the proxy was started by hand.
        ((bridge,),) = show("ip", f"link show {POD_BRIDGE}")
        tables.append(bridge_table(config.cluster_cidr, bridge["address"]))
    if config.service_cidr:
        tables += masquerade_tables(config.cluster_cidr, config.service_cidr)
    return Guard(accept, tables, config.node_ips)


async def main(config: Config) -> None:
    used, others = modes(config)
    await clear(others)
    if config.load_balancer_lease_s <= FENCE_S:
        sys.exit(f"--load-balancer-lease-s={config.load_balancer_lease_s} must be more than {FENCE_S}")
    if config.cni not in ("auto", "vxlan", "none"):
        sys.exit(f"--cni={config.cni} is not supported: use auto, vxlan or none")
    host, calls = real_host(), ApiCalls(real_host().clock)
    async with client_of(config, "kube-proxy", calls) as client:
        events = EventRecorder(client, host, "kube-proxy", node=config.node_name)
        node = {"apiVersion": "v1", "kind": "Node", "name": config.node_name, "uid": config.node_name}
        watch, guard = RulesetWatch(own_pids=WRITERS), guard_of(config)
        watch.subscribe(guard.notice)
        jobs: list[Runs] = [events, watch, guard]
        problems: list[Callable[[], list[str]]] = [lambda: guard.problems]
        if used:
            addresses = LanAddresses(config.node_ips[0])
            proxy = Proxy(config, host, client, BothFamilies(used), addresses=addresses, liberal=is_liberal())
            proxy.metrics.rule_counts = [mode.rule_counts for mode in used if isinstance(mode, Iptables)]
            status = ProxyStatus(config.proxy_mode, config.patience_s, host.clock, proxy.metrics, proxy.node, calls)
            jobs += [proxy, *status.servers(config.healthz_bind_address, config.metrics_bind_address)]
            watch.subscribe(functools.partial(removed_rules.notice, config.proxy_mode, proxy.damage))
            problems.append(lambda: proxy.problems)
            events.event(node, "Normal", "Starting", "Starting kube-proxy.")
        if config.cni != "none":
            routes = PodRoutes(config.node_ips, always_tunnel=config.cni == "vxlan")
            warn = functools.partial(events.event, node, "Warning", "FailedToCreateRoute")
            enforcer = Enforcer(config.node_name, host, client, PolicyTable())
            watch.subscribe(enforcer.notice)
            watch.subscribe(routes.notice)
            problems.append(lambda: enforcer.problems)
            for family in config.families:
                tool = "iptables" if family == "IPv4" else "ip6tables"
                host_ports = HostPorts(tool, lambda: set(cni.leases(config.cni_data_dir).values()))
                watch.subscribe(host_ports.notice)
                jobs.append(host_ports)
            if config.network_problem_file:
                jobs.append(NetworkHealth(config.network_problem_file, config.families, problems))
            jobs += [
                enforcer,
                NodeRoutes(config.node_name, host, client, routes, is_machine=config.own_machine, failed=warn),
            ]
        # These share a process because they need the same network namespace, API client and right to read Nodes.
        await until_signalled(together(*jobs))


if __name__ == "__main__":
    flags = parse(Config, "argosy.node_agent.proxy", "Run a node's Service proxy (kube-proxy).")
    logs.setup(flags.log_level, flags.log_file)
    set_sysctls()
    uvloop.run(main(flags))
