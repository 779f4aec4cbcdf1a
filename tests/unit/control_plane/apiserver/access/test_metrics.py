"""Tests for the API server's Prometheus metrics."""

import asyncio
from datetime import UTC, datetime
from types import SimpleNamespace

from argosy._base.host import real_host
from argosy._wire.pki import CertificateAuthority
from argosy.control_plane.apiserver.access.auth import x509
from argosy.control_plane.apiserver.access.metrics import ApiServerMetrics
from tests.support.scene import scene
from tests.support.waiting import wait_until
from tests.unit.control_plane.apiserver.api_cases import CONFIG_MAPS, config_map
from tests.unit.control_plane.apiserver.metric_cases import metric_samples


def test_duration_histogram_buckets_are_cumulative():
    metrics = ApiServerMetrics(SimpleNamespace(levels={}, schemas=[]))
    for seconds in (0.001, 0.005, 0.006, 60.0, 61.0):
        metrics.observe_request("GET", 200, seconds)
    lines = metrics.render().decode().splitlines()
    name = "apiserver_request_duration_seconds"
    for bound, count in (("0.005", 2.0), ("0.025", 3.0), ("10.0", 3.0), ("60.0", 4.0), ("+Inf", 5.0)):
        assert f'{name}_bucket{{le="{bound}",verb="GET"}} {count}' in lines
    assert f'{name}_count{{verb="GET"}} 5.0' in lines
    assert f'{name}_sum{{verb="GET"}} 121.012' in lines


def test_client_certificate_expiration_histogram():
    metrics = ApiServerMetrics(SimpleNamespace(levels={}, schemas=[]))
    for left_s in (-1, 1800, 1801, 40_000_000):
        metrics.observe_certificate_expiry(left_s)
    lines = metrics.render().decode().splitlines()
    name = "apiserver_client_certificate_expiration_seconds"
    counts = [line.split('"')[1::2] + line.split()[-1:] for line in lines if line.startswith(f"{name}_bucket")]
    assert counts == [
        *(["0", "1"], ["1800", "2"], ["3600", "3"], ["7200", "3"], ["21600", "3"], ["43200", "3"], ["86400", "3"]),
        *(["172800", "3"], ["345600", "3"], ["604800", "3"], ["2592000", "3"], ["7776000", "3"], ["15552000", "3"]),
        *(["31104000", "3"], ["+Inf", "4"]),
    ]


def test_client_certificate_expiry_is_parsed_for_rest_and_grpc():
    """REST and gRPC provide the expiry time in different formats."""
    issued = CertificateAuthority.create("test", real_host()).issue("someone", hosts=[], server=False)
    user, ends_s = x509.CertificateUserCache().user_and_expiry(issued.certificate)
    assert user is not None and user.name == "someone"
    written = datetime.fromtimestamp(ends_s, tz=UTC).strftime("%b %d %H:%M:%S %Y GMT")
    assert x509.parse_not_after(written) == ends_s > real_host().clock.now()


def test_unavailable_apiservices_are_reported():
    apis = [
        {"metadata": {"name": "v1.here"}, "status": {"conditions": [{"type": "Available", "status": "True"}]}},
        {"metadata": {"name": "v1.away"}, "status": {"conditions": [{"type": "Available", "status": "False"}]}},
    ]
    lines = ApiServerMetrics(SimpleNamespace(levels={}, schemas=[]), apis=lambda: apis).render().decode().splitlines()
    assert 'aggregator_unavailable_apiservice{name="v1.here"} 0' in lines
    assert 'aggregator_unavailable_apiservice{name="v1.away"} 1' in lines


@scene("with_rest")
async def test_stored_objects_and_the_sizes_of_bodies_are_counted_by_resource(api, http):
    body = b'{"metadata": {"name": "s"}}'
    await http.call(
        "POST", "/api/v1/namespaces/default/secrets", data=body, headers={"Content-Type": "application/json"}
    )
    await api.server.components.feeder.wait_until_consistent()
    _, text = await http.call("GET", "/metrics", headers={"Accept-Encoding": "identity"})
    values = dict(line.rsplit(" ", 1) for line in text.decode().splitlines())
    assert float(values['apiserver_storage_objects{resource="secrets"}']) == 1
    assert float(values['apiserver_resource_objects{group="apps",resource="deployments"}']) == 0
    assert float(values['apiserver_request_body_size_bytes_sum{group="",resource="secrets",verb="create"}']) == len(
        body
    )


@scene("with_rest")
async def test_the_sizes_of_watch_events_add_up_to_what_was_sent(api, http):
    def counted(name):
        return metric_samples(api, f"apiserver_watch_events_{name}", "group", "version", "resource")[
            "", "v1", "configmaps"
        ]

    await api.configmaps.create(config_map("small"))
    await api.configmaps.create(config_map("large", a="x" * 5000))
    async with http.open("GET", f"{CONFIG_MAPS}?watch=true", headers={"Accept-Encoding": "identity"}) as response:
        sent = [await response.content.readline() for _ in range(2)]
    assert (counted("total"), counted("sizes_sum")) == (2, len(b"".join(sent)))
    async for _ in api.configmaps.watch(namespace="default"):
        break
    assert counted("total") == counted("sizes_count") == 4


@scene("with_rest")
async def test_filter_duration_histogram_has_buckets_up_to_30_seconds(api, http):
    await http.call("GET", CONFIG_MAPS)
    found = metric_samples(api, "apiserver_request_filter_duration_seconds_bucket", "filter", "le")
    for name in ("authentication", "authorization", "priorityandfairness"):
        assert [bound for each, bound in found if each == name][-4:] == ["10", "15", "30", "+Inf"]
        assert found[name, "+Inf"] == 1


@scene("with_api")
async def test_etcd_progress_notifications_are_counted_as_bookmarks(api):
    before = metric_samples(api, "etcd_bookmark_total")[()]
    feeder = api.server.components.feeder
    waiting = asyncio.create_task(feeder.wait_for_revision(feeder.revision + 1000, 60.0))
    try:
        await wait_until(lambda: asyncio.sleep(0, metric_samples(api, "etcd_bookmark_total")[()] > before))
    finally:
        waiting.cancel()
