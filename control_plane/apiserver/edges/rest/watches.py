"""Streams a watch over HTTP, as one JSON line or protobuf frame per event.

The events of a batch are joined into as few writes as possible. The watch ends when the client disconnects.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterable, Sequence

import orjson
from aiohttp import web

from argosy.control_plane.apiserver.edges.rest import protobuf, responses, tables
from argosy.control_plane.apiserver.edges.rest.backpressure import Pieces
from argosy.control_plane.apiserver.edges.rest.negotiate import AnswerForm, MediaChoice
from argosy.control_plane.apiserver.edges.streaming.audited import identifying_headers, starts
from argosy.control_plane.apiserver.pipeline.verbs.watching import line
from argosy.control_plane.apiserver.state.cache.events import EventType
from argosy.control_plane.apiserver.state.request import Request, WatchAnswer, WatchItem
from argosy.control_plane.apiserver.types import offload
from argosy.control_plane.apiserver.types.protobuf import MEDIA_TYPE as PROTOBUF
from argosy.host import Clock
from argosy.objects.types import JsonObject


async def stream(
    http: web.BaseRequest,
    request: Request,
    result: WatchAnswer,
    wanted: MediaChoice,
    clock: Clock,
    counted: Callable[[bytes], bytes],
) -> web.StreamResponse:
    """Send events until the watch ends or the client disconnects. Each encoded event passes through `counted`."""
    media = f"{PROTOBUF};stream=watch" if wanted.media == PROTOBUF else responses.JSON
    headers = {"Content-Type": media, "Cache-Control": "no-cache, private", **identifying_headers(http)}
    response = web.StreamResponse(headers=headers)
    responses.add_warnings(response.headers, request.warnings)
    response.enable_chunked_encoding()
    encoder = _Encoder(http, request, wanted, clock)
    async with contextlib.aclosing(result.batches) as batches:  # type: ignore[type-var]
        writer = await response.prepare(http)
        starts(http, response.status)
        # Flush the headers: clients wait for them, and the first event may be a long time away.
        await response.write(b"")
        with contextlib.suppress(ConnectionError):
            async for batch in batches:
                lines: Iterable[bytes]
                if wanted.media == PROTOBUF:
                    lines = await _frames(request, batch, wanted.version)
                else:
                    lines = map(encoder.line, batch)
                lines = map(counted, lines)
                if len(batch) == 1 or writer is None:
                    # Joining a single line does not copy it, so all watchers of a change share the same bytes.
                    await response.write(b"".join(lines))
                else:
                    await Pieces(lines).send(writer)
            await response.write_eof()
    return response


async def _frames(request: Request, batch: Sequence[WatchItem], partial: str) -> list[bytes]:
    """Encode a batch in protobuf, in a thread if it is large: a watch's initial objects may not be cached yet."""
    size = sum(len(item.item.entry.raw) for item in batch if item.item is not None)
    return await offload.run(size, lambda: [protobuf.frame(request, item, partial) for item in batch])


class _Encoder:
    def __init__(self, http: web.BaseRequest, request: Request, wanted: MediaChoice, clock: Clock) -> None:
        self._request = request
        self._wanted = wanted
        self._clock = clock
        self._include = http.query.get("includeObject", "")
        self._first = True

    def line(self, item: WatchItem) -> bytes:
        if self._wanted.form is AnswerForm.PLAIN:
            return self._plain(item)
        kind, shown, _ = line(self._request, item)
        served = self._request.served
        if kind is EventType.ERROR:
            body = shown
        elif self._wanted.form is AnswerForm.TABLE:
            metadata = {"resourceVersion": shown["metadata"].get("resourceVersion", "")}
            rows: Iterable[JsonObject] = ()
            if kind is not EventType.BOOKMARK and item.item is not None:
                stored = item.item.entry.obj
                rows = tables.rows(served.kind, [(stored, shown)], self._clock.now(), self._include)
            elif kind is EventType.BOOKMARK:
                rows = [{"cells": [], "object": tables.partial(shown)}]
            body = tables.table(served, rows, metadata, self._wanted.version, columns=self._first)
            self._first = False
        else:
            body = tables.partial(shown, self._wanted.version)
        return orjson.dumps({"type": kind.value, "object": body}) + b"\n"

    def _plain(self, item: WatchItem) -> bytes:
        change = item.item.change if item.item is not None else None
        if change is None:
            kind, _, raw = line(self._request, item)
            return _line(kind, raw)
        assert item.item is not None
        key = (item.item.type, self._request.served.api_version, responses.JSON)
        former = change.lines.get(key)
        if former is None:
            kind, _, raw = line(self._request, item)
            former = change.lines[key] = _line(kind, raw)
        return former


def _line(kind: EventType, raw: bytes) -> bytes:
    return b'{"type":"%b","object":%b}\n' % (kind.value.encode(), raw)
