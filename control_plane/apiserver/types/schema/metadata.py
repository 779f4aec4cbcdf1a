"""Object metadata on writes: names, what clients cannot set, what cannot change, and what is checked.

Rules: k8s.io/apiserver `registry/rest` (create.go, update.go, meta.go) and apimachinery `pkg/api/validation`.
"""

from __future__ import annotations

from typing import Final

import orjson

from argosy.control_plane.apiserver.types.memo import Memo
from argosy.host import Host
from argosy.kinds.kind import Kind
from argosy.objects import errors, generate, meta, names
from argosy.objects.errors import FieldError
from argosy.objects.times import rfc3339
from argosy.objects.types import JsonObject

MAX_ANNOTATIONS_BYTES: Final = 256 << 10
FOREGROUND: Final = "foregroundDeletion"
ORPHAN: Final = "orphan"
STANDARD_FINALIZERS: Final = ("kubernetes", ORPHAN, FOREGROUND)
LENIENT_GROUPS: Final = frozenset(
    (
        "admissionregistration.k8s.io",
        "apiextensions.k8s.io",
        "apiregistration.k8s.io",
        "coordination.k8s.io",
        "node.k8s.io",
        "policy",
    )
)
"""Whose objects, as custom ones, may have finalizers without a domain."""
IMMUTABLE: Final = "field is immutable"
KEPT_IF_LEFT_OUT: Final = ("uid", "deletionGracePeriodSeconds")
IDENTITY: Final = ("name", "namespace", "uid", "deletionTimestamp", "deletionGracePeriodSeconds")
_GOOD_LABELS: Final = Memo[tuple[str, str], None](1024)
"""Most objects have those of many others, and keep them through every write."""


def prepare_create(obj: JsonObject, kind: Kind, namespace: str, host: Host) -> None:
    """uid, creation time and a generation that counts are the server's; deletion fields and selfLink are nobody's."""
    metadata = obj["metadata"]
    for key in ("deletionTimestamp", "deletionGracePeriodSeconds", "selfLink", "resourceVersion"):
        metadata.pop(key, None)
    metadata["uid"] = host.rng.uuid()
    metadata["creationTimestamp"] = rfc3339(host.clock.now())
    if kind.namespaced:
        metadata["namespace"] = namespace
    else:
        metadata.pop("namespace", None)
    if kind.has_generation:
        metadata["generation"] = 1
    if metadata.get("generateName") and not metadata.get("name"):
        metadata["name"] = generate.name(metadata["generateName"], host.rng)


def prepare_update(new: JsonObject, old: JsonObject) -> None:
    """What an update can never alter is taken from the old object, in place; more is judged by `validate_update`."""
    metadata, before = new["metadata"], old["metadata"]
    for key in ("creationTimestamp", "generation"):
        if key in before:
            metadata[key] = before[key]
        else:
            metadata.pop(key, None)
    if "deletionTimestamp" in before:
        metadata["deletionTimestamp"] = before["deletionTimestamp"]
    for key in KEPT_IF_LEFT_OUT:
        if key in before and metadata.get(key) in (None, ""):
            metadata[key] = before[key]
    metadata.pop("selfLink", None)


def drop_repeated_owners(obj: JsonObject, *, patched: bool) -> str:
    """The same owner twice is once, in place; gives the warning about it (apiserver `endpoints/handlers/rest.go`)."""
    owners = obj["metadata"].get("ownerReferences") or []
    if len(owners) < 2:
        return ""
    kept: list[JsonObject] = []
    repeated: list[str] = []
    seen: set[bytes] = set()
    for owner in owners:
        written = orjson.dumps(owner, option=orjson.OPT_SORT_KEYS)
        if written in seen:
            repeated.append(str(owner.get("uid", "")))
        else:
            kept.append(owner)
        seen.add(written)
    if not repeated:
        return ""
    obj["metadata"]["ownerReferences"] = kept
    when = " after mutating admission happens" if patched else ""
    return (
        f".metadata.ownerReferences contains duplicate entries{when}; API server dedups owner references in 1.20+, "
        "and may reject such requests as early as 1.24; please fix your requests; duplicate UID(s) observed: "
        + ", ".join(repeated)
    )


def name_complaints(kind: Kind, name: str) -> list[str]:
    if kind.name_validator is not None:
        complaint = kind.name_validator(name)
        return [complaint] if complaint else []
    if kind.name_is_path_segment:
        return names.check_path_segment(name)
    return names.check_subdomain(name)


def _mask_dash(prefix: str) -> str:
    """A prefix as a name: it may end with a dash, as more comes after it."""
    return prefix[:-2] + "a" if len(prefix) > 1 and prefix.endswith("-") else prefix


def validate(obj: JsonObject, kind: Kind, *, created: bool = True) -> list[FieldError]:
    """Not `created`: the object has long had its name, and what the name was made of no longer matters."""
    metadata = obj["metadata"]
    found: list[FieldError] = []
    if created and (prefix := metadata.get("generateName")):
        for text in name_complaints(kind, _mask_dash(prefix)):
            found.append(errors.invalid_value("metadata.generateName", prefix, text))
    if name := metadata.get("name"):
        for text in name_complaints(kind, name):
            found.append(errors.invalid_value("metadata.name", name, text))
    else:
        found.append(errors.required("metadata.name", "name or generateName is required"))
    if kind.namespaced:
        space = metadata.get("namespace", "")
        for text in names.check_label(space):
            found.append(errors.invalid_value("metadata.namespace", space, text))
    if metadata.get("generation", 0) < 0:
        found.append(errors.invalid_value("metadata.generation", metadata["generation"], names.NON_NEGATIVE_MESSAGE))
    if labels := metadata.get("labels"):
        found += validate_labels(labels, "metadata.labels")
    if annotations := metadata.get("annotations"):
        found += validate_annotations(annotations, "metadata.annotations")
    if owners := metadata.get("ownerReferences"):
        found += _validate_owners(owners)
    if finalizers := metadata.get("finalizers"):
        found += _validate_finalizers(finalizers, kind)
    return found


def validate_labels(labels: dict[str, str] | None, path: str) -> list[FieldError]:
    found: list[FieldError] = []
    for label in (labels or {}).items():
        if label in _GOOD_LABELS:
            continue
        if errors.are_enough(found):
            break
        key, value = label
        found += [errors.invalid_value(path, key, text) for text in names.check_qualified_name(key)]
        found += [errors.invalid_value(path, value, text) for text in names.check_label_value(value or "")]
        if not found:
            _GOOD_LABELS.keep(label, None)
    return found


def validate_annotations(annotations: dict[str, str] | None, path: str) -> list[FieldError]:
    found: list[FieldError] = []
    size = 0
    for key, value in (annotations or {}).items():
        if not errors.are_enough(found):
            found += [errors.invalid_value(path, key, text) for text in names.check_qualified_name(key.lower())]
        size += len(key) + len(value or "")
    if size > MAX_ANNOTATIONS_BYTES:
        found.append(errors.too_long(path, MAX_ANNOTATIONS_BYTES))
    return found


def _validate_owners(owners: list[JsonObject]) -> list[FieldError]:
    found: list[FieldError] = []
    controllers: list[str] = []
    for owner in owners:
        if errors.are_enough(found):
            break
        path = "metadata.ownerReferences"  # without the position, as upstream
        for key, detail in (
            ("apiVersion", "version must not be empty"),
            ("kind", "must not be empty"),
            ("name", "must not be empty"),
            ("uid", "must not be empty"),
        ):
            if not owner.get(key):
                found.append(errors.invalid_value(f"{path}.{key}", owner.get(key, ""), detail))
        if (owner.get("apiVersion"), owner.get("kind")) == ("v1", "Event"):
            detail = "/v1, Kind=Event is disallowed from being an owner"
            found.append(errors.invalid_value(path, owner, detail))
        if owner.get("controller"):
            controllers.append(f"{owner.get('kind', '')}/{owner.get('name', '')}")
    if len(controllers) > 1:
        detail = (
            'Only one reference can have Controller set to true. Found "true" in references for '
            f"{controllers[0]} and {controllers[1]}"
        )
        found.append(errors.invalid_value("metadata.ownerReferences", owners, detail))
    return found


def _validate_finalizers(finalizers: list[str], kind: Kind) -> list[FieldError]:
    found: list[FieldError] = []
    lenient = kind.custom or kind.group in LENIENT_GROUPS or kind.kind == "Event"
    for name in finalizers:
        if errors.are_enough(found):
            return found
        found += [
            errors.invalid_value("metadata.finalizers", name, text) for text in names.check_qualified_name(name)
        ]
    for index, name in enumerate(finalizers):
        if errors.are_enough(found):
            break
        if "/" not in name and name not in STANDARD_FINALIZERS and not lenient:
            detail = "name is neither a standard finalizer name nor is it fully qualified"
            found.append(errors.invalid_value(f"metadata.finalizers[{index}]", name, detail))
    if FOREGROUND in finalizers and ORPHAN in finalizers:
        detail = f"finalizer {ORPHAN} and {FOREGROUND} cannot be both set"
        found.append(errors.invalid_value("metadata.finalizers", finalizers, detail))
    return found


def validate_update(new: JsonObject, old: JsonObject) -> list[FieldError]:
    """Beyond `validate`: identity stays, and a deleted object gets no new finalizers."""
    found: list[FieldError] = []
    for key in IDENTITY:
        if new["metadata"].get(key) != old["metadata"].get(key):
            found.append(errors.invalid_value(f"metadata.{key}", new["metadata"].get(key), IMMUTABLE))
    if meta.is_deleting(old):
        before = set(meta.finalizers(old))
        added = [name for name in meta.finalizers(new) if name not in before]
        if added:
            names_added = ", ".join(f'"{name}"' for name in added)
            detail = (
                "no new finalizers can be added if the object is being deleted, found new finalizers "
                f"[]string{{{names_added}}}"
            )
            found.append(errors.forbidden_field("metadata.finalizers", detail))
    return found


def bump_generation(new: JsonObject, old: JsonObject, kind: Kind, subresource: str = "") -> None:
    """One more when anything but metadata and status changed."""
    if not kind.has_generation:
        return
    counted = kind.custom and not kind.has_status  # without the subresource, status is a field like others
    changed = _specification(old, counted) != _specification(new, counted)
    if kind.generation_counts and subresource != "status":
        part = kind.generation_counts
        changed = changed or (old["metadata"].get(part) or {}) != (new["metadata"].get(part) or {})
    generation = meta.generation(old)
    new["metadata"]["generation"] = generation + 1 if changed else max(generation, 1)


def _specification(obj: JsonObject, status: bool = False) -> JsonObject:
    left_out = ("metadata", "apiVersion", "kind", *(() if status else ("status",)))
    return {key: value for key, value in obj.items() if key not in left_out}


def unchanged(new: JsonObject, old: JsonObject) -> bool:
    """Whether a write would change nothing but who-wrote-what times: then nothing is written."""
    if new.keys() != old.keys():
        return False
    for key, value in new.items():
        if key != "metadata" and value != old[key]:
            return False
    before, after = old["metadata"], new["metadata"]
    return _without_bookkeeping(after) == _without_bookkeeping(before) and _owners(after) == _owners(before)


def _without_bookkeeping(metadata: JsonObject) -> JsonObject:
    return {key: value for key, value in metadata.items() if key not in ("managedFields", "resourceVersion")}


def _owners(metadata: JsonObject) -> list[JsonObject]:
    return [
        {key: value for key, value in entry.items() if key != "time"} for entry in metadata.get("managedFields") or ()
    ]
