"""Why something is not served, as the conditions of the Gateway API say it. Pure."""

from __future__ import annotations

from typing import Final, NamedTuple

UNSUPPORTED: Final = "UnsupportedValue"


class Problem(NamedTuple):
    reason: str
    message: str


class ProblemError(Exception):
    """Whoever catches it knows in which condition it is told."""

    def __init__(self, reason: str, message: str) -> None:
        super().__init__(message)
        self.problem = Problem(reason, message)
