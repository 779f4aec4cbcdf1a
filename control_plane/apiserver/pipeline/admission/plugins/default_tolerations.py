"""The DefaultTolerationSeconds plugin, which lets pods tolerate not-ready and unreachable nodes for a while."""

from __future__ import annotations

from argosy.control_plane.apiserver.pipeline.admission.chain import (
    AdmissionAttributes,
    AdmissionOperation,
    AdmissionPlugin,
)
from argosy.objects.types import JsonObject
from argosy.scheduling.taints import NOT_READY, UNREACHABLE


class DefaultTolerations(AdmissionPlugin):
    name = "DefaultTolerationSeconds"
    handled_resources = frozenset({("", "pods")})

    def __init__(self, not_ready_s: int, unreachable_s: int) -> None:
        self._seconds = {NOT_READY: not_ready_s, UNREACHABLE: unreachable_s}

    async def mutate(self, attributes: AdmissionAttributes) -> None:
        """Add the missing tolerations. Updates need this too, since a client may replace the list without them."""
        if attributes.operation is AdmissionOperation.DELETE or not attributes.is_resource("", "pods"):
            return
        assert attributes.obj is not None
        spec = attributes.obj["spec"]
        held = spec.get("tolerations") or []
        for key, seconds in self._seconds.items():
            if not any(_tolerates(item, key) for item in held):
                held = [
                    *held,
                    {"key": key, "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": seconds},
                ]
        spec["tolerations"] = held


def _tolerates(toleration: JsonObject, key: str) -> bool:
    return toleration.get("key") in (key, None, "") and toleration.get("effect") in ("NoExecute", None, "")
