"""Builds the JSON of lists from their items' cached JSON, for both REST and gRPC."""

from __future__ import annotations

import orjson

from argosy.control_plane.apiserver.state.request import ListAnswer
from argosy.objects.types import JsonObject


def list_json(answer: ListAnswer) -> bytes:
    """Return a list's JSON by joining its items' cached bytes, without encoding them again."""
    served, metadata = answer.served, list_metadata(answer)
    head = orjson.dumps({"kind": served.kind.list_kind, "apiVersion": served.api_version, "metadata": metadata})
    texts = list(answer.texts()) or [b""]
    texts[0] = b'%b,"items":[%b' % (head[:-1], texts[0])
    texts[-1] += b"]}"
    return b",".join(texts)


def list_metadata(answer: ListAnswer) -> JsonObject:
    """Return a list's meta/v1 ListMeta."""
    metadata: JsonObject = {"resourceVersion": answer.resource_version} if answer.resource_version else {}
    if answer.continue_:
        metadata["continue"] = answer.continue_
    if answer.remaining is not None:
        metadata["remainingItemCount"] = answer.remaining
    return metadata
