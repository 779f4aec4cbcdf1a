"""Test what custom metrics and queries are taken to measure."""

from __future__ import annotations

import pytest

from argosy.simulation.model.metrics.sources import NoSourceError, build_source, infer_quantity
from argosy.simulation.model.workload import WorkloadState
from tests.unit.argosy.simulation.model.scenarios import steps, web


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("http_requests_per_second", "rate"),
        ("requests-per-second", "rate"),
        ("nginx_ingress_controller_requests", "rate"),
        ('sum(rate(http_requests_total{job="cpu-errors"}[2m]))', "rate"),
        ("sum(rate(http_request_duration_seconds_count[1m]))", "rate"),
        ("queue_messages_ready", "queue"),
        ("kafka_consumergroup_lag", "queue"),
        ("pubsub.googleapis.com|subscription|num_undelivered_messages", "queue"),
        ("ApproximateNumberOfMessagesVisible", "queue"),
        ("histogram_quantile(0.99, rate(http_request_duration_seconds_bucket[5m]))", None),
        ("sum(rate(container_cpu_usage_seconds_total[1m]))", None),
        ("http_requests_in_flight", None),
        ("oldest_unacked_message_age", None),
        ("temperature", None),
    ],
)
def test_the_quantity_is_inferred_from_the_name(text: str, expected: str | None) -> None:
    assert infer_quantity(text) == expected


@pytest.mark.parametrize(
    ("query", "expected"),
    [("", 250), ("sum(rate(x[2m]))", 175), ("sum(increase(x[1m30s]))", 18_000), ("avg(rate(x[30s]))", 100)],
)
def test_a_query_sets_the_window_and_the_unit(query: str, expected: float) -> None:
    workload = WorkloadState(0, web(steps(100, (10, 400))), 100.0)
    workload.ready = 4
    assert build_source(workload, ("x",), "rate", query).read(40.0) == pytest.approx(expected)


def test_the_model_overrides_the_name_and_a_missing_source_says_what_to_do() -> None:
    workload = WorkloadState(0, web(steps(100), metrics={"sessions": "rate"}), 100.0)
    assert build_source(workload, ("sessions",), None).read(0.0) == 100
    with pytest.raises(NoSourceError, match=r"set workloads.web.metrics to \{users: rate\}"):
        build_source(workload, ("users",), None)
    with pytest.raises(NoSourceError, match=r"set workloads.web.serves to queue"):
        build_source(workload, ("lag",), "queue")
    with pytest.raises(NoSourceError, match="has no load"):
        build_source(WorkloadState(0, web(None), 100.0), ("rps",), "rate")
