"""Finds the targets of faults: a cluster's components, named as in `argosy status`, and their processes.

It reads files on disk and never queries the supervisor, which may itself be paused or dead.
"""

import os
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from argosy._base.processes import read_start_ticks
from argosy._base.well_known import cluster_name_flag
from argosy.deploy.faults.fault import FaultError
from argosy.deploy.linux import cgroups, children, netns
from argosy.deploy.network.network import build_topology
from argosy.deploy.nodes.services import map_to_host_pids, read_service_statuses
from argosy.deploy.spec import processes
from argosy.deploy.spec.cluster import ClusterConfig
from argosy.deploy.spec.layout import Layout

SUPERVISOR: Final = "supervisor"
NODE_SERVICES: Final = ("agent", "containerd", "proxy")
PROCESS, NODE, SERVICE = "process", "node", "service"
_ALIASES: Final = {"dns": "dns-1"}


@dataclass(frozen=True)
class Component:
    """A part of a cluster that a fault can target: a control-plane process, a whole node, or a process on a node."""

    name: str
    kind: str
    """The type of component, such as `etcd`, `apiserver`, `node`, `agent`, `containerd` or `proxy`."""
    category: str
    """PROCESS, NODE or SERVICE."""
    lan_member: str = ""
    """The network namespace on the cluster's LAN that the component runs in, or empty for the host's network."""
    is_argosy_process: bool = False
    """Whether the component is Argosy's own code, so that its clock and disk faults can be simulated."""

    @property
    def node(self) -> str:
        """The name of the node that this component is, or runs on. It is empty for a component outside the nodes."""
        return self.name.partition("/")[0] if self.category in (NODE, SERVICE) else ""


@dataclass(frozen=True)
class LocalCluster:
    """The part of a cluster that runs on this machine."""

    layout: Layout
    config: ClusterConfig
    components: dict[str, Component]

    @staticmethod
    def from_config(layout: Layout, config: ClusterConfig) -> LocalCluster:
        """Build the view of a cluster that fault injection uses, with the components that its configuration
        defines.
        """
        return LocalCluster(layout, config, {item.name: item for item in _components(layout, config)})

    def check_supports_faults(self, kind: str = "random") -> None:
        """Raise FaultError if the cluster is API-only, because it then has no separate processes, disks or links to
        break.

        `kind` is the name of the requested fault, for the error message.
        """
        if self.config.api_only:
            raise FaultError(
                f"{kind} is not possible in cluster {self.config.name!r}: it was started with --api-only, so it has "
                "no separate processes, disks or links to break; use `argosy chaos api`, or start a full cluster "
                "with `sudo argosy up`"
            )

    def check_running(self) -> None:
        """Raise FaultError if the cluster is not running, so that there is nothing to inject a fault into.

        A cluster whose supervisor was killed still counts as running if its other processes or its network remain.
        """
        name = self.config.name
        # Processes and links outlive a supervisor that was killed.
        if not (
            supervisor_pid(self.layout)
            or children.read_recorded_pids(self.layout.children_file)
            or self.layout.netns_name("lan") in netns.list_namespaces()
        ):
            raise FaultError(
                f"cluster {name!r} is not running; start it with `argosy start{cluster_name_flag(name)}`"
            )

    def get_component(self, name: str) -> Component:
        """Look up a component. Raises FaultError, listing the valid names, if it is unknown."""
        found = self.components.get(_ALIASES.get(name, name))
        if found is None:
            names = ", ".join(sorted(self.components))
            raise FaultError(
                f"cluster {self.config.name!r} has no component {name!r} on this machine; it has: {names}"
            )
        return found

    def resolve_targets(self, targets: Sequence[str]) -> tuple[str, ...]:
        """Return the full names of a fault's targets. Raises FaultError if there is none, or one is unknown."""
        if not targets:
            raise FaultError("name at least one component, such as etcd-1 or node-1")
        return tuple(self.get_component(target).name for target in targets)

    def list_lan_members(self) -> list[str]:
        """Return the names of the hosts on the cluster's LAN: etcd members, control-plane groups, then nodes."""
        return list(dict.fromkeys(item.lan_member for item in self.components.values() if item.lan_member))

    def get_lan_member(self, name: str) -> str:
        """Return the name of the host on the cluster's virtual LAN that a component runs on, such as `cp-1` for
        `apiserver-1`.

        `name` may also be such a host's own name. Raises FaultError if the component is not on the LAN.
        """
        if not self.config.is_on_lan:
            raise FaultError(
                f"cluster {self.config.name!r} uses this machine's own network (argosy server, argosy join), which "
                "Argosy does not modify; network faults need a cluster created by `argosy up`"
            )
        if name in self.list_lan_members():
            return name
        found = self.get_component(name)
        if not found.lan_member:
            raise FaultError(f"{name} is not on the cluster's LAN: it runs in the machine's own network")
        return found.lan_member

    def components_on_link(self, member: str) -> list[str]:
        """Return the names of the components that run on the LAN host `member`, and so share its network link."""
        return [
            item.name for item in self.components.values() if item.lan_member == member and item.category != SERVICE
        ]

    def find_process(self, name: str) -> tuple[int, int]:
        """Return the PID and start time of a component (a node's PID 1). Raises FaultError if it is down."""
        found = self.get_component(name)
        if found.name == SUPERVISOR:
            pid = supervisor_pid(self.layout)
        elif found.category == SERVICE:
            init_pid, _ = self.find_process(found.node)
            inner = {item["name"]: item["pid"] for item in read_service_statuses(f"/proc/{init_pid}/root")}
            pid = map_to_host_pids(init_pid).get(inner.get(found.name.partition("/")[2], 0), 0)
        else:
            pid = children.read_recorded_children(self.layout.children_file, found.name).get(found.name, 0)
        ticks = read_start_ticks(pid) if pid else 0
        if not ticks:
            raise FaultError(f"{found.name} is not running")
        return pid, ticks

    def list_process_tree(self, name: str) -> list[tuple[int, int]]:
        """Return the PID and start time of a process and its descendants, or of every process in a node."""
        found = self.get_component(name)
        pid, ticks = self.find_process(name)
        if found.category == NODE:
            # A rootless cluster may have no cgroups.
            pids = [*(cgroups.list_pids(self.layout.node_cgroup(found.name)) or list_descendant_pids(pid)), pid]
        elif found.kind == "containerd" or found.name == SUPERVISOR:
            # Their children (containers, or the cluster) are independent of them.
            return [(pid, ticks)]
        else:
            pids = [pid, *list_descendant_pids(pid)]
        seen = {item: read_start_ticks(item) for item in pids}
        return [(item, start) for item, start in sorted(seen.items()) if start]


def list_descendant_pids(pid: int) -> list[int]:
    """Return the PIDs of all descendants of a process."""
    result: list[int] = []
    waiting = [pid]
    while waiting:
        above = waiting.pop()
        try:
            for thread in os.listdir(f"/proc/{above}/task"):
                with open(f"/proc/{above}/task/{thread}/children", encoding="ascii") as file:
                    below = [int(item) for item in file.read().split()]
                result += below
                waiting += below
        except OSError:
            continue
    return result


def _components(layout: Layout, config: ClusterConfig) -> list[Component]:
    topology = build_topology(layout, config)
    result = []
    for spec in processes.control_plane_processes(layout, config, topology):
        member = os.path.basename(spec.namespace).removeprefix(layout.netns_prefix) if spec.namespace else ""
        own = processes.is_argosy_process(spec)
        result.append(Component(spec.name, spec.kind, PROCESS, member, own))
    for node in config.nodes:
        member = node.name if config.is_on_lan else ""
        result.append(Component(node.name, NODE, NODE, member))
        for service in (item for item in NODE_SERVICES if item != "proxy" or config.has_proxy):
            result.append(Component(f"{node.name}/{service}", service, SERVICE, member, service != "containerd"))
    result.append(Component(SUPERVISOR, SUPERVISOR, PROCESS))
    return result


def supervisor_pid(layout: Layout) -> int:
    """Return the PID of the cluster's supervisor process, or 0 if it is not running.

    The PID comes from a lock file that may be stale, so the process's command line is checked too.
    """
    try:
        with open(layout.supervisor_lock, encoding="ascii") as file:
            pid = int(file.read())
    except OSError, ValueError:
        return 0
    return pid if processes.is_supervisor(children.read_command_line(pid), layout.name) else 0
