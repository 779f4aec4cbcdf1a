"""Helpers that apply a kind's defaulting, preparation and validation as the API server does."""

from typing import Any

from argosy.kinds import ALL
from argosy.kinds.kind import Kind
from argosy.objects import meta
from argosy.objects.types import JsonObject

NOW = 1767225600.0
THEN = "2025-12-31T23:58:30Z"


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
    return next(kind for kind in ALL if kind.kind == name)


def made(name: str, obj: JsonObject) -> JsonObject:
    """Return a copy of an object, defaulted and prepared for creation but not validated."""
    kind, new = kind_of(name), meta.copy_object(obj)
    new.setdefault("metadata", {"name": "x", "namespace": "default"})
    kind.default(new)
    kind.prepare_create(new)
    return new


def updated(name: str, obj: JsonObject, old: JsonObject) -> JsonObject:
    """Return a copy of an object, defaulted and prepared as an update of `old` but not validated."""
    kind, new = kind_of(name), meta.copy_object(obj)
    new.setdefault("metadata", {"name": "x", "namespace": "default"})
    kind.default(new)
    kind.prepare_update(new, made(name, old))
    return new


def failures(name: str, obj: JsonObject) -> list[str]:
    kind, new = kind_of(name), made(name, obj)
    return [str(error) for error in kind.validate(new) + kind.validate_create(new)]


def changes(name: str, new: JsonObject, old: JsonObject) -> list[str]:
    return [str(error) for error in kind_of(name).validate_update(new, old)]


def cells(name: str, obj: JsonObject) -> dict[str, object]:
    return {column.name: column.value(obj, NOW) for column in kind_of(name).table}
