"""Counts what an exploration has tested for each kind of check, and decides whether that is enough for a pass."""

import hashlib
import re
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Final, Literal

from msgspec import Struct

from argosy._base.verdict import Doubt
from argosy._faults.explore.core.points import CHECKS, Point

Result = Literal["passed", "failed", "accepted", "not reached", "not confirmed", "error", "outdated"]
"""An `error` is a run that broke down. An `outdated` point ran before the operator was found to need more time."""
DECIDED: Final = ("passed", "failed", "accepted")
"""The results that count as coverage."""
TRIED: Final = (*DECIDED, "not reached", "not confirmed")
"""The results of completed runs. A resumed exploration repeats the other points."""
FULL_COVERAGE: Final = 100.0
NO_RESULT_REMEDY: Final = "Make the scenario repeatable, and replay only points that are still planned."
UNCONFIRMED_REMEDY: Final = "It may be a race in the operator or the test. Read how it failed, and replay its point."
_PREDICTABLE: Final = ("faults", "upgrade")
"""The checks whose points should apply. The others include guesses, such as values that a webhook rejects."""


class Shard(Struct, frozen=True):
    """One of `count` disjoint parts of an exploration, numbered from 1."""

    number: int = 1
    count: int = 1

    def __contains__(self, point: Point) -> bool:
        # Each shard plans from its own clean runs, so a point's position may differ between shards.
        return int.from_bytes(hashlib.sha256(str(point).encode()).digest()) % self.count == self.number - 1

    @property
    def suffix(self) -> str:
        """What distinguishes the shard's files from those of other shards."""
        return f"-{self.number}-of-{self.count}" if self.count > 1 else ""


def parse_shard(text: str, flag: str) -> Shard:
    """Parse `K/N`. Raises ValueError."""
    found = re.fullmatch(r"(\d+)/(\d+)", text.strip() or "1/1")
    if not found or not 1 <= int(found[1]) <= int(found[2]):
        raise ValueError(f"{flag} {text}: must be K/N with K from 1 to N, such as 2/4")
    return Shard(int(found[1]), int(found[2]))


def parse_coverage(text: str, flag: str) -> float:
    """Parse a percentage, which is 100 if `text` is empty. Raises ValueError."""
    found = re.fullmatch(r"(\d+(?:\.\d+)?) ?%?", text.strip() or str(FULL_COVERAGE))
    if not found or float(found[1]) > FULL_COVERAGE:
        raise ValueError(f"{flag} {text}: must be a percentage from 0 to 100")
    return float(found[1])


@dataclass(frozen=True)
class Coverage:
    """How many points of one kind of check have each result, including `not run`."""

    check: str
    results: Counter[str]

    @property
    def planned(self) -> int:
        """The number of points."""
        return self.results.total()

    @property
    def tried(self) -> int:
        """The number of points whose runs were completed."""
        return sum(self.results[name] for name in TRIED)

    @property
    def decided(self) -> int:
        """The number of points that passed or showed a finding."""
        return sum(self.results[name] for name in DECIDED)

    def reaches(self, min_percent: float) -> bool:
        """Return whether enough points have a result.

        Those that were tried in vain count neither way, because a larger budget would not decide them.
        """
        untried = self.planned - self.tried
        return FULL_COVERAGE * self.decided >= min_percent * (self.decided + untried)

    def describe(self) -> str:
        """Describe the results, as in "3 passed, 1 not run"."""
        if not self.planned:
            return "nothing suspicious" if self.check == "clean-run" else "not tested"
        return ", ".join(f"{count} {result}" for result, count in self.results.most_common())


def count_coverage(points: Sequence[Point], results: Mapping[Point, Result]) -> list[Coverage]:
    """Return the coverage of every kind of check, including those without points."""
    return [
        Coverage(check, Counter(results.get(point, "not run") for point in points if point.check == check))
        for check in CHECKS
    ]


def find_coverage_doubts(
    coverage: Sequence[Coverage], min_percent: float, shard: Shard, remedy: str = NO_RESULT_REMEDY
) -> list[Doubt]:
    """Return the doubts about an exploration without new findings. `remedy` is for points without a result."""
    total = Coverage("", sum((item.results for item in coverage), Counter[str]()))
    if not total.planned and shard.count > 1:
        return [Doubt("Nothing was tested, because this shard has no points.", "Use fewer shards.")]
    if not total.planned:
        reason = "Nothing was tested, because no selected fault applies to the operator's requests."
        return [Doubt(reason, "Select other faults, or add steps that change and delete objects.")]
    if errors := total.results["error"]:
        reason = f"Runs broke down at {errors} of {total.planned} fault points."
        return [Doubt(reason, "The notes say why. Resume the exploration to repeat them.")]
    reason = f"The budget ran out after {total.tried} of {total.planned} fault points"
    if short := [item.check for item in coverage if not item.reaches(min_percent)]:
        reason += f", before {min_percent:g}% coverage of these checks: {', '.join(short)}."
        return [Doubt(reason, "Raise the budget, resume the exploration, or state a lower minimum coverage.")]
    # The first point runs whatever the budget, so it alone does not show that there was time to explore.
    if total.tried < total.planned and total.decided <= 1:
        return [Doubt(f"{reason}.", "Raise the budget, or resume the exploration.")]
    if not total.decided:
        reason = "No fault point has a result: its fault did not fire, or its failure could not be confirmed."
        return [Doubt(reason, remedy)]
    doubts = [
        Doubt(f"Most points of the check `{item.check}` have no result: {item.describe()}.", remedy)
        for item in coverage
        if item.check in _PREDICTABLE and 2 * item.decided < item.tried
    ]
    # A race is a bug that fails only sometimes, so a failure that was seen is never a pass.
    if not doubts and (seen := total.results["not confirmed"]):
        reason = f"A run failed at {seen} of {total.planned} fault points, but that could not be confirmed."
        doubts.append(Doubt(reason, UNCONFIRMED_REMEDY))
    return doubts
