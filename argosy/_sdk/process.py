"""The client's end of an exec or attach session.

Channels and exit codes follow Kubernetes' remotecommand protocol (`argosy._wire.streaming.remotecommand`).
"""

import asyncio
import contextlib
from collections import deque
from collections.abc import AsyncGenerator, AsyncIterator
from types import TracebackType
from typing import Final

import orjson

from argosy._base.pb import api_pb2 as pb
from argosy._base.tasks import background
from argosy._base.well_known import DEFAULT_CONTAINER_ANNOTATION
from argosy._kube.objects import errors, meta
from argosy._kube.objects.types import JsonObject
from argosy._sdk.caller import RequestSender
from argosy._wire.streaming import remotecommand
from argosy._wire.streaming.remotecommand import CLOSE_CHANNEL, ERROR_CHANNEL, RESIZE_CHANNEL, STDERR, STDIN, STDOUT

MAX_QUEUED_FRAMES: Final = 16
FRAME_BYTES: Final = 256 << 10
MAX_UNREAD_BYTES: Final = 16 << 20
"""How much output is read ahead, so that a command which echoes its input goes on while the caller only writes."""
LINGER_S: Final = 3.0
"""How long after the last message to a command its session is kept open for it. Closing drops what is on its way."""
MAX_REPEATED_BYTES: Final = 16 << 20
"""How much input is kept until the first response, so that it can be sent again if the call is rejected."""
_FRAME_OVERHEAD_BYTES: Final = 128


class Process:
    """A command running in a container, as returned by `Pods.open_exec` and `Pods.attach`. `async with` starts it.

    Iterate over it with `async for` to get `(channel, data)` pairs, where channel is 1 for stdout and 2 for stderr.
    Iteration raises ApiError if the command cannot start or the connection is lost. If the block never iterates, its
    end raises that error.

    Once 16 MiB of output are unread, the command waits. Leaving the block closes its streams, after up to 3 seconds
    if it has only just been started or written to. If it exits while megabytes of its input are still on their way,
    the call may fail with a lost connection.
    """

    def __init__(self, client: RequestSender, start: pb.ExecFrame, method: str = "Exec") -> None:
        self._method = method
        self._client = client
        self._start = start
        self._queue: asyncio.Queue[pb.ExecFrame | None] = asyncio.Queue(MAX_QUEUED_FRAMES)
        self._connected = asyncio.Event()
        self._ended = asyncio.Event()
        self._status: JsonObject | None = None
        self._failure: Exception | None = None
        self._receiving: asyncio.Task[None] | None = None
        self._output = _UnreadOutput()
        self._has_iterated = False
        self._sent_at_s = 0.0
        self._has_sent_since_reading = True
        self._unconfirmed: list[bytes] | None = []
        """The input so far, or None once the server has responded or there is too much to keep."""
        self._unconfirmed_bytes = 0

    async def __aenter__(self) -> Process:
        self._receiving = background.spawn(self._receive(), "exec output")
        try:
            await background.wait_first(self._connected.wait(), self._ended.wait())
        except BaseException:
            await background.cancel_and_wait(self._receiving)
            raise
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, _error: BaseException | None, _trace: TracebackType | None
    ) -> None:
        """Close the streams. The command is not killed, but most commands exit when their streams close."""
        assert self._receiving is not None
        try:
            if kind is None and self._has_sent_since_reading:
                await self._linger(self._receiving)
        finally:
            await background.cancel_and_wait(self._receiving)
        if kind is None and self._failure is not None and not self._has_iterated:
            raise self._failure

    async def _linger(self, receiving: asyncio.Task[None]) -> None:
        """Give the command time to start and to take its input, unless it exits first."""
        self._output.discard()
        now_s = asyncio.get_running_loop().time
        while not receiving.done() and (left_s := self._sent_at_s + LINGER_S - now_s()) > 0:
            await asyncio.wait([receiving], timeout=left_s)

    def _end(self) -> None:
        """Stop sending and discard any queued input."""
        self._ended.set()
        while not self._queue.empty():
            self._queue.get_nowait()
        self._queue.put_nowait(None)

    async def _frames(self) -> AsyncGenerator[bytes]:
        yield self._start.SerializeToString()
        self._connected.set()  # A transport asks for the second frame once it has sent the first.
        for data in list(self._unconfirmed or ()):
            yield data
        while not self._ended.is_set():
            self._sent_at_s = asyncio.get_running_loop().time()
            frame = await self._queue.get()
            if frame is None:
                return
            data = frame.SerializeToString()
            self._unconfirmed_bytes += len(data) + _FRAME_OVERHEAD_BYTES
            if self._unconfirmed_bytes > MAX_REPEATED_BYTES:
                self._unconfirmed = None
            elif self._unconfirmed is not None:
                self._unconfirmed.append(data)
            yield data

    async def _call(self) -> AsyncGenerator[bytes]:
        """Yield the call's responses. A rejection starts no command, so one that can be put right is repeated."""
        has_new_credential = False
        while True:
            try:
                async with contextlib.aclosing(
                    stream_messages(self._client, self._method, self._frames())
                ) as messages:
                    async for message in messages:
                        self._unconfirmed = None
                        yield message
                return
            except errors.ApiError as error:
                if self._unconfirmed is None:
                    raise
                if error.code == 401 and not has_new_credential:
                    has_new_credential = True  # The channel has renewed it, but cannot repeat streamed input.
                elif not await self._use_default_container(error):
                    raise

    async def _use_default_container(self, error: errors.ApiError) -> bool:
        start = self._start.start
        options = orjson.loads(start.options_json)
        container = "" if options["container"] else await resolve_ambiguity(self._client, start.target, error)
        if container:
            start.options_json = orjson.dumps(options | {"container": container})
        return bool(container)

    async def _receive(self) -> None:
        """Make the call, and keep its output and its outcome for the caller."""
        try:
            async with contextlib.aclosing(self._call()) as messages:
                async for message in messages:
                    self._connected.set()
                    frame = pb.ExecFrame.FromString(message)
                    if frame.channel == ERROR_CHANNEL:
                        self._status = remotecommand.parse_status(frame.data)
                        self._end()  # The server ends the call once the input has ended.
                    elif frame.channel in (STDOUT, STDERR) and frame.data:
                        await self._output.put(frame.channel, frame.data)
            if self._status is None:
                self._failure = errors.unavailable("the connection to the command was lost")
        except Exception as error:
            # The status is the last message, so a connection that breaks after it has lost nothing.
            if self._status is None or not isinstance(error, errors.ApiError):
                self._failure = error
        finally:
            if self._status is not None and remotecommand.exit_code(self._status) is None:
                self._failure = errors.ApiError(self._status)
            self._end()
            self._output.finish()

    async def __aiter__(self) -> AsyncGenerator[tuple[int, bytes]]:
        """Yield output as (channel, data). Raises ApiError if the command cannot start or the connection is lost."""
        assert self._receiving is not None, "a Process must be used inside `async with`"
        self._has_iterated, self._has_sent_since_reading = True, False
        while (item := await self._output.take()) is not None:
            self._has_sent_since_reading = False
            yield item
        if self._failure is not None:
            raise self._failure
        if self._status is None:
            raise errors.unavailable("the connection to the command was closed")

    @property
    def exit_code(self) -> int:
        """The command's exit code. Raises RuntimeError if it is not known yet, so read the output to the end."""
        code = remotecommand.exit_code(self._status) if self._status is not None else None
        if code is None:
            raise RuntimeError("the command has not exited yet: read its output to the end first")
        return code

    async def write(self, data: bytes) -> None:
        """Write to stdin, waiting if the command is not reading. Data is discarded once the command has exited."""
        if not isinstance(data, bytes | bytearray | memoryview):
            raise TypeError(f"a command's input must be bytes, not {type(data).__name__}")
        for begin in range(0, len(data), FRAME_BYTES):
            await self._send(pb.ExecFrame(channel=STDIN, data=bytes(data[begin : begin + FRAME_BYTES])))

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
        self._has_sent_since_reading = True
        self._sent_at_s = asyncio.get_running_loop().time()
        if not self._queue.full():  # Two tasks for each frame would cost more than its bytes.
            self._queue.put_nowait(frame)
            await asyncio.sleep(0)
            return
        putting = asyncio.ensure_future(self._queue.put(frame))
        ended = asyncio.ensure_future(self._ended.wait())
        try:
            await asyncio.wait((putting, ended), return_when=asyncio.FIRST_COMPLETED)
        finally:
            putting.cancel()
            ended.cancel()


class _UnreadOutput:
    """The output that has arrived and that the caller has not read yet. Its size is bounded."""

    def __init__(self) -> None:
        self._items: deque[tuple[int, bytes]] = deque()
        self._size_bytes = 0
        self._changed = asyncio.Event()
        self._is_finished = False
        self._is_discarded = False

    async def put(self, channel: int, data: bytes) -> None:
        """Add output, and then wait until there is room for more."""
        if not self._is_discarded:
            self._items.append((channel, data))
            self._size_bytes += len(data) + _FRAME_OVERHEAD_BYTES
            self._changed.set()
        while self._size_bytes > MAX_UNREAD_BYTES and not self._is_discarded:
            await self._next_change()

    async def take(self) -> tuple[int, bytes] | None:
        """Return the oldest output, waiting for some if necessary, or None at the end."""
        while not self._items:
            if self._is_finished:
                return None
            await self._next_change()
        item = self._items.popleft()
        self._size_bytes -= len(item[1]) + _FRAME_OVERHEAD_BYTES
        self._changed.set()
        return item

    def finish(self) -> None:
        """Note that no more output will come."""
        self._is_finished = True
        self._changed.set()

    def discard(self) -> None:
        """Drop further output, so that it does not block the command."""
        self._is_discarded = True
        self._changed.set()

    async def _next_change(self) -> None:
        self._changed.clear()
        await self._changed.wait()


def find_default_container(pod: JsonObject) -> str:
    """Return the container that kubectl's annotation names, or the only one, or an empty string."""
    names = [each["name"] for each in meta.spec(pod)["containers"]]
    named = meta.annotations(pod).get(DEFAULT_CONTAINER_ANNOTATION, "")
    if named in (*names, *(each["name"] for each in meta.spec(pod).get("initContainers") or ())):
        return named
    return str(names[0]) if len(names) == 1 else ""


async def resolve_ambiguity(client: RequestSender, target: pb.Target, error: errors.ApiError) -> str:
    """Return the default container if a request was rejected for naming none, or else an empty string.

    Reading the pod only then spares most calls a request.
    """
    if error.code != 400:
        return ""
    try:
        pod = await client.resource("", "v1", "pods").get(target.name, namespace=target.namespace)
    except errors.ApiError:
        return ""
    return find_default_container(pod) if len(meta.spec(pod)["containers"]) > 1 else ""


async def stream_messages(
    client: RequestSender, method: str, request: bytes | AsyncIterator[bytes], *, retry: bool = False
) -> AsyncGenerator[bytes]:
    """Make a streaming call and yield its encoded messages. Calling `aclose` on the generator ends the call."""
    stream = client.stream(method, request, retry=retry)
    async with contextlib.aclosing(stream):
        async for message in stream:
            assert isinstance(message, bytes)
            yield message
