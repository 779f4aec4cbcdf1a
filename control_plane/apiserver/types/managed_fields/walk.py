"""Computes field sets from typed objects: all fields of one object, or the differences between two.

Lists of type map or set are walked item by item, and atomic values are leaves. A comparison skips equal subtrees, so
its cost is proportional to the change. Upstream: structured-merge-diff/typed (tofieldset, compare).
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import lru_cache
from typing import Any

import orjson

from argosy.control_plane.apiserver.types.managed_fields.field_set import LEAF, SELF, Node
from argosy.control_plane.apiserver.types.schema.types import ANY, KEY_DEFAULTS, ZEROS, Field, Shape, Type


class ElementError(ValueError):
    """A list item has no valid key to identify it."""


@lru_cache(maxsize=8192, typed=True)
def _key_element(names: tuple[str, ...], *values: object) -> str:
    keys = {name: value for name, value in zip(names, values, strict=True) if value is not None}
    return "k:" + orjson.dumps(keys, option=orjson.OPT_SORT_KEYS).decode()


@lru_cache(maxsize=4096, typed=True)
def _value_element(value: object) -> str:
    return "v:" + orjson.dumps(value).decode()


def element_of(item: Any, listed: Type) -> str:
    """Return the path element that identifies a list item. Raises ElementError if the item has no valid key."""
    if listed.list_type == "set":
        if isinstance(item, dict | list):
            return "v:" + orjson.dumps(item, option=orjson.OPT_SORT_KEYS).decode()
        return _value_element(item)
    if item is None:
        raise ElementError("associative list with keys may not have a null element")
    if not isinstance(item, dict):
        raise ElementError("associative list with keys may not have non-map elements")
    if len(listed.map_keys) == 1 and type(only := item.get(listed.map_keys[0])) is str:
        return _key_element(listed.map_keys, only)
    values: list[object] = []
    for name in listed.map_keys:
        value = item.get(name)
        if value is None:
            value = _default_key(listed, name)
        if isinstance(value, dict | list):
            raise ElementError(f"key field {name!r} must be a scalar")
        values.append(value)
    if all(value is None for value in values):
        missing = " ".join(f'"{name}"' for name in listed.map_keys)
        raise ElementError(
            f"associative list with keys has an element that omits all key fields [{missing}] "
            "(and doesn't have default values for any key fields)"
        )
    return _key_element(listed.map_keys, *values)


def _default_key(listed: Type, name: str) -> object:
    """Return the value of an omitted list key: Go's zero value if Go always writes it, or else its default."""
    if listed.element is None:
        return KEY_DEFAULTS.get(name)
    field = listed.element.fields.get(name)
    if field is not None and field.write_zero and field.type.scalar is not None:
        return ZEROS.get(field.type.scalar)
    return KEY_DEFAULTS.get(name, KEY_DEFAULTS.get(f"{listed.element.go_name}.{name}"))


def child(owner: Type, key: str) -> tuple[Type, bool]:
    """Return the type under a struct's or map's key, and whether it is owned as a single value."""
    if owner.shape is Shape.STRUCT:
        found: Field | None = owner.fields.get(key)
        if found is not None:
            return found.type, found.leaf
        return (ANY, True) if owner.element is None else (owner.element, owner.element.leaf)
    if owner.element is None:
        return ANY, True
    return owner.element, owner.element.leaf


def deduced_list(value: Any, wanted: Type) -> bool:
    """Return whether a value is a list without a schema, which is treated as atomic."""
    return wanted.untyped and isinstance(value, list)


def elements(items: list[Any], listed: Type) -> dict[str, list[Any]]:
    """Group a list's items by path element, keeping duplicates. Raises ElementError if an item has no valid key."""
    result: dict[str, list[Any]] = {}
    for item in items:
        result.setdefault(element_of(item, listed), []).append(item)
    return result


def field_set(obj: dict[str, Any], root: Type) -> Node:
    """Return the fields that an apply configuration claims."""
    return _fields_of_map(obj, root)


def _fields_of(value: Any, wanted: Type, leaf: bool) -> Node | None:
    """Return the node for a value, or None if it claims no field, as with an empty non-atomic list."""
    if leaf or value is None or not isinstance(value, dict | list) or deduced_list(value, wanted):
        return LEAF
    if isinstance(value, dict):
        return (_fields_of_map(value, wanted) or None) if value else LEAF
    result: Node = {}
    inner = wanted.element or ANY
    for element, items in elements(value, wanted).items():
        below = (_fields_of(items[0], inner, inner.leaf) or LEAF) if len(items) == 1 else LEAF
        result[element] = {SELF: LEAF, **below} if below else LEAF
    return result or None


def _fields_of_map(value: dict[str, Any], owner: Type) -> Node:
    result: Node = {}
    for key, item in value.items():
        named = key in owner.fields
        wanted, leaf = child(owner, key)
        below = _fields_of(item, wanted, leaf)
        if below is None:
            if not named:
                result["f:" + key] = LEAF
            continue
        result["f:" + key] = {SELF: LEAF, **below} if below and not named else below
    return result


@dataclass(slots=True)
class Comparison:
    """The sets of fields that an update added, modified and removed."""

    added: Node
    modified: Node
    removed: Node


def compare(old: dict[str, Any], new: dict[str, Any], root: Type) -> Comparison:
    """Return the fields that differ between two objects.

    Raises ElementError if a list item has no key, which validation does not always prevent.
    """
    added: Node = {}
    modified: Node = {}
    removed: Node = {}
    _compare_maps(old, new, root, added, modified, removed)
    return Comparison(added, modified, removed)


def _compare_maps(
    old: dict[str, Any], new: dict[str, Any], owner: Type, added: Node, modified: Node, removed: Node
) -> None:
    for key, value in new.items():
        before = old.get(key)
        if value is None:
            if key not in old:
                added["f:" + key] = LEAF
            elif before is not None:
                modified["f:" + key] = LEAF  # An explicit null counts as a value.
        elif before is None:
            wanted, leaf = child(owner, key)
            if value and key in old and isinstance(value, list) and not leaf:
                _compare([], value, wanted, leaf, "f:" + key, added, modified, removed)
            elif _by_value(owner, key):
                _compare({}, value, wanted, leaf, "f:" + key, added, modified, removed)
            else:
                added["f:" + key] = _whole(value, wanted, leaf)
        elif before is not value and before != value:
            wanted, leaf = child(owner, key)
            _compare(before, value, wanted, leaf, "f:" + key, added, modified, removed)
    for key, value in old.items():
        if value is not None and key not in new:
            wanted, leaf = child(owner, key)
            if _by_value(owner, key):
                _compare(value, {}, wanted, leaf, "f:" + key, added, modified, removed)
            elif leaf and key in owner.nulls:
                if value != []:  # Go treats an empty list as null.
                    modified["f:" + key] = LEAF
            else:
                removed["f:" + key] = _whole(value, wanted, leaf)


def _by_value(owner: Type, key: str) -> bool:
    """Return whether Go holds this struct by value, so that only its fields can be added or removed, never itself."""
    found = owner.fields.get(key)
    return found is not None and found.by_value


def _compare(
    before: Any, value: Any, wanted: Type, leaf: bool, element: str, added: Node, modified: Node, removed: Node
) -> None:
    """Record the differences between two unequal values under `element` in the three parent nodes."""
    if type(before) is not type(value) and wanted.untyped:
        modified[element] = _whole(value, wanted, leaf)
        below = {key: node for key, node in _whole(before, wanted, leaf).items() if key != SELF}
        if below:
            removed[element] = below
        return
    if leaf or type(before) is not type(value) or not isinstance(value, dict | list) or deduced_list(value, wanted):
        modified[element] = LEAF
        return
    below_added: Node = {}
    below_modified: Node = {}
    below_removed: Node = {}
    if isinstance(value, dict):
        _compare_maps(before, value, wanted, below_added, below_modified, below_removed)
    else:
        _compare_lists(before, value, wanted, below_added, below_modified, below_removed)
    for parent, below in ((added, below_added), (modified, below_modified), (removed, below_removed)):
        if below:
            parent[element] = below


def _compare_lists(old: list[Any], new: list[Any], listed: Type, added: Node, modified: Node, removed: Node) -> None:
    inner = listed.element or ANY
    leaf = inner.leaf
    olds, news = elements(old, listed), elements(new, listed)
    for element, items in news.items():
        before = olds.get(element)
        if before is None:
            added[element] = _whole(items[0], inner, leaf) if len(items) == 1 else LEAF
        elif len(items) > 1 and len(before) > 1:
            if items != before:
                modified[element] = LEAF
        elif len(items) > 1 or len(before) > 1:
            # Duplicates are owned as one value but a single item field by field, so record a remove and an add.
            removed[element] = _whole(before[0], inner, leaf) if len(before) == 1 else LEAF
            added[element] = _whole(items[0], inner, leaf) if len(items) == 1 else LEAF
        elif before[0] != items[0]:
            _compare(before[0], items[0], inner, leaf, element, added, modified, removed)
    for element, items in olds.items():
        if element not in news:
            removed[element] = _whole(items[0], inner, leaf) if len(items) == 1 else LEAF


def _whole(value: Any, wanted: Type, leaf: bool) -> Node:
    """Return every path in a value that was added or removed as a whole, including the value itself."""
    if leaf or (not value and (value is None or not wanted.nulls)) or deduced_list(value, wanted):
        return LEAF
    result: Node = {SELF: LEAF}
    if type(value) is dict:
        if wanted.shape is Shape.STRUCT:
            get = wanted.fields.get
            for key, item in value.items():
                field = get(key)
                if field is None:
                    result["f:" + key] = _whole(item, *child(wanted, key))
                else:
                    result["f:" + key] = LEAF if field.leaf else _whole(item, field.type, False)
            for key in wanted.nulls:
                result.setdefault("f:" + key, LEAF)
            return result
        inner = wanted.element or ANY
        if inner.leaf:
            for key in value:
                result["f:" + key] = LEAF
            return result
        for key, item in value.items():
            result["f:" + key] = _whole(item, inner, False)
        return result
    if type(value) is not list:
        return LEAF
    inner = wanted.element or ANY
    for element, items in elements(value, wanted).items():
        result[element] = _whole(items[0], inner, inner.leaf) if len(items) == 1 else LEAF
    return result
