"""Applies JSON merge patches (RFC 7386)."""

from __future__ import annotations

from typing import Any

from argosy.objects import meta
from argosy.objects.types import JsonObject


def apply(obj: JsonObject, patch: JsonObject) -> JsonObject:
    """Return the patched object. Neither argument is modified, and the result shares nothing with them."""
    return _merge(obj, patch)


def _merge(target: Any, patch: JsonObject) -> JsonObject:
    result: JsonObject = {}
    if isinstance(target, dict):
        for key, value in target.items():
            if key not in patch:
                result[key] = meta.copy(value)
            elif (change := patch[key]) is not None:
                result[key] = _merge(value, change) if isinstance(change, dict) else meta.copy(change)
    for key, change in patch.items():
        if change is not None and key not in result:
            result[key] = _merge(None, change) if isinstance(change, dict) else meta.copy(change)
    return result
