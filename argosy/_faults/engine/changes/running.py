"""The one runner of commands: those of `--traffic`, `--setup` and steps, and the programs that a check calls itself.

Each run has a process of `command_keeper.py` as its parent, so that its output is bounded and its descendants end.
"""

import asyncio
import contextlib
import json
import os
import socket
import subprocess
import sys
from collections.abc import AsyncIterator, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum, auto
from typing import Final

from argosy._base.errors import describe_error
from argosy._diagnosis.given_values import GivenValues
from argosy._diagnosis.why.explanation import sanitize_line
from argosy._faults.engine.changes import command_keeper

MAX_OUTPUT_CHARS: Final = 2000
_MAX_REPORT_BYTES: Final = 8 * command_keeper.MAX_KEPT_BYTES
"""JSON needs up to six bytes for one."""


class Descendants(StrEnum):
    """What becomes of the processes that a command leaves behind."""

    END = auto()
    """They end with it."""
    SERVE = auto()
    """They run until the caller leaves the block of `start_command`, or is killed."""
    STAY = auto()
    """They are not touched, because the command is Argosy's own, and they are a cluster."""


@dataclass(frozen=True)
class Failure:
    """Why a command failed."""

    ending: str
    """Completes "it …", as in "exited with code 4"."""
    output: str = ""
    """Its last lines, without the values that may be secret."""
    has_timed_out: bool = False

    def __str__(self) -> str:
        return ": ".join(filter(None, [f"it {self.ending}", self.output])).rstrip(".")


@dataclass(frozen=True)
class Ended:
    """A command that has exited."""

    failure: Failure | None
    is_serving: bool = False
    """Whether it has left descendants that still run."""


@contextlib.asynccontextmanager
async def start_command(
    words: Sequence[str],
    environment: Mapping[str, str],
    shown_lines: int = 1,
    descendants: Descendants = Descendants.END,
    timeout_s: float | None = None,
) -> AsyncIterator[Ended]:
    """Run a command, and enter the block once it has exited. It is ended if the caller is cancelled."""
    own, theirs = socket.socketpair()
    with own:
        try:
            with theirs:
                keeper = _start_keeper(theirs)
        except OSError as error:
            yield Ended(Failure(f"could not start: {describe_error(error)}"))
            return
        reader, writer = await asyncio.open_unix_connection(sock=own, limit=_MAX_REPORT_BYTES)
        order = {
            "words": list(map(_encode, words)),
            "environment": {_encode(name): _encode(value) for name, value in environment.items()},
            "descendants": descendants,
        }
        writer.write(json.dumps(order).encode() + b"\n")
        try:
            try:
                report, limit_s = await asyncio.wait_for(_read_line(reader), timeout_s), None
            except TimeoutError:
                writer.write(b"\n")
                report, limit_s = await _read_line(reader), timeout_s
            yield _parse_report(report, words, shown_lines, limit_s)
        finally:
            with contextlib.closing(writer):
                if not (reader.at_eof() or writer.is_closing()):
                    writer.write(b"\n")
                while await _read_line(reader):  # The socket closes when the keeper exits, which it does last.
                    pass
            keeper.wait()


async def run_command(
    words: Sequence[str],
    environment: Mapping[str, str],
    shown_lines: int = 1,
    descendants: Descendants = Descendants.END,
) -> str | None:
    """Run a command, and return why it failed, if it did. It is ended if the caller is cancelled."""
    async with start_command(words, environment, shown_lines, descendants) as ended:
        return str(ended.failure) if ended.failure else None


def _start_keeper(link: socket.socket) -> subprocess.Popen[bytes]:
    # asyncio would kill the keeper when its loop closes, before that has ended the command. With its own
    # session, the keeper survives a signal to this process's group.
    return subprocess.Popen(
        [sys.executable, "-I", "-S", command_keeper.__file__],
        stdin=link.fileno(),
        stdout=subprocess.DEVNULL,
        start_new_session=True,
    )


def _encode(text: str) -> str:
    return os.fsencode(text).decode("latin-1")


async def _read_line(reader: asyncio.StreamReader) -> bytes:
    try:
        return await reader.readline()
    except ConnectionError:  # The keeper has exited without reading a request to stop.
        return b""


def _parse_report(line: bytes, words: Sequence[str], shown_lines: int, exceeded_s: float | None) -> Ended:
    if not line.endswith(b"\n"):
        return Ended(Failure("was lost, because the process that watched it has ended"))
    if "error" in (report := json.loads(line)):
        return Ended(Failure(f"could not start: {words[0]}: {report['error']}"))
    if (code := report["code"]) == 0 and exceeded_s is None:
        return Ended(None, report["is_serving"])
    given = GivenValues()
    given.hide_command(words)
    # A value is redacted before the text is cut, because a part of it would not be recognized.
    lines = given.redact(report["output"])[-MAX_OUTPUT_CHARS:].strip().splitlines()
    output = "\n".join(map(sanitize_line, lines[-shown_lines:]))
    if exceeded_s is not None:
        ending = f"was stopped after {exceeded_s:.0f} s"
    elif code is None:
        ending = "did not exit, although it was killed"
    else:
        ending = f"exited with code {code}" if code > 0 else f"was ended by signal {-code}"
    return Ended(Failure(ending, output, exceeded_s is not None), report["is_serving"])
