"""Decide a ScaledObject's replica count from its triggers' demands.

- While any trigger is active, the count is the highest demand and at least one. As with an HPA, it falls only to the
  highest demand within the stabilization window.
- When none is active, it falls to the minimum or to zero after the cooldown. The cooldown starts at the last
  activity, so a workload that was never active scales down at once.
- A failing trigger blocks scale-down. After enough failures the fallback replaces its demand.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Final

from argosy.control_plane.autoscaler.event_driven.triggers.trigger import Demand
from argosy.control_plane.autoscaler.horizontal.behavior import DOWN, UP, Defaults, History, normalise, stabilise
from argosy.kinds.autoscaling import horizontal_pod_autoscaler
from argosy.objects.types import JsonObject

DEFAULTS: Final = Defaults()
IN_FORMULA: Final = "scalingModifiers"
"""The fallback behavior that passes nil to the formula for a failing trigger."""


@dataclass(frozen=True)
class Fallback:
    """The demand to use in place of a trigger that keeps failing."""

    after: int
    """The number of consecutive failures after which the fallback applies."""
    replicas: int
    behavior: str = "static"

    def demand(self, current: int) -> Demand:
        match self.behavior:
            case "currentReplicas":
                return Demand(current, True)
            case "currentReplicasIfHigher":
                return Demand(max(current, self.replicas), True)
            case "currentReplicasIfLower":
                return Demand(min(current, self.replicas), True)
        return Demand(self.replicas, True)


@dataclass(frozen=True)
class Limits:
    least: int
    most: int
    cooldown_s: float
    initial_cooldown_s: float = 0.0
    """The cooldown of an object that was never active, measured from its creation."""
    window_s: float = 0.0
    """The scale-down stabilization window."""
    idle: int | None = None
    """The replica count while there is no work (idleReplicaCount). It is below `least`."""
    fallback: Fallback | None = None
    holds: bool = True
    """If true, the count is held until the cooldown ends. Otherwise it follows the demands down to one."""

    @property
    def rest(self) -> int:
        """The replica count once there is no work and the cooldown has ended."""
        return self.least if self.idle is None else self.idle

    def within(self, replicas: int) -> int:
        """Clamp a replica count to the range allowed while there is work."""
        return min(max(replicas, self.least, 1), self.most)


@dataclass(frozen=True)
class Decision:
    replicas: int
    active: bool
    cooling: bool = False
    """True if no trigger is active but the cooldown has not ended."""
    fallback: bool = False


def decide(
    current: int,
    demands: Sequence[Demand | None],
    limits: Limits,
    *,
    idle_s: float,
    is_partial: bool = False,
) -> Decision:
    """Decide the replica count, before stabilization.

    `demands` has None for each failed trigger, and `idle_s` is the time since a trigger was last active. `is_partial`
    means that a cpu or memory metric is unavailable, which also keeps an active workload from shrinking.
    """
    answers = [demand for demand in demands if demand is not None]
    failed = len(answers) < len(demands)
    counted = [demand.replicas for demand in answers if demand.active or not limits.holds]
    wanted = limits.within(max(counted, default=0))
    if failed or is_partial:
        wanted = max(wanted, min(current, limits.most))
    if any(demand.active for demand in answers):
        return Decision(wanted, True)
    cooling = current > limits.rest and idle_s < limits.cooldown_s
    stays = cooling or (failed and current > limits.rest)
    if limits.holds or current == 0:
        held = min(max(current, limits.least), limits.most)
        return Decision(held if stays else limits.rest, False, cooling)
    if stays or limits.rest == limits.within(0):
        return Decision(wanted, False, cooling)
    return Decision(limits.rest, False)


def idle_s(now_s: float, active_s: float | None, created_s: float, limits: Limits) -> float:
    """Return the seconds since a trigger was last active.

    If none ever was, return -1 during the initial cooldown and infinity after it.
    """
    if active_s is not None:
        return now_s - active_s
    return -1.0 if now_s - created_s < limits.initial_cooldown_s else math.inf


def stabilise_decision(
    decision: Decision,
    current: int,
    limits: Limits,
    history: History,
    now_s: float,
    behavior: JsonObject | None = None,
    defaults: Defaults = DEFAULTS,
) -> Decision:
    """Apply the stabilization window and the rate limits of `behavior` to a decision, and record it in `history`."""
    if not limits.holds:
        return _as_autoscaler(decision, current, limits, history, now_s, behavior, defaults)
    if not decision.active or decision.fallback:
        return decision
    history.forget(now_s - limits.window_s)
    stable, _ = stabilise(current, decision.replicas, 0.0, limits.window_s, history, now_s)
    return replace(decision, replicas=limits.within(stable))


def _as_autoscaler(
    decision: Decision,
    current: int,
    limits: Limits,
    history: History,
    now_s: float,
    behavior: JsonObject | None,
    defaults: Defaults,
) -> Decision:
    """Stabilize a decision as an HPA with this behavior would. Scaling to and from idle bypasses the HPA rules."""
    least = max(limits.least, 1)
    if current < least:
        # With a scale-up policy, go from idle to the minimum first; the rate limit applies from there.
        paced = decision.active and behavior is not None and behavior.get(UP)
        return replace(decision, replicas=least) if paced else decision
    if decision.replicas < least:
        return decision
    if not history.recommendations:
        # Count the replica count from before the first poll as a recommendation.
        history.recommendations.append((now_s, current))
    # Without a behavior, apply only the windows. The default rate limits suit an HPA, which syncs more often, and
    # would be too slow here.
    verdict = normalise(
        current,
        decision.replicas,
        (least, limits.most),
        _free(limits.most) if behavior is None else _complete(behavior),
        history,
        defaults,
        now_s,
    )
    if verdict.replicas != current:
        history.changed(current, verdict.replicas, now_s)
    return replace(decision, replicas=verdict.replicas)


def _free(most: int) -> JsonObject:
    """Return a behavior whose policies allow any change at once."""
    policies = [{"type": "Pods", "value": most, "periodSeconds": 1}]
    return {UP: {"policies": policies}, DOWN: {"policies": policies}}


def _complete(behavior: JsonObject) -> JsonObject:
    """Return the behavior with the HPA defaults filled in."""
    made: JsonObject = {"spec": {"behavior": dict(behavior)}}
    horizontal_pod_autoscaler.default(made)
    completed: JsonObject = made["spec"]["behavior"]
    return completed
