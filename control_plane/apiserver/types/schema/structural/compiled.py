"""The compiled schema of one version of a custom resource, which is applied when its objects are decoded.

As upstream, decoding checks only metadata and prunes unknown fields. All other problems are reported by validation,
as 422. Upstream: `pkg/apiserver/customresource_handler.go` (unstructuredSchemaCoercer).
"""

from __future__ import annotations

from typing import Any, Final

from argosy.control_plane.apiserver.types.schema.checks import CheckFunction, DecodeProblem, DecodeProblems
from argosy.control_plane.apiserver.types.schema.schemas import CheckResult, CompiledSchema, SchemaRegistry
from argosy.control_plane.apiserver.types.schema.structural import embedded, prune_and_default, type_graph
from argosy.control_plane.apiserver.types.schema.structural.structure import SchemaNode
from argosy.kinds.kind import Kind
from argosy.objects.errors import CauseType, FieldError
from argosy.objects.types import JsonObject

OBJECT_META_DEFINITION: Final = "io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta"


class CustomResourceSchema(CompiledSchema):
    """The compiled schema of one CRD version, which checks custom resources and prunes their unknown fields."""

    def __init__(self, kind: Kind, node: SchemaNode, schemas: SchemaRegistry) -> None:
        metadata, check = schemas.compile_definition(OBJECT_META_DEFINITION)
        root = type_graph.build_root_type(node, metadata)
        super().__init__(kind.group, kind.version, kind.kind, root, _metadata_check(check))
        self.reset_fields = self.reset_fields if kind.has_status else ()
        self.zero_value = {"metadata": {}}
        self.node = node
        self._metadata = check

    def check(self, obj: JsonObject) -> CheckResult:
        """Prune a custom resource's unknown fields in place, and return them with any decoding errors.

        Decoding covers the object's metadata and its embedded resources.
        """
        result = super().check(obj)
        result.unknown_fields += [f'unknown field "{path}"' for path in prune_and_default.prune(obj, self.node)]
        if self.node.has_embedded:
            result.embedded_errors = embedded.find_decode_errors(obj, self.node, self._metadata)
            result.errors += [
                FieldError(CauseType.TYPE_INVALID, one.field, str(one)) for one in result.embedded_errors
            ]
        return result


def _metadata_check(check: CheckFunction) -> CheckFunction:
    def checked(obj: dict[str, Any]) -> DecodeProblems:
        metadata = obj.get("metadata")
        if metadata is None:
            obj.pop("metadata", None)
            return None
        if not isinstance(metadata, dict):
            return [
                DecodeProblem(
                    ["metadata"],
                    value=embedded.json_type_name(metadata),
                    go_type="v1.ObjectMeta",
                    struct="PartialObjectMetadata",
                )
            ]
        found = check(metadata)
        for finding in found or ():
            finding.path.insert(0, "metadata")
        return found

    return checked
