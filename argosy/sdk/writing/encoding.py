"""Encodes the JSON in requests. As in Go, NaN and infinity are errors, where orjson would write null."""

from __future__ import annotations

import math
from typing import Any

import orjson


def encode_json(value: object) -> bytes:
    """Return a value as JSON. Raises TypeError if JSON cannot hold it."""
    encoded = orjson.dumps(value)
    if b"null" in encoded:
        check_finite(value)
    return encoded


def check_finite(value: object) -> None:
    """Raise TypeError, naming the field, if JSON data contains NaN or infinity."""
    problems: list[str] = []
    replace_non_finite(value, "", problems)
    if problems:
        raise TypeError(problems[0])


def replace_non_finite(value: Any, path: str, problems: list[str]) -> Any:
    """Return JSON data with None for each NaN and infinity, and add a message for each to `problems`."""
    if _is_finite(value):
        return value
    if isinstance(value, dict):
        return {key: replace_non_finite(item, f"{path}.{key}", problems) for key, item in value.items()}
    if isinstance(value, list | tuple):
        return [replace_non_finite(item, f"{path}[{index}]", problems) for index, item in enumerate(value)]
    where = path.removeprefix(".") or "the value"
    problems.append(f"{where} is {value}, which cannot be converted to JSON; use None or a string")
    return None


def _is_finite(value: object) -> bool:
    pending = [value]
    for each in pending:
        if type(each) is str:
            continue
        if isinstance(each, dict):
            pending += each.values()
        elif isinstance(each, (list, tuple)):
            pending += each
        elif isinstance(each, float) and not math.isfinite(each):
            return False
    return True
