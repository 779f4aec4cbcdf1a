"""Tests for computing recommendations from usage, within resource policies."""

from argosy.control_plane.autoscaler.vertical.container_usage import AggregateUsage, ContainerSampler
from argosy.control_plane.autoscaler.vertical.recommendation import (
    Recommendation,
    ResourceAmounts,
    build_container_recommendation,
    compute_recommendation,
    scaled_limits,
)

NOW = 1_700_000_000.0


def steady_usage(cores: float, memory: float, days: float) -> AggregateUsage:
    """Return an aggregate of steady usage, sampled once a minute."""
    aggregate, container = AggregateUsage(), ContainerSampler()
    for minute in range(int(days * 1440) + 1):
        container.add_cpu(aggregate, cores, 1.0, NOW + minute * 60)
        container.add_memory(aggregate, memory, NOW + minute * 60)
    return aggregate


def test_steady_usage_is_recommended_with_a_margin_and_bounds_that_narrow() -> None:
    week = compute_recommendation(steady_usage(1.0, 1e9, 7), 1)
    assert 1150 <= week.target.cpu_milli <= 1250
    assert 1.15e9 <= week.target.memory_bytes <= 1.25e9
    assert week.lower.cpu_milli > 0.99 * week.target.cpu_milli
    assert week.upper.cpu_milli < 1.2 * week.target.cpu_milli
    hour = compute_recommendation(steady_usage(1.0, 1e9, 1 / 24), 1)
    assert hour.target == week.target
    assert hour.upper.cpu_milli > 20 * hour.target.cpu_milli


def test_small_pods_get_the_minimum_recommendation() -> None:
    assert compute_recommendation(steady_usage(0.001, 1e6, 1), 2).target == ResourceAmounts(13, 125 << 20)


def test_a_container_that_ran_out_of_memory_needs_more() -> None:
    aggregate, container = AggregateUsage(), ContainerSampler()
    container.add_cpu(aggregate, 0.1, 0.1, NOW)
    container.add_memory(aggregate, 400e6, NOW)
    assert container.record_oom(aggregate, 512e6, NOW + 60)
    assert compute_recommendation(aggregate, 1).target.memory_bytes > (512e6 + (100 << 20)) * 1.15


RECOMMENDED = Recommendation(
    ResourceAmounts(100, 100 << 20), ResourceAmounts(200, 200 << 20), ResourceAmounts(400, 400 << 20)
)


def test_container_policies_clamp_or_disable_recommendations() -> None:
    policy = {"containerName": "*", "minAllowed": {"cpu": "250m"}, "maxAllowed": {"memory": "150Mi"}}
    spec = {"resourcePolicy": {"containerPolicies": [policy, {"containerName": "log", "mode": "Off"}]}}
    assert build_container_recommendation("web", RECOMMENDED, spec) == {
        "containerName": "web",
        "lowerBound": {"cpu": "250m", "memory": str(100 << 20)},
        "target": {"cpu": "250m", "memory": "150Mi"},
        "uncappedTarget": {"cpu": "200m", "memory": str(200 << 20)},
        "upperBound": {"cpu": "400m", "memory": "150Mi"},
    }
    assert build_container_recommendation("log", RECOMMENDED, spec) is None
    only = {"resourcePolicy": {"containerPolicies": [{"containerName": "web", "controlledResources": ["memory"]}]}}
    found = build_container_recommendation("web", RECOMMENDED, only)
    assert found is not None and found["target"] == {"memory": str(200 << 20)}


def test_limits_keep_their_proportion() -> None:
    resources = {"requests": {"cpu": "100m", "memory": "100Mi"}, "limits": {"cpu": "300m"}}
    assert scaled_limits(resources, {"cpu": "200m", "memory": "1"}) == {"cpu": "600m"}
    assert scaled_limits({"limits": {"cpu": "1"}}, {"cpu": "2"}) == {"cpu": "2"}
    assert scaled_limits({"limits": {"cpu": "1"}, "requests": {"cpu": "0"}}, {"cpu": "2"}) == {}
