"""Tests for the API server's spans. The expected names, parents and links are those of kube-apiserver 1.34."""

import pytest

from argosy._base import optional_dependencies
from argosy._kube.objects.errors import ApiError
from argosy._servers.daemon import span_export
from argosy.control_plane.apiserver.access.tracing import span_name
from tests.unit.control_plane.apiserver.audit_cases import AuditLog
from tests.unit.control_plane.apiserver.webhook_cases import install_webhooks, make_webhook
from tests.unit.trace_collector import Collector, attributes

CALLER = "b" * 16


@pytest.fixture
def traced(tmp_path, monkeypatch):
    """`traced(run, body, rate)` returns a collector with all the spans that the server sent until it stopped."""
    monkeypatch.setattr(span_export, "CLOSE_TIMEOUT_S", 60)

    def collect(run, body, rate=1_000_000, **options):
        file, collector = tmp_path / "tracing.yaml", Collector()
        head = "apiVersion: apiserver.config.k8s.io/v1\nkind: TracingConfiguration\n"
        file.write_text(f"{head}samplingRatePerMillion: {rate}")
        run(body, tracing_config_file=str(file), plugins={"localhost:4317": collector.methods}, **options)
        return collector

    return collect


@pytest.mark.parametrize(
    ("uri", "name"),
    [
        ("/api/v1/namespaces/a", "/api/v1/namespaces/{:namespace}/namespaces/{:name}"),
        ("/api/v1/nodes?fieldSelector=metadata.name%3Dx", "/api/v1/nodes/{:name}"),
        ("/apis/g/v1/namespaces/a/things/b/scale", "/apis/g/v1/namespaces/{:namespace}/things/{:name}/scale"),
    ],
)
def test_names_have_placeholders(uri, name) -> None:
    assert span_name("GET", uri) == f"GET {name}"


@pytest.mark.parametrize("rate", [0, 1_000_000])
def test_only_trusted_callers_decide_on_sampling(traced, with_rest, rate) -> None:
    async def body(api, admin):
        others = {"monitor": await api.http_of("m", ("system:monitoring",)), "bob": await api.http_of("bob")}
        for user, http in {"admin": admin, **others}.items():
            for flags in ("00", "01", "zz"):
                headers = {"Traceparent": f"00-{'a' * 32}-{CALLER}-{flags}", "Audit-ID": user + flags}
                await http.call("GET", "/version", headers=headers)

    found = {
        attributes(span)["audit-id"]: (span.parent_span_id.hex(), [link.span_id.hex() for link in span.links])
        for span in traced(with_rest, body, rate).named("GET")
    }
    expected = dict.fromkeys(("admin01", "monitor01"), (CALLER, []))
    if rate:
        expected |= dict.fromkeys(("bob00", "bob01"), ("", [CALLER]))
        expected |= dict.fromkeys(("adminzz", "monitorzz", "bobzz"), ("", []))
    assert found == expected


def test_grpc_calls_are_traced_through_webhooks(traced, hooked, tmp_path) -> None:
    parents, log = [], AuditLog(tmp_path)

    async def body(api, server):
        for kind in ("Mutating", "Validating"):
            await install_webhooks(api, kind, make_webhook(server))
        await api.configmaps.create({"metadata": {"name": "a", "namespace": "default"}})
        parents.extend(heard.headers["traceparent"] for heard in server.heard if heard.json["request"]["name"] == "a")
        with pytest.raises(ApiError):
            await anext(api.client("bob").nodes.watch())

    collector = traced(hooked, body, **log.options({"level": "Metadata"}))
    (request,) = collector.named("POST /api/v1/namespaces/{:namespace}/configmaps")
    assert attributes(request)["http.response.status_code"] == 201
    assert attributes(request)["audit-id"] in {event["auditID"] for event in log.events()}
    calls = [span for span in collector.spans if span.parent_span_id == request.span_id]
    assert [span.name for span in calls] == ["Call mutating webhook", "Call validating webhook"]
    assert attributes(calls[0])["resource"] == "/v1, Resource=configmaps"
    assert parents == [f"00-{request.trace_id.hex()}-{span.span_id.hex()}-01" for span in calls]
    (watch,) = collector.named("GET /api/v1/nodes")
    assert (attributes(watch)["http.response.status_code"], watch.status.code) == (403, 0)


def test_tracing_needs_its_extra_and_its_gate(traced, with_api, monkeypatch, emulate) -> None:
    monkeypatch.setattr(optional_dependencies, "TRACING_MODULES", ("absent.sdk",))
    with pytest.raises(ValueError, match=r"install .*argosy\[tracing\]"):
        traced(with_api, None)
    emulate("1.33", "APIServerTracing=false")
    with pytest.raises(ValueError, match="requires the feature gate APIServerTracing"):
        traced(with_api, None)
