"""Serves the metrics and health endpoints of the scheduler and the controllers over HTTPS, on upstream's ports.

The health endpoints are public. Other paths need a cluster certificate or token, and permission to get the path.
Source: k8s.io/apiserver `pkg/server/options/authentication.go` and `authorization.go`.
"""

from __future__ import annotations

import ssl
from collections.abc import Callable
from typing import Final, Protocol

import orjson

from argosy.client import Client
from argosy.daemon import health_metrics
from argosy.daemon.api_calls import ApiCalls
from argosy.daemon.exposition import CONTENT_TYPE, Lines, process, text
from argosy.daemon.reviews import ANONYMOUS, AccessReviews, TokenReviews, bearer_token, of_certificate
from argosy.daemon.status_server import NOT_FOUND, StatusRequest, StatusResponse, StatusServer
from argosy.host import Clock
from argosy.objects import errors
from argosy.objects.errors import ApiError
from argosy.wire.server_tls import server_context

HEALTH: Final = ("/healthz", "/livez", "/readyz")


class Flags(Protocol):
    """The options that this server needs from a process's Config."""

    @property
    def listen(self) -> str: ...
    @property
    def server_certificate(self) -> str: ...
    @property
    def server_key(self) -> str: ...
    @property
    def ca(self) -> str: ...


class ComponentServer:
    def __init__(
        self, flags: Flags, clock: Clock, client: Client, calls: ApiCalls, families: Callable[[], list[Lines]]
    ) -> None:
        """Set up the server. `families` is a callback that returns the process's own metric families."""
        self._flags = flags
        self._calls = calls
        self._families = families
        self._tokens = TokenReviews(client, clock)
        self._rights = AccessReviews(client, clock)
        self._health = health_metrics.HealthMetrics()
        self.server = StatusServer(flags.listen, self.answer, self._tls)

    async def run(self) -> None:
        """Serve until cancelled."""
        await self.server.run()

    def _tls(self) -> ssl.SSLContext:
        return server_context(self._flags.server_certificate, self._flags.server_key, self._flags.ca)

    async def answer(self, request: StatusRequest) -> StatusResponse:
        if request.path in HEALTH:
            self._health.observe("ping", request.path[1:], is_well=True)
            return StatusResponse(200, b"ok")
        try:
            await self._check(request)
        except ApiError as error:
            return StatusResponse(error.code, orjson.dumps(error.status), "application/json")
        if request.path == "/metrics":
            return StatusResponse(200, text([*self._families(), *self._calls.families(), *process()]), CONTENT_TYPE)
        if request.path == health_metrics.PATH:
            return StatusResponse(200, self._health.text(), CONTENT_TYPE)
        return NOT_FOUND

    async def _check(self, request: StatusRequest) -> None:
        """Authenticate and authorize a request. Raises ApiError: 401, 403, or another code if the review fails."""
        user = of_certificate(request.certificate.get("subject")) if request.certificate else None
        token = bearer_token(request.headers.get("authorization", ""))
        if user is None and token:
            user = await self._tokens.user(token)
            if user is None:
                raise errors.unauthorized()
        user = user or ANONYMOUS
        allowed, reason = await self._rights.path(user, "get", request.path)
        if not allowed:
            message = f'forbidden: User "{user.name}" cannot get path "{request.path}"'
            raise errors.status_error(403, "Forbidden", message + (f": {reason}" if reason else ""))
