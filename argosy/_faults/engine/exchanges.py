"""Finds out which pods keep exchanging data with their dependencies, from what their nodes see.

That is the only sign of life of a worker, or of a server's background thread, that needs no knowledge of the program.
"""

from collections.abc import Callable, Collection, Sequence
from typing import Final, NamedTuple

from argosy._diagnosis.pod_facts import PodFacts
from argosy._diagnosis.traffic.scene import group, is_selected
from argosy._diagnosis.traffic.timelines import name_workload
from argosy._faults.engine.application.groups import addresses_of, list_statuses
from argosy._faults.engine.bench import Bench
from argosy._faults.engine.evidence import Dependency, Exchange
from argosy._kube.objects import meta
from argosy._kube.objects.times import parse_rfc3339
from argosy._kube.objects.types import JsonObject

MAX_PAUSE_S: Final = 6.0
"""A pod that pauses for longer counts as idle, because it might rightly pause for any time."""
STARTUP_S: Final = 5.0
"""What a container does so soon after its start, it may never do again."""
KEPT_S: Final = 1.0
"""A connection that is used this long after it was first seen is not just that of one request."""
JITTER_S: Final = 0.3
POLL_S: Final = 0.5


class Link(NamedTuple):
    """One pod, and one dependency of its workload."""

    workload: str
    dependency: str
    pod: str


class Use(NamedTuple):
    """One reading of what a pod has done with a dependency."""

    last_s: float
    """When it last connected or exchanged data, or 0."""
    held: dict[str, float]
    """When each open connection last exchanged data, by its ID."""


class Tally:
    """Adds up readings to the exchanges since a time. This is pure."""

    def __init__(self, since_s: float) -> None:
        self._since_s = since_s
        self._first_seen_s: dict[str, float] = {}
        self.kept: dict[Link, set[str]] = {}
        """The links that were used, each with the connections that were used well after they were first seen."""

    def add(self, link: Link, use: Use, now_s: float) -> None:
        """Take a reading."""
        ages = {
            key: at_s - self._first_seen_s.setdefault(f"{link.pod} {key}", now_s) for key, at_s in use.held.items()
        }
        if use.last_s > self._since_s + JITTER_S:
            self.kept.setdefault(link, set()).update(key for key, age_s in ages.items() if age_s >= KEPT_S)

    def summarize(self, wanted: Collection[Link] | None = None) -> list[Exchange]:
        """Return the exchanges, or those of some links."""
        links = sorted(each for each in self.kept if wanted is None or each in wanted)
        return [
            Exchange(*pair, tuple(each.pod for each in same), sum(len(self.kept[each]) for each in same))
            for pair, same in group(links, lambda each: (each.workload, each.dependency)).items()
        ]


async def find_exchanges(bench: Bench) -> list[Exchange] | None:
    """Return the exchanges that go on: one was seen lately, and then another. Raises Interrupted.

    None means that a node did not tell, so that a worker would wrongly count as idle.
    """
    # The pods that a repair or a rollout has just started would otherwise count as idle.
    await bench.sleep(min(STARTUP_S, _find_last_start_s(bench) + STARTUP_S - bench.now()))
    deadline_s = bench.now() + bench.settings.recovery_timeout_s
    while (first := await _read_uses(bench, tally := Tally(since_s := bench.now()))) is None:
        if bench.now() > deadline_s:
            return None
        await bench.sleep(POLL_S, "for the nodes to respond")
    uses: dict[Link, Use] | None = first
    recent = {link for link, use in first.items() if use.last_s > since_s - MAX_PAUSE_S}

    def is_known(link: Link) -> bool:
        held = uses[link].held if uses and link in uses else {}
        busy = {key for key, at_s in held.items() if since_s - MAX_PAUSE_S < at_s and key in first[link].held}
        return link in tally.kept and busy <= tally.kept[link]

    while not all(map(is_known, recent)) and bench.now() < since_s + KEPT_S + MAX_PAUSE_S:
        await bench.sleep(POLL_S, "for the pods to use their dependencies")
        uses = await _read_uses(bench, tally)
    return None if uses is None and not recent <= tally.kept.keys() else tally.summarize(recent)


async def await_exchanges(bench: Bench, is_enough: Callable[[Sequence[Exchange]], bool]) -> list[Exchange] | None:
    """Return the exchanges from now on, once they are enough or time is up. None means that a node did not tell."""
    tally = Tally(since_s := bench.now())
    while not is_enough(tally.summarize()):
        await bench.sleep(POLL_S, "for the pods to use their dependencies")
        uses = await _read_uses(bench, tally)
        if bench.now() >= since_s + bench.settings.recovery_timeout_s:
            return None if uses is None else tally.summarize()
    return tally.summarize()


def read_use(facts: PodFacts, addresses: Collection[str]) -> Use:
    """Return what a pod has done with these addresses."""
    held = {
        key: facts.now_s - idle_s
        for each in facts.open_connections
        if each.address in addresses
        for key, idle_s in each.idle_times.items()
    }
    made = [each.last_s for each in facts.connections if each.outcome == "connected" and each.address in addresses]
    return Use(max([0.0, *held.values(), *made]), held)


def list_addresses(bench: Bench, dependency: Dependency) -> set[str]:
    """Return the addresses at which a dependency was reached without faults, and those that it has now."""
    groups = (bench.observer.find_group(each, dependency.namespace) for each in dependency.workloads)
    pods = [pod for each in groups if each for pod in each.pods]
    # A Service that was created again has a new address, and a new version may call another one.
    services = (
        each
        for each in bench.observer.services.list(dependency.namespace)
        if meta.name(each) in dependency.services or any(is_selected(pod, each) for pod in pods)
    )
    return {
        *dependency.addresses,
        *(ip for pod in pods for ip in addresses_of(pod)),
        *(ip for each in services for ip in meta.spec(each).get("clusterIPs") or ()),
    }


async def _read_uses(bench: Bench, tally: Tally) -> dict[Link, Use] | None:
    """Add a reading of all links to the tally and return it, or return None if a node does not respond."""
    pods = _list_users(bench)
    facts = await bench.observer.read_facts(pods)
    if any(not each.now_s for each in facts.values()):
        return None
    uses = {}
    for dependency in bench.topology.dependencies:
        known = list_addresses(bench, dependency)
        for pod in (each for each in pods if name_workload(each) in dependency.users and meta.name(each) in facts):
            own = facts[meta.name(pod)]
            resolved = (ip for each in own.lookups if each.name == dependency.name for ip in each.addresses)
            link = Link(name_workload(pod), dependency.name, meta.name(pod))
            uses[link] = read_use(own, {*known, *resolved})
            tally.add(link, uses[link], own.now_s)
    return uses


def _list_users(bench: Bench) -> list[JsonObject]:
    return bench.observer.list_pods({user for each in bench.topology.dependencies for user in each.users})


def _find_last_start_s(bench: Bench) -> float:
    runs = [
        (each.get("state") or {}).get("running") or {} for pod in _list_users(bench) for each in list_statuses(pod)
    ]
    return max((parse_rfc3339(each["startedAt"]) for each in runs if each.get("startedAt")), default=0.0)
