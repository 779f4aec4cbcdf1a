"""Encodes responses and watch events in protobuf, for clients that prefer it.

Each object's protobuf is cached next to its JSON (`Entry.item`), so lists and watches only join existing bytes.
PartialObjectMetadata is encoded for each request.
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
    """Return the protobuf body of an object or a list.

    `partial` is the meta.k8s.io version if the client wants only metadata, and empty for whole objects.
    """
    if isinstance(result, ListAnswer):
        return b"".join(list_parts(result, partial))
    return encode(tables.partial(result.obj, partial) if partial else result.obj)


def list_parts(result: ListAnswer, partial: str) -> Iterator[bytes]:
    """Return the protobuf body of a list as byte strings to be joined.
    `partial` is the meta.k8s.io version if the client wants only metadata, and empty for whole objects.
    """
    served = result.served
    if not partial:
        items = [entry.item(served.convert, served.api_version) for entry in result.entries]
        return parts_of(served.api_version, served.kind.list_kind, list_metadata(result), items)
    items = [list_item(encode_raw(tables.partial(obj), "meta.k8s.io/v1", _PARTIAL)) for obj in result.objects()]
    return parts_of(f"meta.k8s.io/{partial}", f"{_PARTIAL}List", list_metadata(result), items)


def list_at_hand(result: ListAnswer) -> Iterable[bytes] | None:
    """Return the parts of a list of whole objects if every item's protobuf is already cached, or else None."""
    served, items = result.served, list(map(_STORED, result.entries))
    if not served.is_stored_form or not all(items):
        return None
    return parts_of(served.api_version, served.kind.list_kind, list_metadata(result), items)


def frame(request: Request, item: WatchItem, partial: str) -> bytes:
    """Return the protobuf frame of one watch event.
    `partial` is the meta.k8s.io version if the client wants only metadata, and empty for whole objects.
    """
    if item.item is not None and not partial:
        return _frame(item.item, request.served)
    kind, shown, _ = line(request, item)
    if partial and item.error is None:
        shown = tables.partial(shown, partial)
    return encode_event(kind.value, encode(shown))


def _frame(item: CachedEvent, served: ServedResource) -> bytes:
    """Return the frame of an event with a whole object. It is encoded once and shared by all watchers."""
    key = (item.type, served.api_version, MEDIA_TYPE)
    line = item.change.lines.get(key) if item.change is not None else None
    if line is None:
        raw = item.entry.message(served.convert, served.api_version)
        line = encode_event(item.type.value, envelope(served.api_version, served.kind.kind, raw))
        if item.change is not None:
            item.change.lines[key] = line
    return line
