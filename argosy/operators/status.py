"""Edits the status of an object that is either a dictionary or an instance of a `CustomResource` class.

Conditions follow k8s.io/apimachinery `pkg/api/meta/conditions.go`.
"""

from __future__ import annotations

import contextlib
import functools
import math
import typing
from typing import Any

import orjson

from argosy.custom_resources import CustomResource, lenient
from argosy.custom_resources.round_trip import field_to_json, to_json
from argosy.objects import conditions, meta
from argosy.objects.times import rfc3339
from argosy.objects.types import JsonObject
from argosy.operators.resource_types import metadata_of


def prepare(obj: Any) -> None:
    """Give an object without a status an empty one, so that a reconciler can assign to its fields."""
    if not isinstance(obj, CustomResource):
        obj["status"] = meta.status(obj)
    elif getattr(obj, "status", True) is None:
        with contextlib.suppress(TypeError, ValueError):  # The reconciler must build a status with required fields.
            setattr(obj, "status", _status_class(type(obj))())  # noqa: B010  # the base class has no such field


@functools.cache
def _status_class(model: type[CustomResource]) -> Any:
    import msgspec

    (hint,) = (field.type for field in msgspec.structs.fields(model) if field.name == "status")
    while typing.get_origin(hint) not in (None, dict):  # Unwrap Annotated and Optional.
        hint = next(each for each in typing.get_args(hint) if each is not type(None))
    return hint


def _as_condition(status_class: type, condition: JsonObject) -> Any:
    """Convert a condition to the class that a status declares for them, which need not be `Condition`."""
    return lenient.decode_field(status_class, "conditions", [condition])[0]


def of(obj: Any) -> JsonObject:
    """Return a copy of an object's `status` as a dictionary, which is empty if the object has no status.

    Raises TypeError if a value cannot be converted to JSON.
    """
    problems: list[str] = []
    status: JsonObject = _finite(_convert(obj), "status", problems)
    if problems:
        raise TypeError(problems[0])
    return status


def _finite(value: Any, path: str, problems: list[str]) -> Any:
    """Replace each NaN and infinity with None and report it. JSON encoders would write null without an error."""
    if isinstance(value, dict):
        return {key: _finite(item, f"{path}.{key}", problems) for key, item in value.items()}
    if isinstance(value, list | tuple):
        return [_finite(item, f"{path}[{index}]", problems) for index, item in enumerate(value)]
    if isinstance(value, float) and not math.isfinite(value):
        problems.append(f"{path} is {value}, which cannot be converted to JSON; use None or a string")
        return None
    return value


def _convert(obj: Any) -> JsonObject:
    if not isinstance(obj, CustomResource):
        plain = meta.copy_object(obj.get("status") or {})
        with contextlib.suppress(TypeError):
            orjson.dumps(plain)  # A status that the client cannot send would stay unsaved and block the object.
            return plain
    return field_to_json(obj, "status") or {}


def salvage(obj: Any) -> tuple[JsonObject, list[str]]:
    """Return the status without the values that cannot be converted to JSON, and an error message for each."""
    problems: list[str] = []
    try:
        return of(obj), problems
    except TypeError:
        rest = field_to_json(obj, "status", problems)
        if rest is None:  # The status itself is such a value, and an empty one would erase what is stored.
            raise
        return _finite(rest, "status", problems), problems


def mark_observed(obj: Any) -> None:
    """Set an object's `status.observedGeneration` to its `metadata.generation`.

    Do nothing unless the status is an instance of a class that declares an `observed_generation` field.
    """
    status = getattr(obj, "status", None)
    if status is not None and hasattr(status, "observed_generation"):
        status.observed_generation = meta.generation(metadata_of(obj))


def set_condition(obj: Any, type_: str, value: bool | None, reason: str, message: str, now_s: float) -> None:
    """Add or replace a condition in place. Raises TypeError if the class of the status has no conditions."""
    new = conditions.new_condition(type_, "Unknown" if value is None else value, rfc3339(now_s))
    new = conditions.with_observed_generation({**new, "reason": reason, "message": message}, metadata_of(obj))
    prepare(obj)
    status = getattr(obj, "status", None) if isinstance(obj, CustomResource) else obj["status"]
    if isinstance(status, dict):
        status["conditions"] = conditions.with_condition(status.get("conditions") or (), new)
    elif status is not None and hasattr(status, "conditions"):
        listed = list(status.conditions or ())
        at = next((index for index, each in enumerate(listed) if to_json(each).get("type") == type_), len(listed))
        old = to_json(listed[at : at + 1])
        (updated,) = conditions.with_condition(old, new)
        listed[at : at + 1] = [_as_condition(type(status), (old[0] if old else {}) | updated)]
        status.conditions = listed
    else:
        raise TypeError(f"the status of {type(obj).__name__} needs the field `conditions: list[Condition] = []`")
