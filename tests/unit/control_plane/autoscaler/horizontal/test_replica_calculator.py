"""Tests for the HPA's replica calculation: cases from upstream's replica_calculator_test.go, and invariants."""

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from argosy._kube.objects.times import rfc3339
from argosy._kube.objects.types import JsonObject
from argosy.control_plane.autoscaler.horizontal.replica_calculator import (
    CalculationError,
    PodMetric,
    ReadinessPeriods,
    Tolerances,
    replicas_for_average,
    replicas_for_utilization,
    replicas_for_value,
    replicas_for_value_per_pod,
)

NOW = 1_700_000_000.0
TOLERANCES = Tolerances()
READINESS = ReadinessPeriods()


def pod(
    number: int,
    *,
    ready: bool = True,
    phase: str = "Running",
    started: float = 1000.0,
    request: str = "1",
    **more: Any,
) -> JsonObject:
    """Build a pod that started `started` seconds ago and whose readiness last changed 3 s later."""
    changed = rfc3339(NOW - started + 3)
    resources = {"requests": {"cpu": request, "memory": "100Mi"}} if request else {}
    return {
        "metadata": {"name": f"p{number}", "namespace": "default", **more},
        "spec": {"containers": [{"name": "c", "resources": resources}]},
        "status": {
            "phase": phase,
            "startTime": rfc3339(NOW - started),
            "conditions": [{"type": "Ready", "status": str(ready), "lastTransitionTime": changed}],
        },
    }


def usage_samples(*millis: int | None) -> dict[str, PodMetric]:
    return {f"p{i}": PodMetric(milli, NOW - 5, 15) for i, milli in enumerate(millis) if milli is not None}


def utilization(current: int, percent: int, pods: list[JsonObject], samples: dict[str, PodMetric]) -> int:
    return replicas_for_utilization(current, percent, "cpu", "", pods, samples, TOLERANCES, READINESS, NOW).replicas


@pytest.mark.parametrize(
    ("current", "percent", "usage", "wanted"),
    [
        (3, 30, (300, 500, 700), 5),  # 50 % of 30
        (3, 100, (1010, 1030, 1020), 3),  # within the tolerance
        (5, 50, (100, 300, 500, 250, 250), 3),  # 28 % of 50
        (1, 90, (990,), 1),  # 99 %: 1.1, just within
        (1, 90, (1000,), 2),
        (4, 50, (0, 0, 0, 0), 0),
    ],
)
def test_utilization(current: int, percent: int, usage: tuple[int, ...], wanted: int) -> None:
    assert utilization(current, percent, [pod(i) for i in range(len(usage))], usage_samples(*usage)) == wanted


def test_unready_pods_count_as_idle_on_scale_up() -> None:
    pods = [pod(0, ready=False, started=20), pod(1), pod(2)]
    # The ready pods average 60 % against a target of 30. With the unready one as 0: (500+700)/3 = 40 % -> 4.
    assert utilization(3, 30, pods, usage_samples(300, 500, 700)) == 4


def test_pods_without_metrics_count_at_their_request_on_scale_down() -> None:
    pods = [pod(i) for i in range(4)]
    # Three pods at 20 % of 50 would halve. The fourth counts as 100 %: (60+100)/4 = 40 %, ratio 0.8 -> 4.
    assert utilization(4, 50, pods, usage_samples(200, 200, 200, None)) == 4
    # All but one idle: (0+0+0+100)/4 = 25 %, ratio 0.5 -> 2.
    assert utilization(4, 50, pods, usage_samples(0, 0, 0, None)) == 2


def test_pods_without_metrics_count_as_idle_on_scale_up() -> None:
    pods = [pod(i) for i in range(3)]
    # Two at 90 % of 50: ratio 1.8; with the third as 0: 60 %, ratio 1.2 -> 4.
    assert utilization(3, 50, pods, usage_samples(900, 900, None)) == 4


def test_missing_metrics_never_reverse_the_scaling_direction() -> None:
    pods = [pod(i) for i in range(5)]
    # One pod at 40 % of 50 calls for fewer replicas, but with four at 100 % it would be more, so nothing changes.
    assert utilization(5, 50, pods, usage_samples(400, None, None, None, None)) == 5


def test_failed_and_terminating_pods_are_ignored() -> None:
    pods = [pod(0), pod(1), pod(2, phase="Failed"), pod(3, deletionTimestamp="2026-01-01T00:00:00Z")]
    assert utilization(2, 50, pods, usage_samples(500, 500, 5000, 5000)) == 2


def test_a_young_pod_counts_once_it_is_ready_for_a_window() -> None:
    starting = [pod(0), pod(1, started=10)]  # ready for 7 s, a sample covers 15
    assert utilization(2, 50, starting, usage_samples(500, 4000)) == 2
    settled = [pod(0), pod(1, started=60)]
    assert utilization(2, 50, settled, usage_samples(500, 4000)) == 9


def test_missing_requests_metrics_or_pods_raise_an_error() -> None:
    with pytest.raises(CalculationError, match="missing request for cpu in container c of Pod p0"):
        utilization(1, 50, [pod(0, request="")], usage_samples(100))
    with pytest.raises(CalculationError, match="did not receive metrics for targeted pods"):
        utilization(1, 50, [pod(0)], {})
    with pytest.raises(CalculationError, match="no pods returned by selector"):
        utilization(1, 50, [], usage_samples(100))
    with pytest.raises(CalculationError, match="container x not found in Pod p0"):
        replicas_for_utilization(1, 50, "cpu", "x", [pod(0)], usage_samples(100), TOLERANCES, READINESS, NOW)


def test_pod_level_requests_are_used_for_utilization() -> None:
    whole = pod(0, request="")
    whole["spec"]["resources"] = {"requests": {"cpu": "1"}}
    assert utilization(1, 50, [whole], usage_samples(1000)) == 2
    with pytest.raises(CalculationError, match="missing pod-level request for memory in Pod p0"):
        replicas_for_utilization(1, 50, "memory", "", [whole], usage_samples(100), TOLERANCES, READINESS, NOW)
    with pytest.raises(CalculationError, match="missing request for cpu in container c of Pod p0"):
        replicas_for_utilization(1, 50, "cpu", "c", [whole], usage_samples(100), TOLERANCES, READINESS, NOW)


def test_average_value() -> None:
    pods = [pod(i) for i in range(3)]
    assert (
        replicas_for_average(
            3, 15_000, "", pods, usage_samples(20_000, 10_000, 30_000), TOLERANCES, READINESS, NOW
        ).replicas
        == 4
    )
    assert (
        replicas_for_average(
            3, 20_000, "", pods, usage_samples(20_000, 10_000, 30_000), TOLERANCES, READINESS, NOW
        ).replicas
        == 3
    )


def test_object_and_external_metrics_determine_replicas() -> None:
    pods = [pod(i) for i in range(3)]
    assert replicas_for_value(3, 15_000, 20_000, pods, TOLERANCES).replicas == 4
    assert replicas_for_value(0, 15_000, 20_000, [], TOLERANCES).replicas == 2
    with pytest.raises(CalculationError, match="unable to calculate ready pods: no pods returned by selector"):
        replicas_for_value(3, 15_000, 20_000, [], TOLERANCES)
    assert replicas_for_value_per_pod(4, 50_000, 275_000, TOLERANCES).replicas == 6
    assert replicas_for_value_per_pod(4, 50_000, 210_000, TOLERANCES).replicas == 4


@given(
    st.lists(st.one_of(st.none(), st.integers(0, 5000)), min_size=1, max_size=8),
    st.integers(1, 200),
)
def test_missing_pod_metrics_only_dampen_scaling(usage: list[int | None], percent: int) -> None:
    """With missing metrics, the result lies between the current count and the result without those pods."""
    pods = [pod(i) for i in range(len(usage))]
    known = [i for i, milli in enumerate(usage) if milli is not None]
    if not known:
        return
    current = len(pods)
    with_all = utilization(current, percent, pods, usage_samples(*usage))
    alone = utilization(current, percent, [pods[i] for i in known], usage_samples(*usage))
    assert with_all >= 0
    if sum(usage[i] or 0 for i in known) * 100 // (1000 * len(known)) > percent:
        assert with_all >= current or alone < current
    else:
        assert with_all <= current
