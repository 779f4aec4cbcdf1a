"""Stores a release's interface, and finds what a later interface no longer offers.

A snapshot has one line for each subject: `SUBJECT: WORD WORD ...`. A later release may add subjects and words. The
words of a subject that ends in `()` are parameters in Python's notation, with `=` after the optional ones.
"""

import tomllib
from collections.abc import Iterator
from itertools import takewhile
from pathlib import Path

from tests.root import ROOT

Interface = dict[str, list[str]]
DIRECTORY = Path(__file__).parent


def current_version() -> str:
    return tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["version"]


def list_releases() -> list[str]:
    return sorted(path.stem for path in DIRECTORY.glob("*.txt"))


def read(release: str) -> Interface:
    lines = (line.partition(":") for line in (DIRECTORY / f"{release}.txt").read_text().splitlines())
    return {subject: words.split() for subject, _, words in lines}


def write(interface: Interface) -> Path:
    """Write the current version's snapshot. An existing one is never replaced, because that would hide removals."""
    path = DIRECTORY / f"{current_version()}.txt"
    with path.open("x") as file:
        for subject, words in sorted(interface.items()):
            print(f"{subject}:", *words, file=file)
    return path


def find_breaks(released: Interface, current: Interface) -> list[str]:
    """Describe each change that could break a program written for `released`."""
    breaks = []
    for subject, words in released.items():
        if subject not in current:
            breaks.append(f"{subject} was removed")
        elif subject.endswith("()"):
            breaks += [f"{subject}: {text}" for text in _compare_parameters(words, current[subject])]
        else:
            breaks += [f"{subject}: {word} was removed" for word in words if word not in current[subject]]
            methods = (f"{subject}.{word}()" for word in words)
            breaks += [f"{name} was an attribute" for name in methods if name in current and name not in released]
    return breaks


def _compare_parameters(old: list[str], new: list[str]) -> Iterator[str]:
    if ("async" in old) != ("async" in new):
        yield "changed between async and sync"
    old = [word for word in old if word != "async"]
    new = [word for word in new if word != "async"]
    for word in old:
        if word not in ("*", "/") and word.rstrip("=") not in _names(new):
            yield f"{word.rstrip('=')} was removed"
    for word in new:
        if word not in old and word != "/" and not word.startswith("*") and not word.endswith("="):
            yield f"{word} is now required"
    positions = _positional(new) if "*args" in old else _positional(new)[: len(_positional(old))]
    if positions != _positional(old):
        yield f"the positional parameters are no longer {', '.join(_positional(old))}"
    for name in _positional_only(new):
        if name in _names(old) and name not in _positional_only(old):
            yield f"{name} is no longer a keyword"


def _names(words: list[str]) -> list[str]:
    return [word.rstrip("=") for word in words if word != "/"]


def _positional(words: list[str]) -> list[str]:
    return list(takewhile(lambda name: not name.startswith("*"), _names(words)))


def _positional_only(words: list[str]) -> list[str]:
    return _names(words[: words.index("/")]) if "/" in words else []
