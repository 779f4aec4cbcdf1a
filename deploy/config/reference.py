"""Tables of docs/reference/configuration.md, made of the fields themselves by `make docs`."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from typing import Final

from argosy.config_file.schema import Boolean, Field, Many, Record, Table, Text
from argosy.deploy.config import argosy_format, kind

TABLES: Final = {"argosy": argosy_format.CLUSTER, "kind": kind.CLUSTER}
"""By their names in the page: each stands between `<!-- fields of NAME -->` and the next empty line."""


def table(name: str) -> str:
    """Markdown."""
    lines = ["| field | value | | default | flag |", "|---|---|---|---|---|"]
    lines += [f"| {' | '.join(cells)} |" for cells in _rows(TABLES[name], "")]
    return "\n".join(lines)


def _rows(record: Record, above: str) -> Iterator[tuple[str, ...]]:
    for item in record.fields:
        name, inner = above + item.name, item.type
        default = "needed" if item.needed else item.default
        flag = f"`{item.flag}`" if item.flag else ""
        yield f"`{name}`", _values(item).replace("|", "\\|"), item.help, default, flag
        suffix = ""
        while isinstance(inner, Many | Table):
            suffix += "[]" if isinstance(inner, Many) else ".NAME"
            inner = inner.of
        if isinstance(inner, Record):
            yield from _rows(inner, f"{name}{suffix}.")


def _values(item: Field) -> str:
    """Without those that are valid, but refused."""
    kind, refuse = item.type, item.refuse
    if refuse is None:
        return kind.name()
    if isinstance(kind, Text | Boolean):
        choices = kind.choices if isinstance(kind, Text) else (True, False)
        return " or ".join(
            str(choice).lower() if choice in (True, False) else str(choice)
            for choice in choices
            if not refuse(choice)
        )
    return "refused"


def filled(page: str) -> str:
    """The page with its tables as they are to be."""
    for name in TABLES:
        mark = f"<!-- fields of {name} -->\n"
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
