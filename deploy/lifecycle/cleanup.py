"""Removes everything of a cluster except its logs, and nothing that Argosy did not make for it.

It relies neither on the supervisor nor on intact files. Processes are found by their namespaces and cgroups, by their
command lines, and from the supervisor's records.

A matching name is no evidence that Argosy made something. This is the evidence that any command needs before it
deletes or overwrites each thing:

- The state directory needs a valid `cluster.json`, a `creating.json` or `removing.json` that names the cluster, or
  the marker of a partial restore. `down --force` also accepts `created.json`. A disk or link at that path stays, and
  loses only the entries that `Layout` declares.
- A mount below the state or run directory is unmounted first, so its files stay (`argosy._base.files.mounts`).
- The directory of a node or etcd member must be in the state directory and be no link, and its only mount must be
  backed by its own `.disk` image.
- The run directory needs the same as the state directory, or a supervisor's files, or only declared entries.
  Recordings, images, and the files of the registry and nginx are inside one of the two.
- A container in Docker has the label `argosy.dev/cluster`. Its name and that of its image have a hash of the
  cluster's.
- An entry of the image store has no symbolic link to it from any node or template.
- Pod volumes are in the node's pod directory, or are `pvc-` entries of the provisioner's root.
- Logs need the marker `removed`, which `down` writes unless other logs were there first.
- A kubeconfig entry has the cluster's CA, an administrator's key or certificate, and one of its URLs. Other entries
  of the same name are renamed. The file is deleted only if it held nothing else. kubectl's discovery cache must be
  that of the cluster's URL.
- A network namespace has a marker in the run directory, written first, or the alias of its `lo`. An empty file
  without a namespace, as in a restarted container, is replaced. The host's link to the LAN has its alias, or its peer
  in the LAN's namespace.
- The host's `cni0`, routes, rules and sysctls have markers in the run directory, written first. A node replaces a
  `cni0` that has Argosy's MAC address and no pods, and does not start beside another. The virtual IP was free when it
  was configured.
- A process is in the supervisor's records or the cluster's namespaces, or has one of its command lines. A cgroup
  alone counts only if it runs Argosy.
- A mount point on the host is in the node's list of the directories that it created, and a loop device has its
  backing file in the node's directory.
- A systemd unit has Argosy's description or main module, with the cluster's name.
- A test cluster has an abandoned `pytest.lock`, and test results have the marker `.argosy`.
- A temporary directory was made by the same process, or has Argosy's marker or reserved name and an unheld lock.
  So has a directory in the trash (`argosy.deploy.linux.trash`).
- The report and checkpoint of `explore`, and the programs of `kind-shim` and `envtest-assets`, are recognized by
  their content. The programs are also replaced with `--force`, and `envtest-assets` always refreshes `kubectl`.
  Recordings in a results directory are replaced by name.
- An output file was named by the user. `backup`, `export logs`, `examples` and `operator init` never overwrite one.
"""

import contextlib
import os
import signal
from collections.abc import Callable
from pathlib import Path
from typing import Final

from argosy._base import portable_processes, syscalls
from argosy._base.errors import UserError
from argosy._base.files import mounts
from argosy._base.processes import read_start_ticks, read_stat
from argosy.deploy.images.store import entries
from argosy.deploy.linux import cgroups, children, netns
from argosy.deploy.linux.polling import wait_until
from argosy.deploy.linux.trash import Trash
from argosy.deploy.network.network import all_network_kinds
from argosy.deploy.nodes import disks, loop_devices, mount_leftovers
from argosy.deploy.spec import cluster, log_directory, ownership
from argosy.deploy.spec.entries import Area
from argosy.deploy.spec.layout import Layout
from argosy.deploy.spec.ownership import Contents
from argosy.deploy.spec.processes import is_supervisor

KILL_TIMEOUT_S = 10.0
KILL_ATTEMPTS: Final = 3
REMOVABLE: Final = (Contents.CLUSTER, Contents.LEFTOVERS, Contents.DAMAGED)
_RUNTIME_FILES: Final = ("supervisor.lock", "control.sock", "api.sock", "starting.json", "children.json")
"""Files that show a run directory to be a cluster's, even if its state directory is gone."""


class CleanupError(UserError):
    """Something could not be removed, or is not known to be the cluster's; the message names it."""


def classify(layout: Layout) -> Contents:
    """Return what the cluster's state directory holds. Raises OSError."""
    try:
        is_valid = cluster.parse_config(Path(layout.config_file).read_bytes()).name == layout.name
    except OSError, ValueError, TypeError, KeyError:
        is_valid = False
    return ownership.classify(layout, has_valid_config=is_valid)


def check_config_not_lost(layout: Layout) -> None:
    """Raise CleanupError if the state directory has a cluster's data without a valid configuration."""
    if classify(layout).has_lost_config:
        problem = "is damaged or another cluster's" if os.path.lexists(layout.config_file) else "is missing"
        raise CleanupError(f"{layout.config_file} {problem}; {ownership.describe_way_on(layout)}")


def find_cluster_pids(layout: Layout) -> list[int]:
    """Return the PIDs of all of a cluster's running processes."""
    if not syscalls.IS_LINUX:
        return [pid for pid, line in portable_processes.list_command_lines() if _logs_to(line, layout)]
    if os.geteuid() != 0:
        return _own_processes(layout)
    namespaces = set()
    for path in _namespaces(layout):
        with contextlib.suppress(OSError):
            namespaces.add(os.stat(path).st_ino)
    found = set(cgroups.list_pids(layout.cgroup)) | recorded_child_pids(layout)
    for entry in os.listdir("/proc"):
        if entry.isdigit() and _belongs(int(entry), layout, namespaces):
            found.add(int(entry))
    found.discard(os.getpid())
    return sorted(found)


def begin_removal(layout: Layout) -> None:
    """Record that the cluster is being removed, and delete its configuration, unless the files are not its own.

    Every removal does this first, so that an interrupted removal leaves only leftovers and not a broken cluster.
    """
    if classify(layout) in REMOVABLE:
        if not os.path.isdir(layout.secret_history_dir):  # etcd's files can be read only with the configuration.
            _load_secret_values(layout)
        ownership.mark_removing(layout)


def remove_cluster(layout: Layout) -> None:
    """Kill the processes, then remove namespaces, cgroups, mounts and files. Raises CleanupError.

    A state or run directory that is not known to be the cluster's stays as it is. The name is free afterwards, but
    the files of a large cluster may still be in the trash.
    """
    begin_removal(layout)
    trash = Trash(layout.state_root)
    has_state = classify(layout) is Contents.LEFTOVERS
    has_run_dir = has_state or _has_runtime_files(layout)
    has_logs = ownership.owns_logs(layout) if has_state else has_run_dir
    remove_processes_and_network(layout)
    if has_logs:
        log_directory.mark_removed(layout)
        if _load_secret_values(layout):
            log_directory.redact_secret_values(layout)
    try:
        if has_run_dir:
            _empty_run_dir(layout)
        _remove_run_dir_if_empty(layout)
        if has_state:
            remove_state_files(layout, remove=trash.put)
        if has_logs:
            log_directory.mark_removed(layout)  # Again, in case the disk was full.
        if has_state:
            ownership.delete_record(layout)
        ownership.release_if_unused(layout)
        entries.release_unused(remove=trash.put)
        trash.empty()
    except (OSError, netns.CommandError) as error:
        raise CleanupError(f"cannot remove the files of cluster {layout.name!r}: {error}") from None


def _load_secret_values(layout: Layout) -> bool:
    """Tell the redactor the values of the cluster's Secrets. Return False at once if it is known to have had none."""
    with contextlib.suppress(OSError):
        if not os.listdir(layout.secret_history_dir) and not layout.find_paths(Layout.node_secret_history_dir):
            return False
    from argosy.deploy.lifecycle.known_secrets import try_load_secret_values

    try_load_secret_values(layout.name)
    return True


def remove_processes_and_network(layout: Layout) -> None:
    """Kill the cluster's processes, then remove its network and cgroups. Raises CleanupError."""

    def gone() -> bool:
        left = find_cluster_pids(layout)
        for pid in left:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        if syscalls.IS_LINUX:
            cgroups.thaw(layout.cgroup)
        return not left

    # On a busy machine, one search can outlast the timeout, and what it has killed is then gone by the next.
    if not any(wait_until(gone, KILL_TIMEOUT_S) for _ in range(KILL_ATTEMPTS)) and (
        left := find_cluster_pids(layout)
    ):
        raise CleanupError(
            f"these processes did not exit, although they were killed: {', '.join(map(_name_process, left))}. "
            f"This machine's load is {os.getloadavg()[0]:.1f}; try again"
        )
    if syscalls.IS_LINUX and os.geteuid() == 0:
        _remove_host_resources(layout)


def _name_process(pid: int) -> str:
    stat = read_stat(pid)
    return f"{pid} ({stat.name}, in state {stat.state})" if stat.state else str(pid)


def remove_empty_directories(layout: Layout) -> None:
    """Remove the empty directories that a command leaves if it is killed at its first or last step."""
    _remove_run_dir_if_empty(layout)
    ownership.release_if_unused(layout)


def _remove_run_dir_if_empty(layout: Layout) -> None:
    with contextlib.suppress(OSError):
        os.rmdir(layout.run_dir)
        os.rmdir(os.path.dirname(layout.run_dir))


def remove_state_files(layout: Layout, keep: str = "", remove: Callable[[str], None] = mounts.remove_tree) -> None:
    """Unmount what is below the state directory, and delete its entries except the record and the path `keep`.

    A disk or the target of a symbolic link is the user's, so there only Argosy's own entries are deleted. Raises
    CommandError or OSError.
    """
    if syscalls.IS_LINUX and os.geteuid() == 0:
        mount_leftovers.remove_mount_points(layout)
        loop_devices.detach_loop_devices(layout.nodes_dir)
    disks.unmount_below(layout.state_dir)
    is_shared = os.path.islink(layout.state_dir) or mounts.is_mount_point(layout.state_dir)
    for name in os.listdir(layout.state_dir):
        path = f"{layout.state_dir}/{name}"
        if name not in ownership.RECORDS and path != keep and (not is_shared or layout.is_declared(Area.STATE, name)):
            remove(path)


def remove_leftovers(
    layout: Layout, progress_step: Callable[[str], contextlib.AbstractContextManager[object]]
) -> None:
    """Make room for a new cluster, by removing what an interrupted creation or removal has left.

    `progress_step` shows a progress message during the removal. Raises CleanupError, with nothing changed, if
    anything else is in the way.
    """
    check_config_not_lost(layout)
    contents = classify(layout)
    if contents is Contents.CLUSTER:
        raise CleanupError(f"another command has just created cluster {layout.name!r}; run this one again")
    if path := ownership.find_unusable_path(layout):
        raise CleanupError(f"{path} is neither a directory nor a link to one; mount its disk, or move it away")
    other = "or choose another --name"
    if contents is Contents.FOREIGN:
        raise CleanupError(
            f"{layout.state_dir} has files that are not a cluster's, such as {ownership.list_entries(layout)[0]}; "
            f"a new cluster needs an empty directory, so move them away {other}"
        )
    if contents is Contents.NOTHING and _list_names(layout.run_dir) and not _has_runtime_files(layout):
        raise CleanupError(f"{layout.run_dir} has files that are not a cluster's; move them away {other}")
    if has_any_remains(layout):
        with progress_step("leftovers are removed"):
            remove_cluster(layout)
    elif find_cluster_pids(layout):
        raise CleanupError(f"cgroup {layout.cgroup} has processes that are not a cluster's; end them {other}")


def _empty_run_dir(layout: Layout) -> None:
    disks.unmount_below(layout.run_dir)
    # The files that show whose directory it is go last.
    for name in sorted(_list_names(layout.run_dir), key=_RUNTIME_FILES.__contains__):
        mounts.remove_tree(f"{layout.run_dir}/{name}")


def _has_runtime_files(layout: Layout) -> bool:
    """Return whether the run directory has a supervisor's files, or has other files of a cluster and nothing else."""
    names = _list_names(layout.run_dir)
    is_all_own = bool(names) and all(layout.is_declared(Area.RUN, name) for name in names)
    return is_all_own or any(name in _RUNTIME_FILES for name in names)


def _list_names(directory: str) -> list[str]:
    return os.listdir(directory) if os.path.isdir(directory) else []


def _own_processes(layout: Layout) -> list[int]:
    """Return the PIDs of a cluster that a non-root user runs.

    They are found by the log path on their command line, because root may have a cluster with the same name.
    """
    return [
        int(entry)
        for entry in os.listdir("/proc")
        if entry.isdigit() and _logs_to(children.read_command_line(int(entry)), layout)
    ]


def _remove_host_resources(layout: Layout) -> None:
    """Remove the cluster's network and cgroups. Raises CleanupError."""
    for network in all_network_kinds(layout):
        try:
            network.remove()
        except (netns.CommandError, OSError) as error:
            raise CleanupError(f"cannot clean up the network: {error}") from None
    if not wait_until(lambda: cgroups.remove_cgroup(layout.cgroup), KILL_TIMEOUT_S):
        raise CleanupError(f"cgroup {layout.cgroup} is still in use")


def has_any_remains(layout: Layout) -> bool:
    """Return whether any file, process or namespace exists that is known to be the cluster's."""
    if classify(layout) in REMOVABLE or _has_runtime_files(layout):
        return True
    if syscalls.IS_LINUX and os.geteuid() == 0:
        # Anybody can create a cgroup of the cluster's name, so a process in it counts only if it runs Argosy.
        return bool(_namespaces(layout)) or any(map(_runs_argosy, find_cluster_pids(layout)))
    return bool(find_cluster_pids(layout))


def _runs_argosy(pid: int) -> bool:
    line = children.read_command_line(pid)
    return os.path.basename(line[0]) == "slirp4netns" or any(word.startswith("argosy.") for word in line)


def _namespaces(layout: Layout) -> list[str]:
    return [path for network in all_network_kinds(layout) for path in network.namespace_paths()]


def recorded_child_pids(layout: Layout) -> set[int]:
    """Return the PIDs of the cluster's processes that its supervisor recorded on disk and that are still running."""
    return children.read_recorded_pids(layout.children_file)


def _belongs(pid: int, layout: Layout, namespaces: set[int]) -> bool:
    """Return whether a process belongs to the cluster, by its network namespace or its command line."""
    if read_start_ticks(pid) == 0:
        return False
    with contextlib.suppress(OSError):
        if os.stat(f"/proc/{pid}/ns/net").st_ino in namespaces:
            return True
    line = children.read_command_line(pid)
    is_uplink = os.path.basename(line[0]) == "slirp4netns" and layout.netns_path("lan") in line
    if is_uplink or is_supervisor(line, layout.name):
        return children.shares_namespace(pid, "user")  # Another user may have a cluster with this name.
    return _logs_to(line, layout)


def _logs_to(line: list[str], layout: Layout) -> bool:
    """Return whether a command line names one of the cluster's log files."""
    return "--log-file" in line[:-1] and line[line.index("--log-file") + 1].startswith(layout.log_dir + "/")
