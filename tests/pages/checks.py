"""Finds the manual's examples of `argosy check` and `argosy chaos test`, which are too slow for console blocks."""

import re
import shlex
from collections.abc import Iterator
from typing import NamedTuple

from tests.pages.blocks import parse_steps
from tests.root import ROOT

_SHELL_BLOCK = re.compile(r"(?ms)^```sh$(.*?)^```$")


class Example(NamedTuple):
    page: str
    words: list[str]
    """The arguments after the command's name."""
    shown: tuple[str, ...] = ()


def _list_commands(text: str) -> Iterator[tuple[str, tuple[str, ...]]]:
    for step in parse_steps(text.replace("```text\n", "```console\n")):
        yield step.command, step.shown
    for block in _SHELL_BLOCK.findall(text):
        for line in block.replace("\\\n", " ").splitlines():
            yield line, ()


def list_examples(command: str) -> list[Example]:
    """Return the examples of a command, such as `chaos test`, in the README and in the manual."""
    found = []
    for page in (ROOT / "README.md", *sorted(ROOT.glob("docs/**/*.md"))):
        for line, shown in _list_commands(page.read_text(encoding="utf-8")):
            if match := re.fullmatch(rf"(?:sudo )?argosy {command}( .*|)", line):
                found.append(Example(str(page.relative_to(ROOT)), shlex.split(match[1], comments=True), shown))
    return found


def list_shown_checks(page: str) -> list[Example]:
    """Return the examples of `argosy check` whose output a page shows."""
    return [each for each in list_examples("check") if each.page == page and each.shown]
