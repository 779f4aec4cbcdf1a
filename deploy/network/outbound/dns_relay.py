"""Relays a cluster's lookups of outside names to the uplink's resolver, and reports the addresses in each response.

A response is held back until it has been reported, so the firewall knows an allowed name's new address before any pod
does.
"""

import asyncio
import contextlib
import functools
import socket
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from typing import Final

from dns.name import Name
from dns.rdatatype import RdataType

from argosy._base.tasks import background
from argosy.control_plane.dns.message import PARSE_ERRORS, Message
from argosy.deploy.linux import netns
from argosy.deploy.network.outbound.firewall import GUARD_IP
from argosy.deploy.spec.layout import DNS_PORT

TIMEOUT_S: Final = 10.0
MAX_PENDING_QUERIES: Final = 256
MAX_MESSAGE_BYTES: Final = 65_535

OnAnswer = Callable[[Sequence[str], Sequence[str]], Awaitable[None]]
"""Takes the name in a question followed by those that its CNAMEs lead to, and their IPv4 addresses."""


class DnsRelay:
    """Serves DNS over UDP and TCP on `GUARD_IP` in the network namespace at the path `namespace`."""

    def __init__(self, namespace: str, resolver: str, on_answer: OnAnswer) -> None:
        self._namespace, self._resolver, self._on_answer = namespace, resolver, on_answer
        self._slots = asyncio.Semaphore(MAX_PENDING_QUERIES)

    @contextlib.asynccontextmanager
    async def serve(self) -> AsyncIterator[None]:
        """Relay queries during the block. Raises OSError."""
        listener = netns.open_listener(self._namespace, GUARD_IP, DNS_PORT)
        with (
            contextlib.closing(await asyncio.start_server(self._serve_connection, sock=listener)),
            netns.open_listener(self._namespace, GUARD_IP, DNS_PORT, "UDP") as datagrams,
        ):
            receiving = background.spawn(self._serve_datagrams(datagrams), "DNS relay")
            try:
                yield
            finally:
                await background.cancel_and_wait(receiving)

    async def _serve_datagrams(self, sock: socket.socket) -> None:
        loop = asyncio.get_running_loop()

        async def relay(query: bytes, client: tuple[str, int]) -> None:
            with contextlib.suppress(OSError):  # The client repeats its query.
                async with asyncio.timeout(TIMEOUT_S):
                    with await self._connect(socket.SOCK_DGRAM) as upstream:
                        await loop.sock_sendall(upstream, query)
                        response = await loop.sock_recv(upstream, MAX_MESSAGE_BYTES)
                await self._report(response)
                sock.sendto(response, client)

        async with asyncio.TaskGroup() as group:
            while True:
                query, client = await loop.sock_recvfrom(sock, MAX_MESSAGE_BYTES)
                await self._slots.acquire()
                group.create_task(relay(query, client)).add_done_callback(lambda _: self._slots.release())

    async def _serve_connection(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.closing(writer), contextlib.suppress(OSError, EOFError):
            if self._slots.locked():
                return
            async with self._slots, asyncio.timeout(TIMEOUT_S):
                responses, upstream = await asyncio.open_connection(sock=await self._connect(socket.SOCK_STREAM))
                with contextlib.closing(upstream):
                    while True:
                        upstream.write(await _read_framed(reader))
                        response = await _read_framed(responses)
                        await self._report(response[2:])
                        writer.write(response)
                        await writer.drain()

    async def _connect(self, kind: socket.SocketKind) -> socket.socket:
        with contextlib.ExitStack() as on_failure:
            sock = netns.run_in_namespace(self._namespace, functools.partial(socket.socket, socket.AF_INET, kind))
            on_failure.enter_context(sock).setblocking(False)
            await asyncio.get_running_loop().sock_connect(sock, (self._resolver, DNS_PORT))
            on_failure.pop_all()
            return sock

    async def _report(self, response: bytes) -> None:
        try:
            message = Message.parse(response)
            names = [message.questions[0].name, *(each.name for each in message.answer)]
            addresses = [
                socket.inet_ntop(socket.AF_INET, each.data)
                for each in message.answer
                if each.type == RdataType.A and isinstance(each.data, bytes)
            ]
        except PARSE_ERRORS:
            return
        if addresses:
            await self._on_answer([Name(each).to_text(omit_final_dot=True).lower() for each in names], addresses)


async def _read_framed(reader: asyncio.StreamReader) -> bytes:
    """Return a message with the two bytes of its length."""
    size = await reader.readexactly(2)
    return size + await reader.readexactly(int.from_bytes(size))
