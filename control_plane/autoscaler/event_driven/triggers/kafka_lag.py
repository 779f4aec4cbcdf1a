"""What a consumer group's offsets come to: the lag that Kafka's trigger scales by. Pure.

The rules are KEDA's (`pkg/scalers/kafka_scaler.go`).
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from argosy.control_plane.autoscaler.event_driven.triggers.trigger import Goal, Reading


@dataclass(frozen=True)
class Partition:
    topic: str
    number: int
    committed: int
    """Negative where the group has committed nothing."""
    end: int

    @property
    def key(self) -> str:
        return f"{self.topic}/{self.number}"


@dataclass(frozen=True)
class LagRules:
    goal: Goal
    from_earliest: bool = False
    """Where a consumer begins that has no offset."""
    idles_without_offset: bool = False
    allows_idle_consumers: bool = False
    """More replicas than partitions."""
    excludes_persistent: bool = False
    """A partition whose offset stands still is stuck, and more consumers would not help it."""
    limits_to_lagging: bool = False
    is_even: bool = False
    """Only numbers of replicas that the partitions divide by."""

    def reading(self, partitions: Sequence[Partition], before: dict[str, int]) -> Reading:
        """`before` has the offsets of the last look, and is given those of this one."""
        lags = [self._lag(each) for each in partitions]
        moving = [
            0 if self.excludes_persistent and each.committed >= 0 and before.get(each.key) == each.committed else lag
            for each, lag in zip(partitions, lags, strict=True)
        ]
        before.clear()
        before.update((each.key, each.committed) for each in partitions)
        total, portion, count = float(sum(moving)), self.goal.amount, len(partitions)
        if self.is_even:
            divisors = (size for size in range(1, count) if count % size == 0 and size * portion >= total)
            total = next(divisors, count) * portion
        elif not self.allows_idle_consumers:
            total = min(total, (sum(map(bool, moving)) if self.limits_to_lagging else count) * portion)
        return self.goal.reading(total, active=sum(lags) > self.goal.activation)

    def _lag(self, partition: Partition) -> int:
        if partition.committed >= 0:
            return max(0, partition.end - partition.committed)
        if self.idles_without_offset:
            return 0
        # One consumer must run for there ever to be an offset.
        return partition.end if self.from_earliest else 1
