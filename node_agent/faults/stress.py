"""Runs processes that use CPU time or memory inside a container's cgroups, so that its limits and metrics apply."""

from __future__ import annotations

import contextlib
import os
import select
import signal
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from argosy.base import syscalls
from argosy.base.errors import describe_error
from argosy.host import Clock
from argosy.node_agent.faults.injection import Injection

PERIOD_S: Final = 0.1
CHUNK_BYTES: Final = 1 << 20
RESTART_S: Final = 5.0
"""The least time between two starts of a stress, whose workers the OOM killer may keep killing."""


@dataclass
class _Run:
    started_s: float
    pids: list[int]


class StressWorkers:
    """Runs processes that use CPU time or memory inside containers' cgroups, for PodFaults that stress them."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._runs: dict[str, _Run] = {}

    def apply(self, injections: list[Injection]) -> dict[str, str]:
        """Run CPU or memory stress processes for each of these PodFault injections, and stop those of all other
        injections.

        Return an error message for each injection whose processes could not be started, by injection ID.
        """
        wanted, errors, now_s = {each.id for each in injections}, {}, self._clock.monotonic()
        for key, run in list(self._runs.items()):
            run.pids = [pid for pid in run.pids if os.waitpid(pid, os.WNOHANG)[0] == 0]
            if key not in wanted or (not run.pids and now_s - run.started_s >= RESTART_S):
                self._stop(key)
        for each in injections:
            if each.id in self._runs:
                continue
            run = self._runs[each.id] = _Run(now_s, [])
            try:
                _check_memory(each)
                for _ in range(each.effects.get("cpuStress", {}).get("workers", 1)):
                    self._start(each, run)
            except (ProcessLookupError, FileNotFoundError):
                self._stop(each.id)  # The container has just exited. The kubelet will name its replacement.
            except OSError as error:
                self._stop(each.id)
                errors[each.id] = f"cannot start the stress: {describe_error(error)}"
        return errors

    def _stop(self, key: str) -> None:
        pids = self._runs.pop(key).pids
        for pid in pids:
            os.kill(pid, signal.SIGKILL)
        for pid in pids:
            os.waitpid(pid, 0)

    def _start(self, injection: Injection, run: _Run) -> None:
        """Fork one process that uses CPU time or memory for a stress fault, and add its PID to `run`.

        The child waits until it has been moved into the container's cgroups. It exits when the container's main
        process or the fault injector process does.
        """
        with contextlib.ExitStack() as stack:
            gate, opener = os.pipe()
            stack.callback(os.close, gate)
            stack.callback(os.close, opener)
            ends: list[int] = []
            for watched in (os.getpid(), _main_process(injection)):
                ends.append(syscalls.pidfd_open(watched))
                stack.callback(os.close, ends[-1])
            if (pid := os.fork()) == 0:
                try:
                    _close_all_but(gate, *ends)
                    if os.read(gate, 1):
                        self._work(injection, ends)
                finally:
                    os._exit(0)
            run.pids.append(pid)
            _set_oom_score(pid, injection)
            for directory in injection.cgroups:
                if not os.path.exists(
                    f"{directory}/freezer.state"
                ):  # A process that cgroup v1 froze cannot be killed.
                    Path(directory, "cgroup.procs").write_text(str(pid), encoding="ascii")
            os.write(opener, b"1")

    def _work(self, injection: Injection, ends: list[int]) -> None:
        if injection.memory_bytes:
            # The cgroup is charged for an in-memory file, but the OOM killer does not blame this process for it.
            memory = syscalls.memfd_create("stress")
            for offset in range(0, injection.memory_bytes, CHUNK_BYTES):
                if not select.select(ends, [], [], 0)[0]:
                    os.posix_fallocate(memory, offset, min(CHUNK_BYTES, injection.memory_bytes - offset))
            select.select(ends, [], [])
            return
        busy_s = PERIOD_S * injection.effects["cpuStress"]["load"] / 100
        while not select.select(ends, [], [], max(0.0, PERIOD_S - busy_s))[0]:
            until_s = self._clock.monotonic() + busy_s
            while self._clock.monotonic() < until_s:
                pass


def _set_oom_score(pid: int, injection: Injection) -> None:
    """Set the `oom_score_adj` of the memory or CPU stress process `pid` to the fault's `oomScoreAdj`, which defaults
    to 0.

    If the fault sets none and the container has a memory limit, the score is -999 where permitted. The OOM killer
    then kills the container's own processes first, as it would after a real memory leak.
    """
    path, score = Path(f"/proc/{pid}/oom_score_adj"), injection.effects.get("memoryStress", {}).get("oomScoreAdj")
    try:
        path.write_text(str(score or 0), encoding="ascii")
    except PermissionError:
        raise OSError(f"oomScoreAdj {score or 0} needs CAP_SYS_RESOURCE on this node; use a higher value") from None
    if score is None and injection.memory_limit_bytes:
        with contextlib.suppress(PermissionError):  # Lowering it needs CAP_SYS_RESOURCE.
            path.write_text("-999", encoding="ascii")


def _close_all_but(*kept: int) -> None:
    """Close all of this forked process's file descriptors except `kept`.

    Otherwise a stress process would keep the fault injector's file lock and netfilter queue open.
    """
    for descriptor in set(map(int, os.listdir("/proc/self/fd"))) - set(kept):
        with contextlib.suppress(OSError):
            os.close(descriptor)


def _main_process(injection: Injection) -> int:
    """Return the PID of the container's oldest process. Raises ProcessLookupError if it has none."""
    started: dict[int, int] = {}
    for pid in Path(injection.cgroups[0], "cgroup.procs").read_text(encoding="ascii").split():
        with contextlib.suppress(OSError):
            started[int(pid)] = int(Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()[19])
    if not started:
        raise ProcessLookupError
    return min(started, key=lambda pid: (started[pid], pid))


def _check_memory(injection: Injection) -> None:
    """Raise OSError if a memory stress fault needs more memory than the machine has available.

    The amount needed is capped at the container's memory limit, if it has one.
    """
    needed = min(injection.memory_bytes, injection.memory_limit_bytes or injection.memory_bytes)
    available = int(Path("/proc/meminfo").read_text(encoding="ascii").partition("MemAvailable:")[2].split()[0]) << 10
    if needed > available:
        raise OSError(f"the machine has less than {needed >> 20}Mi available; use a smaller size or a memory limit")
