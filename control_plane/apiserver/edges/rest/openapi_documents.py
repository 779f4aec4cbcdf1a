"""Builds the OpenAPI documents lazily, because they are large and many clusters never request them.

Documents of built-in kinds are built once. Those of custom resources are rebuilt after a CRD is added, changed or
removed. OpenAPI v3 has one document per group version, so the two sets stay separate, whereas v2 is a single document
with everything.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence

import orjson

from argosy.control_plane.apiserver.pipeline.crd.custom_openapi import CrdOpenApiCatalog, openapi_fingerprint
from argosy.control_plane.apiserver.pipeline.crd.versions import CrdVersion
from argosy.control_plane.apiserver.state.resources import ResourceRegistry
from argosy.control_plane.apiserver.types.openapi import OpenApiDocuments
from argosy.control_plane.apiserver.types.schema.catalog import DefinitionCatalog
from argosy.kinds.kind import Kind


class LazyOpenApi:
    """Builds the API server's OpenAPI documents on first use, and rebuilds those of custom resources when CRDs
    change.
    """

    def __init__(
        self,
        kinds: Sequence[Kind],
        catalog: DefinitionCatalog,
        resources: ResourceRegistry,
        custom: Callable[[], Sequence[CrdVersion]],
    ) -> None:
        self._kinds = tuple(kinds)
        self._catalog = catalog
        self._resources = resources
        self._custom = custom
        self._builtin: OpenApiDocuments | None = None
        self._combined: CombinedOpenApi | None = None
        self._generation = -1

    def current_documents(self) -> CombinedOpenApi:
        """Return the OpenAPI documents of the kinds served now, rebuilding those of custom resources if they
        changed.
        """
        if self._builtin is None:
            self._builtin = OpenApiDocuments(self._kinds, self._catalog)
        if self._combined is None or self._generation != self._resources.generation:
            self._generation = self._resources.generation
            self._combined = CombinedOpenApi(self._builtin, self._kinds, self._catalog, self._custom())
        return self._combined


class CombinedOpenApi:
    """The OpenAPI documents of the built-in kinds together with a fixed set of custom resources."""

    def __init__(
        self,
        builtin: OpenApiDocuments,
        kinds: tuple[Kind, ...],
        catalog: DefinitionCatalog,
        versions: Sequence[CrdVersion],
    ) -> None:
        self._builtin = builtin
        self._kinds = kinds
        self._catalog = catalog
        self._custom: OpenApiDocuments | None = None
        self._everything: OpenApiDocuments | None = None
        if versions:
            custom = [version.kind for version in versions]
            mark = openapi_fingerprint(versions)
            self._custom = OpenApiDocuments(custom, CrdOpenApiCatalog(catalog, versions, openapi_v2=False), mark)
            self._everything = OpenApiDocuments(
                (*kinds, *custom), CrdOpenApiCatalog(catalog, versions, openapi_v2=True), mark
            )

    def v3_root(self) -> bytes:
        """Return the JSON of /openapi/v3, the index of the documents of all group versions."""
        if self._custom is None:
            return self._builtin.v3_root()
        paths = orjson.loads(self._builtin.v3_root())["paths"] | orjson.loads(self._custom.v3_root())["paths"]
        return orjson.dumps({"paths": {path: paths[path] for path in sorted(paths)}})

    def v3_document(self, path: str) -> tuple[bytes, str]:
        """Return the v3 document of a group version and its ETag. Raises KeyError if the path is unknown."""
        if self._custom is not None and self._custom.has_group_version(path):
            return self._custom.v3_document(path)
        return self._builtin.v3_document(path)

    def v2_json(self) -> bytes:
        """Return the OpenAPI v2 document of the built-in and custom resources, encoded as JSON."""
        return (self._everything or self._builtin).v2_json()

    def v2_protobuf(self) -> bytes:
        """Return the OpenAPI v2 document of the built-in and custom resources, encoded as protobuf."""
        return (self._everything or self._builtin).v2_protobuf()

    def v2_hash(self) -> str:
        """Return a hash that identifies the content of the OpenAPI v2 document."""
        return (self._everything or self._builtin).v2_hash()
