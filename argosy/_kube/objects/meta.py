"""Typed accessors for object metadata, and a few widely used helpers for copying and keying objects."""

from collections.abc import Mapping
from typing import Any

from argosy._kube.objects.types import JsonObject

MIRROR = "kubernetes.io/config.mirror"
"""The annotation that marks a mirror pod. Its value is the UID of the static pod."""
CONFIG_SOURCE = "kubernetes.io/config.source"
"""The annotation that records where the kubelet loaded a static pod from."""
STATIC_SOURCES = ("file", "http")


def copy(value: Any) -> Any:
    """Return a deep copy of decoded JSON. This is several times faster than copy.deepcopy."""
    if isinstance(value, dict):
        # Most values are strings, so skip the recursive call for them.
        copied = {**value}
        for key, item in value.items():
            if type(item) is not str:
                copied[key] = copy(item)
        return copied
    return list(map(copy, value)) if isinstance(value, list) else value


def copy_object(obj: Mapping[str, Any]) -> JsonObject:
    """Return a deep copy of an object, which the caller may modify."""
    return {key: copy(item) for key, item in obj.items()}


def without_managed_fields(obj: Mapping[str, Any]) -> JsonObject:
    """Strip managedFields for an informer cache.

    They are often half of the object and only the API server uses them.
    """
    kept = dict(metadata(obj))
    kept.pop("managedFields", None)
    return {**obj, "metadata": kept}


def outline(obj: Mapping[str, Any], *, annotations: bool = False) -> JsonObject:
    """Reduce an object to its type and metadata, without managedFields and by default without annotations."""
    kept = dict(metadata(obj))
    kept.pop("managedFields", None)
    if not annotations:
        kept.pop("annotations", None)
    return {"apiVersion": obj.get("apiVersion", ""), "kind": obj.get("kind", ""), "metadata": kept}


def metadata(obj: Mapping[str, Any]) -> JsonObject:
    """Return the object's `metadata` for reading, or an empty dict if it has none."""
    value = obj.get("metadata")
    return value if isinstance(value, dict) else {}


def name(obj: Mapping[str, Any]) -> str:
    """Return the object's name."""
    return str(metadata(obj).get("name", ""))


def namespace(obj: Mapping[str, Any]) -> str:
    """Return the object's namespace, or an empty string if it is cluster-scoped."""
    return str(metadata(obj).get("namespace", ""))


def uid(obj: Mapping[str, Any]) -> str:
    """Return the object's UID."""
    return str(metadata(obj).get("uid", ""))


def resource_version(obj: Mapping[str, Any]) -> str:
    """Return the object's resourceVersion."""
    return str(metadata(obj).get("resourceVersion", ""))


def generation(obj: Mapping[str, Any]) -> int:
    """Return the object's generation, or 0 if it has none."""
    return int(metadata(obj).get("generation", 0))


def labels(obj: Mapping[str, Any]) -> dict[str, str]:
    """Return the object's labels, or an empty dict."""
    return metadata(obj).get("labels") or {}


def annotations(obj: Mapping[str, Any]) -> dict[str, str]:
    """Return the object's annotations, or an empty dict."""
    return metadata(obj).get("annotations") or {}


def finalizers(obj: Mapping[str, Any]) -> list[str]:
    """Return the object's finalizers, or an empty list."""
    return metadata(obj).get("finalizers") or []


def owner_references(obj: Mapping[str, Any]) -> list[JsonObject]:
    """Return the object's owner references, or an empty list."""
    return metadata(obj).get("ownerReferences") or []


def controller_of(obj: Mapping[str, Any]) -> JsonObject | None:
    """Return the owner reference with `controller: true`, or None."""
    for owner in owner_references(obj):
        if owner.get("controller"):
            return owner
    return None


def is_controlled_by(obj: Mapping[str, Any], owner: Mapping[str, Any]) -> bool:
    """Return whether `owner` is the controller of `obj`.

    Kind, name and namespace are checked as well as the UID, because any user can put any UID in an owner reference.
    """
    reference = controller_of(obj) or {}
    named = (reference.get("kind"), reference.get("name"), reference.get("uid"))
    return named == (owner.get("kind"), name(owner), uid(owner)) and namespace(owner) in ("", namespace(obj))


def is_deleting(obj: Mapping[str, Any]) -> bool:
    """Return whether the object has a deletionTimestamp."""
    return bool(metadata(obj).get("deletionTimestamp"))


def is_mirror(pod: Mapping[str, Any]) -> bool:
    """Return whether the pod is the mirror of a static pod."""
    return MIRROR in annotations(pod)


def is_static(pod: Mapping[str, Any]) -> bool:
    """Return whether this is a static pod, according to its config source annotation.

    Any user can set that annotation on an ordinary pod. So the pod must also lack a resourceVersion, which every pod
    from the API server has.
    """
    return annotations(pod).get(CONFIG_SOURCE) in STATIC_SOURCES and not resource_version(pod)


def spec(obj: Mapping[str, Any]) -> JsonObject:
    """Return the object's `spec`, or an empty dict."""
    return obj.get("spec") or {}


def status(obj: Mapping[str, Any]) -> JsonObject:
    """Return the object's `status`, or an empty dict."""
    return obj.get("status") or {}


def key(obj: Mapping[str, Any]) -> str:
    """Return the cache and work queue key: `namespace/name`, or `name` for a cluster-scoped object."""
    found = metadata(obj)
    space, short = found.get("namespace", ""), found.get("name", "")
    return str(short) if space == "" else f"{space}/{short}"


def split_key(text: str) -> tuple[str, str]:
    """Split a cache key into (namespace, name)."""
    space, _, short = text.rpartition("/")
    return space, short


def owner_reference(owner: Mapping[str, Any], *, controller: bool = True, block: bool = True) -> JsonObject:
    """Return an owner reference to `owner`, which must have apiVersion and kind set."""
    return {
        "apiVersion": owner["apiVersion"],
        "kind": owner["kind"],
        "name": name(owner),
        "uid": uid(owner),
        "controller": controller,
        "blockOwnerDeletion": block,
    }
