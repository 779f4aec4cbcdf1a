"""What `kubectl apply` does with objects that are not there yet, asked through the client: the same result, but no
process.

`argosy.testing` is the caller. Merging into an object that exists stays with kubectl, and so does every complaint.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Final

import orjson

from argosy.objects import errors
from argosy.objects.types import JsonObject

if TYPE_CHECKING:
    from argosy.client import Client

LAST_APPLIED: Final = "kubectl.kubernetes.io/last-applied-configuration"
"""By it the next apply knows which fields were taken out."""
FIELD_MANAGER: Final = "kubectl-client-side-apply"
NAMESPACE: Final = "default"


async def create(client: Client, objects: Sequence[JsonObject]) -> Sequence[JsonObject]:
    """Create objects in their order; gives those from the first on that is of no built-in kind or was refused."""
    for index, obj in enumerate(objects):
        try:
            if not await _create(client, obj):
                return objects[index:]
        except errors.ApiError:
            return objects[index:]
    return ()


async def _create(client: Client, obj: JsonObject) -> bool:
    """False for what is of no built-in kind, or has no name. Raises ApiError."""
    from argosy.kinds import KINDS

    group, _, version = str(obj.get("apiVersion", "")).rpartition("/")
    kind = KINDS.kind(group, str(obj.get("kind", "")))
    metadata = obj.get("metadata") or {}
    if kind is None or version not in (kind.version, *(each.version for each in kind.versions)):
        return False
    if not metadata.get("name"):
        return False
    annotations = {**(metadata.get("annotations") or {})}
    annotations.pop(LAST_APPLIED, None)
    metadata = {**metadata, "annotations": annotations}
    if kind.namespaced:
        metadata.setdefault("namespace", NAMESPACE)
    applied = orjson.dumps({**obj, "metadata": metadata}, option=orjson.OPT_SORT_KEYS).decode() + "\n"
    wanted = {**obj, "metadata": {**metadata, "annotations": {**annotations, LAST_APPLIED: applied}}}
    resource = client.resource(group, version, kind.plural)
    await resource.create(wanted, field_manager=FIELD_MANAGER, field_validation="Strict")
    return True
