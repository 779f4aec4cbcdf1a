"""Judges the downtime of planned changes for `--max-downtime`. This is pure."""

from __future__ import annotations

from argosy._faults.chaos_test.changes.names import PLANNED_KINDS
from argosy._faults.chaos_test.result import Anomaly, ChaosTestResult


def check_downtime(result: ChaosTestResult, limit_s: float) -> None:
    """Add an anomaly if a planned change caused more downtime than the limit, or a doubt if none was measured."""
    shared = {number for fault in result.faults if fault.overlaps for number in (fault.number, fault.overlaps)}
    planned = [each for each in result.faults if each.kind in PLANNED_KINDS and not each.problem]
    alone = [each for each in planned if each.number not in shared]
    if over := [fault for fault in alone if fault.downtime_s > limit_s]:
        worst = max(over, key=lambda fault: fault.downtime_s)
        text = f"fault {worst.number} ({worst.kind}) caused {worst.downtime_s:.1f} s of downtime"
        others = f", and so did {len(over) - 1} more" if over[1:] else ""
        result.anomalies.append(Anomaly("downtime", f"{text}, more than --max-downtime {limit_s:g}s{others}"))
    elif not alone and not result.doubts:
        result.doubts.append("no planned change ran by itself, so --max-downtime was not tested")
