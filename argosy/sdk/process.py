"""The client's end of an exec or attach session.

Channels and exit codes follow Kubernetes' remotecommand protocol (`argosy.streaming.remotecommand`).
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncGenerator, AsyncIterator
from types import TracebackType
from typing import Final

import orjson

from argosy.objects import errors
from argosy.objects.types import JsonObject
from argosy.pb import api_pb2 as pb
from argosy.sdk.caller import RequestSender
from argosy.streaming import remotecommand
from argosy.streaming.remotecommand import CLOSE_CHANNEL, ERROR_CHANNEL, RESIZE_CHANNEL, STDERR, STDIN, STDOUT

MAX_QUEUED_FRAMES: Final = 16
FRAME_BYTES: Final = 64 << 10


class Process:
    """A command running in a container, as returned by `Pods.open_exec` and `Pods.attach`.

    Iterate over it with `async for` to get `(channel, data)` pairs, where channel is 1 for stdout and 2 for stderr.
    Iteration raises ApiError if the command cannot start or the connection is lost.
    """

    def __init__(self, client: RequestSender, start: pb.ExecFrame, method: str = "Exec") -> None:
        self._method = method
        self._client = client
        self._start = start
        self._queue: asyncio.Queue[pb.ExecFrame | None] = asyncio.Queue(MAX_QUEUED_FRAMES)
        self._ended = asyncio.Event()
        self._status: JsonObject | None = None
        self._messages: AsyncGenerator[bytes, None] | None = None

    async def __aenter__(self) -> Process:
        self._messages = stream_messages(self._client, self._method, self._frames())
        return self

    async def __aexit__(
        self, _kind: type[BaseException] | None, _error: BaseException | None, _trace: TracebackType | None
    ) -> None:
        """Close the streams. The command is not killed, but most commands exit when their streams close."""
        self._end()
        if self._messages is not None:
            await self._messages.aclose()

    def _end(self) -> None:
        """Stop sending and discard any queued input."""
        self._ended.set()
        while not self._queue.empty():
            self._queue.get_nowait()
        self._queue.put_nowait(None)

    async def _frames(self) -> AsyncGenerator[bytes, None]:
        yield self._start.SerializeToString()
        while not self._ended.is_set():
            frame = await self._queue.get()
            if frame is None:
                return
            yield frame.SerializeToString()

    async def __aiter__(self) -> AsyncGenerator[tuple[int, bytes], None]:
        """Yield output as (channel, data). Raises ApiError if the command cannot start or the connection is lost."""
        assert self._messages is not None, "a Process must be used inside `async with`"
        try:
            async for message in self._messages:
                frame = pb.ExecFrame.FromString(message)
                if frame.channel == ERROR_CHANNEL:
                    self._status = remotecommand.parse_status(frame.data)
                    self._end()  # The server ends the call once the input has ended.
                elif frame.channel in (STDOUT, STDERR) and frame.data:
                    yield frame.channel, frame.data
        except errors.ApiError:
            self._end()
            raise
        self._end()  # A loop that is left early does not get here, so the session can go on.
        if self._status is None:
            raise errors.unavailable("the connection to the command was lost")
        if remotecommand.exit_code(self._status) is None:
            raise errors.ApiError(self._status)

    @property
    def exit_code(self) -> int:
        """The command's exit code. Raises RuntimeError until the output has been read to the end."""
        code = remotecommand.exit_code(self._status) if self._status is not None else None
        if code is None:
            raise RuntimeError("the command has not exited yet: read its output to the end first")
        return code

    async def write(self, data: bytes) -> None:
        """Write to stdin, waiting if the command is not reading. Data is discarded once the command has exited."""
        for begin in range(0, len(data), FRAME_BYTES):
            await self._send(pb.ExecFrame(channel=STDIN, data=data[begin : begin + FRAME_BYTES]))

    async def close_stdin(self) -> None:
        """Close stdin, so that the command reads end-of-file."""
        await self._send(pb.ExecFrame(channel=CLOSE_CHANNEL, data=bytes((STDIN,))))

    async def resize(self, columns: int, rows: int) -> None:
        """Set the size of the terminal."""
        await self._send(pb.ExecFrame(channel=RESIZE_CHANNEL, data=orjson.dumps({"Width": columns, "Height": rows})))

    async def _send(self, frame: pb.ExecFrame) -> None:
        """Queue a message, such as stdin data, to be sent to the command in the container.

        If the queue is full, wait for room. The message is dropped if the command exits first.
        """
        if self._ended.is_set():
            return
        putting = asyncio.ensure_future(self._queue.put(frame))
        ended = asyncio.ensure_future(self._ended.wait())
        try:
            await asyncio.wait((putting, ended), return_when=asyncio.FIRST_COMPLETED)
        finally:
            putting.cancel()
            ended.cancel()


async def stream_messages(
    client: RequestSender, method: str, request: bytes | AsyncIterator[bytes], *, retry: bool = False
) -> AsyncGenerator[bytes, None]:
    """Make a streaming call and yield its encoded messages. Calling `aclose` on the generator ends the call."""
    stream = client.stream(method, request, retry=retry)
    async with contextlib.aclosing(stream):
        async for message in stream:
            assert isinstance(message, bytes)
            yield message
