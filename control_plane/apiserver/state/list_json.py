"""Lists as JSON bytes, joined from those of their objects, for both edges."""

from __future__ import annotations

import orjson

from argosy.control_plane.apiserver.state.request import ListAnswer
from argosy.objects.types import JsonObject


def list_json(answer: ListAnswer) -> bytes:
    """The list as JSON, joined from the objects' own bytes, which are copied once."""
    served, metadata = answer.served, list_metadata(answer)
    head = orjson.dumps({"kind": served.kind.list_kind, "apiVersion": served.api_version, "metadata": metadata})
    texts = list(answer.texts()) or [b""]
    texts[0] = b'%b,"items":[%b' % (head[:-1], texts[0])
    texts[-1] += b"]}"
    return b",".join(texts)


def list_metadata(answer: ListAnswer) -> JsonObject:
    """meta/v1 ListMeta."""
    metadata: JsonObject = {"resourceVersion": answer.resource_version} if answer.resource_version else {}
    if answer.continue_:
        metadata["continue"] = answer.continue_
    if answer.remaining is not None:
        metadata["remainingItemCount"] = answer.remaining
    return metadata
