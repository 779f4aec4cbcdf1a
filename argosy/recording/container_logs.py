"""Converts container logs in the CRI format, `TIME STREAM F|P TEXT`, to the lines of a recording."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import datetime

from argosy.recording.file_format import Line


def lines(output: Line) -> Iterator[Line]:
    """Yield a recording's `log` line for each CRI log entry in `output["text"]`, copying the other fields of
    `output`. The text must consist of whole lines.
    """
    begun: dict[str, str] = {}
    """The partial line of each stream. A runtime splits long lines and marks all but the last piece with P."""
    line = output
    for written in output["text"].removesuffix("\n").split("\n"):
        stamp, stream, tag, text = (*written.split(" ", 3), "", "", "")[:4]
        try:
            t = datetime.fromisoformat(stamp).timestamp()
        except ValueError:
            t, stream, tag, text = output["t"], "stdout", "F", written
        line = {**output, "type": "log", "t": t, "stream": stream, "text": begun.pop(stream, "") + text}
        if tag == "P":
            begun[stream] = line["text"]
        else:
            yield line
    yield from ({**line, "stream": stream, "text": text} for stream, text in begun.items())
