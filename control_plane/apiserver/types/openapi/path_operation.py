"""A version-neutral model of one HTTP method on one path, which `v2.py` and `v3.py` render as OpenAPI."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from http import HTTPStatus
from typing import Final

from argosy.control_plane.apiserver.types.schema.catalog import META, Catalog, GroupVersionKind
from argosy.objects.types import JsonObject

JSON: Final = "application/json"
MEDIA: Final = (JSON, "application/yaml", "application/vnd.kubernetes.protobuf")
STREAMED: Final = (*MEDIA, "application/json;stream=watch", "application/vnd.kubernetes.protobuf;stream=watch")
ANY: Final = ("*/*",)
PATCH: Final = ("", "v1", "Patch")
VERSION_INFO: Final = ("", "v1", "Info")
_WITHOUT_KIND: Final = {PATCH: META + "Patch", VERSION_INFO: "io.k8s.apimachinery.pkg.version.Info"}
_CODES: Final = {"post": (200, 201, 202), "put": (200, 201), "patch": (200, 201), "delete": (200, 202)}
"""The success codes of each action. A generated client decodes only responses whose code is documented."""

Parameter = tuple[str, str]
"""A parameter's name and location, which is "path" or "query"."""


@dataclass(frozen=True, slots=True)
class PathOperation:
    path: str
    method: str
    id: str
    tag: str
    description: str
    action: str = ""
    """The x-kubernetes-action: get, list, watch, watchlist, post, put, patch, delete, deletecollection or connect."""
    about: GroupVersionKind | None = None
    query: tuple[str, ...] = ()
    body: GroupVersionKind | None = None
    result: GroupVersionKind | None = None
    """The kind of the response, or None for plain text."""
    consumes: tuple[str, ...] = ANY
    produces: tuple[str, ...] = MEDIA

    @property
    def parameters(self) -> set[Parameter]:
        in_path = {(part[1:-1], "path") for part in self.path.split("/") if part.startswith("{")}
        return in_path | {(name, "query") for name in self.query}

    def heading(self) -> JsonObject:
        """Return the operation's fields that are identical in OpenAPI v2 and v3."""
        said: JsonObject = {"tags": [self.tag], "description": self.description, "operationId": self.id}
        if self.about is not None:
            group, version, kind = self.about
            said["x-kubernetes-action"] = self.action
            said["x-kubernetes-group-version-kind"] = {"group": group, "kind": kind, "version": version}
        return said

    def responses(self, success: JsonObject) -> JsonObject:
        """Return the operation's responses object, with the fields of `success` in every successful response."""
        codes = _CODES.get(self.action, (200,))
        found = {str(code): {"description": HTTPStatus(code).phrase, **success} for code in codes}
        return {**found, "401": {"description": "Unauthorized"}}


def by_path(operations: Sequence[PathOperation]) -> Iterator[tuple[str, set[Parameter], list[PathOperation]]]:
    """Yield (path, the parameters that all its operations share, its operations) for each path.

    Client generators turn the path's parameters and then the operation's into arguments, so this split and the order
    by name match upstream's.
    """
    paths: dict[str, list[PathOperation]] = {}
    for operation in operations:
        paths.setdefault(operation.path, []).append(operation)
    for path, some in paths.items():
        yield path, set.intersection(*(operation.parameters for operation in some)), some


def definition_of(catalog: Catalog, wanted: GroupVersionKind) -> str | None:
    name = catalog.name_of(*wanted) or _WITHOUT_KIND.get(wanted)
    return name if name in catalog.definitions else None


def schema_of(catalog: Catalog, wanted: GroupVersionKind | None, root: str) -> JsonObject:
    """Return the schema of a request or response body. `root` is the prefix for references to definitions."""
    if wanted is None:
        return {"type": "string"}
    name = definition_of(catalog, wanted)
    return {"type": "object"} if name is None else {"$ref": root + name}
