"""Tests for computing consumer lag from Kafka offsets."""

import pytest

from argosy.control_plane.autoscaler.event_driven.triggers.kafka_lag import LagRules, Partition
from argosy.control_plane.autoscaler.event_driven.triggers.trigger import Goal

TEN = Goal(10)


def partitions(*offsets: tuple[int, int]) -> list[Partition]:
    return [Partition("a", number, *pair) for number, pair in enumerate(offsets)]


@pytest.mark.parametrize(
    ("rules", "offsets", "replicas"),
    [
        (LagRules(TEN), [(5, 16), (0, 0), (0, 0)], 2),
        (LagRules(TEN), [(0, 25), (0, 0)], 2),
        (LagRules(TEN, allows_idle_consumers=True), [(0, 100), (0, 0)], 10),
        (LagRules(TEN, limits_to_lagging=True), [(0, 100), (0, 0)], 1),
        (LagRules(TEN, is_even=True), [(0, 35), *[(0, 0)] * 9], 5),
        (LagRules(TEN), [(-1, 100), (-1, 100)], 1),
        (LagRules(TEN, from_earliest=True), [(-1, 100), (-1, 100)], 2),
        (LagRules(TEN, idles_without_offset=True), [(-1, 100)], 0),
    ],
)
def test_partition_lag_determines_replicas(rules: LagRules, offsets: list[tuple[int, int]], replicas: int) -> None:
    assert rules.reading(partitions(*offsets), {}).demand().replicas == replicas


def test_persistent_lag_keeps_the_trigger_active_but_is_not_counted() -> None:
    rules, memory = LagRules(TEN, excludes_persistent=True), dict[str, int]()
    found = [rules.reading(partitions((offset, 9)), memory) for offset in (1, 1, 2)]
    assert [(each.value, each.active) for each in found] == [(8, True), (0, True), (7, True)]
