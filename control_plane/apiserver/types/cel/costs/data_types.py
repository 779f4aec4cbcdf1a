"""Derives from a schema the maximum number of characters, items or keys of each value, for CEL cost estimates.

Where the schema sets no limit, the bound is what fits in one request. Upstream: k8s.io/apiserver
`pkg/cel/common/schemas.go`, `pkg/cel/types.go` and `pkg/cel/limits.go`.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Final

from argosy.control_plane.apiserver.types.cel.schema_types import escape
from argosy.control_plane.apiserver.types.schema.structural.structure import META_FIELDS, Node
from argosy.objects.types import JsonObject

MAX_REQUEST_BYTES: Final = 3 << 20
"""The request size that upstream assumes in estimates, regardless of the server's actual limit."""
_BRACKETS: Final = 2
_KEY: Final = 6
"""The minimum JSON bytes of a map entry besides its value: a two-character key, quotes, colon and comma."""
_FIELD: Final = 4
"""The JSON bytes of a field besides its name and value: quotes, colon and comma."""
_CHARACTER: Final = 4
"""The maximum number of bytes in a UTF-8 character."""


@dataclass(frozen=True, slots=True)
class DataType:
    """A CEL type with bounds on the size of its values."""

    kind: str
    """`object`, `map`, `list`, `dyn`, a CEL scalar type, or the name of a type that Kubernetes adds."""
    max_elements: int = 0
    """The maximum number of characters, items or keys, or 0 for a type without a size."""
    min_bytes: int = 1
    """The length of the shortest JSON encoding of a value."""
    element: DataType | None = None
    fields: Mapping[str, DataType] = field(default_factory=dict)
    any_field: DataType | None = None
    """The value type of a map whose keys can be selected like fields."""


DYNAMIC: Final = DataType("dyn")
TEXT: Final = DataType("string", min_bytes=2)
_SCALARS: Final = {
    "boolean": DataType("bool", min_bytes=4),
    "integer": DataType("int"),
    "number": DataType("double"),
}
_TIMES: Final = {
    "duration": DataType("duration", 32, 3),
    "date": DataType("timestamp", 12, 12),
    "date-time": DataType("timestamp", 32, 21),
}
_RESOURCE_TEXT: Final = DataType("string", MAX_REQUEST_BYTES - 2, 2)


class DataTypes:
    """Builds and caches the DataType of each node of one schema."""

    def __init__(self) -> None:
        self._known: dict[tuple[int, bool], DataType | None] = {}

    def of(self, node: Node, resource: bool = False) -> DataType | None:
        """Return a node's type, or None if the node is not visible to CEL rules."""
        key = id(node), resource
        if key not in self._known:
            self._known[key] = self._make(node, resource)
        return self._known[key]

    def _make(self, node: Node, resource: bool) -> DataType | None:
        if node.int_or_string:
            return DataType("dyn", _characters(node.schema, MAX_REQUEST_BYTES - _BRACKETS))
        if node.type == "array":
            item = self.of(node.items, node.items.embedded) if node.items is not None else None
            if item is None:
                return None
            default = (MAX_REQUEST_BYTES - _BRACKETS) // (item.min_bytes + 1)
            return DataType("list", _bound(node.schema, "maxItems", default), 2, item)
        if node.type == "object":
            return self._map(node) if is_map(node) and not resource else self._object(node, resource)
        return _text(node.schema) if node.type == "string" else _SCALARS.get(node.type)

    def _map(self, node: Node) -> DataType | None:
        value = self.of(node.additional, node.additional.embedded) if node.additional is not None else None
        if value is None:
            return None
        default = (MAX_REQUEST_BYTES - _BRACKETS) // (value.min_bytes + _KEY)
        return DataType("map", _bound(node.schema, "maxProperties", default), 2, value)

    def _object(self, node: Node, resource: bool) -> DataType:
        required = node.schema.get("required") or ()
        fields: dict[str, DataType] = {}
        size = 2
        for name, child in node.properties.items():
            type_ = self.of(child, child.embedded)
            if type_ is None:
                continue
            if escaped := escape(name):
                fields[escaped] = type_
            if name in required and not child.has_default:
                size += len(name.encode()) + type_.min_bytes + _FIELD
        if resource and not _names_itself(fields):
            names = DataType("object", min_bytes=2, fields=dict.fromkeys(("name", "generateName"), _RESOURCE_TEXT))
            fields |= {"apiVersion": _RESOURCE_TEXT, "kind": _RESOURCE_TEXT, "metadata": names}
        return DataType("object", 0, size, None, fields)


def is_map(node: Node) -> bool:
    """Return whether a node is a map, that is, whether its additionalProperties is a schema."""
    return node.additional is not None and isinstance(node.schema.get("additionalProperties"), dict)


def _names_itself(fields: Mapping[str, DataType]) -> bool:
    """Return whether a resource's schema itself declares apiVersion, kind, metadata.name and generateName."""
    if not fields.keys() >= set(META_FIELDS):
        return False
    return fields["metadata"].fields.keys() >= {"name", "generateName"}


def _text(schema: JsonObject) -> DataType:
    form = schema.get("format")
    if form in _TIMES:
        return _TIMES[str(form)]
    if form == "byte":
        return DataType("bytes", _bound(schema, "maxLength", MAX_REQUEST_BYTES - _BRACKETS), 2)
    longest = max((len(each.encode()) for each in schema.get("enum") or () if isinstance(each, str)), default=0)
    default = longest if schema.get("enum") else MAX_REQUEST_BYTES - _BRACKETS
    return DataType("string", _characters(schema, default), 2)


def _characters(schema: JsonObject, default: int) -> int:
    """Return a string's size limit in bytes, the unit of the request limit, or `default` without a maxLength."""
    return _bound(schema, "maxLength", -1) * _CHARACTER if schema.get("maxLength") is not None else default


def _bound(schema: JsonObject, name: str, default: int) -> int:
    given = schema.get(name)
    return max(int(given), 0) if isinstance(given, int | float) else default
