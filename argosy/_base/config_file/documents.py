"""Parses YAML and JSON configuration files and records the line number of every value.

These files are written by hand, so every error message should name the file, the line and the field.
"""

import os
import sys
from collections.abc import Iterator
from dataclasses import dataclass, field
from itertools import islice
from typing import Any, Final

from argosy._base import yaml_io
from argosy._base.errors import UserError

FieldPath = tuple[str | int, ...]
"""The keys and list indexes that lead from the document's root to a value."""
STANDARD_INPUT: Final = "-"
MAX_FILE_BYTES: Final = 4 << 20
_START: Final = yaml_io.Position(1)


class ConfigFileError(UserError, ValueError):
    """An invalid configuration. The message names the file, line and field."""


@dataclass(frozen=True)
class Document:
    """One YAML or JSON document in a configuration file."""

    file: str
    """The file name as the user wrote it."""
    data: Any
    position: yaml_io.Position = _START
    source: tuple[str, int] | None = field(default=None, compare=False, repr=False)
    """The file's text and this document's index in it."""

    def format_location(self, path: FieldPath) -> str:
        """Return the location of `path` for an error message, such as `cluster.yaml line 7, nodes[0].role`."""
        place = f"{display_name(self.file)} line {self._positions(path)[-1].line}"
        return f"{place}, {format_field_path(path)}" if path else place

    def original_spelling(self, path: FieldPath, value: object) -> str:
        """Return the scalar `value` at `path` as the file spells it: `1.10` and `y`, not `1.1` and `true`."""
        if isinstance(value, str):
            return value
        found = self._positions(path)
        spelled = found[-1].source_text if len(found) > len(path) else ""
        return spelled or (str(value).lower() if isinstance(value, bool) else str(value))

    def is_quoted(self, path: FieldPath) -> bool:
        """Return whether the scalar at `path` is in quotes or a block, so that it is a string whatever it says."""
        found = self._positions(path)
        if len(found) <= len(path) and 0 in path:  # A single item may stand for a list.
            at = path.index(0)
            return self.is_quoted((*path[:at], *path[at + 1 :]))
        return found[-1].is_quoted

    def _positions(self, path: FieldPath) -> list[yaml_io.Position]:
        """Return the file positions of the root and of each value along `path`, stopping at the first missing one."""
        found = [self.position]
        for part in path:
            if (position := (found[-1].items or {}).get(part)) is None:
                break
            found.append(position)
        return found

    def data_as_text(self) -> Any:
        """Return the document's data with keys and scalars as strings, spelled as in the file. Nulls stay None."""
        if self.source is None:
            return self.data
        text, index = self.source
        return next(islice(yaml_io.parse_documents(text, as_written=True), index, None)).data

    def resolve_path(self, path: str) -> str:
        """Return the absolute form of a path in the file. As in kind, it is relative to the working directory."""
        return os.path.abspath(os.path.expanduser(path))


def display_name(file: str) -> str:
    """Return a file's name for messages, which is "standard input" for `-`."""
    return "standard input" if file == STANDARD_INPUT else file


def format_field_path(path: FieldPath) -> str:
    """Format a path in dotted notation, such as `nodes[0].labels`."""
    text = ""
    for part in path:
        text += f"[{part}]" if isinstance(part, int) else f".{part}" if text else str(part)
    return text


def read_text(file: str, max_bytes: int = MAX_FILE_BYTES) -> str:
    """Read a file, or standard input for `-`, as text.

    Raises ConfigFileError if it is too large or cannot be decoded, and OSError (which names the file) if it cannot be
    read.
    """
    if file == STANDARD_INPUT:
        data = sys.stdin.buffer.read(max_bytes + 1)
    else:
        with open(file, "rb") as opened:
            data = opened.read(max_bytes + 1)
    return decode_text(file, data, max_bytes)


def decode_text(file: str, data: bytes, max_bytes: int = MAX_FILE_BYTES) -> str:
    """Decode a file's contents. Raises ConfigFileError if they exceed `max_bytes` or are not valid text."""
    if len(data) > max_bytes:
        raise ConfigFileError(f"{display_name(file)}: larger than {max_bytes >> 20} MiB")
    try:
        return yaml_io.decode_text(data)
    except yaml_io.YamlError as error:
        raise ConfigFileError(f"{_place(file, error)}: {error.problem}") from None


def decode_for_search(data: bytes) -> str:
    """Decode a file that is only searched for words, and may be no valid text. All its lines end in a line feed."""
    try:
        text = yaml_io.decode_text(data)
    except yaml_io.YamlError:
        text = data.replace(b"\0", b"").decode(errors="replace")
    return text.replace("\r\n", "\n").replace("\r", "\n")


def parse_documents(file: str, text: str) -> list[Document]:
    """Parse `text` and return its non-empty documents. Raises ConfigFileError, as `iter_documents` does."""
    return list(iter_documents(file, text))


def iter_documents(file: str, text: str, *, allows_duplicate_keys: bool = False) -> Iterator[Document]:
    """Yield the non-empty documents of `text`, each before the next is parsed.

    Raises ConfigFileError for invalid YAML, and for a duplicate key because one of its values would be lost.
    """
    try:
        for index, parsed in enumerate(yaml_io.parse_documents(text, with_positions=True)):
            for duplicate in parsed.duplicates:
                if duplicate.is_same_spelling and not allows_duplicate_keys:
                    where = f"{display_name(file)} line {duplicate.line}, {format_field_path(duplicate.path)}"
                    raise ConfigFileError(f"{where}: duplicate key, first set on line {duplicate.first_line}")
            if parsed.data is not None:
                yield Document(file, parsed.data, parsed.position, (text, index))
    except yaml_io.YamlError as error:
        raise ConfigFileError(f"{_place(file, error)}: invalid YAML: {error.problem}") from None


def _place(file: str, error: yaml_io.YamlError) -> str:
    return display_name(file) if error.line is None else f"{display_name(file)} line {error.line}"
