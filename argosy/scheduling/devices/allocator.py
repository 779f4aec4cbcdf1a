"""Searches for devices that satisfy all of a pod's ResourceClaims on one node.

Requests are satisfied in order, each with the first suitable devices, and the search backtracks at a dead end. This
is upstream's order (k8s.io/dynamic-resource-allocation `structured`), so both find the same devices. Unlike upstream,
it tries only one of several devices that are interchangeable for these claims.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Hashable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from argosy.objects import meta
from argosy.objects.types import JsonObject
from argosy.scheduling.devices import capacity, requests
from argosy.scheduling.devices.claims import MAX_DEVICES
from argosy.scheduling.devices.pools import Counters, Device, DeviceId, Pool, PoolId
from argosy.scheduling.devices.requests import AllocationError, Candidate, Cluster, Option

MAX_STEPS: Final = 200_000
"""The maximum number of devices that the search tries on one node. That many attempts take about a second."""


class TooManySteps(Exception):
    """The search for devices was abandoned because it reached its step limit."""


class Pick(NamedTuple):
    option: Option
    candidate: Candidate


@dataclass
class _Constraint:
    attribute: str
    is_distinct: bool
    requests: Sequence[str]
    values: list[object] = field(default_factory=list)
    """The attribute's values for the devices chosen so far."""

    def allows(self, device: Device) -> bool:
        value = device.attribute(self.attribute)
        if value is None or not self.values:
            return value is not None
        return value not in self.values if self.is_distinct else value == self.values[0]


@dataclass
class _Demand:
    """A request or subrequest with its candidate devices. `claim` is the index of its claim."""

    claim: int
    option: Option
    candidates: list[Candidate]
    count: int
    constraints: list[_Constraint]


def allocate(
    claims: Sequence[JsonObject], pools: Sequence[Pool], cluster: Cluster, max_steps: int = MAX_STEPS
) -> list[list[Pick]] | None:
    """Return the chosen devices for each claim, or None if the pools cannot satisfy all claims.

    Raises AllocationError if a claim cannot be evaluated, and TooManySteps if the search exceeds `max_steps`.
    """
    return _Search(claims, pools, cluster, max_steps).run()


def _demands(number: int, claim: JsonObject, pools: Sequence[Pool], cluster: Cluster) -> list[list[_Demand]]:
    """Return a demand for each option of each of the claim's requests.

    Raises AllocationError if the claim needs too many devices, or a request for all devices cannot be evaluated.
    """
    constraints = [
        _Constraint(
            item.get("matchAttribute") or item["distinctAttribute"],
            not item.get("matchAttribute"),
            item.get("requests") or (),
        )
        for item in requests.wishes(claim).get("constraints") or ()
    ]

    def demand(option: Option) -> _Demand:
        found = list(requests.candidates(claim, option, pools, cluster))
        if option.wants_all:
            found = _all_of(found, pools, f"claim {meta.key(claim)}, request {option.name}")
            count = len(found)
        else:
            found = [each for each in found if not each.obstacle or (each.error and each.obstacle != requests.IN_USE)]
            count = option.spec.get("count") or 1
        return _Demand(number, option, found, count, [item for item in constraints if option.is_named(item.requests)])

    demands = [[demand(option) for option in options] for options in requests.requests_of(claim)]
    least = sum(min(each.count for each in options) for options in demands)
    if least > MAX_DEVICES:
        detail = f"number of requested devices {least} exceeds the claim limit of {MAX_DEVICES}"
        raise AllocationError(f"claim {meta.key(claim)}: {detail}")
    return demands


def _all_of(found: Sequence[Candidate], pools: Sequence[Pool], who: str) -> list[Candidate]:
    """Return the devices that `allocationMode: All` covers, including those that are in use.

    Raises AllocationError if a pool is incomplete or invalid, or if a selector failed to evaluate.
    """
    for pool in pools:
        if pool.state:
            name = "/".join(pool.id)
            raise AllocationError(f"{who}: asks for all devices, but resource pool {name} is currently {pool.state}")
    for each in found:
        if each.error:
            raise AllocationError(each.error)
    return [each for each in found if each.obstacle not in (requests.NOT_SELECTED, requests.TOO_SMALL)]


class _Search:
    """A backtracking search. Each generator takes its devices before it yields and releases them when resumed."""

    def __init__(self, claims: Sequence[JsonObject], pools: Sequence[Pool], cluster: Cluster, max_steps: int) -> None:
        self._claims = claims
        self._usage = cluster.usage
        self._steps_left = max_steps
        self._requests = [each for at, claim in enumerate(claims) for each in _demands(at, claim, pools, cluster)]
        self._picks: list[list[Pick]] = [[] for _ in claims]
        self._holders: dict[DeviceId, list[int]] = {}
        """For each device, the indexes of the claims that hold it in this search."""
        self._consumed: dict[DeviceId, Counter[str]] = {}
        self._counters: dict[PoolId, Counters] = {}
        self._likeness: dict[DeviceId, Hashable] = {}

    def run(self) -> list[list[Pick]] | None:
        """Run the search. It uses an explicit stack, because a pod's requests can exceed Python's recursion limit."""
        if any(all(_is_hopeless(each) for each in options) for options in self._requests) and not self._has_errors():
            return None
        served: list[Iterator[bool]] = []
        while len(served) < len(self._requests):
            served.append(self._serve(self._requests[len(served)]))
            while not next(served[-1], False):
                served.pop()
                if not served:
                    return None
        return self._picks

    def _has_errors(self) -> bool:
        return any(each.error for options in self._requests for demand in options for each in demand.candidates)

    def _serve(self, options: Sequence[_Demand]) -> Iterator[bool]:
        for demand in options:
            if demand.count and len(self._picks[demand.claim]) + demand.count <= MAX_DEVICES:
                yield from self._every(demand, 0) if demand.option.wants_all else self._some(demand, 0, demand.count)

    def _every(self, demand: _Demand, at: int) -> Iterator[bool]:
        if at == demand.count:
            yield True
            return
        candidate = demand.candidates[at]
        if not self._is_free(demand, candidate):
            return
        if not all(constraint.allows(candidate.device) for constraint in demand.constraints):
            who = f"claim {meta.key(self._claims[demand.claim])}, request {demand.option.name}"
            why = "a claim constraint would not be satisfied"
            raise AllocationError(f"{who}: cannot add device {candidate.device} because {why}")
        self._take(demand, candidate)
        yield from self._every(demand, at + 1)
        self._give_back(demand, candidate)

    def _some(self, demand: _Demand, start: int, needed: int) -> Iterator[bool]:
        if not needed:
            yield True
            return
        failed: set[Hashable] = set()
        for at in range(start, len(demand.candidates)):
            candidate = demand.candidates[at]
            device = candidate.device
            if candidate.error and not self._is_held(demand, device):
                raise AllocationError(candidate.error)
            if not self._is_free(demand, candidate) or not all(item.allows(device) for item in demand.constraints):
                continue
            is_plain = not device.is_shareable and device.id not in self._holders
            if failed and is_plain and self._like(device) in failed:
                continue
            self._take(demand, candidate)
            yield from self._some(demand, at + 1, needed - 1)
            self._give_back(demand, candidate)
            if is_plain:
                failed.add(self._like(device))

    def _like(self, device: Device) -> Hashable:
        """Return a key that is equal for devices that are interchangeable in any solution."""
        if not self._likeness:
            traits: dict[Device, list[Hashable]] = {}
            for at, demand in enumerate(demand for options in self._requests for demand in options):
                for each in demand.candidates:
                    values = tuple(each.device.attribute(item.attribute) for item in demand.constraints)
                    traits.setdefault(each.device, []).append((at, values, each.obstacle, each.error))
            for other, listed in traits.items():
                drawn = other.consumes and (other.id[:2], self._usage.is_used(other.id), *other.consumes.items())
                self._likeness[other.id] = (drawn or (), *listed)
        return self._likeness[device.id]

    def _is_held(self, demand: _Demand, device: Device) -> bool:
        """Return whether this search already took an exclusive device. For admin access, only its claim counts."""
        holders = self._holders.get(device.id, ())
        return bool(holders) and not device.is_shareable and (not demand.option.is_admin or demand.claim in holders)

    def _is_free(self, demand: _Demand, candidate: Candidate) -> bool:
        """Return whether the demand can take the candidate now. Raises TooManySteps if the step limit is exceeded."""
        self._steps_left -= 1
        if self._steps_left < 0:
            raise TooManySteps
        device = candidate.device
        if candidate.obstacle or self._is_held(demand, device):
            return False
        if device.is_shareable and device.id in self._holders:
            taken = self._usage.consumed(device.id), self._consumed[device.id]
            return capacity.has_room(device, candidate.share, *taken)
        if not self._draws(device):
            return True
        left = self._counters_left(candidate.pool)
        return all(amount <= left[key] for key, amount in device.consumes.items())

    def _draws(self, device: Device) -> bool:
        """Return whether taking the device consumes shared counters, which only its first holder does."""
        return bool(device.consumes) and device.id not in self._holders and not self._usage.is_used(device.id)

    def _counters_left(self, pool: Pool) -> Counters:
        if pool.id not in self._counters:
            self._counters[pool.id] = self._usage.counters_left(pool)
        return self._counters[pool.id]

    def _take(self, demand: _Demand, candidate: Candidate) -> None:
        device = candidate.device
        self._count(candidate, 1)
        self._holders.setdefault(device.id, []).append(demand.claim)
        for constraint in demand.constraints:
            constraint.values.append(device.attribute(constraint.attribute))
        self._picks[demand.claim].append(Pick(demand.option, candidate))

    def _give_back(self, demand: _Demand, candidate: Candidate) -> None:
        self._picks[demand.claim].pop()
        for constraint in demand.constraints:
            constraint.values.pop()
        holders = self._holders[candidate.device.id]
        holders.pop()
        if not holders:
            del self._holders[candidate.device.id]
        self._count(candidate, -1)

    def _count(self, candidate: Candidate, by: int) -> None:
        device = candidate.device
        if self._draws(device):
            left = self._counters_left(candidate.pool)
            for key, amount in device.consumes.items():
                left[key] -= by * amount
        if device.is_shareable:
            consumed = self._consumed.setdefault(device.id, Counter())
            for name, share in candidate.share.items():
                consumed[name] += by * share.nano


def _is_hopeless(demand: _Demand) -> bool:
    return not demand.option.wants_all and len(demand.candidates) < demand.count
