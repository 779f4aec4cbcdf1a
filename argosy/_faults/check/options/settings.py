"""Knows enough of the syntax of Helm's `--set` to keep texts as texts, and to let the last value for a key win.

Upstream: Helm's `pkg/strvals/parser.go`.
"""

import re
from collections.abc import Sequence
from typing import Final

AS_TEXT: Final = {"--set": "--set-string", "--from-set": "--from-set-string"}
"""For each flag whose values Helm gives a type, the one whose values stay texts."""
_PAIR: Final = re.compile(r"(?:\\.|\{[^}]*\}|[^,])+")
_WORDS: Final = {"true": True, "false": False, "null": None}
_INTEGER: Final = re.compile(r"0|[+-]?[1-9]\d{0,18}", re.ASCII)


def split_pairs(setting: str) -> list[str]:
    """Return each `KEY=VALUE` of one flag."""
    return _PAIR.findall(setting)


def guess_type(value: str) -> str | int | bool | None:
    """Return what `--set` makes of a value."""
    return int(value) if _INTEGER.fullmatch(value) else _WORDS.get(value.lower(), value)


def drop_overridden(texts: Sequence[str], later: Sequence[str]) -> list[str]:
    """Return the values of `--set-string` that no later `--set` replaces. Helm would prefer them in any order."""
    keys = [pair.partition("=")[0] for each in later for pair in split_pairs(each)]
    starts = tuple(key + end for key in keys for end in "=.[")
    kept = (",".join(pair for pair in split_pairs(each) if not pair.startswith(starts)) for each in texts)
    return list(filter(None, kept))
