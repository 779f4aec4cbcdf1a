"""Helpers that apply a kind's defaulting, preparation and validation as the API server does."""

from typing import Any

from argosy._kube.kinds import BUILTIN_KINDS
from argosy._kube.kinds.gated_fields import drop_disabled_fields
from argosy._kube.kinds.kind import Kind
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject

NOW = 1767225600.0
EARLIER_TIMESTAMP = "2025-12-31T23:58:30Z"


def workload_spec(**changes: Any) -> JsonObject:
    return {
        "selector": {"matchLabels": {"app": "a"}},
        "template": {
            "metadata": {"labels": {"app": "a"}},
            "spec": {"containers": [{"name": "c", "image": "i"}, {"name": "d", "image": "j:1"}]},
        },
        **changes,
    }


def kind_of(name: str) -> Kind:
    return next(kind for kind in BUILTIN_KINDS if kind.kind == name)


def prepare_for_create(name: str, obj: JsonObject) -> JsonObject:
    """Return a copy of an object, defaulted and prepared for creation but not validated."""
    kind, new = kind_of(name), meta.copy_object(obj)
    new.setdefault("metadata", {"name": "x", "namespace": "default"})
    kind.default(new)
    drop_disabled_fields(kind.kind, new)
    kind.prepare_create(new)
    return new


def prepare_for_update(name: str, obj: JsonObject, old: JsonObject) -> JsonObject:
    """Return a copy of an object, defaulted and prepared as an update of `old` but not validated."""
    kind, new = kind_of(name), meta.copy_object(obj)
    new.setdefault("metadata", {"name": "x", "namespace": "default"})
    kind.default(new)
    stored = prepare_for_create(name, old)
    drop_disabled_fields(kind.kind, new, stored)
    kind.prepare_update(new, stored)
    return new


def create_errors(name: str, obj: JsonObject) -> list[str]:
    kind, new = kind_of(name), prepare_for_create(name, obj)
    return [str(error) for error in kind.validate(new) + kind.validate_create(new)]


def update_errors(name: str, new: JsonObject, old: JsonObject) -> list[str]:
    return [str(error) for error in kind_of(name).validate_update(new, old)]


def table_cells(name: str, obj: JsonObject) -> dict[str, object]:
    return {column.name: column.value(obj, NOW) for column in kind_of(name).table_columns}
