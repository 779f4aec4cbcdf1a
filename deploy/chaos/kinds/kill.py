"""The `kill` fault: sends SIGKILL to a process, or simulates a node's power failure.

The supervisor or the node's PID 1 restarts the target, unless `hold` has created the file that they check before each
start.
"""

from __future__ import annotations

import contextlib
import os
import signal
from dataclasses import replace

from argosy.base.well_known import cluster_name_flag
from argosy.deploy.chaos import journal
from argosy.deploy.chaos.components import SUPERVISOR, LocalCluster
from argosy.deploy.chaos.fault import Fault, FaultError, join_names
from argosy.deploy.chaos.kinds.pause import record_kill
from argosy.deploy.linux import cgroups

HOLD_SETTING = "hold"


class KillFault:
    """Kills the targets. With `hold`, they stay down until the fault is healed."""

    name = "kill"

    def validate(self, cluster: LocalCluster, fault: Fault) -> Fault:
        """Check that the targets are running, and return the fault with their full names.

        A fault with a duration gets the `hold` setting, which keeps its targets down. Raises FaultError if the
        supervisor would be kept down.
        """
        names = cluster.resolve_targets(fault.targets)
        for name in names:
            cluster.find_process(name)
        hold = bool(fault.settings.get(HOLD_SETTING)) or bool(fault.until_s)
        if hold and SUPERVISOR in names:
            how = f"start it with `argosy up{cluster_name_flag(cluster.config.name)}`"
            raise FaultError(f"healing cannot restart the supervisor; kill it without a hold or duration, then {how}")
        return replace(fault, targets=names, settings={HOLD_SETTING: hold})

    def needs_healing(self, fault: Fault) -> bool:
        """Return whether the fault keeps its targets down. Otherwise, there is nothing to undo after the kill."""
        return bool(fault.settings[HOLD_SETTING])

    def describe(self, fault: Fault) -> str:
        """Return a short text that says which targets are killed, and whether they are kept down."""
        return join_names(fault.targets) + (" killed and kept down" if fault.settings[HOLD_SETTING] else " killed")

    def dry_run_steps(self, cluster: LocalCluster, fault: Fault) -> list[str]:
        """List the processes that would get SIGKILL, and any files that would be created to prevent their restart."""
        result = []
        for name in fault.targets:
            if fault.settings[HOLD_SETTING]:
                result.append(f"create {cluster.layout.hold_file(name)}, so that {name} is not restarted")
            result.append(f"SIGKILL to {name}, pid {cluster.find_process(name)[0]}")
        return result

    def apply(self, cluster: LocalCluster, fault: Fault) -> None:
        """Send SIGKILL to the target processes, and to every process of a target node.

        With the `hold` setting, first create the files that prevent their restart.
        """
        pids = [cluster.find_process(name)[0] for name in fault.targets]
        if fault.settings[HOLD_SETTING]:
            for name in fault.targets:
                path = cluster.layout.hold_file(name)
                os.makedirs(os.path.dirname(path), mode=0o700, exist_ok=True)
                with open(path, "w", encoding="ascii"):
                    pass
        record_kill(cluster, fault.targets)
        for pid in pids:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        for node in cluster.config.nodes:
            if node.name in fault.targets:
                cgroups.kill_processes(cluster.layout.node_cgroup(node.name))

    def heal(self, cluster: LocalCluster, fault: Fault) -> None:
        """Let the killed targets restart, except those that another active kill fault keeps down."""
        others = {
            name
            for other in journal.list_active_faults(cluster.layout)
            if other.kind == self.name
            for name in other.targets
        }
        for name in set(fault.targets) - others:
            with contextlib.suppress(FileNotFoundError):
                os.unlink(cluster.layout.hold_file(name))
