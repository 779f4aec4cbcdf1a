"""Computes the JSON merge patch (RFC 7386) for the changes that an operator's code made to an object."""

from __future__ import annotations

from argosy.objects.types import JsonObject


def changes(before: JsonObject, after: JsonObject) -> JsonObject:
    """Return the JSON merge patch that turns `before` into `after`.

    A field whose value is None is treated as if it were missing.
    """
    patch: JsonObject = {key: None for key, value in before.items() if value is not None and after.get(key) is None}
    for key, value in after.items():
        old = before.get(key)
        if isinstance(value, dict) and isinstance(old, dict):
            if inner := changes(old, value):
                patch[key] = inner
        elif value is not None and value != old:
            patch[key] = value
    return patch
