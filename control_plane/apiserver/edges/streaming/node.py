"""A client for the kubelet's streaming API: logs, SPDY sessions for exec and attach, and upgraded connections.

It does not depend on the protocol that the API client speaks. `routes.py` uses it for REST, and gRPC uses `open_log`
and `open_exec`.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncGenerator, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

import orjson

from argosy.control_plane.apiserver.edges.streaming import pods
from argosy.control_plane.apiserver.edges.streaming.dial import Dialer
from argosy.objects import errors as status
from argosy.objects.errors import ApiError
from argosy.objects.types import JsonObject
from argosy.streaming import remotecommand
from argosy.streaming.http1 import HeaderList, HttpFailure, Response
from argosy.streaming.pipe import Pipe
from argosy.streaming.remotecommand import CLOSE, ERROR, RESIZE, STDERR, STDIN, STDOUT, ExecOptions
from argosy.streaming.session import Closed, Session, Stream
from argosy.streaming.spdy import SpdyError
from argosy.tasks import background

MAX_STATUS_BYTES: Final = 64 << 10
MAX_QUEUED_FRAMES: Final = 64


def node_error(code: int, text: str, pod: JsonObject, subresource: str) -> ApiError:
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


async def ask(dialer: Dialer, node: JsonObject, pod: JsonObject, path: str, subresource: str) -> Response:
    """Send a GET to the kubelet and return the response, which the caller must close. Raises ApiError unless 200."""
    answer = await dialer.send(node, "GET", path)
    if answer.status != 200:
        text = await answer.text()
        answer.close()
        raise node_error(answer.status, text, pod, subresource)
    return answer


async def upgrade(
    dialer: Dialer, node: JsonObject, pod: JsonObject, path: str, subresource: str, headers: HeaderList, method: str
) -> Response:
    """Request an upgrade from the kubelet and return the response, which the caller must close.

    Raises ApiError unless the status is 101.
    """
    answer = await dialer.send(node, method, path, headers)
    if answer.status != 101:
        text = await answer.text()
        answer.close()
        raise node_error(answer.status, text, pod, subresource)
    return answer


def spdy_headers(protocols: Sequence[str]) -> HeaderList:
    upgrade_headers = [("Connection", "Upgrade"), ("Upgrade", "SPDY/3.1")]
    return upgrade_headers + [(remotecommand.STREAM_VERSION, name) for name in protocols]


async def open_log(
    dialer: Dialer, pod: JsonObject, node: JsonObject | None, query: Mapping[str, Sequence[str]]
) -> AsyncGenerator[bytes, None]:
    """Yield a container's log as it arrives, or nothing if the pod has no node.

    `query` holds PodLogOptions as REST query parameters. Close the iterator to stop following. Raises ApiError if the
    options are invalid or the kubelet rejects the request.
    """
    path = pods.log_path(pod, query)
    if node is None:
        return
    answer = await ask(dialer, node, pod, path, "log")
    try:
        with contextlib.suppress(HttpFailure):
            async for chunk in answer.body():
                yield chunk
    finally:
        answer.close()


@dataclass
class Command:
    """A running exec or attach, which is one SPDY session with the kubelet."""

    options: ExecOptions
    session: Session
    streams: Mapping[int, Stream]
    task: asyncio.Task[None]
    protocol: str
    """The subprotocol negotiated with the kubelet. Since v4, every command ends with a Status."""

    async def send(self, channel: int, data: bytes) -> None:
        """Forward a client's frame to the kubelet. Data for a stream that has closed is dropped."""
        if channel == CLOSE:
            stream = self.streams.get(data[0]) if data else None
            if stream is not None:
                with contextlib.suppress(Closed):
                    await stream.end()
            return
        stream = self.streams.get(channel)
        if channel in (STDIN, RESIZE) and stream is not None:
            with contextlib.suppress(Closed):
                await stream.write(data)

    async def output(self) -> AsyncGenerator[tuple[int, bytes], None]:
        """Yield (channel, data) as output arrives, ending with the command's Status on the ERROR channel."""
        queue: asyncio.Queue[tuple[int, bytes]] = asyncio.Queue(MAX_QUEUED_FRAMES)
        end = -1

        async def pump(channel: int, stream: Stream) -> None:
            try:
                while data := await stream.read():
                    await queue.put((channel, data))
            except Closed:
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
            yield ERROR, orjson.dumps(await final)
        finally:
            for task in (*pumps, final):
                task.cancel()
            await asyncio.gather(*pumps, final, return_exceptions=True)

    async def _final(self) -> JsonObject:
        lost = remotecommand.failure("error from the node: the connection was lost")
        try:
            data = await self.streams[ERROR].read_all(MAX_STATUS_BYTES)
        except Closed:
            return lost
        return lost if not data and self.protocol == remotecommand.V4 else remotecommand.status_from(data)

    async def close(self) -> None:
        await self.session.close()
        self.task.cancel()
        await asyncio.gather(self.task, return_exceptions=True)


async def open_exec(
    dialer: Dialer, pod: JsonObject, node: JsonObject, options: ExecOptions, *, command: bool = True
) -> Command:
    """Start a command in a container, or attach to it if `command` is false. The caller must `close` the result.

    Raises ApiError if the options are invalid or the kubelet rejects the request.
    """
    options = pods.check_options(pod, options, command=command)
    subresource = "exec" if command else "attach"
    path = pods.command_path(pod, options, command=command)
    answer = await upgrade(dialer, node, pod, path, subresource, spdy_headers(remotecommand.SPDY_PROTOCOLS), "POST")
    return await start(answer.pipe(), options, answer.header(remotecommand.STREAM_VERSION.lower()))


async def start(pipe: Pipe, options: ExecOptions, protocol: str) -> Command:
    """Open a command's SPDY streams on an upgraded connection. Raises ApiError 500 if the connection closes."""
    session = Session(pipe, client=True)
    task = background.spawn(_quiet(session), "exec session")
    streams: dict[int, Stream] = {}
    try:
        for channel in options.channels():
            streams[channel] = await session.open({"streamtype": remotecommand.STREAM_NAMES[channel]})
    except Closed as error:
        await session.close()
        task.cancel()
        raise status.internal(f"error opening streams to the node: {error}") from None
    return Command(options, session, streams, task, protocol)


async def _quiet(session: Session) -> None:
    with contextlib.suppress(SpdyError):
        await session.run()
