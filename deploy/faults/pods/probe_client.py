"""Sends a traffic probe's request, on a new or a kept connection, and notes the addresses that it went to.

It retries what `persistConn.shouldRetryRequest` in Go's net/http/transport.go retries: a replayable request whose
reused connection closed before the first byte of a response. It does not use the pool of `argosy._wire.http_pool`,
because it has to know which connection each request took, also when that could not be opened.
"""

import asyncio
import base64
import contextlib
import select
import ssl
import zlib
from collections import deque
from dataclasses import dataclass, field
from typing import Final, Protocol
from urllib.parse import SplitResult, unquote_to_bytes, urljoin, urlsplit

from argosy._diagnosis.traffic.samples import Outcome, is_redirect
from argosy._wire import http
from argosy._wire.streaming import http1
from argosy.deploy.faults.pods.probe_request import KEY, ProbeRequest
from argosy.deploy.faults.pods.probe_route import Route
from argosy.deploy.faults.pods.probe_sockets import ProbeSockets

KEPT_CONNECTIONS: Final = 4
"""How many connections take turns. One alone would stay with a single pod of a Service."""
MAX_IDLE_CONNECTIONS: Final = 16
MAX_RESPONSE_BYTES: Final = http.MAX_BODY_BYTES
MAX_KEPT_CHARS: Final = 200
"""How much of a response's header a sample keeps."""


@dataclass
class Progress:
    """What is known about a request so far. It is filled in step by step, because a timeout may end it anywhere."""

    request_id: str = ""
    """The ID under which the ingress add-on logs the pods that it tried, if the request goes through it."""
    key: str = ""
    """What stands for `{key}` in it."""
    is_logged: bool = True
    """Whether the ingress add-on can have logged it by its end."""
    status: int = 0
    content_type: str = ""
    location: str = ""
    lacks_text: bool = False
    repeats_text: bool = False
    checksum: int = 0
    """The CRC-32 of the response's body, if the request has a key."""
    close_code: int = 0
    watched_s: float = 0.0
    """How long a new stream was watched after its response, which is no part of its latency."""
    reused: bool = False
    addresses: list[str] = field(default_factory=list)
    """The addresses of the pods that it was sent to, in order. One that is unknown is empty."""


class Failed(Exception):
    """A request has failed in a way that its protocol defines."""

    def __init__(self, outcome: Outcome, text: str) -> None:
        super().__init__(text)
        self.outcome = outcome


class ProtocolClient(Protocol):
    """Sends the request of one protocol again and again, in the event loop of the probe's source."""

    async def prepare(self) -> None:
        """Get ready for the first request. Raises FaultError."""

    async def send(self, progress: Progress, *, keep: bool) -> None:
        """Make one request. With `keep`, reuse connections. Raises Failed or OSError."""

    def close_idle(self) -> None:
        """Close the connections that no request is using, because the source has changed."""

    def close(self) -> None:
        """Release everything, after the last request."""


class ProbeClient:
    """Sends one request again and again."""

    def __init__(self, request: ProbeRequest, route: Route, sockets: ProbeSockets) -> None:
        self._request, self._route, self._sockets = request, route, sockets
        self._tls = http.insecure_tls_context() if route.url.scheme == "https" else None
        if route.url.scheme != "tcp":
            self._build_path("")  # An invalid one is rejected at once.
        self._idle: deque[tuple[http1.Connection, str]] = deque()
        self._busy = 0

    async def prepare(self) -> None:
        """Do nothing, because HTTP needs no preparation."""

    async def send(self, progress: Progress, *, keep: bool) -> None:
        """Make one request, and read its response. With `keep`, reuse connections. Raises OSError."""
        if self._route.url.scheme == "tcp":
            (await self._connect(progress)).writer.close()
            return None
        kept = self._take_idle() if keep else None
        self._busy += keep
        try:
            if kept is not None:
                progress.reused = True
                progress.addresses.append(kept[1])
                try:
                    return await self._exchange(kept[0], progress, keep)
                except http1.NoResponse:
                    if not self._request.is_replayable:
                        raise
            await self._exchange(await self._connect(progress), progress, keep)
        finally:
            self._busy -= keep

    def close_idle(self) -> None:
        """Close the connections that no request is using."""
        while self._idle:
            self._idle.pop()[0].writer.transport.abort()

    close = close_idle

    def _build_path(self, key: str) -> str:
        return http.parse_url(self._route.url.geturl().replace(KEY, key)).path

    def _take_idle(self) -> tuple[http1.Connection, str] | None:
        if len(self._idle) + self._busy < KEPT_CONNECTIONS:
            return None
        while self._idle:
            connection, address = self._idle.popleft()
            if _is_open(connection):
                return connection, address
            connection.writer.transport.abort()
        return None

    async def _connect(self, progress: Progress) -> http1.Connection:
        return await connect(self._route, self._sockets, progress, self._tls)

    async def _exchange(self, connection: http1.Connection, progress: Progress, keep: bool) -> None:
        request, address = self._request.with_key(progress.key), progress.addresses[-1]
        headers = [*list_headers(request, self._route.url), *([] if keep else [("Connection", "close")])]
        if progress.request_id:
            headers.append(("X-Request-ID", progress.request_id))
        target = http1.Target(self._route.address, self._route.port)
        response = await http1.send_request(
            connection,
            http1.encode_request_headers(
                target, request.method, self._build_path(progress.key), headers, request.body
            ),
            request.body,
            (lambda done: self._keep(done, address)) if keep else None,
            bodyless=request.method == "HEAD",
            header_timeout_s=None,
        )
        with contextlib.closing(response):
            progress.status = response.status
            progress.content_type = read_media_type(response.header("content-type"))
            if is_redirect(response.status):
                progress.location = self._resolve(response.header("location"))[:MAX_KEPT_CHARS]
            counts = await _search_body(response, request.contains, progress)
            progress.lacks_text = not all(counts.values())
            progress.repeats_text = any(counts[each] > 1 for each in request.once)

    def _resolve(self, location: str) -> str:
        """Return the URL that a redirect names, without the parts that may hold credentials, or "" if it has none."""
        base = self._route.url._replace(netloc=self._request.header("host") or self._route.url.netloc)
        try:
            url = urlsplit(urljoin(base.geturl(), location))
        except ValueError:
            return ""
        return f"{url.scheme}://{_read_host(url)}{url.path.partition(';')[0]}" if location else ""

    def _keep(self, connection: http1.Connection, address: str) -> None:
        self._idle.append((connection, address))
        if len(self._idle) > MAX_IDLE_CONNECTIONS:
            self._idle.popleft()[0].writer.transport.abort()


async def connect(
    route: Route, sockets: ProbeSockets, progress: Progress, tls: ssl.SSLContext | None
) -> http1.Connection:
    """Open a connection, and add its pod's address to `progress` even if that fails. Raises OSError."""
    loop = asyncio.get_running_loop()
    link = sockets.create()
    try:
        link.setblocking(False)
        try:
            await loop.sock_connect(link, (route.address, route.port))
        finally:
            progress.addresses.append(sockets.find_pod_address(link.getsockname()[1]))
        reader, writer = await asyncio.open_connection(
            sock=link,
            ssl=tls,
            server_hostname=route.url.hostname if tls else None,
            limit=http1.MAX_HEADER_BYTES,
        )
    except BaseException:
        link.close()
        raise
    return http1.Connection(reader, writer, loop.time())


def list_headers(request: ProbeRequest, url: SplitResult) -> list[tuple[str, str]]:
    """Return a request's own headers, and the usual ones that it lacks."""
    defaults = {"Host": _read_host(url), "User-Agent": "argosy-probe", "Accept": "*/*"}
    if url.username is not None:
        credentials = unquote_to_bytes(f"{url.username}:{url.password or ''}")
        defaults["Authorization"] = f"Basic {base64.b64encode(credentials).decode()}"
    if request.body:
        is_json = request.body.lstrip()[:1] in (b"{", b"[")
        defaults["Content-Type"] = "application/json" if is_json else "application/x-www-form-urlencoded"
    given = {name.lower() for name, _ in request.headers}
    return [*(item for item in defaults.items() if item[0].lower() not in given), *request.headers]


def read_media_type(header: str) -> str:
    """Return the value of a Content-Type header in lowercase and without parameters."""
    return header.partition(";")[0].strip().lower()[:MAX_KEPT_CHARS]


def _read_host(url: SplitResult) -> str:
    return url.netloc.rpartition("@")[2]


async def _search_body(response: http1.Response, texts: tuple[bytes, ...], progress: Progress) -> dict[bytes, int]:
    """Read a response's body, and count each of some texts in it, at least up to two."""
    counts, rests = dict.fromkeys(texts, 0), dict.fromkeys(texts, b"")
    size = 0
    async for chunk in response.body():
        if progress.key:
            progress.checksum = zlib.crc32(chunk, progress.checksum)
        for text in (each for each, count in counts.items() if count < 2):
            *before, rest = (rests[text] + chunk).split(text, 2)
            counts[text] += len(before)
            rests[text] = rest[-len(text) :]  # A text may span chunks.
        if (size := size + len(chunk)) >= MAX_RESPONSE_BYTES:
            break
    return counts


def _is_open(connection: http1.Connection) -> bool:
    """Return whether the server has neither closed an idle connection nor written to it."""
    if connection.writer.is_closing() or connection.reader.at_eof() or connection.has_unread_bytes:
        return False
    # A probe that is short of CPU time has not yet read a close that any other client would have seen.
    poll = select.poll()
    poll.register(connection.writer.get_extra_info("socket").fileno(), select.POLLIN)
    return not poll.poll(0)
