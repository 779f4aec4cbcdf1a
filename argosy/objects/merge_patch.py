"""Creates and applies JSON merge patches (RFC 7386). Objects are never modified in place."""

from __future__ import annotations

from typing import Any

from argosy.objects.json_equality import is_json_equal
from argosy.objects.types import JsonObject


def create_merge_patch(old: JsonObject, new: JsonObject) -> JsonObject:
    """Return the patch that turns `old` into `new`.

    A null field counts as missing, because no patch can set one.
    """
    patch: JsonObject = {key: None for key, value in old.items() if value is not None and new.get(key) is None}
    for key, value in new.items():
        before = old.get(key)
        if value is None or is_json_equal(value, before):
            continue
        if not (isinstance(value, dict) and isinstance(before, dict)):
            patch[key] = value
        elif inner := create_merge_patch(before, value):
            patch[key] = inner
    return patch


def apply_merge_patch(old: Any, patch: JsonObject) -> JsonObject:
    """Return `old` with the patch applied. The result shares values with both arguments."""
    new = dict(old) if isinstance(old, dict) else {}
    for key, value in patch.items():
        if value is None:
            new.pop(key, None)
        else:
            new[key] = apply_merge_patch(new.get(key), value) if isinstance(value, dict) else value
    return new
