"""Reads a container's CRI-format log file for `kubectl logs`.

A line is `TIME STREAM TAG CONTENT`, where TAG starts with P for a partial line and F for its final part
(k8s.io/cri-client `pkg/logs`). `KubeletServer` calls this. The runtime writes the file, which may be rotated while it
is being followed.

Upstream loses the files that a slow follower has missed without a word. Here it reads those that are left, and gets a
notice in place of the others.
"""

import asyncio
import contextlib
import os
from collections.abc import AsyncGenerator, Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from argosy._kube.objects.times import parse_rfc3339
from argosy._sdk.pod_logs.lines import LOSS_NOTICE
from argosy.node_agent.runtime import rotated_logs
from argosy.node_agent.runtime.interface import NOT_FOUND, ContainerState, ContainerStatus, RuntimeFailure

CHUNK_BYTES: Final = 64 << 10
MAX_LINE_BYTES: Final = 1 << 20
"""Longer runs without a line break are split into lines."""
MAX_OPEN_ATTEMPTS: Final = 5
POLL_MIN_S: Final = 0.02
POLL_MAX_S: Final = 0.25
RUNNING_CHECK_INTERVAL_S: Final = 0.5


class InvalidLogOptions(ValueError):
    """The log options are invalid. The message says which."""


@dataclass(frozen=True)
class LogOptions:
    """The fields of PodLogOptions that the kubelet handles."""

    follow: bool = False
    previous: bool = False
    timestamps: bool = False
    tail_lines: int | None = None
    since_s: float | None = None
    """Unix time; earlier lines are left out."""
    limit_bytes: int | None = None
    stream: str = ""
    """`stdout` or `stderr` alone; empty: both."""
    is_resuming: bool = False
    """Whether the reader keeps its place by timestamps, and so also wants the lines of rotated files."""


def parse_options(values: Mapping[str, Sequence[str]], now: float) -> LogOptions:
    """Parse log options from a query. Raises InvalidLogOptions if they are invalid."""

    def one(name: str) -> str:
        return (values.get(name) or ("",))[-1]

    def flag(name: str) -> bool:
        text = one(name).lower()
        if text not in ("", "true", "false", "1", "0", "t", "f"):
            raise InvalidLogOptions(f"{name} must be true or false")
        return text in ("true", "1", "t")

    def number(name: str, least: int) -> int | None:
        text = one(name)
        if not text:
            return None
        try:
            value = int(text)
        except ValueError:
            raise InvalidLogOptions(f"{name} must be a number") from None
        if value < least:
            raise InvalidLogOptions(f"{name} must be at least {least}")
        return value

    since_seconds = number("sinceSeconds", 1)
    since = None if since_seconds is None else now - since_seconds
    if one("sinceTime"):
        if since is not None:
            raise InvalidLogOptions("at most one of sinceTime or sinceSeconds may be specified")
        try:
            since = parse_rfc3339(one("sinceTime"))
        except ValueError:
            raise InvalidLogOptions("sinceTime must be an RFC 3339 time") from None
    stream = one("stream").lower()
    if stream not in ("", "all", "stdout", "stderr"):
        raise InvalidLogOptions("stream must be All, Stdout or Stderr")
    return LogOptions(
        follow=flag("follow"),
        previous=flag("previous"),
        timestamps=flag("timestamps"),
        tail_lines=number("tailLines", 0),
        since_s=since,
        limit_bytes=number("limitBytes", 1),
        stream="" if stream == "all" else stream,
        is_resuming=flag("timestamps") and bool(one("sinceTime")) and not one("tailLines"),
    )


class LogFormatter:
    """Converts CRI log lines to output, applying the options. It does no I/O."""

    def __init__(self, options: LogOptions) -> None:
        self._options = options
        self._left = options.limit_bytes
        self._is_in_line = False
        """Whether the last entry, of either stream, was a partial line. A timestamp only ever starts a line."""
        self._late_enough = options.since_s is None

    @property
    def is_limit_reached(self) -> bool:
        """Whether limitBytes has been reached."""
        return self._left == 0

    def format_line(self, line: bytes) -> bytes:
        """Return the output for one line, given without its newline. Lines not in CRI format are passed through."""
        if line.startswith(b"\0"):  # A power cut leaves zeros in place of unsynced lines.
            return b""
        parts = line.split(b" ", 3)
        if len(parts) < 3 or parts[1] not in (b"stdout", b"stderr"):
            return self._limit(line + b"\n") if self._late_enough and not self._options.stream else b""
        time, stream, tags = parts[:3]
        content = parts[3] if len(parts) == 4 else b""
        if self._options.stream and stream.decode() != self._options.stream:
            return b""
        partial = tags.startswith(b"P")
        middle, self._is_in_line = self._is_in_line, partial
        if not self._late_enough:
            if not self._is_late(time):
                return b""
            self._late_enough = True
        prefix = _fix_width(time) + b" " if self._options.timestamps and not middle else b""
        return self._limit(prefix + content + (b"" if partial else b"\n"))

    def format_loss(self) -> bytes:
        """Return the line that stands for deleted files."""
        ending, self._is_in_line = b"\n" * (self._is_in_line and self._late_enough), False
        return self._limit(ending + LOSS_NOTICE)

    def _is_late(self, time: bytes) -> bool:
        assert self._options.since_s is not None
        try:
            return parse_rfc3339(time.decode()) >= self._options.since_s
        except ValueError:
            return True

    def _limit(self, data: bytes) -> bytes:
        if self._left is None:
            return data
        data = data[: self._left]
        self._left -= len(data)
        return data


def _fix_width(time: bytes) -> bytes:
    """Pad a timestamp to nine fractional digits, so that columns line up."""
    for position, char in enumerate(time[19:], 19):
        if char in b"Z+-":
            fraction = time[20:position] if time[19:20] == b"." else b""
            return time[:19] + b"." + fraction.ljust(9, b"0") + time[position:]
    return time


def tail_offset(fd: int, lines: int) -> int:
    """Return the offset of the last `lines` lines. The parts of a split line count as one, ended or not."""
    size = os.fstat(fd).st_size
    if lines == 0:
        return size
    position, rest, found = size, b"", 0
    while position > 0:
        start = max(0, position - CHUNK_BYTES)
        block = os.pread(fd, position - start, start) + rest
        pieces = block.split(b"\n")
        offset = start + len(block)
        for index in range(len(pieces) - 1, 0, -1):
            begin = offset - len(pieces[index])
            if pieces[index] and (not found or _ends_line(pieces[index])):
                found += 1
                if found > lines:
                    return begin + len(pieces[index]) + 1
            offset = begin - 1
        rest, position = pieces[0], start
        if len(rest) > MAX_LINE_BYTES:
            return position + len(rest)
    return len(rest) + 1 if rest and _ends_line(rest) and found + 1 > lines else 0


def _ends_line(line: bytes) -> bool:
    parts = line.split(b" ", 3)
    return len(parts) < 3 or not parts[2].startswith(b"P")


async def may_be_running(read_status: Callable[[str], Awaitable[ContainerStatus]], container_id: str) -> bool:
    """Return False only if the runtime reports that a container has stopped or is gone.

    Containers outlive a restart of the runtime, so its failure is no exit.
    Upstream: `isContainerRunning` in k8s.io/cri-client.
    """
    try:
        return (await read_status(container_id)).state is ContainerState.RUNNING
    except RuntimeFailure as failure:
        return failure.reason != NOT_FOUND


async def read_log(path: str, options: LogOptions, running: Callable[[], Awaitable[bool]]) -> AsyncGenerator[bytes]:
    """Yield the log's text in chunks. With `follow`, continue until the container has stopped and all is read.

    `running` returns whether the container still runs. Raises FileNotFoundError if there is no log.
    """
    reader = await _open_first(path, options)
    try:
        if options.tail_lines is not None:
            reader.offset = tail_offset(reader.fd, options.tail_lines)
        formatter = LogFormatter(options)
        while True:
            if text := reader.read(formatter):
                yield text
                await asyncio.sleep(0)
            elif not reader.more:
                if not (options.follow or reader.number) or formatter.is_limit_reached:
                    break
                following = await _wait(reader, path, running if options.follow else _is_never_running)
                if following is None:
                    options, reader.number = LogOptions(), 0
                elif following is not reader:
                    os.close(reader.fd)
                    reader = following
            if formatter.is_limit_reached:
                break
        if text := reader.last(formatter):
            yield text
    finally:
        os.close(reader.fd)


async def _is_never_running() -> bool:
    return False


async def _open_first(path: str, options: LogOptions) -> _Reader:
    """Open the file in which the requested lines begin."""
    if options.is_resuming and options.since_s is not None:
        for _ in range(MAX_OPEN_ATTEMPTS):
            with contextlib.suppress(FileNotFoundError):  # It was just compressed or deleted.
                rotated = rotated_logs.list_rotated_logs(path)
                number = next((each for each in rotated if os.stat(rotated[each]).st_mtime >= options.since_s), 0)
                if not number:
                    break
                fd = await asyncio.to_thread(rotated_logs.open_log, rotated[number])
                has_loss = number == min(rotated) > 1 and not _begins_before(fd, options.since_s)
                return _Reader(fd, number, follows_loss=has_loss)
    return _Reader(os.open(path, os.O_RDONLY | os.O_CLOEXEC))


def _begins_before(fd: int, unix_s: float) -> bool:
    try:
        return parse_rfc3339(os.pread(fd, 64, 0).partition(b" ")[0].decode()) < unix_s
    except ValueError:
        return False


class _Reader:
    """Reads whole lines from a growing file."""

    def __init__(self, fd: int, number: int = 0, *, follows_loss: bool = False) -> None:
        self.fd = fd
        self._follows_loss = follows_loss
        self.number = number
        """The rotation number, if it was known when the file was opened."""
        self.offset = 0
        self.more = True
        self._rest = b""

    def read(self, formatter: LogFormatter) -> bytes:
        """Read the next chunk of the container's log file, and return its complete lines as formatted by `formatter`.

        The result may be empty before the end of the file. Check the attribute `self.more` to learn whether any data
        was read.
        """
        if self._follows_loss:
            self._follows_loss = False
            return formatter.format_loss()
        data = os.pread(self.fd, CHUNK_BYTES, self.offset)
        self.more = bool(data)
        self.offset += len(data)
        *lines, self._rest = (self._rest + data).split(b"\n")
        if len(self._rest) > MAX_LINE_BYTES:
            lines.append(self._rest)
            self._rest = b""
        return b"".join(formatter.format_line(line) for line in lines)

    def last(self, formatter: LogFormatter) -> bytes:
        """Return the formatted output for a final log line that has no newline, or empty bytes if there is none."""
        rest, self._rest = self._rest, b""
        return formatter.format_line(rest) if rest else b""


async def _wait(reader: _Reader, path: str, running: Callable[[], Awaitable[bool]]) -> _Reader | None:
    """Wait until a followed container log has more data, and return the reader from which to read it.

    That is `reader` itself, or a new reader if the log at `path` was rotated. Return None if there is no more data
    and the container has stopped.
    """
    pause_s, waited_s = POLL_MIN_S, RUNNING_CHECK_INTERVAL_S
    while True:
        alive = True
        if waited_s >= RUNNING_CHECK_INTERVAL_S:
            alive, waited_s = await running(), 0.0
        size = os.fstat(reader.fd).st_size
        if size != reader.offset:
            if size < reader.offset:
                reader.offset = 0
            return reader
        # A reader that lags must pass through every rotated log.
        own = reader.number or rotated_logs.rotation_number(reader.fd, path)
        if rotated_logs.find_next_log(reader.fd, path, own)[1]:
            await asyncio.sleep(POLL_MIN_S)  # The runtime may still be writing the last line.
            if os.fstat(reader.fd).st_size > reader.offset:
                return reader
            if following := await _open_next(reader, path):
                return following
            continue
        if not alive:
            return None
        await asyncio.sleep(pause_s)
        waited_s += pause_s
        pause_s = min(POLL_MAX_S, pause_s * 1.5)


async def _open_next(reader: _Reader, path: str) -> _Reader | None:
    """Open the file after a reader's own, or return None if that was just renamed, compressed or deleted."""
    own = reader.number or rotated_logs.rotation_number(reader.fd, path)
    number, successor = rotated_logs.find_next_log(reader.fd, path, own)
    try:
        # The current file is opened without yielding, so that the rotator cannot rename it in between.
        fd = await asyncio.to_thread(rotated_logs.open_log, successor) if number else rotated_logs.open_log(successor)
    except FileNotFoundError:
        return None
    return _Reader(fd, number, follows_loss=number > own + 1)
