"""Charge for function calls in admission expressions, following upstream's strict cost model.

The CEL library only counts loop iterations, so the functions written in Python charge their own cost. Calls to the
library's string functions are preceded by a "toll", a function that only charges the cost: `text.trim()` runs as
`text.trim_toll().trim()`.

The costs come from k8s.io/apiserver `pkg/cel/library/cost.go` and `pkg/apis/cel/config.go`, and cel-go `ext/sets.go`.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator
from contextvars import ContextVar
from dataclasses import dataclass
from math import ceil
from typing import Any, Final

from argosy.cel.budget import Budget
from argosy.cel.environment import CelError
from argosy.cel.error_messages import TOO_MANY_STEPS
from argosy.cel.nul_strings import giving_whole

EXPRESSION_LIMIT: Final = 1_000_000
CONDITIONS_BUDGET: Final = 2_500_000
POLICY_BUDGET: Final = 10_000_000
TOLL: Final = "_toll"


@dataclass
class _Meter:
    limit: int
    spent: int = 0


_METER: Final = ContextVar[_Meter | None]("meter", default=None)


class Account:
    """Tracks the cost of expressions that share one budget."""

    def __init__(self, amount: int) -> None:
        self._budget = Budget(amount)
        self._dearest = 0
        """The highest cost so far among the expressions that use variables."""

    @contextlib.contextmanager
    def metering(self, variables: int = 0) -> Iterator[None]:
        """Meter one evaluation that uses `variables` variables, and charge it to the budget.

        Upstream evaluates each variable once, under a separate limit. Here variables are part of every expression
        that uses them, so only the most expensive of those expressions is charged.

        Raises CelError if the evaluation fails or exceeds its own limit, and BudgetExhausted if the budget runs out.
        """
        meter, failure = _Meter(EXPRESSION_LIMIT * (1 + variables)), None
        token = _METER.set(meter)
        try:
            yield
        except CelError as error:
            failure = CelError(str(error).replace(f"{TOLL}()", "()"))
        finally:
            _METER.reset(token)
        cost = min(meter.spent, meter.limit)
        if variables:
            cost, self._dearest = max(cost - self._dearest, 0), max(cost, self._dearest)
        self._budget.spend(cost)
        # Check the limit again here, because `||` and `exists` can swallow the error that a call raised.
        if meter.spent > meter.limit:
            raise CelError(TOO_MANY_STEPS)
        if failure is not None:
            raise failure


def charge(cost: int) -> None:
    """Charge `cost` to the evaluation being metered, if there is one. Call this before doing the work.

    Raises ValueError if the expression exceeds its cost limit.
    """
    meter = _METER.get()
    if meter is not None:
        meter.spent += cost
        if meter.spent > meter.limit:
            raise ValueError(TOO_MANY_STEPS)


def _once(text: Any, *_rest: Any) -> int:
    return ceil(len(text) / 10)


def _twice(text: str) -> int:
    return ceil(len(text) / 5)


def _traversal(value: Any) -> int:
    if isinstance(value, str | bytes):
        return len(value) // 10
    if isinstance(value, dict):
        return sum(_traversal(key) + _traversal(item) for key, item in value.items())
    return sum(map(_traversal, value)) if isinstance(value, list) else 1


def _search(text: str, pattern: str, *_rest: Any) -> int:
    return ceil((1 + len(text)) / 10) * ceil(len(pattern) / 4)


_COSTS: Final[dict[str, Callable[..., int]]] = {
    **dict.fromkeys(("isSorted", "sum", "min", "max"), _traversal),
    **dict.fromkeys(("find", "findAll"), _search),
    **dict.fromkeys(("url", "quantity", "isQuantity", "semver", "isSemver", "ip", "isIP", "cidr", "isCIDR"), _once),
    **dict.fromkeys(("sets.contains", "sets.intersects"), lambda left, right: 1 + len(left) * len(right)),
    "sets.equivalent": lambda left, right: 1 + 2 * len(left) * len(right),
    "ip.isCanonical": _twice,
}
TOLLS: Final[dict[str, Callable[[str], int]]] = {
    **dict.fromkeys(("lowerAscii", "upperAscii", "substring", "trim", "matches"), _once),
    **dict.fromkeys(("replace", "split"), _twice),
    **dict.fromkeys(("indexOf", "lastIndexOf"), _traversal),
}
"""The cost of each built-in string function. It depends only on the receiver string, not on the arguments."""


def metered(name: str, function: Callable[..., Any], plain: Callable[[Any], Any]) -> Callable[..., Any]:
    """Wrap a Kubernetes CEL function so that each call is charged. `plain` converts arguments to Python values."""
    cost = _COSTS.get(name)
    if cost is None:
        return function

    def paying(*arguments: Any) -> Any:
        if _METER.get() is not None:
            charge(cost(*map(plain, arguments)))
        return function(*arguments)

    return paying


def declarations(cel: Any) -> list[Any]:
    """Return the declarations of the `…_toll` functions, which charge for a string call, for `cel.NewEnv`."""

    def toll(name: str) -> Any:
        def paying(text: str) -> str:
            charge(TOLLS[name](text))
            return text

        # The result type is dyn because a function declared to return a string cannot return one with a NUL.
        overload = cel.Overload(name + TOLL, cel.Type.DYN, [cel.Type.STRING], True, giving_whole(paying))
        return cel.FunctionDecl(name + TOLL, [overload])

    return [toll(name) for name in TOLLS]
