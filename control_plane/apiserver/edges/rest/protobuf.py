"""Answers and watch frames in protobuf, for clients that ask for it first.

Each object's message is kept beside its JSON (`Entry.item`), so that a list and every watcher join bytes that are
there already. Metadata alone is written each time.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from operator import attrgetter

from argosy.control_plane.apiserver.edges.rest import tables
from argosy.control_plane.apiserver.pipeline.verbs.watching import line
from argosy.control_plane.apiserver.state.cache.events import CachedEvent
from argosy.control_plane.apiserver.state.list_json import list_metadata
from argosy.control_plane.apiserver.state.request import ListAnswer, ObjectAnswer, Request, WatchItem
from argosy.control_plane.apiserver.state.resources import ServedResource
from argosy.control_plane.apiserver.types.protobuf import (
    MEDIA_TYPE,
    encode,
    encode_event,
    encode_raw,
    envelope,
    list_item,
)
from argosy.control_plane.apiserver.types.protobuf import list_parts as parts_of

_PARTIAL = "PartialObjectMetadata"
_STORED = attrgetter("listed")


def answer(result: ObjectAnswer | ListAnswer, partial: str) -> bytes:
    """The body; `partial` is the version of meta.k8s.io whose metadata is all that is wanted, or empty."""
    if isinstance(result, ListAnswer):
        return b"".join(list_parts(result, partial))
    return encode(tables.partial(result.obj, partial) if partial else result.obj)


def list_parts(result: ListAnswer, partial: str) -> Iterator[bytes]:
    """A list's body, to be joined; `partial` as for `answer`."""
    served = result.served
    if not partial:
        items = [entry.item(served.convert, served.api_version) for entry in result.entries]
        return parts_of(served.api_version, served.kind.list_kind, list_metadata(result), items)
    items = [list_item(encode_raw(tables.partial(obj), "meta.k8s.io/v1", _PARTIAL)) for obj in result.objects()]
    return parts_of(f"meta.k8s.io/{partial}", f"{_PARTIAL}List", list_metadata(result), items)


def list_at_hand(result: ListAnswer) -> Iterable[bytes] | None:
    """`list_parts` of whole objects, if their messages are all there and have only to be put in a row."""
    served, items = result.served, list(map(_STORED, result.entries))
    if not served.is_stored_form or not all(items):
        return None
    return parts_of(served.api_version, served.kind.list_kind, list_metadata(result), items)


def frame(request: Request, item: WatchItem, partial: str) -> bytes:
    """An event as it goes to a watcher; `partial` as for `answer`."""
    if item.item is not None and not partial:
        return _frame(item.item, request.served)
    kind, shown, _ = line(request, item)
    if partial and item.error is None:
        shown = tables.partial(shown, partial)
    return encode_event(kind.value, encode(shown))


def _frame(item: CachedEvent, served: ServedResource) -> bytes:
    """Of an object as it is, which all watchers of a change share."""
    key = (item.type, served.api_version, MEDIA_TYPE)
    line = item.change.lines.get(key) if item.change is not None else None
    if line is None:
        raw = item.entry.message(served.convert, served.api_version)
        line = encode_event(item.type.value, envelope(served.api_version, served.kind.kind, raw))
        if item.change is not None:
            item.change.lines[key] = line
    return line
