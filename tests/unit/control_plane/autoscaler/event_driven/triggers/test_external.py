"""Tests for the external and external-push triggers, against a real gRPC server and an in-memory API."""

import asyncio
from collections.abc import AsyncIterator

import grpc
import pytest

from argosy._base.pb import external_scaler_pb2 as pb
from argosy._wire.rpc import Call, Methods
from argosy.control_plane.autoscaler.event_driven.triggers.trigger import InvalidTriggerError, TriggerReadError
from tests.support.scene import real_time, scene
from tests.unit.control_plane.autoscaler.event_driven.scaled_objects.test_keda import (
    replicas,
    scaled_object,
    start_controllers,
)
from tests.unit.control_plane.autoscaler.event_driven.triggers.asking import (
    AUTHORITY,
    CA,
    CLIENT,
    SERVER_HOST,
    UNTRUSTED_CA,
    make_trigger,
    read_trigger,
)
from tests.unit.control_plane.controllers.world import World, run

SERVICE = "externalscaler.ExternalScaler"


def scaler_response(method: str, request: bytes) -> bytes:
    """Respond as an external scaler that is never active and takes its metric value from the trigger's metadata."""
    if method == "GetMetricSpec":
        return pb.GetMetricSpecResponse(
            metric_specs=[pb.MetricSpec(metric_name="m", target_size=2)]
        ).SerializeToString()
    if method == "IsActive":
        return b""
    asked = pb.GetMetricsRequest.FromString(request)
    assert (asked.metric_name, asked.scaled_object_ref.namespace, asked.scaled_object_ref.name) == (
        "m",
        "default",
        "web",
    )
    value = pb.MetricValue(metric_value_float=float(asked.scaled_object_ref.scaler_metadata["work"]))
    return pb.GetMetricsResponse(metric_values=[value]).SerializeToString()


@scene(real_time)
async def test_a_scaler_with_and_without_tls() -> None:
    def handler(method: str) -> object:
        async def handle(request: bytes, _context: object) -> bytes:
            return scaler_response(method, request)

        return grpc.unary_unary_rpc_method_handler(handle)

    handlers = {method: handler(method) for method in ("GetMetricSpec", "IsActive", "GetMetrics")}
    server = grpc.aio.server(handlers=[grpc.method_handlers_generic_handler(SERVICE, handlers)])
    pair = AUTHORITY.issue("server", hosts=[SERVER_HOST], server=True)
    credentials = grpc.ssl_server_credentials([(pair.key, pair.certificate)], CA.encode(), require_client_auth=True)
    ports = server.add_insecure_port("127.0.0.1:0"), server.add_secure_port("127.0.0.1:0", credentials)
    plain, secure = ({"scalerAddress": f"{SERVER_HOST}:{port}", "work": "4.5"} for port in ports)
    auth = {"caCert": CA, "tlsClientCert": CLIENT["cert"], "tlsClientKey": CLIENT["key"]}
    await server.start()
    try:
        for found in (await read_trigger("external", plain), await read_trigger("external", secure, auth)):
            assert (found.value, found.compute_demand().replicas, found.active) == (4.5, 3, False)
        for metadata, more in ((secure, {**auth, "caCert": UNTRUSTED_CA}), ({**secure, "enableTLS": "true"}, {})):
            with pytest.raises(TriggerReadError, match="certificate verify failed"):
                await read_trigger("external", metadata, more)
    finally:
        await server.stop(None)


@pytest.mark.parametrize("more", [{"tlsCertFile": "/a"}, {"caCert": CA}, {"enableTLS": "true", "unsafeSsl": "true"}])
def test_unsupported_tls_settings_are_rejected(more: dict[str, str]) -> None:
    with pytest.raises(InvalidTriggerError, match=f"{[*more][-1]} is not supported"):
        make_trigger("external", {"scalerAddress": "a:1", **more})


@scene(run)
async def test_a_push_starts_the_workload_at_once(world: World) -> None:
    pushes, streams = asyncio.Queue[bool | None](), list[bytes]()

    async def unary(request: bytes, call: Call) -> bytes:
        return scaler_response(call.method.rpartition("/")[2], request)

    async def stream(requests: AsyncIterator[bytes], _call: Call) -> AsyncIterator[bytes]:
        streams.append(await anext(requests))
        try:
            while (active := await pushes.get()) is not None:
                yield pb.IsActiveResponse(result=active).SerializeToString()
        finally:
            streams.pop()

    unaries = {f"/{SERVICE}/{method}": unary for method in ("GetMetricSpec", "IsActive", "GetMetrics")}
    await world.network.host("scaler").serve("scaler:6000", Methods(unaries, {f"/{SERVICE}/StreamIsActive": stream}))
    await start_controllers(world)
    trigger = {"type": "external-push", "metadata": {"scalerAddress": "scaler:6000", "work": "3"}}
    world.api.put("scaledobjects", scaled_object(triggers=[trigger], pollingInterval=600))
    await world.settle(3)
    for push in (False, None):
        pushes.put_nowait(push)
    await world.settle(5)
    assert (replicas(world), len(streams)) == (0, 1), "a stream that ends is opened again"
    pushes.put_nowait(True)
    await world.settle(0.5)
    assert (replicas(world), len(streams)) == (1, 1)
    world.api.remove("scaledobjects", "default/web")
    await world.settle(1)
    assert not streams
