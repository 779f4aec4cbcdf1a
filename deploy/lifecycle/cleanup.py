"""Removes everything of a cluster except its logs, whatever state it is in.

It relies neither on the supervisor nor on intact files. Processes are found by their namespaces and cgroups, by their
command lines, and from the supervisor's records.
"""

from __future__ import annotations

import contextlib
import json
import os
import shutil
import signal
from collections.abc import Callable

from argosy.base.errors import UserError
from argosy.deploy.linux import cgroups, children, netns
from argosy.deploy.linux.polling import wait_until
from argosy.deploy.network.network import every_network
from argosy.deploy.nodes import loop_devices, mount_leftovers
from argosy.deploy.spec.layout import Layout
from argosy.deploy.spec.processes import is_supervisor
from argosy.files import atomic_file

KILL_TIMEOUT_S = 10.0
REMOVED = "removed"
"""The marker file in the log directory of a removed cluster."""


class CleanupError(UserError):
    """Something could not be removed; the message names it."""


def processes(layout: Layout) -> list[int]:
    """Return the PIDs of all of a cluster's running processes."""
    if os.geteuid() != 0:
        return _own_processes(layout)
    namespaces = set()
    for path in _namespaces(layout):
        with contextlib.suppress(OSError):
            namespaces.add(os.stat(path).st_ino)
    found = set(cgroups.pids(layout.cgroup)) | recorded_children(layout)
    for entry in os.listdir("/proc"):
        if entry.isdigit() and _belongs(int(entry), layout, namespaces):
            found.add(int(entry))
    found.discard(os.getpid())
    return sorted(found)


def disown(layout: Layout) -> None:
    """Delete the cluster's configuration file.
    Every removal does this first, so that an interrupted removal leaves only leftovers and not a broken cluster.
    """
    atomic_file.remove(layout.config_file)


def remove(layout: Layout) -> None:
    """Kill the processes, then remove namespaces, cgroups, mounts and files. Raises CleanupError."""
    disown(layout)

    def gone() -> bool:
        left = processes(layout)
        for pid in left:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        cgroups.thaw(layout.cgroup)
        return not left

    if not wait_until(gone, KILL_TIMEOUT_S):
        raise CleanupError(f"these processes did not exit: {', '.join(str(pid) for pid in processes(layout))}")
    if os.geteuid() == 0:
        _remove_surroundings(layout)
    _mark_logs(layout)
    for folder in (layout.run, layout.state):
        shutil.rmtree(folder, ignore_errors=True)
        if os.path.exists(folder):
            raise CleanupError(f"{folder} cannot be removed")
        with contextlib.suppress(OSError):
            os.rmdir(os.path.dirname(folder))
    _mark_logs(layout)  # Again, in case the disk was full.


def remove_leftovers(layout: Layout, say: Callable[[str], contextlib.AbstractContextManager[object]]) -> None:
    """Remove what an interrupted removal or first start has left of a cluster that has no configuration."""
    if exists(layout):
        with say("leftovers are removed"):
            remove(layout)


def _mark_logs(layout: Layout) -> None:
    with contextlib.suppress(OSError), open(f"{layout.logs}/{REMOVED}", "a"):
        pass


def _own_processes(layout: Layout) -> list[int]:
    """Return the process of a non-root user's cluster, found by its log path as root may use the same name."""
    return [
        int(entry)
        for entry in os.listdir("/proc")
        if entry.isdigit() and _logs_to(children.command_line(int(entry)), layout)
    ]


def _remove_surroundings(layout: Layout) -> None:
    """Remove the cluster's network, cgroups and mounts. Raises CleanupError."""
    for network in every_network(layout):
        try:
            network.remove()
        except (netns.CommandError, OSError) as error:
            raise CleanupError(f"cannot clean up the network: {error}") from None
    if not wait_until(lambda: cgroups.remove(layout.cgroup), KILL_TIMEOUT_S):
        raise CleanupError(f"cgroup {layout.cgroup} is still in use")
    mount_leftovers.remove(layout)
    loop_devices.detach(layout.state)
    for path in mounts_below((layout.state, layout.run)):
        with contextlib.suppress(netns.CommandError):
            netns.tool(["umount", "--lazy", path])


def forget_logs(layout: Layout) -> None:
    """Delete the logs of a removed cluster, which are kept until its name is reused."""
    if os.path.exists(f"{layout.logs}/{REMOVED}"):
        shutil.rmtree(layout.logs, ignore_errors=True)


def exists(layout: Layout) -> bool:
    """Return whether any file, process or namespace of the cluster exists."""
    if os.path.exists(layout.state) or os.path.exists(layout.run) or processes(layout):
        return True
    return os.geteuid() == 0 and bool(_namespaces(layout))


def _namespaces(layout: Layout) -> list[str]:
    return [path for network in every_network(layout) for path in network.namespaces()]


def mounts_below(folders: tuple[str, ...]) -> list[str]:
    """Return the mount points at or below these directories, deepest first."""
    found = []
    with open("/proc/self/mountinfo", encoding="utf-8") as file:
        for line in file:
            path = line.split()[4].encode().decode("unicode_escape")
            if any(path == folder or path.startswith(folder + "/") for folder in folders):
                found.append(path)
    return sorted(found, reverse=True)


def recorded_children(layout: Layout) -> set[int]:
    """Return the children that a supervisor recorded and that still run."""
    try:
        with open(layout.children_file, encoding="utf-8") as file:
            read = json.load(file)
        return {int(item["pid"]) for item in read.values() if children.start_ticks(item["pid"]) == item["ticks"]}
    except (OSError, ValueError, KeyError, TypeError, AttributeError):
        return set()


def _belongs(pid: int, layout: Layout, namespaces: set[int]) -> bool:
    """Return whether a process belongs to the cluster, by its network namespace or its command line."""
    if children.start_ticks(pid) == 0:
        return False
    with contextlib.suppress(OSError):
        if os.stat(f"/proc/{pid}/ns/net").st_ino in namespaces:
            return True
    line = children.command_line(pid)
    if is_supervisor(line, layout.name):
        return True
    return _logs_to(line, layout) or (
        os.path.basename(line[0]) == "slirp4netns" and layout.namespace_path("lan") in line
    )


def _logs_to(line: list[str], layout: Layout) -> bool:
    """Return whether a command line names one of the cluster's log files."""
    return "--log-file" in line and line[line.index("--log-file") + 1].startswith(layout.logs + "/")
