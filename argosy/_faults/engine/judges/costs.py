"""Compares what two versions spend on the same requests. Three times as much is a risk."""

from collections.abc import Iterator, Mapping
from dataclasses import astuple, dataclass
from typing import Final

from argosy._diagnosis.traffic.scene import shorten
from argosy._faults.engine.evidence import Cause, Evidence

FACTOR: Final = 3.0
# Smaller increases are within the noise of a short measurement.
MIN_MEMORY_BYTES: Final = 32 << 20
MIN_START_S: Final = 10.0
MIN_CPU_S: Final = 0.02
MIN_PACKETS: Final = 4.0


@dataclass(frozen=True)
class Cost:
    """What one workload spends."""

    memory_bytes: float
    """That of its largest pod."""
    start_s: float
    cpu_s: float | None = None
    """For each request that the check has sent, if their number is known."""
    packets: float | None = None
    """How many it has received for each request, which counts its clients' exchanges in any protocol."""

    def lower_to(self, other: Cost) -> Cost:
        """Return the less of two measurements of each cost."""
        pairs = zip(astuple(self), astuple(other), strict=True)
        return Cost(*(new if old is None or (new is not None and new < old) else old for old, new in pairs))


def _has_grown(old: float | None, new: float | None, least: float) -> bool:
    return old is not None and new is not None and new >= max(FACTOR * old, old + least)


def compare_costs(evidence: Evidence, before: Mapping[str, Cost], after: Mapping[str, Cost]) -> Iterator[Cause]:
    """Yield a risk for each cost that the new version has multiplied."""
    for workload in sorted(before.keys() & after.keys()):
        old, new, subject = before[workload], after[workload], f"the new version of {shorten(workload)}"
        if _has_grown(old.memory_bytes, new.memory_bytes, MIN_MEMORY_BYTES):
            now, then = (f"{each.memory_bytes / 2**20:.0f} MiB" for each in (new, old))
            text = f"{subject} uses {now} of memory instead of {then}"
            yield Cause("needs-more-memory", workload, text, "If that is intended, check its requests and limits.")
        if _has_grown(old.start_s, new.start_s, MIN_START_S) and not evidence.is_overloaded:
            text = f"{subject} takes {new.start_s:.0f} s to become ready instead of {old.start_s:.0f} s"
            yield Cause("starts-more-slowly", workload, text, "If that is intended, check its startup probe.")
        if _has_grown(old.cpu_s, new.cpu_s, MIN_CPU_S) and workload in evidence.targets:
            now, then = (f"{1000 * (each.cpu_s or 0):.0f} ms" for each in (new, old))
            text = f"{subject} needs {now} of CPU time for each request instead of {then}"
            yield Cause("needs-more-cpu", workload, text, "If that is intended, check its requests and replicas.")
        if _has_grown(old.packets, new.packets, MIN_PACKETS):
            for dependency in (each for each in evidence.dependencies if each.workload == workload):
                text = f"{dependency.name} gets {new.packets:.0f} packets per request instead of {old.packets:.0f}"
                advice = "Look for a query or a call in a loop, as for each row of a result."
                yield from (Cause("calls-dependency-more", each, text, advice) for each in dependency.users)
