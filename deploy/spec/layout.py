"""Where everything of a cluster is, and what it is called: folders, namespaces, addresses. Pure.

One place says it, so that making, finding after a crash and removing agree. Used by everything in `deploy` and by the
command line.
"""

from __future__ import annotations

import ipaddress
import os
import re
from dataclasses import dataclass
from typing import Final

from argosy.base.ip_families import IPV4
from argosy.base.places import DEFAULT_NAME as DEFAULT_NAME
from argosy.base.places import HOLLOW_LABEL as HOLLOW_LABEL
from argosy.base.places import LOGS_ROOT, RUN_ROOT, STATE_ROOT

NAME_PATTERN: Final = re.compile(r"[a-z0-9]([a-z0-9-]{0,30}[a-z0-9])?")
HOST_NAME: Final = re.compile(r"[a-z0-9]([a-z0-9-]*[a-z0-9])?(\.[a-z0-9]([a-z0-9-]*[a-z0-9])?)*")
MAX_CLUSTER_NAME: Final = 38
"""With kind's `-control-plane` after it, the longest name of a node."""

LAN_CIDR: Final = "10.77.0.0/16"
"""Of the first cluster on a machine; `argosy.deploy.network.ranges` gives each beside it a range of its own."""
LAN_PREFIX_BITS: Final = 16
GATEWAY: Final = "10.77.0.1"
MACHINE_IP: Final = "10.77.0.2"
"""Whom pods see when the machine itself asks them."""
CLUSTER_CIDR: Final = "10.244.0.0/16"
WIDE_CLUSTER_CIDR: Final = "10.240.0.0/12"
"""For more nodes than a /24 each of the other would do for."""
SERVICE_CIDR: Final = "10.96.0.0/16"
CLUSTER_CIDR_IPV6: Final = "fd00:10:244::/56"
WIDE_CLUSTER_CIDR_IPV6: Final = "fd00:10:240::/48"
SERVICE_CIDR_IPV6: Final = "fd00:10:96::/112"
"""Unique local addresses (RFC 4193), the ones that kind uses."""
DNS_SERVICE_IP: Final = "10.96.0.10"
LOAD_BALANCER_POOL: Final = "10.77.200.0/24"
"""Of the LAN's addresses."""
CLUSTER_DOMAIN: Final = "cluster.local"
UPLINK: Final = "tap0"
"""The LAN's link to the world outside."""
UPLINK_DNS: Final = "10.0.2.3"
UPLINK_DNS_IPV6: Final = "fd00::3"

ETCD_CLIENT_PORT: Final = 2379
ETCD_PEER_PORT: Final = 2380
API_PORT: Final = 6443
API_GRPC_PORT: Final = 6444
AGENT_PORT: Final = 10250
CONTROLLERS_PORT: Final = 10257
EXTERNALGRPC_PORT: Final = 8086
SCHEDULER_PORT: Final = 10259
"""Where these two tell of themselves."""
DNS_PORT: Final = 53
DNS_METRICS_PORT: Final = 9153
LOCAL_REGISTRY_PORT: Final = 5001
"""On the host, as kind's guide has it."""
REGISTRY_GATEWAY_PORT: Final = 10270
"""On each node's loopback (`argosy.deploy.network.registry_gateway`)."""
REGISTRY_KEY_HEADER: Final = "Argosy-Registry-Key"

MAX_MEMBERS: Final = 250
"""Stores, API servers or nodes of one cluster: the last byte of an address counts them."""
MAX_SEGMENTS: Final = 9
"""The nodes of the second have 10.77.8.0/24, those of the last 10.77.15.0/24."""
FIRST_HOLLOW_IP: Final = "10.77.16.1"
HOLLOW_RANGE: Final = "10.77.16.0/20"
MAX_HOLLOW_NODES: Final = 3500
"""Each has a /24 of the wide cluster network, and the real ones have theirs."""
GO_AHEAD: Final = "go-ahead"
"""The name of `Layout.go_ahead_file`, which a node sees in another folder."""


def check_name(name: str) -> str:
    """Of a node group, or a machine that joins. Raises ValueError when it could not be part of a host name."""
    if not NAME_PATTERN.fullmatch(name):
        raise ValueError(f"{name!r}: a name has 1 to 32 lower-case letters, digits and dashes, no dash at its ends")
    return name


def check_cluster_name(name: str) -> str:
    """Dots are fine, as in kind: jobs call their clusters after versions. Raises ValueError."""
    if len(name) > MAX_CLUSTER_NAME or not HOST_NAME.fullmatch(name):
        raise ValueError(
            f"{name!r}: a name has 1 to {MAX_CLUSTER_NAME} lower-case letters, digits, dashes and dots; "
            "each part between dots begins and ends with a letter or digit"
        )
    return name


def on(lan: str, address: str) -> str:
    """What `address` of the LAN 10.77.0.0/16, or a range there, is on another LAN."""
    return ".".join(lan.split(".")[:2] + address.split(".")[2:])


def lan_ipv6(lan: str) -> str:
    """All IPv6 addresses of a LAN. They are spelled like its IPv4 ones: 10.77.0.0/16 has fd00:10:77::/48."""
    return str(ipaddress.IPv6Network("fd00:{}:{}::/48".format(*lan.split("."))))


def twin(address: str, family: str) -> str:
    """A member's address on the LAN in that family: beside 10.77.3.1 it has fd00:10:77::3:1. A /24 becomes a /120."""
    return _twin("fd00:{}:{}::{}:{}", address, family)


def routed_twin(address: str, family: str) -> str:
    """The same for an address that is not on the member's link: beside 10.77.4.1 it has fd00:10:77:4::1.

    ARP answers for every address of a host, neighbour discovery only for those on the link. So these lie outside the
    link's /64, and the LAN's router knows the way.
    """
    return _twin("fd00:{}:{}:{}::{}", address, family)


def _twin(pattern: str, address: str, family: str) -> str:
    if family == IPV4:
        return address
    host, _, bits = address.partition("/")
    found = ipaddress.IPv6Address(pattern.format(*host.split(".")))
    return f"{found}/{int(bits) + 96}" if bits else str(found)


def store_ip(number: int, lan: str = LAN_CIDR) -> str:
    return on(lan, f"10.77.1.{number}")


def control_ip(number: int, lan: str = LAN_CIDR) -> str:
    return on(lan, f"10.77.2.{number}")


def ingress_client_ip(number: int, lan: str = LAN_CIDR) -> str:
    """From which the ingress of a control-plane group dials pods: network policies tell it from the API server."""
    return on(lan, f"10.77.4.{number}")


def gateway_range(number: int, lan: str = LAN_CIDR) -> str:
    """The addresses at which a control-plane group serves Gateways."""
    return on(lan, f"10.77.{100 + number}.0/24")


def node_ip(number: int, lan: str = LAN_CIDR, segments: int = 1) -> str:
    """Nodes are put into the segments in turn."""
    further = (number - 1) % segments
    return on(lan, f"10.77.{7 + further if further else 3}.{number}")


def store_name(number: int) -> str:
    return f"etcd-{number}"


@dataclass(frozen=True)
class Layout:
    """The paths and names of one cluster."""

    name: str

    def __post_init__(self) -> None:
        check_cluster_name(self.name)

    # ---- files

    @property
    def state(self) -> str:
        return f"{STATE_ROOT}/{self.name}"

    @property
    def run(self) -> str:
        return f"{RUN_ROOT}/{self.name}"

    @property
    def logs(self) -> str:
        return f"{LOGS_ROOT}/{self.name}"

    @property
    def pki(self) -> str:
        return f"{self.state}/pki"

    @property
    def config_file(self) -> str:
        """What the cluster is to be: `argosy.deploy.spec.cluster.ClusterConfig` as JSON."""
        return f"{self.state}/cluster.json"

    @property
    def kubeconfigs_file(self) -> str:
        """Whose kubeconfigs have the administrator's certificate."""
        return f"{self.state}/kubeconfigs.json"

    @property
    def planes_file(self) -> str:
        """Where the cluster's control planes were when the store was last asked."""
        return f"{self.state}/planes.json"

    @property
    def children_file(self) -> str:
        """What runs: pid and start time of every child, for the supervisor that adopts them."""
        return f"{self.run}/children.json"

    @property
    def lock_file(self) -> str:
        """Of the command that changes the cluster. It may also remove the cluster, so it is beside what goes then."""
        return f"{os.path.dirname(self.run)}/.{self.name}.lock"

    @property
    def renewal_lock_file(self) -> str:
        """Held around `lock_file` while certificates are renewed: a command waits for that, and is not refused."""
        return f"{os.path.dirname(self.run)}/.{self.name}.renewal"

    @property
    def supervisor_lock(self) -> str:
        """Held by the supervisor, with its pid."""
        return f"{self.run}/supervisor.lock"

    @property
    def pid_file(self) -> str:
        """The supervisor's, for systemd, which removes it."""
        return f"{self.run}/supervisor.pid"

    @property
    def starting_file(self) -> str:
        """Names the supervisor from when it is told to start until it listens."""
        return f"{self.run}/starting.json"

    @property
    def control_socket(self) -> str:
        return f"{self.run}/control.sock"

    @property
    def store_socket(self) -> str:
        """Where the store of an API only is read, which has no address."""
        return f"{self.run}/store.sock"

    @property
    def node_groups_socket(self) -> str:
        """Where the autoscaler asks for nodes."""
        return f"{self.run}/node-groups.sock"

    @property
    def chaos(self) -> str:
        """Which faults are in force, for whoever is to heal them."""
        return f"{self.run}/chaos"

    def controls(self, process: str) -> str:
        """Of a node, the folder of its processes' files; of others, how theirs begin."""
        return f"{self.run}/controls/{process}"

    def controls_file(self, process: str) -> str:
        """By which faults reach a process's clock and disk (argosy.daemon.fault_controls)."""
        return f"{self.controls(process)}.ctl"

    def hold_file(self, process: str) -> str:
        """There while a fault keeps a process from being started."""
        return f"{self.controls(process)}.hold"

    def go_ahead_file(self, node: str) -> str:
        """A node's agent and proxy are not started before it is there."""
        return f"{self.controls(node)}/{GO_AHEAD}"

    @property
    def recording(self) -> str:
        """The folder in which one is made (argosy.recording)."""
        return f"{self.state}/recording"

    @property
    def images(self) -> str:
        return f"{self.state}/images"

    @property
    def loaded_images(self) -> str:
        """Archives that were loaded by hand."""
        return f"{self.images}/loaded"

    @property
    def registry(self) -> str:
        """What was pushed to the cluster's own registry."""
        return f"{self.state}/registry"

    @property
    def registry_key(self) -> str:
        """By which nodes pull from registries on this machine's loopback."""
        return f"{self.run}/registry.key"

    def registry_config(self, port: int) -> str:
        """Named by the port, so that another port is another command line, which restarts the registry."""
        return f"{self.run}/registry-{port}.yml"

    def api_socket(self, number: int = 1) -> str:
        return f"{self.run}/api.sock" if number == 1 else f"{self.run}/api-{number}.sock"

    def api_sockets(self, apiservers: int) -> list[str]:
        return [self.api_socket(number) for number in range(1, apiservers + 1)]

    def endpoints_file(self, process: str) -> str:
        """Where an API server keeps the store's endpoints once they are others than its flags say."""
        return f"{self.state}/{process}.endpoints"

    def store(self, name: str) -> str:
        return f"{self.state}/stores/{name}"

    def node(self, node: str) -> str:
        return f"{self.state}/nodes/{node}"

    def node_pki(self, node: str) -> str:
        """Keys and certificates of a node that joined; inside of it `argosy.deploy.nodes.node.OWN_PKI`."""
        return f"{self.node(node)}/var/lib/kubelet/pki"

    def ingress(self, number: int) -> str:
        """Configuration and certificates of the nginx of one control-plane group."""
        return f"{self.run}/ingress-{number}"

    def log(self, process: str) -> str:
        """The log of a process by its name in `argosy status`, such as `etcd-1` or `node-1/agent`."""
        return f"{self.logs}/{process}.log"

    def error_log(self, process: str) -> str:
        """What a process prints, beside the log that it writes itself."""
        return f"{self.logs}/{process}.err"

    # ---- namespaces and control groups

    @property
    def prefix(self) -> str:
        """What the names of this cluster's network namespaces begin with."""
        return f"argosy-{self.name}-"

    def namespace(self, member: str) -> str:
        """The network namespace of `lan`, `etcd-1`, `cp-1`, `node-1`."""
        return self.prefix + member

    def namespace_path(self, member: str) -> str:
        return f"/run/netns/{self.namespace(member)}"

    @property
    def cgroup(self) -> str:
        """The cluster's control group, below the root of every hierarchy."""
        return f"argosy/{self.name}"

    def node_cgroup(self, node: str) -> str:
        return f"{self.cgroup}/{node}"


def member_of(namespace: str) -> tuple[str, str]:
    """Cluster and member of a namespace's name. Raises ValueError for one that is not ours.

    Names may hold dashes, so the member is what ends in a known way.
    """
    match = re.fullmatch(r"argosy-(?P<name>.+?)-(?P<member>lan|etcd-\d+|cp-\d+|node-.+)", namespace)
    if match is None:
        raise ValueError(f"{namespace!r} is no namespace of a cluster")
    return match["name"], match["member"]
