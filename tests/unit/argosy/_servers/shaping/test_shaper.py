"""Tests for the fate of single packets in a relay, and for its limits."""

import pytest

from argosy._base.host import SeededRng
from argosy._servers.shaping.ceiling import LoadMeter
from argosy._servers.shaping.delay_line import MAX_HELD_BYTES, DelayLine
from argosy._servers.shaping.shape import Chance, Shape
from argosy._servers.shaping.shaper import Fate, Shaper


def decide(shape: Shape, count: int, interval_s: float = 0.0) -> list[Fate]:
    shaper = Shaper(shape, SeededRng(1))
    fates = [Fate(number * interval_s) for number in range(count)]
    for fate in fates:
        shaper.decide(fate, 1000)
    return fates


def due_times(shape: Shape, count: int, interval_s: float = 0.0) -> list[float]:
    return [fate.due_s for fate in decide(shape, count, interval_s) if not fate.is_dropped]


def test_correlation_makes_bursts_without_changing_the_loss_rate() -> None:
    bursts = []
    for correlation in (0, 75):
        fates = "".join(
            "x" if fate.is_dropped else " " for fate in decide(Shape(loss=Chance(20, correlation)), 10_000)
        )
        assert fates.count("x") == pytest.approx(2000, rel=0.15)
        bursts.append(len(fates.split()))
    assert bursts[1] < bursts[0] / 2


def test_jitter_keeps_the_order_and_reorder_breaks_it() -> None:
    due = due_times(Shape(0.1, 0.05), 100, 0.01)
    assert due == sorted(due) and all(0.05 <= at - number * 0.01 <= 0.15 for number, at in enumerate(due))
    assert due_times(Shape(0.1, reorder=Chance(100), reorder_gap=3), 6) == [0.1, 0.1, 0] * 2


def test_bandwidth_spaces_packets_after_a_burst_and_bounds_the_backlog() -> None:
    passed = due_times(Shape(bits_per_s=800_000), 100)
    assert passed[:2] == pytest.approx([0.01, 0.02]) and len(passed) in (40, 41)
    passed = due_times(Shape(bits_per_s=800_000, burst_bytes=2000, limit_bytes=2500), 100)
    assert passed == pytest.approx([0, 0, 0.01, 0.02, 0.03])


def test_the_delay_line_is_ordered_and_bounded() -> None:
    line: DelayLine[str] = DelayLine()
    pushed = [line.push(name, MAX_HELD_BYTES // 3, due_s) for name, due_s in (("c", 2), ("b", 1), ("a", 1), ("d", 0))]
    assert pushed == [True, True, True, False]
    assert list(line.pop_due(1)) == ["b", "a"]
    assert line.push("e", MAX_HELD_BYTES // 2, 9)
    line.expedite(lambda name: name == "e")
    assert list(line.pop_due(1)) == ["e"] and line.next_due_s == 2


@pytest.mark.parametrize(("packets", "busy_s", "warns"), [(9000, 0.9, True), (9000, 0.3, False), (10, 0.9, False)])
def test_only_a_relay_that_is_busy_with_packets_warns(packets: int, busy_s: float, warns: bool) -> None:
    meter = LoadMeter(0)
    for _ in range(packets):
        meter.count(1000)
    warning = meter.check(1 - busy_s, 1)
    assert "9,000 packets/s (72 Mbit/s)" in warning if warns else not warning


@pytest.mark.parametrize(
    ("burst", "limit", "passed"), [(10_000, 100, 0), (100, 10_000, 0), (1000, 1000, 3), (0, 1000, 3)]
)
def test_a_packet_must_fit_both_the_bucket_and_the_queue(burst: int, limit: int, passed: int) -> None:
    assert len(due_times(Shape(bits_per_s=800_000, burst_bytes=burst, limit_bytes=limit), 3, 1)) == passed
