"""The dependencies that all verb handlers share, and helpers for reading, writing and returning objects."""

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
        """Authorize "create" for an update or apply that creates its object. Raises ApiError 403 if it is denied."""
        self.authorization.check(action_of(request, "create"))

    async def newest(self, request: Request) -> Entry:
        """Return the requested object, reflecting every acknowledged write. Raises ApiError 404 if it is missing."""
        await self.feeder.consistent()
        return self.find_cached(request)

    def find_cached(self, request: Request) -> Entry:
        """Return the requested object from the cache. Raises ApiError 404 if missing, or 500 if unreadable."""
        cache, key = request.served.cache, request.served.cache_key(request.namespace, request.name)
        if key in cache.unread:
            raise unreadable(cache.prefix + key, cache.unread[key])
        entry = cache.get(key)
        if entry is None:
            raise not_found(request.served, request.name)
        return entry


async def prepare(served: ServedResource, entries: Iterable[Entry]) -> None:
    """Convert entries to the served version in advance. Only a conversion webhook makes this necessary."""
    if served.custom is not None:
        await served.custom.prepare(entries, served.api_version)


async def view(served: ServedResource, entry: Entry) -> Entry:
    """Return the entry that handlers work on: the storage version, or for custom resources the requested one."""
    return entry if served.custom is None else await served.custom.view(entry, served.api_version)


class Encoding(NamedTuple):
    obj: JsonObject
    """The object in the version that the handler worked on."""
    stored: JsonObject
    """The object in the storage version, which may be `obj` itself."""
    value: bytes
    """The bytes to write to etcd: the encoded form of `stored`."""


async def encode_for_storage(served: ServedResource, obj: JsonObject) -> Encoding:
    """Convert and encode an object for etcd. Raises ApiError if a conversion webhook fails."""
    stored = obj if served.custom is None else await served.custom.to_storage(obj)
    return Encoding(obj, stored, codec.encode(stored))


async def put(
    served: ServedResource, encoding: Encoding, write: Callable[[bytes], Awaitable[int]]
) -> tuple[int, Encoding]:
    """Write an object and return its revision and the encoding that was written.

    If it is too large, retry without managedFields. Other errors from `write` propagate.
    """
    try:
        return await write(encoding.value), encoding
    except RequestTooLarge:
        if not encoding.obj["metadata"].pop("managedFields", None):
            raise
    bare = await encode_for_storage(served, encoding.obj)
    return await write(bare.value), bare


def entry_after_write(served: ServedResource, key: str, revision: int, encoding: Encoding) -> Entry:
    """Return the cache entry of a written object. Revision 0 means a dry run, which sets no resourceVersion."""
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
    """Return the response for an entry in the requested version. Raises ApiError if conversion fails.

    Responses to writes are also converted from the stored object, so a lossy conversion is visible immediately.
    """
    if served.is_stored_form:
        return ObjectAnswer(entry.obj, entry.raw, code)
    await prepare(served, (entry,))
    obj, raw = entry.form(served.convert, served.api_version)
    return ObjectAnswer(obj, raw, code)
