"""Silently drops the packets of the open connections to a dependency, while new ones work.

A NAT, a firewall or a cloud's load balancer does that to a connection that it has forgotten. It never remembers, so
the fault lasts until the scenario has been judged.
"""

import asyncio
from typing import Final

from argosy._faults.engine.bench import Bench
from argosy._faults.engine.disturbance import Disturbance, Scenario, Subject
from argosy._faults.engine.evidence import Category, Evidence, Outage
from argosy._faults.engine.holding import LEAST_OUTAGE_S, prepare_faults, skip_unused
from argosy._faults.engine.judges import outages
from argosy._faults.engine.judges.recovery import judge_recovery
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


DROPPED_CONNECTIONS: Final = Disturbance(
    Category.OUTAGE,
    Scenario(
        "connections-dropped",
        "requests must stop failing and waiting, while only new connections work",
        Subject.DEPENDENCY,
        order=92,
        action=_run_scenario,
        judges=(outages.allow_restarts, judge_recovery),
        precondition=skip_unused,
        outage=Outage("had lost its open connections", ending="the connections were lost", forgets_connections=True),
    ),
)
