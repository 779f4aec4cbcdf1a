"""Declarative schemas for configuration files: each field's type, description and default.

`check` validates a document against a schema and collects all errors, so that they can be reported together.
`argosy.deploy.config.reference` generates the field table in docs/reference/configuration.md from the same schemas.
"""

from __future__ import annotations

import difflib
import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Any

from argosy.config_file.documents import Document, Mistake, Path, shown

MAX_MISTAKES = 100
_FORMERLY_TEXT = re.compile(r"[yYnN]|0[0-7]*+[89][0-9]*|0o[0-7]+|[0-9]+[eE][-+]?[0-9]+")
"""Unquoted booleans and numbers that earlier releases read as strings. Text fields still accept them."""


@dataclass(frozen=True)
class Text:
    """A string, limited to `choices` if there are any. `check` raises ValueError for an invalid value."""

    choices: Sequence[str] = ()
    check: Callable[[str], object] | None = None
    example: str = ""

    def name(self) -> str:
        return " or ".join(self.choices) if self.choices else self.example or "text"


@dataclass(frozen=True)
class Number:
    least: float
    most: float
    whole: bool = True
    choices: Sequence[int] = ()

    def name(self) -> str:
        if self.choices:
            return " or ".join(map(str, self.choices))
        most = "" if self.most == float("inf") else f" to {self.most:g}"
        return f"{self.least:g}{most or ' or more'}"


@dataclass(frozen=True)
class Boolean:
    def name(self) -> str:
        return "true or false"


@dataclass(frozen=True)
class Anything:
    """A value of any type, which is validated elsewhere."""

    def name(self) -> str:
        return "any"


@dataclass(frozen=True)
class Many:
    """A list whose items have the type `of`."""

    of: Type

    def name(self) -> str:
        return "list" if isinstance(self.of, Record) else f"list of {self.of.name()}"


@dataclass(frozen=True)
class Table:
    """A mapping with user-chosen keys. `check` validates the keys, and the values have the type `of`."""

    of: Type
    check: Callable[[str], object] | None = None

    def name(self) -> str:
        return "names" if isinstance(self.of, Record) else f"map of {self.of.name()}"


@dataclass(frozen=True)
class Field:
    name: str
    type: Type
    help: str
    default: str = ""
    """A description of the default value, for the documentation."""
    flag: str = ""
    """The `argosy up` flag that overrides this field."""
    needed: bool = False
    refuse: Callable[[Any], str] | None = None
    """A function that returns why Argosy does not support a valid value, or an empty string if it does."""


@dataclass(frozen=True)
class Record:
    """A mapping with a fixed set of named fields. Unknown fields are errors."""

    fields: Sequence[Field] = field(default=())

    def name(self) -> str:
        return "fields"

    def get(self, name: str) -> Field | None:
        return next((item for item in self.fields if item.name == name), None)


Type = Text | Number | Boolean | Anything | Many | Table | Record


class Findings:
    """The results of validating a file: errors, unsupported settings, and notes about settings without effect."""

    def __init__(self, document: Document) -> None:
        self.document = document
        self.mistakes: list[str] = []
        self.lacking: list[str] = []
        self.notes: list[str] = []
        self._seen: set[str] = set()

    def mistake(self, path: Path, text: str) -> None:
        """Record a validation error at `path`. Raises Mistake once there are too many errors to be worth listing."""
        if len(self.mistakes) >= MAX_MISTAKES:
            self.close()
        self._add(self.mistakes, path, text)

    def lack(self, path: Path, text: str) -> None:
        self._add(self.lacking, path, text)

    def note(self, path: Path, text: str) -> None:
        """Record a note, which does not make the file invalid."""
        self._add(self.notes, path, text)

    def _add(self, lines: list[str], path: Path, text: str) -> None:
        """Append a message with its location. Duplicates are skipped, because a patch is read once per node."""
        line = f"{self.document.where(path)}: {text}"
        if line not in self._seen:
            self._seen.add(line)
            lines.append(line)

    def close(self, skip: bool = False) -> None:
        """Finish validation, and raise Mistake listing all errors and unsupported settings if there are any.

        With `skip`, unsupported settings become notes instead.
        """
        if skip:
            self.notes += [f"{line}; ignored" for line in self.lacking]
        found = self.mistakes + ([] if skip else self.lacking)
        if not found:
            return
        hint = "; pass --skip-unsupported to start without it" if not self.mistakes else ""
        if len(found) == 1:
            raise Mistake(found[0] + hint)
        raise Mistake(f"{shown(self.document.file)} cannot be used as it is{hint}:\n  " + "\n  ".join(found))


def check(found: Findings, kind: Type, value: Any, path: Path = ()) -> Any:
    """Validate `value` and return it converted to its type. If invalid, record why in `found` and return None."""
    try:
        return _checked(found, kind, value, path)
    except ValueError as error:
        found.mistake(path, str(error))
        return None


def _checked(found: Findings, kind: Type, value: Any, path: Path) -> Any:
    """Validate and convert `value`. Raises ValueError if the value itself is invalid; nested errors go to `found`."""
    if isinstance(kind, Record):
        return _record(found, kind, value, path)
    if isinstance(kind, Many):
        if not isinstance(value, list):
            raise ValueError(f"expected a list, got {_what(value)}")
        items = (check(found, kind.of, item, (*path, at)) for at, item in enumerate(value))
        return [item for item in items if item is not None]
    if isinstance(kind, Table):
        return _table(found, kind, value, path)
    if isinstance(kind, Boolean):
        if not isinstance(value, bool):
            raise ValueError(f"expected true or false, got {_what(value)}")
        return value
    if isinstance(kind, Anything):
        return value
    return _number(kind, value) if isinstance(kind, Number) else _text(kind, value, found.document, path)


def _record(found: Findings, kind: Record, value: Any, path: Path) -> dict[str, Any]:
    if not isinstance(value, dict):
        raise ValueError(f"expected a mapping with the fields {', '.join(names(kind))}, got {_what(value)}")
    result: dict[str, Any] = {}
    for key, item in value.items():
        known, here = kind.get(str(key)), (*path, str(key))
        if known is None:
            found.mistake(here, f"unknown field{suggestion(str(key), names(kind))}")
        elif item is not None:
            before = len(found.mistakes)
            checked = check(found, known.type, item, here)
            if len(found.mistakes) > before:
                continue
            if known.refuse is not None and (why := known.refuse(checked)):
                found.lack(here, why)
            else:
                result[known.name] = checked
    missing = [item.name for item in kind.fields if item.needed and value.get(item.name) is None]
    if missing:
        raise ValueError(f"{' and '.join(missing)} {'is' if len(missing) == 1 else 'are'} missing")
    return result


def _table(found: Findings, kind: Table, value: Any, path: Path) -> dict[str, Any]:
    if not isinstance(value, dict):
        raise ValueError(f"expected a mapping, got {_what(value)}")
    result = {}
    for key, item in value.items():
        here = (*path, str(key))
        try:
            if kind.check is not None:
                kind.check(str(key))
        except ValueError as error:
            found.mistake(here, str(error))
            continue
        checked = check(found, kind.of, {} if item is None and isinstance(kind.of, Record) else item, here)
        if checked is not None:
            result[str(key)] = checked
    return result


def _number(kind: Number, value: Any) -> int | float:
    is_number = isinstance(value, int | float) and not isinstance(value, bool) and value == value
    if not is_number or (kind.whole and abs(value) != float("inf") and value != int(value)):
        raise ValueError(f"expected a number ({kind.name()}), got {_what(value)}")
    if not kind.least <= value <= kind.most or (kind.choices and value not in kind.choices):
        raise ValueError(f"{value}: must be {kind.name()}")
    return int(value) if kind.whole else float(value)


def _text(kind: Text, value: Any, document: Document, path: Path) -> str:
    if not isinstance(value, str):
        spelling = document.spelling(path, value) if isinstance(value, bool | int | float) else ""
        if not _FORMERLY_TEXT.fullmatch(spelling):
            hint = f'; write it in quotes: "{spelling}"' if spelling else ""
            raise ValueError(f"expected a string, got {_what(value)}{hint}")
        value = spelling
    assert isinstance(value, str)
    if kind.choices and value not in kind.choices:
        raise ValueError(f"{value!r}: must be {kind.name()}{suggestion(value, kind.choices)}")
    if kind.check is not None:
        kind.check(value)
    return value


def names(kind: Record) -> list[str]:
    return [item.name for item in kind.fields]


def suggestion(given: str, known: Sequence[str]) -> str:
    """Return `; did you mean …?` with the closest known name, or an empty string if none is close."""
    lower = {name.lower(): name for name in known}
    close = difflib.get_close_matches(given.lower(), lower, n=1, cutoff=0.7)
    return f"; did you mean {lower[close[0]]}?" if close else ""


def _written(value: object) -> str:
    return str(value).lower() if isinstance(value, bool) else str(value)


def _what(value: Any) -> str:
    if isinstance(value, dict):
        return "a mapping"
    if isinstance(value, list):
        return "a list"
    return "nothing" if value is None else repr(_written(value)) if isinstance(value, bool) else repr(value)
