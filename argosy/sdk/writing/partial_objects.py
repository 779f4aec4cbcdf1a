"""Recognizes the objects of metadata-only lists and watches, so that writing one does not erase what it lacks.

client-go gives them another kind. Here they are plain dictionaries that look like an object which was emptied on
purpose. So their mark is the identity of their apiVersion string, which survives every copy except serialization.
"""

from __future__ import annotations

import enum
import functools
from typing import Final

from argosy.objects import errors, meta
from argosy.objects.types import JsonObject

_KEYS: Final = frozenset({"apiVersion", "kind", "metadata"})
MAX_MARKS: Final = 4096


class Omitted(enum.Enum):
    """What a partial object lacks."""

    BODY = enum.auto()
    BODY_AND_ANNOTATIONS = enum.auto()


@functools.lru_cache(MAX_MARKS)
def _mark_for(api_version: str, _has_annotations: bool) -> str:
    return "".join(list(api_version))  # This is an equal string, but a new object.


def mark(objects: list[JsonObject], *, has_annotations: bool) -> None:
    """Mark these objects as partial, except for the whole ones that an aggregated API may return."""
    for obj in objects:
        if obj.keys() == _KEYS:
            obj["apiVersion"] = _mark_for(obj["apiVersion"], has_annotations)


def omitted_from(obj: JsonObject) -> Omitted | None:
    """Return what a partial object lacks, or None for any other, even one that borrowed its type and name."""
    version = obj.get("apiVersion")
    if not isinstance(version, str) or len(version) < 2 or not meta.uid(obj):  # Python shares shorter strings.
        return None
    if version is _mark_for(version, True):
        return Omitted.BODY
    return Omitted.BODY_AND_ANNOTATIONS if version is _mark_for(version, False) else None


def complete(partial: JsonObject, stored: JsonObject) -> JsonObject:
    """Return a partial object with what it lacks taken from the stored one. Its own resourceVersion still counts."""
    metadata = {"resourceVersion": meta.resource_version(stored), **meta.metadata(partial)}
    if omitted_from(partial) is Omitted.BODY_AND_ANNOTATIONS:
        metadata["annotations"] = {**meta.annotations(stored), **meta.annotations(partial)}
    return {**stored, **partial, "metadata": metadata}


def check_apply(partial: JsonObject, stored: JsonObject, field_manager: str) -> None:
    """Raise ApiError 400 if applying a partial object would remove what this field manager applied earlier."""
    for entry in meta.metadata(stored).get("managedFields") or ():
        if (entry.get("manager"), entry.get("operation")) != (field_manager, "Apply") or entry.get("subresource"):
            continue
        owned = entry.get("fieldsV1") or {}
        lost = owned.keys() - {f"f:{key}" for key in partial}
        if omitted_from(partial) is Omitted.BODY_AND_ANNOTATIONS and "annotations" not in meta.metadata(partial):
            lost |= owned.get("f:metadata", {}).keys() & {"f:annotations"}
        if lost:
            fields = ", ".join(sorted(key.removeprefix("f:") for key in lost))
            message = f"{meta.key(partial)} has only its metadata, so applying it would erase {fields}: use patch"
            raise errors.status_error(400, "BadRequest", message)
