"""Decodes the JSON in responses."""

from __future__ import annotations

import gc
from collections.abc import Iterable
from typing import Any

import orjson

from argosy.objects import errors
from argosy.objects.types import JsonObject


def decode_object(body: bytes) -> JsonObject:
    """Parse a JSON object. Raises ApiError 500 for anything else, such as a proxy's login page."""
    try:
        (decoded,) = decode_all((body,))
    except orjson.JSONDecodeError:
        decoded = None
    if not isinstance(decoded, dict):
        raise errors.status_error(500, "InternalError", f"the response is not a JSON object: {body[:80]!r}")
    return decoded


def decode_all(documents: Iterable[bytes]) -> list[Any]:
    """Parse JSON documents with the garbage collector paused.

    Parsing creates no cycles, yet its allocations start collections that take as long as the parsing itself.
    """
    if not gc.isenabled():
        return list(map(orjson.loads, documents))
    gc.disable()
    try:
        return list(map(orjson.loads, documents))
    finally:
        gc.enable()
