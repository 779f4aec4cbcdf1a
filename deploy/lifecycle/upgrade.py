"""Upgrades a running cluster from an earlier release when `argosy up` is run on it.

A new supervisor adopts the running processes, and each gets the new code when it next restarts, even in nodes, which
see the host's files through an overlay. Kubelets and proxies are restarted at once because their duties and
permissions have changed. Containers keep running.
"""

from __future__ import annotations

import contextlib
import os
import signal

from argosy.deploy.chaos.components import supervisor_pid
from argosy.deploy.linux import children, time_limits
from argosy.deploy.linux.polling import wait_until
from argosy.deploy.nodes.node import FAULT_CONTROLLED_SERVICES
from argosy.deploy.nodes.services import map_to_host_pids, read_service_statuses
from argosy.deploy.spec.layout import Layout
from argosy.deploy.spec.processes import LEGACY_SUPERVISOR_MODULE

EXIT_TIMEOUT_S = 10.0


def kill_legacy_supervisor(layout: Layout) -> bool:
    """Kill the supervisor if it is from an old release that predates the `argosy.deploy` package, and return whether
    it was.

    Its child processes keep running for the new supervisor to adopt, but the kubelets and proxies are restarted.
    """
    pid = supervisor_pid(layout)
    if LEGACY_SUPERVISOR_MODULE not in children.read_command_line(pid):
        return False
    # The supervisor goes last: as long as it runs, the next `up` repeats these steps.
    _drop_dentry_cache()
    _restart_kubelets(layout)
    with contextlib.suppress(ProcessLookupError):
        os.kill(pid, signal.SIGKILL)
    wait_until(lambda: children.read_start_ticks(pid) == 0, time_limits.step_timeout_s(EXIT_TIMEOUT_S))
    return True


def _restart_kubelets(layout: Layout) -> None:
    """Terminate the nodes' kubelets and proxies, which each node's PID 1 then restarts."""
    for pid in children.read_recorded_pids(layout.children_file):
        outer = map_to_host_pids(pid)
        for service in read_service_statuses(f"/proc/{pid}/root"):
            if service["name"] in FAULT_CONTROLLED_SERVICES and service["pid"] in outer:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(outer[service["pid"]], signal.SIGTERM)


def _drop_dentry_cache() -> None:
    """Drop the kernel's dentry cache, or the nodes' overlays would show a mix of old and new code."""
    with contextlib.suppress(OSError), open("/proc/sys/vm/drop_caches", "w", encoding="ascii") as file:
        file.write("2")
