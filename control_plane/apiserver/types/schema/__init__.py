"""The API's schemas: upstream's definitions, compiled checks, and type information for patches and managedFields.

They are built at run time from four sources, which must all be updated for a new Kubernetes release:

- The lightkube-models package has the fields, the required fields and the descriptions.
- `added_types` has the same for what is newer than that package.
- `argosy._kube.api_types` has the exact types and the protobuf field numbers.
- `merge_markers` has the list types and merge keys.
"""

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
