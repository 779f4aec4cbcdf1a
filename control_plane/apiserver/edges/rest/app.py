"""The HTTPS server of the REST API.

Every request, over HTTP/1.1 or HTTP/2, goes through `Rest._respond`, which authenticates, audits and dispatches it. A
failure reaches the client as a Status, never as a traceback.
"""

from __future__ import annotations

import asyncio
import contextlib
import socket
import ssl
from collections.abc import AsyncIterator, Awaitable, Callable
from typing import Final

from aiohttp import web

from argosy import logs
from argosy.base import syscalls
from argosy.control_plane.apiserver.access.audit.record import Record
from argosy.control_plane.apiserver.access.auth import impersonation, x509
from argosy.control_plane.apiserver.access.auth.attributes import Action
from argosy.control_plane.apiserver.assembly import Parts
from argosy.control_plane.apiserver.edges.rest import (
    auditing,
    backpressure,
    connections,
    http2,
    rendering,
    requests,
    responses,
    watches,
)
from argosy.control_plane.apiserver.edges.rest.authorities import name_authorities
from argosy.control_plane.apiserver.edges.rest.non_resource_urls import NonResourceUrls
from argosy.control_plane.apiserver.edges.rest.proxying.aggregated_requests import Aggregated
from argosy.control_plane.apiserver.edges.rest.routes import Route, Routes
from argosy.control_plane.apiserver.edges.streaming.audited import FLOW, identifying_headers
from argosy.control_plane.apiserver.pipeline.pipeline import Result
from argosy.control_plane.apiserver.pipeline.subresources.dispatch import STREAMING
from argosy.control_plane.apiserver.state import api_paths
from argosy.control_plane.apiserver.state.request import ListAnswer, ObjectAnswer, Request, User, WatchAnswer
from argosy.host import Host
from argosy.objects import errors
from argosy.objects.errors import ApiError
from argosy.streaming.http1 import MAX_REQUEST_LINE_BYTES
from argosy.wire.server_tls import ServerContext

KEEPALIVE_S: Final = 75.0
SHUTDOWN_S: Final = 2.0
MAX_FIELD_BYTES: Final = 64 << 10
BACKLOG: Final = 1024
UNSENT_BYTES: Final = 256 << 10
"""The limit on unsent data in a connection's kernel buffer. Without it, one connection can hold megabytes."""
SERVED: Final = web.RequestKey("served", bool)
"""Set on a request that reached the pipeline, which counts it in the per-resource metrics."""
log = logs.get("apiserver.edges.rest.app")

Streamer = Callable[[web.BaseRequest, api_paths.ApiPath, User], Awaitable[web.StreamResponse]]


class Rest:
    def __init__(
        self, parts: Parts, host: Host, endpoints: NonResourceUrls, streamer: Streamer, aggregated: Aggregated
    ) -> None:
        self._pipeline = parts.pipeline
        self._authentication = parts.authentication
        self._impersonation = impersonation.Impersonation(parts.authorization)
        self._endpoints = endpoints
        self._streamer = streamer
        self._aggregated = aggregated
        self._metrics = parts.metrics
        self._custom = parts.custom
        self._routes = Routes(parts.resources)
        self._clock = host.clock
        self._rng = host.rng
        self._audit = auditing.Auditing(parts.auditor) if parts.auditor is not None else None
        self._one = connections.Server(
            self.handle,
            keepalive_timeout=KEEPALIVE_S,
            access_log=None,
            max_line_size=MAX_REQUEST_LINE_BYTES,
            max_field_size=MAX_FIELD_BYTES,
            handler_cancellation=True,
            # Like upstream, do not decompress request bodies: a compressed body could expand without limit.
            auto_decompress=False,
            lingering_time=0,
        )
        self._two = http2.Edge(self._respond)
        self._listening: list[asyncio.AbstractServer] = []

    async def listen(self, sockets: list[socket.socket], tls: ssl.SSLContext) -> None:
        """Start serving on sockets that are already bound."""
        loop = asyncio.get_running_loop()
        for item in sockets:
            # Accepted connections inherit this option from the listening socket.
            item.setsockopt(socket.IPPROTO_TCP, syscalls.TCP_NOTSENT_LOWAT, UNSENT_BYTES)
            server = await loop.create_server(
                lambda: http2.AlpnProtocol(self._one, self._two), sock=item, ssl=tls, backlog=BACKLOG
            )
            self._listening.append(server)
        self._two.watch_over()

    async def stop(self) -> None:
        for server in self._listening:
            server.close()
        self._one.pre_shutdown()
        await asyncio.gather(self._one.shutdown(SHUTDOWN_S), self._two.end(SHUTDOWN_S))

    async def handle(self, http: web.BaseRequest) -> web.StreamResponse:
        """Handle one HTTP/1.1 request."""
        assert isinstance(http.protocol, connections.Connection)
        http.protocol.asks()
        response = await self._respond(http)
        assert not isinstance(response, http2.Brief)
        if not http.content.is_eof():
            await connections.dismiss(http, response)
        return response

    async def _respond(self, http: web.BaseRequest) -> http2.Answer:
        started = self._clock.monotonic()
        response: http2.Answer | None = None
        auditing.identify(http, self._rng)
        record: Record | None = None
        try:
            user = self._user(http)
            seconds = self._clock.monotonic() - started
            self._pipeline.served.filters.observe(seconds, "authentication")
            if self._audit is not None and (record := self._audit.begin(http, user)) is not None:
                record.spends("authentication", seconds)
            user = self._acting(http, user, record)
            http[backpressure.USER] = user.name
            route = None if self._aggregated.remote(http.rel_url.raw_path) else self._routes.known(http)
            response = await (self._serve(http, route, user, record) if route else self._handle(http, user, record))
        except ApiError as failure:
            response = responses.error(http, failure)
            if record is not None:
                record.fails(failure)
        except asyncio.CancelledError:
            if record is not None:
                record.completes(0)
            raise
        except Exception as failure:
            if connections.is_gone(http):
                if record is not None:
                    record.completes(0)
                return connections.nothing()
            log.exception("request failed", method=http.method, path=http.path)
            response = responses.error(http, errors.internal(type(failure).__name__))
            if record is not None:
                record.panics(failure)
        finally:
            code = response.status if response is not None else 0
            self._metrics.request(http.method, code, self._clock.monotonic() - started, served=SERVED in http)
        if not isinstance(response, http2.Brief) and not response.prepared:
            response.headers.update(identifying_headers(http))
        if record is not None:
            record.completes(response.status)
        return response

    async def _handle(self, http: web.BaseRequest, user: User, record: Record | None) -> http2.Answer:
        limit_s = requests.time_limit_s(http)
        remote = self._aggregated.remote(http.rel_url.raw_path)
        if remote is not None:
            action = self._aggregated.action(http, user)
            if action.verb == "watch" or action.subresource in STREAMING:
                connections.lasts(http)
                return await self._aggregated.handle(http, remote, action)
            async with self._seat(http, action):
                return await self._aggregated.handle(http, remote, action)
        path = api_paths.parse(http.rel_url.raw_path)
        if path is None:
            return await self._answer_other_path(http, user, record)
        if path.subresource in STREAMING:
            connections.lasts(http)
            return await self._streamer(http, path, user)
        resources = self._pipeline.context.resources
        if path.group and resources.get(path.group, path.version, path.resource) is None:
            await self._custom.settle()
        try:
            request = requests.build(http, path, resources)
        except ApiError as failure:
            self._pipeline.authorization.check(requests.attempted_action(http, path, user), record)
            if failure.code == 404 and path.group and path.group not in resources.groups():
                return responses.text(http, "404 page not found\n", 404)
            raise
        return await self._serve(http, self._routes.learn(http, request, limit_s), user, record)

    async def _serve(self, http: web.BaseRequest, route: Route, user: User, record: Record | None) -> http2.Answer:
        """Serve a request for a resource that this API server serves itself, as opposed to an aggregated one."""
        request, wanted = route.request(http, user), route.wanted
        request.audit = record
        try:
            try:
                if route.limit_s is None or request.verb == "watch":
                    result = await self._pipeline.call(request)
                else:
                    result = await self._call_within(request, route.limit_s)
            finally:
                http[SERVED] = True
                if request.flow is not None:
                    http[FLOW] = request.flow
            if route.is_plain and isinstance(result, ObjectAnswer):
                if brief := rendering.brief(http, request, result, wanted.media):
                    return brief
            elif isinstance(result, WatchAnswer):
                connections.lasts(http)
                counted = self._pipeline.served.event_counter(request)
                return await watches.stream(http, request, result, wanted, self._clock, counted)
            if isinstance(result, ListAnswer):
                self._metrics.listed(len(result.entries))
            return await rendering.render(http, request, result, wanted, self._clock)
        except ApiError as failure:
            if record is not None:
                record.fails(failure)
            return responses.error(http, failure, request.warnings)

    async def _call_within(self, request: Request, limit_s: float) -> Result:
        """Call the pipeline with a time limit.

        Raises ApiError 504 if the limit expires, or the pipeline's ApiError.
        """
        try:
            async with asyncio.timeout(limit_s) as scope:
                return await self._pipeline.call(request)
        except TimeoutError:
            if not scope.expired():
                raise
            raise errors.timeout("Timeout: request did not complete within requested timeout", 0) from None

    async def _answer_other_path(
        self, http: web.BaseRequest, user: User, record: Record | None
    ) -> web.StreamResponse:
        """Serve a non-resource URL, such as /healthz or a discovery document."""
        action = Action(user, http.method.lower(), path=http.path)
        async with self._seat(http, action):
            return await self._answer(http, action, record)

    @contextlib.asynccontextmanager
    async def _seat(self, http: web.BaseRequest, action: Action) -> AsyncIterator[None]:
        """Hold a priority and fairness seat for a request that bypasses the pipeline, which seats its own requests.

        Raises ApiError 429 if the request gets no seat.
        """
        flow = http[FLOW] = self._pipeline.flows.flow(action)
        await self._pipeline.flows.enter(flow)
        try:
            yield
        finally:
            self._pipeline.flows.leave(flow)

    async def _answer(self, http: web.BaseRequest, action: Action, record: Record | None) -> web.StreamResponse:
        path = http.path
        if not self._endpoints.is_public(path):
            self._pipeline.authorization.check(action, record)
        if http.method not in ("GET", "HEAD"):
            if self._endpoints.knows(path):
                raise errors.status_error(
                    405, "MethodNotAllowed", "the server does not allow this method on the requested resource"
                )
            return responses.text(http, "404 page not found\n", 404)
        return await self._endpoints.answer(http)

    def _user(self, http: web.BaseRequest) -> User:
        """Authenticate the request and return its user. Raises ApiError 401 if authentication fails."""
        certificate: User | None = None
        transport = http.transport
        if transport is not None:
            peer = transport.get_extra_info("peercert")
            if peer:
                certificate = x509.seen_at(x509.from_subject(peer.get("subject")), http.remote or "")
                self._metrics.certificate(x509.ends_s(peer["notAfter"]) - self._clock.now())
        try:
            return self._authentication.user(certificate, http.headers.get("Authorization", ""))
        except ApiError:
            if self._audit is not None:
                self._audit.turn_away(http)
            raise

    def _acting(self, http: web.BaseRequest, user: User, record: Record | None) -> User:
        """Return the user named by the Impersonate-* headers, or `user` if there are none.

        Raises ApiError 400 if the headers are invalid, and 403 if `user` may not impersonate that user.
        """
        if "\nimpersonate-" in "\n".join(("", *http.headers)).lower():
            headers: dict[str, list[str]] = {}
            for key, value in http.headers.items():
                headers.setdefault(key.lower(), []).append(value)
            wanted = impersonation.wanted_of(headers)
            if wanted is not None:
                user, constraint = self._impersonation.acting(self._aggregated.action(http, user), wanted)
                if record is not None:
                    record.impersonates(user, constraint)
        return user


def server_tls(ca: str, certificate: str, key: str) -> ssl.SSLContext:
    """Return the server's TLS context. Raises OSError if a file cannot be loaded.

    Client certificates are optional and are verified against `ca`. A client without one authenticates with a token.
    """
    context = ServerContext(certificate, key)
    if ca:
        context.load_verify_locations(ca)
        context.verify_mode = ssl.CERT_OPTIONAL
        name_authorities(context, ca)
    context.set_alpn_protocols(["h2", "http/1.1"])
    return context
