"""Tests for mapping Prometheus series to metrics."""

from argosy.control_plane.metrics.adapter.custom_metrics import PrometheusAdapter
from tests.support.scene import scene
from tests.unit.control_plane.metrics.adapter.test_custom_metrics import FakePrometheus, run


@scene(run)
async def test_series_become_metrics_of_resources(adapter: PrometheusAdapter, _prometheus: FakePrometheus) -> None:
    assert [(item.name, item.namespaced) for item in adapter.custom_resources()] == [
        ("namespaces/http_requests_per_second", False), ("namespaces/kube_load", False),
        ("pods/http_requests_per_second", True), ("services/kube_load", True),
    ]  # fmt: skip
    assert [item.name for item in adapter.external_resources()] == ["queue_length"]
