"""Validates samples against their CRD, fills in the required fields that they lack, and orders them."""

from __future__ import annotations

import json
import math
from collections.abc import Sequence
from typing import Any, Final

from argosy.control_plane.apiserver.types.schema.structural.prune_and_default import apply_defaults, drop_nulls
from argosy.control_plane.apiserver.types.schema.structural.structure import parse_schema
from argosy.control_plane.apiserver.types.schema.structural.values import validate
from argosy.objects import meta
from argosy.objects.types import JsonObject

_TEXTS: Final = {"image": "example.com/sample:1", "version": "1.0.0", "schedule": "0 0 * * *", "storage": "1Gi"}
Sample = tuple[str, JsonObject]
"""An object with its file and line."""


def explain_invalid(obj: JsonObject, schema: JsonObject) -> str:
    """Return why the API server would reject a custom resource, or an empty string."""
    node = parse_schema(schema)
    stored = meta.copy_object(obj)
    drop_nulls(stored, node)
    apply_defaults(stored, node)
    return next(map(str, validate(stored, node)), "")


def complete(value: Any, schema: JsonObject, name: str = "") -> Any:
    """Return a value with the required fields that it lacks. If it is None, return the simplest valid one."""
    kind = schema.get("type")
    if value is None and "default" in schema:
        return schema["default"]
    if value is None and schema.get("enum"):
        return schema["enum"][0]
    if kind == "object" and isinstance(value, dict | None):
        given = value or {}
        properties = schema.get("properties") or {}
        names = [key for key in properties if key in given or key in (schema.get("required") or ())]
        return given | {key: complete(given.get(key), properties[key], key) for key in names}
    if kind == "array" and isinstance(value, list | None):
        items = [None] * schema.get("minItems", 0) if value is None else value
        return [complete(item, schema.get("items") or {}, name) for item in items]
    if value is not None:
        return value
    if kind == "string":
        return _TEXTS.get(name, "sample")
    if kind == "boolean":
        return False
    lowest = math.ceil(schema.get("minimum", 1)) + bool(schema.get("exclusiveMinimum"))
    return min(max(1, lowest), schema.get("maximum", math.inf))


def generate(crd: JsonObject) -> JsonObject | None:
    """Return a sample with only the required fields, or None if the schema does not describe a spec."""
    spec = meta.spec(crd)
    version: JsonObject = next((each for each in spec.get("versions", ()) if each.get("storage")), {})
    schema = (version.get("schema") or {}).get("openAPIV3Schema") or {}
    own = (schema.get("properties") or {}).get("spec") or {}
    if not own.get("properties"):
        return None
    identity = {"apiVersion": f"{spec['group']}/{version['name']}", "kind": spec["names"]["kind"]}
    return {**identity, "metadata": {"name": "sample"}, "spec": complete(None, own)}


def order_by_reference(samples: Sequence[Sample]) -> list[Sample]:
    """Return the samples so that each follows those which its spec names. Otherwise their order stays."""

    def names(obj: JsonObject, other: JsonObject) -> bool:
        return meta.name(obj) != meta.name(other) and json.dumps(meta.name(other)) in json.dumps(obj.get("spec"))

    left = list(samples)
    ordered = []
    while left:
        free = (each for each in left if not any(names(each[1], other) for _, other in left))
        ordered.append(next(free, left[0]))
        left.remove(ordered[-1])
    return ordered
