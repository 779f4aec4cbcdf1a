"""Processes that a supervisor had just started when it was killed: nobody noted them, so nobody can adopt them.

They hold what the next of their kind needs: a listening socket, a store member's folder, the way out of the LAN. They
are known by their command lines, and ended before anything is started.
"""

from __future__ import annotations

import contextlib
import os
import signal
from collections.abc import Collection, Iterable, Sequence

from argosy import logs
from argosy.deploy.linux import children, time_limits
from argosy.deploy.linux.polling import wait_until
from argosy.deploy.spec.layout import Layout
from argosy.deploy.spec.processes import Process

END_S = 10.0

log = logs.get("deploy.orphans")


def end(layout: Layout, specs: Iterable[Process], adoptees: Collection[int]) -> None:
    """Kill what runs of these, but for `adoptees` and their own children, and wait for its end."""
    marks = [_mark(spec) for spec in specs]
    # It may still be about to fork one of them; until that has a command line of its own, it has the zygote's.
    marks.append(("--log-file", layout.error_log("zygote")))

    def gone() -> bool:
        pids = [pid for pid in _pids() if pid not in adoptees and _is_marked(pid, marks)]
        pids = [pid for pid in pids if children.parent(pid) not in adoptees]
        for pid in pids:
            log.warning("ended, as nobody noted its start", pid=pid)
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        return not pids

    if not wait_until(gone, time_limits.attempt_s(END_S)):
        log.error("processes of the supervisor before this one do not end")


def _mark(spec: Process) -> Sequence[str]:
    """What no other process has in its command line, whatever flags another release gives it."""
    if "--log-file" not in spec.arguments:
        return spec.arguments
    at = spec.arguments.index("--log-file")
    return spec.arguments[at : at + 2]


def _pids() -> list[int]:
    return [int(name) for name in os.listdir("/proc") if name.isdigit()]


def _is_marked(pid: int, marks: Iterable[Sequence[str]]) -> bool:
    line = children.command_line(pid)
    return children.start_ticks(pid) != 0 and any(
        list(mark) == line[at : at + len(mark)] for mark in marks for at in range(len(line)) if line[at] == mark[0]
    )
