"""A node's kube-proxy: watches Services and EndpointSlices and keeps the kernel's rules in sync.

Changes are batched during a sync and for at least `min_sync_period_s` after it, so a burst costs few syncs, and only
the changed Services are rewritten. Runs as `python -m argosy.node_agent.proxy`.

Traffic to an unused cluster IP or port stops at the node, because it could otherwise reach an outside machine with
that address. On a real machine, `argosy.deploy.network.machine_network` ensures this even before the proxy starts.
Node ports on loopback need `route_localnet=1`, so the proxy adds kube-proxy's rule against martian localhost traffic.
"""

import asyncio
import contextlib
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import Final

from argosy._base import logs
from argosy._base.host import Host
from argosy._base.ip_families import IpFamily, first_in_family
from argosy._base.well_known import HEADLESS_LABEL, ZONE_LABEL
from argosy._kube.objects import meta
from argosy._kube.objects.endpoint_slice import SERVICE_NAME_LABEL, service_key
from argosy._kube.objects.types import JsonObject
from argosy._sdk.client import Client
from argosy._sdk.controllers.informer import Informer
from argosy._servers.daemon.flags import option
from argosy._servers.pod_network import ipvs
from argosy._servers.pod_network.firewall.guard import restore_failure_message
from argosy.node_agent.network.command import CommandError
from argosy.node_agent.network.repair import REPORT_AFTER_BACKOFF_S, RuleLossDetector
from argosy.node_agent.proxy import conntrack, service_ports
from argosy.node_agent.proxy.conntrack import ConntrackCleaner, DeleteArgs
from argosy.node_agent.proxy.iptables import RuleApplier
from argosy.node_agent.proxy.lb_announcer import LoadBalancerAddressManager, LoadBalancerAnnouncer, NodeLease
from argosy.node_agent.proxy.proxy_metrics import ProxyMetrics
from argosy.node_agent.proxy.service_health import ServiceHealthServer
from argosy.node_agent.proxy.service_ports import ProxyNodeInfo, ServicePort

log = logs.get("node_agent.proxy.proxy")

BATCH_DELAY_S: Final = 0.01
"""The delay that batches simultaneous changes into one write."""
SERVICE_CIDR_WAIT_S: Final = 1.0
"""How long the first sync waits for ServiceCIDRs, which an older API server may refuse to list."""
RETRY_MIN_S: Final = 0.5
RETRY_MAX_S: Final = 30.0
IP_FAMILIES: Final[tuple[IpFamily, ...]] = ("IPv4", "IPv6")
LARGE_CLUSTER_ENDPOINTS: Final = 1000
"""Above this many endpoints, periodic full syncs are skipped because they delay changes too long."""
SERVICE_INDEX: Final = "service"


@dataclass(frozen=True)
class Config:
    """Flags of the service proxy."""

    node_name: str = option(help="name of this node's Node object")
    node_ip: str = option(help="addresses of this node, one for each IP family, comma-separated")
    api_servers: tuple[str, ...] = option(help="gRPC addresses of API servers, host:port or unix:PATH")
    ca: str = option("", help="PEM file of the cluster CA")
    certificate: str = option("", help="PEM file of this client's certificate", needs=("ca", "key"))
    key: str = option("", help="PEM file of the key for --certificate", needs=("ca", "certificate"))
    cluster_cidr: tuple[str, ...] = option(
        (), help="pod CIDRs, one per IP family; other traffic to Service IPs is masqueraded"
    )
    proxy_mode: str = option(
        "iptables", help="iptables, nftables or ipvs; none: Services are left to another program"
    )
    ipvs_scheduler: str = option(
        "rr", help=f"how IPVS chooses an endpoint: {', '.join(ipvs.SCHEDULERS)}", read=ipvs.parse_scheduler
    )
    cni: str = option(
        "auto", help="auto: tunnel to other subnets; vxlan: tunnel to all nodes; none: no routes or network policies"
    )
    network_policy: bool = option(True, help="enforce NetworkPolicies")
    components_file: str = option("", help="file that says if a user has replaced kube-proxy or kindnet; empty: none")
    cni_conf_dir: str = option("/etc/cni/net.d", help="where the kubelet writes the CNI configuration")
    own_machine: bool = option(False, help="the node and the control planes are separate machines")
    block_metadata: bool = option(False, help="restore the table that keeps pods from the cloud's metadata service")
    service_cidr: tuple[str, ...] = option(
        (), help="Service CIDRs, one per IP family, for a machine's masquerade table"
    )
    pod_ports: tuple[str, ...] = option((), help="TCP ports of the node that its pods may reach through its firewall")
    cni_data_dir: str = option("/run/cni/networks", help="where the kubelet keeps pods' address leases")
    network_problem_file: str = option(
        "", help="file that reports to the kubelet why pods have no network; empty: none"
    )
    nodeport_addresses: tuple[str, ...] = option(
        (), help="CIDRs of the addresses that serve node ports, or `primary` for --node-ip; empty: all"
    )
    min_sync_period_s: float = option(1.0, help="minimum seconds between syncs")
    sync_period_s: float = option(30.0, help="seconds between periodic checks of the rules")
    full_sync_period_s: float = option(3600.0, help="seconds between full rewrites of the rules in a small cluster")
    foreign_cidrs: tuple[str, ...] = option((), help="CIDRs whose load balancer addresses belong to another cluster")
    load_balancer_lease_s: int = option(
        9, help="seconds without a renewal before other nodes take over this node's load balancer addresses"
    )
    healthz_bind_address: str = option("0.0.0.0:10256", help="address for /healthz and /livez; empty: disabled")
    metrics_bind_address: str = option(
        "127.0.0.1:10249", help="address for /metrics and /proxyMode, without TLS; empty: disabled"
    )
    log_level: str = option("info", help="debug, info, warning or error")
    log_file: str = option("", help="write the log to this file instead of stderr")

    @property
    def node_ips(self) -> tuple[str, ...]:
        """The node's IP addresses, split from the comma-separated `node_ip` setting."""
        return tuple(filter(None, self.node_ip.split(",")))

    @property
    def families(self) -> tuple[IpFamily, ...]:
        """The IP families for which rules are written."""
        known = (*self.cluster_cidr, *self.node_ips)
        return tuple(family for family in IP_FAMILIES if first_in_family(known, family))

    @property
    def health_timeout_s(self) -> float:
        """The seconds that a Service change may wait to reach the kernel's rules before the proxy counts as
        unhealthy.
        """
        return 2 * self.sync_period_s


class ServiceProxy:
    """One node's service proxy, which runs until `run` is cancelled."""

    def __init__(
        self,
        config: Config,
        host: Host,
        client: Client,
        applier: RuleApplier,
        *,
        tracker: ConntrackCleaner | None = None,
        health: ServiceHealthServer | None = None,
        addresses: LoadBalancerAddressManager | None = None,
        liberal: bool = False,
    ) -> None:
        """Create the node's Service proxy, which writes its rules to the kernel through `applier`.

        Without `addresses`, this node announces no load balancer addresses. Set `liberal` if conntrack is configured
        to accept out-of-window TCP packets.
        """
        self._config = config
        self._host = host
        self._applier = applier
        self._conntrack = tracker or ConntrackCleaner()
        self._health = health or ServiceHealthServer()
        slim = meta.without_managed_fields
        self._services = Informer(client.services, host, transform=slim)
        self._slices = Informer(
            client.endpointslices,
            host,
            labels=f"{SERVICE_NAME_LABEL},!{HEADLESS_LABEL}",
            indexes={SERVICE_INDEX: lambda obj: (service_key(obj),)},
            transform=slim,
        )
        self._nodes = Informer(client.nodes, host, fields=f"metadata.name={config.node_name}", transform=slim)
        self._service_cidrs = Informer(client.servicecidrs, host, transform=slim)
        self._node = ProxyNodeInfo(
            config.node_name,
            config.cluster_cidr,
            addresses=config.node_ips,
            node_port_cidrs=service_ports.node_port_cidrs(config.nodeport_addresses, config.node_ips),
            drops_invalid=not liberal,
        )
        self._dirty: dict[str, None] = {}
        """Services that changed since the last sync began."""
        self._needs_full_sync = True
        """Whether a full sync is needed: at first, after a failure, and when the node's facts change."""
        self._wake = asyncio.Event()
        self._ports: dict[str, tuple[ServicePort, ...]] = {}
        """The ports in the kernel by Service. Updated only after a successful write."""
        self._balancer = None
        if addresses is not None:
            self._balancer = LoadBalancerAnnouncer(
                NodeLease(config.node_name, config.load_balancer_lease_s, config.foreign_cidrs),
                *(host, client, self._services, self._nodes, addresses),
            )
        self.metrics = ProxyMetrics(host.clock, config.families)
        self._health.is_proxy_healthy = lambda: self.metrics.is_up_to_date(config.health_timeout_s)
        self.rule_loss = RuleLossDetector()
        self.problems: list[str] = []
        """Why the rules cannot be written, once that has failed repeatedly."""
        self.sync_count = 0
        """The number of successful syncs, for tests and logs."""

    async def run(self) -> None:
        """Watch Services and EndpointSlices, and keep the kernel's proxy rules in line with them until cancelled."""
        for informer, handler in ((self._services, meta.key), (self._slices, service_key)):
            self._watch(informer, handler)
        changed = self.metrics.record_slice_change
        self._slices.add_handler(added=changed, updated=lambda _, new: changed(new))
        self._nodes.add_handler(added=self._on_node, updated=lambda _, new: self._on_node(new))
        self._service_cidrs.add_handler(
            added=self._on_service_cidr,
            updated=lambda _, new: self._on_service_cidr(new),
            deleted=self._on_service_cidr,
        )
        async with asyncio.TaskGroup() as group:
            for informer in (self._services, self._slices, self._nodes, self._service_cidrs):
                group.create_task(informer.run())
            group.create_task(self._verify_rules())
            if self._balancer is not None:
                group.create_task(self._balancer.run())
            try:
                await self._services.wait_synced()
                await self._slices.wait_synced()
                await self._nodes.wait_synced()
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(SERVICE_CIDR_WAIT_S):
                        await self._service_cidrs.wait_synced()
                await self._loop()
            finally:
                await self._health.close()

    def _watch(self, informer: Informer, key_of: Callable[[JsonObject], str]) -> None:
        def touch(obj: JsonObject) -> None:
            self._touch(key_of(obj))

        def touch_both(old: JsonObject, new: JsonObject) -> None:
            touch(old)
            touch(new)

        informer.add_handler(added=touch, updated=touch_both, deleted=touch)

    def _touch(self, key: str) -> None:
        if key:
            self._dirty[key] = None
            self.metrics.record_pending_change()
            self._wake.set()

    def _on_node(self, node: JsonObject) -> None:
        zone = meta.labels(node).get(ZONE_LABEL, "")
        spec = meta.spec(node)
        cidrs = tuple(
            str(cidr) for cidr in spec.get("podCIDRs") or ([spec["podCIDR"]] if spec.get("podCIDR") else ())
        )
        self._set_facts(replace(self._node, zone=zone, pod_cidrs=cidrs))

    def _on_service_cidr(self, _changed: JsonObject) -> None:
        ranges = sorted({cidr for item in self._service_cidrs.list() for cidr in meta.spec(item).get("cidrs") or ()})
        self._set_facts(replace(self._node, service_cidrs=tuple(ranges)))

    def _set_facts(self, facts: ProxyNodeInfo) -> None:
        if facts != self._node:
            self._node = facts
            self._request_full_sync()

    def _request_full_sync(self) -> None:
        self._needs_full_sync = True
        self.metrics.record_pending_change()
        self._wake.set()

    async def _verify_rules(self) -> None:
        """Request a rewrite of all Service proxy rules whenever another program has removed some, until cancelled.

        Unless the cluster is large, a rewrite is also requested every `full_sync_period_s`. Each check also retries
        the health check ports that could not be opened.
        """
        last = self._host.clock.monotonic()
        while True:
            is_damaged = await self.rule_loss.wait(self._config.sync_period_s, self._is_intact)
            now = self._host.clock.monotonic()
            due = now - last >= self._config.full_sync_period_s and not self._is_large()
            if due or is_damaged:
                log.info("rewriting all rules", reason="period" if due else "rules were removed by another program")
                last = now
                self._request_full_sync()
            await self._health.retry_failed_ports()

    async def _is_intact(self) -> bool:
        return not self.sync_count or await self._applier.is_intact()

    def _is_large(self) -> bool:
        return (
            sum(len(port.cluster_endpoints) for ports in self._ports.values() for port in ports)
            > LARGE_CLUSTER_ENDPOINTS
        )

    async def _loop(self) -> None:
        pause_s = RETRY_MIN_S
        self._wake.set()
        while True:
            await self._wake.wait()
            await asyncio.sleep(BATCH_DELAY_S)
            self._wake.clear()
            if not (self._needs_full_sync or self._dirty):
                continue
            try:
                await self._sync()
            except CommandError as error:
                log.error("cannot write Service rules, retrying", error=error, backoff_s=pause_s)
                if pause_s >= REPORT_AFTER_BACKOFF_S:
                    self.problems = [restore_failure_message("the rules of Services", error)]
                self._request_full_sync()
                await asyncio.sleep(pause_s)
                pause_s = min(RETRY_MAX_S, pause_s * 2)
            else:
                pause_s, self.problems = RETRY_MIN_S, []
                await asyncio.sleep(self._config.min_sync_period_s)

    async def _sync(self) -> None:
        begun = self.metrics.start_sync()
        everything, self._needs_full_sync = self._needs_full_sync, False
        dirty, self._dirty = self._dirty, {}
        keys = self._services.keys() if everything else list(dirty)
        wanted = {key: self._resolve(key) for key in keys}
        ports_of = self._ports
        if everything:
            await self._applier.sync_all(wanted, self._node)
            touched = {**ports_of, **wanted}
        else:
            touched = {key: ports for key, ports in wanted.items() if ports != ports_of.get(key, ())}
            if touched:
                await self._applier.sync(touched, self._node)
        stale: list[DeleteArgs] = []
        for key in touched:
            ports = wanted.get(key, ())
            stale += conntrack.find_stale_entries(ports_of.get(key, ()), ports)
            if ports:
                ports_of[key] = ports
            else:
                ports_of.pop(key, None)
        self.sync_count += 1
        self.metrics.finish_sync(begun, is_caught_up=not (self._needs_full_sync or self._dirty))
        log.debug("rules written", everything=everything, services=len(touched))
        if stale:
            await self._conntrack.delete_entries(stale)
        for key in touched:
            await self._check_health(key, ports_of.get(key, ()))

    def node(self) -> JsonObject | None:
        """Return this Node, or None until it is known."""
        return self._nodes.get(self._config.node_name)

    def _resolve(self, key: str) -> tuple[ServicePort, ...]:
        """Return a Service's ports. A malformed Service is logged and skipped, so that it cannot block the others."""
        service = self._services.get(key)
        if service is None:
            return ()
        slices = self._slices.by_index(SERVICE_INDEX, key)
        result: list[ServicePort] = []
        for family in IP_FAMILIES:
            try:
                result += service_ports.service_ports(service, slices, self._node, family)
            except KeyError, TypeError, ValueError, AttributeError:
                log.exception("ignoring invalid Service", service=key)
        return tuple(result)

    async def _check_health(self, key: str, ports: Sequence[ServicePort]) -> None:
        service = self._services.get(key) if ports else None
        spec = service["spec"] if service else {}
        number = spec.get("healthCheckNodePort") if spec.get("externalTrafficPolicy") == "Local" else None
        # A pod with two addresses is one endpoint.
        local = max(
            len({ip for port in ports if port.family == each for ip in port.ready_local_ips}) for each in IP_FAMILIES
        )
        await self._health.update_service(key, number if isinstance(number, int) else 0, local)
