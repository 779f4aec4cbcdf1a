"""Reads the segments in a recording's directory as they grow, returning each line once."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

import msgspec

from argosy.recording import folder
from argosy.recording.file_format import Line

_LAZY: Final = msgspec.json.Decoder(dict[str, msgspec.Raw])


@dataclass
class _Place:
    """The read position in one part."""

    number: int = 0
    offset_bytes: int = 0
    is_whole: bool = False
    """Whether every line from the start of the segment to this position was readable."""


class Segments:
    """Reads new lines from all segment files in a recording's directory. Each `object` stays an undecoded
    `msgspec.Raw`, because most are duplicates or never used.
    """

    def __init__(self, path: str, begun_s: float) -> None:
        self._folder = path
        self._begun_s = begun_s
        self._places: dict[str, _Place] = {}

    def read(self) -> Iterator[tuple[str, Line]]:
        """Yield each new line with its part's name. Raises OSError if reading fails.

        A `segment` line has `continues` set only if everything before it was read, and `lost` set if earlier segments
        were deleted unread.
        """
        for part, numbers in folder.segments(self._folder).items():
            place = self._places.setdefault(part, _Place())
            for number in numbers:
                if number >= place.number:
                    yield from ((part, line) for line in self._read(part, number, place))

    def _read(self, part: str, number: int, place: _Place) -> Iterator[Line]:
        offset_bytes = place.offset_bytes if number == place.number else 0
        try:
            file = open(folder.segment_path(self._folder, part, number), "rb")  # noqa: SIM115
        except FileNotFoundError:
            return
        with file:
            file.seek(offset_bytes)
            for text in file:
                if not text.endswith(b"\n"):
                    return
                line = _decode(text)
                if offset_bytes == 0:
                    if line is None or line.get("of") != self._begun_s:
                        return  # Its process has not yet been notified of this recording.
                    line["lost"] = number != place.number + 1
                    line["continues"] = line["continues"] and place.is_whole and not line["lost"]
                    place.number, place.is_whole = number, True
                place.offset_bytes = offset_bytes = offset_bytes + len(text)
                if line is None:
                    place.is_whole = False
                else:
                    yield line


def _decode(text: bytes) -> Line | None:
    try:
        fields = _LAZY.decode(text)
        return {name: raw if name == "object" else msgspec.json.decode(raw) for name, raw in fields.items()}
    except (ValueError, RecursionError):
        return None
