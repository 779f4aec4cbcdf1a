"""Generates the field tables of docs/reference/configuration.md from the schemas. `make docs` runs this module."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from typing import Final

from argosy.config_file.schema import Anything, Boolean, Field, Many, Number, Record, Table, Text, Type
from argosy.deploy.config import argosy_format, kind

TABLES: Final = {"argosy": argosy_format.CLUSTER, "kind": kind.CLUSTER}
"""The schemas by name. In the page, each table follows a `<!-- fields of NAME -->` comment and a blank line."""


def table(name: str) -> str:
    """Return the Markdown table of all fields in the named schema."""
    lines = ["| Field | Type | Description |", "|---|---|---|"]
    lines += [f"| {' | '.join(cells)} |" for cells in _rows(TABLES[name], "")]
    return "\n".join(lines)


def _rows(record: Record, prefix: str) -> Iterator[tuple[str, ...]]:
    for item in record.fields:
        name, inner = prefix + item.name, item.type
        # A field that only groups other fields needs no row: its name is part of theirs.
        if not isinstance(inner, Record) or _description(item):
            yield f"`{name}`", _supported_values(item).replace("|", "\\|"), _description(item)
        suffix = ""
        while isinstance(inner, Many | Table):
            suffix += "[]" if isinstance(inner, Many) else ".NAME"
            inner = inner.of
        if isinstance(inner, Record):
            yield from _rows(inner, f"{name}{suffix}.")


def _description(item: Field) -> str:
    """Return the field's help text, followed by its default and its flag. The page says that false is the default."""
    default = f"Default: {item.default}." if item.default not in ("", "false") else ""
    parts = (item.help, "Required." if item.needed else default, f"(`{item.flag}`)" if item.flag else "")
    return " ".join(filter(None, parts))


def _supported_values(item: Field) -> str:
    """Describe the values of a field, leaving out those that are valid in the format but unsupported by Argosy."""
    if item.refuse is None:
        return _type_name(item.type)
    if isinstance(item.type, Text):
        return ", ".join(choice for choice in item.type.choices if not item.refuse(choice))
    return "unsupported"


def _type_name(of: Type) -> str:
    """Return the name that YAML users know a type by."""
    match of:
        case Boolean():
            return "boolean"
        case Record():
            return "object"
        case Many(Record()):
            return "list"
        case Table(Record() | Anything() | Text()):
            return "map"
        case Many(inner):
            return f"list of {_type_name(inner)}"
        case Table(inner):
            return f"map of {_type_name(inner)}"
        case Text():
            return ", ".join(of.choices) or of.example or "string"
        case Number():
            return ", ".join(map(str, of.choices)) or f"{of.least} to {of.most}"
        case Anything():
            return "any"


def filled(page: str) -> str:
    """Return the page with its field tables regenerated."""
    for name in TABLES:
        mark = f"<!-- fields of {name} -->\n\n"
        before, _, rest = page.partition(mark)
        if rest:
            page = before + mark + table(name) + "\n" + "".join(rest.partition("\n\n")[1:])[1:]
    return page


if __name__ == "__main__":
    with open(sys.argv[1], "r+", encoding="utf-8") as file:
        text = filled(file.read())
        file.seek(0)
        file.write(text)
        file.truncate()
