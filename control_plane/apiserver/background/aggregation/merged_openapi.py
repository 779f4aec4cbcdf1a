"""Merge this server's OpenAPI documents with those of the aggregated servers.

OpenAPI v3 has an index of documents per group version, and remote ones are fetched from their server. OpenAPI v2 is a
single merged document (k8s.io/kube-aggregator `pkg/controllers/openapi/aggregator`), in which local definitions win
conflicts.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Protocol

import orjson

from argosy.control_plane.apiserver.background.aggregation.api_services import ApiServiceIndex
from argosy.control_plane.apiserver.background.aggregation.remote_documents import RemoteDocumentCache
from argosy.objects.types import JsonObject


class OpenApiDocuments(Protocol):
    """A source of OpenAPI v2 and v3 documents, such as `openapi.OpenApi`."""

    def v3_root(self) -> bytes:
        """Return the JSON of /openapi/v3, the index of the documents of all group versions."""
        ...

    def v3_document(self, path: str) -> tuple[bytes, str]:
        """Return the OpenAPI v3 document of the group version at `path`, and its ETag."""
        ...

    def v2_json(self) -> bytes:
        """Return the OpenAPI v2 document of all APIs, encoded as JSON."""
        ...

    def v2_protobuf(self) -> bytes:
        """Return the OpenAPI v2 document of all APIs, encoded as protobuf."""
        ...


class MergedOpenApi:
    """Provides OpenAPI documents that cover both this server's own APIs and the aggregated ones."""

    def __init__(
        self, local: Callable[[], OpenApiDocuments], services: ApiServiceIndex, documents: RemoteDocumentCache
    ) -> None:
        self._local = local
        self._services = services
        self._documents = documents
        self._merged: tuple[object, bytes, bytes] = (None, b"", b"")

    def v3_root(self) -> bytes:
        """Return the JSON of /openapi/v3, the index of the documents of local and aggregated group versions."""
        body = self._local().v3_root()
        found = {
            remote.path.strip("/"): {"serverRelativeURL": url}
            for remote in self._services.aggregated_apis.values()
            if (url := self._documents.documents_for(remote).openapi_v3)
        }
        if not found:
            return body
        root = orjson.loads(body)
        listed = {**root["paths"], **found}
        return orjson.dumps({**root, "paths": dict(sorted(listed.items()))})

    def v3_document(self, path: str) -> tuple[bytes, str]:
        """Return the OpenAPI v3 document of a local group version and its ETag. Raises KeyError for any other
        path.
        """
        return self._local().v3_document(path)

    def v2_json(self) -> bytes:
        """Return the merged OpenAPI v2 document of local and aggregated APIs, encoded as JSON."""
        body = self._local().v2_json()
        return self._merge(body)[1] if self._documents.openapi_v2() else body

    def v2_protobuf(self) -> bytes:
        """Return the merged OpenAPI v2 document of local and aggregated APIs, encoded as protobuf."""
        local = self._local()
        if not self._documents.openapi_v2():
            return local.v2_protobuf()
        merged = self._merge(local.v2_json())
        if not merged[2]:
            from argosy.control_plane.apiserver.types.openapi import gnostic

            merged = self._merged = (merged[0], merged[1], gnostic.encode(orjson.loads(merged[1])))
        return merged[2]

    def _merge(self, body: bytes) -> tuple[object, bytes, bytes]:
        """Merge the aggregated servers' OpenAPI v2 documents into `body`, the local one. Return (cache key, JSON,
        protobuf).

        The result is cached until a local or remote document changes. The protobuf is empty until it is first
        requested.
        """
        key = (self._documents.version, len(body), hash(body))
        if self._merged[0] != key:
            document = orjson.loads(body)
            for other, paths in self._documents.openapi_v2():
                _add(document, other, tuple(f"{path}/" for path in paths))
            self._merged = (key, orjson.dumps(document), b"")
        return self._merged


def _add(document: JsonObject, other: JsonObject, prefixes: tuple[str, ...]) -> None:
    """Merge the OpenAPI v2 document `other` into `document`, in place.

    Only the API paths under one of `prefixes` are copied. A definition is copied only if `document` has none with
    that name.
    """
    for path, item in other["paths"].items():
        if f"{path}/".startswith(prefixes):
            document["paths"][path] = item
    for name, definition in other["definitions"].items():
        document["definitions"].setdefault(name, definition)
