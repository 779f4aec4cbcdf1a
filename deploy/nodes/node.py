"""Prepares a node's directories and boot specification, and starts it.

`start_node` leaves a process that is PID 1 of the node's namespaces (`argosy.deploy.nodes.boot`, then
`argosy.node_agent.init`). Killing it crashes the node. The supervisor calls this module, and
`argosy.deploy.lifecycle.cleanup` removes what a node leaves behind.

A node's changes to its root file system are stored in `var/.root`. Its /var is a bind mount, because containers'
overlays cannot sit on another overlay. Mounts that CSI drivers make reach the kubelet and containerd, but never the
host. A node waits up to 30 seconds for the supervisor to import the built-in images before it becomes Ready.

A joined node has its own mount, UTS and cgroup namespaces. It shares the machine's network, processes and files,
which tools such as kured and Longhorn expect.
"""

import contextlib
import importlib.util
import json
import os
import re
import subprocess
import sys
from collections.abc import Callable
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any, Final

from argosy._base.errors import UserError
from argosy._base.files import atomic_file
from argosy._base.files.mounts import read_mounts
from argosy._base.files.paths import is_within
from argosy._base.ip_families import IPV6, join_host_port
from argosy._base.well_known import IMPORT_ROOT, ROOTLESS_ID_COUNT, is_in_rootless_cluster
from argosy._kube.objects.storage import SHARED_VOLUMES_DIR
from argosy._servers.daemon import fault_controls
from argosy._servers.daemon.flags import FAULT_CONTROLS_FLAG
from argosy._servers.pod_network import third_party_cni
from argosy.deploy.config import checks, loopback_registries
from argosy.deploy.config.registry_hosts import HOSTS_DIR
from argosy.deploy.images import builtin as builtin_images
from argosy.deploy.images.store import entries, users
from argosy.deploy.linux import cgroups, children, netns, programs, time_limits
from argosy.deploy.linux.files import write_private
from argosy.deploy.nodes import containerd, disks, former_view, host_view, image_links, loop_devices, runtime_wrappers
from argosy.deploy.nodes.host_files import OWN_DIRS
from argosy.deploy.nodes.units import files as unit_files
from argosy.deploy.spec import log_directory, node_stop, replaced_components
from argosy.deploy.spec.cluster import ClusterConfig, NodeConfig
from argosy.deploy.spec.layout import KUBELET_PORT, START_GATE_FILE, Layout
from argosy.deploy.spec.topology import NodeLocation, Topology, load_balancer_pools

CRICTL_PATH: Final = "/run/argosy/bin/crictl"
"""Its directory is last on the PATH of `argosy node exec`, so that a real crictl takes precedence."""
BOOT_SCRIPT: Final = str(Path(__file__).with_name("boot.py"))
NODE_PKI_DIR: Final = "/etc/kubernetes/pki"
STATIC_POD_DIR: Final = "/etc/kubernetes/manifests"
"""The static pod directory. It is private to each node, as the host's belongs to another kubelet."""
KUBELET_ROOT_DIR: Final = "/var/lib/kubelet"
KUBELET_PKI_DIR: Final = f"{KUBELET_ROOT_DIR}/pki"
NODE_LOG_DIR: Final = "/var/log/argosy"
NETWORK_PROBLEM_FLAGS: Final = ("--network-problem-file", "/run/argosy/network-problem")
"""The flag for the file in which the proxy reports a network problem to the kubelet."""
NODE_FAULT_CONTROLS_DIR: Final = "/run/argosy/controls"
SERVICES_FILE: Final = unit_files.SERVICES_FILE
NODE_COMPONENTS_FILE: Final = f"{NODE_FAULT_CONTROLS_DIR}/{replaced_components.FILE_NAME}"
SANDBOX_CHECK_FILE: Final = "/run/argosy/sandbox-check.json"
BOOT_TIMEOUT_S: Final = 20.0
FAULT_CONTROLLED_SERVICES: Final = ("agent", "proxy")
"""The services whose clocks can be skewed by faults."""
SHARED_DISK_FLAGS: Final = ("--default-eviction-hard", "memory.available<100Mi", "--image-gc-high-threshold", "100")
"""Kubelet flags that ignore disk usage, for nodes that share the host's disk."""
CGROUP_ROOT: Final = "/"
"""The root of the node's cgroup namespace, which is the node's own cgroup."""

_DISK_KINDS: Final = ("ext2", "ext3", "ext4", "xfs", "btrfs", "f2fs", "zfs", "overlay", "erofs", "squashfs")


class BootError(UserError):
    """A node failed to boot. The message says at which step."""


def _list_host_disks() -> list[str]:
    """Return the mount points of the host's disks other than `/`, parents first."""
    points = {mount.point for mount in read_mounts() if mount.type in _DISK_KINDS}
    # An overlay of another node's disk would keep its file system alive after a power cut.
    return sorted(
        path for path in points if path != "/" and not is_within(path, OWN_DIRS) and not disks.is_own_disk(path)
    )


def compile_packages(root: str = IMPORT_ROOT) -> None:
    """Compile the code that runs inside nodes to bytecode, once, on the host.

    Only nodes import the kubelet, and their writes are private, so each would otherwise spend half a second of CPU
    time compiling it. An unwritable directory is ignored.
    """
    # Nothing else on the host imports this module, and only the code of a checkout changes after its installation.
    witness = importlib.util.cache_from_source(f"{root}/argosy/node_agent/journalctl.py")
    if os.path.exists(witness) and not os.path.islink(f"{root}/argosy/node_agent"):
        return
    import compileall

    for package in ("argosy", "argosy/node_agent"):  # a symlink in a checkout, which is not followed
        compileall.compile_dir(f"{root}/{package}", quiet=2)


@dataclass(frozen=True)
class NodeCredentials:
    """The paths of a node's certificates and keys inside the node, without `.crt` and `.key`."""

    kubelet: str
    proxy: str
    server: str
    is_self_renewed: bool
    """Whether the node itself requests them from the cluster and renews them."""


LOCAL_NODE_CREDENTIALS: Final = NodeCredentials(
    f"{NODE_PKI_DIR}/agent", f"{NODE_PKI_DIR}/proxy", f"{NODE_PKI_DIR}/server", False
)
"""The credentials that `argosy.deploy.lifecycle.credentials.certificates` issues on the machine with the CA."""
JOINED_NODE_CREDENTIALS: Final = NodeCredentials(
    f"{KUBELET_PKI_DIR}/agent", f"{KUBELET_PKI_DIR}/agent", f"{KUBELET_PKI_DIR}/server", True
)
"""The credentials on a joined machine. Its keys never leave it, and its only identity is the node's."""


def node_credentials(config: ClusterConfig) -> NodeCredentials:
    """Return the paths of a node's certificates and keys, which differ between local nodes and nodes on joined
    machines.
    """
    return LOCAL_NODE_CREDENTIALS if config.has_control_plane else JOINED_NODE_CREDENTIALS


def _has_shared_volumes(config: ClusterConfig, node: NodeConfig) -> bool:
    """Return whether the node has the cluster's directory of shared volumes, which an extra mount may hide."""
    targets = [os.path.normpath(mount.target) for mount in node.mounts]
    return config.is_on_lan and not is_within(SHARED_VOLUMES_DIR, targets)


def _kubelet_flags(
    config: ClusterConfig, node: NodeConfig, place: NodeLocation, secrets: NodeCredentials
) -> list[str]:
    # `argosy.deploy.lifecycle.bring_up` sets the restricted labels as the administrator.
    labels = [label for label in node.labels if checks.can_kubelet_set_label(label)]
    return [
        *(
            "--node-name",
            node.name,
            "--node-ip",
            ",".join(place.ips),
            "--runtime-endpoint",
            f"unix:{containerd.SOCKET_PATH}",
        ),
        *("--root-dir", KUBELET_ROOT_DIR, "--listen", join_host_port(place.ip, KUBELET_PORT)),
        *("--server-certificate", f"{secrets.server}.crt", "--server-key", f"{secrets.server}.key"),
        *([] if config.has_control_plane else ["--secret-history", "/var/lib/kubelet/secret-history"]),
        *(["--rotate-certificates"] if secrets.is_self_renewed else []),
        *("--client-ca", f"{NODE_PKI_DIR}/ca.crt", "--node-cpus", f"{node.cpus:g}"),
        *("--node-memory-bytes", str(node.memory_bytes), "--cluster-dns", config.cluster_dns),
        *("--cluster-domain", config.cluster_domain, "--cgroup-root", CGROUP_ROOT),
        *("--cluster-name", config.name),
        *(("--shared-volumes",) if _has_shared_volumes(config, node) else ()),
        *(("--node-labels", ",".join(labels)) if labels else ()),
        *(("--register-with-taints", ",".join(node.taints)) if node.taints else ()),
        *(("--provider-id", node.provider_id) if node.provider_id else ()),
        *(
            node_stop.GRACE_PERIOD_FLAG,
            node_stop.DEFAULT_GRACE_PERIOD,
            *(() if config.has_control_plane else ("--shutdown-hands-over",)),
        ),
        *("--user-namespaces-handler", containerd.user_namespaces_handler(config)),
        *("--sandbox-check-file", SANDBOX_CHECK_FILE, "--sandbox-image", builtin_images.PAUSE_IMAGE),
        *("--fallback-runtime-handler", containerd.user_namespaces_handler(config)),
        *("--pod-manifest-path", STATIC_POD_DIR, *NETWORK_PROBLEM_FLAGS),
        *("--pinned-images", ",".join(builtin_images.image_names())),
        *(SHARED_DISK_FLAGS if config.is_on_lan and not node.disk_bytes else ()),
        *(("--loopback-registry-hosts", loopback_registries.LOOPBACK_FALLBACK_DIR) if config.is_on_lan else ()),
        *(("--rootless-id-count", str(ROOTLESS_ID_COUNT)) if is_in_rootless_cluster() else ()),
        *config.timing_flags,
        *config.kubelet,
        *(
            ()
            if config.has_builtin_cni
            else ("--other-cni", f"--kernel-lacks={','.join(third_party_cni.detect_missing_features())}")
        ),
        *(("--tunnel-expected",) if config.cni == "vxlan" or config.segments > 1 else ()),
        *node.flags,
    ]


def _may_swap(config: ClusterConfig, node: NodeConfig) -> bool:
    """Return whether the kubelet's last `--swap-behavior` flag lets containers swap."""
    flags = " ".join(config.kubelet_flags(node))
    return re.findall(r"--swap-behavior[ =](\w+)", flags)[-1:] == ["LimitedSwap"]


def build_service_specs(config: ClusterConfig, topology: Topology, node: NodeConfig, cni_bin: str) -> dict[str, Any]:
    """Return the services for the node's PID 1 to run, in the format of `argosy.node_agent.init`."""
    place, secrets = topology.nodes[node.name], node_credentials(config)
    api = ["--api-servers", ",".join(topology.api_servers), "--ca", f"{NODE_PKI_DIR}/ca.crt"]
    api += config.node_feature_flags(node)

    def process(module: str, name: str, identity: str, *flags: str) -> list[str]:
        return [
            *(sys.executable, "-m", module, "--log-file", f"{NODE_LOG_DIR}/{name}.log", *api),
            *("--certificate", f"{identity}.crt", "--key", f"{identity}.key", *flags),
            *(FAULT_CONTROLS_FLAG, f"{NODE_FAULT_CONTROLS_DIR}/{name}.ctl"),
            *config.flags.get(name, []),
        ]

    agent = process("argosy.node_agent", "agent", secrets.kubelet, *_kubelet_flags(config, node, place, secrets))
    foreign = ",".join(pool for pool in config.former_pools if pool not in load_balancer_pools(config))
    proxy = process(
        "argosy.node_agent.proxy",
        "proxy",
        secrets.proxy,
        *("--node-name", node.name, "--node-ip", ",".join(place.ips), "--cluster-cidr", config.cluster_cidr),
        *("--proxy-mode", config.proxy_mode),
        *(("--healthz-bind-address", "[::]:10256") if IPV6 in config.ip_families else ()),
        *(() if config.cni == "auto" else ("--cni", config.cni)),
        *(() if config.is_on_lan else ("--own-machine", "--service-cidr", config.service_cidr)),
        *(("--block-metadata",) if node.is_in_cloud else ()),
        *(("--components-file", NODE_COMPONENTS_FILE) if config.is_on_lan else ()),
        *(("--foreign-cidrs", foreign) if foreign else ()),
        *("--pod-ports", str(KUBELET_PORT), *NETWORK_PROBLEM_FLAGS),
    )

    def service(name: str, arguments: list[str], log: str, stop_order: int) -> dict[str, Any]:
        return {
            "name": name,
            "arguments": arguments,
            "log": f"{NODE_LOG_DIR}/{log}",
            "stop_order": stop_order,
            "hold": f"{NODE_FAULT_CONTROLS_DIR}/{name}.hold",
            "after": f"{NODE_FAULT_CONTROLS_DIR}/{START_GATE_FILE}" if name in FAULT_CONTROLLED_SERVICES else "",
        }

    runtime = [containerd.containerd_path(), "--config", containerd.CONFIG_PATH]
    kubelet_files = unit_files.build_kubelet_files(agent, node.mounts)
    return {
        "services": [
            {
                **service("containerd", runtime, "containerd.log", 2),
                "environment": containerd.proxy_environment(config),
                **(unit_files.build_unit_fields("containerd", {}) if config.is_on_lan else {}),
            },
            {
                **service("agent", agent, "agent.err", 0),
                "node_stop_s": node_stop.pod_shutdown_timeout_s(config, node),
                **(unit_files.build_unit_fields("kubelet", kubelet_files) if config.is_on_lan else {}),
            },
            *([service("proxy", proxy, "proxy.err", 1)] if config.has_proxy else []),
        ],
        "environment": {
            **children.inherit_environment(("PYTHONPATH", *children.SETTINGS_ENV)),
            "PATH": f"{containerd.search_path()}:{cni_bin}",
            "HOME": "/root",
            "LANG": "C.UTF-8",
            **children.LOW_OVERHEAD_ENV,
        },
    }


def _build_crictl_script() -> str:
    return unit_files.build_script(
        "argosy.node_agent.crictl",
        f"--runtime-endpoint=unix://{containerd.SOCKET_PATH}",
        f"--loopback-registry-hosts={loopback_registries.LOOPBACK_FALLBACK_DIR}",
        f"--pinned-images={','.join(builtin_images.image_names())}",
    )


def build_boot_files(config: ClusterConfig, topology: Topology, node: NodeConfig) -> dict[str, str]:
    """Return the files to write into the node's root at boot, by path."""
    cni_bin = containerd.cni_bin_dir()
    here = topology.nodes[node.name]
    resolver = [f"nameserver {server}" for server in here.nameservers]
    resolver += [f"search {' '.join(here.search_domains)}"] if here.search_domains else []
    resolver += [f"options {' '.join(here.resolver_options)}"] if here.resolver_options else []
    return {
        SERVICES_FILE: json.dumps(build_service_specs(config, topology, node, cni_bin), indent=1),
        **({CRICTL_PATH: _build_crictl_script()} if config.is_on_lan else {}),
        "/etc/hostname": node.name + "\n",
        "/etc/hosts": here.etc_hosts,
        "/etc/resolv.conf": "\n".join([*resolver, ""]),
    }


def _find_host_view(config: ClusterConfig, node: NodeConfig, containerd_config: str) -> host_view.HostView:
    """Return what the node sees of the host, including the programs that its configuration names."""
    flags = "\n".join(config.kubelet_flags(node))
    providers = re.findall(r"--image-credential-provider-(?:config|bin-dir)[\n=](/.*)", flags)
    runtimes = re.findall(r'(?m)^\s*(?:BinaryName|runtime_path) = "(/.*)"$', containerd_config)
    # The CNI plugins come from an overlay of their directory, but they may be symlinks.
    plugins = filter(
        os.path.islink, (f"{containerd.cni_bin_dir()}/{name}" for name in containerd.BUILTIN_CNI_PLUGINS)
    )

    def of_host(paths: list[str]) -> list[str]:
        return [path for path in paths if not is_within(path, OWN_DIRS)]

    return host_view.find_view([*of_host(runtimes), *map(os.path.realpath, plugins)], of_host(providers))


def build_boot_spec(
    layout: Layout, config: ClusterConfig, topology: Topology, node: NodeConfig, cgroup_dirs: list[str]
) -> dict[str, Any]:
    """Return the specification from which `deploy/nodes/boot.py` boots the node."""
    found = cgroups.list_hierarchies()
    host_disks = _list_host_disks()
    folder = layout.node_dir(node.name)
    private = containerd.build_config_files(layout, config, node.mounts)
    view = _find_host_view(config, node, private[containerd.CONFIG_PATH])
    binds = [(path, path, False) for path in view.installation if config.is_on_lan]
    binds.append((f"{folder}/pki", NODE_PKI_DIR, False))
    binds.append((f"{folder}/manifests", STATIC_POD_DIR, True))
    binds.append((f"{layout.log_dir}/{node.name}", NODE_LOG_DIR, True))
    binds.append((layout.fault_controls_path(node.name), NODE_FAULT_CONTROLS_DIR, False))
    if _has_shared_volumes(config, node):
        binds.append((layout.shared_volumes_dir, SHARED_VOLUMES_DIR, True))
    parents_first = sorted(node.mounts, key=lambda mount: os.path.normpath(mount.target).count("/"))
    store = entries.user_store().directory
    binds += [(mount.source, mount.target, not mount.read_only) for mount in parents_first]
    binds += [(store, path, False) for path in image_links.find_exposed_paths(node)] if config.is_on_lan else []
    files = {**build_boot_files(config, topology, node), **private}
    optional: dict[str, str] = {}
    copies: dict[str, str] = {}
    covers = containerd.private_cni_dirs(config)
    if config.is_on_lan:
        services = json.loads(files[SERVICES_FILE])["services"]
        editable = {path: text for service in services for path, text in service.get("config_files", {}).items()}
        optional = editable | unit_files.build_tool_files(layout, config, node)
        editable[containerd.CONFIG_PATH] = private[containerd.CONFIG_PATH]
        copies = {path: unit_files.GENERATED_DIR + path for path in editable}
        optional |= {copies[path]: text for path, text in editable.items()}  # They must be written last.
        # The drop-ins of the host's own containerd or kubelet are not the node's.
        covers += [
            (path, "") for path in map(unit_files.drop_in_dir, unit_files.SERVICE_BY_UNIT) if os.path.isdir(path)
        ]
    return {
        "netns": topology.nodes[node.name].namespace,
        "cgroups": cgroup_dirs,
        "unified": cgroups.is_unified(found),
        "hierarchies": [(os.path.basename(item.path), item.options) for item in cgroups.node_hierarchies(found)],
        "hostname": node.name,
        "folder": folder,
        "is_machine": not config.is_on_lan,
        "is_rootless": is_in_rootless_cluster(),
        "writable": [containerd.CNI_CONF_DIR, HOSTS_DIR, containerd.THIRD_PARTY_CNI_BIN_DIR, "/usr/local/bin"],
        "disks": host_disks,
        **asdict(view),
        "binds": binds,
        "image_store": store,
        "image_entries": sorted(users.find_linked(disks.containerd_dir(layout, node.name))),
        "propagation": {mount.target: mount.propagation for mount in node.mounts if mount.propagation != "None"},
        "covers": covers,
        "files": files | optional,
        "editable": copies,
        "optional": list(optional),
        "private": [*private, *optional, SERVICES_FILE],  # a proxy's address may hold a password
        "executable": [*runtime_wrappers.PATHS.values(), CRICTL_PATH, *unit_files.PROGRAM_MODULES],
        "init": [sys.executable, "-s", "-S", "-P", "-m", "argosy.node_agent.init", SERVICES_FILE],
        "environment": {
            "PATH": programs.SYSTEM_PATH,
            "PYTHONPATH": IMPORT_ROOT,
            "LANG": "C.UTF-8",
            "PYTHONDONTWRITEBYTECODE": "1",
        },
    }


def block_kubelet_start(layout: Layout, name: str) -> None:
    """Hold back the node's kubelet and proxy, so that only containerd starts at boot.

    Clients that start before the API server would back off, and so be late once it is up.
    """
    with contextlib.suppress(FileNotFoundError):
        os.unlink(layout.start_gate_file(name))


def allow_kubelet_start(layout: Layout, name: str) -> None:
    """Allow the node's kubelet and proxy to start, now and at each boot. Raises OSError."""
    write_private(layout.start_gate_file(name), "")


def run_boot_script(spec_file: str, log: int) -> str:
    """Run `deploy/nodes/boot.py` with stderr on the descriptor `log`, and return its output. Raises BootError."""
    limit_s = time_limits.step_timeout_s(BOOT_TIMEOUT_S)
    try:
        done = subprocess.run(
            [sys.executable, "-I", "-S", BOOT_SCRIPT, spec_file],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=log,
            timeout=limit_s,
            start_new_session=True,
            check=False,
            text=True,
        )
    except subprocess.TimeoutExpired:
        raise BootError(
            f"the node did not boot within {limit_s:g} s; on a slow machine, --wait allows more time"
        ) from None
    return done.stdout


def start_node(
    layout: Layout,
    config: ClusterConfig,
    topology: Topology,
    node: NodeConfig,
    boot: Callable[[str, int], str] = run_boot_script,
) -> int:
    """Boot a node whose network and certificates exist, and return its PID 1's host PID. Raises BootError."""
    folder = layout.node_dir(node.name)
    log_directory.create_log_dir(layout)  # The user may have deleted it.
    os.makedirs(f"{layout.log_dir}/{node.name}", mode=0o755, exist_ok=True)
    os.makedirs(f"{folder}/manifests", mode=0o700, exist_ok=True)
    group = layout.node_cgroup(node.name)
    try:
        disks.ensure_disk(disks.node_data_dir(layout, node.name), node.disk_bytes)
        if config.is_on_lan:
            entries.create_private(entries.user_store().directory)
            os.makedirs(layout.shared_volumes_dir, mode=0o755, exist_ok=True)
            atomic_file.sync_parent(layout.shared_volumes_dir)
        for mount in node.mounts:
            if not os.path.exists(mount.source):
                os.makedirs(mount.source, exist_ok=True)
        for service in FAULT_CONTROLLED_SERVICES:
            fault_controls.ensure_controls_file(layout.fault_controls_file(f"{node.name}/{service}"))
        replaced_components.copy_to_node(layout, node.name)
        cgroups.kill_and_remove(group)
        loop_devices.detach_loop_devices(disks.node_data_dir(layout, node.name))
        folders = cgroups.create_cgroup(
            group, cpus=node.cpus, memory_bytes=node.memory_bytes, may_swap=_may_swap(config, node)
        )
        if not config.has_builtin_cni and config.is_on_lan:
            folders += cgroups.create_bpf_cgroup(group)
    except (OSError, netns.CommandError) as error:
        raise BootError(f"{node.name}: cannot prepare its disk, cgroup or fault controls: {error}") from None
    if former_view.has_former_view(config):
        try:
            former_view.ensure_recorded(layout, node.name)
        except (OSError, ValueError) as error:
            raise BootError(f"{node.name}: cannot record which of the host's files it saw: {error}") from None
    spec_file = layout.node_boot_spec_file(node.name)
    spec = json.dumps(build_boot_spec(layout, config, topology, node, folders), indent=1)
    write_private(spec_file, spec)  # it holds registry passwords
    with open(layout.log_file(node.name), "ab") as log:
        printed = boot(spec_file, log.fileno())
    if not printed:
        raise BootError(f"{node.name}: could not boot; see {layout.log_file(node.name)}")
    return int(printed)
