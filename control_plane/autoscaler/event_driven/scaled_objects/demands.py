"""Turn a ScaledObject's trigger results into replica demands, applying its fallback and its formula."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field

from argosy.control_plane.autoscaler.event_driven.scaled_objects.modifiers import FIELD, Modifiers
from argosy.control_plane.autoscaler.event_driven.scaled_objects.scaling import IN_FORMULA
from argosy.control_plane.autoscaler.event_driven.scaled_objects.spec import ScaledObject
from argosy.control_plane.autoscaler.event_driven.triggers.trigger import Demand, Running, TriggerFailure
from argosy.control_plane.autoscaler.horizontal.replica_calculator import CalculationError


@dataclass(frozen=True)
class TriggerAnswer:
    """The result of one trigger: its replica demand, or the reason why it failed."""

    demand: Demand | None
    problem: str = ""
    sizes_only: bool = False
    """True for cpu and memory triggers, which affect the replica count but never activate the workload."""
    value: float = 0.0
    """The metric value that is passed to a formula."""


@dataclass(frozen=True)
class Look:
    """The result of one poll of a ScaledObject."""

    answers: Sequence[TriggerAnswer]
    failures: Sequence[int]
    """The number of consecutive failures of each trigger, including this poll."""
    notes: Sequence[str]
    """Warnings about settings that have no effect."""
    demands: Sequence[Demand | None] = field(default=())
    """The replica demands from which the replica count is chosen, with None for each that could not be determined."""
    falls_back: bool = False
    formula_problem: str = ""

    def problems(self, *, sizes_only: bool = False) -> str:
        found = [each.problem for each in self.answers if each.sizes_only is sizes_only]
        return "; ".join(filter(None, (*found, "" if sizes_only else self.formula_problem)))


def weigh(
    scaled: ScaledObject,
    answers: Sequence[TriggerAnswer],
    failures_before: Sequence[int],
    notes: Sequence[str],
    running: Running,
    current: int,
) -> Look:
    failures = [count + 1 if each.problem else 0 for each, count in zip(answers, failures_before, strict=True)]
    fallback = scaled.limits.fallback
    instead = None if fallback is None else fallback.demand(current)
    given_up = [
        fallback is not None and not answer.sizes_only and count >= fallback.after
        for answer, count in zip(answers, failures, strict=True)
    ]
    sizes = [each.demand for each in answers if each.sizes_only and each.demand is not None]
    works = [
        (str(trigger.get("name")), answer, lost)
        for trigger, answer, lost in zip(scaled.triggers, answers, given_up, strict=True)
        if not answer.sizes_only
    ]
    demands, problem = [instead if lost else answer.demand for _, answer, lost in works], ""
    if scaled.modifiers is not None:
        if fallback is not None and any(given_up) and fallback.behavior != IN_FORMULA:
            demands = [instead]
        elif any(answer.problem and not lost for _, answer, lost in works):
            demands = [None]
        else:
            values = {name: None if lost else answer.value for name, answer, lost in works}
            try:
                demands = [_of_formula(scaled.modifiers, values, running, instead)]
            except (TriggerFailure, CalculationError) as error:
                demands, problem = [None], str(error)
    return Look(answers, failures, notes, [*demands, *sizes], any(given_up), problem)


def _of_formula(
    modifiers: Modifiers, values: dict[str, float | None], running: Running, instead: Demand | None
) -> Demand:
    """Return the demand from the formula, or the fallback `instead` if the formula evaluates to nil.

    Raises TriggerFailure or CalculationError if no demand can be computed.
    """
    reading = modifiers.reading(values)
    if reading is not None:
        return reading.demand(running)
    if instead is None:
        raise TriggerFailure(f"{FIELD}.formula evaluates to nil and spec.fallback is not set")
    return instead
