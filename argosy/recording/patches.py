"""JSON merge patches (RFC 7386), with which a recording stores updates. Objects are never modified in place."""

from __future__ import annotations

from typing import Any

import msgspec

from argosy.objects.types import JsonObject


def create_merge_patch(old: JsonObject, new: JsonObject) -> JsonObject | None:
    """Return the patch from `old` to `new`, or None if it would need to set a null, which means removal."""
    patch: JsonObject = dict.fromkeys(key for key in old if key not in new)
    for key, value in new.items():
        before = old.get(key)
        if key in old and _is_same(before, value):
            continue
        if isinstance(value, dict):
            inner = create_merge_patch(before if isinstance(before, dict) else {}, value)
            if inner is None:
                return None
            if inner or not isinstance(before, dict):
                patch[key] = inner
        elif value is None:
            return None
        else:
            patch[key] = value
    return patch


def apply_merge_patch(old: Any, patch: JsonObject) -> JsonObject:
    """Return `old` with the patch applied. Unchanged values are shared with `old`."""
    new = dict(old) if isinstance(old, dict) else {}
    for key, value in patch.items():
        if value is None:
            new.pop(key, None)
        else:
            new[key] = apply_merge_patch(new.get(key), value) if isinstance(value, dict) else value
    return new


def _is_same(one: Any, other: Any) -> bool:
    """Return whether two values are equal as JSON. Python's `==` treats True and 1 as equal."""
    return bool(one == other) and (isinstance(one, str) or msgspec.json.encode(one) == msgspec.json.encode(other))
