"""Finds memory and volumes that grow with each failed request, so that a long outage would reach their limits."""

import itertools
from collections.abc import Iterable, Sequence
from typing import Final, NamedTuple

from argosy._diagnosis.traffic.scene import shorten
from argosy._faults.engine.evidence import Cause, Evidence
from argosy._faults.engine.judges.requests import list_failed
from argosy._kube.objects import quantity

MIN_SPAN_S: Final = 15.0
PARTS: Final = 3
"""Each part of the fault must show growth, because a pool or a cache that fills once grows only in the first."""
MIN_BYTES: Final = {"memory": 3 << 20, "volume": 30 << 10}
CALM_S: Final = 20.0
MIN_FACTOR: Final = 4.0
"""How much faster than without the fault it must have grown."""
HORIZON_S: Final = 24 * 3600.0
"""Few outages last longer."""


class Gauge(NamedTuple):
    """Something of one pod that has a limit."""

    workload: str
    pod: str
    kind: str
    """`memory` or `volume`."""
    name: str
    limit_bytes: int
    run: str = ""
    """The container's ID, because its memory starts again with each run."""


class Reading(NamedTuple):
    """How much of a gauge was in use at a time."""

    at_s: float
    used_bytes: int


class Series(NamedTuple):
    """The readings of one gauge, in their order."""

    gauge: Gauge
    readings: list[Reading]


def find_all_growth(series: Iterable[Series], run: Evidence) -> list[Cause]:
    """Return the risks, one for each workload and kind of gauge."""
    found = (find_growth(*each, run) for each in series)
    return list({(each.rule, each.workload): each for each in found if each}.values())


def _measure_rate(readings: Sequence[Reading]) -> float:
    return (readings[-1].used_bytes - readings[0].used_bytes) / (readings[-1].at_s - readings[0].at_s)


def find_growth(gauge: Gauge, readings: Sequence[Reading], run: Evidence) -> Cause | None:
    """Return the risk if a gauge grew steadily during a fault and much less without it."""
    during = [each for each in readings if run.fault_s <= each.at_s <= run.healed_s]
    before = [each for each in readings if run.fault_s - CALM_S <= each.at_s < run.fault_s]
    after = [each for each in readings if run.healed_s < each.at_s <= run.ended_s]
    lost = list_failed(run.list_sent(run.fault_s, run.healed_s))
    # Requests do not name the pods behind a proxy, which share them about evenly.
    replicas = sum(each.workload == gauge.workload and each.existed(run.fault_s) for each in run.pods)
    failed = sum(each.pod == gauge.pod for each in lost) or len(lost) / max(1, replicas)
    if len(during) <= PARTS or during[-1].at_s - during[0].at_s < MIN_SPAN_S or not failed:
        return None
    rate, grown = _measure_rate(during), during[-1].used_bytes - during[0].used_bytes
    ends = [during[part * (len(during) - 1) // PARTS] for part in range(PARTS + 1)]
    calm = [_measure_rate(each) for each in (before, after) if len(each) > 1]
    if grown < MIN_BYTES[gauge.kind] or any(_measure_rate(part) < rate / 2 for part in itertools.pairwise(ends)):
        return None
    left_s = (gauge.limit_bytes - during[-1].used_bytes) / rate + run.healed_s - run.fault_s
    if not calm or rate < MIN_FACTOR * min(calm) or left_s > HORIZON_S:
        return None
    what = "the memory" if gauge.kind == "memory" else f"the volume {gauge.name}"
    each_bytes = rate * (run.healed_s - run.fault_s) / failed
    text = (
        f"{what} of {shorten(gauge.workload)} grew by {each_bytes / 1024:,.1f} KiB with each request that failed "
        f"while {run.subject} refused connections; at the check's rate, an outage of {_format_time(left_s)} "
        f"reaches its limit of {quantity.format_bytes(gauge.limit_bytes)}"
    )
    advice = "Bound what a failed request leaves behind, such as queued retries, log lines and temporary files."
    return Cause(f"{gauge.kind}-grows", gauge.workload, text, advice)


def _format_time(seconds: float) -> str:
    return f"{max(1, round(seconds / 60))} min" if seconds < 5400 else f"{seconds / 3600:.0f} h"
