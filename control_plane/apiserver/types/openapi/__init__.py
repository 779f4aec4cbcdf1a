"""Builds the OpenAPI v2 and v3 documents from the served kinds and upstream's type definitions."""

from argosy.control_plane.apiserver.types.openapi.documents import V2_PROTOBUF_CONTENT_TYPE, BuiltinOpenApi

__all__ = ["V2_PROTOBUF_CONTENT_TYPE", "BuiltinOpenApi"]
