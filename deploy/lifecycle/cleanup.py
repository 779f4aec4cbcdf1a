"""Removes everything of a cluster except its logs, whatever state it is in.

It relies neither on the supervisor nor on intact files. Processes are found by their namespaces and cgroups, by their
command lines, and from the supervisor's records.
"""

from __future__ import annotations

import contextlib
import os
import shutil
import signal
from collections.abc import Callable

from argosy.base import portable_processes, syscalls
from argosy.base.errors import UserError
from argosy.deploy.linux import cgroups, children, netns
from argosy.deploy.linux.polling import wait_until
from argosy.deploy.network.network import all_network_kinds
from argosy.deploy.nodes import loop_devices, mount_leftovers
from argosy.deploy.spec.layout import Layout
from argosy.deploy.spec.processes import is_supervisor
from argosy.files import atomic_file

KILL_TIMEOUT_S = 10.0
REMOVED_MARKER_FILE = "removed"
"""The marker file in the log directory of a removed cluster."""


class CleanupError(UserError):
    """Something could not be removed; the message names it."""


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


def remove_config_file(layout: Layout) -> None:
    """Delete the cluster's configuration file.
    Every removal does this first, so that an interrupted removal leaves only leftovers and not a broken cluster.
    """
    atomic_file.remove(layout.config_file)


def remove_cluster(layout: Layout) -> None:
    """Kill the processes, then remove namespaces, cgroups, mounts and files. Raises CleanupError."""
    remove_config_file(layout)

    def gone() -> bool:
        left = find_cluster_pids(layout)
        for pid in left:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        if syscalls.IS_LINUX:
            cgroups.thaw(layout.cgroup)
        return not left

    if not wait_until(gone, KILL_TIMEOUT_S):
        raise CleanupError(
            f"these processes did not exit: {', '.join(str(pid) for pid in find_cluster_pids(layout))}"
        )
    if syscalls.IS_LINUX and os.geteuid() == 0:
        _remove_host_resources(layout)
    _mark_logs(layout)
    for folder in (layout.run_dir, layout.state_dir):
        shutil.rmtree(folder, ignore_errors=True)
        if os.path.exists(folder):
            raise CleanupError(f"{folder} cannot be removed")
        with contextlib.suppress(OSError):
            os.rmdir(os.path.dirname(folder))
    _mark_logs(layout)  # Again, in case the disk was full.


def remove_leftovers(
    layout: Layout, progress_step: Callable[[str], contextlib.AbstractContextManager[object]]
) -> None:
    """Remove any files, processes and namespaces that remain of a cluster that has no configuration file.

    They are left when `argosy down` or the cluster's first start is interrupted. `progress_step` shows a progress
    message during the removal.
    """
    if has_any_remains(layout):
        with progress_step("leftovers are removed"):
            remove_cluster(layout)


def _mark_logs(layout: Layout) -> None:
    with contextlib.suppress(OSError), open(f"{layout.log_dir}/{REMOVED_MARKER_FILE}", "a"):
        pass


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
    """Remove the cluster's network, cgroups and mounts. Raises CleanupError."""
    for network in all_network_kinds(layout):
        try:
            network.remove()
        except (netns.CommandError, OSError) as error:
            raise CleanupError(f"cannot clean up the network: {error}") from None
    if not wait_until(lambda: cgroups.remove_cgroup(layout.cgroup), KILL_TIMEOUT_S):
        raise CleanupError(f"cgroup {layout.cgroup} is still in use")
    mount_leftovers.remove_mount_points(layout)
    loop_devices.detach_loop_devices(layout.state_dir)
    for path in mounts_below((layout.state_dir, layout.run_dir)):
        with contextlib.suppress(netns.CommandError):
            netns.run_command(["umount", "--lazy", path])


def delete_stale_logs(layout: Layout) -> None:
    """Delete the logs of a removed cluster, which are kept until its name is reused."""
    if os.path.exists(f"{layout.log_dir}/{REMOVED_MARKER_FILE}"):
        shutil.rmtree(layout.log_dir, ignore_errors=True)


def has_any_remains(layout: Layout) -> bool:
    """Return whether any file, process or namespace of the cluster exists."""
    if os.path.exists(layout.state_dir) or os.path.exists(layout.run_dir) or find_cluster_pids(layout):
        return True
    return syscalls.IS_LINUX and os.geteuid() == 0 and bool(_namespaces(layout))


def _namespaces(layout: Layout) -> list[str]:
    return [path for network in all_network_kinds(layout) for path in network.namespace_paths()]


def mounts_below(folders: tuple[str, ...]) -> list[str]:
    """Return the mount points at or below these directories, deepest first."""
    found = []
    with open("/proc/self/mountinfo", encoding="utf-8") as file:
        for line in file:
            path = line.split()[4].encode().decode("unicode_escape")
            if any(path == folder or path.startswith(folder + "/") for folder in folders):
                found.append(path)
    return sorted(found, reverse=True)


def recorded_child_pids(layout: Layout) -> set[int]:
    """Return the PIDs of the cluster's processes that its supervisor recorded on disk and that are still running."""
    return children.read_recorded_pids(layout.children_file)


def _belongs(pid: int, layout: Layout, namespaces: set[int]) -> bool:
    """Return whether a process belongs to the cluster, by its network namespace or its command line."""
    if children.read_start_ticks(pid) == 0:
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
