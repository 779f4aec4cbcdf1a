"""Temporarily adds the empty structs that Go always serializes, so that a JSON patch can add fields to them.

Upstream patches an object as Go serializes it, so `{"op": "add", "path": "/spec/containers/0/resources/limits", …}`
works on a container without `resources`. Here the empty structs are inserted before the patch, and those that are
still empty are removed afterwards.
"""

from __future__ import annotations

from typing import Any

from argosy.control_plane.apiserver.types.schema.types import Shape, Type
from argosy.objects import meta


class ImpliedStruct(dict[str, Any]):
    """An empty struct that `fill` inserted."""


def fill(value: Any, of: Type) -> Any:
    """Return a copy of a value of type `of`, with every missing struct that Go holds by value inserted."""
    if of.shape is Shape.STRUCT and isinstance(value, dict):
        result = {
            name: fill(item, of.fields[name].type) if name in of.fields else meta.copy(item)
            for name, item in value.items()
        }
        result |= {
            name: _empty(field.type) for name, field in of.fields.items() if field.by_value and name not in value
        }
        return result
    if of.element is not None and of.shape is Shape.LIST and isinstance(value, list):
        return [fill(item, of.element) for item in value]
    if of.element is not None and of.shape is Shape.MAP and isinstance(value, dict):
        return {key: fill(item, of.element) for key, item in value.items()}
    return meta.copy(value)


def _empty(of: Type) -> ImpliedStruct:
    return ImpliedStruct({name: _empty(field.type) for name, field in of.fields.items() if field.by_value})


def drop_empty(value: Any) -> Any:
    """Return a copy without the inserted structs that are still empty."""
    if isinstance(value, list):
        return [drop_empty(item) for item in value]
    if not isinstance(value, dict):
        return value
    result: dict[str, Any] = {}
    for key, item in value.items():
        plain = drop_empty(item)
        if plain or not isinstance(item, ImpliedStruct):
            result[key] = plain
    return result
