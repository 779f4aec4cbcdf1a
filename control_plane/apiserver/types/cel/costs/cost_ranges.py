"""Ranges of CEL sizes and costs, with arithmetic that saturates at the largest uint64.

Estimates decide which CRDs are accepted, so they are computed exactly as upstream does, including its use of floating
point. Upstream: cel-go `checker/cost.go` (SizeEstimate, CostEstimate).
"""

from __future__ import annotations

import math
from typing import Final, NamedTuple

LARGEST: Final = (1 << 64) - 1


class Range(NamedTuple):
    """The minimum and maximum of a size or a cost."""

    low: int
    high: int

    def plus(self, other: Range) -> Range:
        return Range(min(self.low + other.low, LARGEST), min(self.high + other.high, LARGEST))

    def times(self, other: Range) -> Range:
        return Range(min(self.low * other.low, LARGEST), min(self.high * other.high, LARGEST))

    def scale(self, factor: float) -> Range:
        """Multiply both bounds by `factor`, rounding up."""
        return Range(_scale(self.low, factor), _scale(self.high, factor))

    def union(self, other: Range) -> Range:
        return Range(min(self.low, other.low), max(self.high, other.high))


def exactly(number: int) -> Range:
    return Range(number, number)


def _scale(number: int, factor: float) -> int:
    return min(math.ceil(float(number) * factor), LARGEST)


NOTHING: Final = exactly(0)
ONE: Final = exactly(1)
ANY: Final = Range(0, LARGEST)
