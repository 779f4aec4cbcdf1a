"""The get and list verbs. They read the cache at the freshness that the resourceVersion options require.

Lists at a past revision that the cache cannot serve are read from etcd.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import islice

from argosy.control_plane.apiserver.pipeline.verbs import list_options
from argosy.control_plane.apiserver.pipeline.verbs import selection as selections
from argosy.control_plane.apiserver.pipeline.verbs.context import Context, answer, prepare
from argosy.control_plane.apiserver.pipeline.verbs.list_options import EXACT, NOT_OLDER_THAN
from argosy.control_plane.apiserver.pipeline.verbs.selection import Selection
from argosy.control_plane.apiserver.state.cache.entry import Entry
from argosy.control_plane.apiserver.state.request import ListAnswer, ObjectAnswer, Request
from argosy.control_plane.apiserver.state.storage.etcd import Compacted, FutureRevision
from argosy.control_plane.apiserver.state.storage.store import PAGE_ITEMS, unreadable
from argosy.objects import errors

FUTURE_WAIT_S = 3.0


async def fresh_enough(context: Context, resource_version: str) -> None:
    """Wait until the cache has reached `resource_version`, or has caught up with etcd if it is empty.

    Raises ApiError 400 if the version is malformed, and 504 if it is not reached in time.
    """
    if not resource_version:
        await context.feeder.consistent()
        return
    revision = list_options.revision_of(resource_version)
    if not await context.feeder.wait_for(revision, FUTURE_WAIT_S):
        raise list_options.too_large(revision, context.feeder.revision)


async def get(context: Context, request: Request) -> ObjectAnswer:
    """Return one object. Raises ApiError 404 if it is missing, or 504 if the resourceVersion is too new."""
    await fresh_enough(context, request.options.resource_version)
    entry = context.find_cached(request)
    return await answer(request.served, entry)


async def list_(context: Context, request: Request) -> ListAnswer:
    """Return the matching objects, ready to be served in the requested version.

    Raises ApiError 400 or 422 for invalid options, 410 for an expired revision, and 504 for a future one.
    """
    result = await list_stored(context, request)
    await prepare(request.served, result.entries)
    return result


async def list_stored(context: Context, request: Request) -> ListAnswer:
    """Return the objects that match a list request as they are stored, without converting them to the requested
    version.
    """
    result = await _list(context, request)
    _check_readable(request)
    return result


def _check_readable(request: Request) -> None:
    """Raise ApiError 500, as upstream does, if the list would omit an object that cannot be decrypted."""
    cache, space = request.served.cache, request.namespace
    for short, why in cache.unread.items():
        if not space or short.startswith(f"{space}/"):
            raise unreadable(cache.prefix + short, why)


async def _list(context: Context, request: Request) -> ListAnswer:
    options = request.options
    list_options.validate(options, watch=False)
    selection = selections.parse(request)
    if options.continue_:
        revision, start = list_options.decode_token(options.continue_, selection.namespace)
        if revision == -1:
            await context.feeder.consistent()
            return await _from_cache(request, selection, context.feeder.revision, start, options.limit)
        return await _at_revision(context, request, selection, revision, start)
    revision = list_options.revision_of(options.resource_version)
    match = options.resource_version_match
    if revision and (match == EXACT or (not match and options.limit > 0)):
        return await _at_revision(context, request, selection, revision, "")
    await fresh_enough(context, options.resource_version)
    if options.resource_version == "0" and match in ("", NOT_OLDER_THAN):
        return await _from_cache(request, selection, context.feeder.revision, "", 0)
    return await _from_cache(request, selection, context.feeder.revision, "", options.limit)


async def _from_cache(request: Request, selection: Selection, revision: int, start: str, limit: int) -> ListAnswer:
    """Return one page of the cache's current state, beginning at `start`."""
    found = await selections.select(request, selection, start)
    entries, following = _cut(request, found, limit)
    if following is None:
        return ListAnswer(request.served, entries, str(revision))
    token = list_options.encode_token(revision, entries[-1].key)
    exact = selection.labels.everything and not selection.fields.terms
    remaining = request.served.cache.count(selection.namespace, following.key) if exact else None
    return ListAnswer(request.served, entries, str(revision), token, remaining)


def _cut(request: Request, found: Iterator[Entry], limit: int) -> tuple[list[Entry], Entry | None]:
    """Return the entries that fit within `limit` (0 is unlimited) and the byte limit, and the next entry if any."""
    limit_bytes = request.options.limit_bytes
    if not limit_bytes:
        return list(islice(found, limit) if limit > 0 else found), next(found, None)
    entries: list[Entry] = []
    size = 0
    for entry in found:
        size += _size(request, entry)
        if entries and (len(entries) == limit or 0 < limit_bytes < size):
            return entries, entry
        entries.append(entry)
    return entries, None


def _size(request: Request, entry: Entry) -> int:
    return len(entry.outline(request.served.api_version) if request.options.metadata_only else entry.raw)


async def _at_revision(
    context: Context, request: Request, selection: Selection, revision: int, start: str
) -> ListAnswer:
    """List at exactly `revision`, unless it is compacted. The cache is used if nothing has changed since then."""
    if not await context.feeder.wait_for(revision, FUTURE_WAIT_S):
        raise list_options.too_large(revision, context.feeder.revision)
    try:
        # Check etcd even if the cache could serve the list, so that tokens expire consistently for all lists.
        await context.store.check_kept(revision)
        cache = request.served.cache
        if cache.changed_revision > revision or revision < cache.oldest:
            return await _from_store(context, request, selection, revision, start)
    except Compacted:
        if start:
            raise list_options.expired_token(start) from None
        raise errors.expired("The resourceVersion for the provided list is too old.") from None
    except FutureRevision:
        raise list_options.too_large(revision, context.feeder.revision) from None
    return await _from_cache(request, selection, revision, start, request.options.limit)


async def _from_store(
    context: Context, request: Request, selection: Selection, revision: int, start: str
) -> ListAnswer:
    """Read one page at a past revision from etcd, skipping objects that do not match."""
    cache = request.served.cache
    prefix = cache.prefix + (f"{selection.namespace}/" if selection.namespace else "")
    at = cache.prefix + start if start else prefix
    limit, limit_bytes = max(request.options.limit, 0), request.options.limit_bytes
    entries: list[Entry] = []
    size = 0
    async for page in context.store.pages(prefix, at, limit or PAGE_ITEMS, revision):
        for key, why in page.unread.items():
            raise unreadable(key, why)
        read = [cache.decode(item.key[len(cache.prefix) :], item.value, item.revision) for item in page.items]
        found = [entry for entry in read if selection.match is None or selection.match(entry.obj)]
        wanted = {entry.key for entry in await selections.fitting(request, selection, found)}
        for index, entry in enumerate(read):
            if entry.key not in wanted:
                continue
            entries.append(entry)
            size += _size(request, entry)
            left = page.count - index - 1
            if left and (len(entries) == limit or 0 < limit_bytes <= size):
                token = list_options.encode_token(revision, entry.key)
                exact = selection.match is None and selection.match_shown is None
                return ListAnswer(request.served, entries, str(revision), token, left if exact else None)
    return ListAnswer(request.served, entries, str(revision))
