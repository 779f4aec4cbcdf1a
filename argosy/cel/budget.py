"""What evaluations may cost, so that nobody's rules hold up a server.

Upstream counts the steps of each expression. Here every evaluation costs a constant and the number of values that it
is given; the library itself bounds the loops of one expression.
"""

from __future__ import annotations

from typing import Any, Final

BUDGET: Final = 1_000_000
"""Of one object's rules, or of one policy with one parameter."""
EVALUATION: Final = 20
PART: Final = 20_000
"""Of an expression that is evaluated in parts: each may take 10,000 steps of loops, some milliseconds."""
EXHAUSTED: Final = "validation failed due to running out of cost budget, no further validation rules will be run"


class BudgetExhausted(Exception):
    """The budget is spent."""

    def __init__(self) -> None:
        super().__init__(EXHAUSTED)


class Budget:
    def __init__(self, amount: int = BUDGET) -> None:
        self._left = amount

    def spend(self, cost: int) -> None:
        """Raises BudgetExhausted."""
        self._left -= cost
        if self._left < 0:
            raise BudgetExhausted


def size(value: Any) -> int:
    """How many values there are."""
    if isinstance(value, dict):
        return 1 + sum(size(item) for item in value.values())
    if isinstance(value, list):
        return 1 + sum(size(item) for item in value)
    return 1
