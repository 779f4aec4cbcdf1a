"""Tests for the metrics-api trigger's authentication and choice of endpoints."""

import asyncio

import pytest

from argosy._wire.http import MemoryHttpClient, Request, Response
from argosy.control_plane.autoscaler.event_driven.triggers.trigger import InvalidTriggerError, TriggerReadError
from tests.support.scene import real_time, scene
from tests.unit.control_plane.autoscaler.event_driven.triggers.asking import (
    CLIENT,
    SERVER_HOST,
    make_trigger,
    read_trigger,
    server_context,
)

METADATA = {"url": "http://api.default:80/stats?of=a b", "valueLocation": "tasks", "targetValue": "2"}


def servers(*values: int) -> tuple[MemoryHttpClient, list[Request]]:
    http, asked = MemoryHttpClient(), list[Request]()
    for number, value in enumerate(values, 1):

        async def serve(request: Request, value: int = value) -> Response:
            asked.append(request)
            return Response(200, {}, b'{"tasks": %d}' % value)

        http.serve(f"127.0.0.{number}:80", serve)
    return http, asked


@pytest.mark.parametrize(
    ("metadata", "auth", "sent"),
    [
        ({"authMode": "apiKey"}, {"apiKey": "hush\n"}, "'X-API-KEY': 'hush'"),
        ({"authMode": "apiKey", "method": "query", "keyParamName": "k"}, {"apiKey": "a&b"}, "?of=a%20b&k=a%26b'"),
        ({"authMode": "bearer"}, {"token": "hush"}, "'Bearer hush'"),
        ({"authMode": "basic"}, {"username": "me", "password": "p@ss"}, "'Basic bWU6cEBzcw=='"),
    ],
)
@scene(real_time)
async def test_modes_of_authentication(*, metadata: dict[str, str], auth: dict[str, str], sent: str) -> None:
    http, asked = servers(5)
    assert (await read_trigger("metrics-api", {**METADATA, **metadata}, auth, http)).compute_demand().replicas == 3
    assert sent in repr(asked[0])


@scene(real_time)
async def test_a_failure_does_not_show_the_key() -> None:
    with pytest.raises(TriggerReadError) as found:
        await read_trigger(
            "metrics-api", {**METADATA, "authMode": "apiKey", "method": "query"}, {"apiKey": "a"}, MemoryHttpClient()
        )
    assert str(found.value) == "http://api.default:80/stats: dial tcp 127.0.0.1:80: connect: connection refused"


@pytest.mark.parametrize(("way", "value"), [("", 3), ("sum", 6), ("min", 1), ("max", 5)])
@scene(real_time)
async def test_values_of_responding_endpoints_are_aggregated(*, way: str, value: int) -> None:
    metadata = {**METADATA, "aggregateFromKubeServiceEndpoints": "true", "aggregationType": way}
    assert (await read_trigger("metrics-api", metadata, http=servers(1, 5)[0])).value == value
    with pytest.raises(TriggerReadError, match="none of the 3 endpoints"):
        await read_trigger("metrics-api", metadata, http=MemoryHttpClient())


@scene(real_time)
async def test_server_certificate_is_verified_unless_unsafe_ssl() -> None:
    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.readuntil(b"\r\n\r\n")
        writer.write(b'HTTP/1.1 200 OK\r\nContent-Length: 12\r\n\r\n{"tasks": 4}')
        writer.close()

    async with await asyncio.start_server(serve, "127.0.0.1", 0, ssl=server_context()) as server:
        metadata = {**METADATA, "url": f"https://{SERVER_HOST}:{server.sockets[0].getsockname()[1]}"}
        assert (await read_trigger("metrics-api", {**metadata, "authMode": "tls"}, CLIENT)).value == 4
        assert (await read_trigger("metrics-api", {**metadata, "unsafeSsl": "true"})).value == 4
        with pytest.raises(TriggerReadError, match="failed to verify certificate"):
            await read_trigger("metrics-api", metadata)
    with pytest.raises(InvalidTriggerError, match="must begin with https://"):
        make_trigger("metrics-api", {**METADATA, "authMode": "tls"}, CLIENT)
