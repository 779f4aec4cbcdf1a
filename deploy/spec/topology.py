"""Where the parts of a cluster are: addresses, ports and network namespaces, as data. Pure.

`argosy up` puts them on a LAN of their own (`argosy.deploy.network.lan`), each in a namespace. `argosy server` and
`argosy join` put theirs into the network of this machine (`argosy.deploy.network.machine_network`), where an empty
namespace stands for the machine's own and store members differ by port. What starts processes reads a `Topology` and
does not know which of the two it is.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from typing import Final

from argosy.base.ip_families import IPV4, IPV6, host_port
from argosy.deploy.spec import external_store
from argosy.deploy.spec.cluster import ClusterConfig, NodeConfig
from argosy.deploy.spec.layout import (
    API_GRPC_PORT,
    API_PORT,
    DNS_METRICS_PORT,
    DNS_PORT,
    ETCD_CLIENT_PORT,
    ETCD_PEER_PORT,
    FIRST_HOLLOW_IP,
    HOLLOW_RANGE,
    UPLINK_DNS,
    UPLINK_DNS_IPV6,
    Layout,
    control_ip,
    gateway_range,
    ingress_client_ip,
    node_ip,
    on,
    routed_twin,
    store_ip,
    store_name,
    twin,
)
from argosy.deploy.spec.port_mapping import PortMapping

HOST_SOCKET: Final = "host"
RELAY_SOCKET: Final = "relay-"
"""Begins the names of those in which `argosy.deploy.network.relay` listens, group by group."""
INGRESS_SOCKET: Final = "ingress"
"""On the host, for what `argosy.deploy.network.relay` carries to the ingress."""
PORT_SOCKET: Final = "port-"
"""Begins the names of those on the host that lead to ports of nodes."""
LOOPBACK: Final = "127.0.0.1"
MACHINE_DNS_PORT: Final = 10053
"""Not 53: a machine may have a resolver of its own."""
MACHINE_DNS_METRICS_PORT: Final = 10153
"""Not 9153: the machine's resolver may be a CoreDNS."""
STORE_PORT_STEP: Final = 10
"""Between the ports of two store members on one address."""


@dataclass(frozen=True)
class NetworkMember:
    """One namespace on the LAN, or a node in the machine's own network."""

    name: str
    ip: str
    """On the LAN always of IPv4; where the cluster has IPv6, the member has the `twin` of it too."""
    is_node: bool = False
    further_ips: tuple[str, ...] = ()
    """Other addresses and ranges that are its own."""
    dials_from: tuple[str, ...] = ()
    """Those of them from which its nginx dials pods, where the kernel has to choose them."""


@dataclass(frozen=True)
class StorePlace:
    """A store member."""

    name: str
    ip: str
    client_port: int
    peer_port: int
    namespace: str
    cluster: tuple[str, ...] = ()
    """NAME=HOST:PORT of the members that there were when it was first started, and its own."""
    joins: bool = False
    """It was added to a store that was there."""
    serves: bool = True
    """API servers use it."""


@dataclass(frozen=True)
class ControlPlace:
    """An API server with its controllers and scheduler."""

    name: str
    ips: tuple[str, ...]
    """One for each IP family of the cluster, as are the two below."""
    port: int
    grpc_port: int
    namespace: str
    ingress_client_ips: tuple[str, ...] = ()
    """Of its ingress, when it dials; empty: there is none."""
    gateway_ranges: tuple[str, ...] = ()
    """Its addresses for Gateways; empty: none are served."""

    @property
    def ip(self) -> str:
        """Where its processes listen."""
        return self.ips[0]


@dataclass(frozen=True)
class Listener:
    """A listening socket that the supervisor makes and hands over."""

    namespace: str
    ip: str
    port: int
    protocol: str = "TCP"


@dataclass(frozen=True)
class DnsPlace:
    """The cluster's DNS server; `upstream` are the resolvers of other names."""

    ip: str
    port: int
    namespace: str
    upstream: tuple[str, ...] = ()
    metrics_port: int = DNS_METRICS_PORT


@dataclass(frozen=True)
class NodePlace:
    """A node."""

    ips: tuple[str, ...]
    """One for each IP family of the cluster."""
    namespace: str
    nameservers: tuple[str, ...]
    """Of the node's resolv.conf."""
    search: tuple[str, ...] = ()
    """The domains there."""
    resolver_options: tuple[str, ...] = ()
    hosts: str = ""
    """The text of its /etc/hosts."""

    @property
    def ip(self) -> str:
        """Where its agent listens."""
        return self.ips[0]


@dataclass(frozen=True)
class Topology:
    """Everything of one cluster that is on this machine."""

    stores: tuple[StorePlace, ...] = ()
    control: tuple[ControlPlace, ...] = ()
    sockets: dict[str, Listener] = field(default_factory=dict)
    dns: DnsPlace | None = None
    nodes: dict[str, NodePlace] = field(default_factory=dict)
    servers: tuple[str, ...] = ()
    """gRPC addresses of the API servers, as nodes dial them."""
    members: tuple[NetworkMember, ...] = ()
    """What the network is to hold before processes start; crashed nodes have no network."""


@dataclass(frozen=True)
class Surroundings:
    """What the machine says of itself, read once by `argosy.deploy.network.machine_network.surroundings`."""

    nameservers: tuple[str, ...] = ()
    """Of programs on the machine."""
    reachable_nameservers: tuple[str, ...] = ()
    """The same without a stub on loopback, which pods could not ask."""
    hosts: str = f"{LOOPBACK} localhost\n"
    search: tuple[str, ...] = ()
    """Domains in which its programs look names up."""
    resolver_options: tuple[str, ...] = ()


def port_socket(mapping: PortMapping) -> str:
    """The name of the socket of a published port."""
    return f"{PORT_SOCKET}{mapping.address}:{mapping.host_port}/{mapping.protocol}"


def on_lan(layout: Layout, config: ClusterConfig, around: Surroundings = Surroundings()) -> Topology:
    """The parts of `argosy up`."""

    def routed(address: str) -> tuple[str, ...]:
        return tuple(routed_twin(address, family) for family in config.families)

    control = tuple(
        ControlPlace(
            name=f"cp-{number}",
            ips=lan_addresses(config, control_ip(number, config.lan)),
            port=API_PORT,
            grpc_port=API_GRPC_PORT,
            namespace=layout.namespace_path(f"cp-{number}"),
            ingress_client_ips=routed(ingress_client_ip(number, config.lan)) if config.has_nginx else (),
            gateway_ranges=routed(gateway_range(number, config.lan)) if config.gateway else (),
        )
        for number in range(1, config.apiservers + 1)
    )
    stores = _stores(
        config,
        lambda number: StorePlace(
            name=store_name(number),
            ip=store_ip(number, config.lan),
            client_port=ETCD_CLIENT_PORT,
            peer_port=ETCD_PEER_PORT,
            namespace=layout.namespace_path(store_name(number)),
        ),
    )
    upstream = (UPLINK_DNS,) if config.uplink else ()
    # Pods with the policy Default get the node's resolvers, and without IPv4 they do not reach the first.
    resolvers = (*upstream, UPLINK_DNS_IPV6) if upstream and IPV4 not in config.families else upstream
    nodes = {
        item.name: NodePlace(
            ips=(ips := lan_addresses(config, node_ip(item.number, config.lan, config.segments))),
            namespace=layout.namespace_path(item.name),
            # Without an uplink a look-up must fail at once, not wait for a server that is not there.
            nameservers=resolvers or (LOOPBACK,),
            search=config.dns_search or (around.search if upstream else ()),
            resolver_options=around.resolver_options if upstream else (),
            hosts=_localhost(config) + _hosts(ips, item.name),
        )
        for item in config.nodes
    }
    return Topology(
        stores=stores,
        control=control,
        sockets=_sockets_on_lan(config, control),
        dns=DnsPlace(control[0].ip, DNS_PORT, control[0].namespace, upstream) if control else None,
        nodes=nodes,
        servers=tuple(host_port(item.ip, item.grpc_port) for item in control),
        members=(
            *(NetworkMember(item.name, item.ip) for item in stores),
            *(_control_member(config, item, number) for number, item in enumerate(control, start=1)),
            *(node_member(config, item) for item in config.nodes if item.is_wanted),
        ),
    )


def lan_addresses(config: ClusterConfig, address: str) -> tuple[str, ...]:
    """An IPv4 address or range of the LAN, in each of the cluster's families."""
    return tuple(twin(address, family) for family in config.families)


def first_hollow_ips(config: ClusterConfig) -> tuple[str, ...]:
    """Of the first hollow node; the others count up from there."""
    return tuple(routed_twin(on(config.lan, FIRST_HOLLOW_IP), family) for family in config.families)


def node_member(config: ClusterConfig, node: NodeConfig) -> NetworkMember:
    return NetworkMember(node.name, config.address or node_ip(node.number, config.lan, config.segments), is_node=True)


def _control_member(config: ClusterConfig, control: ControlPlace, number: int) -> NetworkMember:
    further = (*control.ingress_client_ips, *control.gateway_ranges)
    if number == 1 and config.hollow_nodes and IPV6 in config.families:
        further += (routed_twin(on(config.lan, HOLLOW_RANGE), IPV6),)
    dials_from = control.ingress_client_ips if len(config.families) > 1 else ()
    return NetworkMember(control.name, control_ip(number, config.lan), further_ips=further, dials_from=dials_from)


def _localhost(config: ClusterConfig) -> str:
    return _hosts((LOOPBACK, "::1") if IPV6 in config.families else (LOOPBACK,), "localhost")


def _hosts(addresses: Sequence[str], name: str) -> str:
    """Lines of /etc/hosts."""
    return "".join(f"{address} {name}\n" for address in addresses)


def _sockets_on_lan(config: ClusterConfig, control: Sequence[ControlPlace]) -> dict[str, Listener]:
    """Of API servers, and where relays listen on both sides."""
    sockets = {HOST_SOCKET: Listener("", config.listen_address, config.port)} if control else {}
    sockets |= {item.name: Listener(item.namespace, item.ip, item.port) for item in control}
    for item in control:
        for _, port in external_store.on_loopback(config.etcd_servers):
            sockets[f"{RELAY_SOCKET}{item.name}-{port}"] = Listener(item.namespace, LOOPBACK, port)
    if control and config.ingress and config.ingress_port:
        sockets[INGRESS_SOCKET] = Listener("", LOOPBACK, config.ingress_port)
    for mapping in config.port_mappings:
        sockets[port_socket(mapping)] = Listener("", mapping.address, mapping.host_port, mapping.protocol)
    return sockets


def _stores(config: ClusterConfig, at: Callable[[int], StorePlace]) -> tuple[StorePlace, ...]:
    """`at` tells where the member of a number is, whether there is one or not."""
    return tuple(
        replace(
            at(item.number),
            cluster=tuple(f"{other.name}={host_port(other.ip, other.peer_port)}" for other in map(at, item.cluster)),
            joins=item.joins,
            serves=item.serves,
        )
        for item in config.members_of_store
    )


def _stores_on_machine(config: ClusterConfig) -> tuple[StorePlace, ...]:
    """Of one control plane all, on loopback; of one of several its own, where the others reach it."""
    if config.endpoint is not None:
        (own,) = config.members_of_store
        name = store_name(own.number)
        cluster = (*config.store_peers, f"{name}={host_port(config.address, ETCD_PEER_PORT)}")
        if not config.store_peers:
            # A founder's folder belongs to the names that it began with. Who of them has left is not dialled.
            former = [number for number in own.cluster if number != own.number]
            cluster += tuple(f"{store_name(number)}={LOOPBACK}:{_peer_port(number)}" for number in former)
        return (StorePlace(name, config.address, ETCD_CLIENT_PORT, ETCD_PEER_PORT, "", cluster, own.joins),)
    return _stores(
        config,
        lambda number: StorePlace(
            name=store_name(number),
            ip=LOOPBACK,
            client_port=ETCD_CLIENT_PORT + STORE_PORT_STEP * (number - 1),
            peer_port=_peer_port(number),
            namespace="",
        ),
    )


def _peer_port(number: int) -> int:
    return ETCD_PEER_PORT + STORE_PORT_STEP * (number - 1)


def on_machine(config: ClusterConfig, around: Surroundings) -> Topology:
    """The parts of `argosy server` or `argosy join`, in this machine's own network at `config.address`."""
    address, port = config.address, config.port
    control = (ControlPlace("cp-1", config.addresses, port, port + 1, ""),) if config.apiservers else ()
    dns = DnsPlace(address, MACHINE_DNS_PORT, "", around.nameservers, MACHINE_DNS_METRICS_PORT)
    nodes = {
        item.name: NodePlace(
            ips=config.addresses,
            namespace="",
            nameservers=around.reachable_nameservers or (LOOPBACK,),
            search=config.dns_search or around.search,
            resolver_options=around.resolver_options,
            hosts=around.hosts + _hosts(config.addresses, item.name),
        )
        for item in config.nodes
    }
    servers = tuple(host_port(item.ip, item.grpc_port) for item in control)
    if config.endpoint is not None:
        servers = (host_port(config.endpoint.host, config.endpoint.port + 1),)
    return Topology(
        stores=_stores_on_machine(config),
        control=control,
        sockets={HOST_SOCKET: Listener("", LOOPBACK, port), "cp-1": Listener("", address, port)} if control else {},
        dns=dns if control else None,
        nodes=nodes,
        servers=config.api_servers or servers,
        members=tuple(node_member(config, item) for item in config.nodes if item.is_wanted),
    )
