"""Proxies REST requests to aggregated API servers, after authorizing them here.

Request bodies are forwarded unchanged, and responses (objects, Tables, watches) are streamed back. An upgraded
connection (exec, WebSocket) is relayed in both directions. Upstream: k8s.io/kube-aggregator
`pkg/apiserver/handler_proxy.go` and apimachinery `pkg/util/proxy/upgradeaware.go`.
"""

from __future__ import annotations

from typing import Final

from aiohttp import web

from argosy.control_plane.apiserver.access.audit.record import HEADER
from argosy.control_plane.apiserver.access.auth.attributes import Action
from argosy.control_plane.apiserver.access.auth.authorization import Authorization
from argosy.control_plane.apiserver.access.metrics import ServedRequests
from argosy.control_plane.apiserver.background.aggregation.api_services import Remote
from argosy.control_plane.apiserver.background.aggregation.manager import Aggregation
from argosy.control_plane.apiserver.edges.rest import bodies, requests
from argosy.control_plane.apiserver.edges.rest.proxying import forwarding
from argosy.control_plane.apiserver.edges.streaming.audited import RECORD, identifying_headers
from argosy.control_plane.apiserver.state import api_paths
from argosy.control_plane.apiserver.state.request import User
from argosy.objects import errors
from argosy.objects.errors import ApiError

DISCOVERY_PARTS: Final = 3


class Aggregated:
    def __init__(self, aggregation: Aggregation, authorization: Authorization, served: ServedRequests) -> None:
        self._parts = aggregation
        self._authorization = authorization
        self._served = served

    def remote(self, path: str) -> Remote | None:
        """Return the aggregated API server that serves `path`, or None if the path is served locally."""
        if not self._parts.services.remotes:
            return None
        parts = path.split("/", 5)
        if len(parts) > DISCOVERY_PARTS and parts[1] == "apis":
            return self._parts.services.remote(parts[2], parts[3])
        if len(parts) > 2 and parts[1] == "api":
            return self._parts.services.remote("", parts[2])
        if len(parts) > DISCOVERY_PARTS + 2 and parts[1:4] == ["openapi", "v3", "apis"]:
            remote = self._parts.services.remote(parts[4], parts[5])
            return remote if remote is not None and self._parts.documents.document(remote).openapi_v3 else None
        return None

    def action(self, http: web.BaseRequest, user: User) -> Action:
        """Return the request's authorization attributes. The aggregated server also does its own authorization."""
        path = api_paths.parse(http.rel_url.raw_path, tails=True)
        if path is None:
            return Action(user, http.method.lower(), path=http.path)
        return requests.attempted_action(http, path, user)

    async def handle(self, http: web.BaseRequest, remote: Remote, action: Action) -> web.StreamResponse:
        """Authorize the request and proxy it. Raises ApiError if it is forbidden or cannot be proxied."""
        self._authorization.check(action, http.get(RECORD))
        try:
            return await self._pass_on(http, remote, action)
        except ApiError as error:
            self._served.fail_to_pass_on(remote.group, remote.version, action.verb, error.code)
            raise

    async def _pass_on(self, http: web.BaseRequest, remote: Remote, action: Action) -> web.StreamResponse:
        if not remote.available:
            raise errors.unavailable("service unavailable")
        body = b"" if http.method in ("GET", "HEAD") else await bodies.read(http, action.user.name)
        headers = [pair for pair in forwarding.request_headers(http) if pair[0].lower() != HEADER.lower()]
        headers += identifying_headers(http).items()
        with self._parts.connector.slot(remote):
            answer = await self._parts.connector.open(remote, action.user, http.method, http.raw_path, headers, body)
            try:
                if answer.status == 101:
                    return await forwarding.join(http, answer)
                if 300 <= answer.status < 400 and answer.header("location"):
                    # A redirect could send the client and its credentials anywhere (CVE-2022-3172).
                    detail = "the backend attempted to redirect this request, which is not permitted"
                    raise errors.status_error(502, "BadGateway", detail)
                return await forwarding.pass_back(http, answer, forwarding.answer_headers(answer), answer.body())
            finally:
                answer.close()
