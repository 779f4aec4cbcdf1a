"""`python -m argosy.node_agent.proxy` runs kube-proxy, network policies and routes in a node's network namespace."""

import contextlib
import functools
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Final

from argosy._base import logs
from argosy._base.host import real_host
from argosy._base.well_known import POD_BRIDGE
from argosy._kube.objects.load_balancer import FENCING_MARGIN_S
from argosy._sdk.controllers.event_series import EventSeriesRecorder
from argosy._servers.daemon import event_loop
from argosy._servers.daemon.api_calls import ApiCallMetrics
from argosy._servers.daemon.entry import Runnable, build_client, run_together, run_until_signal
from argosy._servers.daemon.flags import parse
from argosy._servers.pod_network import ipvs, tunnel
from argosy._servers.pod_network.firewall.accept_rules import NODE_CHAIN_OWNER, AcceptRules
from argosy._servers.pod_network.firewall.guard import FirewallGuard
from argosy._servers.pod_network.firewall.watch import RulesetWatch
from argosy._servers.pod_network.fixed_tables import bridge_table, masquerade_tables, metadata_table
from argosy._servers.pod_network.kernel import KernelError, query_json
from argosy._servers.pod_network.pod_routes import PodRoutes
from argosy.node_agent.network import cni
from argosy.node_agent.network.command import RECENT_WRITER_PIDS, CommandError
from argosy.node_agent.network.health import NetworkProblemReporter
from argosy.node_agent.network.host_ports import HostPortRestorer
from argosy.node_agent.network.routes import NodeRoutes
from argosy.node_agent.network_policy.enforcer import PolicyEnforcer
from argosy.node_agent.network_policy.policy_table import PolicyTable
from argosy.node_agent.proxy import removed_rules, replacement
from argosy.node_agent.proxy.iptables import DualStackApplier, IptablesApplier
from argosy.node_agent.proxy.ipvs.applier import IpvsApplier
from argosy.node_agent.proxy.lb_announcer import LoadBalancerAddressManager
from argosy.node_agent.proxy.nftables import NftablesApplier
from argosy.node_agent.proxy.proxy import Config, ServiceProxy
from argosy.node_agent.proxy.proxy_status import ProxyStatusEndpoints

REQUIRED_SYSCTLS: Final = {
    "net/ipv4/ip_forward": "1",
    "net/ipv4/conf/all/route_localnet": "1",
    "net/netfilter/nf_conntrack_tcp_timeout_close_wait": "3600",
    "net/netfilter/nf_conntrack_tcp_timeout_established": "86400",
}
"""Sysctls for this network namespace. NodePorts on 127.0.0.1 need route_localnet, which `iptables_rules` guards.

The timeouts are kube-proxy's. With the kernel's, a half-closed connection would lose its reply after a minute.
"""
OWNS_RULES_PATH: Final = Path("/run/argosy/owns-service-rules")
"""Exists while the node's Service rules are this proxy's and not those of a user's kube-proxy."""
TCP_BE_LIBERAL_PATH: Final = Path("/proc/sys/net/netfilter/nf_conntrack_tcp_be_liberal")


RuleBackend = IptablesApplier | NftablesApplier


def select_backends(config: Config) -> tuple[list[RuleBackend], list[RuleBackend]]:
    """Return the rule writers for the configured proxy mode, and those whose rules must be removed.

    There is one writer per IP family, and both lists are empty in mode `none`. Raises SystemExit for an unknown mode.
    """
    iptables: list[RuleBackend] = [IptablesApplier(family) for family in config.families]
    nftables: list[RuleBackend] = [NftablesApplier(family) for family in config.families]
    former: list[RuleBackend] = [IpvsApplier()] if tunnel.has_link(ipvs.DEVICE) else []
    if config.proxy_mode == "ipvs":  # It replaces the table of the nftables mode with its own.
        return [IpvsApplier(family, scheduler=config.ipvs_scheduler) for family in config.families], iptables
    if config.proxy_mode == "iptables":
        return iptables, nftables + former
    if config.proxy_mode == "nftables":
        return nftables, iptables + former
    if config.proxy_mode == "none":
        return [], []
    sys.exit(f"--proxy-mode={config.proxy_mode} is not supported: use iptables, nftables, ipvs or none")


async def remove_other_mode_rules(others: list[RuleBackend]) -> None:
    """Remove the rules of the proxy modes that are not in use, which would still handle traffic after a change."""
    for mode in others:
        try:
            await mode.remove()
        except CommandError as error:
            logs.get("node_agent.proxy").warning("cannot remove the other proxy mode's rules", error=error)


def set_sysctls() -> None:
    """Set the sysctls that the Service proxy needs (`REQUIRED_SYSCTLS`). A failure is only logged."""
    log = logs.get("node_agent.proxy")
    for name, value in REQUIRED_SYSCTLS.items():
        path = Path("/proc/sys") / name
        try:
            if path.read_text().strip() != value:
                path.write_text(value)
        except OSError as error:
            log.warning("cannot set sysctl", name=name, error=error)


def is_conntrack_liberal() -> bool:
    """Return whether conntrack is configured to accept out-of-window TCP packets."""
    try:
        return TCP_BE_LIBERAL_PATH.read_text().strip() != "0"
    except OSError:
        return False


def build_firewall_guard(config: Config) -> FirewallGuard:
    """Return the guard that restores this node's firewall accept rules and its fixed tables.

    A third-party CNI plugin brings its own bridge and masquerade tables.
    """
    ports = [("tcp", int(port)) for port in config.pod_ports]
    accept = AcceptRules(
        NODE_CHAIN_OWNER,
        config.cluster_cidr,
        ports,
        uses_builtin_cni=config.cni != "none",
        uses_ipvs=config.proxy_mode == "ipvs",
    )
    tables = [metadata_table()] if config.block_metadata else []
    if not accept.uses_builtin_cni:
        return FirewallGuard(accept, tables)
    with contextlib.suppress(KernelError):  # There is no bridge if the proxy was started by hand.
        ((bridge,),) = query_json("ip", f"link show {POD_BRIDGE}")
        tables.append(bridge_table(config.cluster_cidr, bridge["address"]))
    if config.service_cidr:
        tables += masquerade_tables(config.cluster_cidr, config.service_cidr)
    return FirewallGuard(accept, tables, config.node_ips)


async def step_aside(config: Config, active: Config) -> None:
    """Remove what the parts of `config` that are off in `active` have set up, or restore the pod network."""
    if config.components_file and config.proxy_mode != "none":
        # A user's kube-proxy has chains of the same names, so they are removed only once.
        if active.proxy_mode != "none":
            OWNS_RULES_PATH.touch()
        elif OWNS_RULES_PATH.exists():
            await remove_other_mode_rules(select_backends(config)[0])
            OWNS_RULES_PATH.unlink()
    if config.components_file and config.cni != "none":
        await replacement.set_pod_network(config, is_enabled=active.cni != "none")
    if config.cni != "none" and not active.network_policy:
        try:
            await PolicyTable().remove()
        except CommandError as error:
            logs.get("node_agent.proxy").warning("cannot remove the NetworkPolicy rules", error=error)


async def main(config: Config) -> None:
    """Run the node's Service proxy and related network tasks, except those that a user has replaced."""
    select_backends(config)
    if config.load_balancer_lease_s <= FENCING_MARGIN_S:
        sys.exit(f"--load-balancer-lease-s={config.load_balancer_lease_s} must be more than {FENCING_MARGIN_S}")
    if config.cni not in ("auto", "vxlan", "none"):
        sys.exit(f"--cni={config.cni} is not supported: use auto, vxlan or none")

    async def restart(active: Config) -> None:
        await step_aside(config, active)
        await serve(active)

    await run_until_signal(replacement.run_active_parts(config, restart))


async def serve(config: Config) -> None:
    """Run the network tasks until cancelled, after removing the rules that other proxy modes left behind."""
    used, others = select_backends(config)
    await remove_other_mode_rules(others)
    logs.get("node_agent.proxy").info("starting", mode=config.proxy_mode, cni=config.cni)
    host, calls = real_host(), ApiCallMetrics(real_host().clock)
    async with build_client(config, "kube-proxy", calls) as client:
        events = EventSeriesRecorder(client, host, "kube-proxy", node=config.node_name)
        node = {"apiVersion": "v1", "kind": "Node", "name": config.node_name, "uid": config.node_name}
        watch, guard = RulesetWatch(own_pids=RECENT_WRITER_PIDS), build_firewall_guard(config)
        watch.subscribe(guard.handle_rule_change)
        jobs: list[Runnable] = [events, watch, guard]
        problems: list[Callable[[], list[str]]] = [lambda: guard.problems]
        if used:
            addresses = LoadBalancerAddressManager(config.node_ips[0])
            proxy = ServiceProxy(
                config, host, client, DualStackApplier(used), addresses=addresses, liberal=is_conntrack_liberal()
            )
            proxy.metrics.rule_counts = [mode.rule_counts for mode in used if isinstance(mode, IptablesApplier)]
            status = ProxyStatusEndpoints(
                config.proxy_mode, config.health_timeout_s, host.clock, proxy.metrics, proxy.node, calls, config
            )
            jobs += [proxy, *status.build_servers(config.healthz_bind_address, config.metrics_bind_address)]
            watch.subscribe(functools.partial(removed_rules.report_rule_loss, config.proxy_mode, proxy.rule_loss))
            problems.append(lambda: proxy.problems)
            events.record(node, "Normal", "Starting", "StartKubeProxy", "")
        if config.cni != "none":
            routes = PodRoutes(config.node_ips, always_tunnel=config.cni == "vxlan")
            warn = functools.partial(events.event, node, "Warning", "FailedToCreateRoute")
            if config.network_policy:
                table = PolicyTable(uses_ipvs=config.proxy_mode == "ipvs")
                enforcer = PolicyEnforcer(config.node_name, host, client, table)
                watch.subscribe(enforcer.on_ruleset_change)
                problems.append(lambda: enforcer.problems)
                jobs.append(enforcer)
            watch.subscribe(routes.handle_rule_change)
            for family in config.families:
                tool = "iptables" if family == "IPv4" else "ip6tables"
                host_ports = HostPortRestorer(tool, lambda: set(cni.read_ip_leases(config.cni_data_dir).values()))
                watch.subscribe(host_ports.on_ruleset_change)
                jobs.append(host_ports)
            if config.network_problem_file:
                jobs.append(NetworkProblemReporter(config.network_problem_file, config.families, problems))
            jobs.append(
                NodeRoutes(config.node_name, host, client, routes, is_machine=config.own_machine, on_failure=warn)
            )
        # These share a process because they need the same network namespace, API client and right to read Nodes.
        await run_together(*jobs)


if __name__ == "__main__":
    flags = parse(Config, "argosy.node_agent.proxy", "Run a node's Service proxy (kube-proxy).")
    logs.setup(flags.log_level, flags.log_file)
    set_sysctls()
    event_loop.run(main(flags))
