"""Holds a traffic probe's WebSockets or endless responses open with aiohttp, and opens new ones.

A server may close a connection at any time, and the probe then opens another, as a browser's code would. But a
new connection must stay open for a moment or deliver something, and one that stays open must keep showing the signs
of life that the first one showed.
"""

import asyncio
import contextlib
import enum
import itertools
import socket
from collections.abc import AsyncIterator, Callable, Collection, Sequence
from http import HTTPStatus
from typing import Any, Final

import aiohttp

from argosy._base.ip_families import join_host_port
from argosy._base.tasks import background
from argosy._diagnosis.traffic.samples import Outcome
from argosy.deploy.faults.pods.probe_client import KEPT_CONNECTIONS, Failed, Progress, list_headers, read_media_type
from argosy.deploy.faults.pods.probe_request import KEY, WEBSOCKET, ProbeRequest
from argosy.deploy.faults.pods.probe_route import Route
from argosy.deploy.faults.pods.probe_sockets import ProbeSockets

LEARNING_S: Final = 6.0
GREETING_S: Final = 1.0
"""What a server sends so soon after a connection was opened, it may never send again."""
MAX_OPENINGS: Final = 3
"""How many connections in a row may be closed before they have shown a sign of life."""
STAY_S: Final = 1.0
"""How long a new connection is watched. A handler that crashes or wants a token closes it sooner."""
MIN_STAYED: Final = 5
"""After so many new connections have stayed open, and none has ended by itself, all are expected to stay open."""
_ORDERLY_CLOSE_CODES: Final = (0, 1000, 1001, 1005, 1012)
"""None, normal closure, going away, no status and service restart."""

_CLOSING: Final = aiohttp.ClientWSTimeout(ws_close=1.0)


class Sign(enum.Enum):
    """How a connection shows that it works."""

    MESSAGE = enum.auto()
    PONG = enum.auto()


def are_steady(times_s: Sequence[float], timeout_s: float) -> bool:
    """Return whether messages that came so long after the opening promise another within any timeout."""
    later = [each for each in times_s if each > GREETING_S]
    gaps_s = (end_s - start_s for start_s, end_s in itertools.pairwise([GREETING_S, *later, LEARNING_S]))
    return len(later) >= 2 and max(gaps_s) <= min(timeout_s, LEARNING_S + GREETING_S) / 3


class _Stream:
    """One connection, and what has arrived on it."""

    def __init__(self, texts: Collection[bytes]) -> None:
        self.address = ""
        self.status = 0
        self.content_type = ""
        self.close_code = 0
        self.counts = dict.fromkeys(Sign, 0)
        self.missing = list(texts)
        """The texts of `--contains` that have not arrived yet."""
        self.is_open = False
        self.is_abandoned = False
        """Whether the probe has closed it, after another request on it timed out."""
        self.reading: asyncio.Task[None] | None = None
        self.websocket: aiohttp.ClientWebSocketResponse | None = None
        self._window = b""
        self._changed = asyncio.Event()

    def note(self, sign: Sign, data: bytes = b"") -> None:
        self.counts[sign] += 1
        if self.missing:
            self._window = self._window[-max(map(len, self.missing)) :] + data  # A text may span chunks.
            self.missing = [each for each in self.missing if each not in self._window]
        self.announce()

    def describe_to(self, progress: Progress) -> None:
        progress.status, progress.content_type = self.status, self.content_type
        progress.close_code = self.close_code

    @property
    def has_served(self) -> bool:
        """Whether it delivered something before an orderly end. An HTML page that ends is no stream."""
        is_orderly = self.close_code in _ORDERLY_CLOSE_CODES
        return bool(self.counts[Sign.MESSAGE]) and is_orderly and self.content_type != "text/html"

    def describe_end(self) -> str:
        if self.websocket is None:
            end = " ".join(filter(None, ["HTTP", str(self.status), self.content_type, "ended"]))
        else:
            end = f"closed with code {self.close_code}" if self.close_code else "closed"
        return f"{end} without the text of --contains" if self.missing else f"{end} at once"

    def announce(self) -> None:
        self._changed.set()
        self._changed = asyncio.Event()

    async def wait_for(self, is_done: Callable[[], bool]) -> bool:
        """Wait for a condition, and return False if the connection closes first."""
        while not is_done() and self.reading is not None and not self.reading.done():
            await self._changed.wait()
        return is_done()

    async def await_signs(self, signs: Collection[Sign]) -> bool:
        before = dict(self.counts)
        if Sign.PONG in signs and self.websocket is not None:
            with contextlib.suppress(OSError):  # The reader notices that it is closed.
                await self.websocket.ping()
        return await self.wait_for(lambda: all(self.counts[each] > before[each] for each in signs))

    def close(self) -> None:
        self.is_open = False
        if self.reading is not None:
            self.reading.cancel()


class StreamClient:
    """Takes turns with some held connections, and opens new ones."""

    def __init__(self, request: ProbeRequest, route: Route, sockets: ProbeSockets, timeout_s: float) -> None:
        self._request, self._route, self._sockets, self._timeout_s = request, route, sockets, timeout_s
        self._held: dict[int, _Stream] = {}
        self._turns = itertools.cycle([(number, asyncio.Lock()) for number in range(KEPT_CONNECTIONS)])
        self._signs: set[Sign] = set()
        self._learning: asyncio.Task[None] | None = None
        self._stayed = 0
        self._may_end = False
        """Whether it is usual for a new connection to end once it has delivered something."""

    async def prepare(self) -> None:
        """Do nothing, because the first connection shows what to expect."""

    async def send(self, progress: Progress, *, keep: bool) -> None:
        """Prove that a new connection works, or with `keep` a held one. Raises Failed or OSError."""
        if keep and await self._check_held(progress):
            return
        for _ in range(MAX_OPENINGS):
            with contextlib.closing(await self._open(progress, progress.request_id)) as stream:
                stream.describe_to(progress)
                works = await self._watch_new(stream, progress)
                stream.describe_to(progress)
            if works:
                return
        raise Failed(Outcome.UNEXPECTED, stream.describe_end())

    def close_idle(self) -> None:
        """Close the held connections."""
        while self._held:
            self._held.popitem()[1].close()

    def close(self) -> None:
        """Release everything."""
        self.close_idle()
        if self._learning is not None:
            self._learning.cancel()

    async def _watch_new(self, stream: _Stream, progress: Progress) -> bool:
        """Return whether a new connection works."""
        if self._request.contains:
            return await stream.wait_for(lambda: not stream.missing)
        stay_s = min(STAY_S, self._timeout_s / (MAX_OPENINGS + 1))
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(stay_s):
                await stream.wait_for(lambda: not stream.is_open)
        if stream.is_open:
            self._stayed += 1
            progress.watched_s = stay_s
            return True
        self._may_end |= stream.has_served and self._stayed < MIN_STAYED
        return stream.has_served and self._may_end

    async def _check_held(self, progress: Progress) -> bool:
        """Wait for a held connection's signs of life. Return False if none can be expected, which proves nothing."""
        number, lock = next(self._turns)
        progress.is_logged = False  # The ingress logs a connection only at its end.
        closed = 0
        while closed < MAX_OPENINGS:
            async with lock:
                stream = self._held.get(number)
                progress.reused = stream is not None and stream.is_open
                if stream is None or not stream.is_open:
                    stream = self._held[number] = await self._open(progress, "")
            progress.addresses = [stream.address]
            self._learning = self._learning or background.spawn(self._learn(stream), "stream's signs of life")
            if not self._signs:
                progress.reused, progress.is_logged = False, True
                return False
            try:
                if await stream.await_signs(self._signs):
                    progress.status, progress.content_type = stream.status, stream.content_type
                    return True
            except asyncio.CancelledError:  # It has timed out, and a client would give up on it now.
                stream.is_abandoned = True
                stream.close()
                raise
            closed += not stream.is_abandoned
        raise Failed(Outcome.BROKEN, "closed again and again")

    async def _learn(self, stream: _Stream) -> None:
        now_s = asyncio.get_running_loop().time
        opened_s, times_s = now_s(), list[float]()
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(LEARNING_S):
                if stream.websocket is not None:
                    with contextlib.suppress(OSError):
                        await stream.websocket.ping()
                while await stream.await_signs([Sign.MESSAGE]):
                    times_s.append(now_s() - opened_s)
                    await asyncio.sleep(0.1)
        self._signs = {Sign.PONG} if stream.counts[Sign.PONG] else set()
        if stream.is_open and are_steady(times_s, self._timeout_s):
            self._signs.add(Sign.MESSAGE)

    async def _open(self, progress: Progress, request_id: str) -> _Stream:
        request = self._request.with_key(progress.key)
        stream, ports = _Stream(request.contains), list[int]()

        def create_socket(_: object) -> socket.socket:
            link = self._sockets.create(must_bind=True)  # The port tells which pod has refused the connection.
            ports.append(link.getsockname()[1])
            return link

        connector = aiohttp.TCPConnector(ssl=False, socket_factory=create_socket)
        session = aiohttp.ClientSession(connector=connector, timeout=aiohttp.ClientTimeout())
        try:
            messages = await self._begin(session, request, progress.key, request_id, stream)
        except BaseException as error:
            await session.close()
            if isinstance(error, aiohttp.ClientError):
                raise _translate_error(error) from None
            raise
        finally:
            progress.addresses = [self._sockets.find_pod_address(each) for each in ports[-1:]]
        stream.address, stream.is_open = progress.addresses[0], True
        stream.reading = background.spawn(_read(session, messages, stream), "stream")
        stream.reading.add_done_callback(lambda _: stream.announce())
        try:
            await asyncio.sleep(0)  # A task that is cancelled before it has begun would not close the session.
        except asyncio.CancelledError:
            stream.close()
            raise
        return stream

    async def _begin(
        self, session: aiohttp.ClientSession, request: ProbeRequest, key: str, request_id: str, stream: _Stream
    ) -> AsyncIterator[tuple[Sign, bytes]]:
        route = self._route
        url = route.url._replace(netloc=join_host_port(route.address, route.port)).geturl().replace(KEY, key)
        headers = list_headers(request, route.url) + ([("X-Request-ID", request_id)] if request_id else [])
        options: dict[str, Any] = {"server_hostname": route.url.hostname} if route.url.scheme == "https" else {}
        if request.method == WEBSOCKET:
            stream.websocket = await session.ws_connect(
                url, headers=headers, autoping=False, timeout=_CLOSING, **options
            )
            stream.status = HTTPStatus.SWITCHING_PROTOCOLS.value
            if request.body:
                with contextlib.suppress(OSError):  # The reader learns why it is closed.
                    await stream.websocket.send_str(request.body.decode(errors="replace"))
            return _read_frames(stream.websocket)
        if not request.header("accept"):
            headers = [*(each for each in headers if each[0] != "Accept"), ("Accept", "text/event-stream, */*")]
        method, body = ("POST", request.body) if request.body else ("GET", None)
        response = await session.request(method, url, headers=headers, data=body, allow_redirects=False, **options)
        if response.status >= 300:
            raise _describe_status(response.status)
        stream.status, stream.content_type = (
            response.status,
            read_media_type(response.headers.get("Content-Type", "")),
        )
        return _read_chunks(response)


async def _read_chunks(response: aiohttp.ClientResponse) -> AsyncIterator[tuple[Sign, bytes]]:
    async with response:
        async for chunk in response.content.iter_any():
            yield Sign.MESSAGE, chunk


async def _read_frames(websocket: aiohttp.ClientWebSocketResponse) -> AsyncIterator[tuple[Sign, bytes]]:
    async for frame in websocket:
        match frame.type:
            case aiohttp.WSMsgType.PING:
                await websocket.pong(frame.data)
            case aiohttp.WSMsgType.PONG:
                yield Sign.PONG, b""
            case aiohttp.WSMsgType.TEXT:
                yield Sign.MESSAGE, frame.data.encode()
            case aiohttp.WSMsgType.BINARY:
                yield Sign.MESSAGE, frame.data
            case _:
                return


async def _read(session: aiohttp.ClientSession, messages: AsyncIterator[tuple[Sign, bytes]], stream: _Stream) -> None:
    try:
        with contextlib.suppress(aiohttp.ClientError, OSError):
            async for sign, data in messages:
                stream.note(sign, data)
    finally:
        stream.is_open = False
        if stream.websocket is not None:
            stream.close_code = int(stream.websocket.close_code or 0)
        async with session:
            if stream.websocket is not None:
                await stream.websocket.close()


def _describe_status(status: int) -> Failed:
    return Failed(Outcome.of_status(status) if status >= 400 else Outcome.UNEXPECTED, f"HTTP {status}")


def _translate_error(error: aiohttp.ClientError) -> Exception:
    if isinstance(error, aiohttp.WSServerHandshakeError):
        return _describe_status(error.status)
    if isinstance(error, aiohttp.ClientConnectorError):
        return error.os_error
    return Failed(Outcome.BROKEN, "connection closed without a response")
