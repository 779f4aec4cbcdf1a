"""For controllers that keep one object for as long as another needs it."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from argosy.client import Resource
from argosy.informer import Informer
from argosy.objects import meta
from argosy.objects.types import JsonObject


def follow(informer: Informer, changed: Callable[[JsonObject], None]) -> None:
    """`changed` gets every state of every object, the former one too: what that needed may be free now."""

    def both(old: JsonObject, new: JsonObject) -> None:
        changed(old)
        changed(new)

    informer.add_handler(added=changed, updated=both, deleted=changed)


async def with_finalizers(
    resource: Resource, obj: JsonObject, *, add: Sequence[str] = (), remove: Sequence[str] = ()
) -> JsonObject:
    """The object as it is then; nothing is written if that is as it was. Raises ApiError."""
    before = meta.finalizers(obj)
    wanted = [each for each in before if each not in remove] + [each for each in add if each not in before]
    if wanted == before:
        return obj
    return await resource.update({**obj, "metadata": {**meta.metadata(obj), "finalizers": wanted}})
