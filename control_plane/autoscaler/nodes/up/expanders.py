"""Implement `--expander`, which chooses the group to scale up when several could be. Upstream: expander/.

Each expander keeps its best options and passes them to the next, and remaining ties are broken at random. An expander
that cannot rank the options keeps them all and emits an event, so that pods do not wait on it.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Final

from argosy.control_plane.autoscaler.nodes.up.scale_up import Option
from argosy.host import Rng
from argosy.scheduling import resources

Expander = Callable[[Sequence[Option]], Awaitable[Sequence[Option]]]
"""Narrows down the options, always keeping at least one."""


def waste(option: Option) -> float:
    """Return the sum of the fractions of CPU and memory that the pods would leave unused on the new nodes."""
    room, total = resources.allocatable(option.template), 0.0
    for name in (resources.CPU, resources.MEMORY):
        there = room.get(name, 0) * option.nodes
        asked = sum(info.requests.get(name, 0) for info in option.pods)
        total += (there - asked) / there if there else 0.0
    return total


COSTS: Final[dict[str, Callable[[Option], float]]] = {
    "random": lambda _: 0,
    "most-pods": lambda option: -len(option.pods),
    "least-nodes": lambda option: option.nodes,
    "least-waste": waste,
}
"""The cost functions of the expanders that need no I/O."""


def cheapest(costs: Sequence[tuple[Option, float]]) -> list[Option]:
    least = min(cost for _, cost in costs)
    return [option for option, cost in costs if cost - least < 1e-9]


async def choose(options: Sequence[Option], names: Sequence[str], asking: Mapping[str, Expander], rng: Rng) -> Option:
    """Apply the named expanders in order and pick one option. `asking` has the expanders that are not in `COSTS`."""
    for name in names:
        if len(options) == 1:
            break
        if name in COSTS:
            options = cheapest([(option, COSTS[name](option)) for option in options])
        else:
            options = await asking[name](options)
    return options[0] if len(options) == 1 else rng.choice(options)
