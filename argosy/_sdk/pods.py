"""The client's handle for pods, which adds logs, exec, attach and copying to the usual operations.

async for line in client.pods.logs("web-0", namespace="default", follow=True): ...
done = await client.pods.exec("web-0", ["cat", "/etc/hostname"], namespace="default")
async with client.pods.open_exec("web-0", ["sh"], namespace="default", stdin=True, tty=True) as process: ...
"""

import asyncio
import contextlib
import os
from collections.abc import AsyncIterator, Callable, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final

import orjson

from argosy._base.errors import UserError
from argosy._base.pb import api_pb2 as pb
from argosy._base.tasks import background
from argosy._kube.objects import errors
from argosy._sdk.process import Process
from argosy._sdk.resource import Resource
from argosy._wire.streaming.remotecommand import STDERR, STDOUT

if TYPE_CHECKING:
    from datetime import datetime
    from pathlib import Path

MAX_OUTPUT_BYTES: Final = 16 << 20
"""The most output that `Pods.exec` collects."""
MAX_QUOTED_BYTES: Final = 2000


@dataclass(frozen=True)
class ExecResult:
    """The output and exit code of a command that `Pods.exec` ran."""

    stdout: bytes
    stderr: bytes
    exit_code: int


class ExecFailed(UserError):
    """A command that `Pods.exec` ran with `check` has a non-zero exit code. The message ends with its output."""

    result: ExecResult
    """The command's output and exit code."""


class Pods(Resource):
    """The type of `client.pods`: a `Resource` that can also read logs, run commands and copy files."""

    def _pod_target(self, name: str, namespace: str) -> pb.Target:
        return self._checked_target(name, namespace or self.client.namespace or "default")

    async def log_chunks(
        self,
        name: str,
        *,
        namespace: str = "",
        container: str = "",
        follow: bool = False,
        previous: bool = False,
        timestamps: bool = False,
        since_s: float = 0,
        since_time: datetime | str | None = None,
        tail_lines: int | None = None,
        limit_bytes: int = 0,
    ) -> AsyncIterator[bytes]:
        """Yield a container's log as raw bytes.

        `container` is optional if the pod has only one, or has the annotation
        `kubectl.kubernetes.io/default-container`. `previous` selects the container's previous run. `since_time` is
        a datetime with a time zone or an RFC 3339 time, and includes the lines of that very moment.

        With `follow`, wait for the container to start, and continue until it exits. A broken request is resumed with
        no line lost or repeated, for up to eight times the client's `patience_s`. That needs permission to get the
        pod. Raises ApiError 410 if lines may be gone for good, 404 if the pod is deleted before the container
        starts, and 400 if it can never start.
        """
        from argosy._sdk.pod_logs import single

        start = single.build_start(since_s, since_time, tail_lines)
        query = single.LogQuery(container, follow, previous, timestamps, start, limit_bytes)
        chunks = single.read_chunks(self.client, self._pod_target(name, namespace), query)
        async with contextlib.aclosing(chunks):
            async for chunk in chunks:
                yield chunk

    async def logs(
        self,
        name: str,
        *,
        namespace: str = "",
        container: str = "",
        follow: bool = False,
        previous: bool = False,
        timestamps: bool = False,
        since_s: float = 0,
        since_time: datetime | str | None = None,
        tail_lines: int | None = None,
        limit_bytes: int = 0,
    ) -> AsyncIterator[str]:
        """Yield a container's log line by line, without line endings. The arguments are those of `log_chunks`.

        Invalid UTF-8 is replaced, and lines over 1 MiB are split.
        """
        from argosy._sdk.pod_logs.lines import LineSplitter, decode_line

        splitter = LineSplitter()
        chunks = self.log_chunks(
            name,
            namespace=namespace,
            container=container,
            follow=follow,
            previous=previous,
            timestamps=timestamps,
            since_s=since_s,
            since_time=since_time,
            tail_lines=tail_lines,
            limit_bytes=limit_bytes,
        )
        async with contextlib.aclosing(chunks):  # type: ignore[type-var]
            async for chunk in chunks:
                for line in splitter.split(chunk):
                    yield decode_line(line)
            if splitter.rest:
                yield decode_line(splitter.rest)

    async def exec(
        self,
        name: str,
        command: Sequence[str],
        *,
        namespace: str = "",
        container: str = "",
        stdin: bytes | None = None,
        check: bool = False,
        timeout_s: float = 60.0,
    ) -> ExecResult:
        """Run a command in a container and return its output and exit code.

        A non-zero exit code raises `ExecFailed` only with `check`. `container` is chosen as in `log_chunks`.

        Raises ApiError: 400, 403 or 404 if the request is rejected, 500 if the command cannot start, 504 after
        `timeout_s` (the command may keep running), and 413 if its output exceeds 16 MiB.
        """
        if isinstance(stdin, str):
            raise TypeError("stdin must be bytes; pass text as text.encode()")
        try:
            async with (
                asyncio.timeout(timeout_s),
                self.open_exec(
                    name, command, namespace=namespace, container=container, stdin=stdin is not None
                ) as process,
            ):
                done = await background.run_with_helper(_collect_output(process), _write_stdin(process, stdin or b""))
        except TimeoutError:
            raise errors.timeout(f"the command in pod {name} did not finish within {timeout_s:g} s") from None
        if check and done.exit_code:
            output = (done.stderr or done.stdout)[-MAX_QUOTED_BYTES:].decode("utf-8", "replace").strip()
            summary = f"{command[0]} exited with code {done.exit_code} in pod {name}"
            error = ExecFailed(f"{summary}: {output}" if output else summary)
            error.result = done
            raise error
        return done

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
        return self._process("Exec", self._pod_target(name, namespace), container, stdin, tty, command=list(command))

    def attach(
        self, name: str, *, namespace: str = "", container: str = "", stdin: bool = False, tty: bool = False
    ) -> Process:
        """Return a connection to a container's main process, to be used like the result of `open_exec`.

        `stdin` and `tty` need the same settings in the container's spec.
        """
        return self._process("Attach", self._pod_target(name, namespace), container, stdin, tty)

    def _process(
        self, method: str, target: pb.Target, container: str, stdin: bool, tty: bool, **more: Any
    ) -> Process:
        options = {"container": container or None, "stdin": stdin, "stdout": True, "stderr": not tty, "tty": tty}
        start = pb.ExecFrame.Start(target=target, options_json=orjson.dumps(more | options))
        return Process(self.client, pb.ExecFrame(start=start), method)

    async def copy_to(
        self, name: str, source: str | os.PathLike[str], destination: str, *, namespace: str = "", container: str = ""
    ) -> None:
        """Copy a local file or directory into a container, which needs `tar`.

        If `destination` is an existing directory, the copy is placed inside it. Raises OSError if `source` cannot be
        read, and ApiError if the copy fails.
        """
        from argosy._sdk.file_copy import copying

        async with self._explaining_end(name, namespace):
            await copying.upload(self._commands(name, namespace, container), os.fspath(source), destination)

    async def copy_from(
        self, name: str, source: str, destination: str | os.PathLike[str], *, namespace: str = "", container: str = ""
    ) -> Path:
        """Copy a file or directory out of a container, which needs `tar`, and return the path of the copy.

        If `destination` is an existing directory, the copy is placed inside it. Symbolic links and special files
        inside a directory are skipped with a warning. Raises ApiError if the copy fails, with 400 if the pod has
        finished, or if the container tries to write outside `destination`.
        """
        from argosy._sdk.file_copy import copying

        async with self._explaining_end(name, namespace):
            return await copying.download(self._commands(name, namespace, container), source, os.fspath(destination))

    @contextlib.asynccontextmanager
    async def _explaining_end(self, name: str, namespace: str) -> AsyncIterator[None]:
        """Replace the kubelet's "container not found" for a pod that has finished."""
        try:
            yield
        except errors.ApiError as error:
            from argosy._sdk.watch import is_finished

            pod = {}
            if error.code in (400, 404, 500):
                with contextlib.suppress(errors.ApiError):
                    pod = await self.get(name, namespace=namespace or self.client.namespace or "default")
            if not is_finished(pod):
                raise
            raise errors.bad_request(
                f"cannot copy files, because pod {name} has finished; to get a Job's files, pass outputs to jobs.run"
            ) from None

    def _commands(self, name: str, namespace: str, container: str) -> Callable[[Sequence[str], bool], Process]:
        return lambda command, stdin: self.open_exec(
            name, command, namespace=namespace, container=container, stdin=stdin
        )


async def _collect_output(process: Process) -> ExecResult:
    output: dict[int, list[bytes]] = {STDOUT: [], STDERR: []}
    size_bytes = 0
    async for channel, data in process:
        output[channel].append(data)
        size_bytes += len(data)
        if size_bytes > MAX_OUTPUT_BYTES:
            raise errors.too_large(f"the command wrote more than {MAX_OUTPUT_BYTES} bytes")
    return ExecResult(b"".join(output[STDOUT]), b"".join(output[STDERR]), process.exit_code)


async def _write_stdin(process: Process, data: bytes) -> None:
    await process.write(data)
    await process.close_stdin()
