"""Walks over typed objects that give sets of fields: all of one object, or what differs between two.

Lists of type map and set are walked by element, atomic values are leaves. Comparing prunes by plain equality, so its
cost is that of what changed. Upstream: structured-merge-diff/typed (tofieldset, compare).
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import lru_cache
from typing import Any

import orjson

from argosy.control_plane.apiserver.types.managed_fields.field_set import LEAF, SELF, Node
from argosy.control_plane.apiserver.types.schema.types import ANY, KEY_DEFAULTS, ZEROS, Field, Shape, Type


class ElementError(ValueError):
    """A list element that cannot be told from others."""


@lru_cache(maxsize=8192, typed=True)
def _key_element(names: tuple[str, ...], *values: object) -> str:
    keys = {name: value for name, value in zip(names, values, strict=True) if value is not None}
    return "k:" + orjson.dumps(keys, option=orjson.OPT_SORT_KEYS).decode()


@lru_cache(maxsize=4096, typed=True)
def _value_element(value: object) -> str:
    return "v:" + orjson.dumps(value).decode()


def element_of(item: Any, listed: Type) -> str:
    """The path element of a list's item. Raises ElementError."""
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
    """What a key is that is left out: its default, or Go's zero where Go always writes it."""
    if listed.element is None:
        return KEY_DEFAULTS.get(name)
    field = listed.element.fields.get(name)
    if field is not None and field.write_zero and field.type.scalar is not None:
        return ZEROS.get(field.type.scalar)
    return KEY_DEFAULTS.get(name, KEY_DEFAULTS.get(f"{listed.element.go_name}.{name}"))


def child(owner: Type, key: str) -> tuple[Type, bool]:
    """The type below a struct's or map's key, and whether it is owned as one value there."""
    if owner.shape is Shape.STRUCT:
        found: Field | None = owner.fields.get(key)
        if found is not None:
            return found.type, found.leaf
        return (ANY, True) if owner.element is None else (owner.element, owner.element.leaf)
    if owner.element is None:
        return ANY, True
    return owner.element, owner.element.leaf


def deduced_list(value: Any, wanted: Type) -> bool:
    """A list that no schema knows is one value."""
    return wanted.untyped and isinstance(value, list)


def elements(items: list[Any], listed: Type) -> dict[str, list[Any]]:
    """Items by path element; duplicates keep each other company. Raises ElementError."""
    result: dict[str, list[Any]] = {}
    for item in items:
        result.setdefault(element_of(item, listed), []).append(item)
    return result


def field_set(obj: dict[str, Any], root: Type) -> Node:
    """The fields that an applied configuration claims."""
    return _fields_of_map(obj, root)


def _fields_of(value: Any, wanted: Type, leaf: bool) -> Node | None:
    """None: no field at all (an empty list that is not atomic)."""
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
    """Roots of what an update added, changed and removed."""

    added: Node
    modified: Node
    removed: Node


def compare(old: dict[str, Any], new: dict[str, Any], root: Type) -> Comparison:
    """Raises ElementError for a list that validation let through, though an element of it has no key."""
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
                modified["f:" + key] = LEAF  # null that was written is a value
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
                if value != []:  # which is null in Go's eyes
                    modified["f:" + key] = LEAF
            else:
                removed["f:" + key] = _whole(value, wanted, leaf)


def _by_value(owner: Type, key: str) -> bool:
    """Go has this struct even where JSON leaves it out: it is never added or removed, only its fields are."""
    found = owner.fields.get(key)
    return found is not None and found.by_value


def _compare(
    before: Any, value: Any, wanted: Type, leaf: bool, element: str, added: Node, modified: Node, removed: Node
) -> None:
    """Two values that differ, under `element` of their parents' nodes."""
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
            # Duplicates are owned as one value, a single item field by field: the one goes and the other comes.
            removed[element] = _whole(before[0], inner, leaf) if len(before) == 1 else LEAF
            added[element] = _whole(items[0], inner, leaf) if len(items) == 1 else LEAF
        elif before[0] != items[0]:
            _compare(before[0], items[0], inner, leaf, element, added, modified, removed)
    for element, items in olds.items():
        if element not in news:
            removed[element] = _whole(items[0], inner, leaf) if len(items) == 1 else LEAF


def _whole(value: Any, wanted: Type, leaf: bool) -> Node:
    """Every path of a value that only one side has, itself included."""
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
