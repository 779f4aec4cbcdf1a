"""Manages ControllerRevisions, which record the past templates of a StatefulSet or DaemonSet for rollback.

Only `RevisionWriter` does I/O. Upstream: `pkg/controller/history/controller_history.go`. Keys are sorted because
kubectl serializes the live object's template that way and compares the bytes with the revision's.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any, Final

from argosy.client import Resource
from argosy.control_plane.controllers.common.equality import same
from argosy.control_plane.controllers.common.guarded_delete import delete
from argosy.kinds.pod.defaults import default_template
from argosy.objects import generate, meta
from argosy.objects.errors import ApiError
from argosy.objects.types import JsonObject

HASH_LABEL: Final = "controller.kubernetes.io/hash"
"""The label that holds the template hash on a StatefulSet's revisions."""
REVISION_LABEL: Final = "controller-revision-hash"
"""The label that holds the revision name on StatefulSet pods, and the hash on DaemonSet pods and revisions."""
MAX_NAME_CHARS: Final = 223
"""The maximum length of the owner's name within a revision's name."""
COLLISIONS_MAX: Final = 100


def sorted_keys(value: Any) -> Any:
    if isinstance(value, dict):
        return {key: sorted_keys(value[key]) for key in sorted(value)}
    if isinstance(value, list):
        return [sorted_keys(item) for item in value]
    return value


def data_of(owner: JsonObject) -> JsonObject:
    """Return the `data` of a revision: a strategic merge patch that replaces the owner's template."""
    template = meta.spec(owner).get("template") or {}
    data: JsonObject = sorted_keys({"spec": {"template": {**template, "$patch": "replace"}}})
    return data


def template_of(revision: JsonObject) -> JsonObject:
    template = ((revision.get("data") or {}).get("spec") or {}).get("template") or {}
    return {key: value for key, value in template.items() if key != "$patch"}


def restore(owner: JsonObject, revision: JsonObject) -> JsonObject:
    """Return a copy of `owner` with the template of `revision`."""
    return {**owner, "spec": {**meta.spec(owner), "template": template_of(revision)}}


def number(revision: JsonObject) -> int:
    value = revision.get("revision")
    return value if isinstance(value, int) else 0


def in_order(revisions: Iterable[JsonObject]) -> list[JsonObject]:
    """Return the revisions sorted by revision number, then creation time, then name."""
    return sorted(
        revisions, key=lambda each: (number(each), meta.metadata(each).get("creationTimestamp", ""), meta.name(each))
    )


def next_number(revisions: Sequence[JsonObject]) -> int:
    return max((number(each) for each in revisions), default=0) + 1


def hash_of(owner: JsonObject, collisions: int) -> str:
    return generate.template_hash(meta.spec(owner).get("template") or {}, collisions)


def matches(owner: JsonObject, revision: JsonObject) -> bool:
    """Return whether the revision holds the owner's current template."""
    return same(template_of(revision), meta.spec(owner).get("template") or {})


def _matches_with_defaults(owner: JsonObject, revision: JsonObject) -> bool:
    """Return whether the revision holds the owner's template once today's defaults are applied to it.

    Stored revisions are never defaulted, and a default added in a later release must not replace every pod.
    """
    holder = {"template": meta.copy_object(template_of(revision))}
    default_template(holder)
    return same(holder["template"], meta.spec(owner).get("template") or {})


def new_revision(owner: JsonObject, hash_label: str, revision_number: int, collisions: int) -> JsonObject:
    """Build a ControllerRevision for the owner's current template."""
    template = meta.spec(owner).get("template") or {}
    hash_ = hash_of(owner, collisions)
    metadata: JsonObject = {
        "name": f"{meta.name(owner)[:MAX_NAME_CHARS]}-{hash_}",
        "namespace": meta.namespace(owner),
        "labels": {**meta.labels(template), hash_label: hash_},
        "ownerReferences": [meta.owner_reference(owner)],
    }
    if meta.annotations(owner):
        metadata["annotations"] = dict(meta.annotations(owner))
    return {
        "apiVersion": "apps/v1",
        "kind": "ControllerRevision",
        "metadata": metadata,
        "data": data_of(owner),
        "revision": revision_number,
    }


def beyond_limit(revisions: Sequence[JsonObject], live: Iterable[str], limit: int) -> list[JsonObject]:
    """Return the oldest unused revisions in excess of `limit`. `live` holds the names of the revisions in use."""
    used = dict.fromkeys(live)
    unused = [each for each in in_order(revisions) if meta.name(each) not in used]
    return unused[: max(0, len(unused) - limit)]


class RevisionWriter:
    """Creates, renumbers and deletes the ControllerRevisions of an owner."""

    def __init__(self, writer: Resource, hash_label: str) -> None:
        self._writer = writer
        self._hash_label = hash_label

    async def current(
        self, owner: JsonObject, revisions: Sequence[JsonObject], collisions: int
    ) -> tuple[JsonObject, list[JsonObject], int]:
        """Find or create the revision of the current template. Return it, all revisions and the collision count.

        A reused revision is renumbered to be the newest, so the history shows the order in which templates were used.
        Raises ApiError if a request fails.
        """
        ordered = in_order(revisions)
        equal = [each for each in ordered if matches(owner, each)]
        if not equal and ordered and _matches_with_defaults(owner, ordered[-1]):
            equal = [ordered[-1]]
        if not equal:
            created, collisions = await self._create(owner, next_number(ordered), collisions)
            return created, [*ordered, created], collisions
        found = equal[-1]
        if found is not ordered[-1]:
            raised = await self.set_number(found, next_number(ordered))
            ordered = in_order([raised if meta.uid(each) == meta.uid(found) else each for each in ordered])
            found = raised
        return found, ordered, collisions

    async def set_number(self, revision: JsonObject, new: int) -> JsonObject:
        change = {
            "metadata": {"uid": meta.uid(revision), "resourceVersion": meta.resource_version(revision)},
            "revision": new,
        }
        return await self._writer.patch(meta.name(revision), change, namespace=meta.namespace(revision))

    async def _create(self, owner: JsonObject, revision_number: int, collisions: int) -> tuple[JsonObject, int]:
        """Create the revision and return it with the collision count, which goes up for each name that is taken."""
        for _ in range(COLLISIONS_MAX):
            new = new_revision(owner, self._hash_label, revision_number, collisions)
            try:
                return await self._writer.create(new), collisions
            except ApiError as error:
                if error.reason != "AlreadyExists":
                    raise
            found = await self._writer.get(meta.name(new), namespace=meta.namespace(new))
            holder = meta.controller_of(found)
            if holder is not None and holder.get("uid") == meta.uid(owner) and matches(owner, found):
                return found, collisions
            collisions += 1
        raise RuntimeError(
            f"cannot create a ControllerRevision for {meta.key(owner)}: all {COLLISIONS_MAX} names tried "
            "already exist"
        )

    async def delete(self, revision: JsonObject) -> None:
        await delete(self._writer, revision)
