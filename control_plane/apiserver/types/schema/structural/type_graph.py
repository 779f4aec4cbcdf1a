"""Converts a CRD's structural schema to the `Type` graph that patches and managedFields use.

Values that the schema does not describe get a deduced type, in which maps merge field by field and lists are atomic.
They are allowed in objects without properties and anywhere below x-kubernetes-preserve-unknown-fields. Upstream:
kube-openapi `pkg/schemaconv/openapi.go`.
"""

from __future__ import annotations

from typing import Final

from argosy.control_plane.apiserver.types.schema.structural.structure import RESERVED, Node
from argosy.control_plane.apiserver.types.schema.types import DEDUCED, SCALARS, Field, Scalar, Shape, Type

_SCALARS: Final = {
    "string": SCALARS[Scalar.STRING],
    "integer": SCALARS[Scalar.INT64],
    "number": SCALARS[Scalar.FLOAT],
    "boolean": SCALARS[Scalar.BOOL],
}


def root(node: Node, metadata: Type) -> Type:
    """Return the root type of a custom resource with this schema. `metadata` is the type of ObjectMeta."""
    built = _map(node, metadata, True, node.preserve)
    assert built.shape is Shape.STRUCT
    return built


def _type(node: Node, metadata: Type, keep: bool) -> Type:
    """Return a node's type. `keep` is set if an ancestor preserves unknown fields."""
    keep = keep or node.preserve
    if node.type in _SCALARS:
        return _SCALARS[node.type]
    if node.type == "array":
        element = _type(node.items, metadata, keep) if node.items is not None else DEDUCED
        return Type(
            Shape.LIST, "[]" + element.go_name, element=element, list_type=node.list_type, map_keys=node.map_keys
        )
    return _map(node, metadata, node.embedded, keep)


def _map(node: Node, metadata: Type, resource: bool, keep: bool) -> Type:
    fields = {
        name: _field(name, _type(child, metadata, keep))
        for name, child in node.properties.items()
        if not (resource and name in RESERVED)
    }
    if resource:
        fields["apiVersion"] = _field("apiVersion", SCALARS[Scalar.STRING])
        fields["kind"] = _field("kind", SCALARS[Scalar.STRING])
        fields["metadata"] = _field("metadata", metadata)
    rest: Type | None = None
    if node.additional is not None:
        rest = _type(node.additional, metadata, keep)
    elif not node.closed and (keep or not fields):
        rest = DEDUCED
    untyped = not node.type and not resource
    if fields or rest is None:
        return Type(Shape.STRUCT, "struct", fields=fields, element=rest, atomic=node.atomic, untyped=untyped)
    if rest is DEDUCED and not node.atomic:
        return DEDUCED
    return Type(Shape.MAP, f"map[string]{rest.go_name}", element=rest, atomic=node.atomic, untyped=untyped)


def _field(name: str, built: Type) -> Field:
    return Field(name=name, type=built, leaf=built.leaf)
