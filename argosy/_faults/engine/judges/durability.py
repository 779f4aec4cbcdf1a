"""Compares acknowledged writes with what was found later, for `argosy chaos test` and `--eventually`."""

from collections import Counter
from collections.abc import Hashable, Iterable, Sequence
from dataclasses import dataclass, field
from typing import Protocol

from argosy._diagnosis.traffic.scene import group
from argosy._faults.engine.evidence import Evidence, Failure, Write
from argosy._faults.engine.judges.judgement import Judgement


class Acknowledgeable(Protocol):
    """A write of any kind."""

    @property
    def done(self) -> float:
        """When it was acknowledged, or 0 if it was not."""


@dataclass
class Tally[Op: Acknowledgeable]:
    """How the data that was found at the end differs from what the clients were told."""

    lost: list[Op] = field(default_factory=list)
    """The writes that were acknowledged, and not found."""
    doubled: list[Op] = field(default_factory=list)
    """The writes that were found more than once."""
    unacknowledged: list[Op] = field(default_factory=list)
    """The writes that were found although they had failed. That is wrong only if they were rejected."""
    unwritten: list[Hashable] = field(default_factory=list)
    """What was found although no client wrote it."""


def tally_writes[Op: Acknowledgeable](writes: Iterable[tuple[Op, Hashable]], found: Iterable[Hashable]) -> Tally[Op]:
    """Compare writes, each with the unique item that it wrote, with the items found. This takes linear time."""
    counts = Counter(found)
    tally = Tally[Op]()
    for operation, item in writes:
        count = counts.pop(item, 0)
        if operation.done and not count:
            tally.lost.append(operation)
        if count > 1:
            tally.doubled.append(operation)
        if count and not operation.done:
            tally.unacknowledged.append(operation)
    tally.unwritten = list(counts)
    return tally


def list_lost(writes: Sequence[Write]) -> list[Write]:
    """Return the writes that an audit has not found."""
    found = [(each.read_name, each.key) for each in writes if each.is_kept]
    return tally_writes(((each, (each.read_name, each.key)) for each in writes), found).lost


def describe_lost(lost: Sequence[Write], writes: Sequence[Write]) -> str:
    """Say how many of one request's writes are missing, and what the look for the first of them got."""
    first = lost[0]
    result = first.last_read.error if first.last_read else "no result"
    return (
        f"{len(lost)} of {len(writes)} acknowledged requests {first.request.name} were lost: "
        f"{first.read_name} still fails for them, as for key {first.key} ({result})"
    )


def count_writes(evidence: Evidence) -> Judgement[Failure]:
    """Say how many keys each request of `--eventually` has found, if it has found all."""
    by_request = group(evidence.writes, lambda each: (each.request.name, each.read_name)).values()
    return Judgement(
        covered=[f"all {len(each)} acknowledged keys were found" for each in by_request if not list_lost(each)]
    )
