"""Reverse-proxy helpers that filter headers, stream responses back and relay upgraded connections.

Used for aggregated APIs (`aggregated_requests.py`) and the proxy subresources (`proxies.py`). Upstream: Go's
`httputil.ReverseProxy` and apimachinery `pkg/util/proxy/upgradeaware.go`.
"""

from __future__ import annotations

from collections.abc import AsyncIterator
from typing import Final

from aiohttp import web
from multidict import CIMultiDict

from argosy.control_plane.apiserver.edges.streaming.audited import identifying_headers, starts
from argosy.control_plane.apiserver.edges.streaming.routes import Handover, upgrade_of
from argosy.streaming import http1
from argosy.streaming.http1 import HttpFailure
from argosy.streaming.pipe import relay, take_over

HOP_BY_HOP: Final = frozenset(
    (
        *("connection", "keep-alive", "proxy-connection", "proxy-authenticate", "proxy-authorization"),
        *("te", "trailer", "transfer-encoding", "upgrade"),
    )
)
OURS: Final = frozenset(("host", "content-length", "authorization", "expect", "x-forwarded-for"))
"""Request headers that are not forwarded, because the proxy sets them or the backend must not see them."""
DROPPED_PREFIXES: Final = ("x-remote-", "impersonate-")


def request_headers(http: web.BaseRequest) -> list[tuple[str, str]]:
    """Return the headers to forward: the client's, without hop-by-hop headers and those that carry its identity."""
    named = {part.strip().lower() for part in http.headers.get("Connection", "").split(",")}
    upgrade = upgrade_of(http)
    headers = [
        (name, value)
        for name, value in http.headers.items()
        if not (lower := name.lower()).startswith(DROPPED_PREFIXES)
        and lower not in OURS
        and lower not in HOP_BY_HOP
        and lower not in named
    ]
    if upgrade:
        headers += [("Connection", "Upgrade"), ("Upgrade", http.headers["Upgrade"])]
    if http.remote:
        headers.append(("X-Forwarded-For", ", ".join((*http.headers.getall("X-Forwarded-For", []), http.remote))))
    return headers


def answer_headers(answer: http1.Response) -> CIMultiDict[str]:
    headers: CIMultiDict[str] = CIMultiDict()
    for name, value in answer.headers:
        if name not in HOP_BY_HOP:
            headers.add(name, value)
    return headers


async def pass_back(
    http: web.BaseRequest, answer: http1.Response, headers: CIMultiDict[str], body: AsyncIterator[bytes]
) -> web.StreamResponse:
    """Stream the backend's response to the client."""
    for name, value in identifying_headers(http).items():
        headers.setdefault(name, value)
    response = web.StreamResponse(status=answer.status, headers=headers)
    if "content-length" not in headers and http.version >= (1, 1):
        response.enable_chunked_encoding()
    await response.prepare(http)
    starts(http, answer.status)
    try:
        async for chunk in body:
            await response.write(chunk)
        await response.write_eof()
    except HttpFailure:
        # Abort, so that the client can tell that the body is truncated.
        if http.transport is not None:
            http.transport.abort()
    except ConnectionError:
        pass
    return response


async def join(http: web.BaseRequest, answer: http1.Response) -> web.StreamResponse:
    """Forward a 101 response, then relay bytes between the client's connection and the backend's."""
    transport = http.transport
    if transport is None:
        raise ConnectionResetError("the client disconnected")
    client = take_over(transport, http.protocol)
    try:
        kept = [(name, value) for name, value in answer.headers if name != "keep-alive"]
        lines = [b"HTTP/1.1 101 Switching Protocols", *(f"{name}: {value}".encode() for name, value in kept)]
        await client.write(b"\r\n".join(lines) + b"\r\n\r\n")
        starts(http, 101)
        await relay(client, answer.pipe())
    finally:
        client.close()
    return Handover()
