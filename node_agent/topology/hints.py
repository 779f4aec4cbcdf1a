"""The topology manager, which decides on which NUMA nodes a container's resources go (KEP-693).

Each resource manager offers hints that say where it could satisfy a request. The policy merges them into one, or
rejects the pod.
"""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Final

from argosy.node_agent.topology.layout import Layout

Nodes = frozenset[int]
"""A set of NUMA nodes."""


class Refusal(Exception):
    """A pod's resources cannot be allocated."""

    def __init__(self, reason: str, message: str) -> None:
        super().__init__(message)
        self.reason = reason
        self.message = message


class Unexpected(Refusal):
    """Upstream's UnexpectedAdmissionError: any other failure to allocate for a pod that the scheduler thought would
    fit.
    """

    def __init__(self, cause: str) -> None:
        super().__init__("UnexpectedAdmissionError", f"Allocate failed due to {cause}, which is unexpected")
        self.cause = cause


@dataclass(frozen=True)
class Hint:
    nodes: Nodes | None
    """The NUMA nodes; None means any."""
    preferred: bool
    """Whether this uses no more nodes than an empty machine would need."""


ANYWHERE: Final = Hint(None, preferred=False)


def subsets(nodes: Iterable[int]) -> Iterator[Nodes]:
    """Yield all non-empty subsets of the nodes, smallest first."""
    listed = sorted(nodes)
    for size in range(1, len(listed) + 1):
        yield from map(frozenset, itertools.combinations(listed, size))


def hints_for(
    nodes: Iterable[int], could_hold: Callable[[Nodes], bool], holds: Callable[[Nodes], bool]
) -> list[Hint]:
    """Return a topology hint for each subset of the NUMA `nodes` in which the request fits now.
    A hint is preferred if it has as few nodes as the request would need on an empty machine (`could_hold`).
    """
    sets = list(subsets(nodes))
    least = next((len(each) for each in sets if could_hold(each)), len(sets[-1]) if sets else 0)
    return [Hint(each, len(each) == least) for each in sets if holds(each)]


def width(nodes: Nodes) -> tuple[int, int]:
    """Return a sort key that prefers fewer nodes, then lower node numbers."""
    return len(nodes), sum(1 << node for node in nodes)


@dataclass(frozen=True)
class TopologyPolicy:
    """A topology manager policy: `best-effort`, `restricted` or `single-numa-node`."""

    name: str
    layout: Layout
    prefers_closest: bool = False

    def decide(self, offers: Sequence[Sequence[Hint]]) -> Hint:
        """Merge each resource's hints into the best one. Raises Refusal if the policy cannot be satisfied."""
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
        # Merge one resource at a time and deduplicate: the full product of three on 8 nodes has 16 million entries.
        merged = {Hint(None, preferred=True)}
        for offer in offers:
            merged = {_both(left, right) for left in merged for right in offer}
        whole = frozenset(self.layout.numa)
        found = [(whole if hint.nodes is None else hint.nodes, hint.preferred) for hint in merged]
        needed = max((min((len(hint.nodes or ()) for hint in offer), default=0) for offer in offers), default=0)

        def rank(candidate: tuple[Nodes, bool]) -> tuple[float, ...]:
            """Rank preferred hints first. Of the rest, prefer the widest resource's node count, then fewer, then
            more.
            """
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
