"""The compiled schema of one version of a custom resource, which is applied when its objects are decoded.

As upstream, decoding checks only metadata and prunes unknown fields. All other problems are reported by validation,
as 422. Upstream: `pkg/apiserver/customresource_handler.go` (unstructuredSchemaCoercer).
"""

from __future__ import annotations

from typing import Any, Final

from argosy.control_plane.apiserver.types.schema.checks import Check, Finding, Findings
from argosy.control_plane.apiserver.types.schema.schemas import CheckResult, CompiledSchema, Schemas
from argosy.control_plane.apiserver.types.schema.structural import embedded, shape, type_graph
from argosy.control_plane.apiserver.types.schema.structural.structure import Node
from argosy.kinds.kind import Kind
from argosy.objects.types import JsonObject

OBJECT_META: Final = "io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta"


class CustomCompiled(CompiledSchema):
    def __init__(self, kind: Kind, node: Node, schemas: Schemas) -> None:
        metadata, check = schemas.definition(OBJECT_META)
        root = type_graph.root(node, metadata)
        super().__init__(kind.group, kind.version, kind.kind, root, _metadata_check(check))
        self.reset = self.reset if kind.has_status else ()
        self.zero = {"metadata": {}}
        self.node = node
        self._metadata = check

    def check(self, obj: JsonObject) -> CheckResult:
        result = super().check(obj)
        result.unknown += [f'unknown field "{path}"' for path in shape.prune(obj, self.node)]
        if self.node.has_embedded:
            result.errors += embedded.undecodable(obj, self.node, self._metadata)
        return result


def _metadata_check(check: Check) -> Check:
    def checked(obj: dict[str, Any]) -> Findings:
        metadata = obj.get("metadata")
        if metadata is None:
            obj.pop("metadata", None)
            return None
        if not isinstance(metadata, dict):
            return [
                Finding(
                    ["metadata"],
                    value=embedded.json_type(metadata),
                    go_type="v1.ObjectMeta",
                    struct="PartialObjectMetadata",
                )
            ]
        found = check(metadata)
        for finding in found or ():
            finding.path.insert(0, "metadata")
        return found

    return checked
