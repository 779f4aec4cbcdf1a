"""A client for the kubelet's streaming API: logs, SPDY sessions for exec and attach, and upgraded connections.

It does not depend on the protocol that the API client speaks. `routes.py` uses it for REST, and gRPC uses `open_log`
and `open_exec`.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncGenerator, Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

import orjson

from argosy.control_plane.apiserver.edges.streaming import pods
from argosy.control_plane.apiserver.edges.streaming.dial import KubeletDialer
from argosy.objects import errors as status
from argosy.objects.errors import ApiError
from argosy.objects.types import JsonObject
from argosy.streaming import remotecommand
from argosy.streaming.http1 import HeaderList, HttpFailure, Response
from argosy.streaming.pipe import Pipe
from argosy.streaming.remotecommand import (
    CLOSE_CHANNEL,
    ERROR_CHANNEL,
    RESIZE_CHANNEL,
    STDERR,
    STDIN,
    STDOUT,
    ExecOptions,
)
from argosy.streaming.session import SpdySession, Stream, StreamClosed
from argosy.streaming.spdy import SpdyError
from argosy.tasks import background

MAX_STATUS_BYTES: Final = 64 << 10
MAX_QUEUED_FRAMES: Final = 64


def error_from_kubelet(code: int, text: str, pod: JsonObject, subresource: str) -> ApiError:
    """Convert a kubelet's error response to the ApiError for the client."""
    text = text.strip()
    if code == 400:
        return status.bad_request(text)
    if code == 404:
        name = pod["metadata"]["name"]
        message = f"the server could not find the requested resource ( pods/{subresource} {name})"
        details = {"name": name, "kind": f"pods/{subresource}", "causes": [_cause(text)]}
        return status.status_error(404, "NotFound", message, details)
    if code in (401, 403):
        return status.internal(f"the kubelet rejected the API server's request: {text}")
    return status.internal(text or f"the kubelet responded with status {code}")


def _cause(text: str) -> JsonObject:
    return {"reason": "UnexpectedServerResponse", "message": text}


async def get_from_kubelet(
    dialer: KubeletDialer, node: JsonObject, pod: JsonObject, path: str, subresource: str
) -> Response:
    """Send a GET to the kubelet and return the response, which the caller must close. Raises ApiError unless 200."""
    response = await dialer.send(node, "GET", path)
    if response.status != 200:
        text = await response.error_text()
        response.close()
        raise error_from_kubelet(response.status, text, pod, subresource)
    return response


async def upgrade_connection(
    dialer: KubeletDialer,
    node: JsonObject,
    pod: JsonObject,
    path: str,
    subresource: str,
    headers: HeaderList,
    method: str,
) -> Response:
    """Ask a kubelet to upgrade an HTTP connection to a streaming protocol, such as SPDY, and return its response.

    The caller must close the response. Raises ApiError unless the status is 101 Switching Protocols.
    """
    response = await dialer.send(node, method, path, headers)
    if response.status != 101:
        text = await response.error_text()
        response.close()
        raise error_from_kubelet(response.status, text, pod, subresource)
    return response


def spdy_headers(protocols: Sequence[str]) -> HeaderList:
    """Return the HTTP headers that request an upgrade to SPDY/3.1 and offer these remote command protocol
    versions.
    """
    upgrade_headers = [("Connection", "Upgrade"), ("Upgrade", "SPDY/3.1")]
    return upgrade_headers + [(remotecommand.PROTOCOL_VERSION_HEADER, name) for name in protocols]


async def open_log(
    dialer: KubeletDialer,
    pod: JsonObject,
    node: JsonObject | None,
    query: Mapping[str, Sequence[str]],
    on_open: Callable[[], None] = lambda: None,
) -> AsyncGenerator[bytes, None]:
    """Yield a container's log as it arrives, or nothing if the pod has no node.

    `query` holds PodLogOptions as REST query parameters. Close the iterator to stop following. Raises ApiError if the
    options are invalid, the Node is gone, or the kubelet rejects the request. `on_open` is called if it accepts.
    """
    path = pods.kubelet_log_path(pod, query)
    pods.check_node_exists(pod, node)
    if node is None:
        return
    response = await get_from_kubelet(dialer, node, pod, path, "log")
    try:
        on_open()
        with contextlib.suppress(HttpFailure):
            async for chunk in response.body():
                yield chunk
    finally:
        response.close()


@dataclass
class ExecSession:
    """A running exec or attach, which is one SPDY session with the kubelet."""

    options: ExecOptions
    session: SpdySession
    streams: Mapping[int, Stream]
    task: asyncio.Task[None]
    protocol: str
    """The subprotocol negotiated with the kubelet. Since v4, every command ends with a Status."""

    async def send(self, channel: int, data: bytes) -> None:
        """Forward a client's frame to the kubelet. Data for a stream that has closed is dropped."""
        if channel == CLOSE_CHANNEL:
            stream = self.streams.get(data[0]) if data else None
            if stream is not None:
                with contextlib.suppress(StreamClosed):
                    await stream.close_write()
            return
        stream = self.streams.get(channel)
        if channel in (STDIN, RESIZE_CHANNEL) and stream is not None:
            with contextlib.suppress(StreamClosed):
                await stream.write(data)

    async def output(self) -> AsyncGenerator[tuple[int, bytes], None]:
        """Yield (channel, data) as output arrives, ending with the command's Status on the ERROR channel."""
        queue: asyncio.Queue[tuple[int, bytes]] = asyncio.Queue(MAX_QUEUED_FRAMES)
        end = -1

        async def pump(channel: int, stream: Stream) -> None:
            try:
                while data := await stream.read():
                    await queue.put((channel, data))
            except StreamClosed:
                pass
            await queue.put((end, b""))

        pumps = [
            background.spawn(pump(channel, self.streams[channel]), "exec output")
            for channel in (STDOUT, STDERR)
            if channel in self.streams
        ]
        final = asyncio.ensure_future(self._final())
        try:
            left = len(pumps)
            while left:
                channel, data = await queue.get()
                if channel == end:
                    left -= 1
                else:
                    yield channel, data
            yield ERROR_CHANNEL, orjson.dumps(await final)
        finally:
            for task in (*pumps, final):
                task.cancel()
            await asyncio.gather(*pumps, final, return_exceptions=True)

    async def _final(self) -> JsonObject:
        lost = remotecommand.failure_status("error from the node: the connection was lost")
        try:
            data = await self.streams[ERROR_CHANNEL].read_all(MAX_STATUS_BYTES)
        except StreamClosed:
            return lost
        return lost if not data and self.protocol == remotecommand.PROTOCOL_V4 else remotecommand.parse_status(data)

    async def close(self) -> None:
        """Close the SPDY session with the kubelet and stop its background task."""
        await self.session.close()
        await background.cancel_and_wait(self.task)


async def open_exec(
    dialer: KubeletDialer, pod: JsonObject, node: JsonObject, options: ExecOptions, *, command: bool = True
) -> ExecSession:
    """Start a command in a container, or attach to it if `command` is false. The caller must `close` the result.

    Raises ApiError if the options are invalid or the kubelet rejects the request.
    """
    options = pods.validate_exec_options(pod, options, command=command)
    subresource = "exec" if command else "attach"
    path = pods.kubelet_exec_path(pod, options, command=command)
    response = await upgrade_connection(
        dialer, node, pod, path, subresource, spdy_headers(remotecommand.SPDY_PROTOCOLS), "POST"
    )
    return await open_exec_streams(
        response.pipe(), options, response.header(remotecommand.PROTOCOL_VERSION_HEADER.lower())
    )


async def open_exec_streams(pipe: Pipe, options: ExecOptions, protocol: str) -> ExecSession:
    """Open a command's SPDY streams on an upgraded connection. Raises ApiError 500 if the connection closes."""
    session = SpdySession(pipe, client=True)
    task = background.spawn(_run_session(session), "exec session")
    streams: dict[int, Stream] = {}
    try:
        for channel in options.channels():
            streams[channel] = await session.open({"streamtype": remotecommand.STREAM_NAMES[channel]})
    except StreamClosed as error:
        await session.close()
        task.cancel()
        raise status.internal(f"error opening streams to the node: {error}") from None
    return ExecSession(options, session, streams, task, protocol)


async def _run_session(session: SpdySession) -> None:
    with contextlib.suppress(SpdyError):
        await session.run()
