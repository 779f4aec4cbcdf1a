"""Prunes and defaults custom resources: drops unknown fields and disallowed nulls, and fills in defaults.

All functions modify a private object in place. Upstream: `pkg/apiserver/schema/pruning` and
`pkg/apiserver/schema/defaulting`.
"""

from __future__ import annotations

from typing import Any, Final

from argosy.control_plane.apiserver.types.schema.checks import MAX_UNKNOWN_FIELDS
from argosy.control_plane.apiserver.types.schema.structural import embedded
from argosy.control_plane.apiserver.types.schema.structural.structure import RESERVED_FIELDS, SchemaNode, child_path
from argosy.objects import meta
from argosy.objects.types import JsonObject

MAX_BUFFERED_PATHS: Final = 10 * MAX_UNKNOWN_FIELDS
"""The limit on unknown field paths held in memory. Only the first `MAX_UNKNOWN_FIELDS` in sorted order are
reported.
"""


def prune(obj: JsonObject, root: SchemaNode) -> list[str]:
    """Drop the fields that are not in the schema and return their paths. The root's metadata is left alone."""
    unknown: list[str] = []
    _prune_map(obj, root, "", unknown, True, root.preserves_unknown_fields)
    unknown.sort()
    unknown += embedded.prune_metadata(obj, root)
    return unknown[:MAX_UNKNOWN_FIELDS]


_NOTHING: Final = SchemaNode({})


def _prune(value: Any, node: SchemaNode, path: str, unknown: list[str], keep: bool) -> None:
    """Drop the fields that the schema lacks from an object or a list, in place, and append their paths to `unknown`.

    `keep` is set if an enclosing list preserves unknown fields. It is not inherited by declared properties.
    """
    keep = keep or node.preserves_unknown_fields
    if isinstance(value, dict):
        _prune_map(value, node, path, unknown, node.is_embedded_resource, keep)
    elif node.items is not None or not keep:
        items = node.items or _NOTHING
        for index, item in enumerate(value):
            if isinstance(item, dict | list):
                _prune(item, items, f"{path}[{index}]", unknown, keep)


def _prune_map(
    value: dict[str, Any], node: SchemaNode, path: str, unknown: list[str], resource: bool, keep: bool
) -> None:
    properties, additional = node.properties, node.additional_properties
    keep = keep or node.rejects_unknown_fields
    dropped: list[str] = []
    for key, item in value.items():
        if resource and key in RESERVED_FIELDS:
            continue
        child = properties.get(key)
        if child is None:
            child = additional
        if child is None:
            if not keep:
                dropped.append(key)
        elif isinstance(item, dict | list):
            _prune(item, child, child_path(path, key), unknown, False)
    for key in dropped:
        del value[key]
        unknown.append(child_path(path, key))
        if len(unknown) > MAX_BUFFERED_PATHS:
            unknown.sort()
            del unknown[MAX_UNKNOWN_FIELDS:]


def apply_defaults(value: Any, node: SchemaNode) -> bool:
    """Apply the schema's defaults recursively, and return whether anything changed.

    A null in a non-nullable field counts as absent: it gets the default, or is dropped if there is none.
    """
    if isinstance(value, dict):
        return _default_map(value, node)
    changed = False
    if isinstance(value, list) and node.items is not None:
        items = node.items
        for item in value:
            if isinstance(item, dict | list) and apply_defaults(item, items):
                changed = True
    return changed


def _default_map(value: dict[str, Any], node: SchemaNode) -> bool:
    changed = False
    additional = node.additional_properties
    for name, child in node.properties.items():
        if child.has_default and (name not in value or (value[name] is None and not child.nullable)):
            value[name] = meta.copy(child.default)
            changed = True
    nulls: list[str] = []
    for key, item in value.items():
        found = node.properties.get(key) or additional
        if found is None:
            continue
        if item is None:
            if found.nullable or not found.schema:  # The schema is empty for `additionalProperties: true`.
                continue
            if found.has_default:  # This default comes from additionalProperties.
                value[key] = meta.copy(found.default)
                changed = True
            else:
                nulls.append(key)
        elif isinstance(item, dict | list) and apply_defaults(item, found):
            changed = True
    for key in nulls:
        del value[key]
    return changed or bool(nulls)
