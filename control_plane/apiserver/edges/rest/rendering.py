"""Renders pipeline results as HTTP responses: whole objects, Tables or metadata only, in JSON, YAML or protobuf."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace
from functools import lru_cache, partial
from typing import Final, TypeVar

import orjson
from aiohttp import web
from aiohttp.http import SERVER_SOFTWARE

from argosy import yaml_io
from argosy.control_plane.apiserver.access.audit.record import HEADER
from argosy.control_plane.apiserver.edges.rest import http2, long_lists, protobuf, responses, tables
from argosy.control_plane.apiserver.edges.rest.backpressure import fits
from argosy.control_plane.apiserver.edges.rest.negotiate import YAML, AnswerForm, MediaChoice, negotiate
from argosy.control_plane.apiserver.edges.rest.tables import check_include
from argosy.control_plane.apiserver.edges.streaming.audited import AUDIT_ID
from argosy.control_plane.apiserver.state.list_json import list_json, list_metadata
from argosy.control_plane.apiserver.state.request import ListAnswer, ObjectAnswer, Request
from argosy.control_plane.apiserver.types import offload
from argosy.control_plane.apiserver.types.protobuf import MEDIA_TYPE as PROTOBUF
from argosy.control_plane.apiserver.types.protobuf import has_form
from argosy.host import Clock
from argosy.objects import errors
from argosy.objects.types import JsonObject
from argosy.wire.http2.headers import literal

T = TypeVar("T")
_AUDIT_ID: Final = HEADER.lower().encode()


def wanted_of(http: web.BaseRequest, request: Request) -> MediaChoice:
    """Negotiate the response's form and media type.

    Raises ApiError 400 for an invalid includeObject, and 406 if nothing is acceptable. That includes a watch in YAML,
    which has no stream format.
    """
    table = () if request.served.kind.verbs == ("create",) else (AnswerForm.TABLE,)
    if request.verb in ("get", "list", "watch", "create", "update", "patch"):
        partial: tuple[AnswerForm, ...] = (AnswerForm.PARTIAL_LIST if request.verb == "list" else AnswerForm.PARTIAL,)
    else:
        partial = (AnswerForm.PARTIAL, AnswerForm.PARTIAL_LIST)
    binary = (AnswerForm.PLAIN, *partial) if _has_protobuf(request) else partial
    wanted = negotiate(http.headers.get("Accept", ""), (*table, *partial), binary)
    if request.verb == "watch" and wanted.media == YAML:
        text = "only the following media types are accepted: application/json;stream=watch"
        if AnswerForm.PLAIN in binary:
            text += f", {PROTOBUF};stream=watch"
        raise errors.status_error(406, "NotAcceptable", text)
    if wanted.form is AnswerForm.TABLE:
        check_include(http.query.get("includeObject", ""))
    return wanted


def _has_protobuf(request: Request) -> bool:
    """Return whether the kind that the request returns has a protobuf encoding."""
    served = request.served
    found = served.subresource(request.subresource) if request.subresource else None
    if found is None:
        return has_form(served.api_version, served.kind.kind)
    return has_form(f"{found.group}/{found.version}".lstrip("/"), found.kind)


def is_plain(http: web.BaseRequest, wanted: MediaChoice) -> bool:
    """Return whether the client wants whole objects in protobuf or in JSON that is not pretty-printed."""
    return wanted.form is AnswerForm.PLAIN and wanted.media != YAML and not responses.is_for_people(http)


def brief(http: web.BaseRequest, request: Request, result: ObjectAnswer, media: str) -> http2.Brief | None:
    """Encode a single-object response without aiohttp, or return None if the slower `render` must be used.
    This fast path covers small, unaudited HTTP/2 responses without warnings. The caller must have checked `is_plain`.
    """
    protocol: object = http.protocol
    if not isinstance(protocol, http2.StreamLink) or request.flow is None or request.audit is not None:
        return None
    if request.warnings or len(result.raw) >= offload.LARGE_BYTES:
        return None
    content = protobuf.answer(result, "") if media == PROTOBUF else result.raw
    head = _brief_head(result.code, media, *request.flow.headers.items())
    return http2.Brief(result.code, head + literal(_AUDIT_ID, http[AUDIT_ID].encode()), content)


@lru_cache(256)
def _brief_head(code: int, media: str, *headers: tuple[str, str]) -> bytes:
    return http2.fields_of(code, responses.heading(media, dict(headers, Server=SERVER_SOFTWARE), ()))


async def render(
    http: web.BaseRequest, request: Request, result: ObjectAnswer | ListAnswer, wanted: MediaChoice, clock: Clock
) -> web.StreamResponse:
    """Return the response for an object or a list in the negotiated form and media type. Raises ApiError 400, 406."""
    code = result.code if isinstance(result, ObjectAnswer) else 200
    plain = wanted.form is AnswerForm.PLAIN or (
        isinstance(result, ObjectAnswer) and result.obj.get("kind") == "Status"
    )
    if isinstance(result, ObjectAnswer) and not plain and _foreign(request, result):
        plain = wanted.form is not AnswerForm.TABLE
    audit = request.audit
    list_bytes = long_lists.size_of(result) if isinstance(result, ListAnswer) else 0
    is_long = list_bytes > long_lists.SHORT_BYTES and not fits(http, list_bytes)
    content = b""
    if (wanted.media != PROTOBUF and not is_long) or (audit is not None and audit.wants_answer):
        content = _json(http, request, result, wanted, clock, plain=plain)
    if audit is not None:
        audit.answers(content, result.obj if isinstance(result, ObjectAnswer) else None)
    if isinstance(result, ListAnswer) and is_long:
        parts = await _parts(http, request, result, wanted, clock, plain=plain)
        media = responses.JSON if wanted.media not in (PROTOBUF, YAML) else wanted.media
        aside = list_bytes > long_lists.HUGE_BYTES or wanted.media == YAML or (wanted.media == PROTOBUF and not plain)
        return responses.in_parts(http, parts, 200, media, None, request.warnings, aside=aside)
    if wanted.media == PROTOBUF:
        version = "" if plain else wanted.version
        if isinstance(result, ObjectAnswer) and len(result.raw) >= responses.LARGE_BYTES:
            parts = _later(lambda: (protobuf.answer(result, version),))
            return responses.in_parts(http, parts, code, PROTOBUF, None, request.warnings, aside=True)
        at_hand = protobuf.list_at_hand(result) if plain and isinstance(result, ListAnswer) else None
        content = b"".join(at_hand) if at_hand else await _binary(result, lambda: protobuf.answer(result, version))
        return responses.body(http, content, code, PROTOBUF, warnings=request.warnings)
    if wanted.media == YAML:
        content = await offload.run(len(content), lambda: yaml_io.dump(orjson.loads(content)))
        return responses.body(http, content, code, YAML, warnings=request.warnings)
    return responses.json(http, content, code, warnings=request.warnings)


def _json(
    http: web.BaseRequest,
    request: Request,
    result: ObjectAnswer | ListAnswer,
    wanted: MediaChoice,
    clock: Clock,
    *,
    plain: bool,
) -> bytes:
    if plain:
        return result.raw if isinstance(result, ObjectAnswer) else list_json(result)
    if wanted.form is AnswerForm.TABLE:
        return orjson.dumps(_table(http, request, result, wanted, clock))
    if isinstance(result, ListAnswer):
        return orjson.dumps(tables.partial_list(result.objects(), list_metadata(result), wanted.version))
    return orjson.dumps(tables.partial(result.obj, wanted.version))


async def _parts(
    http: web.BaseRequest, request: Request, result: ListAnswer, wanted: MediaChoice, clock: Clock, *, plain: bool
) -> Iterable[bytes]:
    """Return the body of a list larger than `long_lists.SHORT_BYTES` as parts to be joined."""
    is_long = long_lists.size_of(result) > long_lists.LONG_BYTES
    if wanted.media == PROTOBUF:
        if not plain:
            return _later(lambda: protobuf.list_parts(result, wanted.version))
        parts = protobuf.list_at_hand(result) or await _binary(result, lambda: protobuf.list_parts(result, ""))
        return parts if is_long else _later(lambda: (b"".join(parts),))
    whole = partial(_json, http, request, result, wanted, clock, plain=plain)
    if wanted.media == YAML:
        return _later(lambda: (yaml_io.dump(orjson.loads(whole())),))
    for_people = responses.is_for_people(http)
    if not is_long and not for_people:
        return _later(lambda: (whole(),))
    if plain:
        items = result.texts()
    else:
        rows = wanted.form is AnswerForm.TABLE
        objects = _rows(http, request, result, clock) if rows else tables.partials(result.objects(), wanted.version)
        at_once = 1 if for_people or http.query.get("includeObject") == "Object" else long_lists.SMALL_AT_ONCE
        items = long_lists.dumped(objects, at_once)
    empty = _json(http, request, replace(result, entries=()), wanted, clock, plain=plain)
    return (long_lists.for_people if for_people else long_lists.filled)(empty, items)


def _later(make: Callable[[], Iterable[bytes]]) -> Iterator[bytes]:
    """Yield the parts from `make`, which is called only when the first part is needed."""
    yield from make()


async def _binary(result: ObjectAnswer | ListAnswer, write: Callable[[], T]) -> T:
    """Run the protobuf encoder `write`, in a thread for a large result, whose objects may not be cached yet."""
    return await offload.run(
        len(result.raw) if isinstance(result, ObjectAnswer) else long_lists.size_of(result), write
    )


def _foreign(request: Request, result: ObjectAnswer) -> bool:
    """Return whether the result's kind differs from the resource's, as with Scale, TokenRequest and Eviction."""
    return bool(result.obj.get("kind") != request.served.kind.kind)


def _table(
    http: web.BaseRequest, request: Request, result: ObjectAnswer | ListAnswer, wanted: MediaChoice, clock: Clock
) -> JsonObject:
    include = http.query.get("includeObject", "")
    served, now_s = request.served, clock.now()
    if isinstance(result, ListAnswer):
        return tables.table(served, _rows(http, request, result, clock), list_metadata(result), wanted.version)
    obj = result.obj
    if _foreign(request, result):
        return _scale_table(obj, include, now_s, wanted.version)
    rows = tables.rows(served.kind, [(served.to_storage(obj), obj)], now_s, include)
    metadata = {"resourceVersion": obj["metadata"].get("resourceVersion", "")}
    return tables.table(served, rows, metadata, wanted.version)


def _rows(http: web.BaseRequest, request: Request, result: ListAnswer, clock: Clock) -> Iterator[JsonObject]:
    pairs = zip((entry.obj for entry in result.entries), result.objects(), strict=True)
    return tables.rows(request.served.kind, pairs, clock.now(), http.query.get("includeObject", ""))


def _scale_table(obj: JsonObject, include: str, now_s: float, version: str) -> JsonObject:
    """Return the Table for a subresource's kind: name and age, plus the replica counts for a Scale."""
    from argosy.objects import durations

    columns = [("Name", "string", "name"), ("Age", "string", "")]
    metadata = obj.get("metadata") or {}
    cells: list[object] = [metadata.get("name", ""), durations.age(metadata.get("creationTimestamp"), now_s)]
    if obj.get("kind") == "Scale":
        columns[1:1] = [("Desired", "integer", ""), ("Available", "integer", "")]
        cells[1:1] = [obj["spec"]["replicas"], obj["status"]["replicas"]]
    row: JsonObject = {"cells": cells}
    if include != "None":
        row["object"] = obj if include == "Object" else tables.partial(obj)
    return {
        "kind": "Table",
        "apiVersion": f"meta.k8s.io/{version}",
        "metadata": {"resourceVersion": metadata.get("resourceVersion", "")},
        "columnDefinitions": [
            {"name": name, "type": kind, "format": form, "description": "", "priority": 0}
            for name, kind, form in columns
        ],
        "rows": [row],
    }
