"""Tests that a relayed session delivers its last output although its input is unread."""

import asyncio
import socket

import pytest
import uvloop

from argosy._wire.streaming import pipe
from argosy._wire.streaming.pipe import StreamPipe, relay_session


async def connect() -> tuple[StreamPipe, socket.socket]:
    with socket.create_server(("127.0.0.1", 0)) as server:
        near = StreamPipe(*await asyncio.open_connection(*server.getsockname()))
        return near, server.accept()[0]


@pytest.mark.parametrize("run", [asyncio.run, uvloop.run])
def test_output_survives_a_backend_that_resets_while_the_client_sends(run, monkeypatch) -> None:
    monkeypatch.setattr(pipe, "LINGER_QUIET_S", 60)

    async def test() -> None:
        client, user = await connect()
        attached, runtime = await connect()
        backend = attached.detach()
        await backend.write(b"unread")
        with runtime:
            runtime.sendall(b"exit code")
        with pytest.raises(ConnectionError):
            await backend.write(bytes(20 << 20))
        relaying = asyncio.create_task(relay_session(client, backend))
        with user:
            await asyncio.to_thread(user.sendall, bytes(20 << 20))
            assert await asyncio.to_thread(user.recv, 100) == b"exit code"
        await relaying

    run(test())


def test_reads_pause_only_within_a_bulk_transfer(monkeypatch) -> None:
    pauses: list[float] = []

    async def pause(seconds: float) -> None:
        pauses.append(seconds)

    async def test() -> None:
        near, far = await connect()
        with far:
            for expected in (0, 0, 1, 2):
                far.sendall(b"ab")
                assert (await near.read(), len(pauses)) == (b"ab", expected)
            await near.write(b"request")
            far.sendall(b"ab")
            assert (await near.read(), len(pauses)) == (b"ab", 2)
        near.close()

    monkeypatch.setattr(pipe, "BULK_BYTES", 4)
    monkeypatch.setattr(asyncio, "sleep", pause)
    asyncio.run(test())


@pytest.mark.parametrize("run", [asyncio.run, uvloop.run])
def test_a_connection_that_was_reset_fails_with_an_os_error(run) -> None:
    async def test() -> None:
        near, far = await connect()
        await near.write(b"unread")
        with far:
            await asyncio.to_thread(far.recv, 1)
        with pytest.raises(ConnectionError):
            await near.read()
        with pytest.raises(ConnectionError):
            await near.write(b"more")
        with pytest.raises(ConnectionError):
            await near.close_write()

    run(test())
