"""Compares JSON values. Python's `==` is not enough for that, because it takes True for 1 and False for 0."""

from __future__ import annotations

from typing import Any


def is_json_equal(left: Any, right: Any) -> bool:
    """Return whether two JSON values are equal. True differs from 1, but 1 equals 1.0."""
    return left is right or (left == right and _have_same_booleans(left, right))


def _have_same_booleans(left: Any, right: Any) -> bool:
    """Return whether two values that are equal in Python have their booleans in the same places."""
    if left is right or type(left) is str:
        return True
    if isinstance(left, dict):
        return all(_have_same_booleans(item, right[key]) for key, item in left.items())
    if isinstance(left, list):
        return all(map(_have_same_booleans, left, right))
    return isinstance(left, bool) == isinstance(right, bool)
