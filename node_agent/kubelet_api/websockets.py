"""Serves the WebSocket protocols that container runtimes lack, by translating them to SPDY (KEP-4006).

These are v5 for exec and attach, and the tunnel for port-forward. Upstream: `getExec` and `getPortForward` in
pkg/kubelet/server/server.go. Throughout, `options` is None for a port-forward.
"""

from aiohttp import web

from argosy._kube import versions
from argosy._kube.objects.errors import ApiError
from argosy._kube.scheduling.declared_features import WEBSOCKETS
from argosy._wire.streaming import http1, remotecommand, websocket
from argosy._wire.streaming.exec_session import open_exec_streams, spdy_headers
from argosy._wire.streaming.pipe import relay
from argosy._wire.streaming.remotecommand import PORT_FORWARD_TUNNEL_PROTOCOL, PROTOCOL_V5, ExecOptions


def needs_translation(request: web.BaseRequest, options: ExecOptions | None) -> bool:
    """Return whether the client offers a protocol that the kubelet translates."""
    offered = remotecommand.split_protocols(request.headers.getall("Sec-WebSocket-Protocol", []))
    is_offered = (PROTOCOL_V5 if options else PORT_FORWARD_TUNNEL_PROTOCOL) in offered
    return is_offered and websocket.requested_upgrade(request) == "websocket" and versions.is_enabled(WEBSOCKETS)


def build_spdy_headers(options: ExecOptions | None) -> http1.HeaderList:
    """Return the headers of the upgrade request for the runtime."""
    return spdy_headers(remotecommand.SPDY_PROTOCOLS if options else (remotecommand.PORT_FORWARD_PROTOCOL,))


async def translate(
    request: web.BaseRequest, upgraded: http1.Response, options: ExecOptions | None
) -> web.WebSocketResponse:
    """Relay between the client and the runtime's connection until either ends. Raises HttpFailure before that."""
    if options is None:
        socket = await websocket.accept(request, PORT_FORWARD_TUNNEL_PROTOCOL)
        await relay(websocket.SocketPipe(socket), upgraded.pipe().detach())
    else:
        protocol = upgraded.header(remotecommand.PROTOCOL_VERSION_HEADER.lower())
        try:
            # The runtime resets the connection if input is unread, and its last output must still be read.
            running = await open_exec_streams(upgraded.pipe().detach(), options, protocol)
        except ApiError as error:
            raise http1.HttpFailure(error.message) from None
        try:
            socket = await websocket.accept(request, PROTOCOL_V5)
            await websocket.translate(socket, running, base64_coded=False, plain_status=False)
        finally:
            await running.close()
    await socket.close()
    return socket
