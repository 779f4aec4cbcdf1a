"""Build a ScaledObject's status from the result of a poll, in the format of its API group.

Reasons and messages are KEDA's (kedacore/keda `apis/keda/v1alpha1/condition_types.go`, `pkg/scaling/executor`).
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from argosy.control_plane.autoscaler.event_driven import keda_words as words
from argosy.control_plane.autoscaler.event_driven.keda_words import Said, metric_names, with_conditions
from argosy.control_plane.autoscaler.event_driven.scaled_objects.demands import Look
from argosy.control_plane.autoscaler.event_driven.scaled_objects.scaling import Decision
from argosy.control_plane.autoscaler.event_driven.scaled_objects.spec import ScaledObject
from argosy.control_plane.autoscaler.event_driven.triggers.resource import OF_RESOURCES
from argosy.objects import meta
from argosy.objects.types import JsonObject

KIND: Final = "ScaledObject"
ORIGINAL: Final = "originalReplicaCount"
"""The status field that holds the target's replica count from before it was first scaled."""
READY: Final = ("ScaledObjectReady", "ScaledObject is defined correctly and is ready for scaling")
CHECK_FAILED: Final = "ScaledObjectCheckFailed"
_FORCED: Final = (
    "ScalerActive", "Scaling is performed because activation is being forced by annotation",
)  # fmt: skip
_COOLING: Final = ("ScalerCooldown", "Scaler cooling down because triggers are not active")
_FALLBACK: Final = ("FallbackExists", "At least one trigger is falling back on this scaled object")
_NO_FALLBACK: Final = ("NoFallbackFound", "No fallbacks are active on this scaled object")


def failures_of(item: JsonObject, scaled: ScaledObject) -> list[int]:
    """Return each trigger's number of consecutive failures, as recorded in the status by the last poll."""
    status = meta.status(item)
    if not scaled.is_keda:
        return [int(status.get("failures") or 0)] * len(scaled.triggers)
    health: Mapping[str, JsonObject] = status.get("health") or {}
    return [int(health.get(name, {}).get("numberOfFailures") or 0) for name in metric_names(scaled.triggers)]


def status_of(
    item: JsonObject, scaled: ScaledObject, look: Look, decision: Decision, before: int, now: str, last_active: str
) -> JsonObject:
    """Return the complete new status. `before` is the target's replica count at the start of the poll."""
    ready: Said = ("Ready", True, (READY[0], "; ".join((READY[1], *look.notes))))
    if look.problems():
        ready = ("Ready", False, (words.TRIGGER_ERROR, look.problems()))
    resting = _COOLING if decision.cooling else words.INACTIVE
    active = (_FORCED if scaled.is_forced else words.ACTIVE) if decision.active else resting
    said = [
        ready,
        ("Active", decision.active, active),
        ("Fallback", decision.fallback, _FALLBACK if decision.fallback else _NO_FALLBACK),
    ]
    last = {"lastActiveTime": last_active} if last_active else {}
    if not scaled.is_keda:
        return {
            "replicas": decision.replicas,
            "failures": max(look.failures, default=0),
            "conditions": with_conditions(item, False, now, *said),
            **last,
        }
    said.append(words.paused(item, KIND, is_paused=bool(scaled.keeps)))
    if any(trigger["type"] in OF_RESOURCES for trigger in scaled.triggers):
        unsized = look.problems(sizes_only=True)
        said.append(("HPAActive", not unsized, ("FailedGetResourceMetric" if unsized else "HPAActive", unsized)))
    kept = {key: value for key, value in meta.status(item).items() if key not in ("health", "pausedReplicaCount")}
    return {
        ORIGINAL: before,
        **kept,
        **_described(scaled),
        **last,
        **_health(scaled, look),
        "triggersActivity": {
            name: {"isActive": answer.demand is not None and answer.demand.active}
            for name, answer in zip(metric_names(scaled.triggers), look.answers, strict=True)
            if not answer.sizes_only
        },
        "conditions": with_conditions(item, True, now, *said),
    }


def paused_status(item: JsonObject, scaled: ScaledObject, now: str) -> JsonObject:
    kept = {key: value for key, value in meta.status(item).items() if key != "pausedReplicaCount"}
    count = {} if scaled.paused_replicas is None else {"pausedReplicaCount": scaled.paused_replicas}
    paused = words.paused(item, KIND, is_paused=True)
    said = with_conditions(item, True, now, ("Ready", True, (READY[0], f"{KIND} is paused")), paused)
    return {**kept, **_described(scaled), **count, "conditions": said}


def _described(scaled: ScaledObject) -> JsonObject:
    """Return the status fields that the printer columns show."""
    kind = f"{scaled.target['apiVersion']}.{scaled.target['kind']}"
    return {"scaleTargetKind": kind, **words.described(scaled.triggers)}


def _health(scaled: ScaledObject, look: Look) -> JsonObject:
    """Return the `health` status field, which is recorded only if a fallback depends on it."""
    if scaled.limits.fallback is None:
        return {}
    return {
        "health": {
            name: {"numberOfFailures": count, "status": "Failing" if count else "Happy"}
            for name, count, answer in zip(metric_names(scaled.triggers), look.failures, look.answers, strict=True)
            if not answer.sizes_only
        }
    }
