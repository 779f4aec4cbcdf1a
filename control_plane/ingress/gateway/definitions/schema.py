"""The schema builders and common schemas that the Gateway API CRDs share."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Final

from argosy.control_plane.ingress.gateway.names import GROUP, PLURALS, version
from argosy.objects.types import JsonObject

RELEASE: Final = "v1.6.1"
_ANNOTATIONS: Final = {
    "api-approved.kubernetes.io": "https://github.com/kubernetes-sigs/gateway-api/pull/4530",
    f"{GROUP}/bundle-version": RELEASE,
    f"{GROUP}/channel": "standard",
}
"""Controllers and Helm charts read these annotations to check that the API is recent enough."""

LABEL: Final = "[a-z0-9]([-a-z0-9]*[a-z0-9])?"
DOMAIN: Final = rf"{LABEL}(\.{LABEL})*"
WILDCARD: Final = rf"^(\*\.)?{DOMAIN}$"
PREFIXED_PATH: Final = rf"{DOMAIN}\/[A-Za-z0-9\/\-._~%!$&'()*+,;=:]+$"
SHORT_NAME: Final = "([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9]"
LABEL_VALUE: Final = "([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9]"


def _given(**keywords: Any) -> JsonObject:
    return {name: value for name, value in keywords.items() if value is not None}


def text(least: int | None = None, most: int | None = None, pattern: str | None = None) -> JsonObject:
    return _given(type="string", minLength=least, maxLength=most, pattern=pattern)


def one_of(*values: str) -> JsonObject:
    return {"type": "string", "enum": list(values)}


def number(least: int | None = None, most: int | None = None) -> JsonObject:
    return _given(type="integer", format="int32", minimum=least, maximum=most)


def record(*required: str, **properties: JsonObject) -> JsonObject:
    return _given(type="object", properties=properties, required=sorted(required) or None)


def array(items: JsonObject, most: int | None = None, least: int | None = None, *, key: str = "") -> JsonObject:
    """Build an array schema. With `key` it is a map-type list whose items are identified by that field."""
    merging = {"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": [key]}
    found = _given(type="array", items=items, maxItems=most, minItems=least)
    return found | (merging if key else {"x-kubernetes-list-type": "atomic"})


def distinct(items: JsonObject, most: int) -> JsonObject:
    return array(items, most) | {"x-kubernetes-list-type": "set"}


def mapping(values: JsonObject, most: int | None = None) -> JsonObject:
    return _given(type="object", additionalProperties=values, maxProperties=most)


def default(schema: JsonObject, value: object) -> JsonObject:
    return {**schema, "default": value}


def checked(schema: JsonObject, rules: dict[str, str]) -> JsonObject:
    """Return the schema with CEL validation rules added. `rules` maps each error message to its expression."""
    return {**schema, "x-kubernetes-validations": [{"message": said, "rule": rule} for said, rule in rules.items()]}


def matches(value: str, pattern: str) -> str:
    """Return a CEL expression that tests `value` against a regular expression."""
    return f'{value}.matches(r"""{pattern}""")'


def same(field: str) -> str:
    """Return a CEL expression that is true if `a` and `b` have the same value in `field`, or both lack it."""
    return f"(has(a.{field}) ? has(b.{field}) && a.{field} == b.{field} : !has(b.{field}))"


TEXT: Final = text()
NAME: Final = text(1, 253)
GROUP_NAME: Final = text(None, 253, f"^$|^{DOMAIN}$")
KIND: Final = text(1, 63, "^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$")
NAMESPACE: Final = text(1, 63, f"^{LABEL}$")
DOMAIN_NAME: Final = text(1, 253, f"^{DOMAIN}$")
HOSTNAME: Final = text(1, 253, WILDCARD)
PORT: Final = number(1, 65535)
CONTROLLER_NAME: Final = text(1, 253, f"^{PREFIXED_PATH}")
OPTIONS: Final = mapping(text(0, 4096), 16)


def local_reference(**more: JsonObject) -> JsonObject:
    return record("group", "kind", "name", group=GROUP_NAME, kind=KIND, name=NAME, **more)


def reference(usual_group: str, usual_kind: str, **more: JsonObject) -> JsonObject:
    group, kind = default(GROUP_NAME, usual_group), default(KIND, usual_kind)
    return record("name", group=group, kind=kind, name=NAME, namespace=NAMESPACE, **more)


def references_by_section(items: JsonObject, most: int, least: int | None, field: str, whom: str) -> JsonObject:
    """Build an array schema in which references to the same object must have different sectionNames."""
    one = "a.group == b.group && a.kind == b.kind && a.name == b.name"
    if "namespace" in items["properties"]:
        one += f" && {same('__namespace__')}"
    when = f"when {field} includes 2 or more references to the same {whom}"
    rules = {
        f"sectionName must be specified {when}": (
            f"self.all(a, self.all(b, !({one}) || has(a.sectionName) == has(b.sectionName)))"
        ),
        f"sectionName must be unique {when}": f"self.all(a, self.exists_one(b, {one} && {same('sectionName')}))",
    }
    return checked(array(items, most, least), rules)


PARENT: Final = reference(GROUP, "Gateway", sectionName=DOMAIN_NAME, port=PORT)
_CONDITION: Final = record(
    *("type", "status", "reason", "message", "lastTransitionTime"),
    type=text(None, 316, f"^({DOMAIN}/)?({LABEL_VALUE})$"),
    status=one_of("True", "False", "Unknown"),
    reason=text(1, 1024, "^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$"),
    message=text(None, 32768),
    lastTransitionTime={**TEXT, "format": "date-time"},
    observedGeneration={**number(0), "format": "int64"},
)


def conditions(least: int | None = None) -> JsonObject:
    return array(_CONDITION, 8, least, key="type")


def pending(*types: str) -> list[JsonObject]:
    """Return the default conditions of an object that no controller has processed yet."""
    waiting = {"status": "Unknown", "reason": "Pending", "message": "Waiting for controller"}
    return [{"type": each, **waiting, "lastTransitionTime": "1970-01-01T00:00:00Z"} for each in types]


def pending_status(*types: str, **more: JsonObject) -> JsonObject:
    return default(record(conditions=default(conditions(), pending(*types)), **more), {"conditions": pending(*types)})


def status_by_controller(field: str, whose: str, most: int) -> JsonObject:
    """Build a status schema with a list in which each controller writes its own entries."""
    parts = {whose: PARENT, "controllerName": CONTROLLER_NAME, "conditions": conditions(1)}
    return record(field, **{field: array(record(*parts, **parts), most)})


def column(name: str, path: str) -> JsonObject:
    return {"name": name, "type": "string", "jsonPath": path}


def condition_column(name: str) -> JsonObject:
    return column(name, f'.status.conditions[?(@.type=="{name}")].status')


AGE: Final = {**column("Age", ".metadata.creationTimestamp"), "type": "date"}


def definition(
    kind: str,
    about: str,
    spec: JsonObject,
    status: JsonObject | None,
    columns: Sequence[JsonObject] = (AGE,),
    *,
    short: str = "",
    beta: bool = False,
    labels: dict[str, str] | None = None,
) -> JsonObject:
    """Build the CRD for `kind`. It serves v1, and with `beta` also v1beta1."""
    parts = _given(apiVersion=TEXT, kind=TEXT, metadata={"type": "object"}, spec=spec, status=status)
    versions: list[JsonObject] = [
        {
            "name": name,
            "served": True,
            "storage": name == version(kind),
            "schema": {"openAPIV3Schema": {"description": about, **record("spec", **parts)}},
            "subresources": {"status": {}} if status else {},
            "additionalPrinterColumns": list(columns),
        }
        for name in (("v1", "v1beta1") if beta else ("v1",))
    ]
    names = {"kind": kind, "listKind": f"{kind}List", "plural": PLURALS[kind], "singular": kind.lower()}
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": _given(name=f"{PLURALS[kind]}.{GROUP}", annotations=_ANNOTATIONS, labels=labels),
        "spec": {
            "group": GROUP,
            "scope": "Cluster" if kind == "GatewayClass" else "Namespaced",
            "names": names | _given(categories=["gateway-api"], shortNames=[short] if short else None),
            "versions": versions,
        },
    }
