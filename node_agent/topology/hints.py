"""The topology manager's decision: on which NUMA nodes a container's resources are to be (KEP-693).

Each manager says where it could serve a request, as hints. The policy merges them into one, or refuses the pod.
"""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Final

from argosy.node_agent.topology.layout import Layout

Nodes = frozenset[int]
"""NUMA nodes."""


class Refusal(Exception):
    """A pod cannot have what it asks for."""

    def __init__(self, reason: str, message: str) -> None:
        super().__init__(message)
        self.reason = reason
        self.message = message


class Unexpected(Refusal):
    """Upstream's word for every refusal that has no reason of its own: the scheduler had thought that it fits."""

    def __init__(self, cause: str) -> None:
        super().__init__("UnexpectedAdmissionError", f"Allocate failed due to {cause}, which is unexpected")
        self.cause = cause


@dataclass(frozen=True)
class Hint:
    nodes: Nodes | None
    """None: anywhere."""
    preferred: bool
    """Not even an empty machine could do with fewer nodes."""


ANYWHERE: Final = Hint(None, preferred=False)


def subsets(nodes: Iterable[int]) -> Iterator[Nodes]:
    """Smallest first."""
    listed = sorted(nodes)
    for size in range(1, len(listed) + 1):
        yield from map(frozenset, itertools.combinations(listed, size))


def hints_for(
    nodes: Iterable[int], could_hold: Callable[[Nodes], bool], holds: Callable[[Nodes], bool]
) -> list[Hint]:
    """One for each set of `nodes` that `holds` a request now; `could_hold` says the same of an empty machine."""
    sets = list(subsets(nodes))
    least = next((len(each) for each in sets if could_hold(each)), len(sets[-1]) if sets else 0)
    return [Hint(each, len(each) == least) for each in sets if holds(each)]


def width(nodes: Nodes) -> tuple[int, int]:
    """Fewer nodes are narrower, and of as many those with lower numbers."""
    return len(nodes), sum(1 << node for node in nodes)


@dataclass(frozen=True)
class TopologyPolicy:
    """`best-effort`, `restricted` or `single-numa-node`."""

    name: str
    layout: Layout
    prefers_closest: bool = False

    def decide(self, offers: Sequence[Sequence[Hint]]) -> Hint:
        """`offers` has the hints of each resource that cares where it is. Raises Refusal."""
        offers = [offer or [ANYWHERE] for offer in offers]
        if self.name == "single-numa-node":
            offers = [[hint for hint in offer if hint.preferred and len(hint.nodes or ()) == 1] for offer in offers]
        best = self._best(offers)
        if not best.preferred and self.name != "best-effort":
            raise Refusal("TopologyAffinityError", "Resources cannot be allocated with Topology locality")
        if self.name == "single-numa-node" and best.nodes == frozenset(self.layout.numa):
            return Hint(None, preferred=True)
        return best

    def _best(self, offers: Sequence[Sequence[Hint]]) -> Hint:
        # Merged one resource at a time, without doubles: all combinations of three on 8 nodes would be 16 million.
        merged = {Hint(None, preferred=True)}
        for offer in offers:
            merged = {_both(left, right) for left in merged for right in offer}
        whole = frozenset(self.layout.numa)
        found = [(whole if hint.nodes is None else hint.nodes, hint.preferred) for hint in merged]
        needed = max((min((len(hint.nodes or ()) for hint in offer), default=0) for offer in offers), default=0)

        def rank(candidate: tuple[Nodes, bool]) -> tuple[float, ...]:
            """Without a preferred one: as many nodes as the widest resource needs, else fewer, else more."""
            nodes, preferred = candidate
            miss = (0, 0) if preferred else (len(nodes) > needed, abs(len(nodes) - needed))
            return (not preferred, *miss, len(nodes), self._distance(nodes), *width(nodes))

        return Hint(*min((each for each in found if each[0]), key=rank, default=(whole, False)))

    def _distance(self, nodes: Nodes) -> float:
        if not self.prefers_closest or self.name == "single-numa-node":
            return 0.0
        return (
            sum(self.layout.numa[one].distances.get(other, 0) for one in nodes for other in nodes) / len(nodes) ** 2
        )


def _both(left: Hint, right: Hint) -> Hint:
    preferred = left.preferred and right.preferred
    if left.nodes is None or right.nodes is None:
        return Hint(right.nodes if left.nodes is None else left.nodes, preferred)
    return Hint(left.nodes & right.nodes, preferred and left.nodes == right.nodes)
