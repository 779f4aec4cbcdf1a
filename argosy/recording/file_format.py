"""The format of a recording's lines, shared by the code that writes recordings and the code that reads them."""

from __future__ import annotations

import json
from typing import Final

import msgspec

from argosy.base.errors import UserError
from argosy.objects.types import JsonObject

FORMAT_VERSION: Final = 1

RecordingLine = JsonObject


class RecordingError(UserError):
    """There is no such recording, or it cannot be read; the message says why."""


def encode_line(line: RecordingLine) -> bytes:
    """Encode a line as JSON with a trailing newline."""
    try:
        return msgspec.json.encode(line) + b"\n"
    except UnicodeEncodeError:  # A lone surrogate, which Python produces for bytes that are not UTF-8.
        return json.dumps(line, ensure_ascii=False).encode(errors="replace") + b"\n"


def validate_header(name: str, line: RecordingLine | None) -> None:
    """Raise RecordingError unless the first line marks a recording of the supported version."""
    if line is None or line.get("type") != "recording":
        raise RecordingError(f"{name} is not a recording; create one with `argosy record save FILE`")
    if line.get("version") != FORMAT_VERSION:
        raise RecordingError(
            f"{name} has recording format version {line.get('version')!r}, but this release reads only version "
            f"{FORMAT_VERSION}; upgrade Argosy"
        )
