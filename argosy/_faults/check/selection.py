"""Narrows the plan of a check to what `--skip` leaves, and to the share of one `--shard`. This is pure."""

from collections.abc import Sequence
from typing import Final

from argosy._faults.check.logbook import Obstacle, Reason
from argosy._faults.check.options import Skip
from argosy._faults.check.planning import Planned, has_subject, list_prerequisites
from argosy._faults.engine.application.topology import Topology
from argosy._faults.engine.evidence import Category

OUTAGE_COST: Final = 3
"""An outage has to outlast probes and timeouts, so it takes about as long as this many other scenarios."""
CHANGE_COST: Final = 6
"""The change from the released version needs a cluster of its own, and has a rollback."""


def find_skip(topology: Topology, skips: Sequence[Skip], planned: Planned) -> Obstacle | None:
    """Return what to report in place of a scenario, if the user has left it out."""
    for skip in skips:
        name, _, subject = skip.scenario.partition(":")
        if name == (planned.kind if planned.follows else planned.name) and has_subject(topology, planned, subject):
            return Obstacle(Reason.SKIPPED, f"it was skipped: {skip.reason.rstrip('.')}")
    return find_skip(topology, skips, planned.follows) if planned.follows else None


def list_foundations(planned: Planned, plan: Sequence[Planned]) -> set[Planned]:
    """Return all scenarios that must run before one, so that it has the outcome that it has in the whole plan."""
    found = {planned}
    for at in reversed(range(len(plan))):
        if plan[at] in found:
            earlier = plan[:at]
            found.update(list_prerequisites(plan[at], earlier))
            found.update(each for each in earlier if each.scenario.makes_version or each == plan[at].follows)
    return found - {planned}


def share_out(plan: Sequence[Planned], count: int, *, has_change: bool = False) -> list[set[Planned]]:
    """Return the scenarios of each shard. One that others build on is in each shard that has any of those.

    With `has_change`, the first shard gets fewer, because it also tests the change from the released version.
    """
    shares, costs = [set[Planned]() for _ in range(count)], [CHANGE_COST * has_change, *[0] * (count - 1)]
    # Later scenarios bring along those that they build on, which then need no place of their own.
    for planned in reversed(plan):
        if not any(planned in each for each in shares):
            needed = {planned, *list_foundations(planned, plan)}
            added = [sum(map(_estimate_cost, needed - each)) for each in shares]
            # What is added counts twice, so that a small gain is no reason to run a scenario in two shards.
            _, best = min((costs[at] + 2 * added[at], at) for at in range(count))
            shares[best] |= needed
            costs[best] += added[best]
    return shares


def _estimate_cost(planned: Planned) -> int:
    return OUTAGE_COST if planned.category is Category.OUTAGE else 1
