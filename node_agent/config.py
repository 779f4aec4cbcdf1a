"""The kubelet's command-line flags and their defaults."""

import re
from collections.abc import Callable
from dataclasses import dataclass

from argosy._kube import versions
from argosy._servers.daemon.flags import choice_parser, option, parse_seconds, split_commas

DEFAULT_HARD_EVICTION_THRESHOLDS = (
    "memory.available<100Mi",
    "nodefs.available<10%",
    "nodefs.inodesFree<5%",
    "imagefs.available<15%",
    "imagefs.inodesFree<5%",
)
"""Upstream's default hard eviction thresholds (pkg/kubelet/apis/config/v1beta1, `defaults_linux.go`)."""
USER_IDS_PER_POD = 1 << 16
DEFAULT_SYNC_FREQUENCY_S = 10.0
UPSTREAM_SYNC_FREQUENCY_S = 60.0
DEFAULT_PARALLEL_PULLS = 4


def _id_count(text: str) -> int:
    if not text.isdecimal() or not 0 < int(text) < 1 << 31 or int(text) % USER_IDS_PER_POD:
        raise ValueError(f"{text!r}: must be a positive multiple of {USER_IDS_PER_POD} below {1 << 31}")
    return int(text)


def _positive_int(text: str) -> int:
    if not text.isdecimal() or not int(text):
        raise ValueError(f"{text!r}: must be a positive whole number")
    return int(text)


def _duration_parser(low_s: float, high_s: float) -> Callable[[str], float]:
    def read(text: str) -> float:
        if not low_s <= (seconds := parse_seconds(text)) <= high_s:
            raise ValueError(f"{text!r}: must be from {low_s:g}s to {high_s:g}s")
        return seconds

    return read


def _priority_periods(text: str) -> tuple[str, ...]:
    items = tuple(filter(None, text.split(",")))
    if not all(re.fullmatch("-?[0-9]+=[0-9]+", item) for item in items):
        raise ValueError(f"{text!r}: expected PRIORITY=SECONDS,…")
    return items


@dataclass(frozen=True)
class Config:
    """The kubelet's settings, each of which is a command-line flag."""

    node_name: str = option(help="name of the Node object; the certificate's user is system:node:NAME")
    node_ip: str = option(help="IP addresses of the node, comma-separated; the first is the primary")
    api_servers: tuple[str, ...] = option(help="gRPC addresses of the API servers, host:port,…")
    ca: str = option("", "PEM file of the cluster CA")
    certificate: str = option("", "PEM file of this node's client certificate", needs=("ca", "key"))
    key: str = option("", "PEM file of the key for --certificate", needs=("ca", "certificate"))
    runtime_endpoint: str = option("unix:/run/containerd/containerd.sock", "the container runtime, unix:PATH")
    root_dir: str = option("/var/lib/argosy-node", "directory for pod volumes and the kubelet's own files")
    image_dir: str = option("/var/lib/containerd", "the runtime's image directory, used to measure image disk usage")
    local_path_dir: str = option(
        "/var/lib/local-path", "directory for local-path volumes; empty: this node provisions none"
    )
    shared_volumes: bool = option(
        False, "provision ReadWriteMany volumes in /var/lib/shared-volumes, which all nodes must share"
    )
    cluster_name: str = option("argosy", "the cluster's name on this machine, for the commands that Events suggest")
    pod_log_dir: str = option("/var/log/pods", "directory for container logs")
    listen: str = option(
        "",
        "IP:PORT of the kubelet's HTTPS API (logs, exec); empty: disabled",
        needs=("server_certificate", "server_key", "client_ca"),
    )
    server_certificate: str = option("", "PEM file of the HTTPS API's certificate", needs=("server_key", "client_ca"))
    server_key: str = option(
        "", "PEM file of the key for --server-certificate", needs=("server_certificate", "client_ca")
    )
    secret_history: str = option("", "directory in which to keep the values of pods' Secrets, to redact logs")
    rotate_certificates: bool = option(
        False, "request the serving certificate from the cluster, and renew both certificates before they expire"
    )
    enable_system_log_query: bool = option(False, "serve node log queries, such as /logs/?query=kubelet")
    healthz_bind_address: str = option("127.0.0.1", "address for the node-local /healthz endpoint, without TLS")
    healthz_port: int = option(10248, "port of the node-local /healthz endpoint; 0: disabled")
    client_ca: str = option(
        "", "PEM file of the CA that verifies clients of the HTTPS API", needs=("server_certificate", "server_key")
    )
    node_cpus: float = option(0.0, "CPU capacity of the node; 0: that of the machine")
    node_memory_bytes: int = option(0, "memory capacity of the node; 0: that of the machine")
    max_pods: int = option(110, "maximum number of pods per node")
    kube_reserved: tuple[str, ...] = option((), "resources reserved for Kubernetes components: cpu=100m,memory=1Gi,…")
    system_reserved: tuple[str, ...] = option((), "resources reserved for the system, in addition to --kube-reserved")
    reserved_cpus: str = option("", "specific CPUs to reserve, such as 0-1; overrides the reserved CPU amounts")
    reserved_memory: str = option("", "reserved memory per NUMA node: NUMA_NODE:memory=AMOUNT;…")
    swap_behavior: str = option(
        "NoSwap",
        "NoSwap, or LimitedSwap to let Burstable pods swap on cgroup v2",
        read=choice_parser("NoSwap", "LimitedSwap"),
    )
    cpu_manager_policy: str = option(
        "none", "none, or static to give eligible pods exclusive CPUs", read=choice_parser("none", "static")
    )
    cpu_manager_policy_options: tuple[str, ...] = option((), "options of the CPU manager policy: NAME=true,…")
    memory_manager_policy: str = option(
        "None",
        "None, or Static to pin the memory of Guaranteed pods to NUMA nodes",
        read=choice_parser("None", "Static"),
    )
    topology_manager_policy: str = option(
        "none",
        "how strictly devices, CPUs and memory are kept on the same NUMA nodes",
        read=choice_parser("none", "best-effort", "restricted", "single-numa-node"),
    )
    topology_manager_scope: str = option(
        "container", "align resources per container or per pod", read=choice_parser("container", "pod")
    )
    topology_manager_policy_options: tuple[str, ...] = option(
        (), "options of the topology manager policy: NAME=VALUE,…"
    )
    node_labels: tuple[str, ...] = option((), "extra labels of the Node, KEY=VALUE,…")
    register_with_taints: tuple[str, ...] = option((), "taints of the Node when it registers, KEY=VALUE:EFFECT,…")
    provider_id: str = option("", "spec.providerID of the Node: the machine's ID at its cloud provider")
    cloud: str = option(
        "", "aws, gce or azure: drain the node on that cloud's spot interruption notice", needs=("metadata_url",)
    )
    metadata_url: str = option("", "URL of the cloud's metadata service", needs=("cloud",))
    allowed_unsafe_sysctls: tuple[str, ...] = option(
        (), "unsafe sysctls that pods may set, as names or NAME.*; comma-separated"
    )
    image_pull_credentials_verification_policy: str = option(
        "NeverVerifyPreloadedImages",
        "when to verify a pod's credentials for an image already on the node; other values: "
        "AlwaysVerify, NeverVerify, NeverVerifyAllowlistedImages",
    )
    preloaded_images_verification_allowlist: tuple[str, ...] = option(
        (),
        "preloaded images that any pod may use under NeverVerifyAllowlistedImages: NAME or PREFIX/*, comma-separated",
    )
    image_credential_provider_config: str = option(
        "", "a CredentialProviderConfig file, or a directory of them", needs=("image_credential_provider_bin_dir",)
    )
    image_credential_provider_bin_dir: str = option("", "directory of the credential provider executables")
    user_namespaces_ids_per_pod: int = option(
        USER_IDS_PER_POD, "number of user and group IDs for each pod with hostUsers: false", read=_id_count
    )
    user_namespaces_handler: str = option(
        "",
        "runtime handler for hostUsers: false pods without a RuntimeClass, if it supports user "
        "namespaces; empty: the default",
    )
    rootless_id_count: int = option(0, "number of user and group IDs that a rootless node has; 0: it is not rootless")
    sandbox_check_file: str = option(
        "", "report Ready only after a sandbox has started, and record that in this file; empty: no check"
    )
    sandbox_image: str = option(
        "registry.k8s.io/pause:3.9", "the runtime's sandbox image, which the sandbox check waits for"
    )
    fallback_runtime_handler: str = option(
        "", "runtime handler to use if the sandbox check fails with the default one"
    )
    pod_manifest_path: str = option("", "static pod manifest, or a directory of them; empty: none")
    file_check_frequency: float = option(
        20.0,
        "interval at which static pod manifests are reread even without a change notification",
        read=parse_seconds,
    )
    manifest_url: str = option("", "HTTP or HTTPS URL that serves static pod manifests")
    manifest_url_header: tuple[str, ...] = option(
        (), "request header for --manifest-url, NAME:VALUE; repeatable", repeated=True
    )
    http_check_frequency: float = option(20.0, "interval at which --manifest-url is polled", read=parse_seconds)
    cluster_dns: tuple[str, ...] = option((), "DNS servers of pods, comma-separated")
    cluster_domain: str = option("cluster.local", "the cluster's DNS domain")
    cgroup_root: str = option("/", "cgroup under which pods' cgroups are made, as seen from the hierarchy's root")
    cni_conf_dir: str = option("/etc/cni/net.d", "where the CNI configuration is written")
    cni_data_dir: str = option(
        "/run/cni/networks", "directory for pod IP leases; must not survive a reboot of the node"
    )
    other_cni: bool = option(False, "write no CNI configuration; pods wait for another network plugin to write one")
    network_problem_file: str = option("", "file in which kube-proxy reports why pods have no network; empty: none")
    kernel_lacks: tuple[str, ...] = option(
        (), "missing kernel features that network plugins may need, published as a Node annotation"
    )
    pod_mtu: int = option(
        0, "MTU of pod interfaces; 0: the node's MTU, minus the tunnel overhead if there is a tunnel"
    )
    tunnel_expected: bool = option(False, "subtract the tunnel overhead from the pod MTU even before a tunnel exists")
    resolv_conf: str = option("/etc/resolv.conf", "the node's resolver configuration, for dnsPolicy Default")
    node_status_update_s: float = option(10.0, "seconds between node status checks")
    node_status_report_s: float = option(300.0, "seconds between node status reports when nothing has changed")
    node_lease_duration_s: int = option(
        40, "duration of the node's lease; it is renewed after a quarter of it", read=_positive_int
    )
    upstream_timing: bool = option(False, "use upstream's delays where this kubelet is otherwise quicker")
    sync_frequency: float = option(
        0.0,
        "interval of pod syncs, which update mounted ConfigMaps and Secrets; 0: 10 s, or 60 s with upstream timing",
        read=parse_seconds,
    )
    runtime_request_timeout: float = option(120.0, "timeout of most calls to the runtime", read=parse_seconds)
    volume_stats_agg_period: float = option(60.0, "how long the disk usage of volumes is cached", read=parse_seconds)
    serialize_image_pulls: str = option(
        "",
        "true: pull one image at a time; false: no limit; empty: four at a time",
        read=choice_parser("true", "false", ""),
    )
    max_parallel_image_pulls: int = option(0, "limit on parallel image pulls that are not serialized; 0: not set")
    runtime_relist_s: float = option(
        10.0, "seconds between full container relists while the runtime's event stream works"
    )
    eviction_hard: tuple[str, ...] | None = option(
        None,
        "hard eviction thresholds, which evict a pod immediately and are not allocatable: SIGNAL<VALUE,…",
        read=split_commas,
    )
    default_eviction_hard: tuple[str, ...] = option(
        DEFAULT_HARD_EVICTION_THRESHOLDS, "the thresholds without --eviction-hard, which stay allocatable"
    )
    eviction_soft: tuple[str, ...] = option((), "soft eviction thresholds, which have a grace period: SIGNAL<VALUE,…")
    eviction_soft_grace_period: tuple[str, ...] = option(
        (), "how long a soft threshold must be exceeded before eviction: SIGNAL=DURATION,…"
    )
    eviction_max_pod_grace_period: int = option(0, "maximum termination grace period for a soft eviction, in seconds")
    eviction_monitoring_period_s: float = option(10.0, "seconds between checks of the eviction thresholds")
    image_gc_high_threshold: float = option(
        85.0, "disk usage percentage at which unused images are deleted; 100: never"
    )
    image_gc_low_threshold: float = option(80.0, "disk usage percentage at which image garbage collection stops")
    image_gc_period_s: float = option(300.0, "seconds between image garbage collection checks")
    minimum_image_ttl_s: float = option(120.0, "minimum age of an image before it may be deleted, in seconds")
    image_maximum_gc_age: float = option(
        0.0, "time after which an unused image is deleted, whatever the disk usage; 0: never", read=parse_seconds
    )
    pinned_images: tuple[str, ...] = option(
        (), "images that are never deleted, and that a starting node waits for; comma-separated"
    )
    given_images: tuple[str, ...] = option(
        (), "full names of loaded images that are used whatever the pull policy, and never deleted; comma-separated"
    )
    loopback_registry_hosts: str = option(
        "", "containerd's hosts directory for loopback registries; each gets a symlink next to it before a pull"
    )
    pressure_transition_s: float = option(
        300.0, "seconds without pressure before a node pressure condition is cleared"
    )
    max_container_restart_period: float = option(
        300.0, "longest CrashLoopBackOff delay, from 1s to 5m", read=_duration_parser(1, 300)
    )
    cpu_cfs_quota_period: float = option(
        0.1, "period over which CPU limits are enforced, from 1ms to 1s", read=_duration_parser(0.001, 1)
    )
    pod_max_pids: int = option(-1, "maximum number of processes and threads in a pod; 0 or less: no limit")
    container_log_max_bytes: int = option(10 << 20, "a container's log is rotated at this size")
    container_log_max_files: int = option(5, "how many log files a container keeps")
    shutdown_grace_period: str = option(
        "30s", "time that pods get to terminate in a graceful node shutdown; 0s: none"
    )
    shutdown_grace_period_critical_pods: str = option(
        "", "part of the shutdown grace period reserved for critical pods, which stop last; empty: a third"
    )
    shutdown_grace_period_by_pod_priority: tuple[str, ...] = option(
        (), "replaces the shutdown grace periods with one per priority: PRIORITY=SECONDS,…", read=_priority_periods
    )
    shutdown_hands_over: bool = option(
        False,
        "the cluster keeps running without this node: on shutdown, mark pods Failed if a "
        "controller will replace them",
    )
    tracing_endpoint: str = option("", "OpenTelemetry collector that receives spans, host:port; empty: no tracing")
    tracing_sampling_rate_per_million: int = option(0, "how many of a million new traces are sampled")
    log_level: str = option("info", "debug, info, warning or error")
    log_file: str = option("", "log to this file instead of stderr")

    @property
    def node_ips(self) -> tuple[str, ...]:
        """The node's IP addresses, split from the comma-separated `node_ip` setting."""
        return tuple(part for part in self.node_ip.split(",") if part)

    @property
    def pod_sync_period_s(self) -> float:
        """The interval of the pod syncs for which mounted ConfigMaps and Secrets wait."""
        return self.sync_frequency or (
            UPSTREAM_SYNC_FREQUENCY_S if self.upstream_timing else DEFAULT_SYNC_FREQUENCY_S
        )

    @property
    def relist_period_s(self) -> float | None:
        """The seconds between relists while the runtime's events arrive, or None to poll instead, as upstream."""
        return None if self.upstream_timing else self.runtime_relist_s

    @property
    def hard_thresholds(self) -> tuple[str, ...]:
        """The hard eviction thresholds in effect."""
        return self.default_eviction_hard if self.eviction_hard is None else self.eviction_hard

    @property
    def parallel_image_pulls(self) -> int:
        """The number of images that may be pulled at once."""
        if self.serialize_image_pulls == "true":
            return 1
        if self.max_parallel_image_pulls > 0:
            return self.max_parallel_image_pulls
        if self.serialize_image_pulls == "false":
            return max(1, self.max_pods)  # A pod pulls one image at a time.
        return 1 if self.upstream_timing else DEFAULT_PARALLEL_PULLS


def validate_gated_flags(config: Config) -> None:
    """Raise ValueError if a flag is set while its feature gate is off."""
    for name, gate in (
        ("max_container_restart_period", "KubeletCrashLoopBackOffMax"),
        ("cpu_cfs_quota_period", "CustomCPUCFSQuotaPeriod"),
        ("enable_system_log_query", "NodeLogQuery"),
        ("tracing_endpoint", "KubeletTracing"),
    ):
        if getattr(config, name) != getattr(Config, name) and not versions.is_enabled(gate):
            raise ValueError(f"--{name.replace('_', '-')} requires the feature gate {gate}; enable it")
