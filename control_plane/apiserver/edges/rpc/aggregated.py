"""Serves argosy.v1.Api for aggregated APIs by wrapping the results of `aggregated_calls` in gRPC messages."""

from __future__ import annotations

from collections.abc import AsyncIterator
from typing import Any, Final

import orjson

from argosy.control_plane.apiserver.access.audit.record import Record
from argosy.control_plane.apiserver.background.aggregation.api_services import Remote
from argosy.control_plane.apiserver.edges.rpc.aggregated_calls import AggregatedCalls
from argosy.control_plane.apiserver.state.request import ListOptions, PatchType, User, WriteOptions
from argosy.objects import errors
from argosy.pb import api_pb2 as pb

_EVENTS: Final = {
    "ADDED": pb.WatchEvent.ADDED,
    "MODIFIED": pb.WatchEvent.MODIFIED,
    "DELETED": pb.WatchEvent.DELETED,
    "BOOKMARK": pb.WatchEvent.BOOKMARK,
    "ERROR": pb.WatchEvent.ERROR,
}


class GrpcAggregated:
    def __init__(self, calls: AggregatedCalls) -> None:
        self._calls = calls

    def remote(self, target: Any) -> Remote | None:
        """Return the aggregated API server that serves `target`, or None if it is served locally."""
        return self._calls.remote(target.group, target.version)

    async def raw(self, message: Any, user: User, record: Record | None) -> bytes:
        return pb.Object(json=await self._calls.raw(message.path, user, record)).SerializeToString()

    async def object(
        self,
        verb: str,
        remote: Remote,
        target: Any,
        user: User,
        *,
        record: Record | None,
        body: bytes = b"",
        patch: PatchType | None = None,
        options: ListOptions | None = None,
        write: WriteOptions | None = None,
    ) -> bytes:
        raw, warnings = await self._calls.one(
            verb, remote, target, user, record=record, body=body, patch=patch, options=options, write=write
        )
        return pb.Object(json=raw, warnings=warnings).SerializeToString()

    async def list(
        self, remote: Remote, target: Any, user: User, options: ListOptions, record: Record | None
    ) -> bytes:
        if options.limit_bytes:
            raw = await self._calls.part(remote, target, user, options, record)
        else:
            raw, _ = await self._calls.one("list", remote, target, user, record=record, options=options)
        found = orjson.loads(raw)
        items, metadata = found.get("items") or [], found.get("metadata") or {}
        kind = str(found.get("kind") or "").removesuffix("List")
        if not isinstance(items, list) or not all(isinstance(item, dict) for item in items):
            raise errors.internal(f"{remote.name} returned a response that is not a list")
        for item in items:
            # List items omit apiVersion and kind, which gRPC clients need on every object.
            item.setdefault("apiVersion", found.get("apiVersion"))
            item.setdefault("kind", kind)
        answer = pb.ObjectList(
            items=[orjson.dumps(item) for item in items],
            resource_version=str(metadata.get("resourceVersion") or ""),
            remaining_item_count=int(metadata.get("remainingItemCount") or 0),
        )
        setattr(answer, "continue", str(metadata.get("continue") or ""))
        return answer.SerializeToString()

    async def watch(
        self, remote: Remote, target: Any, user: User, options: ListOptions, record: Record | None
    ) -> AsyncIterator[bytes]:
        async for event in self._calls.watch(remote, target, user, options, record):
            kind = _EVENTS.get(str(event.get("type")))
            if kind is None:
                raise errors.internal("an aggregated API sent a malformed watch event")
            message = pb.WatchEvents()
            item = message.events.add()
            item.type, item.json = kind, orjson.dumps(event["object"])
            yield message.SerializeToString()
