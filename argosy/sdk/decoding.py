"""Decodes the JSON in responses."""

from __future__ import annotations

import contextlib
import gc
from collections.abc import Iterator

import orjson

from argosy.objects import errors
from argosy.objects.types import JsonObject


def decode_object(body: bytes) -> JsonObject:
    """Parse a JSON object. Raises ApiError 500 for anything else, such as a proxy's login page."""
    try:
        decoded = orjson.loads(body)
    except orjson.JSONDecodeError:
        decoded = None
    if not isinstance(decoded, dict):
        raise errors.status_error(500, "InternalError", f"the response is not a JSON object: {body[:80]!r}")
    return decoded


@contextlib.contextmanager
def collector_paused() -> Iterator[None]:
    """Postpone garbage collection while a page of objects is decoded. The block must not wait for anything.

    JSON has no cycles, yet its many dictionaries would trigger collections that take as long as decoding does.
    """
    if not gc.isenabled():
        yield
        return
    gc.disable()
    try:
        yield
    finally:
        gc.enable()
