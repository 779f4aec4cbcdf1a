"""Turn a ScaledObject's trigger results into replica demands, applying its fallback and its formula."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field

from argosy.control_plane.autoscaler.event_driven.scaled_objects.modifiers import MODIFIERS_PATH, ScalingModifiers
from argosy.control_plane.autoscaler.event_driven.scaled_objects.scaling import FORMULA_FALLBACK_BEHAVIOR
from argosy.control_plane.autoscaler.event_driven.scaled_objects.spec import ScaledObject
from argosy.control_plane.autoscaler.event_driven.triggers.trigger import (
    ReplicaDemand,
    RunningReplicas,
    TriggerReadError,
)
from argosy.control_plane.autoscaler.horizontal.replica_calculator import CalculationError


@dataclass(frozen=True)
class TriggerResult:
    """The result of one trigger: its replica demand, or the reason why it failed."""

    demand: ReplicaDemand | None
    problem: str = ""
    is_resource_trigger: bool = False
    """True for cpu and memory triggers, which affect the replica count but never activate the workload."""
    value: float = 0.0
    """The metric value that is passed to a formula."""


@dataclass(frozen=True)
class PollResult:
    """The result of one poll of a ScaledObject."""

    results: Sequence[TriggerResult]
    failure_counts: Sequence[int]
    """The number of consecutive failures of each trigger, including this poll."""
    warnings: Sequence[str]
    """Warnings about settings that have no effect."""
    demands: Sequence[ReplicaDemand | None] = field(default=())
    """The replica demands from which the replica count is chosen, with None for each that could not be determined."""
    uses_fallback: bool = False
    formula_problem: str = ""

    def format_errors(self, *, resource_triggers: bool = False) -> str:
        """Join the error messages of the failed triggers and of the scaling formula, or return "" if there are none.

        The cpu and memory triggers are left out. With `resource_triggers`, only their errors are returned.
        """
        found = [each.problem for each in self.results if each.is_resource_trigger is resource_triggers]
        return "; ".join(filter(None, (*found, "" if resource_triggers else self.formula_problem)))


def combine_trigger_results(
    scaled: ScaledObject,
    results: Sequence[TriggerResult],
    failures_before: Sequence[int],
    warnings: Sequence[str],
    running: RunningReplicas,
    current: int,
) -> PollResult:
    """Combine the results of a ScaledObject's triggers into replica demands, applying `spec.fallback` and the
    formula.

    `failures_before` holds each trigger's number of consecutive failures before this poll, and `current` is the
    workload's replica count.
    """
    failures = [count + 1 if each.problem else 0 for each, count in zip(results, failures_before, strict=True)]
    fallback = scaled.limits.fallback
    fallback_demand = None if fallback is None else fallback.compute_demand(current)
    given_up = [
        fallback is not None and not answer.is_resource_trigger and count >= fallback.after_failures
        for answer, count in zip(results, failures, strict=True)
    ]
    sizes = [each.demand for each in results if each.is_resource_trigger and each.demand is not None]
    works = [
        (str(trigger.get("name")), answer, lost)
        for trigger, answer, lost in zip(scaled.triggers, results, given_up, strict=True)
        if not answer.is_resource_trigger
    ]
    demands, problem = [fallback_demand if lost else answer.demand for _, answer, lost in works], ""
    if scaled.modifiers is not None:
        if fallback is not None and any(given_up) and fallback.behavior != FORMULA_FALLBACK_BEHAVIOR:
            demands = [fallback_demand]
        elif any(answer.problem and not lost for _, answer, lost in works):
            demands = [None]
        else:
            values = {name: None if lost else answer.value for name, answer, lost in works}
            try:
                demands = [_demand_from_formula(scaled.modifiers, values, running, fallback_demand)]
            except (TriggerReadError, CalculationError) as error:
                demands, problem = [None], str(error)
    return PollResult(results, failures, warnings, [*demands, *sizes], any(given_up), problem)


def _demand_from_formula(
    modifiers: ScalingModifiers,
    values: dict[str, float | None],
    running: RunningReplicas,
    fallback_demand: ReplicaDemand | None,
) -> ReplicaDemand:
    """Evaluate the `scalingModifiers` formula on the triggers' `values` and return the replica count it calls for.

    Return `fallback_demand` if the formula evaluates to nil. Raises TriggerReadError or CalculationError if no demand
    can be computed.
    """
    reading = modifiers.compute_reading(values)
    if reading is not None:
        return reading.compute_demand(running)
    if fallback_demand is None:
        raise TriggerReadError(f"{MODIFIERS_PATH}.formula evaluates to nil and spec.fallback is not set")
    return fallback_demand
