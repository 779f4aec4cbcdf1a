"""Parse a ScaledObject from either API group: Argosy's own or KEDA's.

KEDA's fields are a superset of Argosy's. A KEDA object scales its workload like the HPA that KEDA would create for
it, whereas an Argosy object holds the replica count until the cooldown ends. Defaults are KEDA's (kedacore/keda
`apis/keda/v1alpha1/scaledobject_types.go`).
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
    """The scaling behavior, in the format of an HPA's `spec.behavior`."""
    is_keda: bool = False
    is_paused: bool = False
    paused_replicas: int | None = None
    keeps: frozenset[str] = field(default_factory=frozenset)
    """The directions (`up`, `down`) in which scaling is paused."""
    is_forced: bool = False
    """True if the object is active regardless of its triggers."""
    restores: bool = False
    """True if the target's original replica count is restored when the object is deleted."""
    modifiers: Modifiers | None = None

    @property
    def only_resources(self) -> bool:
        return all(trigger.get("type") in OF_RESOURCES for trigger in self.triggers)


def of_argosy(item: JsonObject) -> ScaledObject:
    """Parse a scaling.argosy.io ScaledObject, whose schema has already applied the defaults."""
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
    """Parse a keda.sh ScaledObject. Raises TriggerError naming the field that is invalid or unsupported."""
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
    # KEDA falls back only once the number of failures exceeds the threshold.
    return Fallback(int(given["failureThreshold"]) + 1, int(given["replicas"]), behavior)


def _paused_replicas(notes: Mapping[str, str]) -> int | None:
    text = notes.get(PAUSED_REPLICAS)
    if text is None:
        return None
    if not text.isdecimal():
        raise TriggerError(f"the annotation {PAUSED_REPLICAS} must be a whole number, not {text!r}")
    return int(text)
