"""JSON merge patches (RFC 7386), by which a recording tells an update. Objects are never changed in place."""

from __future__ import annotations

from typing import Any

import msgspec

from argosy.objects.types import JsonObject


def between(old: JsonObject, new: JsonObject) -> JsonObject | None:
    """What makes `new` of `old`; None where no merge patch does, as it takes a null for a removal."""
    patch: JsonObject = dict.fromkeys(key for key in old if key not in new)
    for key, value in new.items():
        before = old.get(key)
        if key in old and _is_same(before, value):
            continue
        if isinstance(value, dict):
            inner = between(before if isinstance(before, dict) else {}, value)
            if inner is None:
                return None
            if inner or not isinstance(before, dict):
                patch[key] = inner
        elif value is None:
            return None
        else:
            patch[key] = value
    return patch


def apply(old: Any, patch: JsonObject) -> JsonObject:
    """It shares with `old` what stays."""
    new = dict(old) if isinstance(old, dict) else {}
    for key, value in patch.items():
        if value is None:
            new.pop(key, None)
        else:
            new[key] = apply(new.get(key), value) if isinstance(value, dict) else value
    return new


def _is_same(one: Any, other: Any) -> bool:
    """Python takes true for 1."""
    return bool(one == other) and (isinstance(one, str) or msgspec.json.encode(one) == msgspec.json.encode(other))
