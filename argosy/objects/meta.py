"""Typed accessors for the metadata that every object has, and the few helpers everyone needs."""

from typing import Any

from argosy.objects.types import JsonObject

MIRROR = "kubernetes.io/config.mirror"
"""The annotation of a pod that only shows a static one; its value is that one's uid."""
CONFIG_SOURCE = "kubernetes.io/config.source"
"""The annotation that says where a node has a static pod from."""
STATIC_SOURCES = ("file", "http")


def copy(value: Any) -> Any:
    """A deep copy of decoded JSON; several times faster than copy.deepcopy."""
    if isinstance(value, dict):
        # Most values are strings: they are spared a call.
        copied = {**value}
        for key, item in value.items():
            if type(item) is not str:
                copied[key] = copy(item)
        return copied
    return list(map(copy, value)) if isinstance(value, list) else value


def copy_object(obj: JsonObject) -> JsonObject:
    """A deep copy that its holder may change."""
    return {key: copy(item) for key, item in obj.items()}


def without_managed_fields(obj: JsonObject) -> JsonObject:
    """For informers: often half of an object, and of use to the API server only."""
    kept = dict(metadata(obj))
    kept.pop("managedFields", None)
    return {**obj, "metadata": kept}


def outline(obj: JsonObject) -> JsonObject:
    """What is left of an object for who reads its metadata, without the bulk that nobody reads from a cache."""
    kept = {key: value for key, value in metadata(obj).items() if key not in ("managedFields", "annotations")}
    return {"apiVersion": obj.get("apiVersion", ""), "kind": obj.get("kind", ""), "metadata": kept}


def metadata(obj: JsonObject) -> JsonObject:
    """`metadata` for reading; an empty dict when absent."""
    value = obj.get("metadata")
    return value if isinstance(value, dict) else {}


def name(obj: JsonObject) -> str:
    return str(metadata(obj).get("name", ""))


def namespace(obj: JsonObject) -> str:
    return str(metadata(obj).get("namespace", ""))


def uid(obj: JsonObject) -> str:
    return str(metadata(obj).get("uid", ""))


def resource_version(obj: JsonObject) -> str:
    return str(metadata(obj).get("resourceVersion", ""))


def generation(obj: JsonObject) -> int:
    return int(metadata(obj).get("generation", 0))


def labels(obj: JsonObject) -> dict[str, str]:
    return metadata(obj).get("labels") or {}


def annotations(obj: JsonObject) -> dict[str, str]:
    return metadata(obj).get("annotations") or {}


def finalizers(obj: JsonObject) -> list[str]:
    return metadata(obj).get("finalizers") or []


def owner_references(obj: JsonObject) -> list[JsonObject]:
    return metadata(obj).get("ownerReferences") or []


def controller_of(obj: JsonObject) -> JsonObject | None:
    """The owner reference with `controller: true`."""
    for owner in owner_references(obj):
        if owner.get("controller"):
            return owner
    return None


def is_controlled_by(obj: JsonObject, owner: JsonObject) -> bool:
    """The uid alone does not say so: anybody can write it into a reference, in any namespace."""
    reference = controller_of(obj) or {}
    named = (reference.get("kind"), reference.get("name"), reference.get("uid"))
    return named == (owner.get("kind"), name(owner), uid(owner)) and namespace(owner) in ("", namespace(obj))


def is_deleting(obj: JsonObject) -> bool:
    return bool(metadata(obj).get("deletionTimestamp"))


def is_mirror(pod: JsonObject) -> bool:
    return MIRROR in annotations(pod)


def is_static(pod: JsonObject) -> bool:
    """Whether a node runs it of its own accord. No API server has stored it: annotations alone, anybody can write."""
    return annotations(pod).get(CONFIG_SOURCE) in STATIC_SOURCES and not resource_version(pod)


def spec(obj: JsonObject) -> JsonObject:
    return obj.get("spec") or {}


def status(obj: JsonObject) -> JsonObject:
    return obj.get("status") or {}


def key(obj: JsonObject) -> str:
    """`namespace/name`, or `name` for cluster scope: the key of caches and work queues."""
    space = namespace(obj)
    return f"{space}/{name(obj)}" if space else name(obj)


def split_key(text: str) -> tuple[str, str]:
    """(namespace, name) of a `key`."""
    space, _, short = text.rpartition("/")
    return space, short


def owner_reference(owner: JsonObject, *, controller: bool = True, block: bool = True) -> JsonObject:
    """A reference to `owner` (which must carry apiVersion and kind)."""
    return {
        "apiVersion": owner["apiVersion"],
        "kind": owner["kind"],
        "name": name(owner),
        "uid": uid(owner),
        "controller": controller,
        "blockOwnerDeletion": block,
    }
