"""Splits a log into lines, and defines the line that is reported with its origin. Does no I/O."""

import io
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

MAX_LINE_BYTES: Final = 1 << 20
"""Log lines longer than this are split."""
LOSS_NOTICE: Final = b"[log lines are missing: the kubelet rotated them away before they were read]\n"
"""What Argosy's kubelet sends in place of deleted files. It never has a timestamp, so no container can imitate it."""
_MAX_CONTINUATION_BYTES: Final = 3


@dataclass(frozen=True, slots=True)
class LogLine:
    """A line of a container's log, with its origin. It prints as `POD/CONTAINER: TEXT`."""

    pod: str
    container: str
    restart_count: int
    """How often the container had restarted in this pod before it wrote the line."""
    timestamp: str
    """When the line was written, in RFC 3339 format. `since_time` accepts it."""
    text: str
    """The line without its ending. Invalid UTF-8 is replaced, and lines over 1 MiB are split."""
    is_gap: bool = False
    """Whether this stands for lines that may be lost. `text` then gives the reason, and `timestamp` is empty."""

    def __str__(self) -> str:
        return f"{'/'.join(filter(None, (self.pod, self.container)))}: {self.text}".removeprefix(": ")


def gap_line(pod: str, container: str, restart_count: int, reason: str) -> LogLine:
    """Return the line that stands for lost ones."""
    return LogLine(pod, container, restart_count, "", f"[log lines may be missing: {reason}]", is_gap=True)


def decode_line(line: bytes) -> str:
    """Return a line's text without its ending."""
    return line.removesuffix(b"\n").decode("utf-8", "replace")


class LineSplitter:
    """Turns chunks into lines that keep their endings. The result does not depend on where the chunks end."""

    def __init__(self) -> None:
        self.rest = b""
        """The start of a line whose end has not arrived."""

    def split(self, chunk: bytes) -> list[bytes]:
        """Return the lines that a chunk completes. A long line comes in parts, and only the last has the ending."""
        data = self.rest + chunk
        lines = io.BytesIO(data).readlines()
        if len(data) > MAX_LINE_BYTES:
            lines = [part for line in lines for part in _cut(line)]
        self.rest = lines.pop() if lines and not lines[-1].endswith(b"\n") else b""
        return lines


def _cut(line: bytes) -> Iterator[bytes]:
    while len(line) - line.endswith(b"\n") > MAX_LINE_BYTES:
        end = MAX_LINE_BYTES
        while line[end] & 0xC0 == 0x80 and end > MAX_LINE_BYTES - _MAX_CONTINUATION_BYTES:
            end -= 1  # This byte continues a UTF-8 character.
        yield line[:end]
        line = line[end:]
    yield line
