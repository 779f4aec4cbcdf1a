"""Tests the framing of responses, and when their connections are reused."""

import asyncio
import contextlib
import socket

import pytest

from argosy._wire.http_pool import PooledHttpClient
from argosy._wire.streaming import http1

OK = b"HTTP/1.1 200 OK\r\n"
FRESH = OK + b"Content-Length: 5\r\n\r\nfresh"


def test_closing_a_response_twice_leaves_its_released_connection_open() -> None:
    async def main() -> None:
        near, far = socket.socketpair()
        with far:
            far.sendall(b"HTTP/1.1 204 No Content\r\n\r\n")
            connection, released = http1.Connection(*await asyncio.open_connection(sock=near), 0.0), []
            response = await http1.send_request(connection, b"GET / HTTP/1.1\r\n\r\n", release=released.append)
            response.close()
            response.close()
            assert (released, connection.writer.is_closing()) == ([connection], False)
            connection.writer.close()

    asyncio.run(main())


def exchange(*responses: bytes) -> tuple[list[bytes], int]:
    """Send a request for each response through a pool, and return the bodies and the number of connections."""
    waiting = list(responses)
    writers = []

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writers.append(writer)
        while waiting and await reader.read(1 << 16):
            writer.write(waiting.pop(0))

    async def main() -> list[bytes]:
        client, bodies = PooledHttpClient(), []
        async with await asyncio.start_server(serve, "127.0.0.1", 0) as server:
            try:
                for _ in responses:
                    response = await client.open(http1.Target(*server.sockets[0].getsockname()), "GET", "/")
                    with contextlib.closing(response):
                        bodies.append(await response.read(100))
            finally:
                await client.close()
                for writer in writers:
                    writer.close()
        return bodies

    return asyncio.run(main()), len(writers)


@pytest.mark.parametrize(
    "rest",
    [
        b"Content-Length: 2\r\nContent-Length: 5\r\n\r\nhello",
        b"Content-Length:\r\n\r\nhello",
        b"Transfer-Encoding: chunked\r\n\r\n4\r\nhello\r\n0\r\n\r\n",
        b"Transfer-Encoding: chunked\r\n\r\n-5\r\n\r\n0\r\n\r\n",
    ],
)
def test_a_body_of_unclear_length_is_an_error(rest: bytes) -> None:
    with pytest.raises(http1.HttpFailure, match="malformed HTTP response"):
        exchange(OK + rest)


@pytest.mark.parametrize(
    ("first", "connections"),
    [
        (FRESH, 1),
        (FRESH + OK + b"Content-Length: 5\r\n\r\nstale", 2),
        (FRESH.replace(b"1.1", b"1.0"), 2),
        (FRESH.replace(b"1.1 200 OK", b"1.0 200 OK\r\nConnection: Keep-Alive"), 1),
    ],
)
def test_only_a_clean_persistent_connection_is_reused(first: bytes, connections: int) -> None:
    assert exchange(first, FRESH) == ([b"fresh", b"fresh"], connections)


def test_a_reset_after_the_start_of_a_response_does_not_allow_a_retry() -> None:
    async def main() -> None:
        near, far = socket.socketpair()
        with far:
            _, writer = await asyncio.open_connection(sock=near)
            reader = asyncio.StreamReader()
            reader.feed_data(OK + b"Content-Le")
            asyncio.get_running_loop().call_soon(reader.set_exception, ConnectionResetError())
            with pytest.raises(http1.HttpFailure) as failure:
                await http1.send_request(http1.Connection(reader, writer, 0.0), b"POST / HTTP/1.1\r\n\r\n")
            assert not isinstance(failure.value, http1.NoResponse)

    asyncio.run(main())
