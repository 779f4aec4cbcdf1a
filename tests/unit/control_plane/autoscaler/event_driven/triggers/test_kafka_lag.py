"""Tests for computing consumer lag from Kafka offsets."""

import pytest

from argosy.control_plane.autoscaler.event_driven.triggers.kafka_lag import LagPolicy, PartitionOffsets
from argosy.control_plane.autoscaler.event_driven.triggers.trigger import MetricTarget

TEN = MetricTarget(10)


def partitions(*offsets: tuple[int, int]) -> list[PartitionOffsets]:
    return [PartitionOffsets("a", number, *pair) for number, pair in enumerate(offsets)]


@pytest.mark.parametrize(
    ("rules", "offsets", "replicas"),
    [
        (LagPolicy(TEN), [(5, 16), (0, 0), (0, 0)], 2),
        (LagPolicy(TEN), [(0, 25), (0, 0)], 2),
        (LagPolicy(TEN, allows_idle_consumers=True), [(0, 100), (0, 0)], 10),
        (LagPolicy(TEN, limits_to_lagging=True), [(0, 100), (0, 0)], 1),
        (LagPolicy(TEN, distributes_evenly=True), [(0, 35), *[(0, 0)] * 9], 5),
        (LagPolicy(TEN), [(-1, 100), (-1, 100)], 1),
        (LagPolicy(TEN, from_earliest=True), [(-1, 100), (-1, 100)], 2),
        (LagPolicy(TEN, zero_lag_without_offset=True), [(-1, 100)], 0),
    ],
)
def test_partition_lag_determines_replicas(rules: LagPolicy, offsets: list[tuple[int, int]], replicas: int) -> None:
    assert rules.compute_reading(partitions(*offsets), {}).compute_demand().replicas == replicas


def test_persistent_lag_keeps_the_trigger_active_but_is_not_counted() -> None:
    rules, memory = LagPolicy(TEN, excludes_persistent_lag=True), dict[str, int]()
    found = [rules.compute_reading(partitions((offset, 9)), memory) for offset in (1, 1, 2)]
    assert [(each.value, each.active) for each in found] == [(8, True), (0, True), (7, True)]
