"""Silently drops the packets of the open connections to a dependency, while new ones work.

A NAT, a firewall or a cloud's load balancer does that to a connection that it has forgotten. It never remembers, so
the fault lasts until the scenario has been judged.
"""

import asyncio
from typing import Final

from argosy._diagnosis.pod_facts import PodFacts
from argosy._diagnosis.traffic.scene import format_seconds, shorten
from argosy._diagnosis.why.rules.phrases import pluralize
from argosy._faults.engine.account import outages
from argosy._faults.engine.bench import Bench
from argosy._faults.engine.causes.recovery import advise_on_dead_connections
from argosy._faults.engine.disturbance import Disturbance, Scenario, Subject
from argosy._faults.engine.evidence import Category, Cause, Dependency, Evidence, Failure, Outage
from argosy._faults.engine.holding import LEAST_OUTAGE_S, prepare_faults, skip_unused
from argosy._faults.engine.judges.judgement import Judgement
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject

DROP_OPEN: Final[JsonObject] = {"partition": {"openOnly": True}}


async def _run_scenario(bench: Bench, evidence: Evidence) -> None:
    dependency = evidence.dependency
    assert dependency is not None
    evidence.text = "dropped the packets of its open connections"
    evidence.hit = [meta.name(pod) for pod in bench.observer.list_pods(bench.topology.list_affected(dependency))]
    await bench.read_facts(evidence)
    evidence.fault_s = bench.now()
    handles = await bench.lingering.enter_async_context(bench.inject(*prepare_faults(bench, dependency, DROP_OPEN)))
    evidence.healed_s = bench.now()
    await bench.sleep(LEAST_OUTAGE_S, "for the connections to be used")
    evidence.has_recovered = await bench.recover(evidence.healed_s)
    counts = [await asyncio.to_thread(getattr, each, "hits") for each in handles]
    # A worker that only waits for its next job sends nothing, and its exchanges show whether it goes on.
    if all(each == 0 for each in counts) and not any(
        each.kept and each.dependency == dependency.name for each in evidence.exchanges
    ):
        evidence.gap = "no connection to it stayed open and was used again"


def _judge_stuck_threads(evidence: Evidence) -> Judgement[Failure]:
    """Find the servers whose requests never got an answer on the old connections, while spare threads hid that."""
    dependency, risks = evidence.dependency, {}
    if dependency is None or not evidence.has_recovered:
        return Judgement()
    unanswered = {each.pod for each in evidence.list_sent() if each.has_waited}
    for pod in (each for each in evidence.pods if each.name in unanswered and each.workload in dependency.users):
        readings = evidence.facts.get(pod.name, [])
        if len(readings) > 1 and (dead := _list_open(readings[0], dependency) & _list_open(readings[-1], dependency)):
            silent_s = readings[-1].now_s - evidence.healed_s
            text = (
                f"{shorten(pod.workload)} still held {pluralize(len(dead), 'dead connection')} to {dependency.name} "
                f"after {format_seconds(silent_s)}, and requests had timed out; its other threads hid that"
            )
            advice = advise_on_dead_connections(dependency)
            risks[pod.workload] = Cause("waits-on-dead-connection", pod.workload, text, advice)
    return Judgement(risks=list(risks.values()))


def _list_open(facts: PodFacts, dependency: Dependency) -> set[str]:
    return {key for each in facts.open_connections if each.address in dependency.addresses for key in each.idle_times}


DROPPED_CONNECTIONS: Final = Disturbance(
    Category.OUTAGE,
    Scenario(
        "connections-dropped",
        "requests must stop failing and waiting, while only new connections work",
        Subject.DEPENDENCY,
        order=92,
        action=_run_scenario,
        allowers=outages.LENIENT_ALLOWERS,
        judges=(*outages.JUDGES, _judge_stuck_threads),
        precondition=skip_unused,
        outage=Outage("had lost its open connections", ending="the connections were lost", forgets_connections=True),
    ),
)
