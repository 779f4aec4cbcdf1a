"""Tests for which container usage samples the VPA counts."""

import math
from typing import Any

import pytest

from argosy.control_plane.autoscaler.vertical.container_usage import (
    AggregateUsage,
    ContainerSampler,
    MemoryAggregationConfig,
    parse_memory_config,
)
from argosy.control_plane.autoscaler.vertical.usage_model import UsageModel

NOW = 1_700_000_000.0


@pytest.mark.parametrize(
    ("policy", "expected"),
    [
        ({}, 512e6 + (100 << 20)),
        ({"oomBumpUpRatio": "1.5"}, 512e6 * 1.5),
        ({"oomBumpUpRatio": 2}, 512e6 * 2),
        ({"oomBumpUpRatio": "1", "oomMinBumpUp": "1Gi"}, 512e6 + (1 << 30)),
    ],
)
def test_oom_bump_follows_the_policy(policy: dict[str, Any], expected: float) -> None:
    aggregate, container = AggregateUsage(memory_config=parse_memory_config(policy)), ContainerSampler()
    assert container.record_oom(aggregate, 512e6, NOW)
    assert container.oom_bytes == pytest.approx(expected)


def test_memory_peak_counts_once_per_interval_and_expires() -> None:
    rules = parse_memory_config({"memoryAggregationIntervalSeconds": 3600, "memoryAggregationIntervalCount": 4})
    assert (rules.interval_s, rules.window_s) == (3600, 4 * 3600)
    model, weights = UsageModel(), []
    for asked in (rules, MemoryAggregationConfig()):
        aggregate, container = AggregateUsage(memory_config=asked), ContainerSampler()
        for minute in range(0, 600, 10):
            container.add_memory(aggregate, 1e9, NOW + minute * 60)
        weights.append(aggregate.memory.checkpoint()[1])
    assert weights[0] > 8 * weights[1]
    model.get_aggregate("default/web", "app").add_cpu(1, 1, NOW)
    model.apply_memory_config("default/web", lambda _name: rules, NOW + 4 * 3600 - 1)
    assert model.sampled_container_names("default/web") == ["app"]
    model.apply_memory_config("default/web", lambda _name: rules, NOW + 4 * 3600)
    assert model.sampled_container_names("default/web") == []


@pytest.mark.parametrize("policy", [{"oomBumpUpRatio": "0.9"}, {"oomMinBumpUp": "-1"}])
def test_oom_bump_that_would_lower_memory_is_rejected(policy: dict[str, str]) -> None:
    with pytest.raises(ValueError, match="must be greater than or equal to"):
        parse_memory_config(policy)


def test_invalid_and_duplicate_samples_are_ignored() -> None:
    aggregate, container = AggregateUsage(), ContainerSampler()
    assert not container.add_cpu(aggregate, math.nan, 1, NOW)
    assert not container.add_cpu(aggregate, -1, 1, NOW)
    assert not container.add_memory(aggregate, math.inf, NOW)
    assert container.add_cpu(aggregate, 1, 1, NOW)
    assert not container.add_cpu(aggregate, 1, 1, NOW), "the same measurement again"
    assert aggregate.sample_count == 1
