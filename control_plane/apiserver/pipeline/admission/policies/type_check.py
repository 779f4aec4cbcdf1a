"""Type-check a policy's expressions against the schemas of the resources that it matches.

The results are warnings in the policy's status and never reject it. Rules and messages follow k8s.io/apiserver
`pkg/admission/plugin/policy/validating/typechecking.go`.
"""

from __future__ import annotations

from collections.abc import Callable
from itertools import product
from typing import Final

from argosy.cel.environment import CelError
from argosy.control_plane.apiserver.pipeline.admission.expressions import Checker
from argosy.control_plane.apiserver.pipeline.admission.policies.params import served_as, shown_kind
from argosy.control_plane.apiserver.pipeline.admission.policies.policy_source import variables_of
from argosy.control_plane.apiserver.state.resources import Resources, ServedResource
from argosy.control_plane.apiserver.types.schema.catalog import ref_name
from argosy.control_plane.apiserver.types.schema.schemas import Schemas
from argosy.control_plane.apiserver.types.schema.structural.compiled import OBJECT_META, CustomCompiled
from argosy.control_plane.apiserver.types.schema.structural.structure import Node
from argosy.objects.types import JsonObject

MAX_TYPES: Final = 10


def warnings(spec: JsonObject, resources: Resources, schemas: Schemas) -> list[JsonObject]:
    """Return the ExpressionWarnings for a policy's validations, each listing the errors for all matched types."""
    nodes = _Nodes(schemas)
    kind = spec.get("paramKind")
    params = served_as(kind, resources) if kind is not None else None
    checkers: list[tuple[str, Checker]] = []
    for served in _types(spec, resources):
        checker = Checker(
            params=kind is not None,
            obj=nodes.of(served),
            params_type=nodes.of(params) if params is not None else None,
        )
        for name, text in variables_of(spec).items():
            _fault(checker.add, name, text)
        shown = shown_kind({"apiVersion": served.api_version, "kind": served.kind.kind})
        checkers.append((shown, checker))
    found: list[JsonObject] = []
    for index, validation in enumerate(spec.get("validations") or ()):
        for key in ("expression", "messageExpression"):
            text = str(validation.get(key) or "")
            faults = [(shown, _fault(checker.check, text, ())) for shown, checker in checkers] if text else []
            lines = [f"{shown}: {fault}\n" for shown, fault in faults if fault]
            if lines:
                found.append({"fieldRef": f"spec.validations[{index}].{key}", "warning": "\n".join(lines)})
    return found


def _fault(check: Callable[..., None], *arguments: object) -> str:
    try:
        check(*arguments)
    except CelError as error:
        return str(error).removeprefix("compilation failed: ")
    return ""


def _types(spec: JsonObject, resources: Resources) -> list[ServedResource]:
    """Return up to MAX_TYPES resources that the rules name without wildcards, ignoring subresources."""
    found: dict[tuple[str, str, str], ServedResource] = {}
    for rule in (spec.get("matchConstraints") or {}).get("resourceRules") or ():
        groups, versions = rule.get("apiGroups") or (), rule.get("apiVersions") or ()
        plurals = [text for text in rule.get("resources") or () if "*" not in text and "/" not in text]
        if "*" in groups or "*" in versions:
            continue
        for group, version, plural in product(sorted(groups), sorted(versions), sorted(plurals)):
            served = resources.get(group, version, plural)
            if served is not None and len(found) < MAX_TYPES:
                found[group, version, served.kind.kind] = served
    return [found[key] for key in sorted(found)]


class _Nodes:
    """A converter from OpenAPI definitions to CEL schema nodes. Each is built once, because some are recursive."""

    def __init__(self, schemas: Schemas) -> None:
        self._schemas = schemas
        self._named: dict[str, Node] = {}

    def of(self, served: ServedResource) -> Node | None:
        """Return the schema node of a resource's kind, or None if it has no schema."""
        kind = served.kind.kind
        name = self._schemas.catalog.name_of(served.group, served.version, kind)
        if name is not None:
            return self._definition(name)
        compiled = self._schemas.for_kind(served.group, served.version, kind)
        if not isinstance(compiled, CustomCompiled):
            return None
        text = Node({}, "string")
        properties = {
            **compiled.node.properties,
            "apiVersion": text,
            "kind": text,
            "metadata": self._definition(OBJECT_META),
        }
        return Node({}, "object", properties=properties)

    def _definition(self, name: str) -> Node:
        definition = self._named.get(name)
        if definition is None:
            definition = self._named[name] = Node({})
            self._fill(definition, self._schemas.catalog.definitions[name])
        return definition

    def _node(self, schema: JsonObject) -> Node:
        if "$ref" in schema:
            return self._definition(ref_name(schema["$ref"]))
        node = Node({})
        self._fill(node, schema)
        return node

    def _fill(self, node: Node, schema: JsonObject) -> None:
        node.schema = schema
        node.type = schema.get("type") or ""
        node.int_or_string = not node.type or schema.get("format") == "int-or-string"
        node.properties = {name: self._node(item) for name, item in (schema.get("properties") or {}).items()}
        if isinstance(schema.get("additionalProperties"), dict):
            node.additional = self._node(schema["additionalProperties"])
        if isinstance(schema.get("items"), dict):
            node.items = self._node(schema["items"])
