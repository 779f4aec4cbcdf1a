"""`--expander`: which group grows when several could. Each expander keeps the options that it likes best, and hands
them to the next; chance decides among those that remain. Upstream: expander/.

One that cannot judge keeps them all and says why in an event: pods are not to wait for it.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Final

from argosy.control_plane.autoscaler.nodes.up.scale_up import Option
from argosy.host import Rng
from argosy.scheduling import resources

Expander = Callable[[Sequence[Option]], Awaitable[Sequence[Option]]]
"""Gives at least one of them."""


def waste(option: Option) -> float:
    """The shares of its nodes' cpu and memory that the pods would leave unused, added up."""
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
"""Of those expanders that ask nobody."""


def cheapest(costs: Sequence[tuple[Option, float]]) -> list[Option]:
    least = min(cost for _, cost in costs)
    return [option for option, cost in costs if cost - least < 1e-9]


async def choose(options: Sequence[Option], names: Sequence[str], asking: Mapping[str, Expander], rng: Rng) -> Option:
    """`asking`: the expanders that are not in `COSTS`."""
    for name in names:
        if len(options) == 1:
            break
        if name in COSTS:
            options = cheapest([(option, COSTS[name](option)) for option in options])
        else:
            options = await asking[name](options)
    return options[0] if len(options) == 1 else rng.choice(options)
