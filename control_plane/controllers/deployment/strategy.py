"""Pure helpers that read a Deployment's strategy and resolve maxSurge and maxUnavailable to pod counts."""

from __future__ import annotations

from argosy.control_plane.controllers.common.workloads import wanted_replicas
from argosy.objects import intstr, meta
from argosy.objects.types import JsonObject


def type_of(deployment: JsonObject) -> str:
    return str((meta.spec(deployment).get("strategy") or {}).get("type", "RollingUpdate"))


def is_rolling(deployment: JsonObject) -> bool:
    return type_of(deployment) == "RollingUpdate"


def limits(deployment: JsonObject) -> tuple[int, int]:
    """Return (maxSurge, maxUnavailable) as pod counts, or (0, 0) for Recreate.

    If both resolve to 0, maxUnavailable becomes 1. It never exceeds spec.replicas.
    """
    if not is_rolling(deployment):
        return 0, 0
    rolling = meta.spec(deployment).get("strategy", {}).get("rollingUpdate") or {}
    replicas = wanted_replicas(deployment)
    surge = intstr.resolve(rolling.get("maxSurge", "25%"), replicas, round_up=True)
    unavailable = intstr.resolve(rolling.get("maxUnavailable", "25%"), replicas, round_up=False)
    if surge == 0 and unavailable == 0:
        unavailable = 1
    return surge, min(unavailable, replicas)


def min_available(deployment: JsonObject) -> int:
    return wanted_replicas(deployment) - limits(deployment)[1] if is_rolling(deployment) else 0
