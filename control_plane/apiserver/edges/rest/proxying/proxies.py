"""Serves the `proxy` subresource of pods, Services and nodes by forwarding requests to them.

Links and redirects in responses are rewritten to lead back through the proxy. Upstream: apimachinery
`pkg/util/proxy`.
"""

from __future__ import annotations

import asyncio
import socket
import zlib
from collections.abc import AsyncIterator
from typing import Final

from aiohttp import web
from multidict import CIMultiDict

from argosy.control_plane.apiserver.assembly import Parts
from argosy.control_plane.apiserver.edges.rest import bodies
from argosy.control_plane.apiserver.edges.rest.proxying import forwarding
from argosy.control_plane.apiserver.edges.rest.proxying.links import Links, rewrite
from argosy.control_plane.apiserver.edges.rest.proxying.locations import Location, Locations, is_proxyable
from argosy.control_plane.apiserver.edges.streaming import connect_admission
from argosy.control_plane.apiserver.edges.streaming.dial import Dialer
from argosy.control_plane.apiserver.edges.streaming.routes import upgrade_of
from argosy.control_plane.apiserver.state.api_paths import ApiPath
from argosy.control_plane.apiserver.state.request import Request
from argosy.control_plane.apiserver.state.service_endpoints import ServiceEndpoints
from argosy.objects import errors
from argosy.streaming import http1
from argosy.streaming.http1 import DialFailure, HttpFailure, Target
from argosy.wire.http import trusting_context

MAX_PAGE_BYTES: Final = 4 << 20
"""Pages above this size are forwarded without rewriting their links."""
PACKINGS: Final = {"gzip": 31, "deflate": -15}
"""The content encodings that can be decompressed to rewrite links, each with its zlib `wbits` value."""
CROSS_ORIGIN: Final = tuple(
    f"access-control-allow-{name}" for name in ("credentials", "headers", "methods", "origin")
)
"""CORS headers that are removed from responses, since a browser would apply them to the API server's origin."""
REPEATABLE: Final = ("GET", "HEAD", "OPTIONS")


class Proxies:
    def __init__(self, parts: Parts, dialer: Dialer) -> None:
        rng = parts.pipeline.context.host.rng
        self._pipeline = parts.pipeline
        self._http = parts.http
        self._locations = Locations(parts.resources, ServiceEndpoints(parts.resources, rng), rng)
        self._dialer = dialer
        self._trusting = trusting_context()

    async def handle(self, http: web.BaseRequest, path: ApiPath, request: Request) -> web.StreamResponse:
        """Run admission, then proxy the request. Raises ApiError if it is denied or the backend is unreachable."""
        prefix, tail = _split_path(http.rel_url.raw_path, path)
        await connect_admission.admit_proxy(self._pipeline, request, tail)
        await self._pipeline.context.feeder.consistent()
        location = self._locations.find(path.resource, path.namespace, path.name)
        target = await self._target(location)
        query = f"?{http.rel_url.raw_query_string}" if http.rel_url.raw_query_string else ""
        upgrade = upgrade_of(http)
        if not tail and not upgrade and http.method in ("GET", "HEAD"):
            # A page's relative links work only if its URL ends in a slash.
            return web.Response(status=301, headers={"Location": f"{prefix}/{query}"})
        answer = await self._ask(http, target, (tail or "/") + query, prefix + tail)
        try:
            if answer.status == 101:
                return await forwarding.join(http, answer)
            if upgrade and answer.status < 400:
                raise errors.status_error(500, "", f"invalid upgrade response: status code {answer.status}")
            links = Links(prefix, location.authority, http.headers.get("Host", ""))
            return await _pass_back(http, answer, links)
        finally:
            answer.close()

    async def _target(self, location: Location) -> Target:
        """Resolve a location to a dial target. Raises ApiError 400 if its address must not be proxied to."""
        host = await _resolve(location.host)
        if location.node is not None:
            return self._dialer.target(location.node, host, location.port)
        return Target(host, location.port, self._trusting if location.scheme == "https" else None)

    async def _ask(self, http: web.BaseRequest, target: Target, path: str, uri: str) -> http1.Response:
        headers = [
            (name, value) for name, value in forwarding.request_headers(http) if name.lower() != "x-forwarded-uri"
        ]
        headers += [("Host", http.headers.get("Host", "")), ("X-Forwarded-Uri", uri)]
        body: http1.Body = b""
        if not upgrade_of(http) and (http.can_read_body or http.method not in REPEATABLE):
            # Stream even an empty body: only repeatable requests may use a pooled connection, which could be closed.
            await bodies.expect(http)
            body = http.content.iter_any()
            if http.content_length is None and http.can_read_body:
                headers.append(("Transfer-Encoding", "chunked"))
                body = http1.encode_chunks(body)
            else:
                headers.append(("Content-Length", str(http.content_length or 0)))
        try:
            return await self._http.open(target, http.method, path, headers, body, head_timeout_s=None)
        except HttpFailure as error:
            if upgrade_of(http):
                what = "error dialing backend" if isinstance(error, DialFailure) else "error sending request"
                raise errors.status_error(500, "", f"{what}: {error}") from None
            raise errors.unavailable(f"error trying to reach service: {error}") from None


def _split_path(raw_path: str, path: ApiPath) -> tuple[str, str]:
    """Split a raw path into the part up to `proxy` and the rest, which keeps its leading slash."""
    count = 7 if path.namespace else 5
    parts = raw_path.lstrip("/").split("/", count)
    return "/" + "/".join(parts[:count]), "/" + parts[count] if len(parts) > count else ""


async def _resolve(host: str) -> str:
    """Return the IP to dial for `host`. Raises ApiError 400 if the lookup fails or any address is not allowed."""
    if is_proxyable(host):
        return host
    try:
        found = await asyncio.get_running_loop().getaddrinfo(host, None, type=socket.SOCK_STREAM) if host else []
    except OSError as error:
        raise errors.bad_request(f"lookup {host}: {error.strerror}") from None
    addresses = [str(item[4][0]) for item in found]
    if not addresses or not all(map(is_proxyable, addresses)):
        raise errors.bad_request("address not allowed")
    return addresses[0]


async def _pass_back(http: web.BaseRequest, answer: http1.Response, links: Links) -> web.StreamResponse:
    headers = forwarding.answer_headers(answer)
    for name in CROSS_ORIGIN:
        headers.popall(name, None)
    body = answer.body()
    if "location" in headers:
        headers["location"] = links.rewritten(headers["location"])
    elif headers.get("content-type", "").partition(";")[0].strip() == "text/html" and http.method != "HEAD":
        try:
            body = await _page(body, headers, links)
        except HttpFailure as error:
            raise errors.unavailable(f"error trying to reach service: {error}") from None
    return await forwarding.pass_back(http, answer, headers, body)


async def _page(body: AsyncIterator[bytes], headers: CIMultiDict[str], links: Links) -> AsyncIterator[bytes]:
    """Return an HTML body with its links rewritten, and update `headers` to match.

    A page that is too large or cannot be decompressed is returned unchanged. Raises HttpFailure if reading fails.
    """
    read = bytearray()
    async for chunk in body:
        read += chunk
        if len(read) > MAX_PAGE_BYTES:
            break
    page = _unpack(bytes(read), headers.get("content-encoding", ""))
    if page is None:
        return _chain(bytes(read), body)
    headers.popall("content-length", None)
    headers.popall("content-encoding", None)
    text = page.decode("utf-8", "surrogateescape")
    # A page can be large, so rewrite it off the event loop.
    html = await asyncio.to_thread(lambda: "".join(rewrite(text, links.rewritten)))
    return _chain(html.encode("utf-8", "surrogateescape"))


def _unpack(data: bytes, encoding: str) -> bytes | None:
    """Decompress a page. Return None if it is too large, corrupt or in an unsupported encoding."""
    if encoding in PACKINGS:
        unpacker = zlib.decompressobj(PACKINGS[encoding])
        try:
            data = unpacker.decompress(data, MAX_PAGE_BYTES + 1)
        except zlib.error:
            return None
        encoding = "" if unpacker.eof else encoding
    return data if not encoding and len(data) <= MAX_PAGE_BYTES else None


async def _chain(first: bytes, rest: AsyncIterator[bytes] | None = None) -> AsyncIterator[bytes]:
    yield first
    if rest is not None:
        async for chunk in rest:
            yield chunk
