"""Builds the OpenAPI documents on first request and caches them as bytes.

Clients cache a v3 document forever under the hash in the v3 root. So that the document need not be built first, the
hash covers its inputs instead: the version of the definitions, the kinds, and the source code that builds both.
"""

from __future__ import annotations

import hashlib
from collections.abc import Sequence
from pathlib import Path

import orjson

from argosy.api_types import tables
from argosy.control_plane.apiserver.types.openapi import field_values, gnostic, non_resource_operations, v2, v3
from argosy.control_plane.apiserver.types.openapi.operations import (
    group_version_path,
    group_versions,
    resource_operations,
)
from argosy.control_plane.apiserver.types.openapi.path_operation import PathOperation, definition_name
from argosy.control_plane.apiserver.types.schema import catalog as catalog_module
from argosy.control_plane.apiserver.types.schema.catalog import CORE_DEFINITIONS, DefinitionCatalog
from argosy.kinds.kind import Kind
from argosy.objects.types import JsonObject

V2_PROTOBUF_CONTENT_TYPE = "application/com.github.proto-openapi.spec.v2.v1.0+protobuf"
"""The content type of `v2_protobuf`. Clients request it with an @ before the version."""


class OpenApiDocuments:
    """The OpenAPI documents for a fixed set of kinds."""

    def __init__(self, kinds: Sequence[Kind], catalog: DefinitionCatalog, extra_hash_input: bytes = b"") -> None:
        """Index the kinds by group version. The OpenAPI documents themselves are built on first request.

        `extra_hash_input` is additional data, such as CRD schemas, whose changes must change the documents' hashes.
        """
        self._kinds = kinds
        self._catalog = catalog
        self._release = catalog.release
        self._groups = {
            group_version_path(group, version): (group, version) for group, version in group_versions(kinds)
        }
        built_in = group_versions(kind for kind in kinds if not kind.custom)
        others = non_resource_operations.server_operations(built_in) if built_in else ()
        self._others = {operation.path.strip("/"): operation for operation in others}
        self._paths = sorted({*self._groups, *self._others})
        self._seed = self._fingerprint() + extra_hash_input
        self._root = b""
        self._v3: dict[str, bytes] = {}
        self._v2_json = b""
        self._v2_protobuf = b""

    def has_group_version(self, path: str) -> bool:
        """Return whether there is an OpenAPI v3 document for `path`, which names a group version, such as
        `apis/apps/v1`.
        """
        return path in self._groups

    def v3_root(self) -> bytes:
        """Return the body of `/openapi/v3`, which lists each group version's URL with its hash."""
        if not self._root:
            paths = {
                path: {"serverRelativeURL": f"/openapi/v3/{path}?hash={self._hash(path)}"} for path in self._paths
            }
            self._root = orjson.dumps({"paths": paths})
        return self._root

    def v3_document(self, path: str) -> tuple[bytes, str]:
        """Return (body, hash) of `/openapi/v3/{path}`, for a path such as `api/v1`.

        Raises KeyError if it is unknown.
        """
        body = self._v3.get(path)
        if body is None:
            found = self._operations(path)
            body = orjson.dumps(v3.build_document(self._catalog, found, self._definitions(found), self._release))
            self._v3[path] = body
        return body, self._hash(path)

    def v2_json(self) -> bytes:
        """Return the body of `/openapi/v2` in JSON."""
        if not self._v2_json:
            self._v2_json = orjson.dumps(self._v2())
        return self._v2_json

    def v2_protobuf(self) -> bytes:
        """Return the body of `/openapi/v2` in protobuf."""
        if not self._v2_protobuf:
            self._v2_protobuf = gnostic.encode(self._v2())
        return self._v2_protobuf

    def v2_hash(self) -> str:
        """Return the hash for the ETag of both v2 encodings."""
        return self._hash("v2")

    def _v2(self) -> JsonObject:
        found = [operation for path in self._paths for operation in self._operations(path)]
        return v2.build_document(self._catalog, found, self._definitions(found, CORE_DEFINITIONS), self._release)

    def _operations(self, path: str) -> list[PathOperation]:
        """Return the operations of the OpenAPI v3 document at `path`, such as `apis/apps/v1`.

        Raises KeyError if there is no such document.
        """
        if path not in self._groups:
            return [self._others[path]]
        discovery = [self._others[path]] if path in self._others else []
        return [*discovery, *resource_operations(self._kinds, *self._groups[path])]

    def _definitions(self, found: Sequence[PathOperation], extra_names: Sequence[str] = ()) -> dict[str, JsonObject]:
        """Return the definitions that are reachable from these operations and from the names in `extra_names`."""
        used = {
            gvk
            for operation in found
            for gvk in (operation.gvk, operation.request_gvk, operation.response_gvk)
            if gvk
        }
        roots = {name for gvk in used if (name := definition_name(self._catalog, gvk)) is not None}
        definitions = self._catalog.with_descriptions(self._catalog.reachable_names({*roots, *extra_names}))
        return field_values.with_enums({name: definitions[name] for name in sorted(definitions)})

    def _hash(self, path: str) -> str:
        return hashlib.sha256(self._seed + path.encode()).hexdigest().upper()

    def _fingerprint(self) -> bytes:
        digest = hashlib.sha256()
        digest.update(f"{self._catalog.version} {self._release}".encode())
        for kind in self._kinds:
            versions = [(v.group, v.version) for v in kind.other_versions]
            digest.update(
                repr(
                    (kind.group, kind.version, kind.kind, kind.plural, kind.namespaced, kind.verbs, versions)
                ).encode()
            )
            digest.update(
                repr([(s.name, s.group, s.version, s.kind, s.verbs) for s in kind.served_subresources]).encode()
            )
        # The definitions depend on the schema package and the API type tables, so hash their sources too.
        for source in (__file__, catalog_module.__file__, tables.__file__):
            pattern = "**/*.py" if source == tables.__file__ else "*.py"
            for file in sorted(Path(source).parent.glob(pattern)):
                digest.update(file.read_bytes())
        return digest.digest()
