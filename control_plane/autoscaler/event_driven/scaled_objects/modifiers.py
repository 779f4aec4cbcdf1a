"""Implement `advanced.scalingModifiers`, which replaces the triggers' metrics with one computed by a formula.

Upstream: kedacore/keda `pkg/scaling/modifiers`.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from argosy.control_plane.autoscaler.event_driven.scaled_objects.formula import Formula, FormulaError
from argosy.control_plane.autoscaler.event_driven.triggers.parameters import AVERAGE_VALUE, VALUE, decimal_of
from argosy.control_plane.autoscaler.event_driven.triggers.resource import OF_RESOURCES
from argosy.control_plane.autoscaler.event_driven.triggers.trigger import (
    Goal,
    Reading,
    TriggerError,
    TriggerFailure,
)
from argosy.objects.types import JsonObject

FIELD: Final = "spec.advanced.scalingModifiers"


@dataclass(frozen=True)
class Modifiers:
    formula: Formula
    goal: Goal

    def reading(self, values: Mapping[str, float | None]) -> Reading | None:
        """Evaluate the formula on values by trigger name (None is nil). Raises TriggerFailure if it fails."""
        try:
            value = self.formula.value(values)
            return None if value is None else self.goal.reading(value)
        except (FormulaError, TriggerFailure) as error:
            raise TriggerFailure(f"{FIELD}.formula: {error}") from None


def modifiers_of(given: JsonObject, triggers: Sequence[JsonObject]) -> Modifiers | None:
    """Parse `scalingModifiers`, or return None if it is empty. Raises TriggerError if it is invalid."""
    if not any(given.values()):
        return None
    target, activation = decimal_of(given.get("target") or ""), decimal_of(given.get("activationTarget") or "0")
    kind = given.get("metricType") or AVERAGE_VALUE
    if not given.get("formula"):
        raise TriggerError(f"{FIELD}.formula is required")
    if target is None or target <= 0:
        raise TriggerError(f"{FIELD}.target must be a number greater than 0")
    if activation is None:
        raise TriggerError(f"{FIELD}.activationTarget must be a number")
    if kind not in (AVERAGE_VALUE, VALUE):
        raise TriggerError(f"{FIELD}.metricType must be {AVERAGE_VALUE} or {VALUE}")
    names = []
    for index, trigger in enumerate(triggers):
        if trigger["type"] not in OF_RESOURCES:
            if not trigger.get("name"):
                raise TriggerError(f"spec.triggers[{index}].name is required with scalingModifiers")
            names.append(str(trigger["name"]))
    try:
        return Modifiers(Formula(str(given["formula"]), names), Goal(target, activation, kind == VALUE))
    except FormulaError as error:
        raise TriggerError(f"{FIELD}.formula: {error}") from None
