"""Upgrades a running cluster from an earlier release when `argosy up` is run on it.

A new supervisor adopts the running processes, and each gets the new code when it next restarts, even in nodes, which
see the host's files through an overlay. Kubelets and proxies are restarted at once because their duties and
permissions have changed. Containers keep running.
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
    """Kill a supervisor from before `argosy.deploy`, but not its children, and return whether there was one."""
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
    """Terminate the nodes' kubelets and proxies, which each node's PID 1 then restarts."""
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
    """Drop the kernel's dentry cache, or the nodes' overlays would show a mix of old and new code."""
    with contextlib.suppress(OSError), open("/proc/sys/vm/drop_caches", "w", encoding="ascii") as file:
        file.write("2")
