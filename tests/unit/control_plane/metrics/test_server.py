"""Tests for the metrics server when Prometheus is unreachable, against an in-memory API."""

import json

from argosy._wire.http import MemoryHttpClient, Request, Response
from argosy.control_plane.metrics.config import Config
from argosy.control_plane.metrics.server import MetricsServer
from tests.support.scene import scene
from tests.unit.control_plane.controllers.world import World, run

RULES = """
externalRules:
- seriesQuery: queue_length
  metricsQuery: sum(<<.Series>>{<<.LabelMatchers>>}) by (<<.GroupBy>>)
"""


@scene(run)
async def test_unreachable_prometheus_emits_an_event_and_is_retried(world: World) -> None:
    """The Event is needed because an autoscaler sees only that the metric does not exist."""
    data = {"prometheus-url": "http://10.0.0.9:9090", "config.yaml": RULES}
    settings = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "metrics-adapter"}, "data": data}
    settings["metadata"]["namespace"] = "kube-system"  # type: ignore[index]
    world.api.put("configmaps", settings)
    http = MemoryHttpClient()
    runtime = MetricsServer(Config(api_servers=("api:6444",)), world.host, world.client, http, None)
    world.start(runtime.run())
    await world.settle(100)
    why = (
        "cannot refresh the list of metrics from Prometheus, keeping the previous list: "
        "http://10.0.0.9:9090/api/v1/series: dial tcp 10.0.0.9:9090: connect: connection refused"
    )
    assert set(world.events("PrometheusAway")) == {why}

    async def answer(_request: Request) -> Response:
        return Response(200, {}, json.dumps({"status": "success", "data": [{"__name__": "queue_length"}]}).encode())

    http.serve("10.0.0.9:9090", answer)
    await world.settle(40)
    assert [resource.name for resource in runtime.adapter.external_resources()] == ["queue_length"]
