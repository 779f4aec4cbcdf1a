"""Holds a check to what it was asked for, and lists what it has not tested."""

from collections.abc import Collection, Iterator, Sequence

from argosy._faults.check.judging.reach import doubt_idle_dependencies
from argosy._faults.check.judging.records import Record, list_lessons
from argosy._faults.check.logbook import Logbook, Reason
from argosy._faults.check.planning import Planned, selects
from argosy._faults.engine.application.topology import Topology
from argosy._faults.engine.evidence import Category, Evidence
from argosy._faults.engine.judges.leaks import LeakFacts, list_open_questions
from argosy._faults.engine.judges.workers import list_thinned
from argosy._faults.engine.learnt import Lesson
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject


def list_doubts(logbook: Logbook, records: Sequence[Record]) -> Iterator[str]:
    """Yield why the check cannot pass, even if no scenario has failed."""
    doubts = list(dict.fromkeys(logbook.doubts))
    if logbook.is_finished:
        first = logbook.checked[0]
        # What a shard lacks of `--only` is the work of another.
        doubts += list_unrun(first.topology, records, () if logbook.share else logbook.only)
        unused = sorted(each.dependency for each in list_lessons(records) if each.lesson is Lesson.UNUSED)
        doubts += doubt_idle_dependencies(logbook.requests, first.health_requests, unused)
    if logbook.is_interrupted:
        doubts.append("the check was interrupted")
    # An experiment says nothing about requests, so it is enough only if the user has asked for it.
    counting = (each for each in records if logbook.only or each.planned.category is not Category.EXPERIMENT)
    if not doubts and all(each.attempt.outcome == "not covered" for each in counting):
        doubts.append("no scenario could run")
    yield from doubts


def list_gaps(logbook: Logbook, records: Sequence[Record]) -> Iterator[str]:
    """Yield what the verdict does not show, beside the scenarios that are not covered."""
    yield from logbook.not_covered
    if not logbook.checked:
        return
    topology = logbook.checked[-1].topology
    for each in topology.dependencies:  # Their pods may have roles, such as primary and replica.
        is_interchangeable = each.workload.startswith("deployment/") and each.workload in topology.components
        if each.replicas > 1 and not is_interchangeable:
            yield f"a failover between the {each.replicas} pods of {each.name}; pass the command for one as --step"
    if logbook.released is None and not any(each.scenario.makes_version for each in logbook.plan):
        yield "a change from an earlier version, and its rollback; pass --from"
    if left_out := _list_left_out(logbook):
        flag = "--shard" if logbook.share else "--failed" if logbook.repeated else "--only"
        yield f"what {flag} left out: {', '.join(left_out)}"
    runs = (each.attempt.evidence for each in records if each.planned.scenario.teaches)
    used = {one.dependency for each in runs if each for one in each.exchanges if one.workload in each.workers}
    for name in sorted({each.dependency for each in list_lessons(records) if each.lesson is Lesson.UNNEEDED} - used):
        yield f"the requests that use {name}: its faults changed none that was sent"
    for facts in (each.evidence.own for each in logbook.runs if each.evidence):
        yield from list_open_questions(facts) if isinstance(facts, LeakFacts) else ()
    if logbook.is_finished:
        yield from list_untested(topology, records)


def _list_left_out(logbook: Logbook) -> list[str]:
    left_out: dict[str, list[str]] = {}
    for each in logbook.applicable:
        same = [one for one in logbook.plan if one.name == each.name]
        if not same:
            left_out[each.name] = []
        elif each.subject and each not in same:
            left_out.setdefault(each.name, []).append(each.subject)
    return [f"{name} of {' and '.join(subjects)}" if subjects else name for name, subjects in left_out.items()]


def list_unrun(topology: Topology, records: Sequence[Record], only: Sequence[Planned]) -> Iterator[str]:
    """Yield a doubt for each scenario that counts and did not run."""
    too_small = [each for each in records if each.attempt.has_met(Reason.TOO_FEW_NODES)]
    if names := list(dict.fromkeys(each.planned.name for each in too_small)):
        ran = (
            each.planned.name
            for each in records
            if each.attempt.outcome != "not covered" and not each.planned.follows
        )
        rest = ",".join(dict.fromkeys(ran))
        yield (
            f"the cluster has too few nodes for {', '.join(names)}; check the chart with -f, add a node"
            + (f", or pass --only {rest}" if rest else "")
        )
    for wanted in only:
        own = [each for each in records if selects(topology, wanted, each.planned)]
        if not own:
            yield f"--only {wanted} could not run: the application has no workload or dependency that it may disturb"
        elif all(each.attempt.has_met(Reason.SKIPPED) for each in own):
            continue
        elif all(each.attempt.outcome == "not covered" for each in own) and wanted.name not in names:
            yield f"--only {wanted} could not run: {own[0].attempt.text}"


def list_untested(topology: Topology, records: Sequence[Record]) -> list[str]:
    """Return a line for each of the target's workloads that no scenario has tested, or not in every way."""
    decided = (each for each in records if each.attempt.is_decided)
    seen = [(each.planned.scenario, each.attempt.evidence) for each in decided if each.attempt.evidence]
    runs = [run for _, run in seen]
    tested = {workload for scenario, run in seen for workload in scenario.list_tested(run)}
    by_reason: dict[str, list[str]] = {}
    for workload in sorted({*topology.idle, *topology.targets} - tested - set(topology.spared)):
        by_reason.setdefault(_explain(workload, topology.idle.get(workload, {})), []).append(workload)
    lines = [*topology.spared.values(), *(f"{', '.join(names)}: {reason}" for reason, names in by_reason.items())]
    thinned = (
        each
        for run in runs
        if run.category is Category.OUTAGE and run.resumed
        for each in list_thinned(run.exchanges, run.resumed)
    )
    lines += dict.fromkeys(
        f"whether every thread of {each.workload} reconnects to {each.dependency}: it kept fewer connections"
        for each in thinned
    )
    return lines + list(_list_idle(topology, runs, tested))


def _explain(workload: str, obj: JsonObject) -> str:
    if workload.startswith(("cronjob/", "job/")):
        return "no scenario runs Jobs"
    return "scaled to no replicas" if meta.spec(obj).get("replicas") == 0 else "in no scenario that reached a verdict"


def _list_idle(topology: Topology, runs: Sequence[Evidence], tested: Collection[str]) -> Iterator[str]:
    """Yield the workers of which no scenario can tell whether they went on working."""
    active = {(each.workload, each.dependency) for run in runs for each in run.exchanges}
    for worker in (each for each in topology.workers if each in tested):
        used = [each.name for each in topology.dependencies if worker in each.users]
        if not used:
            yield f"whether {worker} keeps working: it used no dependency"
        elif idle := [each for each in used if (worker, each) not in active]:
            yield f"whether {worker} goes on using {', '.join(idle)}: its connection was idle"
