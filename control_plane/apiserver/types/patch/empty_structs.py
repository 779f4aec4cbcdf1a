"""Temporarily adds the empty structs that Go always serializes, so that a JSON patch can add fields to them.

Upstream patches an object as Go serializes it, so `{"op": "add", "path": "/spec/containers/0/resources/limits", …}`
works on a container without `resources`. Here the empty structs are inserted before the patch, and those that are
still empty are removed afterwards.
"""

from __future__ import annotations

from typing import Any

from argosy.control_plane.apiserver.types.schema.types import SchemaType, TypeKind
from argosy.objects import meta


class PlaceholderStruct(dict[str, Any]):
    """An empty struct that `add_empty_structs` inserted."""


def add_empty_structs(value: Any, value_type: SchemaType) -> Any:
    """Return a copy of a value of type `value_type`, with every missing struct that Go holds by value inserted."""
    if value_type.shape is TypeKind.STRUCT and isinstance(value, dict):
        result = {
            name: add_empty_structs(item, value_type.fields[name].type)
            if name in value_type.fields
            else meta.copy(item)
            for name, item in value.items()
        }
        result |= {
            name: _empty(field.type)
            for name, field in value_type.fields.items()
            if field.is_held_by_value and name not in value
        }
        return result
    if value_type.element is not None and value_type.shape is TypeKind.LIST and isinstance(value, list):
        return [add_empty_structs(item, value_type.element) for item in value]
    if value_type.element is not None and value_type.shape is TypeKind.MAP and isinstance(value, dict):
        return {key: add_empty_structs(item, value_type.element) for key, item in value.items()}
    return meta.copy(value)


def _empty(value_type: SchemaType) -> PlaceholderStruct:
    return PlaceholderStruct(
        {name: _empty(field.type) for name, field in value_type.fields.items() if field.is_held_by_value}
    )


def drop_empty_structs(value: Any) -> Any:
    """Return a copy without the inserted structs that are still empty."""
    if isinstance(value, list):
        return [drop_empty_structs(item) for item in value]
    if not isinstance(value, dict):
        return value
    result: dict[str, Any] = {}
    for key, item in value.items():
        plain = drop_empty_structs(item)
        if plain or not isinstance(item, PlaceholderStruct):
            result[key] = plain
    return result
