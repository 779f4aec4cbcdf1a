"""The cgroups of pods, on v1, hybrid and v2 machines alike.

    ROOT/kubepods/pod<UID>                 Guaranteed
    ROOT/kubepods/burstable/pod<UID>
    ROOT/kubepods/besteffort/pod<UID>

The runtime makes the containers' groups below these and never removes a parent, so that is done here, in every
hierarchy. What the node as a whole may use is set by whoever made ROOT.
"""

from __future__ import annotations

import contextlib
import errno
import os
import signal
from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass

from argosy import logs
from argosy.node_agent.machine.group_usage import GroupReader
from argosy.node_agent.pod_spec.resources import PERIOD_US, PodLimits, cpu_shares
from argosy.objects.pod_qos import BEST_EFFORT, BURSTABLE, GUARANTEED

log = logs.get("node_agent.machine.cgroups")

MOUNTINFO = "/proc/self/mountinfo"
_QOS_FOLDERS = {GUARANTEED: "", BURSTABLE: "burstable", BEST_EFFORT: "besteffort"}
HOLDERS = ("containerd-shim", "conmon")
"""containerd's and CRI-O's, as far as the kernel keeps their names."""
_CONTROLLERS = ("cpu", "memory", "pids", "cpuset", "io", "hugetlb")


def hierarchies(mountinfo: str) -> tuple[dict[str, str], bool]:
    """({controller: mount point}, whether this is pure cgroup v2). `unified` is v2's, `name=…` are named ones."""
    found: dict[str, str] = {}
    unified = ""
    for line in mountinfo.splitlines():
        left, _, right = line.partition(" - ")
        fields, kind = left.split(), right.split()
        if len(fields) < 5 or not kind:
            continue
        if kind[0] == "cgroup":
            for option in kind[2].split(","):
                if option in ("rw", "ro"):
                    continue
                found.setdefault(option, fields[4])
        elif kind[0] == "cgroup2":
            unified = fields[4]
    if unified:
        found["unified"] = unified
    return found, bool(unified) and "memory" not in found and "cpu" not in found


Timed = Callable[[str], AbstractContextManager[None]]
"""`create`, `update` or `destroy`."""


@dataclass(frozen=True)
class NodeUsage:
    """What everything on the node uses."""

    cpu_nanoseconds: int
    """Since the node's start."""
    working_set_bytes: int
    """Memory that cannot be had back by dropping caches."""


class NodeCgroups:
    def __init__(self, root: str, mountinfo: str | None = None, timed: Timed = lambda _: nullcontext()) -> None:
        """`mountinfo` is the text of /proc/self/mountinfo, by default the real one; `timed` measures what is done to
        pods' groups. Raises OSError."""
        self._timed = timed
        if mountinfo is None:
            with open(MOUNTINFO, encoding="utf-8") as file:
                mountinfo = file.read()
        self._mounts, self.is_v2 = hierarchies(mountinfo)
        self._root = "/" + root.strip("/") if root.strip("/") else ""
        self._base = f"{self._root}/kubepods"
        self.reader = GroupReader(self._mounts, is_v2=self.is_v2)
        self._made: dict[str, PodLimits] = {}
        self._weights: dict[str, int] = {}
        self._pods_limit_bytes = 0

    @property
    def root(self) -> str:
        """The node's own group; empty for the hierarchies' root."""
        return self._root

    def container_files(self) -> dict[str, str]:
        """What each container's own group gets besides its limits: {file: text}, with version 2 only.

        A container out of memory ends as a whole, as with the kubelet's default.
        """
        return {"memory.oom.group": "1"} if self.is_v2 else {}

    def parent(self, pod_uid: str, qos: str) -> str:
        return "/".join(part for part in (self._base, _QOS_FOLDERS[qos], f"pod{pod_uid}") if part)

    def make(self, pod_uid: str, qos: str, limits: PodLimits) -> None:
        if self._made.get(pod_uid) == limits:
            return
        path = self.parent(pod_uid, qos)
        with self._timed("update" if pod_uid in self._made else "create"):
            if self.is_v2:
                self._make_v2(path, limits)
            else:
                self._make_v1(path, limits)
            self._limit_huge_pages(path, limits)
        self._made[pod_uid] = limits

    def limit_pods(self, memory_bytes: int) -> None:
        """All of them together, so that what is reserved stays for others. Raises OSError."""
        mount, file = ("unified", "memory.max") if self.is_v2 else ("memory", "memory.limit_in_bytes")
        os.makedirs(self._mounts[mount] + self._base, exist_ok=True)
        if self.is_v2:
            self._enable(self._mounts[mount], self._root)
        _write(self._mounts[mount] + self._base, file, memory_bytes)
        self._pods_limit_bytes = memory_bytes

    def pods_room_bytes(self) -> int | None:
        """What that limit still leaves them; None without one. Raises OSError, ValueError."""
        if not self._pods_limit_bytes:
            return None
        if self.is_v2:
            used = _working_set(self._mounts["unified"] + self._base, "memory.current", "inactive_file")
        else:
            used = _working_set(self._mounts["memory"] + self._base, "memory.usage_in_bytes", "total_inactive_file")
        return self._pods_limit_bytes - used

    def memory_bytes(self, pod_uid: str, qos: str, container_id: str = "") -> int:
        """What a pod, or one of its containers, uses now, caches too. Raises OSError, ValueError."""
        mount, file = ("unified", "memory.current") if self.is_v2 else ("memory", "memory.usage_in_bytes")
        return _number(os.path.join(self._mounts[mount] + self.parent(pod_uid, qos), container_id, file))

    def processes(self, pod_uid: str, qos: str) -> int:
        """How many process numbers a pod holds; each thread has one. 0 when it has no group."""
        mount = self._mounts.get("unified" if self.is_v2 else "pids")
        if mount is not None:
            with contextlib.suppress(OSError):
                return _number(f"{mount}{self.parent(pod_uid, qos)}/pids.current")
        # Without the controller nothing counts threads.
        return len(self.pids(pod_uid))

    def weigh(self, burstable_milli: int) -> None:
        """Give the QoS classes their weights; best effort pods get what the others leave."""
        mount = self._mounts.get("unified" if self.is_v2 else "cpu")
        if mount is None:
            return
        for qos, milli in ((BURSTABLE, burstable_milli), (BEST_EFFORT, 0)):
            shares = cpu_shares(milli)
            folder = f"{mount}{self._base}/{_QOS_FOLDERS[qos]}"
            if self._weights.get(qos) == shares or not os.path.isdir(folder):
                continue
            if self.is_v2:
                _write(folder, "cpu.weight", _weight(shares))
            else:
                _write(folder, "cpu.shares", shares)
            self._weights[qos] = shares

    def folders(self, pod_uid: str) -> list[str]:
        """The pod's groups that exist, in every hierarchy."""
        mounts = dict.fromkeys(self._mounts.values())
        found = [mount + self.parent(pod_uid, qos) for mount in mounts for qos in _QOS_FOLDERS]
        return [folder for folder in found if os.path.isdir(folder)]

    def remove(self, pod_uid: str) -> None:
        """What still runs there is killed, as upstream's `tryKillingCgroupProcesses` does."""
        self._made.pop(pod_uid, None)
        with self._timed("destroy"):
            for folder in self.folders(pod_uid):
                _kill_tree(folder)
            for folder in self.folders(pod_uid):
                _remove_tree(folder)

    def pids(self, pod_uid: str, container_id: str = "") -> list[int]:
        """Return the live processes of a pod, or of one of its containers."""
        folders = [os.path.join(folder, container_id) for folder in self.folders(pod_uid)]
        return sorted({pid for folder in folders for path, _, _ in os.walk(folder) for pid in _processes(path)})

    def kill(self, pod_uid: str, container_id: str = "") -> None:
        """End what runs there, and what holds it for the runtime: one that hangs keeps the runtime from doing so."""
        pids = self.pids(pod_uid, container_id)
        for pid in dict.fromkeys([*pids, *filter(None, map(_holder, pids))]):
            log.warning("a process is killed that the runtime cannot end", pid=pid, uid=pod_uid)
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)

    def usage(self) -> NodeUsage:
        """Of the whole node: the group that the pods' groups are in. Raises OSError, ValueError.

        On a v2 machine whose root group is the node's, the kernel has no memory.current there; /proc says it.
        """
        if self.is_v2:
            folder = self._mounts["unified"] + self._root
            cpu = _pairs(f"{folder}/cpu.stat")["usage_usec"] * 1000
            if not os.path.exists(f"{folder}/memory.current"):
                return NodeUsage(cpu, _used_of_machine())
            return NodeUsage(cpu, _working_set(folder, "memory.current", "inactive_file"))
        cpu = _number(f"{self._mounts['cpuacct']}{self._root}/cpuacct.usage")
        memory = self._mounts["memory"] + self._root
        return NodeUsage(cpu, _working_set(memory, "memory.usage_in_bytes", "total_inactive_file"))

    def pod_uids(self) -> list[str]:
        uids: dict[str, None] = {}
        for mount in dict.fromkeys(self._mounts.values()):
            for folder in _QOS_FOLDERS.values():
                try:
                    names = os.listdir(os.path.join(mount + self._base, folder))
                except (FileNotFoundError, NotADirectoryError):
                    continue
                uids.update((name[3:], None) for name in names if name.startswith("pod") and len(name) > 3)
        return list(uids)

    def _make_v1(self, path: str, limits: PodLimits) -> None:
        for controller in ("cpu", "memory", "pids"):
            mount = self._mounts.get(controller)
            if mount is None:
                continue
            folder = mount + path
            os.makedirs(folder, exist_ok=True)
            if controller == "cpu":
                _write(folder, "cpu.shares", limits.cpu_shares)
                if limits.cpu_quota_us:
                    _write(folder, "cpu.cfs_period_us", PERIOD_US)
                _write(folder, "cpu.cfs_quota_us", limits.cpu_quota_us or -1)
            elif controller == "memory":
                _write(folder, "memory.limit_in_bytes", limits.memory_limit_bytes or -1)

    def _make_v2(self, path: str, limits: PodLimits) -> None:
        mount = self._mounts["unified"]
        folder = mount + path
        os.makedirs(folder, exist_ok=True)
        self._enable(mount, os.path.dirname(path))
        _write(folder, "cpu.weight", _weight(limits.cpu_shares))
        _write(folder, "cpu.max", f"{limits.cpu_quota_us or 'max'} {PERIOD_US}")
        _write(folder, "memory.max", limits.memory_limit_bytes or "max")

    def _limit_huge_pages(self, path: str, limits: PodLimits) -> None:
        mount, file = ("unified", "max") if self.is_v2 else ("hugetlb", "limit_in_bytes")
        for size, limit in limits.huge_pages:
            folder = self._mounts.get(mount, "") + path
            if mount in self._mounts:
                os.makedirs(folder, exist_ok=True)
            if mount in self._mounts and os.path.exists(f"{folder}/hugetlb.{size}.{file}"):
                _write(folder, f"hugetlb.{size}.{file}", limit)
            else:
                log.warning("huge pages are not limited: the controller hugetlb is not mounted", group=path)

    def _enable(self, mount: str, path: str) -> None:
        """Hand the controllers down to where pods are."""
        steps = [part for part in path.split("/") if part]
        for depth in range(len(steps) + 1):
            folder = "/".join((mount, *steps[:depth]))
            for controller in _CONTROLLERS:
                try:
                    _write(folder, "cgroup.subtree_control", f"+{controller}")
                except OSError as error:
                    log.debug("controller is not handed down", folder=folder, controller=controller, error=error)


def _working_set(folder: str, usage: str, inactive: str) -> int:
    return max(0, _number(f"{folder}/{usage}") - _pairs(f"{folder}/memory.stat").get(inactive, 0))


def _used_of_machine() -> int:
    found = _pairs("/proc/meminfo")
    return (found["MemTotal:"] - found["MemAvailable:"]) << 10


def _number(path: str) -> int:
    with open(path, encoding="ascii") as file:
        return int(file.read())


def _pairs(path: str) -> dict[str, int]:
    """The `name number …` lines of a file."""
    with open(path, encoding="ascii") as file:
        lines = [line.split() for line in file]
    return {words[0]: int(words[1]) for words in lines if len(words) > 1 and words[1].isdigit()}


def _weight(shares: int) -> int:
    """cpu.shares (2…262144) as cpu.weight (1…10000), as runc converts it."""
    return 1 + (shares - 2) * 9999 // 262142


def _write(folder: str, name: str, value: object) -> None:
    with open(os.path.join(folder, name), "w", encoding="ascii") as file:
        file.write(str(value))


def _kill_tree(folder: str) -> None:
    for path, _, _ in os.walk(folder):
        for pid in _processes(path):
            log.warning("a process was left in a pod's cgroup, it is killed", pid=pid, folder=path)
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)


def _processes(folder: str) -> list[int]:
    """Without those outside of this node's pid namespace, whose number shows as 0."""
    # A group that goes while it is read says that there is no such device.
    with contextlib.suppress(OSError), open(f"{folder}/cgroup.procs", encoding="ascii") as file:
        return [pid for pid in map(int, file) if pid > 0]
    return []


def _holder(pid: int) -> int:
    """The runtime's process that a container's first one was started by; 0 for others."""
    with contextlib.suppress(OSError):
        with open(f"/proc/{pid}/stat", encoding="utf-8", errors="replace") as file:
            parent = int(file.read().rpartition(")")[2].split()[1])
        with open(f"/proc/{parent}/comm", encoding="utf-8", errors="replace") as file:
            return parent if file.read().strip() in HOLDERS else 0
    return 0


def _remove_tree(folder: str) -> None:
    """rmdir from the leaves up; a group that still has processes is an error."""
    for path, _, _ in os.walk(folder, topdown=False):
        try:
            os.rmdir(path)
        except FileNotFoundError:
            continue
        except OSError as error:
            if error.errno == errno.ENOTEMPTY:
                continue
            raise
