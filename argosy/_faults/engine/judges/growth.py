"""Describes what a pod can run out of, and finds what grows with each request that fails in an outage.

A garbage collector lets a heap fill up before it frees anything, which looks like a leak for a while. Two things
tell them apart: a heap stops at a multiple of its live data, and it often fills memory that it had mapped before.
"""

import itertools
from collections.abc import Iterable, Sequence
from enum import StrEnum
from typing import Final, NamedTuple

from argosy._diagnosis.traffic.scene import shorten
from argosy._faults.engine.evidence import Cause, Evidence
from argosy._faults.engine.judges.requests import list_failed
from argosy._kube.objects import quantity


class Resource(StrEnum):
    """What a gauge measures."""

    MEMORY = "memory"
    VOLUME = "volume"
    CONNECTIONS = "connections"
    """Those that the container has opened."""
    DESCRIPTORS = "descriptors"
    THREADS = "threads"

    @property
    def is_bytes(self) -> bool:
        """Whether it is an amount of bytes, and not a number of things."""
        return self in (Resource.MEMORY, Resource.VOLUME)

    @property
    def rule(self) -> str:
        """The name of its risk."""
        return f"{self}-grows" if self.is_bytes else f"{self}-grow"


MIN_SPAN_S: Final = 15.0
PARTS: Final = 3
"""Each part of the fault must show growth, because a pool or a cache that fills once grows only in the first."""
MIN_BYTES: Final = {Resource.MEMORY: 12 << 20, Resource.VOLUME: 30 << 10}
"""That for memory is three times the heap at which Go first collects garbage."""
MIN_MEMORY_SHARE: Final = 0.25
"""A large heap has as much more room for garbage, so memory must also grow by this share."""
MIN_COUNT: Final = 30
CALM_S: Final = 20.0
MIN_FACTOR: Final = 4.0
"""How much faster than without the fault it must have grown."""
HORIZON_S: Final = 24 * 3600.0
"""Few outages last longer."""


class Gauge(NamedTuple):
    """Something of one pod that can run out."""

    workload: str
    pod: str
    kind: Resource
    name: str
    """That of the container or the volume."""
    limit: int
    """It is 0 if there is none but the node's."""
    run: str = ""
    """The container's ID, because its usage starts again with each run."""

    @property
    def key(self) -> tuple[str, Resource, str]:
        """What it has in common with the same gauge of the workload's other pods."""
        return self.workload, self.kind, self.name

    @property
    def subject(self) -> str:
        """It in words, such as `the memory of api`."""
        what = {Resource.VOLUME: f"volume {self.name}", Resource.DESCRIPTORS: "open files"}.get(self.kind, self.kind)
        return f"the {what} of {shorten(self.workload)}"


class Reading(NamedTuple):
    """How much of a gauge was in use at a time."""

    at_s: float
    used: int
    mapped_bytes: int = 0
    """For memory, how much the processes had mapped for their data, whether they had touched it or not."""
    requests: float = 0.0
    """In a search for leaks, the pod's share of the requests since that began."""


class Series(NamedTuple):
    """The readings of one gauge, in their order."""

    gauge: Gauge
    readings: list[Reading]


def needs_new_memory(readings: Sequence[Reading]) -> bool:
    """Return whether more was mapped in both halves of some growth, which a heap that only fills up does not need."""
    ends = readings[0], readings[len(readings) // 2], readings[-1]
    return not readings[0].mapped_bytes or all(
        new.mapped_bytes - old.mapped_bytes >= (new.used - old.used) / 4 for old, new in itertools.pairwise(ends)
    )


def drop_echoes(risks: Iterable[Cause], run: Evidence) -> list[Cause]:
    """Return one risk for each workload and resource, without those that leaked connections explain."""
    found = {(each.rule, each.workload): each for each in risks}
    leaking = {workload for rule, workload in found if rule == Resource.CONNECTIONS.rule}
    called = {one for each in run.dependencies if leaking.intersection(each.users) for one in each.workloads}
    echoes = {(Resource.DESCRIPTORS.rule, each) for each in leaking | called}
    echoes |= {(Resource.THREADS.rule, each) for each in called}
    return [risk for key, risk in found.items() if key not in echoes]


def find_all_growth(series: Iterable[Series], run: Evidence) -> list[Cause]:
    """Return the risks of an outage."""
    return drop_echoes(filter(None, (find_growth(*each, run) for each in series)), run)


def _measure_rate(readings: Sequence[Reading]) -> float:
    return (readings[-1].used - readings[0].used) / (readings[-1].at_s - readings[0].at_s)


def _is_much(gauge: Gauge, during: Sequence[Reading], after: Sequence[Reading]) -> bool:
    grown = during[-1].used - during[0].used
    if not gauge.kind.is_bytes:
        # Requests that wait for the dependency hold these only until it is back.
        return min((each.used for each in after), default=0) - during[0].used >= max(MIN_COUNT, grown / 2)
    is_heap = gauge.kind is Resource.MEMORY and (
        grown < MIN_MEMORY_SHARE * during[0].used or not needs_new_memory(during)
    )
    return grown >= MIN_BYTES[gauge.kind] and not is_heap


def find_growth(gauge: Gauge, readings: Sequence[Reading], run: Evidence) -> Cause | None:
    """Return the risk if a gauge grew steadily during a fault and much less without it."""
    during = [each for each in readings if run.fault_s <= each.at_s <= run.healed_s]
    before = [each for each in readings if run.fault_s - CALM_S <= each.at_s < run.fault_s]
    after = [each for each in readings if run.healed_s < each.at_s <= run.ended_s + CALM_S]
    lost = list_failed(run.list_sent(run.fault_s, run.healed_s))
    # Requests do not name the pods behind a proxy, which share them about evenly.
    replicas = sum(each.workload == gauge.workload and each.existed(run.fault_s) for each in run.pods)
    failed = sum(each.pod == gauge.pod for each in lost) or len(lost) / max(1, replicas)
    if len(during) <= PARTS or during[-1].at_s - during[0].at_s < MIN_SPAN_S or not failed:
        return None
    rate = _measure_rate(during)
    ends = [during[part * (len(during) - 1) // PARTS] for part in range(PARTS + 1)]
    calm = [_measure_rate(each) for each in (before, after) if len(each) > 1]
    if rate <= 0 or any(_measure_rate(part) < rate / 2 for part in itertools.pairwise(ends)):
        return None
    if not _is_much(gauge, during, after) or not calm or rate < MIN_FACTOR * min(calm):
        return None
    left_s = (gauge.limit - during[-1].used) / rate + run.healed_s - run.fault_s
    if gauge.kind.is_bytes and (not gauge.limit or left_s > HORIZON_S):
        return None
    amount = format_amount(gauge.kind, rate * (run.healed_s - run.fault_s) / failed)
    text = f"{gauge.subject} grew by {amount} with each request that failed while {run.subject} refused connections"
    if gauge.limit:
        text += f"; at the check's rate, an outage of {format_time(left_s)} reaches {format_limit(gauge)}"
    advice = "Bound what a failed request leaves behind, such as queued retries, log lines and temporary files."
    if not gauge.kind.is_bytes:
        advice = "Close or end what a request has opened, also if it fails."
    return Cause(gauge.kind.rule, gauge.workload, text, advice)


def format_amount(kind: Resource, amount: float) -> str:
    """Return an amount of a resource, as in `48.8 KiB` or `0.5`."""
    if kind.is_bytes:
        return f"{amount / 1024:,.1f} KiB" if amount < 1 << 20 else f"{amount / (1 << 20):,.1f} MiB"
    return f"{amount:.2g}" if amount < 10 else f"{amount:,.0f}"


def format_limit(gauge: Gauge) -> str:
    """Return a gauge's limit, as in `its limit of 512Mi`."""
    if gauge.kind.is_bytes:
        return f"its limit of {quantity.format_bytes(gauge.limit)}"
    return f"its limit of {gauge.limit:,} open files"


def format_time(seconds: float) -> str:
    """Return a rough duration in minutes, hours or days."""
    if seconds < 5400:
        return f"{max(1, round(seconds / 60))} min"
    return f"{seconds / 3600:.0f} h" if seconds < 3 * HORIZON_S else f"{seconds / HORIZON_S:,.0f} days"
