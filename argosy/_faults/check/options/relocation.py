"""Rewrites the values of a file that another extends, so that its paths and commands keep their meaning."""

import os
import re
import shlex
from collections.abc import Iterator

from argosy._faults.check.options import BY_FLAG
from argosy._faults.check.options.option import Given, Kind
from argosy._faults.engine.changes.commands import split_command


def may_be_remote(source: str) -> bool:
    """Return whether a source could be a chart in a repository or a registry."""
    return "://" in source or (source.count("/") == 1 and not source.startswith((".", "/", "~")))


def relocate(given: Given, way: str) -> Given:
    """Return a flag of the working directory as it is written in another, from which the path `way` leads here."""
    if not (text := given.value) or way == os.curdir:
        return given
    kind = Kind.SOURCE if given.flag == "--from-chart" else BY_FLAG[given.flag].kind
    match kind:
        case Kind.COMMAND:
            text = shlex.join(["env", "-C", way, *split_command(text, given.flag)])
        case Kind.REQUEST:
            text = _move_body(text, way)
        case Kind.INPUT | Kind.OUTPUT:
            text = _move(text, way)
        case Kind.SOURCE | Kind.IMAGE if os.path.exists(text) or text.startswith("."):
            text = _move(text, way)
    return given._replace(value=text)


def _move(path: str, way: str) -> str:
    return path if path == "-" or path.startswith("~") else os.path.join(way, path.removeprefix("./"))


def _move_body(request: str, way: str) -> str:
    """Return a request whose `-d @FILE` has the other path."""
    target, *options = re.split(r"\s+(?=-)", request, maxsplit=1)

    def list_words() -> Iterator[str]:
        words = iter(shlex.split("".join(options)))
        for word in words:
            flag, equals, attached = word.partition("=")
            value = attached if equals else next(words, "")
            is_file = flag in ("-d", "--data", "--body") and value.startswith("@")
            yield from (flag, f"@{_move(value[1:], way)}" if is_file else value)

    return f"{target} {shlex.join(list_words())}" if "@" in "".join(options) else request
