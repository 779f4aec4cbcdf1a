"""Decodes the scalars of a kind file as kind does: by the type of their field, not by their appearance.

kind uses yaml.v3 (pkg/internal/apis/config/encoding/load.go), which passes any scalar to a string field verbatim:
`1.10` stays 1.10 and `yes` stays yes. An empty string counts as unset and gets the default.
"""

from __future__ import annotations

from typing import Any, Final

from argosy.config_file.schema import Boolean, Many, Number, Record, Table, Text, Type
from argosy.yaml_io import scalars

_BOOLEANS: Final = {"y": True, "yes": True, "on": True, "n": False, "no": False, "off": False}
"""The YAML 1.1 words that yaml.v3 accepts for a boolean field, even in quotes."""


def typed(kind: Type, written: Any, resolved: Any = None) -> Any:
    """Convert the all-text data from `Document.as_written()` to the types that the schema `kind` declares.
    `resolved` is the same data as kubectl would parse it, which shows whether a scalar was quoted.
    """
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
    """Convert a map value. A key without a value gets Go's zero value."""
    value = typed(kind, written, resolved)
    if value is None:
        return False if isinstance(kind, Boolean) else ""
    return value
