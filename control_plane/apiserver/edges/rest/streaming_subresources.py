"""Authorizes log, exec, attach, port-forward and proxy requests, and dispatches them to their handlers."""

from __future__ import annotations

from typing import Final

from aiohttp import web

from argosy.control_plane.apiserver.assembly import Parts
from argosy.control_plane.apiserver.config import Config
from argosy.control_plane.apiserver.edges.rest import requests
from argosy.control_plane.apiserver.edges.rest.proxying.proxies import Proxies
from argosy.control_plane.apiserver.edges.streaming import connect_admission, routes
from argosy.control_plane.apiserver.edges.streaming.audited import RECORD
from argosy.control_plane.apiserver.edges.streaming.dial import Dialer
from argosy.control_plane.apiserver.state.api_paths import ApiPath
from argosy.control_plane.apiserver.state.request import Request, User
from argosy.objects import errors, meta

INTO_PODS: Final = ("attach", "exec", "portforward")


class StreamingSubresources:
    def __init__(self, parts: Parts, config: Config) -> None:
        self._parts = parts
        self._dialer = Dialer(config.ca, config.kubelet_certificate, config.kubelet_key)
        self._proxies = Proxies(parts, self._dialer)

    async def handle(self, http: web.BaseRequest, path: ApiPath, user: User) -> web.StreamResponse:
        """Authorize, admit and serve a streaming request. Raises ApiError if it is rejected or the backend fails."""
        parts = self._parts
        served = parts.resources.get(path.group, path.version, path.resource)
        if served is None or path.watch or served.subresource(path.subresource) is None:
            raise errors.status_error(404, "NotFound", "the server could not find the requested resource")
        action = requests.attempted_action(http, path, user)
        record = http.get(RECORD)
        parts.authorization.check(action, record)
        if path.subresource in INTO_PODS:
            # WebSockets are opened with GET, but `get` permission alone must not suffice (kubernetes issue 133515).
            parts.authorization.check(action._replace(verb="create"))
        request = Request(user, action.verb, served, path.namespace, path.name, path.subresource, audit=record)
        if path.subresource == "proxy":
            return await self._proxies.handle(http, path, request)
        pod = (await parts.pipeline.context.newest(request)).obj
        await connect_admission.admit(parts.pipeline, request, {name: http.query.getall(name) for name in http.query})
        node_name = str(meta.spec(pod).get("nodeName", ""))
        node = parts.resources.require("", "nodes").cache.get(node_name)
        return await routes.handle(http, pod, node.obj if node else None, path.subresource, self._dialer)
