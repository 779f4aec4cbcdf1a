"""YAML and JSON with the line of every value, and complaints that name it.

Configuration files are written by hand: whoever mistypes one is told the file, the line and the field.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

import yaml

from argosy.errors import UserError

Path = tuple[str | int, ...]
"""Keys and positions from the document's root to a value."""
STANDARD_INPUT: Final = "-"
MAX_BYTES: Final = 4 << 20


class Mistake(UserError, ValueError):
    """A configuration that cannot be; the message names file, line and field."""


@dataclass(frozen=True)
class Document:
    """One document of a file."""

    file: str
    """As the user named it."""
    data: Any
    lines: dict[Path, int] = field(default_factory=dict)
    node: yaml.Node | None = field(default=None, compare=False)
    """What `data` was made of, with every scalar as it is written."""

    def where(self, path: Path) -> str:
        """`cluster.yaml line 7, nodes[0].role`."""
        known = path
        while known and known not in self.lines:
            known = known[:-1]
        place = f"{shown(self.file)} line {self.lines.get(known, 1)}"
        return f"{place}, {dotted(path)}" if path else place

    def beside(self, path: str) -> str:
        """A path in the file: relative ones are of the folder that the command runs in, as kind has it."""
        return os.path.abspath(os.path.expanduser(path))


def shown(file: str) -> str:
    return "standard input" if file == STANDARD_INPUT else file


def dotted(path: Path) -> str:
    """`nodes[0].labels`."""
    text = ""
    for part in path:
        text += f"[{part}]" if isinstance(part, int) else f".{part}" if text else str(part)
    return text


def read_text(file: str) -> str:
    """Raises Mistake, and OSError, which names the file."""
    if file == STANDARD_INPUT:
        data = sys.stdin.buffer.read(MAX_BYTES + 1)
    else:
        with open(file, "rb") as opened:
            data = opened.read(MAX_BYTES + 1)
    return decoded(file, data)


def decoded(file: str, data: bytes) -> str:
    """Raises Mistake."""
    if len(data) > MAX_BYTES:
        raise Mistake(f"{shown(file)}: more than {MAX_BYTES >> 20} MiB")
    try:
        return data.decode("utf-16" if data[:2] in (b"\xff\xfe", b"\xfe\xff") else "utf-8-sig")
    except UnicodeDecodeError:
        raise Mistake(f"{shown(file)}: is not text in UTF-8") from None


class _Loader(yaml.SafeLoader):
    """Dates are texts, as Kubernetes has them."""


_Loader.yaml_implicit_resolvers = {
    first: [(tag, pattern) for tag, pattern in found if tag != "tag:yaml.org,2002:timestamp"]
    for first, found in yaml.SafeLoader.yaml_implicit_resolvers.items()
}


def documents(file: str, text: str) -> list[Document]:
    """Those that are not empty. Raises Mistake."""
    loader = _Loader(text)
    found = []
    try:
        while loader.check_node():
            node = loader.get_node()
            if node is None:
                continue
            lines: dict[Path, int] = {}
            for path, line in _lines(file, node):
                lines.setdefault(path, line)
            data = loader.construct_document(node)
            if data is not None:
                found.append(Document(file, data, lines, node))
    except yaml.MarkedYAMLError as error:
        mark = f" line {error.problem_mark.line + 1}" if error.problem_mark else ""
        raise Mistake(f"{shown(file)}{mark}: no YAML: {error.problem or error.context}") from None
    except (yaml.YAMLError, ValueError, RecursionError) as error:
        raise Mistake(f"{shown(file)}: no YAML: {error}") from None
    finally:
        loader.dispose()
    return found


def _lines(file: str, node: yaml.Node, path: Path = (), above: Sequence[int] = ()) -> Iterator[tuple[Path, int]]:
    """Where each value is. Raises Mistake for a key that is there twice, of which YAML would drop one."""
    yield path, node.start_mark.line + 1
    if id(node) in above:
        return
    above = (*above, id(node))
    if isinstance(node, yaml.SequenceNode):
        for at, item in enumerate(node.value):
            yield from _lines(file, item, (*path, at), above)
    elif isinstance(node, yaml.MappingNode):
        seen: dict[str, int] = {}
        for key, value in node.value:
            name, line = str(key.value), key.start_mark.line + 1
            if name in seen and name != "<<":
                where = f"{shown(file)} line {line}, {dotted((*path, name))}"
                raise Mistake(f"{where}: is there a second time, after line {seen[name]}")
            seen[name] = line
            yield (*path, name), line
            yield from _lines(file, value, (*path, name), above)
