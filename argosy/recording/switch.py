"""How a process is told to look at a recording's folder: a Unix socket there, which only the folder's owner reaches.

Whoever starts, stops or saves a recording calls every socket, and hears from each process once that has written all
it knows. A call may bring lines for it to add. Nobody polls, so a cluster that is not recorded does nothing for it.
"""

from __future__ import annotations

import contextlib
import os
import socket
import weakref
from collections.abc import Awaitable, Callable, Iterator
from typing import TYPE_CHECKING, Final

from argosy import logs

if TYPE_CHECKING:
    import asyncio

TIMEOUT_S: Final = 10.0
MAX_CALL_BYTES: Final = 64 << 10
_SUFFIX: Final = ".sock"
_DONE: Final = b"done"
log = logs.get("recording.switch")

Look = Callable[[bytes], Awaitable[bool]]
"""Takes the line that a call brought, if any; gives whether all is written."""


async def serve(folder: str, name: str, look: Look) -> asyncio.Server | None:
    """None where the folder cannot have a socket: the cluster runs all the same."""
    import asyncio  # commands that only call need none

    async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.closing(writer), contextlib.suppress(OSError, ValueError):
            if await look((await reader.readline()).strip()):
                writer.write(_DONE)

    with contextlib.ExitStack() as held:
        try:
            os.makedirs(folder, mode=0o700, exist_ok=True)
            address = held.enter_context(_address(folder, name))
            server = await asyncio.start_unix_server(answer, address, limit=MAX_CALL_BYTES)
        except OSError as error:
            log.error("cannot be told to record", folder=folder, error=error)
            return None
        weakref.finalize(server, held.pop_all().close)  # a server removes its socket by that address at the end
        return server


def call(folder: str, name: str, line: bytes = b"\n", timeout_s: float = TIMEOUT_S) -> bool:
    """Whether that process has written all it knows. One that hangs finds the call when it goes on."""
    try:
        with _address(folder, name) as address, socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as link:
            link.settimeout(timeout_s)
            link.connect(address)
            link.sendall(line)
            return link.recv(len(_DONE)) == _DONE
    except OSError:
        return False


def call_all(folder: str) -> list[str]:
    """The names of those that have written all they know."""
    from concurrent.futures import ThreadPoolExecutor

    found = sorted(os.listdir(folder)) if os.path.isdir(folder) else []
    names = [name.removesuffix(_SUFFIX) for name in found if name.endswith(_SUFFIX)]
    with ThreadPoolExecutor() as threads:
        answers = list(threads.map(lambda name: call(folder, name), names))
    return [name for name, is_done in zip(names, answers, strict=True) if is_done]


@contextlib.contextmanager
def _address(folder: str, name: str) -> Iterator[str]:
    """By way of /proc: a socket's address has room for 107 bytes, and a home folder may be longer."""
    fd = os.open(folder, os.O_PATH | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        yield f"/proc/self/fd/{fd}/{name}{_SUFFIX}"
    finally:
        os.close(fd)
