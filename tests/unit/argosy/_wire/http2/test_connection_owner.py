"""Tests for closing the connections of a channel or server."""

import asyncio

import pytest

from argosy._wire.http2.network import Http2Network
from argosy._wire.rpc import Call, Methods
from tests.support.scene import real_time, scene


@pytest.mark.parametrize("turns", range(1, 7))
@scene(real_time)
async def test_a_cancellation_at_any_point_of_closing_is_not_lost(*, turns: int) -> None:
    async def echo(request: bytes, _call: Call) -> bytes:
        return request

    server = await Http2Network().serve("127.0.0.1:0", Methods({"/t.T/Echo": echo}))
    channel = Http2Network().dial(server.address)
    await channel.unary("/t.T/Echo", b"x")
    closing = asyncio.create_task(channel.close())
    for _ in range(turns):
        await asyncio.sleep(0)
    was_running = closing.cancel()
    await asyncio.wait([closing])
    await server.stop(0)
    assert closing.cancelled() == was_running
