"""Measures a history's downtime: the periods in which no client had a write acknowledged."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from itertools import pairwise
from typing import NamedTuple

from argosy.deploy.chaos.verdict.history import ClientOperation


class Outage(NamedTuple):
    """A period without an acknowledged write, in seconds from the start of the test."""

    begun_s: float
    ended_s: float

    @property
    def length_s(self) -> float:
        """How long it lasted."""
        return self.ended_s - self.begun_s


def find_outages(operations: Iterable[ClientOperation], until_s: float, min_s: float) -> list[Outage]:
    """Return the gaps of at least `min_s` between the first acknowledged write and `until_s`."""
    times = sorted(one.ended_s for one in operations if one.done and one.kind == "write" and one.ended_s < until_s)
    return [Outage(*gap) for gap in pairwise([*times, until_s]) if gap[1] - gap[0] >= min_s]


def time_to_recover_s(outages: Sequence[Outage], healed_s: float, next_fault_s: float) -> float:
    """Return how long after a fault was healed the last outage before the next fault ended."""
    return max([0.0, *(outage.ended_s - healed_s for outage in outages if outage.ended_s <= next_fault_s)])
