"""Check the estimated cost of a schema's CEL rules against the per-rule and per-schema limits.

A rule's cost is multiplied by how often its field can occur in an object. Upstream: apiextensions-apiserver
`pkg/apis/apiextensions/validation/validation.go` and `…/cel_validation.go`.
"""

from __future__ import annotations

from typing import Final

from argosy.cel.environment import Expression
from argosy.control_plane.apiserver.types.cel.costs.cost_ranges import LARGEST
from argosy.control_plane.apiserver.types.cel.costs.data_types import DYNAMIC, MAX_REQUEST_BYTES, DataTypes
from argosy.control_plane.apiserver.types.cel.costs.estimator import Estimator
from argosy.control_plane.apiserver.types.cel.schema_types import Types
from argosy.control_plane.apiserver.types.schema.structural.structure import Node
from argosy.objects.errors import FieldError, forbidden_field

RULE_LIMIT: Final = 10_000_000
SCHEMA_LIMIT: Final = 100_000_000
_MOST_EXPENSIVE: Final = 4
_HINT: Final = (
    "(try simplifying the rule, or adding maxItems, maxProperties, and maxLength where arrays, maps, and strings are "
    "declared)"
)


def repeats_below(node: Node, repeats: int | None) -> int | None:
    """Return how often a node's children can occur if it occurs `repeats` times, or None if that is unbounded."""
    if node.type == "array":
        bound = node.schema.get("maxItems")
    elif node.type == "object" and node.schema.get("additionalProperties") is not None:
        bound = node.schema.get("maxProperties")
    else:
        return repeats
    return None if repeats is None or bound is None else min(repeats * max(int(bound), 0), LARGEST)


class RuleCosts:
    """The running total of the estimated rule costs of one schema."""

    def __init__(self, types: Types, path: str) -> None:
        self._data_types = DataTypes()
        self._path = path
        self._total = 0
        self._expensive: list[tuple[int, str]] = []
        self._messages = {
            name: self._data_types.of(node, resource) or DYNAMIC for name, node, resource in types.messages()
        }

    def of_level(self, node: Node, is_resource: bool, repeats: int | None) -> LevelCost:
        type_ = self._data_types.of(node, is_resource) or DYNAMIC
        if repeats is None:
            repeats = MAX_REQUEST_BYTES // (type_.min_bytes + 1)
        return LevelCost(self, Estimator(type_, self._messages), repeats)

    def add(self, cost: int, path: str) -> None:
        self._total = min(self._total + cost, LARGEST)
        if cost >= SCHEMA_LIMIT // 100:
            self._expensive = sorted([*self._expensive, (cost, path)], key=lambda each: -each[0])[:_MOST_EXPENSIVE]

    def total(self) -> list[FieldError]:
        """Return errors if the total exceeds the schema limit, naming the most expensive rules."""
        if self._total <= SCHEMA_LIMIT:
            return []
        detail = "contributed to estimated rule cost total exceeding cost limit for entire OpenAPIv3 schema"
        found = [forbidden_field(path, detail) for _, path in self._expensive]
        what = "x-kubernetes-validations estimated rule cost total for entire OpenAPIv3 schema"
        return [*found, forbidden_field(self._path, _too_dear(what, self._total, SCHEMA_LIMIT))]


class LevelCost:
    """The cost checker for the rules of one schema node."""

    def __init__(self, costs: RuleCosts, estimator: Estimator, repeats: int) -> None:
        self._costs = costs
        self._estimator = estimator
        self._repeats = repeats

    def of_rule(self, expression: Expression, path: str, *, optional_old: bool) -> list[FieldError]:
        cost = self._estimator.estimate(expression.syntax_tree(), optional_old=optional_old).high
        return self._check("estimated rule cost", min(cost * self._repeats, LARGEST), path)

    def of_message(self, expression: Expression, path: str, *, optional_old: bool) -> list[FieldError]:
        """Check a messageExpression's cost. It counts only once, because it is evaluated only after a failure."""
        cost = self._estimator.estimate(expression.syntax_tree(), optional_old=optional_old).high
        return self._check("estimated messageExpression cost", cost, path)

    def _check(self, what: str, cost: int, path: str) -> list[FieldError]:
        self._costs.add(cost, path)
        return [forbidden_field(path, _too_dear(what, cost, RULE_LIMIT))] if cost > RULE_LIMIT else []


def _too_dear(what: str, cost: int, limit: int) -> str:
    factor = cost / limit
    text = "more than 100x" if factor > 100 else f"{factor:f}x" if factor < 1.5 else f"{factor:.1f}x"
    return f"{what} exceeds budget by factor of {text} {_HINT}"
