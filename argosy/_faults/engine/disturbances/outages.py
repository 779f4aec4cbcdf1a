"""Makes a dependency refuse connections, hang or respond slowly."""

import functools
from dataclasses import replace
from typing import Any, Final

from argosy._faults.engine.account import outages
from argosy._faults.engine.bench import Bench
from argosy._faults.engine.causes.explain import build_scene
from argosy._faults.engine.causes.outages import describe_readiness, explain_restarts
from argosy._faults.engine.disturbance import Disturbance, Scenario, Subject
from argosy._faults.engine.evidence import Category, Dependency, Evidence, Failure, Outage
from argosy._faults.engine.gauges import collect_gauges
from argosy._faults.engine.holding import (
    LEAST_OUTAGE_S,
    REFUSE,
    SILENCE,
    UNUSED,
    hold_outage,
    prepare_faults,
    skip_unused,
)
from argosy._faults.engine.judges.growth import find_all_growth
from argosy._faults.engine.judges.judgement import Judge, Judgement
from argosy._faults.engine.needs import CallFacts, Effect, measure_needs
from argosy._kube.objects.types import JsonObject

SLOW_S: Final = 1.5
"""Longer than the default timeout of a probe."""
GOAL: Final = "no server may restart, and errors must end when it is back"


async def _disturb(bench: Bench, evidence: Evidence, effect: JsonObject, text: str) -> None:
    dependency, outage = evidence.dependency, evidence.outage
    assert dependency is not None
    evidence.text = text
    # Requests that fail at once pile up most, and the readings after the fault show what is usual.
    gauges = await bench.lingering.enter_async_context(collect_gauges(bench)) if outage.fails_at_once else []
    # Only a request that outlasts the check's own timeout shows that it has none.
    least_s = bench.settings.timeout_s + 1.0 if outage.keeps_waiting else LEAST_OUTAGE_S
    faults = prepare_faults(bench, dependency, effect)
    if await hold_outage(bench, evidence, faults, bench.topology.list_affected(dependency), least_s) == 0:
        if _has_connected(evidence, dependency):
            evidence.doubt = "the fault hit nothing, although the application connected to it meanwhile"
        else:
            evidence.gap = UNUSED
    evidence.own = CallFacts(has_missed=evidence.gap is not None, gauges=gauges)


def _has_connected(evidence: Evidence, dependency: Dependency) -> bool:
    """Return whether a pod made a connection to the dependency in the second half of its fault."""
    made = (one for readings in evidence.facts.values() for each in readings for one in each.connections)
    return any(
        one.outcome == "connected"
        and one.address in dependency.addresses
        and (evidence.fault_s + evidence.healed_s) / 2 < one.last_s < evidence.healed_s
        for one in made
    )


def _judge_growth(evidence: Evidence) -> Judgement[Failure]:
    """Find what grows with each failed request."""
    return Judgement(risks=find_all_growth(evidence.read_own(CallFacts).gauges, evidence))


def _note_reactions(evidence: Evidence) -> Judgement[Failure]:
    """Mention the workers that restarted, and the servers that became unready."""
    if evidence.list_restarted(but=evidence.workers) or not evidence.has_recovered:
        return Judgement()  # The findings say more.
    scene, restarted = build_scene(evidence), evidence.list_restarted()
    causes = explain_restarts(scene, evidence, restarted) if restarted else ()
    notes = [f"{each.text}; it is a worker, and came back" for each in causes]
    servers = (each for each in evidence.pods if each.name in evidence.hit and each.workload not in evidence.workers)
    notes += [unready.text for pod in servers if (unready := describe_readiness(scene, evidence, pod))]
    return Judgement(notes=notes)


def _note_waits(evidence: Evidence) -> Judgement[Failure]:
    """Mention the requests that have no timeout."""
    waits = {name: need.text for name, need in measure_needs(evidence).items() if need.effect is Effect.WAITS}
    advice = f"while {evidence.subject} hangs; give that call a timeout"
    return Judgement(notes=[f"{name} {text} {advice}" for name, text in waits.items()])


def _build(name: str, effect: JsonObject, text: str, *judges: Judge, **properties: Any) -> Disturbance:
    action = functools.partial(_disturb, effect=effect, text=text)
    # With the same order, all three run for one dependency before the next.
    scenario = Scenario(
        name,
        GOAL,
        Subject.DEPENDENCY,
        10,
        action,
        outages.ALLOWERS,
        (*outages.JUDGES, *judges),
        skip_unused,
        facts=CallFacts,
    )
    return Disturbance(Category.OUTAGE, replace(scenario, **properties))


REFUSAL: Final = _build(
    "dependency-refuses",
    REFUSE,
    "refused connections",
    _note_reactions,
    _judge_growth,
    outage=Outage("refused connections", hinders_calls=True, fails_at_once=True),
    teaches="refuses",
)
HANG: Final = _build(
    "dependency-hangs",
    SILENCE,
    "did not respond",
    _note_waits,
    outage=Outage("hung", hinders_calls=True, keeps_waiting=True),
    teaches="hangs",
    after=(REFUSAL,),  # That shows whether the dependency is used at all.
)
SLOWNESS: Final = _build(
    "dependency-slow",
    {"delay": {"latency": f"{SLOW_S}s"}},
    f"responded {SLOW_S:g} s late",
    outage=Outage("was slow", hinders_calls=True),
    teaches="is slow",
    after=(REFUSAL,),
)
