"""Values of a kind file as kind reads them: by the type of their field, not by what they look like.

kind decodes with yaml.v3 (pkg/internal/apis/config/encoding/load.go), which gives a text field any scalar as it is
written: `1.10` stays 1.10, `yes` stays yes. An empty text is a field that was not said, and gets its default.
"""

from __future__ import annotations

from typing import Any, Final

from argosy.config_file.schema import Boolean, Many, Number, Record, Table, Text, Type
from argosy.yaml_io import scalars

_BOOLEANS: Final = {"y": True, "yes": True, "on": True, "n": False, "no": False, "off": False}
"""YAML 1.1's words, which yaml.v3 takes, also in quotes, where the field is a boolean."""


def typed(kind: Type, written: Any, resolved: Any = None) -> Any:
    """Convert `Document.as_written()` to the types of `kind`. `resolved` is the same value as kubectl reads it."""
    if isinstance(written, dict) and isinstance(kind, Record):
        return {name: _field(kind, name, value, _item(resolved, name)) for name, value in written.items()}
    if isinstance(written, dict) and isinstance(kind, Table):
        return {name: _entry(kind.of, value, _item(resolved, name)) for name, value in written.items()}
    if isinstance(written, list) and isinstance(kind, Many):
        return [typed(kind.of, value, _item(resolved, index)) for index, value in enumerate(written)]
    if not isinstance(written, str) or isinstance(kind, Text):
        return written
    if isinstance(kind, Boolean) and written.lower() in _BOOLEANS:
        return _BOOLEANS[written.lower()]
    # A quoted "80" or "true" stays a string, which kind rejects too.
    if isinstance(kind, Boolean | Number) and resolved != written:
        return scalars.resolve(written)
    return written


def _item(container: Any, key: str | int) -> Any:
    try:
        return container[key]
    except (LookupError, TypeError):
        return None


def _field(record: Record, name: str, written: Any, resolved: Any) -> Any:
    field = record.get(name)
    if field is None:
        return written
    value = typed(field.type, written, resolved)
    if value == "" and isinstance(field.type, Text):
        return None
    return value.upper() if name == "protocol" and isinstance(value, str) else value


def _entry(kind: Type, written: Any, resolved: Any) -> Any:
    """A name without a value has Go's zero value."""
    value = typed(kind, written, resolved)
    if value is None:
        return False if isinstance(kind, Boolean) else ""
    return value
