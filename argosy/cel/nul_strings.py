"""Strings with a NUL, on their way into the library.

It cuts a Python string there, so that a rule would judge less than is stored. A StringValue it takes whole.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import orjson


def whole(value: Any) -> Any:
    """The same value to an expression. Raises ValueError for a key with a NUL, which nothing can stand for."""
    try:
        if b"\\u0000" not in orjson.dumps(value, default=lambda _other: None):
            return value
    except orjson.JSONEncodeError:
        pass  # such as a number of more than 64 bits
    return _wrapped(value)


def giving_whole(function: Callable[..., Any]) -> Callable[..., Any]:
    """For a function that expressions call."""
    return lambda *arguments: whole(function(*arguments))


def _wrapped(value: Any) -> Any:
    if isinstance(value, str) and "\0" in value:
        from google.protobuf.wrappers_pb2 import StringValue

        return StringValue(value=value)
    if isinstance(value, list | tuple):
        return [_wrapped(item) for item in value]
    if isinstance(value, dict):
        if any(isinstance(key, str) and "\0" in key for key in value):
            raise ValueError("a key with a NUL character is not supported")
        return {key: _wrapped(item) for key, item in value.items()}
    return value
