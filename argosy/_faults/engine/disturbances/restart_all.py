"""Replaces all pods at once, as the return of a cluster after a power cut or a night without nodes does.

That finds workloads which wait for each other, because none of them is there first.
"""

from collections.abc import Iterator
from typing import Final

from argosy._diagnosis.why.rules.phrases import pluralize
from argosy._faults.engine.account import outages
from argosy._faults.engine.account.allowances import Allowance, Rule
from argosy._faults.engine.application.groups import Group
from argosy._faults.engine.application.patience import measure_start_s
from argosy._faults.engine.bench import Bench
from argosy._faults.engine.causes.events import explain_circular_wait
from argosy._faults.engine.causes.explain import build_scene
from argosy._faults.engine.disturbance import Disturbance, Scenario, Subject
from argosy._faults.engine.disturbances.dependency_replacement import find_unused_pvc
from argosy._faults.engine.evidence import Category, Cause, Evidence, Failure, Outage
from argosy._faults.engine.judges.recovery import describe_recovery
from argosy._kube.objects import conditions, meta


def _find_obstacle(bench: Bench, _evidence: Evidence) -> str | None:
    return None if bench.settings.is_temporary else "it would take the application down; check it with -f"


async def _list_replaceable(bench: Bench) -> list[Group]:
    """Return the target's workloads, without those that might lose data or would not return."""
    topology = bench.topology
    durable = {
        name for each in topology.dependencies if not topology.losses.get(each.name) for name in each.workloads
    }
    return [
        each
        for each in bench.list_groups(set(topology.stateless) | (durable & set(topology.targets)))
        if meta.controller_of(each.pods[0])
        and not each.describe_own_data()
        and not await find_unused_pvc(bench, each)
    ]


async def _run_scenario(bench: Bench, evidence: Evidence) -> None:
    groups = await _list_replaceable(bench)
    old = [pod for each in groups for pod in each.pods]
    workloads = [each.workload for each in groups]
    staying = sorted(set(bench.topology.targets) - set(workloads))
    evidence.text = f"replaced {pluralize(len(old), 'pod')}" + (f", but not {', '.join(staying)}" if staying else "")
    if not old:
        evidence.gap = "each of its pods could lose data"
    await bench.read_facts(evidence)
    evidence.fault_s = bench.now()
    await bench.delete(old)
    if not await bench.wait(
        lambda: not any(map(bench.observer.refresh, old)), bench.patience_s(old), "for the pods to stop"
    ):
        evidence.doubt = "the old pods did not stop"
    await _await_starts(bench, workloads, len(old), bench.patience_s(old) + measure_start_s(old))
    evidence.healed_s = bench.now()
    evidence.has_recovered = await bench.recover(evidence.healed_s)
    evidence.hit = [*map(meta.name, old), *map(meta.name, bench.observer.list_pods(workloads))]


async def _await_starts(bench: Bench, workloads: list[str], wanted: int, patience_s: float) -> None:
    """Wait for as long as pods keep becoming ready, because each tier may rightly wait for the one below it."""

    def count_ready() -> int:
        return sum(conditions.is_true(pod, "Ready") for pod in bench.observer.list_pods(workloads))

    most = count_ready()
    while most < wanted and await bench.wait(lambda: count_ready() > most, patience_s, "for the new pods"):  # noqa: B023
        most = max(most + 1, count_ready())


def _allow(evidence: Evidence) -> Iterator[Allowance]:
    yield from outages.allow_errors(evidence, Rule.ALL_RESTARTED)
    yield from outages.allow_unreadiness(evidence, Rule.ALL_RESTARTED)


def _explain(evidence: Evidence, _failure: Failure, usual: list[Cause]) -> list[Cause]:
    return list(explain_circular_wait(build_scene(evidence), evidence)) or usual


RESTART_ALL: Final = Disturbance(
    Category.OUTAGE,
    Scenario(
        "restart-all",
        "it must return by itself after all its pods were replaced at once",
        Subject.APPLICATION,
        order=93,
        action=_run_scenario,
        allowers=(_allow, outages.allow_all_to_exit),
        judges=(describe_recovery,),
        precondition=_find_obstacle,
        outage=Outage("was restarting as a whole", ending="the new pods had started"),
        explain=_explain,
    ),
)
