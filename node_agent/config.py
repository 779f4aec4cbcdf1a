"""The kubelet's command-line flags and their defaults."""

from __future__ import annotations

from dataclasses import dataclass

from argosy.daemon.flags import one_of, option, seconds

EVICTION_HARD = (
    "memory.available<100Mi",
    "nodefs.available<10%",
    "nodefs.inodesFree<5%",
    "imagefs.available<15%",
    "imagefs.inodesFree<5%",
)
"""Upstream's default hard eviction thresholds (pkg/kubelet/apis/config/v1beta1, `defaults_linux.go`)."""
IDS_PER_POD = 1 << 16


def _id_count(text: str) -> int:
    if not text.isdecimal() or not 0 < int(text) < 1 << 31 or int(text) % IDS_PER_POD:
        raise ValueError(f"{text!r}: a multiple of {IDS_PER_POD} is wanted, below {1 << 31}")
    return int(text)


@dataclass(frozen=True)
class Config:
    node_name: str = option(help="name of the Node object; the certificate's user is system:node:NAME")
    node_ip: str = option(help="addresses of the node, comma-separated; the first is where it is reached")
    api_servers: tuple[str, ...] = option(help="gRPC addresses of the API servers, host:port,…")
    ca: str = option("", "PEM file of the cluster's authority")
    certificate: str = option("", "PEM file of this node's client certificate", needs=("ca", "key"))
    key: str = option("", "PEM file of its key", needs=("ca", "certificate"))
    runtime_endpoint: str = option("unix:/run/containerd/containerd.sock", "the container runtime, unix:PATH")
    root_dir: str = option("/var/lib/argosy-node", "pods' volumes and the agent's own files")
    image_dir: str = option("/var/lib/containerd", "where the runtime keeps images: whose disk is looked at for them")
    local_path_dir: str = option(
        "/var/lib/local-path", "where volumes of the class local-path are; empty: this node makes none"
    )
    pod_log_dir: str = option("/var/log/pods", "where containers' logs are")
    listen: str = option(
        "",
        "IP:PORT of the agent's HTTPS API (logs, exec); empty: not served",
        needs=("server_certificate", "server_key", "client_ca"),
    )
    server_certificate: str = option("", "PEM file of the HTTPS API's certificate", needs=("server_key", "client_ca"))
    server_key: str = option("", "PEM file of its key", needs=("server_certificate", "client_ca"))
    rotate_certificates: bool = option(
        False, "ask the cluster for the serving certificate, and for both certificates anew before they end"
    )
    healthz_bind_address: str = option("127.0.0.1", "where /healthz is also served without TLS, for the node itself")
    healthz_port: int = option(10248, "its port; 0: not served")
    client_ca: str = option(
        "", "PEM file of the authority of its clients", needs=("server_certificate", "server_key")
    )
    node_cpus: float = option(0.0, "CPUs that the node offers; 0: the machine's")
    node_memory_bytes: int = option(0, "memory that the node offers; 0: the machine's")
    max_pods: int = option(110, "how many pods the node takes")
    kube_reserved: tuple[str, ...] = option((), "kept from pods for the node's own parts: cpu=100m,memory=1Gi,…")
    system_reserved: tuple[str, ...] = option((), "the same for the system; both add up")
    reserved_cpus: str = option("", "CPUs that are kept for both, such as 0-1, in the place of an amount")
    reserved_memory: str = option("", "where the memory is that pods cannot have: NUMA_NODE:memory=AMOUNT;…")
    cpu_manager_policy: str = option("none", "static: exclusive CPUs for some pods", read=one_of("none", "static"))
    cpu_manager_policy_options: tuple[str, ...] = option((), "of that policy: NAME=true,…")
    memory_manager_policy: str = option(
        "None", "Static: Guaranteed pods' memory is of certain NUMA nodes", read=one_of("None", "Static")
    )
    topology_manager_policy: str = option(
        "none",
        "how strictly devices, CPUs and memory are kept on the same NUMA nodes",
        read=one_of("none", "best-effort", "restricted", "single-numa-node"),
    )
    topology_manager_scope: str = option("container", "whose they are", read=one_of("container", "pod"))
    topology_manager_policy_options: tuple[str, ...] = option((), "of that policy: NAME=VALUE,…")
    node_labels: tuple[str, ...] = option((), "further labels of the Node, KEY=VALUE,…")
    register_with_taints: tuple[str, ...] = option((), "taints of the Node when it registers, KEY=VALUE:EFFECT,…")
    provider_id: str = option("", "spec.providerID of the Node: what its cloud calls the machine")
    cloud: str = option("", "aws, gce or azure: a spot notice of that cloud drains the node", needs=("metadata_url",))
    metadata_url: str = option("", "that cloud's metadata service", needs=("cloud",))
    allowed_unsafe_sysctls: tuple[str, ...] = option(
        (), "kernel settings that pods may have beside the safe ones, also NAME.*; comma-separated"
    )
    image_pull_credentials_verification_policy: str = option(
        "NeverVerifyPreloadedImages",
        "whose right to an image is checked: also AlwaysVerify, NeverVerify, NeverVerifyAllowlistedImages",
    )
    preloaded_images_verification_allowlist: tuple[str, ...] = option(
        (), "with the last of these, the loaded images that are for all pods: NAME or PREFIX/*, comma-separated"
    )
    image_credential_provider_config: str = option(
        "", "a CredentialProviderConfig, or a folder of them", needs=("image_credential_provider_bin_dir",)
    )
    image_credential_provider_bin_dir: str = option("", "the folder of the programs that it names")
    user_namespaces_ids_per_pod: int = option(
        IDS_PER_POD, "how many user and group ids a pod with hostUsers: false has", read=_id_count
    )
    user_namespaces_handler: str = option(
        "", "the runtime's handler for those of them that name no RuntimeClass, if it is able; empty: the default"
    )
    sandbox_check_file: str = option("", "be Ready only once a sandbox has started; record it here; empty: no check")
    sandbox_image: str = option(
        "registry.k8s.io/pause:3.9", "the runtime's sandbox image, which that check waits for"
    )
    fallback_runtime_handler: str = option("", "the handler to use if that check fails with the default one")
    pod_manifest_path: str = option("", "a folder of static pods' manifests, or one such file; empty: none")
    file_check_frequency: float = option(20.0, "how often those are read though nothing told of it", read=seconds)
    manifest_url: str = option("", "an http or https address that answers with static pods")
    manifest_url_header: tuple[str, ...] = option((), "a header for it, NAME:VALUE; may be repeated", repeated=True)
    http_check_frequency: float = option(20.0, "how often it is asked", read=seconds)
    cluster_dns: tuple[str, ...] = option((), "DNS servers of pods, comma-separated")
    cluster_domain: str = option("cluster.local", "domain of services")
    cgroup_root: str = option("/", "cgroup under which pods' cgroups are made, as seen from the hierarchy's root")
    cni_conf_dir: str = option("/etc/cni/net.d", "where the CNI configuration is written")
    cni_data_dir: str = option("/run/cni/networks", "where address leases are kept; must not outlive the node's boot")
    other_cni: bool = option(False, "write no CNI configuration: pods wait for that of another network plug-in")
    network_problem_file: str = option("", "file in which the proxy says why pods have no network; empty: none")
    kernel_lacks: tuple[str, ...] = option((), "what such plug-ins may miss here, for an annotation of the Node")
    pod_mtu: int = option(0, "MTU of pod links; 0: of the node's link, less the tunnel's headers while there is one")
    tunnel_expected: bool = option(False, "leave room for those headers from the start")
    resolv_conf: str = option("/etc/resolv.conf", "the node's resolver configuration, for dnsPolicy Default")
    node_status_update_s: float = option(10.0, "how often the node's status is looked at")
    node_status_report_s: float = option(300.0, "how often it is written though nothing changed")
    node_lease_duration_s: int = option(40, "duration of the node's lease; it is renewed after a quarter of it")
    runtime_relist_s: float = option(10.0, "how often the runtime is asked for all containers while its events flow")
    eviction_hard: tuple[str, ...] = option(
        EVICTION_HARD, "below any of these the node is short, and ends a pod at once: SIGNAL<VALUE,…"
    )
    eviction_soft: tuple[str, ...] = option((), "the same, for those with a grace period")
    eviction_soft_grace_period: tuple[str, ...] = option((), "how long a soft one must be met: SIGNAL=DURATION,…")
    eviction_max_pod_grace_period: int = option(0, "most seconds that a pod gets to end for a soft threshold")
    eviction_monitoring_period_s: float = option(10.0, "how often the node looks for shortages")
    image_gc_high_threshold: float = option(85.0, "percent of the disk in use at which unused images go; 100: never")
    image_gc_low_threshold: float = option(80.0, "percent of the disk in use down to which they go")
    image_gc_period_s: float = option(300.0, "how often that is looked at")
    minimum_image_ttl_s: float = option(120.0, "an image that is younger stays")
    pinned_images: tuple[str, ...] = option(
        (), "images that are never deleted, and that a starting node waits for; comma-separated"
    )
    loopback_registry_hosts: str = option(
        "", "containerd's folder for registries on loopback; each gets a link beside it before a pull"
    )
    pressure_transition_s: float = option(300.0, "how long a shortage must be over before its condition ends")
    container_log_max_bytes: int = option(10 << 20, "a container's log is rotated at this size")
    container_log_max_files: int = option(5, "how many log files a container keeps")
    shutdown_grace_period: str = option(
        "30s", "how long pods have to end when the node is stopped in order; 0s: none"
    )
    shutdown_grace_period_critical_pods: str = option(
        "", "how much of that is for system pods, which end last; empty: a third"
    )
    shutdown_hands_over: bool = option(
        False,
        "the cluster goes on without the node: pods that a stop ends have Failed where a controller replaces them",
    )
    log_level: str = option("info", "debug, info, warning or error")
    log_file: str = option("", "log to this file instead of stderr")

    @property
    def node_ips(self) -> tuple[str, ...]:
        return tuple(part for part in self.node_ip.split(",") if part)
