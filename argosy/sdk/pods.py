"""The client's handle for pods, which adds logs and exec to the usual operations.

    async for line in client.pods.logs("web-0", namespace="default", follow=True): ...
    done = await client.pods.exec("web-0", ["cat", "/etc/hostname"], namespace="default")
    async with client.pods.open_exec("web-0", ["sh"], namespace="default", stdin=True, tty=True) as process: ...

Channels and exit codes follow Kubernetes' remotecommand protocol (`argosy.streaming.remotecommand`).
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncGenerator, AsyncIterator, Sequence
from dataclasses import dataclass
from types import TracebackType
from typing import Any, Final

import orjson

from argosy.objects import errors
from argosy.objects.types import JsonObject
from argosy.pb import api_pb2 as pb
from argosy.sdk.caller import RequestSender
from argosy.sdk.resource import Resource
from argosy.streaming import remotecommand
from argosy.streaming.remotecommand import CLOSE_CHANNEL, ERROR_CHANNEL, RESIZE_CHANNEL, STDERR, STDIN, STDOUT
from argosy.tasks import background

MAX_LINE_BYTES: Final = 1 << 20
"""Log lines longer than this are split."""
MAX_OUTPUT_BYTES: Final = 16 << 20
"""The most output that `Pods.exec` collects."""
MAX_QUEUED_FRAMES: Final = 16
FRAME_BYTES: Final = 64 << 10


@dataclass(frozen=True)
class ExecResult:
    """The output and exit code of a command that `Pods.exec` ran."""

    stdout: bytes
    stderr: bytes
    exit_code: int


class Pods(Resource):
    """The type of `client.pods`: a `Resource` that can also read logs and run commands in containers."""

    def _pod_target(self, name: str, namespace: str) -> pb.Target:
        return self.target(name, namespace or self.client.implied_namespace or "default")

    async def log_chunks(
        self,
        name: str,
        *,
        namespace: str = "",
        container: str = "",
        follow: bool = False,
        previous: bool = False,
        timestamps: bool = False,
        since_s: int = 0,
        tail_lines: int | None = None,
        limit_bytes: int = 0,
    ) -> AsyncIterator[bytes]:
        """Yield a container's log as raw bytes. With `follow`, continue until the container exits.

        `container` is optional if the pod has only one. `previous` selects the container's previous run.
        """
        options: dict[str, Any] = {"follow": follow, "previous": previous, "timestamps": timestamps}
        options |= {"container": container} if container else {}
        options |= {"sinceSeconds": since_s} if since_s else {}
        options |= {"tailLines": tail_lines} if tail_lines is not None else {}
        options |= {"limitBytes": limit_bytes} if limit_bytes else {}
        request = pb.LogRequest(target=self._pod_target(name, namespace), options_json=orjson.dumps(options))
        async with contextlib.aclosing(
            _stream_messages(self.client, "Log", request.SerializeToString(), retry=True)
        ) as messages:
            async for message in messages:
                yield pb.Chunk.FromString(message).data

    async def logs(
        self,
        name: str,
        *,
        namespace: str = "",
        container: str = "",
        follow: bool = False,
        previous: bool = False,
        timestamps: bool = False,
        since_s: int = 0,
        tail_lines: int | None = None,
        limit_bytes: int = 0,
    ) -> AsyncIterator[str]:
        """Yield a container's log line by line, without line endings. The arguments are those of `log_chunks`.

        Invalid UTF-8 is replaced, and lines over 1 MiB are split.
        """
        rest = b""
        chunks = self.log_chunks(
            name,
            namespace=namespace,
            container=container,
            follow=follow,
            previous=previous,
            timestamps=timestamps,
            since_s=since_s,
            tail_lines=tail_lines,
            limit_bytes=limit_bytes,
        )
        async with contextlib.aclosing(chunks):  # type: ignore[type-var]
            async for chunk in chunks:
                *lines, rest = (rest + chunk).split(b"\n")
                for line in lines:
                    yield line.decode("utf-8", "replace")
                while len(rest) > MAX_LINE_BYTES:
                    yield rest[:MAX_LINE_BYTES].decode("utf-8", "replace")
                    rest = rest[MAX_LINE_BYTES:]
            if rest:
                yield rest.decode("utf-8", "replace")

    async def exec(
        self,
        name: str,
        command: Sequence[str],
        *,
        namespace: str = "",
        container: str = "",
        stdin: bytes | None = None,
        timeout_s: float = 60.0,
    ) -> ExecResult:
        """Run a command in a container and return its output and exit code. A non-zero exit code does not raise.

        Raises ApiError: 400, 403 or 404 if the request is rejected, 500 if the command cannot start, 504 after
        `timeout_s` (the command may keep running), and 413 if its output exceeds 16 MiB.
        """
        output: dict[int, list[bytes]] = {STDOUT: [], STDERR: []}
        size_bytes = 0
        try:
            async with (
                asyncio.timeout(timeout_s),
                self.open_exec(
                    name, command, namespace=namespace, container=container, stdin=stdin is not None
                ) as process,
            ):
                feeding = background.spawn(_write_stdin(process, stdin or b""), "exec stdin")
                try:
                    async for channel, data in process:
                        output[channel].append(data)
                        size_bytes += len(data)
                        if size_bytes > MAX_OUTPUT_BYTES:
                            raise errors.too_large(f"the command wrote more than {MAX_OUTPUT_BYTES} bytes")
                finally:
                    feeding.cancel()
                    await asyncio.gather(feeding, return_exceptions=True)
                return ExecResult(b"".join(output[STDOUT]), b"".join(output[STDERR]), process.exit_code)
        except TimeoutError:
            raise errors.timeout(f"the command in pod {name} did not finish within {timeout_s:g} s") from None

    def open_exec(
        self,
        name: str,
        command: Sequence[str],
        *,
        namespace: str = "",
        container: str = "",
        stdin: bool = False,
        tty: bool = False,
    ) -> Process:
        """Return an interactive command, to be used with `async with`. With `tty`, all output arrives on stdout."""
        if isinstance(command, str):
            raise TypeError(
                "command must be a list of arguments; use ['sh', '-c', COMMAND] to run a shell command line"
            )
        options = {
            "command": list(command),
            "container": container or None,
            "stdin": stdin,
            "stdout": True,
            "stderr": not tty,
            "tty": tty,
        }
        start = pb.ExecFrame.Start(target=self._pod_target(name, namespace), options_json=orjson.dumps(options))
        return Process(self.client, pb.ExecFrame(start=start))


class Process:
    """A command running in a container, as returned by `Pods.open_exec`.

    Iterate over it with `async for` to get `(channel, data)` pairs, where channel is 1 for stdout and 2 for stderr.
    Iteration raises ApiError if the command cannot start or the connection is lost.
    """

    def __init__(self, client: RequestSender, start: pb.ExecFrame) -> None:
        self._client = client
        self._start = start
        self._queue: asyncio.Queue[pb.ExecFrame | None] = asyncio.Queue(MAX_QUEUED_FRAMES)
        self._ended = asyncio.Event()
        self._status: JsonObject | None = None
        self._messages: AsyncGenerator[bytes, None] | None = None

    async def __aenter__(self) -> Process:
        self._messages = _stream_messages(self._client, "Exec", self._frames())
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
                elif frame.channel in (STDOUT, STDERR) and frame.data:
                    yield frame.channel, frame.data
        finally:
            self._end()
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
        """Queue a frame, waiting for room only until the command exits."""
        if self._ended.is_set():
            return
        putting = asyncio.ensure_future(self._queue.put(frame))
        ended = asyncio.ensure_future(self._ended.wait())
        try:
            await asyncio.wait((putting, ended), return_when=asyncio.FIRST_COMPLETED)
        finally:
            putting.cancel()
            ended.cancel()


async def _write_stdin(process: Process, data: bytes) -> None:
    await process.write(data)
    await process.close_stdin()


async def _stream_messages(
    client: RequestSender, method: str, request: bytes | AsyncIterator[bytes], *, retry: bool = False
) -> AsyncGenerator[bytes, None]:
    """Wrap a streaming call in an async generator, whose type has `aclose`."""
    stream = client.stream(method, request, retry=retry)
    async with contextlib.aclosing(stream):  # type: ignore[type-var]
        async for message in stream:
            assert isinstance(message, bytes)
            yield message
