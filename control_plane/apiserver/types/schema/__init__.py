"""The API's schemas: upstream's definitions, compiled checks, and type information for patches and managedFields."""

from argosy.control_plane.apiserver.types.schema.catalog import Catalog
from argosy.control_plane.apiserver.types.schema.schemas import (
    CheckResult,
    CompiledSchema,
    Schemas,
    patch_error,
    strict_message,
)
from argosy.control_plane.apiserver.types.schema.types import ANY, Field, Scalar, Shape, Type

__all__ = [
    "ANY",
    "Catalog",
    "CheckResult",
    "CompiledSchema",
    "Field",
    "Scalar",
    "Schemas",
    "Shape",
    "Type",
    "patch_error",
    "strict_message",
]
