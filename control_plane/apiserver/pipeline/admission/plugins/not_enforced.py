"""What is taken and kept but not acted on: whoever writes it is told so by a warning."""

from __future__ import annotations

from typing import Final

from argosy.control_plane.apiserver.pipeline.admission.chain import Attributes, Operation, Plugin
from argosy.kinds.devices import device_rules
from argosy.objects import meta

DEVICES: Final = "dynamic resource allocation is not supported here: this object is kept, but no device is allocated"
CLAIMS: Final = (
    "spec.resourceClaims: dynamic resource allocation is not supported here: the pod will not be scheduled"
)

KINDS: Final = {
    (device_rules.GROUP, "deviceclasses"): DEVICES,
    (device_rules.GROUP, "resourceclaims"): DEVICES,
    (device_rules.GROUP, "resourceclaimtemplates"): DEVICES,
    (device_rules.GROUP, "resourceslices"): DEVICES,
}


class NotEnforced(Plugin):
    name = "NotEnforced"
    about = frozenset({("", "pods"), *KINDS})

    async def validate(self, attributes: Attributes) -> None:
        if attributes.obj is None or attributes.subresource:
            return
        kind, request = attributes.kind, attributes.request
        text = KINDS.get((kind.group, kind.plural))
        if text is not None:
            if attributes.operation is Operation.CREATE or meta.spec(attributes.obj) != meta.spec(
                attributes.old or {}
            ):
                request.warn(text)
        elif attributes.operation is Operation.CREATE and attributes.is_for("", "pods"):
            spec = meta.spec(attributes.obj)
            if spec.get("resourceClaims"):
                request.warn(CLAIMS)
