"""Authorizes log, exec, attach, port-forward and proxy requests, and dispatches them to their handlers."""

from typing import Final

from aiohttp import web

from argosy._base import component_pods
from argosy._kube import versions
from argosy._kube.objects import meta
from argosy.control_plane.apiserver.assembly import ServerComponents
from argosy.control_plane.apiserver.config import Config
from argosy.control_plane.apiserver.edges.rest import requests
from argosy.control_plane.apiserver.edges.rest.proxying.proxies import ProxySubresourceHandler
from argosy.control_plane.apiserver.edges.streaming import connect_admission, pods, routes
from argosy.control_plane.apiserver.edges.streaming.component_logs import ComponentLogs
from argosy.control_plane.apiserver.edges.streaming.dial import KubeletDialer
from argosy.control_plane.apiserver.edges.streaming.pod_facts import serve_pod_facts
from argosy.control_plane.apiserver.edges.streaming.request_state import AUDIT_RECORD_KEY
from argosy.control_plane.apiserver.pipeline.pipeline import path_not_found_error
from argosy.control_plane.apiserver.state.api_paths import ApiPath
from argosy.control_plane.apiserver.state.request import ApiRequest, User

POD_CONNECT_SUBRESOURCES: Final = ("attach", "exec", "portforward")


class StreamingSubresources:
    """Authorizes and serves REST requests for the log, exec, attach, portforward and proxy subresources."""

    def __init__(self, parts: ServerComponents, config: Config) -> None:
        self._parts = parts
        self._dialer = KubeletDialer(config.ca, config.kubelet_certificate, config.kubelet_key)
        self._component_logs = ComponentLogs.from_config(config, parts.pipeline.context.host.clock)
        self._proxies = ProxySubresourceHandler(parts, self._dialer)

    async def handle(self, http: web.BaseRequest, path: ApiPath, user: User) -> web.StreamResponse:
        """Authorize, admit and serve a streaming request. Raises ApiError if it is rejected or the backend fails."""
        parts = self._parts
        served = parts.resources.get(path.group, path.version, path.resource)
        if served is None or path.watch or served.subresource(path.subresource) is None:
            raise path_not_found_error()
        action = requests.attributes_from_path(http, path, user)
        record = http.get(AUDIT_RECORD_KEY)
        parts.authorization.require_allowed(action, record)
        needs_create = versions.is_enabled("AuthorizePodWebsocketUpgradeCreatePermission")
        if needs_create and path.subresource in POD_CONNECT_SUBRESOURCES:
            # WebSockets are opened with GET, but `get` permission alone must not suffice (kubernetes issue 133515).
            parts.authorization.require_allowed(action._replace(verb="create"))
        request = ApiRequest(
            user, action.verb, served, path.namespace, path.name, path.subresource, audit_record=record
        )
        if path.subresource == "proxy":
            return await self._proxies.handle(http, path, request)
        pod = (await parts.pipeline.context.get_latest(request)).obj
        query = await connect_admission.admit_pod_connect(
            parts.pipeline, request, {name: http.query.getall(name) for name in http.query}
        )
        if component_pods.is_component_pod(pod) and path.subresource in ("log", "portforward"):
            return await routes.serve_component_stream(http, pod, path.subresource, self._component_logs)
        node_name = str(meta.spec(pod).get("nodeName", ""))
        node = parts.resources.require("", "nodes").cache.get(node_name)
        if node and path.subresource == "log" and pods.requests_facts(pod, query):
            return await serve_pod_facts(http, pod, node.obj, self._dialer, parts)
        return await routes.serve_pod_stream(
            http, pod, node.obj if node else None, path.subresource, self._dialer, query
        )
