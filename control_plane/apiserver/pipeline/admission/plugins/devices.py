"""Admission for DRA objects: DeviceClasses, ResourceClaims, their templates, and ResourceSlices.

It checks that CEL selectors compile and stay within the cost limit, sets `timeAdded` on device taints, and authorizes
admin access and changes to a claim's status. Upstream: pkg/apis/resource (validation, defaults),
pkg/registry/resource/utils.go and k8s.io/dynamic-resource-allocation `cel`.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from argosy.cel.environment import CelError, Environment
from argosy.cel.metering import EXPRESSION_LIMIT
from argosy.control_plane.apiserver.access.auth import claim_status
from argosy.control_plane.apiserver.access.auth.attributes import action_of
from argosy.control_plane.apiserver.access.auth.authorization import Authorization
from argosy.control_plane.apiserver.pipeline.admission.chain import Attributes, FieldRules
from argosy.control_plane.apiserver.pipeline.admission.expressions import type_name
from argosy.control_plane.apiserver.pipeline.admission.matching import Namespaces
from argosy.control_plane.apiserver.state.resources import Resources
from argosy.control_plane.apiserver.state.storage.store import Store
from argosy.control_plane.apiserver.types.cel.costs.data_types import DataType
from argosy.control_plane.apiserver.types.cel.costs.estimator import Estimator
from argosy.control_plane.apiserver.types.cel.schema_types import Types
from argosy.control_plane.apiserver.types.schema.structural.structure import parse
from argosy.host import Clock
from argosy.kinds.devices import resource_claim_spec
from argosy.kinds.devices.device_rules import GROUP
from argosy.objects import errors, meta
from argosy.objects.errors import FieldError
from argosy.objects.times import rfc3339
from argosy.objects.types import JsonObject

MAX_EXPRESSION_BYTES: Final = 10 << 10
ADMIN_LABEL: Final = "resource.kubernetes.io/admin-access"
CLASSES, CLAIMS, TEMPLATES, SLICES = "deviceclasses", "resourceclaims", "resourceclaimtemplates", "resourceslices"
_PROPERTIES: Final = {
    "type": "object",
    "additionalProperties": {"type": "object", "additionalProperties": {"x-kubernetes-int-or-string": True}},
}
"""The schema of a device's attributes or capacity, keyed by domain and then by name."""
_DEVICE: Final = {
    "type": "object",
    "properties": {
        "driver": {"type": "string"},
        "attributes": _PROPERTIES,
        "capacity": _PROPERTIES,
        "allowMultipleAllocations": {"type": "boolean"},
    },
}


def _by_name(value: DataType) -> DataType:
    return DataType("map", 32, element=value, any_field=value)


_SIZES: Final = DataType(
    "object",
    fields={
        "driver": DataType("string", 63),
        "attributes": _by_name(_by_name(DataType("dyn", 64))),
        "capacity": _by_name(_by_name(DataType("quantity"))),
        "allowMultipleAllocations": DataType("bool"),
    },
)
"""The maximum sizes of a device's fields, for cost estimation."""


class Devices(FieldRules):
    name = "Devices"
    about = frozenset((GROUP, plural) for plural in (CLASSES, CLAIMS, TEMPLATES, SLICES))

    def __init__(self, resources: Resources, store: Store, authorization: Authorization, clock: Clock) -> None:
        self._authorization = authorization
        self._clock = clock
        self._environment: Environment | None = None
        self._namespaces = Namespaces(resources, store)

    async def mutate(self, attributes: Attributes) -> None:
        if attributes.obj is None or not attributes.is_for(GROUP, SLICES):
            return
        now = rfc3339(self._clock.now())
        for device in meta.spec(attributes.obj).get("devices") or ():
            for taint in device.get("taints") or ():
                if taint.get("timeAdded") is None:
                    taint["timeAdded"] = now

    async def faults(self, attributes: Attributes) -> list[FieldError]:
        """Return errors for invalid new selectors, forbidden admin access and unauthorized status changes."""
        obj, old, plural = attributes.obj, attributes.old, attributes.kind.plural
        if obj is None or plural == SLICES:
            return []
        if attributes.subresource:
            results = resource_claim_spec.results_of(obj)
            found = await self._admin_access(attributes, results, "status.allocation.devices.results", old)
            return found + claim_status.faults(
                self._authorization.decide, action_of(attributes.request), obj, old or {}
            )
        if plural == CLAIMS and old is not None:
            return []  # A claim's spec is immutable.
        before = {text for _, text in resource_claim_spec.selectors_of(old or {})}
        found = [
            fault
            for path, text in resource_claim_spec.selectors_of(obj)
            if text not in before and (fault := self._fault(text, path))
        ]
        if plural == CLASSES or old is not None:
            return found
        spec = meta.spec(obj)
        spec = spec.get("spec") or {} if plural == TEMPLATES else spec
        wanted = [each.get("exactly") or {} for each in (spec.get("devices") or {}).get("requests") or ()]
        return found + await self._admin_access(attributes, wanted, "spec.devices.requests")

    def _fault(self, text: str, path: str) -> FieldError | None:
        if len(text.encode()) > MAX_EXPRESSION_BYTES:
            return errors.too_long(path, MAX_EXPRESSION_BYTES)
        if self._environment is None:
            types = Types()
            device = types.type_of(parse(_DEVICE))
            types.close()
            self._environment = Environment({"device": device}, types.pool)
        try:
            expression = self._environment.compile(text)
        except CelError as error:
            return errors.invalid_value(path, text, f"compilation failed: {error}")
        if expression.type not in ("BOOL", "DYN"):
            detail = f"must evaluate to bool or the unknown type, not {type_name(expression.type)}"
            return errors.invalid_value(path, text, detail)
        if Estimator(_SIZES, {}).estimate_of(expression.syntax_tree(), "device").high > EXPRESSION_LIMIT:
            return errors.forbidden_field(path, "too complex, exceeds cost limit")
        return None

    async def _admin_access(
        self, attributes: Attributes, items: Sequence[JsonObject], path: str, old: JsonObject | None = None
    ) -> list[FieldError]:
        """Return an error if admin access is newly requested in a namespace that is not labelled to allow it.

        Admin access covers devices that other claims are using. Raises ApiError 404 if the namespace does not exist.
        """
        index = next((index for index, item in enumerate(items) if item.get("adminAccess")), None)
        if index is None or any(item.get("adminAccess") for item in resource_claim_spec.results_of(old or {})):
            return []
        labels = await self._namespaces.labels(attributes)
        if labels is not None and labels.get(ADMIN_LABEL) == "true":
            return []
        detail = f"admin access to devices requires the `{ADMIN_LABEL}: true` label on the containing namespace"
        return [errors.forbidden_field(f"{path}[{index}].adminAccess", detail)]
