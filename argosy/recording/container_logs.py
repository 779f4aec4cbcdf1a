"""Lines of a recording from a container's log as runtimes write it: `TIME STREAM F|P TEXT`."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import datetime

from argosy.recording.file_format import Line


def lines(output: Line) -> Iterator[Line]:
    """`output` has whole lines of a log's file as its `text`, and the fields that say whose it is."""
    begun: dict[str, str] = {}
    """By stream: a runtime splits long lines, and marks all but the last piece with P."""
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
