"""The `skew-clock` fault: offsets the wall clock of a process, or of a node's processes.

Each process adds the offset in the `Clock` object through which it reads the time. The offset takes effect at once
and survives restarts. It affects the timestamps that the process writes and compares: leases, heartbeats, tokens,
certificates it issues or renews, events and schedules. Timers and OpenSSL's certificate validity checks are
unaffected.
"""

from __future__ import annotations

from dataclasses import replace

from argosy.deploy.chaos import controls
from argosy.deploy.chaos.components import LocalCluster
from argosy.deploy.chaos.fault import Fault, FaultError, join_names


class SkewClockFault:
    """Offsets the clock by `skew_s`, which is negative for a clock that is behind."""

    name = controls.SKEW_CLOCK

    def validate(self, cluster: LocalCluster, fault: Fault) -> Fault:
        """Check the clock offset, and return the fault with the names of the processes whose clocks it shifts."""
        skew_s = float(fault.settings["skew_s"])
        if not 0 < abs(skew_s) <= 100 * 365 * 86400:
            raise FaultError(f"invalid skew of {skew_s:g} s: must be nonzero and at most a century")
        names = controls.resolve_clock_targets(cluster, fault.targets)
        if not names:
            raise FaultError("name at least one component whose clock to skew")
        return replace(fault, settings={"skew_s": skew_s, "controlled": names})

    def needs_healing(self, fault: Fault) -> bool:
        """Return True, because the clocks stay shifted until the fault is healed."""
        return True

    def describe(self, fault: Fault) -> str:
        """Return a short text that says whose clocks are shifted, and by how many seconds."""
        return f"{join_names(fault.settings['controlled'])}: the clock is off by {fault.settings['skew_s']:+g} s"

    def dry_run_steps(self, cluster: LocalCluster, fault: Fault) -> list[str]:
        """List the files that would be written to tell the target processes their clock offset."""
        return [f"write {cluster.layout.fault_controls_file(name)}" for name in fault.settings["controlled"]]

    def apply(self, cluster: LocalCluster, fault: Fault) -> None:
        """Shift the target processes' clocks, by rewriting the files from which they read their simulated faults."""
        controls.write_control_files(cluster, fault.settings["controlled"])

    def heal(self, cluster: LocalCluster, fault: Fault) -> None:
        """Remove this fault's offset from the target processes' clocks. The offsets of other active faults remain."""
        controls.write_control_files(cluster, fault.settings["controlled"])
