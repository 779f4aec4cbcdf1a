"""Serves the streaming subresources of pods over REST: log, exec, attach and portforward.

The REST server calls `serve_pod_stream` with an authorized request, the pod and its node. The client's protocol
decides what happens next:

- SPDY/3.1 (kubectl before 1.30, and as a fallback) is relayed to the kubelet unchanged, but a command whose
  connection is lost gets a failure.
- WebSocket v5, v4 and older, binary or base64 (kubectl since 1.30, client libraries), is translated to SPDY, because
  only SPDY lets stdin close before the command ends.
- Port-forward in a WebSocket tunnel (kubectl since 1.31) carries SPDY bytes, which are unwrapped and relayed.
- Port-forward with WebSocket channels (client libraries) is relayed unchanged.

WebSocket v5 and the tunnel are also relayed unchanged if the kubelet declares that it translates them.
"""

import asyncio
import base64
import contextlib
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from typing import Final

from aiohttp import web

from argosy._base import component_pods
from argosy._base.tasks import background
from argosy._kube import versions
from argosy._kube.objects import errors as status
from argosy._kube.objects.types import JsonObject
from argosy._kube.scheduling.declared_features import WEBSOCKETS, declared_by
from argosy._wire.streaming import http1, remotecommand, websocket
from argosy._wire.streaming.exec_guard import GuardedExecPipe
from argosy._wire.streaming.exec_session import spdy_headers
from argosy._wire.streaming.pipe import Pipe, hijack_connection, relay, relay_session
from argosy._wire.streaming.remotecommand import (
    PORT_FORWARD_PROTOCOL,
    PORT_FORWARD_TUNNEL_PROTOCOL,
)
from argosy._wire.streaming.websocket import requested_upgrade
from argosy.control_plane.apiserver.edges.rest.proxying.locations import is_proxyable
from argosy.control_plane.apiserver.edges.streaming import kubelet_client as nodes
from argosy.control_plane.apiserver.edges.streaming import pods
from argosy.control_plane.apiserver.edges.streaming.component_logs import ComponentLogs, LogFile
from argosy.control_plane.apiserver.edges.streaming.component_ports import forward_ports
from argosy.control_plane.apiserver.edges.streaming.dial import KubeletDialer
from argosy.control_plane.apiserver.edges.streaming.request_state import (
    audit_and_flow_headers,
    audit_response_started,
)

FORWARDED_UPGRADE_HEADERS: Final = (
    "connection",
    "upgrade",
    "x-stream-protocol-version",
    "sec-websocket-key",
    "sec-websocket-version",
    "sec-websocket-protocol",
    "sec-websocket-accept",
)
UPGRADE_SUBRESOURCES: Final = frozenset({"exec", "attach", "portforward"})
LogOpener = Callable[[], Awaitable[http1.Response | LogFile | None]]
"""Opens a log, or returns None if it is empty because the pod has no node."""


async def serve_pod_stream(
    request: web.BaseRequest,
    pod: JsonObject,
    node: JsonObject | None,
    subresource: str,
    dialer: KubeletDialer,
    query: pods.QueryParameters | None = None,
) -> web.StreamResponse:
    """Serve one streaming request until it ends. `node` is None if the pod has no node.

    `query` replaces the request's own, which admission may have changed.

    Raises ApiError only before the response has started.
    """
    if query is None:
        query = {name: request.query.getall(name) for name in request.query}
    if subresource == "log":
        path = pods.kubelet_log_path(pod, query)
        pods.check_node_exists(pod, node)

        async def open_log() -> http1.Response | None:
            return None if node is None else await nodes.get_from_kubelet(dialer, node, pod, path, "log")

        return await _log(request, open_log)
    if subresource not in UPGRADE_SUBRESOURCES:
        raise status.not_found("", f"pods/{subresource}", pod["metadata"]["name"])
    pods.require_node(pod)
    if node is None:
        raise status.not_found("", "nodes", str(pod["spec"]["nodeName"]))
    if subresource == "portforward":
        return await _port_forward(request, pod, node, query, dialer)
    return await _command(request, pod, node, query, dialer, command=subresource == "exec")


async def serve_component_stream(
    request: web.BaseRequest, pod: JsonObject, subresource: str, logs: ComponentLogs
) -> web.StreamResponse:
    """Serve the log or a port-forward of a pod that stands for one of Argosy's own processes.

    Raises ApiError only before the response has started.
    """
    if subresource == "log":
        path = pods.kubelet_log_path(pod, {name: request.query.getall(name) for name in request.query})
        return await _log(request, partial(asyncio.to_thread, logs.open_log, pod, path))
    host = str((pod.get("status") or {}).get("podIP", ""))
    if not is_proxyable(host):
        raise status.bad_request(f"the process {component_pods.process_name(pod)} has no address to forward to")
    wire, transport = requested_upgrade(request), request.transport
    if wire == "websocket":
        socket = await _accept(request, _websocket_protocol(request, (PORT_FORWARD_TUNNEL_PROTOCOL,)))
        await forward_ports(websocket.SocketPipe(socket), host)
        await socket.close()
        return socket
    if wire != "spdy/3.1" or transport is None:
        raise status.bad_request("Upgrade request required")
    client = hijack_connection(transport, request.protocol)
    try:
        headers = dict(spdy_headers((PORT_FORWARD_PROTOCOL,)))
        await client.write(http1.encode_response_headers(101, "Switching Protocols", headers))
        audit_response_started(request, 101)
        await forward_ports(client, host)
    finally:
        client.close()
    return HijackedResponse()


async def _log(request: web.BaseRequest, open_log: LogOpener) -> web.StreamResponse:
    """Stream a log to the client.

    The response headers are sent only after the log has been opened, so that a kubelet error can still become an
    error response.
    """
    if requested_upgrade(request) == "websocket":
        return await _log_messages(request, open_log)
    headers = {"Content-Type": "text/plain", "Cache-Control": "no-cache, private", **audit_and_flow_headers(request)}
    response = web.StreamResponse(headers=headers)
    upstream = await open_log()
    if upstream is None:
        await response.prepare(request)
        return response
    try:
        await response.prepare(request)
        audit_response_started(request, response.status)
        try:
            async for chunk in upstream.body():
                await response.write(chunk)
        except http1.HttpFailure:
            response.force_close()
        await response.write_eof()
    finally:
        upstream.close()
    return response


async def _log_messages(request: web.BaseRequest, open_log: LogOpener) -> web.StreamResponse:
    """Stream a log as WebSocket messages, the first one empty (apimachinery `pkg/util/httpstream/wsstream`)."""
    protocol = _websocket_protocol(request, (*remotecommand.LOG_PROTOCOLS, ""))
    upstream = await open_log()
    try:
        socket = await _accept(request, protocol)
        await background.wait_first(_drain(socket), _send_log(socket, upstream, base64_coded="base64" in protocol))
        await socket.close()
    finally:
        if upstream is not None:
            upstream.close()
    return socket


async def _drain(socket: web.WebSocketResponse) -> None:
    """Discard the client's messages until it closes the WebSocket."""
    async for _ in socket:
        pass


async def _send_log(
    socket: web.WebSocketResponse, upstream: http1.Response | LogFile | None, *, base64_coded: bool
) -> None:
    async def show(data: bytes) -> None:
        if base64_coded:
            await socket.send_str(base64.b64encode(data).decode())
        else:
            await socket.send_bytes(data)

    with contextlib.suppress(ConnectionError, http1.HttpFailure):
        await show(b"")
        if upstream is not None:
            async for chunk in upstream.body():
                await show(chunk)


async def _command(
    request: web.BaseRequest,
    pod: JsonObject,
    node: JsonObject,
    query: pods.QueryParameters,
    dialer: KubeletDialer,
    *,
    command: bool,
) -> web.StreamResponse:
    options = pods.parse_exec_options(pod, query, command=command)
    path = pods.kubelet_exec_path(pod, options, command=command)
    subresource = "exec" if command else "attach"
    wire = requested_upgrade(request)
    if wire == "spdy/3.1":
        return await _relay_upgrade(request, pod, node, path, subresource, dialer)
    if wire != "websocket":
        raise status.bad_request("Upgrade request required")
    protocol = _websocket_protocol(request, (*remotecommand.WEBSOCKET_PROTOCOLS, ""))
    if protocol == remotecommand.PROTOCOL_V5 and _has_websockets(node):
        return await _relay_upgrade(request, pod, node, path, subresource, dialer)
    running = await nodes.open_exec(dialer, pod, node, options, command=command)
    try:
        socket = await _accept(request, protocol)
        await websocket.translate(
            socket, running, base64_coded="base64" in protocol, plain_status="v" not in protocol
        )
    finally:
        await running.close()
    # With no other reader left, this discards input until the client confirms the close. Closing earlier would reset
    # the connection and destroy the output in flight.
    await socket.close()
    return socket


async def _port_forward(
    request: web.BaseRequest, pod: JsonObject, node: JsonObject, query: pods.QueryParameters, dialer: KubeletDialer
) -> web.StreamResponse:
    path = pods.kubelet_path("portForward", pod)
    wire = requested_upgrade(request)
    if wire == "spdy/3.1":
        return await _relay_upgrade(request, pod, node, path, "portforward", dialer)
    if wire != "websocket":
        raise status.bad_request("Upgrade request required")
    protocol = _websocket_protocol(
        request, (PORT_FORWARD_TUNNEL_PROTOCOL, *remotecommand.WEBSOCKET_PROTOCOLS[1:], "")
    )
    if protocol != PORT_FORWARD_TUNNEL_PROTOCOL:
        ports = pods.parse_forwarded_ports(query)
        if not ports:
            raise status.bad_request('query parameter "ports" is required')
        path += "?" + "&".join(f"port={port}" for port in ports)
    if protocol != PORT_FORWARD_TUNNEL_PROTOCOL or _has_websockets(node):
        return await _relay_upgrade(request, pod, node, path, "portforward", dialer)
    headers = spdy_headers((PORT_FORWARD_PROTOCOL,))
    upstream = await nodes.upgrade_connection(dialer, node, pod, path, "portforward", headers, "POST")
    try:
        socket = await _accept(request, protocol)
        await relay(websocket.SocketPipe(socket), upstream.pipe())
        await socket.close()
    finally:
        upstream.close()
    return socket


async def _relay_upgrade(
    request: web.BaseRequest, pod: JsonObject, node: JsonObject, path: str, subresource: str, dialer: KubeletDialer
) -> web.StreamResponse:
    """Forward the client's upgrade request to the kubelet, then relay bytes between the two connections."""
    headers = [(name, value) for name, value in request.headers.items() if name.lower() in FORWARDED_UPGRADE_HEADERS]
    upstream = await nodes.upgrade_connection(dialer, node, pod, path, subresource, headers, request.method)
    transport = request.transport
    if transport is None:
        upstream.close()
        raise ConnectionResetError("the client disconnected")
    client = hijack_connection(transport, request.protocol)
    try:
        kept = {name: value for name, value in upstream.headers if name in FORWARDED_UPGRADE_HEADERS}
        await client.write(http1.encode_response_headers(101, "Switching Protocols", kept))
        audit_response_started(request, 101)
        backend: Pipe = upstream.pipe()
        if subresource != "portforward" and requested_upgrade(request) == "spdy/3.1":
            backend = GuardedExecPipe(backend, upstream.header(remotecommand.PROTOCOL_VERSION_HEADER.lower()))
        await relay_session(client, backend)
    finally:
        client.close()
        upstream.close()
    return HijackedResponse()


class HijackedResponse(web.StreamResponse):
    """A response that writes nothing, for a handler that has taken over its connection."""

    def __init__(self) -> None:
        super().__init__(status=101)
        self.force_close()

    async def prepare(self, request: web.BaseRequest) -> None:
        return None

    async def write_eof(self, data: bytes = b"") -> None:
        return None


def _has_websockets(node: JsonObject) -> bool:
    """Return whether the node's kubelet translates WebSockets itself (KEP-4006). An older one declares nothing."""
    return versions.is_enabled(WEBSOCKETS) and WEBSOCKETS in declared_by(node)


def _websocket_protocol(request: web.BaseRequest, supported: Sequence[str]) -> str:
    """Return the WebSocket subprotocol to use: one that the client offers and that is in `supported`.

    Return "" if the client offers none, which selects Kubernetes' oldest, unnamed protocol. Raises ApiError 400 if
    none of the offered subprotocols is supported.
    """
    wanted = remotecommand.split_protocols(request.headers.getall("Sec-WebSocket-Protocol", []))
    chosen = remotecommand.negotiate_protocol(wanted, supported)
    if wanted and not chosen:
        raise status.bad_request(f"unable to negotiate a subprotocol: {wanted} offered, {list(supported)} supported")
    return chosen


async def _accept(request: web.BaseRequest, protocol: str) -> web.WebSocketResponse:
    socket = await websocket.accept(request, protocol)
    audit_response_started(request, socket.status)
    return socket
