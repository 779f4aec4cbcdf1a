"""Builds the OpenAPI documents lazily, because they are large and many clusters never request them.

Documents of built-in kinds are built once. Those of custom resources are rebuilt after a CRD is added, changed or
removed. OpenAPI v3 has one document per group version, so the two sets stay separate, whereas v2 is a single document
with everything.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence

import orjson

from argosy.control_plane.apiserver.pipeline.crd.custom_openapi import CustomCatalog, fingerprint
from argosy.control_plane.apiserver.pipeline.crd.versions import CustomVersion
from argosy.control_plane.apiserver.state.resources import Resources
from argosy.control_plane.apiserver.types.openapi import OpenApi
from argosy.control_plane.apiserver.types.schema.catalog import Catalog
from argosy.kinds.kind import Kind


class ServedOpenApi:
    def __init__(
        self,
        kinds: Sequence[Kind],
        catalog: Catalog,
        resources: Resources,
        custom: Callable[[], Sequence[CustomVersion]],
    ) -> None:
        self._kinds = tuple(kinds)
        self._catalog = catalog
        self._resources = resources
        self._custom = custom
        self._builtin: OpenApi | None = None
        self._made: CombinedOpenApi | None = None
        self._generation = -1

    def get(self) -> CombinedOpenApi:
        if self._builtin is None:
            self._builtin = OpenApi(self._kinds, self._catalog)
        if self._made is None or self._generation != self._resources.generation:
            self._generation = self._resources.generation
            self._made = CombinedOpenApi(self._builtin, self._kinds, self._catalog, self._custom())
        return self._made


class CombinedOpenApi:
    """The OpenAPI documents of the built-in kinds together with a fixed set of custom resources."""

    def __init__(
        self, builtin: OpenApi, kinds: tuple[Kind, ...], catalog: Catalog, versions: Sequence[CustomVersion]
    ) -> None:
        self._builtin = builtin
        self._kinds = kinds
        self._catalog = catalog
        self._custom: OpenApi | None = None
        self._everything: OpenApi | None = None
        if versions:
            custom = [version.kind for version in versions]
            mark = fingerprint(versions)
            self._custom = OpenApi(custom, CustomCatalog(catalog, versions, old=False), mark)
            self._everything = OpenApi((*kinds, *custom), CustomCatalog(catalog, versions, old=True), mark)

    def v3_root(self) -> bytes:
        if self._custom is None:
            return self._builtin.v3_root()
        paths = orjson.loads(self._builtin.v3_root())["paths"] | orjson.loads(self._custom.v3_root())["paths"]
        return orjson.dumps({"paths": {path: paths[path] for path in sorted(paths)}})

    def v3_group(self, path: str) -> tuple[bytes, str]:
        """Return the v3 document of a group version and its ETag. Raises KeyError if the path is unknown."""
        if self._custom is not None and self._custom.has(path):
            return self._custom.v3_group(path)
        return self._builtin.v3_group(path)

    def v2_json(self) -> bytes:
        return (self._everything or self._builtin).v2_json()

    def v2_protobuf(self) -> bytes:
        return (self._everything or self._builtin).v2_protobuf()

    def v2_hash(self) -> str:
        return (self._everything or self._builtin).v2_hash()
