"""Test that a response releases its connection for reuse, or closes it."""

import asyncio
import socket

from argosy.streaming import http1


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
