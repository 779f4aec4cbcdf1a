"""What the triggers `postgresql` and `mysql` share: a query that gives one number."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field

from argosy.control_plane.autoscaler.event_driven.triggers.parameters import decimal_of
from argosy.control_plane.autoscaler.event_driven.triggers.tls import Tls
from argosy.control_plane.autoscaler.event_driven.triggers.trigger import Goal, Reading, TriggerFailure


@dataclass(frozen=True)
class DatabaseTrigger:
    host: str
    port: int
    user: str
    password: str = field(repr=False)
    database: str
    tls: Tls | None
    needs_tls: bool
    """Else it is used where the server has it."""
    query: str
    goal: Goal

    def readings(self, row: Sequence[object] | None) -> list[Reading]:
        """Of the query's first row. Raises TriggerFailure, which never shows what a database holds."""
        if row is None:
            raise TriggerFailure("the query gives no row")
        if len(row) != 1:
            raise TriggerFailure(f"the query gives {len(row)} columns, not one")
        if row[0] is None:
            raise TriggerFailure("the query gives NULL: COALESCE(…, 0) makes a number of it")
        value = decimal_of(str(row[0]))
        if value is None:
            raise TriggerFailure("the query gives no number")
        return [self.goal.reading(value)]
