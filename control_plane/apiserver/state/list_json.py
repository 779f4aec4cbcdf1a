"""Builds the JSON of lists from their items' cached JSON, for both REST and gRPC."""

from __future__ import annotations

import orjson

from argosy.control_plane.apiserver.state.request import ListResult
from argosy.objects.types import JsonObject


def list_json(result: ListResult) -> bytes:
    """Return a list's JSON by joining its items' cached bytes, without encoding them again."""
    served, metadata = result.resource, list_metadata(result)
    head = orjson.dumps({"kind": served.kind.list_kind, "apiVersion": served.api_version, "metadata": metadata})
    texts = list(result.iter_json()) or [b""]
    texts[0] = b'%b,"items":[%b' % (head[:-1], texts[0])
    texts[-1] += b"]}"
    return b",".join(texts)


def list_metadata(result: ListResult) -> JsonObject:
    """Return a list's meta/v1 ListMeta."""
    metadata: JsonObject = {"resourceVersion": result.resource_version} if result.resource_version else {}
    if result.continue_:
        metadata["continue"] = result.continue_
    if result.remaining_item_count is not None:
        metadata["remainingItemCount"] = result.remaining_item_count
    return metadata
