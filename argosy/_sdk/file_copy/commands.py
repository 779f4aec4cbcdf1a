"""Runs a command such as `tar` in a container, and streams its input and output."""

import asyncio
import math
from collections.abc import Callable, Iterable, Iterator
from typing import Final

from argosy._base.tasks import background
from argosy._kube.objects import errors
from argosy._sdk.file_copy.archives import CHUNK_BYTES
from argosy._sdk.process import Process
from argosy._wire.streaming.remotecommand import STDOUT

MAX_ERROR_BYTES: Final = 4 << 10
STALL_S: Final = 5.0
"""An upload has failed if tar prints an error and then nothing happens for this long. containerd may never report the
exit of a command that leaves much of its input unread.
"""


class CommandError(Exception):
    """A command has run and failed. The message is its error output."""

    def __init__(self, stderr: bytes, exit_code: int | None) -> None:
        super().__init__(stderr.decode("utf-8", "replace").strip() or "it printed no message")
        self.exit_code = exit_code


async def run(
    process: Process,
    stdin: Iterable[bytes] | None = None,
    on_output: Callable[[bytes], object] = len,
    silence_s: float = math.inf,
) -> None:
    """Run a command to its end. Raises CommandError, or ApiError, with 504 if no data moves for `silence_s`."""
    stderr = b""
    now_s = asyncio.get_running_loop().time
    moved_at_s = now_s()

    async def feed(chunks: Iterable[bytes]) -> None:
        nonlocal moved_at_s
        for data in _join_small(chunks):
            await process.write(data)
            moved_at_s = now_s()
        await process.close_stdin()

    async def read() -> None:
        nonlocal stderr, moved_at_s
        async for channel, data in process:
            if channel == STDOUT:
                on_output(data)
            else:
                stderr = (stderr + data)[:MAX_ERROR_BYTES]
            moved_at_s = now_s()

    async def converse() -> None:
        async with process:
            await (read() if stdin is None else background.run_with_helper(read(), feed(stdin)))

    async def fail_if_stalled() -> None:
        while now_s() - moved_at_s < silence_s:
            await asyncio.sleep(1.0)
            if stderr and stdin is not None and now_s() - moved_at_s >= STALL_S:
                raise CommandError(stderr, None)
        raise errors.timeout(f"no data has reached or left the container for {silence_s:g} s")

    await background.run_with_helper(converse(), fail_if_stalled())
    if process.exit_code:
        raise CommandError(stderr, process.exit_code)


def _join_small(chunks: Iterable[bytes]) -> Iterator[bytes]:
    """Yield the same data in fewer parts, so that a small file and its header need no messages of their own."""
    joined = b""
    for chunk in chunks:
        joined += chunk
        if len(joined) >= CHUNK_BYTES // 8:
            yield joined
            joined = b""
    yield joined
