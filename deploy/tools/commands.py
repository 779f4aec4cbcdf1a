"""Generate docs/reference/cli.md from the CLI (`make docs`). The page is committed; a test checks that it is
current."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import typer.main

from argosy.cli.app import COMMANDS, app_of

PAGE = Path(__file__).resolve().parents[2] / "docs/reference/cli.md"
HEAD = """\
# Commands

Every command with its arguments and flags, made from the code by `make docs`; `argosy COMMAND --help` shows the same.
`--name`, or the variable `ARGOSY_CLUSTER`, says which cluster a command is for; without either it is `argosy`.
`argosy --version` shows the version, and `argosy --install-completion` has your shell complete commands and clusters.

"""
_IN_WORDS = re.compile(r"\s*\[default: ([^]]*)\]")
"""A default that the help tells, where none of its type would say it."""


def page() -> str:
    """The text of docs/reference/cli.md."""
    group: Any = typer.main.get_command(app_of())
    commands = [group.commands[name] for name in COMMANDS]
    index = "".join(f"| [{item.name}](#argosy-{item.name}) | {_first_sentence(item.help)} |\n" for item in commands)
    sections = [text for item in commands for text in _sections(item, "argosy")]
    return f"{HEAD}| command | |\n|---|---|\n{index}\n" + "\n".join(sections)


def _sections(command: Any, above: str) -> Iterator[str]:
    """The command's, or those of the commands in it."""
    name = f"{above} {command.name}"
    inner = getattr(command, "commands", None)
    level = "##" if above == "argosy" else "###"
    text = f"{level} {name}\n\n{_plain(command.help)}\n"
    if inner is not None:
        yield text
        for item in inner.values():
            yield from _sections(item, name)
        return
    parameters = [item for item in command.params if not getattr(item, "hidden", False) and item.name != "help"]
    arguments = [item for item in parameters if item.param_type_name == "argument"]
    usage = " ".join([name, *(["[FLAGS]"] if len(parameters) > len(arguments) else []), *map(_metavar, arguments)])
    rows = "".join(f"| {_names(item)} | {_default(item)} | {_about(item)} |\n" for item in parameters)
    yield f"{text}\n    {usage}\n" + (f"\n| | default | |\n|---|---|---|\n{rows}" if rows else "")


def _names(item: Any) -> str:
    if item.param_type_name == "argument":
        return f"`{_metavar(item)}`"
    return ", ".join(f"`{name}`" for name in sorted([*item.opts, *item.secondary_opts], key=len))


def _metavar(item: Any) -> str:
    name = item.metavar or item.name.upper()
    return name if item.required or name.startswith("[") else f"[{name}]"


def _default(item: Any) -> str:
    """As a user would type it; nothing for what is off, or empty."""
    in_words = _IN_WORDS.search(item.help or "")
    if in_words or isinstance(item.show_default, str):
        return in_words[1] if in_words else str(item.show_default)
    if item.required:
        return "required"
    if item.default is None or item.default is False or item.default == "":
        return ""
    if item.default is True:
        return "on"
    return f"`{item.default:g}`" if isinstance(item.default, float) else f"`{item.default}`"


def _about(item: Any) -> str:
    return _plain(_IN_WORDS.sub("", item.help or "")).replace("|", "\\|")


def _plain(text: str | None) -> str:
    """A docstring in one line, as Markdown that shows it to the letter."""
    return re.sub(r"([*<]|\[(?=.*\]))", r"\\\1", " ".join((text or "").split()))


def _first_sentence(text: str | None) -> str:
    return re.split(r"(?<=[.]) |; ", _plain(text))[0].rstrip(".") + "."


if __name__ == "__main__":
    PAGE.write_text(page(), encoding="utf-8")
    print(f"{PAGE} is made.")
