"""The API's schemas: upstream's definitions, compiled checks, and type information for patches and managedFields."""

from argosy.control_plane.apiserver.types.schema.catalog import DefinitionCatalog
from argosy.control_plane.apiserver.types.schema.schemas import (
    CheckResult,
    CompiledSchema,
    SchemaRegistry,
    invalid_patch_error,
    strict_decoding_message,
)
from argosy.control_plane.apiserver.types.schema.types import ANY_TYPE, ScalarType, SchemaType, StructField, TypeKind

__all__ = [
    "ANY_TYPE",
    "CheckResult",
    "CompiledSchema",
    "DefinitionCatalog",
    "ScalarType",
    "SchemaRegistry",
    "SchemaType",
    "StructField",
    "TypeKind",
    "invalid_patch_error",
    "strict_decoding_message",
]
