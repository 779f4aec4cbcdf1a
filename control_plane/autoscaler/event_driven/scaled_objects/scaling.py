"""How many replicas the triggers' demands come to. Pure.

While something is active: the greatest demand, at least one. When nothing is: down to the least number, or to zero,
once the cool-down is over; it follows a trigger, so that what never had work goes down at once. A trigger that cannot
be asked stops the way down; after some failures the fallback stands for it. While there is work, the number falls
only to the greatest of a window's demands, as a HorizontalPodAutoscaler's does.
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
"""The fallback by which a formula gets nil for a trigger that fails."""


@dataclass(frozen=True)
class Fallback:
    """What stands for a trigger that cannot be asked."""

    after: int
    """Failures in a row."""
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
    """The same for what never had work, from its creation."""
    window_s: float = 0.0
    """How long a demand holds against lesser ones."""
    idle: int | None = None
    """Replicas while there is no work, fewer than `least`."""
    fallback: Fallback | None = None
    holds: bool = True
    """The number stays until the cool-down is over; else it follows the demands, down to one."""

    @property
    def rest(self) -> int:
        """Replicas when there is no work for long."""
        return self.least if self.idle is None else self.idle

    def within(self, replicas: int) -> int:
        """Replicas while there is work."""
        return min(max(replicas, self.least, 1), self.most)


@dataclass(frozen=True)
class Decision:
    replicas: int
    active: bool
    cooling: bool = False
    """There was work a while ago."""
    fallback: bool = False


def decide(
    current: int,
    demands: Sequence[Demand | None],
    limits: Limits,
    *,
    idle_s: float,
    is_partial: bool = False,
) -> Decision:
    """`demands` are None for triggers that failed; `idle_s` is the time since something was last active (`idle`).

    `is_partial`: something that has a say in the size only, not in whether there is work, could not be had.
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
    """Since something was last active. What never was has no cool-down, but a first one where that is asked for."""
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
    """The decision after its window, which it is noted in, and within what `behavior` allows at once."""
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
    """What a HorizontalPodAutoscaler with this behavior would do; the ways from and to rest are not its own."""
    least = max(limits.least, 1)
    if current < least:
        # From rest with a limited pace: the least number first, from where the pace counts.
        paced = decision.active and behavior is not None and behavior.get(UP)
        return replace(decision, replicas=least) if paced else decision
    if decision.replicas < least:
        return decision
    if not history.recommendations:
        # What it had before it was looked at counts as asked for.
        history.recommendations.append((now_s, current))
    # Without a behavior only the windows count: the pace of an autoscaler that looks more often would be too slow.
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
    """Rules that allow any change at once."""
    policies = [{"type": "Pods", "value": most, "periodSeconds": 1}]
    return {UP: {"policies": policies}, DOWN: {"policies": policies}}


def _complete(behavior: JsonObject) -> JsonObject:
    """With what a HorizontalPodAutoscaler has where nothing is said."""
    made: JsonObject = {"spec": {"behavior": dict(behavior)}}
    horizontal_pod_autoscaler.default(made)
    completed: JsonObject = made["spec"]["behavior"]
    return completed
