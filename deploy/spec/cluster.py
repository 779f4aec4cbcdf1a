"""A cluster's configuration: the desired state that `argosy up` writes and the supervisor reconciles.

It is saved in the cluster's state directory, so that a new supervisor starts the same cluster after a crash or
reboot, and `argosy up` without flags reuses it.
"""

import contextlib
import ipaddress
import json
import os
import re
from collections.abc import Iterable
from dataclasses import asdict, dataclass, field, replace
from typing import Any, Final

from argosy._base.errors import UserError
from argosy._base.files import atomic_file
from argosy._base.ip_families import IpFamily, ip_family, join_host_port
from argosy._base.well_known import RUN_ROOT, STATE_ROOT, cluster_name_flag, is_host_root
from argosy._kube import versions
from argosy._kube.versions import releases
from argosy.deploy.spec import new_members, ownership, restore_marker, shared_addresses
from argosy.deploy.spec.layout import (
    CLUSTER_CIDR,
    CLUSTER_DOMAIN,
    DNS_SERVICE_IP,
    LAN_CIDR,
    SERVICE_CIDR,
    Layout,
    etcd_member_name,
    is_cluster_name,
)
from argosy.deploy.spec.node_names import check_node_name
from argosy.deploy.spec.port_mapping import PortMapping
from argosy.deploy.spec.shared_directory import create_state_dir

LOOPBACK: Final = "127.0.0.1"
YEAR_S: Final = 365 * 86400.0
CNI_MODES: Final = ("auto", "vxlan", "none")
PROXY_MODES: Final = ("iptables", "nftables", "ipvs", "none")
GATEWAY_FLAG: Final = "--gateway-api"
CHAOS_MESH_FLAG: Final = "--chaos-mesh"
SNAPSHOTS_FLAG: Final = "--volume-snapshots"
CONTROL_PLANE_LABEL: Final = "node-role.kubernetes.io/control-plane"


class ConfigError(UserError):
    """The configuration is invalid, missing or unreadable. The message says why."""


@dataclass(frozen=True)
class Mount:
    """A host file or directory that is mounted into a node at `target`."""

    source: str
    target: str
    read_only: bool = False
    propagation: str = "None"
    """None, HostToContainer or Bidirectional, as in a pod's volume mount."""


@dataclass(frozen=True)
class NodeConfig:
    """The configuration of one node of a cluster. Its number determines its IP address and never changes."""

    name: str
    number: int
    cpus: float
    memory_bytes: int
    disk_bytes: int = 0
    """The size of the node's own file system, or 0 to use a directory on the host's disk."""
    crashed: bool = False
    """Whether `argosy node crash` has taken it down. It stays down until `argosy node start`."""
    group: str = ""
    """The autoscaled node group that it belongs to, if any."""
    labels: tuple[str, ...] = ()
    """Extra labels for its Node, as KEY=VALUE."""
    taints: tuple[str, ...] = ()
    """The taints that its Node registers with, as KEY=VALUE:EFFECT."""
    mounts: tuple[Mount, ...] = ()
    flags: tuple[str, ...] = ()
    """Extra flags for its kubelet."""
    leaving: bool = False
    """Whether it is being removed. It stays in the configuration until cleanup is complete."""

    @property
    def is_in_cloud(self) -> bool:
        """Whether it is a machine that has joined with `--cloud`."""
        return "--cloud" in self.flags

    @property
    def should_run(self) -> bool:
        """Whether the node should be running, which it should unless it is marked as crashed or is being removed."""
        return not self.crashed and not self.leaving

    @property
    def is_control_plane(self) -> bool:
        """Whether it has the label of a control-plane node, as in a cluster from a kind file."""
        return any(label.partition("=")[0] == CONTROL_PLANE_LABEL for label in self.labels)

    @property
    def provider_id(self) -> str:
        """The `spec.providerID` by which Kubernetes' cluster autoscaler identifies this node.

        It is empty unless the node belongs to an autoscaled node group.
        """
        return f"argosy:///{self.name}" if self.group else ""


@dataclass(frozen=True)
class NodeGroupConfig:
    """A group of identical nodes that the autoscaler adds and removes."""

    name: str
    min_size: int
    max_size: int
    cpus: float
    memory_bytes: int
    labels: tuple[str, ...] = ()
    taints: tuple[str, ...] = ()


@dataclass(frozen=True)
class EtcdMemberConfig:
    """The saved configuration of one etcd member: its number, its initial cluster, and whether it is joining or
    leaving.
    """

    number: int
    cluster: tuple[int, ...]
    """The numbers of the members at its first start, including its own."""
    joins: bool = False
    """Whether it was added to an existing etcd cluster."""
    serves: bool = True
    """Whether API servers use it. False while it joins or leaves."""
    leaving: bool = False
    """Whether it is being removed."""


@dataclass(frozen=True)
class ControlPlaneEndpoint:
    """The shared API address of a cluster that can have control planes on several machines."""

    host: str
    port: int
    """The REST port. gRPC uses the next port."""
    is_virtual: bool = False
    """Whether it is a virtual IP that moves between control planes, not the user's load balancer or DNS name."""

    def __str__(self) -> str:
        return join_host_port(self.host, self.port)


@dataclass(frozen=True)
class ClusterConfig:
    """The part of a cluster that runs on this machine.

    That is all of it (`argosy up`), its control plane (`argosy server`) or a node (`argosy join`).
    """

    name: str
    stores: int = 3
    store_members: tuple[EtcdMemberConfig, ...] = ()
    """The etcd members once membership has changed. Empty means `stores` founding members."""
    apiservers: int = 1
    api_only: bool = False
    """Whether the cluster is a single process that needs no root. `address` is then loopback."""
    in_memory: bool = False
    """Whether an API-only cluster keeps its data only in memory."""
    nodes: tuple[NodeConfig, ...] = ()
    node_groups: tuple[NodeGroupConfig, ...] = ()
    hollow_nodes: int = 0
    """The number of nodes that only simulate running pods, all in one process."""
    store_disk_bytes: int = 0
    """The size of each etcd member's own file system, or 0 to use a directory on the host's disk."""
    port: int = 6443
    """The host port of the REST API."""
    proxy_mode: str = "iptables"
    cni: str = "auto"
    """The pod network. `auto` routes, and tunnels between segments; `vxlan` always tunnels; `none` is the user's."""
    segments: int = 1
    """The number of subnets on the LAN, to which nodes are assigned round-robin."""
    uplink: bool = False
    ingress: bool = False
    """Whether an ingress controller and its nginx run next to each API server."""
    ingress_port: int = 0
    """The ingress's HTTP port on the host's 127.0.0.1, or 0 for none."""
    metrics: bool = True
    """Whether a metrics server runs next to each API server."""
    load_balancer: bool = True
    """Whether Argosy's controllers, rather than a cloud provider's, serve LoadBalancer Services."""
    local_registry_port: int = 0
    """The local registry's port on the host's 127.0.0.1, or 0 for no registry."""
    port_mappings: tuple[PortMapping, ...] = ()
    """The host ports that are forwarded to nodes."""
    etcd_servers: tuple[str, ...] = ()
    """The URLs of an external etcd. If set, `stores` is 0."""
    etcd_identity: bool = False
    """Whether the external etcd requires a client certificate."""
    registries: tuple[str, ...] = ()
    """Registry overrides as `HOST=URL`: images of HOST are pulled from URL."""
    api_servers: tuple[str, ...] = ()
    """The gRPC addresses of a remote control plane. If set, `stores` and `apiservers` are 0."""
    lan: str = LAN_CIDR
    """The CIDR of the cluster's private LAN, unique per cluster. Used unless `address` is set."""
    network: str = ""
    """The network that the LAN shares with the host and with other clusters, or empty if it is private."""
    network_gateway: str = ""
    """The host's address in that network's subnet, with the prefix length."""
    network_block: str = ""
    """The cluster's CIDR in that subnet (`shared_addresses`). If empty, the nodes' addresses are in `lan`."""
    former_pools: tuple[str, ...] = ()
    """The load balancer CIDRs of the clusters that this one was restored from, which may be on the same network."""
    address: str = ""
    """This machine's address if the components use the host's network, or empty for a private LAN."""
    second_address: str = ""
    """This machine's address in the second IP family of a dual-stack cluster."""
    endpoint: ControlPlaneEndpoint | None = None
    """If set, this is one of several control planes, and runs one etcd member on the host's network."""
    store_peers: tuple[str, ...] = ()
    """For a control plane that joined, the etcd members that it found, as NAME=HOST:PORT."""
    cluster_cidr: str = CLUSTER_CIDR
    """The pod CIDRs, one per IP family, separated by a comma."""
    cluster_dns: str = DNS_SERVICE_IP
    """The DNS service's address."""
    cluster_domain: str = CLUSTER_DOMAIN
    service_cidr: str = SERVICE_CIDR
    """The Service CIDRs, one per IP family, separated by a comma. `cluster_dns` is in the first."""
    listen_address: str = LOOPBACK
    """The host address on which the API listens."""
    api_names: tuple[str, ...] = ()
    """Extra names and addresses for the API server's certificate."""
    dns_search: tuple[str, ...] = ()
    """The nodes' DNS search domains."""
    containerd: tuple[str, ...] = ()
    """Patches of the nodes' containerd configuration, in TOML."""
    kubelet: tuple[str, ...] = ()
    """Flags for every kubelet, derived from a KubeletConfiguration. A node's own flags override them."""
    manifests: tuple[str, ...] = ()
    """The files and directories of manifests that are applied at each start."""
    certificate_life_s: float = YEAR_S
    """The lifetime of the certificates issued here, which tests shorten. The CAs last longer."""
    flags: dict[str, list[str]] = field(default_factory=dict)
    """Further flags by process kind (`apiserver`, `controllers`, …) or by one process's name (`etcd-1`)."""
    upstream_timing: bool = False
    """Whether the components also wait where Argosy is by default only quicker than Kubernetes."""
    like_kind: bool = False
    """Whether the cluster was created from a kind file or with `--like-kind`."""
    kubernetes_version: str = versions.DEFAULT_VERSION
    feature_gates: tuple[str, ...] = ()
    """The gates that differ from the defaults of that version and of `created_by`, as sorted NAME=BOOL."""
    created_by: str = versions.RELEASE
    """The Argosy release that created the cluster, whose behavior it keeps (`argosy._kube.versions.releases`)."""
    former_version_nodes: tuple[str, ...] = ()
    """The nodes that still boot with the version before `kubernetes_version`, until `argosy upgrade` finishes."""
    image_cache: bool = False
    """Whether nodes pull the layers of public images through the user's cache."""
    former_registry_ports: tuple[int, ...] = ()
    """The local registry's ports in the clusters that this one was restored from, which image names still have."""

    @property
    def features(self) -> versions.FeatureSet:
        """The cluster's Kubernetes version with the state of its feature gates."""
        return versions.FeatureSet(self.kubernetes_version, self.feature_gates, self.created_by)

    def with_gates(self, gates: Iterable[str]) -> ClusterConfig:
        """Return a copy with these NAME=BOOL settings. Other gates keep their values. Raises ValueError."""
        features = versions.FeatureSet(self.kubernetes_version, (*self.feature_gates, *gates), self.created_by)
        if not self.former_version_nodes:
            return replace(self, feature_gates=features.switches)
        if features.switches != self.features.switches:
            raise ValueError(
                f"the feature gates cannot change until `argosy upgrade --kubernetes-version "
                f"{self.kubernetes_version}{cluster_name_flag(self.name)}` has finished"
            )
        return self

    @property
    def feature_flags(self) -> tuple[str, ...]:
        """The flags that pass the version, gates and creating release to a component. The defaults need none."""
        is_emulated = self.kubernetes_version != versions.DEFAULT_VERSION
        return (
            *(("--emulated-version", self.kubernetes_version) if is_emulated else ()),
            *(("--feature-gates", ",".join(self.feature_gates)) if self.feature_gates else ()),
            *(("--created-by", self.created_by) if self.created_by != versions.RELEASE else ()),
        )

    def node_feature_flags(self, node: NodeConfig) -> tuple[str, ...]:
        """Return `feature_flags` for a node's processes, whose version is older during an upgrade."""
        if node.name not in self.former_version_nodes:
            return self.feature_flags
        former = versions.VERSIONS[versions.VERSIONS.index(self.kubernetes_version) - 1]
        return replace(self, kubernetes_version=former).feature_flags

    @property
    def timing_flags(self) -> tuple[str, ...]:
        """The flags that pass `upstream_timing` to the API server, the controllers and the kubelets."""
        return ("--upstream-timing",) if self.upstream_timing else ()

    @property
    def pod_cidrs(self) -> tuple[str, ...]:
        """The cluster's pod CIDRs, one per IP family."""
        return tuple(self.cluster_cidr.split(","))

    @property
    def service_cidrs(self) -> tuple[str, ...]:
        """The cluster's Service CIDRs, one per IP family."""
        return tuple(self.service_cidr.split(","))

    @property
    def ip_families(self) -> tuple[IpFamily, ...]:
        """The cluster's IP families. The primary one, that of the first Service CIDR, comes first."""
        return tuple(map(ip_family, self.service_cidrs))

    @property
    def addresses(self) -> tuple[str, ...]:
        """This machine's addresses, one per IP family. Empty on a private LAN."""
        return tuple(filter(None, (self.address, self.second_address)))

    @property
    def moved_registry_ports(self) -> dict[int, int]:
        """The host port that serves nodes' pulls from each former port of the local registry."""
        return dict.fromkeys(self.former_registry_ports, self.local_registry_port) if self.local_registry_port else {}

    @property
    def serves_externalgrpc(self) -> bool:
        """Whether the cluster's node groups are served over gRPC for upstream's cluster autoscaler to scale."""
        return any("--serve-externalgrpc" in flags for flags in self.flags.values())

    @property
    def has_control_plane(self) -> bool:
        """Whether this machine runs a control plane. If not, it is a node of a remote one."""
        return self.apiservers > 0

    @property
    def has_gateway_api(self) -> bool:
        """Whether the ingress process serves the Gateway API."""
        return GATEWAY_FLAG in self.flags.get("ingress", ())

    @property
    def has_volume_snapshots(self) -> bool:
        """Whether the controller manager serves VolumeSnapshots."""
        return SNAPSHOTS_FLAG in self.flags.get("controllers", ())

    @property
    def has_chaos_mesh(self) -> bool:
        """Whether the controller manager runs Chaos Mesh experiments."""
        return CHAOS_MESH_FLAG in self.flags.get("controllers", ())

    @property
    def has_nginx(self) -> bool:
        """Whether the ingress process runs, for Ingresses or for Gateways."""
        return self.ingress or self.has_gateway_api

    @property
    def has_builtin_cni(self) -> bool:
        """Whether Argosy provides pod addresses, routes and network policies."""
        return self.cni != "none"

    @property
    def has_proxy(self) -> bool:
        """Whether nodes run Argosy's equivalent of kube-proxy, which implements both Services and the built-in pod
        network.
        """
        return self.has_builtin_cni or self.proxy_mode != "none"

    @property
    def is_on_lan(self) -> bool:
        """Whether the components run on a private LAN of namespaces, rather than on the host's network."""
        return not self.address

    @property
    def network_subnet(self) -> str:
        """The IPv4 subnet of the shared network, if there is one."""
        return self.network_gateway and str(ipaddress.IPv4Interface(self.network_gateway).network)

    @property
    def api_address(self) -> str:
        """HOST:PORT by which other machines reach the API of `argosy server`."""
        return str(self.endpoint or join_host_port(self.address, self.port))

    @property
    def etcd_members(self) -> tuple[EtcdMemberConfig, ...]:
        """The cluster's etcd members: the explicitly recorded ones if there are any, or else members 1 to
        `stores`.
        """
        founders = tuple(range(1, self.stores + 1))
        return self.store_members or tuple(EtcdMemberConfig(number, founders) for number in founders)

    @property
    def members_on_disk(self) -> dict[str, bool]:
        """The etcd members that keep data on this machine, each with whether it is still being added."""
        members = () if self.in_memory or self.etcd_servers or not self.has_control_plane else self.etcd_members
        return {etcd_member_name(one.number): one.joins and not one.serves and not one.leaving for one in members}

    def with_etcd_members(self, members: Iterable[EtcdMemberConfig]) -> ClusterConfig:
        """Return a copy with these etcd members."""
        found = tuple(sorted(members, key=lambda item: item.number))
        return replace(self, stores=len(found), store_members=found)

    def get_node(self, name: str) -> NodeConfig:
        """Look up a node by name. Raises ConfigError if there is no such node."""
        for node in self.nodes:
            if node.name == name:
                return node
        names = ", ".join(node.name for node in self.nodes) or "none"
        raise ConfigError(f"cluster {self.name!r} has no node {name!r}; its nodes: {names}")

    def kubelet_flags(self, node: NodeConfig) -> list[str]:
        """Return the user's flags for a node's kubelet. Later flags win."""
        return [*self.kubelet, *node.flags, *self.flags.get("agent", ())]

    def with_node(self, node: NodeConfig) -> ClusterConfig:
        """Return a copy with `node` added, replacing any node of the same name."""
        if any(other.name == node.name for other in self.nodes):
            return replace(self, nodes=tuple(node if other.name == node.name else other for other in self.nodes))
        return replace(self, nodes=(*self.nodes, node))

    def without_node(self, name: str) -> ClusterConfig:
        """Return a copy of this configuration without the named node, which must exist."""
        self.get_node(name)
        return replace(self, nodes=tuple(node for node in self.nodes if node.name != name))

    def allocate_node(self, name: str = "", *, cpus: float, memory_bytes: int, disk_bytes: int = 0) -> NodeConfig:
        """Return a new node with the lowest free number. Raises ConfigError or ValueError for a taken or bad name."""
        numbers = {node.number for node in self.nodes}
        number = next(candidate for candidate in range(1, 255) if candidate not in numbers)
        if self.network_block and number > shared_addresses.max_members(self.network_block):
            raise ConfigError(
                f"cluster {self.name!r} has no address for another node in its part of the network {self.network}, "
                f"{self.network_block}; remove a node, or use a network with a larger subnet"
            )
        name = check_node_name(name or f"node-{number}")
        if any(node.name == name for node in self.nodes):
            raise ConfigError(f"cluster {self.name!r} already has a node {name!r}")
        return NodeConfig(name, number, cpus, memory_bytes, disk_bytes)


def save_config(config: ClusterConfig, layout: Layout) -> None:
    """Write the configuration atomically. This migrates a file of an earlier format."""
    create_state_dir(layout)
    with contextlib.suppress(ConfigError):  # A damaged file does not say which members there were.
        saved = load_config(layout)
        new_members.record_new_members(layout, saved.members_on_disk if saved else {}, config.members_on_disk)
    atomic_file.write(layout.config_file, encode_config(config), 0o644)
    if config.name == layout.name:  # A copy of another cluster's directory is not claimed.
        ownership.mark_created(layout)


def encode_config(config: ClusterConfig) -> bytes:
    """Encode a configuration in the current format, with every field.

    Processes of the last release read this during an upgrade and reject unknown fields, so a field that is added
    later must be left out while it has its default.
    """
    return json.dumps(asdict(config), indent=1).encode()


def load_config(layout: Layout) -> ClusterConfig | None:
    """Return the saved configuration, or None if there is none. Raises ConfigError if it is unreadable."""
    try:
        if (marker := restore_marker.find_interrupted_restore(layout)) and not marker.has_all_files:
            if not marker.digest:
                raise ConfigError(
                    f"{layout.restore_marker_file} is damaged, so it is unknown whether the cluster's restore wrote "
                    f"all files; run `argosy down{cluster_name_flag(layout.name)}` and restore it again, or, if the "
                    "cluster has run since then, delete that file"
                )
            raise ConfigError(
                f"the restore of cluster {layout.name!r} was interrupted; "
                f"run `{marker.command}{cluster_name_flag(layout.name)}` again to finish it, "
                f"with the same flags, or `argosy down{cluster_name_flag(layout.name)}` to delete what it restored"
            )
        with open(layout.config_file, "rb") as file:
            return parse_config(file.read())
    except FileNotFoundError:
        return None
    except PermissionError:
        raise ConfigError(f"cluster {layout.name!r} belongs to root; run the command with sudo") from None
    except (OSError, ValueError, TypeError, KeyError) as error:
        raise ConfigError(
            f"{layout.config_file} cannot be read ({error}); {ownership.describe_way_on(layout)}"
        ) from None


def parse_config(written: bytes, written_by: str = "") -> ClusterConfig:
    """Decode a saved configuration of any format. Raises ValueError, TypeError or KeyError if it is malformed.

    `written_by` is the release that wrote it, if that is known, as it is for a backup.
    """
    read: dict[str, Any] = json.loads(written)
    read["nodes"] = tuple(_node(node) for node in read["nodes"])
    read["node_groups"] = tuple(NodeGroupConfig(**_with_tuples(group)) for group in read.get("node_groups", ()))
    read["store_members"] = tuple(EtcdMemberConfig(**_with_tuples(item)) for item in read.get("store_members", ()))
    read["port_mappings"] = tuple(PortMapping(**item) for item in read.get("port_mappings", ()))
    read["endpoint"] = ControlPlaneEndpoint(**read["endpoint"]) if read.get("endpoint") else None
    # Releases before 0.9.0 accepted this flag of the kubelet, which would now keep it from starting.
    read["flags"] = {
        process: [flag for flag in flags if not re.match("--(no-)?finish-pod-start", flag)]
        for process, flags in read.get("flags", {}).items()
    }
    if "created_by" not in read:
        read["created_by"] = _infer_release(read, written_by)
    releases.parse_release(read["created_by"])
    read.setdefault("kubernetes_version", releases.UNRECORDED_VERSION)
    config = ClusterConfig(**_with_tuples(read))
    if "RecordedLikeKind" not in releases.changes_after(config.created_by):
        return config
    # Until 0.7.0, only the names of its nodes showed that a cluster is like kind's.
    return replace(config, like_kind=any(node.name.endswith("-control-plane") for node in config.nodes))


def _infer_release(read: dict[str, Any], written_by: str = "") -> str:
    has_version_or_gates = "kubernetes_version" in read or "feature_gates" in read
    return releases.infer_release(has_version_or_gates=has_version_or_gates, written_by=written_by)


def require_config(layout: Layout) -> ClusterConfig:
    """Return the configuration of an existing cluster. Raises ConfigError if there is none."""
    config = load_config(layout)
    if config is None:
        if ownership.classify(layout).has_lost_config:
            raise ConfigError(f"{layout.config_file} is missing; {ownership.describe_way_on(layout)}")
        others = [name for name in list_clusters() if name != layout.name]
        there = f"; existing clusters: {', '.join(others)}" if others else ""
        if not is_host_root():
            raise ConfigError(f"you have no cluster {layout.name!r}{there}; if root created it, try sudo")
        raise ConfigError(
            f"there is no cluster {layout.name!r}{there}; `argosy up{cluster_name_flag(layout.name)}` creates one"
        )
    return config


def _node(read: dict[str, Any]) -> NodeConfig:
    mounts = tuple(Mount(**item) for item in read.get("mounts", ()))
    return NodeConfig(**{**_with_tuples(read), "mounts": mounts})


def _with_tuples(read: dict[str, Any]) -> dict[str, Any]:
    return {key: tuple(value) if isinstance(value, list) else value for key, value in read.items()}


def list_clusters() -> list[str]:
    """Return the names of the clusters that have files or a run directory on this machine."""
    found: set[str] = set()
    for folder, is_listed in ((STATE_ROOT, ownership.is_listed), (RUN_ROOT, os.path.isdir)):
        with contextlib.suppress(FileNotFoundError):
            found.update(entry.name for entry in os.scandir(folder) if entry.is_dir() and is_listed(entry.path))
    # A mounted file system has `lost+found`.
    return sorted(filter(is_cluster_name, found))
