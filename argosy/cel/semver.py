"""Semantic versions for CEL (k8s.io/apiserver `pkg/cel/library/semverlib.go`, semver.org)."""

from __future__ import annotations

import re
from typing import Final

Key = tuple[int, int, int, bool, tuple[tuple[bool, int, str], ...]]
"""Orders versions: numbers, then releases after what comes before them."""

_NUMBER: Final = r"(0|[1-9][0-9]{0,18})"
_EARLIER: Final = r"(?:0|[1-9][0-9]*|[0-9]*[A-Za-z-][0-9A-Za-z-]*)"
_VERSION: Final = re.compile(
    rf"{_NUMBER}\.{_NUMBER}\.{_NUMBER}(?:-({_EARLIER}(?:\.{_EARLIER})*))?(?:\+[0-9A-Za-z-]+(?:\.[0-9A-Za-z-]+)*)?"
)


def parse(text: str) -> Key:
    """Raises ValueError."""
    match = _VERSION.fullmatch(text)
    if match is None:
        raise ValueError(f"{text!r} is no semantic version")
    earlier = tuple(
        (False, int(part), "") if part.isdecimal() else (True, 0, part)
        for part in (match[4] or "").split(".")
        if part
    )
    return int(match[1]), int(match[2]), int(match[3]), not earlier, earlier


def normal(text: str) -> str:
    """Without a leading v and leading zeros, with all three numbers. Raises ValueError."""
    parts = text.removeprefix("v").split(".", 2)
    if len(parts) < 3 and re.search("[+-]", parts[-1]):
        raise ValueError("short version cannot contain PreRelease/Build meta data")
    parts = [re.sub(r"^0+(?=[0-9])", "", part) for part in parts]
    return ".".join([*parts, "0", "0"][:3])
