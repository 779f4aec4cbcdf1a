"""Defines the paths, names, ports and addresses of everything in a cluster.

They are defined once so that creation, crash recovery and removal agree. All of `deploy` and the CLI use them.
"""

import glob
import ipaddress
import os
import re
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Final

from argosy._base.ip_families import IPV4
from argosy._base.well_known import (
    IMAGE_STORE_DIR,
    LOGS_ROOT,
    RUN_ROOT,
    STATE_ROOT,
    SYSTEM_STATE_ROOT,
)
from argosy.deploy.spec.entries import Area, Declaration, Entries, Entry

STATE, RUN, CACHE, IMAGES = Area.STATE, Area.RUN, Area.CACHE, Area.IMAGES
CACHE_ROOT: Final = "/var/cache/argosy" if STATE_ROOT == SYSTEM_STATE_ROOT else f"{os.path.dirname(STATE_ROOT)}/cache"
"""Root's is not under a home directory, which `sudo` may take from a user who must not choose what root runs."""

NAME_PATTERN: Final = re.compile(r"[a-z0-9]([a-z0-9-]{0,30}[a-z0-9])?")
HOST_NAME_PATTERN: Final = re.compile(r"[a-z0-9]([a-z0-9-]*[a-z0-9])?(\.[a-z0-9]([a-z0-9-]*[a-z0-9])?)*")
MAX_CLUSTER_NAME_LENGTH: Final = 49
"""The longest cluster name that is still a valid node name with kind's `-control-plane` suffix."""

LAN_CIDR: Final = "10.77.0.0/16"
"""The LAN of a machine's first cluster. `argosy.deploy.network.lan_cidrs` assigns others to further clusters."""
LAN_PREFIX_BITS: Final = 16
IPV6_LINK_PREFIX_BITS: Final = 64
LAN_GATEWAY_IP: Final = "10.77.0.1"
MACHINE_IP: Final = "10.77.0.2"
"""The source address that pods see for connections from the host."""
CLUSTER_CIDR: Final = "10.244.0.0/16"
WIDE_CLUSTER_CIDR: Final = "10.240.0.0/12"
"""The pod CIDR for clusters with more nodes than CLUSTER_CIDR has /24 subnets."""
SERVICE_CIDR: Final = "10.96.0.0/16"
CLUSTER_CIDR_IPV6: Final = "fd00:10:244::/56"
WIDE_CLUSTER_CIDR_IPV6: Final = "fd00:10:240::/48"
SERVICE_CIDR_IPV6: Final = "fd00:10:96::/112"
"""Unique local addresses (RFC 4193), the ones that kind uses."""
DNS_SERVICE_IP: Final = "10.96.0.10"
LOAD_BALANCER_POOL: Final = "10.77.200.0/24"
"""The LAN addresses for LoadBalancer Services."""
CLUSTER_DOMAIN: Final = "cluster.local"
BRIDGE_NAME: Final = "br0"
UPLINK_DEVICE: Final = "tap0"
"""The LAN's device for outbound access."""
UPLINK_CIDRS: Final = ("10.0.2.0/24", "198.19.254.0/24", "172.31.254.0/24", "192.168.254.0/24")
"""The subnets that the uplink can use. The first is slirp4netns's default."""
UPLINK_CIDR_IPV6: Final = "fd00::/64"
"""The uplink's IPv6 subnet, which slirp4netns cannot change."""
UPLINK_DNS_IPV6: Final = "fd00::3"

ETCD_CLIENT_PORT: Final = 2379
ETCD_PEER_PORT: Final = 2380
API_PORT: Final = 6443
API_GRPC_PORT: Final = 6444
KUBELET_PORT: Final = 10250
CONTROLLERS_PORT: Final = 10257
EXTERNALGRPC_PORT: Final = 8086
SCHEDULER_PORT: Final = 10259
"""The scheduler's port for health checks and metrics."""
DNS_PORT: Final = 53
DNS_METRICS_PORT: Final = 9153
LOCAL_REGISTRY_PORT: Final = 5001
"""The local registry's host port, as in kind's guide."""
REGISTRY_GATEWAY_PORT: Final = 10270
"""The port of `argosy.deploy.network.registry_gateway` on each node's loopback."""
REGISTRY_KEY_HEADER: Final = "Argosy-Registry-Key"
REGISTRY_TLS_HEADER: Final = "Argosy-Registry-Tls"
"""Makes the gateway use only TLS, and verify the registry's certificate."""
CACHE_KEY_HEADER: Final = "Cookie"
"""Carries the gateway's key in requests to the image cache. After a redirect, Go passes any other header on."""

MAX_MEMBERS: Final = 250
"""The limit on each of etcd members, API servers and nodes, whose number is the last byte of their address."""
MAX_SEGMENTS: Final = 9
"""The maximum number of subnets on a LAN. The second uses 10.77.8.0/24, and the last 10.77.15.0/24."""
FIRST_HOLLOW_IP: Final = "10.77.16.1"
HOLLOW_NODE_CIDR: Final = "10.77.16.0/20"
MAX_HOLLOW_NODES: Final = 3500
"""The limit on hollow nodes. Each takes a /24 of the wide pod CIDR, which must also fit the real nodes."""
START_GATE_FILE: Final = "go-ahead"
"""The base name of `Layout.start_gate_file`, which a node sees in a different directory."""


def check_name(name: str) -> str:
    """Validate the name of a node group or joining machine. Raises ValueError unless it fits in a host name."""
    if not NAME_PATTERN.fullmatch(name):
        raise ValueError(
            f"{name!r}: a name must have 1 to 32 lower-case letters, digits and dashes, and not start or end "
            "with a dash"
        )
    return name


def is_cluster_name(name: str) -> bool:
    """Return whether a cluster could have this name."""
    return len(name) <= MAX_CLUSTER_NAME_LENGTH and HOST_NAME_PATTERN.fullmatch(name) is not None


def check_cluster_name(name: str) -> str:
    """Validate a cluster name. As in kind, it may contain dots, for version numbers. Raises ValueError."""
    if not is_cluster_name(name):
        raise ValueError(
            f"{name!r}: a name has 1 to {MAX_CLUSTER_NAME_LENGTH} lower-case letters, digits, dashes and dots; "
            "each part between dots begins and ends with a letter or digit"
        )
    return name


def find_overlap(cidr: str, others: Iterable[str]) -> str:
    """Return the first of `others` that overlaps `cidr`, or an empty string."""
    return next((other for other in others if ipaddress.ip_network(cidr).overlaps(ipaddress.ip_network(other))), "")


def translate_to_lan(lan: str, address: str) -> str:
    """Translate an address or CIDR from the default LAN, 10.77.0.0/16, to `lan`."""
    return ".".join(lan.split(".")[:2] + address.split(".")[2:])


def lan_ipv6_cidr(lan: str) -> str:
    """Return a LAN's IPv6 CIDR, which mirrors the IPv4 one: 10.77.0.0/16 has fd00:10:77::/48."""
    return str(ipaddress.IPv6Network("fd00:{}:{}::/48".format(*lan.split("."))))


def address_in_family(address: str, family: str) -> str:
    """Return a LAN address in the given family: 10.77.3.1 becomes fd00:10:77::3:1, and a /24 becomes a /120."""
    return _to_family("fd00:{}:{}::{}:{}", address, family)


def routed_address_in_family(address: str, family: str) -> str:
    """Return an off-link LAN address in the given family: 10.77.4.1 becomes fd00:10:77:4::1.

    ARP responds for every address of a host, but neighbour discovery only for those on the link. These addresses
    therefore lie outside the link's /64, and the LAN's router has routes to them.
    """
    return _to_family("fd00:{}:{}:{}::{}", address, family)


def _to_family(pattern: str, address: str, family: str) -> str:
    if family == IPV4:
        return address
    host, _, bits = address.partition("/")
    found = ipaddress.IPv6Address(pattern.format(*host.split(".")))
    return f"{found}/{int(bits) + 96}" if bits else str(found)


def etcd_ip(number: int, lan: str = LAN_CIDR) -> str:
    """Return the IP address of the etcd member with this number, on the cluster's LAN with the CIDR `lan`."""
    return translate_to_lan(lan, f"10.77.1.{number}")


def control_plane_ip(number: int, lan: str = LAN_CIDR) -> str:
    """Return the IP address of the control plane with this number, on the cluster's LAN with the CIDR `lan`."""
    return translate_to_lan(lan, f"10.77.2.{number}")


def ingress_client_ip(number: int, lan: str = LAN_CIDR) -> str:
    """Return the source IP address from which the ingress on control plane `number` connects to pods.

    It differs from the API server's address, so that NetworkPolicies can tell the two apart.
    """
    return translate_to_lan(lan, f"10.77.4.{number}")


def gateway_api_cidr(number: int, lan: str = LAN_CIDR) -> str:
    """Return the CIDR of the Gateway addresses that control plane `number` serves on the cluster's LAN."""
    return translate_to_lan(lan, f"10.77.{100 + number}.0/24")


def node_ip(number: int, lan: str = LAN_CIDR, segments: int = 1) -> str:
    """Return a node's LAN address. Nodes are assigned to segments round-robin."""
    further = (number - 1) % segments
    return translate_to_lan(lan, f"10.77.{7 + further if further else 3}.{number}")


def etcd_member_name(number: int) -> str:
    return f"etcd-{number}"


@dataclass(frozen=True)
class Layout:
    """Computes the file paths and the namespace and cgroup names of one cluster from the cluster's name.

    Every entry of the state, run and cache directories is declared here (`argosy.deploy.spec.entries`).
    """

    name: str

    def __post_init__(self) -> None:
        check_cluster_name(self.name)

    # ---- directories

    @property
    def state_dir(self) -> str:
        """The directory of the cluster's persistent state, such as certificates and etcd data."""
        return f"{STATE_ROOT}/{self.name}"

    @property
    def state_root(self) -> str:
        """The directory of all of this user's clusters."""
        return STATE_ROOT

    @property
    def run_dir(self) -> str:
        """The directory of the cluster's runtime files, such as sockets."""
        return f"{RUN_ROOT}/{self.name}"

    @property
    def log_dir(self) -> str:
        return f"{LOGS_ROOT}/{self.name}"

    @property
    def cache_dir(self) -> str:
        """The directory of what all of this user's clusters share, and can make again."""
        return CACHE_ROOT

    @property
    def image_store_dir(self) -> str:
        """The directory of the unpacked images that this user's nodes and templates link to."""
        return IMAGE_STORE_DIR

    @classmethod
    def list_declarations(cls, area: Area) -> list[Declaration]:
        """Return the declarations of everything that Argosy writes in one of these directories."""
        return [item for item in vars(Layout).values() if isinstance(item, Declaration) and item.area is area]

    @classmethod
    def is_declared(cls, area: Area, path: str) -> bool:
        """Return whether Argosy writes a path, given relative to the area. Its temporary file counts too."""
        return any(item.covers(path.removesuffix(".new")) for item in cls.list_declarations(area))

    def find_paths(self, declared: Declaration) -> list[str]:
        """Return the paths of a declaration's entries that exist, in order."""
        directory = getattr(self, declared.area.value)
        return [f"{directory}/{name}" for name in sorted(glob.glob(declared.pattern, root_dir=directory))]

    # ---- the state directory

    creating_record = Entry(STATE, "creating.json")
    created_record = Entry(STATE, "created.json")
    removing_record = Entry(STATE, "removing.json")
    """One of these three shows whose directory this is (`argosy.deploy.spec.ownership`)."""
    config_file = Entry(STATE, "cluster.json")
    """The cluster's `argosy.deploy.spec.cluster.ClusterConfig` as JSON."""
    restore_marker_file = Entry(STATE, "restoring.json")
    restored_snapshot_file = Entry(STATE, "store.db")
    """The etcd snapshot of a backup, while it is being restored."""
    unfinished_file = Entries(STATE, "unfinished-*.json")
    """The record of a command that has begun to change the cluster."""
    inventory_dir = Entry(STATE, "inventory")
    """The record of the entries that cannot be made again, which tells a missing one from a new one."""
    stopped_files_list = Entry(STATE, "inventory/stopped")
    kubeconfigs_file = Entry(STATE, "kubeconfigs.json")
    """The file that lists the kubeconfigs into which the cluster administrator's certificate was written."""
    control_planes_file = Entry(STATE, "planes.json")
    """The list of control planes, as last reported by etcd."""
    endpoints_file = Entries(STATE, "*.endpoints")
    """The file in which the named API server saves etcd's endpoints once they differ from its command line's."""
    registries_file = Entry(STATE, "registries.json", holds="the nodes' registry settings")
    audit_policy_file = Entry(STATE, "audit-policy.yaml", holds="the audit policy")
    scheduler_config_file = Entry(STATE, "scheduler-config.json", holds="the scheduler's configuration")
    flag_files_dir = Entry(STATE, "files")
    """The restored copies of the files that flags name, such as the keys that encrypt Secrets."""
    manifests_digest_file = Entry(STATE, "manifests.sha256")
    file_settings_file = Entry(STATE, "file-settings.json")
    """The names of the settings in the configuration file that `argosy up` last applied."""
    replaced_components_file = Entry(STATE, "components.json", holds="which built-in components were replaced")
    outbound_rules_file = Entry(STATE, "outbound.nft")
    """The rules that restrict the outbound access of a check's temporary cluster."""
    kept_check_file = Entry(STATE, "kept-check.json")
    """The record that a check has kept this cluster, and that no check uses it now."""
    docker_bridge_file = Entry(STATE, "docker-bridge.json")
    kind_shim_marker_file = Entry(STATE, "created-by-kind-shim")
    _pki_dir = Entry(STATE, "pki")
    _external_etcd_tls_file = Entries(STATE, "pki/external-etcd*", holds="a credential for the external etcd")
    _root_key_file = Entries(STATE, "pki/*ca.key", holds="a CA's key")
    _service_account_key_file = Entry(STATE, "pki/sa.key", holds="the ServiceAccount key")
    stores_dir = Entry(STATE, "stores")
    etcd_data_dir = Entries(STATE, "stores/*")
    new_member_file = Entries(STATE, "stores/*.is-new")
    """The record that an etcd member has never started (argosy.deploy.spec.new_members)."""
    etcd_disk_file = Entries(STATE, "stores/*.disk")
    discarded_dir = Entry(STATE, "discarded")
    """The copies of data that a user has chosen to give up."""
    nodes_dir = Entry(STATE, "nodes")
    node_dir = Entries(STATE, "nodes/*")
    """The directory on the host that holds a node's persistent state."""
    node_boot_spec_file = Entries(STATE, "nodes/*/boot.json")
    node_pki_dir = Entries(STATE, "nodes/*/var/lib/kubelet/pki")
    """The PKI directory of a joined node, which it sees as `argosy.deploy.nodes.node.KUBELET_PKI_DIR`."""
    node_secret_history_dir = Entries(STATE, "nodes/*/var/lib/kubelet/secret-history")
    """What `secret_history_dir` is on a joined machine. Its key has the same path with `.key`."""
    shared_volumes_dir = Entry(STATE, "shared-volumes")
    """The ReadWriteMany volumes, which every node mounts. The list of a stopped cluster's files notices lost ones."""
    recording_dir = Entry(STATE, "recording")
    """The directory of the recording in progress (argosy._diagnosis.recording)."""
    secret_history_dir = Entry(STATE, "secret-history")
    """The encrypted values that Secrets have had, for redaction (argosy._diagnosis.recording.secret_history)."""
    images_dir = Entry(STATE, "images")
    """The directory of the image archives that are loaded into the cluster's nodes."""
    loaded_images_dir = Entry(STATE, "images/loaded", holds="the loaded images")
    """The directory of the image archives that users have loaded."""
    registry_dir = Entry(STATE, "registry", holds="the local registry's images")
    """The local registry's storage directory."""

    @property
    def pki_dir(self) -> str:
        """The directory of the cluster's certificates and keys. `argosy explore` overrides it."""
        return self._pki_dir

    @property
    def secret_history_key_file(self) -> str:
        """The key of `secret_history_dir`. Whoever has it can sign a token that reads every Secret anyway."""
        return f"{self.pki_dir}/sa.key"

    # ---- the run directory

    boot_file = Entry(RUN, "boot")
    """The file that says in which boot of the machine or container the others were written."""
    supervisor_lock = Entry(RUN, "supervisor.lock")
    """The lock that the supervisor holds, which contains its PID."""
    pid_file = Entry(RUN, "supervisor.pid")
    """The file from which systemd reads the PID of the cluster's supervisor. systemd also deletes the file."""
    starting_file = Entry(RUN, "starting.json")
    """The file that identifies a starting supervisor until its control socket is open."""
    children_file = Entry(RUN, "children.json")
    """The PID and start time of each process of the supervisor, with which the next one takes them over."""
    component_pids_file = Entry(RUN, "component-pids.json")
    """The list of the processes behind the pods in kube-system, which the metrics server reads."""
    control_socket = Entry(RUN, "control.sock")
    """The Unix socket on which the cluster's supervisor process accepts commands."""
    _api_socket = Entries(RUN, "api*.sock")
    etcd_socket = Entry(RUN, "store.sock")
    """The socket for reading an API-only cluster's etcd, which has no network address."""
    node_groups_socket = Entry(RUN, "node-groups.sock")
    """The socket on which the autoscaler requests nodes."""
    lan_markers_dir = Entry(RUN, "lan")
    machine_markers_dir = Entry(RUN, "machine")
    """These two record what was done to the network (`argosy.deploy.network`)."""
    chaos_dir = Entry(RUN, "chaos")
    """The directory in which `argosy chaos` records the cluster's active faults."""
    chaos_lock_file = Entry(RUN, "chaos.lock")
    run_lock_file = Entries(RUN, "run-*.lock")
    """A run of `argosy check` or `argosy chaos test` holds this for as long as its process lives."""
    upgrade_lock_file = Entry(RUN, "upgrade.lock")
    chaos_schedule_file = Entry(RUN, "chaos-schedule.json")
    fault_controls_dir = Entry(RUN, "controls")
    fault_controls_path = Entries(RUN, "controls/*")
    """Where the files are that tell a process about faults: a node's directory, or another process's prefix."""
    docker_endpoint_file = Entry(RUN, "docker-endpoint.json")
    """The marker without which the cluster's container in Docker cannot start. It names the engine."""
    docker_endpoint_lock = Entry(RUN, "docker-endpoint.lock")
    registry_key_file = Entry(RUN, "registry.key")
    """The key with which nodes pull from registries on the host's loopback."""
    registry_config_file = Entries(RUN, "registry-*.yml")
    """The registry's configuration file. The port is in its name so that changing it forces a restart."""
    image_cache_file = Entries(RUN, "image-cache-*")
    """The socket or configuration of one of the image cache's proxies."""
    ingress_dir = Entries(RUN, "ingress-*")
    """The nginx configuration and certificates of the ingress on the control plane with this number."""

    def fault_controls_file(self, process: str) -> str:
        """Return the file through which faults reach a process's clock and disk
        (argosy._servers.daemon.fault_controls).
        """
        return f"{self.fault_controls_path(process)}.ctl"

    def hold_file(self, process: str) -> str:
        """Return the file that exists while a fault keeps a process from starting."""
        return f"{self.fault_controls_path(process)}.hold"

    def start_gate_file(self, node: str) -> str:
        """Return the file that must exist before a node's kubelet and proxy start."""
        return f"{self.fault_controls_path(node)}/{START_GATE_FILE}"

    def api_socket(self, number: int = 1) -> str:
        """Return the path of the Unix socket of API server `number`."""
        return self._api_socket("" if number == 1 else f"-{number}")

    def api_sockets(self, apiservers: int) -> list[str]:
        """Return the socket path of each API server, given how many API servers there are."""
        return [self.api_socket(number) for number in range(1, apiservers + 1)]

    # ---- the cache directory

    former_image_store_dir = Entry(CACHE, "containerd")
    """The unpacked images before state format 12."""
    pulled_images_dir = Entry(CACHE, "pulled")
    """The public images that clusters have pulled (`argosy.deploy.images.pull_cache`)."""

    # ---- the image store

    _image_store_entry = Entries(IMAGES, "*-*")
    """A layer or blob, or a scratch directory (`argosy.deploy.images.store.entries`)."""
    _image_store_log = Entry(IMAGES, "prepare.log")

    # ---- locks and logs

    @property
    def lock_file(self) -> str:
        """The lock for commands that change the cluster. It is outside the run directory, which they may delete."""
        return f"{os.path.dirname(self.run_dir)}/.{self.name}.lock"

    @property
    def allocation_lock_file(self) -> str:
        """The lock for what all of this user's clusters draw on: ports, CIDRs and shared bridges."""
        return f"{os.path.dirname(self.run_dir)}/.port.lock"

    @property
    def renewal_lock_file(self) -> str:
        """The lock file that certificate renewal and the supervisor hold for as long as they hold `lock_file`.

        A command that finds the cluster locked by one of them can then wait for it instead of failing.
        """
        return f"{os.path.dirname(self.run_dir)}/.{self.name}.renewal"

    def log_file(self, process: str) -> str:
        """Return the log file of a process named as in `argosy status`, such as `etcd-1` or `node-1/agent`."""
        return f"{self.log_dir}/{process}.log"

    def error_log_file(self, process: str) -> str:
        """Return the file that captures a process's stdout and stderr."""
        return f"{self.log_dir}/{process}.err"

    # ---- namespaces and cgroups

    @property
    def netns_prefix(self) -> str:
        """The prefix of this cluster's network namespace names."""
        return f"argosy-{self.name}-"

    def netns_name(self, member: str) -> str:
        """Return the network namespace of a member such as `lan`, `etcd-1`, `cp-1` or `node-1`."""
        return self.netns_prefix + member

    def netns_path(self, member: str) -> str:
        """Return the path under /run/netns of the network namespace of a host on the cluster's LAN."""
        return f"/run/netns/{self.netns_name(member)}"

    @property
    def cgroup(self) -> str:
        """The cluster's cgroup, relative to the root of each hierarchy."""
        return f"argosy/{self.name}"

    def node_cgroup(self, node: str) -> str:
        """Return the name of the cgroup that holds all of a node's processes."""
        return f"{self.cgroup}/{node}"


def registry_endpoint(url: str) -> str:
    """Return the URL that serves a registry's API. Only Docker Hub's differs from the registry's name."""
    return "https://registry-1.docker.io" if url == "https://docker.io" else url
