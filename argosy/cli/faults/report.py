"""Formats the active faults for `argosy status` and `argosy chaos status`."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from argosy.base.well_known import cluster_name_flag
from argosy.cli.table import print_table

if TYPE_CHECKING:
    from argosy.deploy.chaos.fault import Fault


def fault_to_json(fault: Fault) -> dict[str, Any]:
    """Convert a fault to its entry in the `-o json` output."""
    from argosy.deploy.chaos.kinds import get_fault_kind
    from argosy.host import RealClock
    from argosy.objects.times import rfc3339

    left_s = max(0.0, fault.until_s - RealClock().monotonic()) if fault.until_s else None
    return {
        "id": fault.id,
        "kind": fault.kind,
        "what": get_fault_kind(fault.kind).describe(fault),
        "since": rfc3339(fault.begun_s),
        "heals_in_s": None if left_s is None else round(left_s, 1),
    }


def print_faults(faults: list[Fault], cluster: str) -> None:
    lines = [("FAULT", "KIND", "SINCE", "HEALS", "WHAT")]
    for item in map(fault_to_json, faults):
        left_s = item["heals_in_s"]
        heals = (
            f"`argosy chaos heal {item['id']}{cluster_name_flag(cluster)}`"
            if left_s is None
            else f"in {left_s:.0f} s"
        )
        lines.append((item["id"], item["kind"], item["since"], heals, item["what"]))
    print_table(lines)
