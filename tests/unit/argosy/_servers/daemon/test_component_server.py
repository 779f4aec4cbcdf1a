"""Test the health endpoints of the scheduler and controller manager, and who may read them."""

from types import SimpleNamespace

from argosy._servers.daemon.api_calls import ApiCallMetrics
from argosy._servers.daemon.component_server import ComponentServer
from argosy._wire.status_server import StatusRequest
from tests.support.clock import ManualClock
from tests.support.scene import real_time, scene

ADMINISTRATOR = {"subject": ((("organizationName", "system:masters"),), (("commonName", "admin"),))}


@scene(real_time)
async def test_health_check_metrics_are_counted_and_require_authorization() -> None:
    async def refuse(_review):
        return {"status": {"allowed": False}}

    clock, reviews = ManualClock(), SimpleNamespace(create=refuse)
    api = SimpleNamespace(tokenreviews=reviews, subjectaccessreviews=reviews)
    server = ComponentServer(
        "kube-scheduler", SimpleNamespace(listen="127.0.0.1:0"), clock, api, ApiCallMetrics(clock), list
    )
    for _ in range(2):
        assert (await server.handle_request(StatusRequest("/livez"))).body == b"ok"
    assert (await server.handle_request(StatusRequest("/metrics/slis"))).code == 403
    assert (await server.handle_request(StatusRequest("/flagz"))).code == 403
    assert (
        b"listen=127.0.0.1:0"
        in (await server.handle_request(StatusRequest("/flagz", certificate=ADMINISTRATOR))).body
    )
    told = (await server.handle_request(StatusRequest("/metrics/slis", certificate=ADMINISTRATOR))).body.decode()
    assert 'kubernetes_healthchecks_total{name="ping",status="success",type="livez"} 2\n' in told
