"""Matches differences against those that the manual lists, so that only unlisted ones fail the comparison."""

from __future__ import annotations

import re
from dataclasses import dataclass
from pathlib import Path

import yaml


@dataclass(frozen=True)
class KnownDifference:
    documented: str
    """The words that describe the difference in docs/reference/differences.md."""
    patterns: list[str]
    upstream_error: str = ""
    """A pattern that upstream's error message must also contain."""


KNOWN = [
    KnownDifference(**entry)
    for entry in yaml.safe_load(Path(__file__).with_name("known.yaml").read_text(encoding="utf-8"))
]


def find_known(line: str, upstream_error: str = "") -> KnownDifference | None:
    """Return the listed difference that a line of the report is an instance of, if there is one."""
    possible = (known for known in KNOWN if re.search(known.upstream_error, upstream_error))
    return next((known for known in possible if any(re.search(pattern, line) for pattern in known.patterns)), None)
