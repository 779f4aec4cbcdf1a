"""Builds the `SchemaType` graph from OpenAPI definitions, one definition at a time and on demand.

A struct is registered before its fields are built, so that recursive definitions (JSONSchemaProps) refer to
themselves.
"""

from __future__ import annotations

from collections.abc import Mapping

from argosy.api_types.messages import GoFields, go_fields
from argosy.control_plane.apiserver.types.schema.catalog import (
    GVK_EXTENSION,
    INT_OR_STRING_DEFINITION,
    META_V1_PREFIX,
    QUANTITY_DEFINITION,
    ref_name,
)
from argosy.control_plane.apiserver.types.schema.types import (
    ANY_TYPE,
    SCALAR_TYPES,
    ScalarType,
    SchemaType,
    StructField,
    TypeKind,
)
from argosy.objects.types import JsonObject

_SPECIAL = {
    QUANTITY_DEFINITION: SCALAR_TYPES[ScalarType.QUANTITY],
    INT_OR_STRING_DEFINITION: SCALAR_TYPES[ScalarType.INT_OR_STRING],
    META_V1_PREFIX + "Time": SCALAR_TYPES[ScalarType.TIME],
    META_V1_PREFIX + "MicroTime": SCALAR_TYPES[ScalarType.MICRO_TIME],
    META_V1_PREFIX + "FieldsV1": ANY_TYPE,
    "io.k8s.apimachinery.pkg.runtime.RawExtension": ANY_TYPE,
}

_WRITTEN_WHEN_EMPTY = frozenset(
    (
        ("v1.AllocationResult", "devices"),
        ("v1.ResourceClaimSpec", "devices"),
        ("v1.ResourceClaimTemplateSpec", "metadata"),
        ("v1.ResourceClaimTemplateSpec", "spec"),
        ("v1.ContainerStatus", "lastState"),
        ("v1.ContainerStatus", "state"),
        ("v1.Endpoint", "conditions"),
        ("v1.EndpointSlice", "endpoints"),
        ("v1.Event", "deprecatedSource"),
        ("v1.Event", "eventTime"),
        ("v1.Event", "firstTimestamp"),
        ("v1.Event", "lastTimestamp"),
        ("v1.Event", "regarding"),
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
        ("v1.ClusterRoleBinding", "roleRef"),
        ("v1.RoleBinding", "roleRef"),
        *((f"v2.{source}MetricStatus", "metric") for source in ("External", "Object", "Pods")),
        *(
            (f"v2.{source}MetricStatus", "current")
            for source in ("ContainerResource", "External", "Object", "Pods", "Resource")
        ),
        ("v2.ObjectMetricStatus", "describedObject"),
    )
)
"""Fields that are written even when empty, like every kind's spec and status.

They are structs and times that Go cannot omit, and fields that used to be required. Some clients reject objects
without them. Upstream writes null for empty `endpoints`, which its own clients fail to read.
"""

_OMITTED_WHEN_EMPTY = frozenset((("v1.ValidatingAdmissionPolicyBindingSpec", "validationActions"),))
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

_NULL_WHEN_EMPTY = frozenset((("v1.ProjectedVolumeSource", "sources"),))
"""Like `_NULL_LISTS`, but `[]` is dropped, so that it does not count as a change to an immutable spec."""

_NULL_POINTERS = frozenset(
    (
        ("v1.AzureFilePersistentVolumeSource", "secretNamespace"),
        ("v1.CapacityRequestPolicy", "default"),
        ("v1.TypedLocalObjectReference", "apiGroup"),
        ("v1.TypedObjectReference", "apiGroup"),
    )
)
"""Optional pointer fields that Go writes as null when unset, other than timestamps."""
_OMITTED_TIMESTAMP = ("v1.ObjectMeta", "creationTimestamp")
"""The only timestamp that Go omits when unset, instead of writing null."""

_INTEGERS = {"int32": ScalarType.INT32, "int64": ScalarType.INT64}


class TypeBuilder:
    """Converts a set of OpenAPI definitions to `SchemaType` objects on demand, and caches them."""

    def __init__(self, definitions: Mapping[str, JsonObject]) -> None:
        self._definitions = definitions
        self._types: dict[str, SchemaType] = {}

    def type_for_definition(self, name: str) -> SchemaType:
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
            built = self.type_for_schema(schema)
            self._types[name] = built
            return built
        if "properties" not in schema:
            built = ANY_TYPE if "additionalProperties" not in schema else self.type_for_schema(schema)
            self._types[name] = built
            return built
        built = SchemaType(
            TypeKind.STRUCT, go_type_name(name), atomic=schema.get("x-kubernetes-map-type") == "atomic"
        )
        self._types[name] = built
        self._fill(built, schema, go_fields(name))
        return built

    def type_for_schema(self, schema: JsonObject) -> SchemaType:
        """Return the type of an inline schema."""
        reference = schema.get("$ref")
        if isinstance(reference, str):
            return self.type_for_definition(ref_name(reference))
        match schema.get("type"):
            case "string":
                return SCALAR_TYPES[_string_scalar(str(schema.get("format", "")))]
            case "integer":
                return SCALAR_TYPES[_INTEGERS.get(str(schema.get("format", "")), ScalarType.INT64)]
            case "number":
                return SCALAR_TYPES[ScalarType.FLOAT]
            case "boolean":
                return SCALAR_TYPES[ScalarType.BOOL]
            case "array":
                return self._list(schema)
            case "object":
                return self._object(schema)
        return ANY_TYPE

    def _list(self, schema: JsonObject) -> SchemaType:
        element = self.type_for_schema(schema.get("items", {}))
        return SchemaType(
            TypeKind.LIST,
            "[]" + element.go_name,
            element=element,
            list_type=str(schema.get("x-kubernetes-list-type", "atomic")),
            map_keys=tuple(schema.get("x-kubernetes-list-map-keys", ())),
        )

    def _object(self, schema: JsonObject) -> SchemaType:
        atomic = schema.get("x-kubernetes-map-type") == "atomic"
        if "properties" in schema:
            built = SchemaType(TypeKind.STRUCT, "struct", atomic=atomic)
            self._fill(built, schema, GoFields())
            return built
        elements = schema.get("additionalProperties")
        if isinstance(elements, dict):
            element = self.type_for_schema(elements)
            return SchemaType(TypeKind.MAP, f"map[string]{element.go_name}", element=element, atomic=atomic)
        return ANY_TYPE

    def _fill(self, built: SchemaType, schema: JsonObject, go: GoFields) -> None:
        required, of_kind = (
            set(schema.get("required", ())),
            GVK_EXTENSION in schema and "metadata" in schema["properties"],
        )
        for name, item in schema["properties"].items():
            built_type = self.type_for_schema(item)
            kept = (built.go_name, name) in _WRITTEN_WHEN_EMPTY or (of_kind and name in ("spec", "status"))
            if not kept and self._is_null(built, name, built_type, go, required):
                built.null_when_unset += (name,)
            # Go writes null for unset bytes, which is the same as omitting them.
            plain = built_type.shape is TypeKind.SCALAR and built_type.scalar is not ScalarType.BYTES
            always = kept or (name in required and plain)
            strategies = str(item.get("x-kubernetes-patch-strategy", ""))
            built.fields[name] = StructField(
                name=name,
                type=built_type,
                patch_strategies=frozenset(strategies.split(",")) if strategies else frozenset(),
                merge_key=str(item.get("x-kubernetes-patch-merge-key", "")),
                is_leaf=item.get("x-kubernetes-map-type", "atomic" if built_type.is_leaf else "") == "atomic",
                required=name in required and (built.go_name, name) not in _OMITTED_WHEN_EMPTY,
                is_held_by_value=name in go.structs and built_type.shape is TypeKind.STRUCT,
                omits_zero=name in go.zero_valued
                and name not in required
                and not kept
                and (built.go_name, name) not in _KEPT_EMPTY,
                writes_zero=kept or (always and (name in go.zero_valued or name in go.structs)),
            )

    def _is_null(
        self, built: SchemaType, name: str, field_type: SchemaType, go: GoFields, required: set[str]
    ) -> bool:
        """Return whether upstream serializes the field `name` of the struct `built` as JSON null when it is unset.

        That is so for most required lists and timestamps, and for some other listed fields.
        """
        field = built.go_name, name
        if field_type.shape is TypeKind.LIST:
            is_listed = field in _NULL_LISTS or field in _NULL_WHEN_EMPTY
            return is_listed or (name in required and field not in _OMITTED_WHEN_EMPTY)
        return field in _NULL_POINTERS or (name in go.timestamps and field != _OMITTED_TIMESTAMP)


def _string_scalar(text_format: str) -> ScalarType:
    match text_format:
        case "byte":
            return ScalarType.BYTES
        case "int-or-string":
            return ScalarType.INT_OR_STRING
        case "date-time":
            return ScalarType.TIME
    return ScalarType.STRING


def go_type_name(definition: str) -> str:
    """Return a definition's Go type name, such as `v1.PodSpec` for `io.k8s.api.core.v1.PodSpec`."""
    return ".".join(definition.split(".")[-2:])
