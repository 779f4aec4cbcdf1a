"""The file of a recording: JSON lines, compressed or not, read up to the last whole line wherever it was cut off."""

from __future__ import annotations

import codecs
import json
import os
import stat
import zlib
from collections.abc import Iterable, Iterator
from typing import BinaryIO, Final

import msgspec

from argosy.errors import UserError
from argosy.objects.types import JsonObject

VERSION: Final = 1
CHUNK_BYTES: Final = 256 << 10
MAX_LINE_BYTES: Final = 64 << 20
_GZIP_MAGIC: Final = b"\x1f\x8b"
_GZIP: Final = 16 + zlib.MAX_WBITS
_NEEDED: Final = {
    "object": {"key", "rev", "object"},
    "change": {"key", "rev", "op"},
    "refusal": {"key", "verb", "code"},
    "log": {"text"},
    "process": {"name", "state"},
    "fault": {"id", "state", "text"},
    "usage": {"nodes"},
    "step": {"id", "state", "name"},
    "gap": {"what", "since", "text"},
}
"""Fields that readers count on."""

Line = JsonObject
Path = str | os.PathLike[str]


class RecordingError(UserError):
    """There is no such recording, or it cannot be read; the message says why."""


def encode(line: Line) -> bytes:
    """With its line end."""
    try:
        return msgspec.json.encode(line) + b"\n"
    except UnicodeEncodeError:  # half a surrogate pair, as Python makes of bytes that are no UTF-8
        return json.dumps(line, ensure_ascii=False).encode(errors="replace") + b"\n"


def write(path: Path, lines: Iterable[Line]) -> None:
    """For its owner only, and compressed if the name ends in `.gz`. Raises OSError."""
    packer = zlib.compressobj(wbits=_GZIP) if os.fspath(path).lower().endswith(".gz") else None
    with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC | os.O_CLOEXEC, 0o600), "wb") as file:
        if stat.S_ISREG(os.fstat(file.fileno()).st_mode):
            os.fchmod(file.fileno(), 0o600)
        for line in lines:
            file.write(packer.compress(encode(line)) if packer else encode(line))
        if packer:
            file.write(packer.flush())


def read(path: Path) -> Iterator[Line]:
    """The lines of a file, or of the folder that a recording is being made in. Raises RecordingError, OSError."""
    name = os.fspath(path)
    if os.path.isdir(name):
        from argosy.recording import follower

        yield from follower.whole(name)
        return
    is_empty = True
    with open(name, "rb") as file:
        for number, text in enumerate(_texts(name, file), start=1):
            line = _decode(text)
            if line is None and (not text.strip() or not text.endswith(b"\n")):
                continue
            if is_empty:
                check_first(name, line)
            elif line is None:
                raise RecordingError(f"{name} is damaged: line {number} is not one of a recording")
            assert line is not None
            is_empty = False
            yield line
    if is_empty:
        check_first(name, None)


def check_first(name: str, line: Line | None) -> None:
    """Raises RecordingError."""
    if line is None or line.get("type") != "recording":
        raise RecordingError(f"{name} is not a recording; `argosy record save FILE` writes one")
    if line.get("version") != VERSION:
        raise RecordingError(
            f"{name} is a recording of version {line.get('version')!r}, and this release reads version {VERSION}: "
            "upgrade Argosy"
        )


def _decode(text: bytes) -> Line | None:
    try:
        line = msgspec.json.decode(text.removeprefix(codecs.BOM_UTF8))
    except (ValueError, RecursionError):
        return None
    is_line = isinstance(line, dict) and isinstance(line.get("type"), str) and isinstance(line.get("t"), int | float)
    return line if is_line and line.keys() >= _NEEDED.get(line["type"], set()) else None


def _texts(name: str, file: BinaryIO) -> Iterator[bytes]:
    """Lines with their ends; the last has none."""
    rest = b""
    for chunk in _chunks(name, file):
        *whole, rest = (rest + chunk).split(b"\n")
        yield from (text + b"\n" for text in whole)
        if len(rest) > MAX_LINE_BYTES:
            raise RecordingError(f"{name} is not a recording: it has a line of more than {MAX_LINE_BYTES >> 20} MiB")
    yield rest


def _chunks(name: str, file: BinaryIO) -> Iterator[bytes]:
    """By zlib, as `gzip` keeps back what it has unpacked of a file that was cut off."""
    chunk = file.read(CHUNK_BYTES)
    unpacker = zlib.decompressobj(_GZIP) if chunk.startswith(_GZIP_MAGIC) else None
    while chunk:
        if unpacker is None:
            yield chunk
        else:
            try:
                while unpacked := unpacker.decompress(chunk, CHUNK_BYTES):
                    yield unpacked
                    chunk = unpacker.unconsumed_tail
            except zlib.error as error:
                raise RecordingError(f"{name} is damaged: {error}") from None
        chunk = file.read(CHUNK_BYTES)
