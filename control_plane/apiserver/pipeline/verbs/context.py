"""What every verb works with: the store, the caches, the schemas, admission and the machine's seams."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable
from dataclasses import dataclass
from typing import NamedTuple

from argosy.control_plane.apiserver.access.auth.attributes import action_of
from argosy.control_plane.apiserver.access.auth.authorization import Authorization
from argosy.control_plane.apiserver.pipeline.admission.chain import Chain
from argosy.control_plane.apiserver.pipeline.allocate.services import ServiceAllocator
from argosy.control_plane.apiserver.state.cache.entry import Entry
from argosy.control_plane.apiserver.state.cache.feeder import Feeder
from argosy.control_plane.apiserver.state.request import ObjectAnswer, Request
from argosy.control_plane.apiserver.state.resources import Resources, ServedResource
from argosy.control_plane.apiserver.state.storage import codec
from argosy.control_plane.apiserver.state.storage.etcd import RequestTooLarge
from argosy.control_plane.apiserver.state.storage.store import Store, unreadable
from argosy.control_plane.apiserver.types.schema.schemas import Schemas
from argosy.host import Host
from argosy.objects import errors
from argosy.objects.types import JsonObject


@dataclass(frozen=True)
class Context:
    host: Host
    store: Store
    feeder: Feeder
    resources: Resources
    schemas: Schemas
    admission: Chain
    allocator: ServiceAllocator
    authorization: Authorization

    def check_may_create(self, request: Request) -> None:
        """A write that finds nothing to change and makes the object is a create too. Raises ApiError 403."""
        self.authorization.check(action_of(request, "create"))

    async def newest(self, request: Request) -> Entry:
        """The object that a request names, as every acknowledged write left it. Raises ApiError 404."""
        await self.feeder.consistent()
        return self.find_cached(request)

    def find_cached(self, request: Request) -> Entry:
        """The object that a request names, as the cache has it. Raises ApiError 404, 500."""
        cache, key = request.served.cache, request.served.cache_key(request.namespace, request.name)
        if key in cache.unread:
            raise unreadable(cache.prefix + key, cache.unread[key])
        entry = cache.get(key)
        if entry is None:
            raise not_found(request.served, request.name)
        return entry


async def prepare(served: ServedResource, entries: Iterable[Entry]) -> None:
    """Make the forms of entries that the answer is of; only a conversion webhook takes time for it."""
    if served.custom is not None:
        await served.custom.prepare(entries, served.api_version)


async def view(served: ServedResource, entry: Entry) -> Entry:
    """What verbs work on: the stored form, or for custom resources the version that was asked for."""
    return entry if served.custom is None else await served.custom.view(entry, served.api_version)


class Encoding(NamedTuple):
    obj: JsonObject
    """As verbs worked on it."""
    stored: JsonObject
    """In the version that is stored; may be `obj` itself."""
    value: bytes
    """`stored`, as the store has it."""


async def encode_for_storage(served: ServedResource, obj: JsonObject) -> Encoding:
    """Raises ApiError when no webhook converts it."""
    stored = obj if served.custom is None else await served.custom.to_storage(obj)
    return Encoding(obj, stored, codec.encode(stored))


async def put(
    served: ServedResource, encoding: Encoding, write: Callable[[bytes], Awaitable[int]]
) -> tuple[int, Encoding]:
    """Write an object, without its managedFields where it is too large with them; gives its revision and what was
    written. Raises what `write` does."""
    try:
        return await write(encoding.value), encoding
    except RequestTooLarge:
        if not encoding.obj["metadata"].pop("managedFields", None):
            raise
    bare = await encode_for_storage(served, encoding.obj)
    return await write(bare.value), bare


def entry_after_write(served: ServedResource, key: str, revision: int, encoding: Encoding) -> Entry:
    """The entry of an object at its new revision; 0 for one that was not written, which has no resourceVersion."""
    stored, raw = encoding.stored, encoding.value
    if revision:
        raw = codec.splice(raw, revision)
        stored["metadata"]["resourceVersion"] = str(revision)
    if served.custom is None:
        return Entry(key, revision, stored, raw)
    return served.custom.entry(key, revision, stored, raw)


def not_found(served: ServedResource, name: str) -> errors.ApiError:
    return errors.not_found(served.group, served.plural, name)


async def answer(served: ServedResource, entry: Entry, code: int = 200) -> ObjectAnswer:
    """In the version asked for, after a write too: what a conversion loses is lost at once. Raises ApiError."""
    if served.is_stored_form:
        return ObjectAnswer(entry.obj, entry.raw, code)
    await prepare(served, (entry,))
    obj, raw = entry.form(served.convert, served.api_version)
    return ObjectAnswer(obj, raw, code)
