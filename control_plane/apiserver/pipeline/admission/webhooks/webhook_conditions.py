"""Webhook match conditions: CEL expressions that must all be true for the webhook to be called.

Upstream: k8s.io/apiserver `pkg/admission/plugin/webhook/matchconditions`.
"""

from __future__ import annotations

from typing import Any

from argosy.cel.budget import BudgetExhausted
from argosy.cel.environment import CelError
from argosy.cel.metering import CONDITIONS_BUDGET, Account
from argosy.control_plane.apiserver.pipeline.admission.chain import Attributes, FieldRules, Operation
from argosy.control_plane.apiserver.pipeline.admission.expressions import Expressions
from argosy.control_plane.apiserver.pipeline.admission.match_conditions import (
    conditions_hold,
    evaluation_failed,
    values_of,
)
from argosy.kinds.admission.admission_rules import GROUP
from argosy.kinds.admission.webhook_configuration import MUTATING, VALIDATING
from argosy.objects import errors
from argosy.objects.types import JsonObject


def match(expressions: Expressions, hook: JsonObject, request: JsonObject, attributes: Attributes) -> bool:
    """Return whether a review's request meets the webhook's conditions. Raises CelError if evaluation fails."""
    conditions = hook.get("matchConditions")
    if not conditions:
        return True
    data = expressions.data(values_of(request, attributes))
    account = Account(CONDITIONS_BUDGET)

    def evaluate(text: str) -> Any:
        try:
            with account.metering():
                return expressions.compile(text).evaluate(data)
        except CelError as error:
            raise evaluation_failed(text, error) from None

    try:
        return conditions_hold(conditions, evaluate)
    except BudgetExhausted as error:
        raise CelError(str(error)) from None


class WebhookConfigurations(FieldRules):
    """The plugin that compiles match conditions when a webhook configuration is written."""

    name = "WebhookConfigurations"
    about = frozenset({(GROUP, MUTATING), (GROUP, VALIDATING)})

    def __init__(self, expressions: Expressions) -> None:
        self._expressions = expressions

    async def faults(self, attributes: Attributes) -> list[errors.FieldError]:
        """Return the compilation errors of the match conditions."""
        obj, found = attributes.obj, list[errors.FieldError]()
        if obj is None or attributes.operation is Operation.DELETE:
            return found
        if attributes.kind.group != GROUP or attributes.kind.plural not in (MUTATING, VALIDATING):
            return found
        for index, hook in enumerate(obj.get("webhooks") or ()):
            for place, condition in enumerate(hook.get("matchConditions") or ()):
                text = str(condition.get("expression") or "").strip()
                if not text:
                    continue  # The kind's validation reports empty expressions.
                try:
                    self._expressions.check_condition(text)
                except CelError as error:
                    path = f"webhooks[{index}].matchConditions[{place}].expression"
                    found.append(errors.invalid_value(path, text, str(error)))
        return found
