"""What a ScaledObject asks for, read from either of its two groups: Argosy's own and KEDA's. Pure.

Both have the same fields. KEDA's has more of them, and sizes a workload as the HorizontalPodAutoscaler does that KEDA
makes of it; Argosy's holds its size until the cool-down is over. Numbers that are not given are KEDA's
(kedacore/keda `apis/keda/v1alpha1/scaledobject_types.go`).
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Final

from argosy.control_plane.autoscaler.event_driven import keda_crds
from argosy.control_plane.autoscaler.event_driven.argosy_crd import (
    DEFAULT_COOLDOWN_S,
    DEFAULT_MAX_REPLICAS,
    DEFAULT_POLLING_S,
)
from argosy.control_plane.autoscaler.event_driven.keda_words import PAUSED, is_set
from argosy.control_plane.autoscaler.event_driven.scaled_objects.modifiers import Modifiers, modifiers_of
from argosy.control_plane.autoscaler.event_driven.scaled_objects.scaling import IN_FORMULA, Fallback, Limits
from argosy.control_plane.autoscaler.event_driven.triggers.all import check_together
from argosy.control_plane.autoscaler.event_driven.triggers.resource import OF_RESOURCES
from argosy.control_plane.autoscaler.event_driven.triggers.trigger import TriggerError
from argosy.objects import meta
from argosy.objects.types import JsonObject

PAUSED_REPLICAS: Final = "autoscaling.keda.sh/paused-replicas"
PAUSED_IN: Final = "autoscaling.keda.sh/paused-scale-in"
PAUSED_OUT: Final = "autoscaling.keda.sh/paused-scale-out"
FORCED: Final = "autoscaling.keda.sh/force-activation"


@dataclass(frozen=True)
class ScaledObject:
    target: JsonObject
    """The scaleTargetRef, with apiVersion and kind."""
    triggers: tuple[JsonObject, ...]
    polling_s: float
    limits: Limits
    behavior: JsonObject | None = None
    """A HorizontalPodAutoscaler's."""
    is_keda: bool = False
    is_paused: bool = False
    paused_replicas: int | None = None
    keeps: frozenset[str] = field(default_factory=frozenset)
    """`up`, `down`: where it does not scale to."""
    is_forced: bool = False
    """Active whatever the triggers say."""
    restores: bool = False
    """The target gets its first number of replicas back when the object goes."""
    modifiers: Modifiers | None = None

    @property
    def only_resources(self) -> bool:
        return all(trigger.get("type") in OF_RESOURCES for trigger in self.triggers)


def of_argosy(item: JsonObject) -> ScaledObject:
    """Of scaling.argosy.io, whose schema has set what is not given."""
    spec = meta.spec(item)
    fallback = spec.get("fallback")
    down = spec["advanced"]["horizontalPodAutoscalerConfig"]["behavior"]["scaleDown"]
    limits = Limits(
        int(spec["minReplicaCount"]),
        int(spec["maxReplicaCount"]),
        float(spec["cooldownPeriod"]),
        window_s=float(down["stabilizationWindowSeconds"]),
        fallback=Fallback(int(fallback["failureThreshold"]), int(fallback["replicas"])) if fallback else None,
    )
    return ScaledObject(spec["scaleTargetRef"], tuple(spec["triggers"]), float(spec["pollingInterval"]), limits)


def of_keda(item: JsonObject) -> ScaledObject:
    """Of keda.sh. Raises TriggerError naming what cannot be, or is not served."""
    spec, notes = meta.spec(item), meta.annotations(item)
    advanced = spec.get("advanced") or {}
    check_together(spec["triggers"])
    modifiers = modifiers_of(advanced.get("scalingModifiers") or {}, spec["triggers"])
    limits = _limits(spec)
    if limits.fallback is not None and limits.fallback.behavior == IN_FORMULA and modifiers is None:
        raise TriggerError(f"spec.fallback.behavior: {IN_FORMULA!r} needs spec.advanced.scalingModifiers")
    target = {"apiVersion": "apps/v1", "kind": "Deployment", **_given(spec["scaleTargetRef"])}
    return ScaledObject(
        target,
        tuple(spec["triggers"]),
        float(spec.get("pollingInterval") or DEFAULT_POLLING_S),
        limits,
        (advanced.get("horizontalPodAutoscalerConfig") or {}).get("behavior"),
        is_keda=True,
        is_paused=PAUSED_REPLICAS in notes or is_set(notes, PAUSED),
        paused_replicas=_paused_replicas(notes),
        keeps=frozenset(way for way, note in (("down", PAUSED_IN), ("up", PAUSED_OUT)) if is_set(notes, note)),
        is_forced=is_set(notes, FORCED),
        restores=bool(advanced.get("restoreToOriginalReplicaCount")),
        modifiers=modifiers,
    )


def _given(reference: JsonObject) -> JsonObject:
    return {key: value for key, value in reference.items() if value}


def _limits(spec: JsonObject) -> Limits:
    least, idle = int(spec.get("minReplicaCount") or 0), spec.get("idleReplicaCount")
    most, cooldown = int(spec.get("maxReplicaCount") or DEFAULT_MAX_REPLICAS), spec.get("cooldownPeriod")
    if least > most:
        raise TriggerError(f"MinReplicaCount={least} must be less than MaxReplicaCount={most}")
    if idle is not None and int(idle) >= least:
        raise TriggerError(f"IdleReplicaCount={idle} must be less than MinReplicaCount={least}")
    return Limits(
        least,
        most,
        float(DEFAULT_COOLDOWN_S if cooldown is None else cooldown),
        initial_cooldown_s=float(spec.get("initialCooldownPeriod") or 0),
        idle=None if idle is None else int(idle),
        fallback=_fallback(spec),
        holds=False,
    )


def _fallback(spec: JsonObject) -> Fallback | None:
    given = spec.get("fallback")
    if given is None:
        return None
    behavior = str(given.get("behavior") or "static")
    if behavior not in keda_crds.FALLBACKS:
        raise TriggerError(f"spec.fallback.behavior: {behavior!r} is not supported")
    if all(trigger["type"] in OF_RESOURCES for trigger in spec["triggers"]):
        raise TriggerError("spec.fallback needs at least one trigger that is not cpu or memory")
    # KEDA falls back once there were more failures than its threshold.
    return Fallback(int(given["failureThreshold"]) + 1, int(given["replicas"]), behavior)


def _paused_replicas(notes: Mapping[str, str]) -> int | None:
    text = notes.get(PAUSED_REPLICAS)
    if text is None:
        return None
    if not text.isdecimal():
        raise TriggerError(f"the annotation {PAUSED_REPLICAS} must be a whole number, not {text!r}")
    return int(text)
