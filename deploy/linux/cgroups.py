"""Control groups of nodes, v1 (also hybrid) and v2: made with their limits, found by processes, removed to the last.

A node's group holds all it runs and carries its declared CPU and memory; the node sees it as the root of its
hierarchies (a cgroup namespace), so that what runs inside needs to know nothing of where it is.
"""

from __future__ import annotations

import contextlib
import os
import signal
from dataclasses import dataclass
from typing import Final

from argosy.deploy.linux import cpu_weights, time_limits
from argosy.deploy.linux.polling import wait_until

ROOT: Final = "/sys/fs/cgroup"
PERIOD_US: Final = 100_000
MAX_DEPTH: Final = 32
MAX_PASSES: Final = 5
"""Over the processes of a group: one may start another while it is moved."""
LEAF: Final = "init"
"""Holds the processes of a group that hands its controllers down."""
EMPTY_TIMEOUT_S: Final = 5.0


@dataclass(frozen=True)
class Hierarchy:
    """One mounted hierarchy: where, and with which options a further mount of it is made."""

    path: str
    version: int
    options: str
    """Version 1: the controllers as mount options, such as `cpu,cpuacct` or `none,name=systemd`."""


def hierarchies(mounts: str | None = None) -> list[Hierarchy]:
    """Those below /sys/fs/cgroup; `mounts` is the text of /proc/self/mounts (tests hand in another's)."""
    if mounts is None:
        with open("/proc/self/mounts", encoding="utf-8") as file:
            mounts = file.read()
    found: dict[str, Hierarchy] = {}
    for line in mounts.splitlines():
        _, path, kind, options = line.split()[:4]
        if not (path == ROOT or path.startswith(ROOT + "/")):
            continue
        if kind == "cgroup2":
            found[path] = Hierarchy(path, 2, "")
        elif kind == "cgroup":
            generic = {"rw", "ro", "nosuid", "nodev", "noexec", "relatime", "seclabel", "xattr", "clone_children"}
            wanted = [
                item for item in options.split(",") if item not in generic and not item.startswith("release_agent")
            ]
            named = [item for item in wanted if item.startswith("name=")]
            found[path] = Hierarchy(path, 1, ",".join(["none", *named] if named else wanted))
    return [found[path] for path in sorted(found)]


def is_unified(found: list[Hierarchy]) -> bool:
    """Version 2 alone; a hybrid machine's controllers are on version 1."""
    return any(item.version == 2 and item.path == ROOT for item in found)


def usable(found: list[Hierarchy]) -> list[Hierarchy]:
    """Those that nodes get: on a hybrid machine all but the one of version 2, which crun refuses to see."""
    if is_unified(found):
        return [item for item in found if item.path == ROOT]
    return [item for item in found if item.version == 1]


def make(group: str, *, cpus: float, memory_bytes: int) -> list[str]:
    """Make a group (a path below the root) in every hierarchy, with its limits; gives the folders. Raises OSError.

    `cpus` of 0 or at least the machine's, and `memory_bytes` of 0, are no limit: with one, a container's own
    larger quota would be refused by version 1.
    """
    found = hierarchies()
    folders = []
    for item in usable(found):
        folder = item.path
        for part in group.split("/"):
            if item.version == 2:
                _delegate(folder)
            parent, folder = folder, f"{folder}/{part}"
            # Nodes that start at once make their cluster's group together.
            with contextlib.suppress(FileExistsError):
                os.mkdir(folder)
            if item.version == 1 and "cpuset" in item.options.split(","):
                _copy_cpuset(parent, folder)
        folders.append(folder)
        _limit(item, folder, cpus, memory_bytes)
    _weigh(group)
    return folders


def make_for_bpf(group: str) -> list[str]:
    """On a hybrid machine, the group in the hierarchy of version 2 as well; gives its folder. Raises OSError.

    Network agents mount that hierarchy themselves, and attach programs to its root. For a node that is in no group
    there, that would be the machine's: all its sockets would be theirs.
    """
    found = hierarchies()
    folders = [] if is_unified(found) else [f"{item.path}/{group}" for item in found if item.version == 2]
    for folder in folders:
        os.makedirs(folder, exist_ok=True)
    return folders


def pids(group: str) -> list[int]:
    """Every process in a group or below it, in any hierarchy."""
    result: set[int] = set()
    for item in hierarchies():
        for folder, _, _ in os.walk(f"{item.path}/{group}"):
            with contextlib.suppress(OSError), open(f"{folder}/cgroup.procs", encoding="ascii") as file:
                result.update(int(line) for line in file if line.strip() != "0")
    return sorted(result)


def usage(group: str, found: list[Hierarchy]) -> tuple[float, int]:
    """Processor seconds so far, and the working set in bytes. Raises OSError, ValueError, LookupError."""
    if is_unified(found):
        folder = f"{ROOT}/{group}"
        used_bytes, idle_bytes = (
            _number(f"{folder}/memory.current"),
            _number(f"{folder}/memory.stat", "inactive_file"),
        )
        return _number(f"{folder}/cpu.stat", "usage_usec") / 1e6, max(0, used_bytes - idle_bytes)
    folders = {name: f"{item.path}/{group}" for item in found for name in item.options.split(",")}
    used_bytes = _number(f"{folders['memory']}/memory.usage_in_bytes")
    idle_bytes = _number(f"{folders['memory']}/memory.stat", "total_inactive_file")
    return _number(f"{folders['cpuacct']}/cpuacct.usage") / 1e9, max(0, used_bytes - idle_bytes)


def _number(path: str, name: str = "") -> int:
    """The only one of a file, or that after a name."""
    with open(path, "rb") as file:
        words = file.read().split()
    return int(words[words.index(name.encode()) + 1 if name else 0])


def kill(group: str) -> int:
    """SIGKILL to every process of a group; gives how many there were."""
    found = pids(group)
    for pid in found:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)
    thaw(group)
    return len(found)


def thaw(group: str) -> None:
    """What version 1 has frozen, as a node does to copy a volume, dies of no signal, and PID 1 waits for it."""
    for item in hierarchies():
        if "freezer" in item.options.split(","):
            for folder, _, _ in os.walk(f"{item.path}/{group}"):
                with contextlib.suppress(OSError), open(f"{folder}/freezer.state", "w", encoding="ascii") as file:
                    file.write("THAWED")


def empty(group: str) -> None:
    """End what runs in a group and remove it, but not the one it is in. Raises TimeoutError when something lives on.

    A group that a node leaves hands its controllers down, and version 2 lets no process into such a one.
    """
    kill(group)
    limit_s = time_limits.step_s(EMPTY_TIMEOUT_S)
    if not wait_until(lambda: _remove_tree(group), limit_s):
        raise TimeoutError(f"processes of {group} live on {limit_s:g} s after they were killed")


def remove(group: str) -> bool:
    """Remove a group and all below it from every hierarchy; False when something in it still runs."""
    clean = _remove_tree(group)
    parent = os.path.dirname(group)
    if clean and parent:
        for item in hierarchies():
            with contextlib.suppress(OSError):
                os.rmdir(f"{item.path}/{parent}")
    _weigh(group)
    return clean


def _weigh(group: str) -> None:
    """Update the CPU weights above a group that was made or removed."""
    top, _, below = group.partition("/")
    for item in usable(hierarchies()) if below else ():
        if item.version == 2 or "cpu" in item.options.split(","):
            cpu_weights.update(f"{item.path}/{top}", item.version)


def _remove_tree(group: str) -> bool:
    clean = True
    for item in hierarchies():
        top = f"{item.path}/{group}"
        for folder, _, _ in os.walk(top, topdown=False):
            try:
                os.rmdir(folder)
            except FileNotFoundError:
                pass
            except OSError:
                clean = False
    return clean


def children(group: str) -> list[str]:
    """Names of the groups right below one, in any hierarchy."""
    result: set[str] = set()
    for item in hierarchies():
        with contextlib.suppress(OSError), os.scandir(f"{item.path}/{group}") as entries:
            result.update(entry.name for entry in entries if entry.is_dir(follow_symlinks=False))
    return sorted(result)


def _delegate(folder: str) -> None:
    """Version 2: hand every controller of a folder down to its children."""
    missing = _controllers(f"{folder}/cgroup.controllers") - _controllers(f"{folder}/cgroup.subtree_control")
    if missing and folder == ROOT:
        _make_room(folder)
    for controller in sorted(missing):
        with contextlib.suppress(OSError), open(f"{folder}/cgroup.subtree_control", "w", encoding="ascii") as file:
            file.write(f"+{controller}")


def _controllers(path: str) -> set[str]:
    with open(path, encoding="ascii") as file:
        return set(file.read().split())


def _make_room(root: str) -> None:
    """In a container, the root is the container's own group, which hands nothing down while processes are in it.

    They go on in a leaf. The machine's real root knows no such rule, and has no type.
    """
    if not os.path.exists(f"{root}/cgroup.type"):
        return
    os.makedirs(f"{root}/{LEAF}", exist_ok=True)
    for _ in range(MAX_PASSES):
        with open(f"{root}/cgroup.procs", encoding="ascii") as file:
            # 0: one from outside the container.
            found = [line for line in file.read().split() if line != "0"]
        for pid in found:
            with contextlib.suppress(ProcessLookupError), open(f"{root}/{LEAF}/cgroup.procs", "w") as target:
                target.write(pid)
        if not found:
            return


def _copy_cpuset(parent: str, folder: str) -> None:
    """Version 1: a new cpuset is empty, and holds no process until it has CPUs and memory nodes."""
    for name in ("cpuset.cpus", "cpuset.mems"):
        with open(f"{folder}/{name}", encoding="ascii") as file:
            if file.read().strip():
                continue
        with open(f"{parent}/{name}", encoding="ascii") as source, open(f"{folder}/{name}", "w") as target:
            target.write(source.read())


def _limit(item: Hierarchy, folder: str, cpus: float, memory_bytes: int) -> None:
    whole = os.cpu_count() or 1
    limits: dict[str, str] = {}
    quota = int(cpus * PERIOD_US) if 0 < cpus < whole else 0
    if item.version == 2:
        limits["cpu.max"] = f"{quota} {PERIOD_US}" if quota else "max"
        limits["memory.max"] = str(memory_bytes) if memory_bytes else "max"
        # Kubernetes' nodes have no swap: with it, what eats more than its limit would slow the machine, not end.
        limits["memory.swap.max"] = "0"
    else:
        controllers = item.options.split(",")
        if "cpu" in controllers:
            limits["cpu.cfs_quota_us"] = str(quota) if quota else "-1"
        if "memory" in controllers:
            limits["memory.limit_in_bytes"] = str(memory_bytes) if memory_bytes else "-1"
    for name, value in limits.items():
        try:
            # Not to be made: what is not there would be refused as a matter of permission.
            with open(f"{folder}/{name}", "r+", encoding="ascii") as file:
                file.write(value)
        except FileNotFoundError:
            # A kernel without bandwidth control or swap accounting: the node is declared but not enforced.
            continue
