"""What a cluster is to be: the configuration that `argosy up` writes and the supervisor keeps true.

It is a file in the cluster's state folder, so that a new supervisor, after a crash or a reboot, starts the same
cluster, and `argosy up` without flags means the one that is there.
"""

from __future__ import annotations

import contextlib
import json
import os
import re
from collections.abc import Iterable
from dataclasses import asdict, dataclass, field, replace
from typing import Any, Final

from argosy.base.errors import UserError
from argosy.base.ip_families import Family, family_of, host_port
from argosy.base.places import RUN_ROOT, STATE_ROOT, which
from argosy.deploy.spec import restore_marker
from argosy.deploy.spec.layout import (
    CLUSTER_CIDR,
    CLUSTER_DOMAIN,
    DNS_SERVICE_IP,
    HOST_NAME,
    LAN_CIDR,
    SERVICE_CIDR,
    Layout,
)
from argosy.deploy.spec.port_mapping import PortMapping
from argosy.files import atomic_file

LOOPBACK: Final = "127.0.0.1"
YEAR_S: Final = 365 * 86400.0
MAX_NODE_NAME: Final = 52
"""Its certificate is for `system:node:NAME`, and a common name has 64 characters at most."""
_TAKEN_NAME: Final = re.compile(
    r"(etcd|cp|apiserver|controllers|scheduler|metrics|autoscaler|ingress|dns)-\d+|lan|uplink|hollow-nodes|.*-relay"
    r"|local-registry|failover-1"
)
"""Of other parts of a cluster, which `argosy status` shows beside its nodes."""
CNIS: Final = ("auto", "vxlan", "none")
PROXY_MODES: Final = ("iptables", "nftables", "none")
GATEWAY_FLAG: Final = "--gateway-api"
SNAPSHOTS_FLAG: Final = "--volume-snapshots"


class ConfigError(UserError):
    """A configuration that cannot be; the message says why."""


def check_node_name(name: str) -> str:
    """Raises ValueError."""
    if len(name) > MAX_NODE_NAME or not HOST_NAME.fullmatch(name):
        raise ValueError(
            f"{name!r}: a host name of 1 to {MAX_NODE_NAME} lower-case letters, digits, dashes and dots is wanted"
        )
    if _TAKEN_NAME.fullmatch(name):
        raise ValueError(f"{name!r}: another part of each cluster is called so")
    return name


@dataclass(frozen=True)
class Mount:
    """A file or folder of this machine that a node has at `target`."""

    source: str
    target: str
    read_only: bool = False


@dataclass(frozen=True)
class NodeConfig:
    """One node: its number gives its address and stays its own while the node exists."""

    name: str
    number: int
    cpus: float
    memory_bytes: int
    disk_bytes: int = 0
    """Of a file system of its own; 0: its data is in a folder of the machine's disk."""
    crashed: bool = False
    """Taken down by `argosy node crash`: not started until `argosy node start`."""
    group: str = ""
    """Of nodes that come and go by need, the group that it is one of."""
    labels: tuple[str, ...] = ()
    """Further ones of its Node: KEY=VALUE."""
    taints: tuple[str, ...] = ()
    """That its Node registers with: KEY=VALUE:EFFECT."""
    mounts: tuple[Mount, ...] = ()
    flags: tuple[str, ...] = ()
    """Further ones of its agent."""
    leaving: bool = False
    """It is being removed: stopped, and forgotten once nothing is left of it."""

    @property
    def is_wanted(self) -> bool:
        """Whether it is to run."""
        return not self.crashed and not self.leaving

    @property
    def provider_id(self) -> str:
        """Of a node of a group: upstream's cluster autoscaler knows its machine by nothing else."""
        return f"argosy:///{self.name}" if self.group else ""


@dataclass(frozen=True)
class NodeGroupConfig:
    """Nodes that the autoscaler starts and removes, all alike."""

    name: str
    min_size: int
    max_size: int
    cpus: float
    memory_bytes: int
    labels: tuple[str, ...] = ()
    taints: tuple[str, ...] = ()


@dataclass(frozen=True)
class StoreConfig:
    """One member of the store."""

    number: int
    cluster: tuple[int, ...]
    """The numbers of the members that there were when it was first started, and its own."""
    joins: bool = False
    """It was added to a store that was there."""
    serves: bool = True
    """API servers use it: not yet, or not any more, while it comes or goes."""
    leaving: bool = False
    """It is being removed."""


@dataclass(frozen=True)
class Endpoint:
    """The one address of a cluster that has, or may get, control planes on several machines."""

    host: str
    port: int
    """REST; gRPC is on the next."""
    is_virtual: bool = False
    """The control planes hold it in turn; otherwise it is a load balancer or a name of the user's."""

    def __str__(self) -> str:
        return host_port(self.host, self.port)


@dataclass(frozen=True)
class ClusterConfig:
    """What of a cluster is on this machine: all of it (`argosy up`), its control plane (`argosy server`) or a node
    (`argosy join`)."""

    name: str
    stores: int = 3
    store_members: tuple[StoreConfig, ...] = ()
    """The store's, once they were changed; empty: as many as `stores` says, all from the beginning."""
    apiservers: int = 1
    api_only: bool = False
    """One process that needs no root is all there is; `address` is loopback."""
    in_memory: bool = False
    """Of such a one: its store keeps nothing on disk."""
    nodes: tuple[NodeConfig, ...] = ()
    node_groups: tuple[NodeGroupConfig, ...] = ()
    hollow_nodes: int = 0
    """Nodes that only pretend to run their pods, all in one process."""
    store_disk_bytes: int = 0
    """Of each store member's own file system; 0: a folder of the machine's disk."""
    port: int = 6443
    """REST on 127.0.0.1 of the host."""
    proxy_mode: str = "iptables"
    cni: str = "auto"
    """Pods' network. `auto`: routes, and a tunnel between segments; `vxlan`: a tunnel always; `none`: another's."""
    segments: int = 1
    """Of the LAN; nodes are put into them in turn."""
    uplink: bool = False
    ingress: bool = False
    """An ingress controller with its nginx beside each API server."""
    ingress_port: int = 0
    """HTTP of the ingress on 127.0.0.1 of the host; 0: not there."""
    metrics: bool = True
    """A metrics server beside each API server."""
    load_balancer: bool = True
    """Services of type LoadBalancer are served by the controllers here, not by a cloud's."""
    local_registry_port: int = 0
    """Of the cluster's own registry on 127.0.0.1 of the host; 0: it has none."""
    port_mappings: tuple[PortMapping, ...] = ()
    """Ports of the host that lead to ports of nodes."""
    etcd_servers: tuple[str, ...] = ()
    """URLs of an external store; then `stores` is 0."""
    etcd_identity: bool = False
    """The external store asks for a client's certificate."""
    registries: tuple[str, ...] = ()
    """`HOST=URL`: where images of HOST come from."""
    api_servers: tuple[str, ...] = ()
    """gRPC addresses of a control plane elsewhere; then there is none here, `stores` and `apiservers` are 0."""
    lan: str = LAN_CIDR
    """Where the parts are, unless `address` is given; an own range for each cluster."""
    address: str = ""
    """This machine's address, where the parts are in its own network; empty: on a LAN of their own."""
    second_address: str = ""
    """With two IP families, this machine's address in the second; `address` is in the first."""
    endpoint: Endpoint | None = None
    """With it this control plane is one of several: of the store it has one member, in the machine's network."""
    store_peers: tuple[str, ...] = ()
    """Of a control plane that joined: NAME=HOST:PORT of the store's members that it found."""
    cluster_cidr: str = CLUSTER_CIDR
    """Addresses of pods: one range for each IP family, with a comma between two."""
    cluster_dns: str = DNS_SERVICE_IP
    """The DNS service's address."""
    cluster_domain: str = CLUSTER_DOMAIN
    service_cidr: str = SERVICE_CIDR
    """Addresses of Services, written the same way; `cluster_dns` is in the first range."""
    listen_address: str = LOOPBACK
    """Of this machine, where the API listens."""
    api_names: tuple[str, ...] = ()
    """Further names and addresses that the API server is called by."""
    dns_search: tuple[str, ...] = ()
    """Domains in which nodes look names up."""
    containerd: tuple[str, ...] = ()
    """Patches of the nodes' containerd configuration, in TOML."""
    kubelet: tuple[str, ...] = ()
    """Flags of every node's agent, made of a KubeletConfiguration; a node's own win over them."""
    manifests: tuple[str, ...] = ()
    """Files and folders whose objects are applied at each start."""
    certificate_life_s: float = YEAR_S
    """Of those that are made here; the authorities live longer. Tests have short ones."""
    flags: dict[str, list[str]] = field(default_factory=dict)
    """Further flags by process kind (`apiserver`, `controllers`, …) or by one process's name (`etcd-1`)."""

    @property
    def pod_ranges(self) -> tuple[str, ...]:
        return tuple(self.cluster_cidr.split(","))

    @property
    def service_ranges(self) -> tuple[str, ...]:
        return tuple(self.service_cidr.split(","))

    @property
    def families(self) -> tuple[Family, ...]:
        """The primary one comes first: that of the first range of Services."""
        return tuple(map(family_of, self.service_ranges))

    @property
    def addresses(self) -> tuple[str, ...]:
        """Of this machine, one for each family; none on a LAN of its own."""
        return tuple(filter(None, (self.address, self.second_address)))

    @property
    def serves_externalgrpc(self) -> bool:
        """Whether its node groups are left to upstream's cluster autoscaler."""
        return any("--serve-externalgrpc" in flags for flags in self.flags.values())

    @property
    def has_control_plane(self) -> bool:
        """Whether the control plane is here; otherwise this machine is a node of one elsewhere."""
        return self.apiservers > 0

    @property
    def gateway(self) -> bool:
        """Whether the ingress process serves the Gateway API."""
        return GATEWAY_FLAG in self.flags.get("ingress", ())

    @property
    def snapshots(self) -> bool:
        """Whether the controller manager serves VolumeSnapshots."""
        return SNAPSHOTS_FLAG in self.flags.get("controllers", ())

    @property
    def has_nginx(self) -> bool:
        """Whether the ingress process runs, for Ingresses or for Gateways."""
        return self.ingress or self.gateway

    @property
    def has_own_cni(self) -> bool:
        """Whether pods' addresses, routes and network policies are Argosy's."""
        return self.cni != "none"

    @property
    def has_proxy(self) -> bool:
        """Whether nodes run that process, for Services or for pods' network."""
        return self.has_own_cni or self.proxy_mode != "none"

    @property
    def is_on_lan(self) -> bool:
        """Whether everything is in namespaces of its own, rather than in this machine's network."""
        return not self.address

    @property
    def api_address(self) -> str:
        """HOST:PORT by which other machines reach the API of `argosy server`."""
        return str(self.endpoint or host_port(self.address, self.port))

    @property
    def members_of_store(self) -> tuple[StoreConfig, ...]:
        founders = tuple(range(1, self.stores + 1))
        return self.store_members or tuple(StoreConfig(number, founders) for number in founders)

    def with_stores(self, members: Iterable[StoreConfig]) -> ClusterConfig:
        """The same with these store members."""
        found = tuple(sorted(members, key=lambda item: item.number))
        return replace(self, stores=len(found), store_members=found)

    def node(self, name: str) -> NodeConfig:
        """Raises ConfigError when there is no such node."""
        for node in self.nodes:
            if node.name == name:
                return node
        names = ", ".join(node.name for node in self.nodes) or "none"
        raise ConfigError(f"cluster {self.name!r} has no node {name!r}; its nodes: {names}")

    def agent_flags(self, node: NodeConfig) -> list[str]:
        """What users have said of a node's agent; a later flag wins."""
        return [*self.kubelet, *node.flags, *self.flags.get("agent", ())]

    def with_node(self, node: NodeConfig) -> ClusterConfig:
        """The same with `node` added or in the place of the one with its name."""
        if any(other.name == node.name for other in self.nodes):
            return replace(self, nodes=tuple(node if other.name == node.name else other for other in self.nodes))
        return replace(self, nodes=(*self.nodes, node))

    def without_node(self, name: str) -> ClusterConfig:
        self.node(name)
        return replace(self, nodes=tuple(node for node in self.nodes if node.name != name))

    def next_node(self, name: str = "", *, cpus: float, memory_bytes: int, disk_bytes: int = 0) -> NodeConfig:
        """A further node with the lowest free number. Raises ConfigError, ValueError."""
        numbers = {node.number for node in self.nodes}
        number = next(candidate for candidate in range(1, 255) if candidate not in numbers)
        name = check_node_name(name or f"node-{number}")
        if any(node.name == name for node in self.nodes):
            raise ConfigError(f"cluster {self.name!r} already has a node {name!r}")
        return NodeConfig(name, number, cpus, memory_bytes, disk_bytes)


def save(config: ClusterConfig, layout: Layout) -> None:
    """Write it, whole or not at all."""
    os.makedirs(layout.state, mode=0o700, exist_ok=True)
    written = asdict(config)
    later = (("store_members", ()), ("certificate_life_s", YEAR_S), ("metrics", True), ("local_registry_port", 0))
    for name, usual in (
        *later,
        ("second_address", ""),
        ("cni", "auto"),
        ("segments", 1),
        ("load_balancer", True),
        ("endpoint", None),
        ("store_peers", ()),
    ):
        if written[name] == usual:
            del written[name]  # an older release reads the rest
    if not config.kubelet:
        del written["kubelet"]
    atomic_file.write(layout.config_file, json.dumps(written, indent=1).encode(), 0o644)


def load(layout: Layout) -> ClusterConfig | None:
    """What `save` wrote; None when there is none. Raises ConfigError when it cannot be read."""
    try:
        if (marker := restore_marker.abandoned(layout)) and not marker.has_all_files:
            raise ConfigError(
                f"the restore of cluster {layout.name!r} was interrupted; "
                f"run `argosy restore {marker.file}{which(layout.name)}` again to finish it, "
                f"or `argosy down{which(layout.name)}` to remove the cluster"
            )
        with open(layout.config_file, "rb") as file:
            return parse(file.read())
    except FileNotFoundError:
        return None
    except PermissionError:
        raise ConfigError(f"cluster {layout.name!r} is root's: run it with sudo") from None
    except (OSError, ValueError, TypeError, KeyError) as error:
        raise ConfigError(
            f"{layout.config_file} cannot be read ({error}); `argosy down{which(layout.name)}` removes it"
        ) from None


def parse(written: bytes) -> ClusterConfig:
    """Raises ValueError, TypeError, KeyError."""
    read: dict[str, Any] = json.loads(written)
    read["nodes"] = tuple(_node(node) for node in read["nodes"])
    read["node_groups"] = tuple(NodeGroupConfig(**_with_tuples(group)) for group in read.get("node_groups", ()))
    read["store_members"] = tuple(StoreConfig(**_with_tuples(item)) for item in read.get("store_members", ()))
    read["port_mappings"] = tuple(PortMapping(**item) for item in read.get("port_mappings", ()))
    read["endpoint"] = Endpoint(**read["endpoint"]) if read.get("endpoint") else None
    return ClusterConfig(**_with_tuples(read))


def current(layout: Layout) -> ClusterConfig:
    """The configuration of a cluster that is there. Raises ConfigError."""
    config = load(layout)
    if config is None:
        others = [name for name in clusters() if name != layout.name]
        there = f"; there are: {', '.join(others)}" if others else ""
        if os.geteuid() != 0:
            raise ConfigError(f"you have no cluster {layout.name!r}{there}; those with nodes are root's: try sudo")
        raise ConfigError(f"there is no cluster {layout.name!r}{there}; `argosy up{which(layout.name)}` makes one")
    return config


def _node(read: dict[str, Any]) -> NodeConfig:
    mounts = tuple(Mount(**item) for item in read.get("mounts", ()))
    return NodeConfig(**{**_with_tuples(read), "mounts": mounts})


def _with_tuples(read: dict[str, Any]) -> dict[str, Any]:
    return {key: tuple(value) if isinstance(value, list) else value for key, value in read.items()}


def clusters() -> list[str]:
    """Names of the clusters on this machine that have state or something running."""
    found: set[str] = set()
    for folder in (STATE_ROOT, RUN_ROOT):
        with contextlib.suppress(FileNotFoundError):
            found.update(entry.name for entry in os.scandir(folder) if entry.is_dir())
    return sorted(found)
