"""Builds the OpenAPI v2 (Swagger) document of the whole API, for older clients and for client generators."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final

from argosy.control_plane.apiserver.types.openapi import parameters
from argosy.control_plane.apiserver.types.openapi.path_operation import (
    Parameter,
    PathOperation,
    body_schema,
    group_by_path,
)
from argosy.control_plane.apiserver.types.schema.catalog import DefinitionCatalog
from argosy.objects.types import JsonObject

_DEFINITIONS: Final = "#/definitions/"


def build_document(
    catalog: DefinitionCatalog,
    operations: Sequence[PathOperation],
    definitions: Mapping[str, JsonObject],
    release: str,
) -> JsonObject:
    """Return the single v2 document that covers all groups and versions."""
    paths: dict[str, JsonObject] = {}
    for path, shared, some in group_by_path(operations):
        paths[path] = {operation.method: _operation(catalog, operation, shared) for operation in some}
        if shared:
            paths[path]["parameters"] = _parameters(shared)
    return {
        "swagger": "2.0",
        "info": {"title": "Kubernetes", "version": f"v{release}.0"},
        "paths": paths,
        "definitions": dict(definitions),
        "securityDefinitions": {"BearerToken": {"type": "apiKey", "name": "authorization", "in": "header"}},
        "security": [{"BearerToken": []}],
    }


def _parameters(some: set[Parameter]) -> list[JsonObject]:
    return [{**parameter, **schema} for parameter, schema in parameters.describe_parameters(some)]


def _operation(catalog: DefinitionCatalog, operation: PathOperation, shared: set[Parameter]) -> JsonObject:
    own = _parameters(operation.parameters - shared)
    if operation.request_gvk is not None:
        body = {"name": "body", "in": "body", "schema": body_schema(catalog, operation.request_gvk, _DEFINITIONS)}
        own.insert(0, body if operation.method == "delete" else {**body, "required": True})
    return {
        **operation.common_fields(),
        "consumes": list(operation.consumes),
        "produces": list(operation.produces),
        "schemes": ["https"],
        **({"parameters": own} if own else {}),
        "responses": operation.responses({"schema": body_schema(catalog, operation.response_gvk, _DEFINITIONS)}),
    }
