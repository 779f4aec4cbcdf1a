"""Fails all of the application's DNS lookups."""

import functools
from typing import Final

from argosy._faults.engine.account import outages
from argosy._faults.engine.bench import Bench
from argosy._faults.engine.disturbance import Disturbance, Scenario, Subject
from argosy._faults.engine.evidence import Category, Evidence, Outage
from argosy._faults.engine.holding import LEAST_OUTAGE_S, REFUSE, build_options, hold_outage, prepare_faults
from argosy._faults.engine.learnt import Lesson


async def _run_scenario(bench: Bench, evidence: Evidence) -> None:
    topology = bench.topology
    evidence.text = "lookups failed"
    groups = bench.list_groups(topology.clients)
    faults = [functools.partial(bench.chaos.pod.dns_error, each.workload, **build_options(bench)) for each in groups]
    # An application with a pool looks names up only when it connects. One that a reset alone harms is spared it.
    pooled = [each for each in topology.dependencies if not evidence.learnt.has(Lesson.HARMFUL, each.name)]
    resets = [fault for each in pooled for fault in prepare_faults(bench, each, REFUSE)]
    if await hold_outage(bench, evidence, faults, topology.clients, LEAST_OUTAGE_S, resets) == 0:
        evidence.gap = "the application looked up no name meanwhile"


DNS_FAILURE: Final = Disturbance(
    Category.OUTAGE,
    Scenario(
        "dns-fails",
        "no server may restart, and errors must end when DNS is back",
        Subject.APPLICATION,
        order=20,
        action=_run_scenario,
        allowers=outages.ALLOWERS,
        judges=outages.JUDGES,
        outage=Outage("failed", name="DNS", hinders_calls=True, fails_lookups=True),
    ),
)
