"""Freezes a dependency for a few seconds under heavy load, so that work queues up in front of it.

An application with room to spare works that off. One that retries can stay down for good, because the dependency then
serves only calls whose clients have given up. Dropped packets leave no such queue.
"""

import asyncio
import contextlib
import functools
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass
from statistics import median
from typing import Final, NamedTuple

from argosy._diagnosis.traffic.scene import shorten
from argosy._faults.engine.account import outages, scope
from argosy._faults.engine.account.allowances import Allowance, Rule
from argosy._faults.engine.account.harms import BEYOND_LOAD, Kind
from argosy._faults.engine.application.topology import Topology
from argosy._faults.engine.bench import Bench
from argosy._faults.engine.calls import LATEST_S, compare_calls
from argosy._faults.engine.capacity import Capacity, find_capacity
from argosy._faults.engine.causes.events import explain_burst
from argosy._faults.engine.causes.explain import build_scene
from argosy._faults.engine.disturbance import Disturbance, Scenario, Subject
from argosy._faults.engine.evidence import Category, Cause, Dependency, Evidence, Failure, Outage, Request, Symptom
from argosy._faults.engine.holding import build_options, skip_unused
from argosy._faults.engine.judges.calls import explain_storm
from argosy._faults.engine.judges.judgement import Judgement, blame_load
from argosy._faults.engine.traffic.sending import Burst
from argosy._kube.objects import meta

SHARE: Final = 0.6
MAX_STEADY_SHARE: Final = 0.8
WINDOW_S: Final = 3.0
FREEZE_S: Final = 6.0
MIN_SUCCESSES: Final = 0.95
MIN_RETURN: Final = 0.85
"""The share of the earlier rate that counts as the same, because a window has few requests."""
SLOWER_S: Final = 0.25


@dataclass(frozen=True)
class OverloadFacts:
    """How hard the application was driven."""

    capacity: Capacity
    is_unsteady: bool = False
    """Whether it did not serve the held rate even before the freeze."""


class _Service(NamedTuple):
    """How well the requests that ended in some time were served."""

    rate: float
    share: float
    latency_s: float


def _is_on_path(topology: Topology, dependency: Dependency) -> bool:
    served = {workload for each in topology.serving.values() for workload in each}
    return bool(dependency.workload) and not served.isdisjoint(topology.list_affected(dependency))


def _list_reads(bench: Bench, evidence: Evidence) -> list[str]:
    dependency = evidence.dependency
    assert dependency is not None
    affected = bench.topology.list_affected(dependency)
    reads = (each for each in bench.traffic.reads if not affected.isdisjoint(bench.topology.serving.get(each, ())))
    # No request needs a cache, but its loss sends the whole load to what is behind it.
    return [each for each in reads if dependency.is_optional or evidence.learnt.may_need(each, dependency.name)]


def _find_obstacle(bench: Bench, evidence: Evidence) -> str | None:
    if not _list_reads(bench, evidence):
        return "no request that needs it is safe to repeat; pass a GET"
    return skip_unused(bench, evidence)


async def _run_scenario(bench: Bench, evidence: Evidence) -> None:
    dependency, topology = evidence.dependency, bench.topology
    assert dependency is not None
    names = _list_reads(bench, evidence)
    path = sorted({*topology.list_affected(dependency), *dependency.workloads} - set(topology.workers))
    # The load reaches all that these requests use, and that may be shared with any other. A Job ends anyway.
    watched = [each for each in {*topology.targets, *topology.clients} if not each.startswith("job/")]
    evidence.hit = sorted(map(meta.name, bench.observer.list_pods(watched)))
    await bench.read_facts(evidence)
    evidence.fault_s = bench.now()
    async with contextlib.AsyncExitStack() as stack:
        stack.enter_context(bench.usage.mark_fault(bench.now))  # Pools and heaps grow under load, which is no leak.
        capacity = await find_capacity(bench, stack, names, path, dependency.workloads)
        evidence.own, evidence.healed_s = OverloadFacts(capacity), bench.now()
        steady = len(names) * bench.traffic.rate_of_each
        if not capacity.is_level:
            evidence.gap = f"it serves over {capacity.rate:.0f} requests a second, and could not be slowed down"
        elif steady > MAX_STEADY_SHARE * capacity.rate:
            evidence.gap = f"it serves only {capacity.rate:.0f} requests a second, which leaves no room; lower --rate"
        else:
            await _freeze_under_load(bench, evidence, stack, names, max(0.0, SHARE * capacity.rate - steady))
            evidence.text = _describe_load(capacity, max(steady, SHARE * capacity.rate))
        if not evidence.has_recovered:  # A storm may end with the load, so that lasts until all has been seen.
            bench.lingering.push_async_callback(_empty_queues, bench, dependency)
            await bench.lingering.enter_async_context(stack.pop_all())
            return
    evidence.has_recovered = await bench.recover(bench.now())


async def _freeze_under_load(
    bench: Bench, evidence: Evidence, stack: contextlib.AsyncExitStack, names: Collection[str], rate: float
) -> None:
    dependency, timeout_s = evidence.dependency, bench.settings.timeout_s
    assert dependency is not None
    load: Burst | None = None
    if rate >= 1:
        load = await asyncio.to_thread(bench.traffic.start_load, names, rate)
        stack.push_async_callback(asyncio.to_thread, load.heal)

    def measure() -> _Service:
        steady = (each for each in bench.traffic.list_since(bench.now() - WINDOW_S - timeout_s) if each.name in names)
        return _measure_service([*steady, *(load.list_completed() if load else ())], bench.now() - WINDOW_S)

    await bench.sleep(WINDOW_S + 1.0, "while the rate is held")
    earlier, frozen_s = measure(), bench.now()
    evidence.healed_s = frozen_s
    if earlier.share < MIN_SUCCESSES:
        evidence.own = OverloadFacts(evidence.read_own(OverloadFacts).capacity, is_unsteady=True)
        return

    def has_returned(most_s: float) -> bool:
        now = measure()
        return now.share >= MIN_SUCCESSES and now.rate >= MIN_RETURN * earlier.rate and now.latency_s <= most_s

    is_as_before = functools.partial(has_returned, 3 * earlier.latency_s + SLOWER_S)
    options = build_options(bench, dependency.namespace)
    async with bench.inject(
        *(functools.partial(bench.chaos.pod.pause, each, **options) for each in dependency.workloads)
    ):
        evidence.effective_s = bench.now()
        await bench.sleep(FREEZE_S, "while it is frozen")
        if is_as_before() and not dependency.is_optional:
            evidence.gap = "the requests that are safe to repeat did not wait for it; pass a GET that needs it"
        await bench.read_facts(evidence)
    evidence.healed_s = bench.now()

    await bench.sleep(WINDOW_S, "for the successes to return")
    # While requests still wait in a queue, that may yet grow until they fail. If it never does, they are only slow.
    patience_s = bench.settings.recovery_timeout_s
    evidence.has_recovered = await bench.wait(
        is_as_before, patience_s, "for the successes to return"
    ) or has_returned(timeout_s)
    after = None if evidence.has_recovered else (max(evidence.healed_s, bench.now() - LATEST_S), bench.now())
    await bench.wait_for_responses(bench.now())  # Requests that still wait have made calls too.
    spans = (frozen_s - WINDOW_S, frozen_s), (frozen_s, evidence.healed_s), after
    evidence.calls = list(compare_calls(bench, dependency, *spans, extra_rate=rate if load else 0.0))


async def _empty_queues(bench: Bench, dependency: Dependency) -> None:
    """Replace a backend's pods, because new pods of its callers would keep the storm going in later scenarios."""
    if bench.settings.is_temporary and dependency.speaks_http and not bench.stop.is_set():
        groups = (each for each in bench.list_groups(dependency.workloads) if not each.describe_own_data())
        await bench.delete([pod for each in groups if not each.has_pvc for pod in each.pods], grace_s=1)


def _measure_service(requests: Sequence[Request], since_s: float) -> _Service:
    ended = [each for each in requests if each.ended_s >= since_s]
    served = [each.latency_s for each in ended if not each.has_failed]
    return _Service(len(served) / WINDOW_S, len(served) / max(1, len(ended)), median(served or [0.0]))


def _describe_load(capacity: Capacity, rate: float) -> str:
    text = (
        f"froze it for {FREEZE_S:g} s at {rate:.0f} of the {capacity.rate:.0f} requests a second that can be served"
    )
    limits = " and ".join(f"{shorten(name)} to {milli}m" for name, milli in capacity.limits.items())
    return f"{text} after limiting the CPU of {limits}" if limits else text


def _allow(evidence: Evidence) -> Iterator[Allowance]:
    """Let requests fail, but nothing be killed, except for a frozen container whose liveness probe gives up."""
    yield from outages.allow_errors(evidence, Rule.BURST)
    yield from outages.allow_unreadiness(evidence, Rule.BURST)
    yield from outages.allow_workers_to_exit(evidence)
    frozen = scope.list_pods(evidence, evidence.dependency.workloads if evidence.dependency else ())
    span = evidence.effective_s or evidence.healed_s, evidence.healed_s + WINDOW_S
    yield Allowance(Rule.LOST_POD, {Kind.EXIT}, *span, frozen, covers=lambda each: each.is_probe_kill)
    # Multiplied calls are counted, so a busy machine does not explain them.
    if (evidence.is_overloaded or not evidence.read_own(OverloadFacts).capacity.is_own) and not explain_storm(
        evidence
    ):
        yield Allowance(Rule.BUSY_MACHINE, set(Kind) - BEYOND_LOAD)


def _judge_load(evidence: Evidence) -> Judgement[Failure]:
    """Require that the application was the bottleneck, and bore the load until the freeze."""
    facts = evidence.read_own(OverloadFacts)
    if evidence.gap and evidence.is_overloaded and evidence.effective_s is None:
        return blame_load(evidence.gap)
    if facts.is_unsteady:
        return blame_load(f"requests failed at {SHARE:.0%} of the rate that had just been served")
    if facts.capacity.is_level and not facts.capacity.is_own:
        return blame_load(
            f"with {facts.capacity.cpu_use:.0%} of its CPU time in use, it may have been the bottleneck"
        )
    return Judgement(covered=["successes returned to their earlier rate"] if evidence.has_recovered else [])


def _explain(evidence: Evidence, failure: Failure, usual: list[Cause]) -> list[Cause]:
    if failure.symptom is Symptom.RESTARTS:
        return list(explain_burst(build_scene(evidence), failure.pods)) or usual
    is_lasting = failure.symptom in (Symptom.LASTING_ERRORS, Symptom.NOT_RECOVERED)
    return (explain_storm(evidence) if is_lasting else []) or usual


def _list_tested(evidence: Evidence) -> set[str]:
    return evidence.list_hit_workloads() & {workload for each in evidence.serving.values() for workload in each}


OVERLOAD: Final = Disturbance(
    Category.OUTAGE,
    Scenario(
        "overload",
        "successes must return to their earlier rate, and nothing may be killed",
        Subject.DEPENDENCY,
        order=74,
        action=_run_scenario,
        allowers=(_allow,),
        judges=(_judge_load, outages.describe_restarts),
        precondition=_find_obstacle,
        suits=_is_on_path,
        is_harsh=True,
        outage=Outage("was frozen under load", hinders_calls=True, keeps_waiting=True),
        facts=OverloadFacts,
        explain=_explain,
        list_tested=_list_tested,
    ),
)
