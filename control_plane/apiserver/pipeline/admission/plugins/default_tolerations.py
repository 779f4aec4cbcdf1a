"""The DefaultTolerationSeconds plugin, which lets pods tolerate not-ready and unreachable nodes for a while."""

from __future__ import annotations

from argosy.control_plane.apiserver.pipeline.admission.chain import Attributes, Operation, Plugin
from argosy.objects.types import JsonObject
from argosy.scheduling.taints import NOT_READY, UNREACHABLE


class DefaultTolerations(Plugin):
    name = "DefaultTolerationSeconds"
    about = frozenset({("", "pods")})

    def __init__(self, not_ready_s: int, unreachable_s: int) -> None:
        self._seconds = {NOT_READY: not_ready_s, UNREACHABLE: unreachable_s}

    async def mutate(self, attributes: Attributes) -> None:
        """Add the missing tolerations. Updates need this too, since a client may replace the list without them."""
        if attributes.operation is Operation.DELETE or not attributes.is_for("", "pods"):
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
