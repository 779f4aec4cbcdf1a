"""Sends many requests at once for a short time, as a crawler, a sale or the retries after an outage do."""

from collections.abc import Iterator
from typing import Final

from argosy._faults.engine.account import outages
from argosy._faults.engine.account.allowances import Allowance, Rule
from argosy._faults.engine.account.harms import BEYOND_LOAD, Kind
from argosy._faults.engine.application.observer import read_cpu_times
from argosy._faults.engine.bench import Bench
from argosy._faults.engine.causes.events import explain_burst
from argosy._faults.engine.causes.explain import build_scene
from argosy._faults.engine.disturbance import Disturbance, Scenario, Subject
from argosy._faults.engine.evidence import Category, Cause, Evidence, Failure, Outage
from argosy._faults.engine.holding import hold_outage
from argosy._faults.engine.judges.bursts import BurstFacts, is_busy, judge_strength
from argosy._faults.engine.judges.readiness import judge_readiness_under_load
from argosy._faults.engine.judges.recovery import describe_recovery
from argosy._faults.engine.traffic.sending import BURST_IN_FLIGHT, Burst

LEAST_S: Final = 10.0


def _find_obstacle(bench: Bench, _evidence: Evidence) -> str | None:
    return None if bench.traffic.list_repeatable() else "it has no request of which it may send many; pass a GET"


async def _run_scenario(bench: Bench, evidence: Evidence) -> None:
    evidence.text = f"sent up to {BURST_IN_FLIGHT} requests at once"
    shares: list[float] = []
    bursts: list[Burst] = []

    def begin() -> Burst:
        before = read_cpu_times()
        bursts.append(bench.traffic.start_burst(on_end=lambda: shares.append(read_cpu_times().measure_use(before))))
        return bursts[0]

    # A Job's containers end anyway.
    affected = [each for each in {*bench.topology.targets, *bench.topology.clients} if not each.startswith("job/")]
    count = await hold_outage(bench, evidence, [begin], affected, LEAST_S)
    evidence.text += f", {count} in all"
    evidence.own = BurstFacts(cpu_use=max(shares), is_weak=not bursts[0].was_strong)


def _allow(evidence: Evidence) -> Iterator[Allowance]:
    """Let requests fail, but no container end. If this machine was the limit, doubt all but lost keys and memory."""
    yield from outages.allow_errors(evidence, Rule.BURST)
    yield from outages.allow_unreadiness(evidence, Rule.BURST)
    if is_busy(evidence):
        circumstance = f"while {evidence.read_own(BurstFacts).cpu_use:.0%} of its CPU time was in use"
        kinds = set(Kind) - BEYOND_LOAD
        yield Allowance(Rule.BUSY_MACHINE, kinds, circumstance=circumstance)


def _explain(evidence: Evidence, failure: Failure, usual: list[Cause]) -> list[Cause]:
    return list(explain_burst(build_scene(evidence), failure.pods)) or usual


def _list_tested(evidence: Evidence) -> set[str]:
    """Return only the servers, because the burst watches all pods but its requests reach only some."""
    return evidence.list_hit_workloads() & {workload for each in evidence.serving.values() for workload in each}


BURST: Final = Disturbance(
    Category.OUTAGE,
    Scenario(
        "burst",
        "no container may restart, and errors must end afterwards",
        Subject.APPLICATION,
        order=75,  # A node may give up following a busy pod's connections, so the rollout's new pods come next.
        action=_run_scenario,
        allowers=(_allow,),
        judges=(describe_recovery, judge_strength, judge_readiness_under_load),
        precondition=_find_obstacle,
        outage=Outage("had a burst of requests", ending="the burst had ended"),
        facts=BurstFacts,
        explain=_explain,
        list_tested=_list_tested,
    ),
)
