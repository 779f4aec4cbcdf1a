"""A running cluster that an earlier release started becomes this release's: `argosy up` on it.

Its processes go on and are adopted by a new supervisor. When one ends, it is started with today's code, also
inside of nodes, which see this machine's files through an overlay. Nodes' agents and proxies are ended at once: what
each of them does, and may do, is another matter than it was, and no container ends with them.
"""

from __future__ import annotations

import contextlib
import json
import os
import signal

from argosy.deploy.chaos.components import supervisor_pid
from argosy.deploy.linux import children, time_limits
from argosy.deploy.linux.polling import wait_until
from argosy.deploy.nodes.node import CONTROLLED
from argosy.deploy.nodes.services import host_pids, services
from argosy.deploy.spec.layout import Layout
from argosy.deploy.spec.processes import FORMER_SUPERVISOR

END_S = 10.0


def end_former_supervisor(layout: Layout) -> bool:
    """Whether a supervisor of a release before `argosy.deploy` ran; it is gone then, and what it kept lives on."""
    pid = supervisor_pid(layout)
    if FORMER_SUPERVISOR not in children.command_line(pid):
        return False
    # The supervisor goes last: as long as it runs, the next `up` repeats these steps.
    _show_nodes_what_changed()
    _exchange_agents(layout)
    with contextlib.suppress(ProcessLookupError):
        os.kill(pid, signal.SIGKILL)
    wait_until(lambda: children.start_ticks(pid) == 0, time_limits.step_s(END_S))
    return True


def _exchange_agents(layout: Layout) -> None:
    """Each node's PID 1 starts them again."""
    try:
        with open(layout.children_file, encoding="utf-8") as file:
            notes = json.load(file)
    except (FileNotFoundError, ValueError):
        return
    for item in notes.values():
        outer = host_pids(int(item["pid"]))
        for service in services(f"/proc/{item['pid']}/root"):
            if service["name"] in CONTROLLED and service["pid"] in outer:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(outer[service["pid"]], signal.SIGTERM)


def _show_nodes_what_changed() -> None:
    """An overlay keeps the names that it looked up on the host's file system; without this, a node's next process
    would read a mixture of the code before and of today's. The kernel makes anew what it drops here."""
    with contextlib.suppress(OSError), open("/proc/sys/vm/drop_caches", "w", encoding="ascii") as file:
        file.write("2")
