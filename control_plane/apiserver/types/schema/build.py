"""Builds the `Type` graph from OpenAPI definitions, one definition at a time and on demand.

A struct is registered before its fields are built, so that recursive definitions (JSONSchemaProps) refer to
themselves.
"""

from __future__ import annotations

from collections.abc import Mapping

from argosy.api_types.messages import GoFields, go_fields
from argosy.control_plane.apiserver.types.schema.catalog import GVK, INT_OR_STRING, META, QUANTITY, ref_name
from argosy.control_plane.apiserver.types.schema.types import ANY, SCALARS, Field, Scalar, Shape, Type
from argosy.objects.types import JsonObject

_SPECIAL = {
    QUANTITY: SCALARS[Scalar.QUANTITY],
    INT_OR_STRING: SCALARS[Scalar.INT_OR_STRING],
    META + "Time": SCALARS[Scalar.TIME],
    META + "MicroTime": SCALARS[Scalar.MICRO_TIME],
    META + "FieldsV1": ANY,
    "io.k8s.apimachinery.pkg.runtime.RawExtension": ANY,
}

_KEPT_ZEROS = frozenset(
    (
        ("v1.AllocationResult", "devices"),
        ("v1.ResourceClaimSpec", "devices"),
        ("v1.ResourceClaimTemplateSpec", "metadata"),
        ("v1.ResourceClaimTemplateSpec", "spec"),
        ("v1.ContainerStatus", "lastState"),
        ("v1.ContainerStatus", "state"),
        ("v1.Endpoint", "conditions"),
        ("v1.EndpointSlice", "endpoints"),
        ("v1.Event", "eventTime"),
        ("v1.Event", "firstTimestamp"),
        ("v1.Event", "lastTimestamp"),
        ("v1.Event", "reportingComponent"),
        ("v1.Event", "reportingInstance"),
        ("v1.Event", "source"),
        ("v1.IngressStatus", "loadBalancer"),
        ("v1.NetworkPolicySpec", "podSelector"),
        ("v1.NodeDaemonEndpoints", "kubeletEndpoint"),
        ("v1.NodeStatus", "daemonEndpoints"),
        ("v1.NodeStatus", "nodeInfo"),
        ("v1.NodeRuntimeHandler", "name"),
        ("v1.PodDisruptionBudgetStatus", "currentHealthy"),
        ("v1.PodDisruptionBudgetStatus", "desiredHealthy"),
        ("v1.PodDisruptionBudgetStatus", "disruptionsAllowed"),
        ("v1.PodDisruptionBudgetStatus", "expectedPods"),
        ("v1.PriorityClass", "value"),
        ("v1.ServiceStatus", "loadBalancer"),
        ("v1.StatefulSetOrdinals", "start"),
        ("v1.StatefulSetSpec", "serviceName"),
        ("v1.StatefulSetStatus", "availableReplicas"),
    )
)
"""Optional fields that are written even when empty, like every kind's spec and status.

They are structs and times that Go cannot omit, and fields that used to be required. Some clients reject objects
without them. Upstream writes null for empty `endpoints`, which its own clients fail to read.
"""

_LEFT_OUT = frozenset((("v1.ValidatingAdmissionPolicyBindingSpec", "validationActions"),))
"""Required lists that Go omits when they are empty."""

_NULL_LISTS = frozenset(
    (
        ("v1.ClusterRole", "rules"),
        ("v1.EndpointSlice", "ports"),
        ("v1.Role", "rules"),
        ("v2.HorizontalPodAutoscalerStatus", "currentMetrics"),
    )
)
"""Optional lists that Go writes as null when unset. A manager owns one if it writes `[]`, but not if it omits it."""

_KEPT_EMPTY = _NULL_LISTS | {("v1.ObjectMeta", "managedFields"), ("v2.HPAScalingRules", "policies")}
"""Lists that are kept when empty. Empty managedFields requests a reset, and empty policies must be rejected."""

_NULL_POINTERS = frozenset(
    (
        ("v1.AzureFilePersistentVolumeSource", "secretNamespace"),
        ("v1.CapacityRequestPolicy", "default"),
        ("v1.TypedLocalObjectReference", "apiGroup"),
        ("v1.TypedObjectReference", "apiGroup"),
    )
)
"""Optional pointer fields that Go writes as null when unset, other than timestamps."""
_LEFT_OUT_TIME = ("v1.ObjectMeta", "creationTimestamp")
"""The only timestamp that Go omits when unset, instead of writing null."""

_INTEGERS = {"int32": Scalar.INT32, "int64": Scalar.INT64}


class TypeBuilder:
    """Builds and caches the types of one set of definitions."""

    def __init__(self, definitions: Mapping[str, JsonObject]) -> None:
        self._definitions = definitions
        self._types: dict[str, Type] = {}

    def definition(self, name: str) -> Type:
        """Return the type of a named definition. Raises KeyError if there is no such definition."""
        special = _SPECIAL.get(name)
        if special is not None:
            return special
        type_ = self._types.get(name)
        if type_ is not None:
            return type_
        schema = self._definitions[name]
        if "properties" not in schema and schema.get("type") != "object":
            # This is either untyped (JSON, JSONSchemaPropsOrBool and so on) or a named scalar.
            built = self.schema(schema)
            self._types[name] = built
            return built
        if "properties" not in schema:
            built = ANY if "additionalProperties" not in schema else self.schema(schema)
            self._types[name] = built
            return built
        built = Type(Shape.STRUCT, go_name(name), atomic=schema.get("x-kubernetes-map-type") == "atomic")
        self._types[name] = built
        self._fill(built, schema, go_fields(name))
        return built

    def schema(self, schema: JsonObject) -> Type:
        """Return the type of an inline schema."""
        reference = schema.get("$ref")
        if isinstance(reference, str):
            return self.definition(ref_name(reference))
        match schema.get("type"):
            case "string":
                return SCALARS[_string_scalar(str(schema.get("format", "")))]
            case "integer":
                return SCALARS[_INTEGERS.get(str(schema.get("format", "")), Scalar.INT64)]
            case "number":
                return SCALARS[Scalar.FLOAT]
            case "boolean":
                return SCALARS[Scalar.BOOL]
            case "array":
                return self._list(schema)
            case "object":
                return self._object(schema)
        return ANY

    def _list(self, schema: JsonObject) -> Type:
        element = self.schema(schema.get("items", {}))
        return Type(
            Shape.LIST,
            "[]" + element.go_name,
            element=element,
            list_type=str(schema.get("x-kubernetes-list-type", "atomic")),
            map_keys=tuple(schema.get("x-kubernetes-list-map-keys", ())),
        )

    def _object(self, schema: JsonObject) -> Type:
        atomic = schema.get("x-kubernetes-map-type") == "atomic"
        if "properties" in schema:
            built = Type(Shape.STRUCT, "struct", atomic=atomic)
            self._fill(built, schema, GoFields())
            return built
        elements = schema.get("additionalProperties")
        if isinstance(elements, dict):
            element = self.schema(elements)
            return Type(Shape.MAP, f"map[string]{element.go_name}", element=element, atomic=atomic)
        return ANY

    def _fill(self, built: Type, schema: JsonObject, go: GoFields) -> None:
        required, of_kind = set(schema.get("required", ())), GVK in schema and "metadata" in schema["properties"]
        for name, item in schema["properties"].items():
            built_type = self.schema(item)
            kept = (built.go_name, name) in _KEPT_ZEROS or (of_kind and name in ("spec", "status"))
            if not kept and self._is_null(built, name, built_type, go, required):
                built.nulls += (name,)
            # Go writes null for unset bytes, which is the same as omitting them.
            plain = built_type.shape is Shape.SCALAR and built_type.scalar is not Scalar.BYTES
            always = kept or (name in required and plain)
            strategies = str(item.get("x-kubernetes-patch-strategy", ""))
            built.fields[name] = Field(
                name=name,
                type=built_type,
                patch_strategies=frozenset(strategies.split(",")) if strategies else frozenset(),
                merge_key=str(item.get("x-kubernetes-patch-merge-key", "")),
                leaf=item.get("x-kubernetes-map-type", "atomic" if built_type.leaf else "") == "atomic",
                required=name in required and (built.go_name, name) not in _LEFT_OUT,
                by_value=name in go.structs and built_type.shape is Shape.STRUCT,
                drop_zero=name in go.zeros
                and name not in required
                and not kept
                and (built.go_name, name) not in _KEPT_EMPTY,
                write_zero=kept or (always and (name in go.zeros or name in go.structs)),
            )

    def _is_null(self, built: Type, name: str, wanted: Type, go: GoFields, required: set[str]) -> bool:
        """Return whether Go writes null for this field when it is unset."""
        field = built.go_name, name
        if wanted.shape is Shape.LIST:
            return field in _NULL_LISTS or (name in required and field not in _LEFT_OUT)
        return field in _NULL_POINTERS or (name in go.times and field != _LEFT_OUT_TIME)


def _string_scalar(text_format: str) -> Scalar:
    match text_format:
        case "byte":
            return Scalar.BYTES
        case "int-or-string":
            return Scalar.INT_OR_STRING
        case "date-time":
            return Scalar.TIME
    return Scalar.STRING


def go_name(definition: str) -> str:
    """Return a definition's Go type name, such as `v1.PodSpec` for `io.k8s.api.core.v1.PodSpec`."""
    return ".".join(definition.split(".")[-2:])
