"""Tests for custom and external metrics from Prometheus: rules, queries, results and invalid responses."""

import asyncio
import json
import ssl
from typing import Any
from urllib.parse import parse_qs, urlsplit

import pytest

from argosy._base.host import SeededRng
from argosy._faults.simulation.core import virtual
from argosy._kube.objects import selectors
from argosy._kube.objects.errors import ApiError
from argosy._wire.http import BodySink, HttpError, Request, Response
from argosy._wire.memory import MemoryNetwork
from argosy._wire.prometheus import PrometheusClient, PrometheusError
from argosy.control_plane.metrics.adapter.custom_metrics import CustomMetricTarget, PrometheusAdapter
from argosy.control_plane.metrics.adapter.rules import parse_rules
from tests.support.memory_api import MemoryApi
from tests.support.scene import scene

NOW = 1_700_000_000.0
CONFIG: dict[str, Any] = {
    "rules": [
        {
            "seriesQuery": 'http_requests_total{namespace!="",pod!=""}',
            "resources": {"overrides": {"namespace": {"resource": "namespace"}, "pod": {"resource": "pod"}}},
            "name": {"matches": "^(.*)_total$", "as": "${1}_per_second"},
            "metricsQuery": "sum(rate(<<.Series>>{<<.LabelMatchers>>}[1m])) by (<<.GroupBy>>)",
        },
        {
            "seriesQuery": '{__name__=~"^kube_.*"}',
            "seriesFilters": [{"isNot": "_created$"}],
            "resources": {"template": "<<.Resource>>"},
            "metricsQuery": "max(<<.Series>>{<<.LabelMatchers>>}) by (<<.GroupBy>>)",
        },
    ],
    "externalRules": [
        {
            "seriesQuery": "queue_length",
            "resources": {"overrides": {"namespace": {"resource": "namespace"}}},
            "metricsQuery": "sum(<<.Series>>{<<.LabelMatchers>>}) by (<<.GroupBy>>)",
        }
    ],
}
SERIES = [
    {"__name__": "http_requests_total", "namespace": "default", "pod": "a"},
    {"__name__": "kube_load", "namespace": "default", "service": "web"},
    {"__name__": "kube_load_created", "namespace": "default", "service": "web"},
    {"__name__": "queue_length", "namespace": "default", "queue": "mail"},
]


class FakePrometheus:
    """A fake Prometheus HTTP API that returns what a test sets and records the queries."""

    def __init__(self) -> None:
        self.queries: list[str] = []
        self.result: list[dict[str, Any]] = []
        self.body: bytes | None = None
        self.down = False

    async def send(
        self,
        request: Request,
        *,
        timeout_s: float,
        tls: ssl.SSLContext | None = None,
        max_body_bytes: int = 0,
        server_name: str = "",
        into: BodySink | None = None,
    ) -> Response:
        if self.down:
            raise HttpError(f"{request.url}: connection refused")
        body = self.body if self.body is not None else self.response_body(request)
        if into is None:
            return Response(200, {}, body)
        for start in range(0, len(body), 7):
            into(body[start : start + 7])
        return Response(200, {}, b"")

    def response_body(self, request: Request) -> bytes:
        parts = urlsplit(request.url)
        query = parse_qs(parts.query)
        data: Any
        if parts.path == "/api/v1/series":
            name = query["match[]"][0].partition("{")[0]
            data = [labels for labels in SERIES if labels["__name__"].startswith(name or "kube_")]
        else:
            self.queries.append(query["query"][0])
            data = {"resultType": "vector", "result": self.result}
        return json.dumps({"status": "success", "data": data}).encode()

    def set_result(self, *values: tuple[dict[str, str], str]) -> None:
        self.result = [{"metric": labels, "value": [NOW, text]} for labels, text in values]


def run(body: Any) -> None:
    async def main() -> None:
        host = virtual.virtual_host(asyncio.get_running_loop(), 1)
        api = MemoryApi(host)
        client = await api.client(MemoryNetwork(SeededRng(1), latency_s=0.001).host("one"))
        for name, app in (("a", "web"), ("b", "web"), ("c", "other")):
            api.put("pods", {"metadata": {"name": name, "namespace": "default", "labels": {"app": app}}})
        prometheus = FakePrometheus()
        server = PrometheusClient(prometheus, "http://prometheus:9090/")
        adapter = PrometheusAdapter(client, host.clock, lambda: server, parse_rules(CONFIG), 60.0)
        await adapter.refresh_catalog()
        await body(adapter, prometheus)

    virtual.run(main())


EVERYTHING = selectors.EVERYTHING
WEB = selectors.parse("app=web")
PODS = CustomMetricTarget("default", "pods", "*")


@scene(run)
async def test_custom_metric_for_pods_matching_a_selector(
    adapter: PrometheusAdapter, prometheus: FakePrometheus
) -> None:
    prometheus.set_result(({"pod": "a"}, "12.5"), ({"pod": "b"}, "3"))
    found = await adapter.get_custom_metric("v1beta2", PODS, "http_requests_per_second", WEB, EVERYTHING)
    assert prometheus.queries == ['sum(rate(http_requests_total{namespace="default",pod=~"a|b"}[1m])) by (pod)']
    assert [(item["describedObject"]["name"], item["value"]) for item in found["items"]] == [
        ("a", "12500m"), ("b", "3"),
    ]  # fmt: skip
    assert found["items"][0]["describedObject"] == {
        "kind": "Pod", "namespace": "default", "name": "a", "apiVersion": "/v1",
    }  # fmt: skip


@scene(run)
async def test_custom_metric_for_one_object_with_a_metric_selector(
    adapter: PrometheusAdapter, prometheus: FakePrometheus
) -> None:
    prometheus.set_result(({"service": "web"}, "0.25"))
    labels = selectors.parse("verb in (get,li.st),code!=500")
    found = await adapter.get_custom_metric(
        "v1beta2", CustomMetricTarget("default", "services", "web"), "kube_load", EVERYTHING, labels
    )
    (query,) = prometheus.queries
    assert query == 'max(kube_load{code!="500",verb=~"get|li.st",namespace="default",service="web"}) by (service)'
    assert found["items"][0]["value"] == "250m"
    prometheus.set_result()
    with pytest.raises(ApiError) as failure:
        await adapter.get_custom_metric(
            "v1beta2", CustomMetricTarget("default", "services", "web"), "kube_load", EVERYTHING, labels
        )
    assert failure.value.code == 404


@scene(run)
async def test_external_metrics(adapter: PrometheusAdapter, prometheus: FakePrometheus) -> None:
    prometheus.set_result(({"namespace": "default"}, "42"))
    found = await adapter.get_external_metric("default", "queue_length", selectors.parse("queue=mail"))
    assert prometheus.queries == ['sum(queue_length{queue="mail",namespace="default"}) by ()']
    assert [item["value"] for item in found["items"]] == ["42"]
    prometheus.body = json.dumps(
        {"status": "success", "data": {"resultType": "scalar", "result": [NOW, "7"]}}
    ).encode()
    found = await adapter.get_external_metric("default", "queue_length", EVERYTHING)
    assert [(item["value"], item["metricLabels"]) for item in found["items"]] == [("7", {})]
    prometheus.body = None
    with pytest.raises(ApiError) as failure:
        await adapter.get_external_metric("default", "nothing", EVERYTHING)
    assert failure.value.code == 404


@scene(run)
async def test_non_namespaced_external_metrics_ignore_the_namespace(
    adapter: PrometheusAdapter, prometheus: FakePrometheus
) -> None:
    """With `namespaced: false`, every namespace sees all series (prometheus-adapter's docs/externalmetrics.md)."""
    adapter.set_rules(
        parse_rules({"externalRules": [{**CONFIG["externalRules"][0], "resources": {"namespaced": False}}]})
    )
    await adapter.refresh_catalog()
    prometheus.set_result(({}, "42"))
    found = await adapter.get_external_metric("default", "queue_length", selectors.parse("queue=mail"))
    assert prometheus.queries == ['sum(queue_length{queue="mail"}) by ()']
    assert [item["value"] for item in found["items"]] == ["42"]


@scene(run)
async def test_rule_without_a_namespace_label_serves_nothing(
    adapter: PrometheusAdapter, prometheus: FakePrometheus
) -> None:
    custom = {**CONFIG["rules"][0], "resources": {"overrides": {"pod": {"resource": "pod"}}}}
    adapter.set_rules(
        parse_rules({"rules": [custom], "externalRules": [{**CONFIG["externalRules"][0], "resources": {}}]})
    )
    await adapter.refresh_catalog()
    with pytest.raises(ApiError, match="no namespace label") as of_pods:
        await adapter.get_custom_metric("v1beta2", PODS, "http_requests_per_second", WEB, EVERYTHING)
    with pytest.raises(ApiError, match="no namespace label") as external:
        await adapter.get_external_metric("default", "queue_length", EVERYTHING)
    assert (of_pods.value.code, external.value.code, prometheus.queries) == (404, 500, [])


@scene(run)
async def test_singular_resource_and_label_values_with_hyphens(
    adapter: PrometheusAdapter, prometheus: FakePrometheus
) -> None:
    query = 'x{pod="<<.LabelValuesByName.pod>>"}'
    adapter.set_rules(parse_rules({"rules": [{**CONFIG["rules"][0], "metricsQuery": query}]}))
    await adapter.refresh_catalog()
    prometheus.set_result(({"pod": "web-0"}, "1.9999"))
    target = CustomMetricTarget("default", "pod", "web-0")
    found = await adapter.get_custom_metric("v1beta2", target, "http_requests_per_second", EVERYTHING, EVERYTHING)
    assert (prometheus.queries, found["items"][0]["value"]) == (['x{pod="web-0"}'], "1999m")


@scene(run)
async def test_non_finite_value_does_not_affect_other_pods(
    adapter: PrometheusAdapter, prometheus: FakePrometheus
) -> None:
    prometheus.set_result(({"pod": "a"}, "NaN"), ({"pod": "b"}, "2"), ({"pod": "c"}, "+Inf"))
    found = await adapter.get_custom_metric("v1beta2", PODS, "http_requests_per_second", EVERYTHING, EVERYTHING)
    assert [(item["describedObject"]["name"], item["value"]) for item in found["items"]] == [("a", "0"), ("b", "2")]


@pytest.mark.parametrize("text", ["NaN", "+Inf", "-Inf", "many"])
@scene(run)
async def test_invalid_prometheus_value_returns_500(
    adapter: PrometheusAdapter, prometheus: FakePrometheus, *, text: str
) -> None:
    prometheus.set_result(({"namespace": "default"}, text))
    with pytest.raises(ApiError) as failure:
        await adapter.get_external_metric("default", "queue_length", EVERYTHING)
    assert failure.value.code == 500 and "unable to fetch metrics" in failure.value.message


@pytest.mark.parametrize(
    "body",
    [
        b"",
        b"<html>",
        b"[]",
        b'{"status":"error","error":"query timed out"}',
        b'{"status":"success","data":{"resultType":"matrix"}}',
        b'{"status":"success","data":{"resultType":"vector","result":[{}]}}',
    ],
)
def test_garbage_is_an_error(body: bytes) -> None:
    prometheus = FakePrometheus()
    prometheus.body = body
    with pytest.raises(PrometheusError):
        asyncio.run(PrometheusClient(prometheus, "http://p").query("up", NOW))


@scene(run)
async def test_discovered_metrics_are_kept_while_prometheus_is_down(
    adapter: PrometheusAdapter, prometheus: FakePrometheus
) -> None:
    prometheus.down = True
    with pytest.raises(PrometheusError):
        await adapter.refresh_catalog()
    assert adapter.custom_resources()


def rule(**more: Any) -> dict[str, Any]:
    """Build a rule as prometheus-adapter's chart writes it."""
    return {
        "seriesQuery": '{namespace!="",__name__!~"^container_.*"}', "seriesFilters": [],
        "resources": {"template": "<<.Resource>>"}, "name": {"matches": "", "as": ""},
        "metricsQuery": "sum(<<.Series>>{<<.LabelMatchers>>}) by (<<.GroupBy>>)", **more,
    }  # fmt: skip


def test_metrics_query_template_can_index_individual_labels() -> None:
    labels = 'ns="<<index .LabelValuesByName "namespace">>",pod=~"<<.LabelValuesByName.pod>>"'
    text = f"x{{{labels}}} / <<index .GroupBySlice 0>>"
    (made,) = parse_rules({"rules": [rule(metricsQuery=text)]}).custom
    matchers = [("namespace", "=", "default"), ("pod", "=~", "a\\-b|c")]
    assert made.build_query("s", matchers, "pod") == 'x{ns="default",pod=~"a\\\\-b|c"} / pod'


def test_large_series_response_is_parsed_as_a_stream() -> None:
    """The response is about 60 MB, of which little is kept."""
    prometheus = FakePrometheus()
    long = "x" * 500
    item = '{"__name__":"m_%d","pod":"a \\"} %s","namespace":"default"}'
    items = [item % (number % 3, long) for number in range(100_000)]
    prometheus.body = ('{"status":"success","data":[' + ",".join(items) + "]}").encode()

    async def send(request: Request, *, into: BodySink, **_: Any) -> Response:
        assert prometheus.body is not None
        for start in range(0, len(prometheus.body), 65536):
            into(prometheus.body[start : start + 65536])
        return Response(200, {}, b"")

    prometheus.send = send  # type: ignore[method-assign, assignment]
    found = asyncio.run(PrometheusClient(prometheus, "http://p").list_series(["up"], 0, 1))
    assert sorted(found) == [(f"m_{number}", frozenset(["pod", "namespace"])) for number in range(3)]


def test_oversized_response_is_rejected() -> None:
    prometheus = FakePrometheus()
    prometheus.body = b" " * (16 << 20)
    with pytest.raises(PrometheusError, match="the response is larger than 16 MiB"):
        asyncio.run(PrometheusClient(prometheus, "http://p").query("up", NOW))


@pytest.mark.parametrize(
    ("body", "problem"),
    [
        (b'{"status":"error","error":"too many series"}', "too many series"),
        (b'{"status":"success","data":{}}', "is not a list"),
        (b"<html>", "not a JSON object"),
    ],
)
def test_malformed_series_response_is_an_error(body: bytes, problem: str) -> None:
    prometheus = FakePrometheus()
    prometheus.body = body
    with pytest.raises(PrometheusError, match=problem):
        asyncio.run(PrometheusClient(prometheus, "http://p").list_series(["up"], 0, 1))
