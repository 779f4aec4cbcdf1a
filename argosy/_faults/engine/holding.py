"""Puts a dependency at fault, and decides for how long. It acts on packets, so the dependency keeps its data.

A refusal lasts about as long as a failover. Any other fault lasts until each probe could have given up, and either
goes on for as long as a liveness probe fails. It ends early once a server has restarted, which decides the scenario.
"""

import asyncio
import functools
from collections import Counter
from collections.abc import Callable, Collection, Sequence
from typing import Any, Final

from argosy._diagnosis.traffic.timelines import name_workload
from argosy._faults.engine.application.groups import addresses_of, node_of
from argosy._faults.engine.application.observer import ProbeKey
from argosy._faults.engine.application.patience import MAX_BACKOFF_S
from argosy._faults.engine.bench import FAULT_EXPIRY_S, Bench, Handle
from argosy._faults.engine.evidence import Dependency, Evidence
from argosy._faults.engine.learnt import Lesson
from argosy._faults.engine.unready_pods import try_unready_pods
from argosy._kube.objects import conditions, meta
from argosy._kube.objects.types import JsonObject

LEAST_OUTAGE_S: Final = 6.0
REFUSAL_S: Final = 60.0
RESET_S: Final = 1.0
REFUSE: Final[JsonObject] = {"partition": {"refuse": True}}
SILENCE: Final[JsonObject] = {"partition": {}}
UNUSED: Final = "no request used it"
POLL_S: Final = 1.0
MARGIN_S: Final = 15.0
AFTER_EFFECT_S: Final = 4.0
"""How long the fault goes on after its first effect, so that the other pods and the requests show it too."""


class ProbeWatch:
    """Follows the results of some probes from the kubelets' counters. This is pure."""

    def __init__(self, workloads: dict[ProbeKey, str]) -> None:
        self._workloads = workloads
        self._counts: Counter[tuple[ProbeKey, bool]] | None = None
        self._has_passed: dict[ProbeKey, bool] = {}

    def add(self, counts: Counter[tuple[ProbeKey, bool]]) -> None:
        """Take a reading. The first one only sets the start."""
        gained = counts - self._counts if self._counts is not None else Counter()
        self._counts = counts
        for key in self._workloads:
            if gained[key, True] or gained[key, False]:
                self._has_passed[key] = not gained[key, False]

    @property
    def is_harmless(self) -> bool:
        """Whether each probe has succeeded in a replica since the first reading, and none is failing."""
        wanted = {(workload, *key[1:]) for key, workload in self._workloads.items()}
        passed = {(self._workloads[key], *key[1:]) for key in self._has_passed}
        return passed == wanted and all(self._has_passed.values())


def skip_unused(_bench: Bench, evidence: Evidence) -> str | None:
    """Be the precondition of a scenario that is pointless if no packet goes to its dependency."""
    return UNUSED if evidence.learnt.has(Lesson.UNUSED, evidence.subject) else None


def build_options(bench: Bench, namespace: str = "", peers: Sequence[str] = ()) -> dict[str, Any]:
    """Return the options of a pod fault. `peers` are workloads of the application's own namespace."""
    own = bench.settings.namespace
    options = {"namespace": namespace or own, "must_hit": False, "for_s": FAULT_EXPIRY_S + bench.settings.outage_s}
    return options | ({"peers": [f"{own}:{each}" for each in peers]} if peers else {})


def prepare_faults(bench: Bench, dependency: Dependency, effect: JsonObject) -> list[Callable[[], Handle]]:
    """Return the calls that apply an effect to the packets between a dependency and its users."""
    inject, users = bench.chaos.pod.inject, [each.workload for each in bench.list_groups(dependency.users)]
    groups = list(
        filter(None, (bench.observer.find_group(each, dependency.namespace) for each in dependency.workloads))
    )
    if groups and not any(meta.spec(each.pods[0]).get("hostNetwork") for each in groups):
        # The dependency's side knows its clients by their pods' addresses, whichever Service they used.
        options = build_options(bench, dependency.namespace, users)
        return [functools.partial(inject, effect, each.workload, **options) for each in groups]
    addresses = [ip for each in groups for pod in each.pods for ip in addresses_of(pod)] or dependency.addresses
    return [functools.partial(inject, effect, each, peers=addresses, **build_options(bench)) for each in users]


def choose_length_s(bench: Bench, evidence: Evidence, usual_s: float) -> float:
    """Return how long a fault lasts, and record if `--outage` has shortened it."""
    if 0 < bench.settings.outage_s < usual_s:
        evidence.usual_length_s = usual_s
    return bench.settings.outage_s or usual_s


async def hold_outage(
    bench: Bench,
    evidence: Evidence,
    faults: Sequence[Callable[[], Handle]],
    affected: Collection[str],
    least_s: float,
    resets: Sequence[Callable[[], Handle]] = (),
    then: Sequence[Callable[[], Handle]] = (),
) -> int | None:
    """Inject faults, heal them and wait for the recovery. Return how much they hit, or None if that is not known.

    `affected` are the workloads that must come through. Not even `--outage` makes it shorter than `least_s`.
    `resets` are injected briefly, to end open connections. The faults of `then` follow for `least_s`.
    """
    pods = bench.observer.list_pods(affected)
    evidence.hit = sorted(map(meta.name, pods))
    is_optional = evidence.dependency is not None and evidence.dependency.is_optional
    failing_s = [_measure_failing_s(probe) for _, probe in _list_probes(pods, ("liveness", "readiness")).values()]
    usual_s = REFUSAL_S if evidence.outage.fails_at_once else min(MAX_BACKOFF_S, max([least_s, *failing_s]))
    usual_s = least_s if evidence.outage.hits_some else usual_s
    await bench.read_facts(evidence)
    evidence.fault_s = bench.now()
    async with bench.inject(*faults) as handles:
        evidence.effective_s = begun_s = bench.now()
        if resets:
            async with bench.inject(*resets):
                await bench.sleep(RESET_S)
        kinds = ("liveness", "readiness") if is_optional else ("liveness",)
        await _await_probes(bench, evidence, pods, max(least_s, choose_length_s(bench, evidence, usual_s)), kinds)
        await bench.read_facts(evidence)
        if evidence.outage.hinders_calls and not evidence.outage.hits_some:  # A few successes could be luck then.
            await try_unready_pods(bench, evidence)
        evidence.healed_s = bench.now()
    if then:
        async with bench.inject(*then) as later:
            await bench.sleep(least_s, "while the fault lasts")
            evidence.healed_s, handles = bench.now(), handles + later
    evidence.text += f" for {evidence.healed_s - begun_s:.0f} s"
    evidence.has_recovered = await bench.recover(bench.now())
    await bench.read_facts(evidence)
    counts = [await asyncio.to_thread(getattr, each, "hits") for each in handles]
    return None if None in counts else sum(counts)


async def _await_probes(
    bench: Bench, evidence: Evidence, pods: Sequence[JsonObject], least_s: float, kinds: Collection[str]
) -> None:
    """Wait while a fault is in effect, until it is known what the pods' probes of these kinds make of it."""
    probes = _list_probes(pods, kinds)
    watch = ProbeWatch({key: name_workload(pod) for key, (pod, _) in probes.items()})
    begun_s, nodes = bench.now(), {node_of(pod) for pod, _ in probes.values()}
    longest_s = least_s + min(MAX_BACKOFF_S, max((_measure_reaction_s(*each) for each in probes.values()), default=0))

    def has_effect() -> bool:
        timelines = [each for each in bench.observer.timelines.build(begun_s) if each.name in evidence.hit]
        servers = [each for each in timelines if each.workload not in evidence.workers]
        has_exit = any(end.at_s >= evidence.fault_s for each in servers for end in each.exits)
        return has_exit or (
            "readiness" in kinds and not any(conditions.is_true(each.pod, "Ready") for each in timelines)
        )

    # A probe that passes at once proves little, because waiting requests take a while to use up a server's threads.
    await bench.wait(has_effect, least_s / 2, "while the fault lasts")
    while not has_effect():
        if (counts := await bench.observer.count_probes(nodes)) is not None:
            watch.add(counts)
        if bench.now() >= begun_s + (least_s if watch.is_harmless else longest_s):
            return
        await bench.wait(has_effect, POLL_S, "for the pods' probes")
    await bench.sleep(AFTER_EFFECT_S)


def _list_probes(pods: Sequence[JsonObject], kinds: Collection[str]) -> dict[ProbeKey, tuple[JsonObject, JsonObject]]:
    """Return the probes of these kinds, each after its pod."""
    return {
        ProbeKey(meta.name(pod), container["name"], kind): (pod, container[f"{kind}Probe"])
        for pod in pods
        for container in (*meta.spec(pod)["containers"], *(meta.spec(pod).get("initContainers") or ()))
        for kind in kinds
        if container.get(f"{kind}Probe")
    }


def _measure_failing_s(probe: JsonObject) -> float:
    """Return how long after a fault's start a probe that fails from then on may take to give up."""
    timeout_s = probe.get("timeoutSeconds") or 1
    attempt_s = max(probe.get("periodSeconds") or 10, timeout_s)
    # The requests need a moment to show what its result has done.
    return float(attempt_s * (probe.get("failureThreshold") or 3) + timeout_s + AFTER_EFFECT_S)


def _measure_reaction_s(pod: JsonObject, probe: JsonObject) -> float:
    """Return how long a failing probe may take to end its container."""
    grace_s = probe.get("terminationGracePeriodSeconds") or meta.spec(pod).get("terminationGracePeriodSeconds") or 0
    return float((probe.get("initialDelaySeconds") or 0) + _measure_failing_s(probe) + grace_s + MARGIN_S)
