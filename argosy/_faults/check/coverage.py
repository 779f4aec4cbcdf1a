"""Holds a check to what it was asked for, and lists what it has not tested. This is pure."""

from collections.abc import Collection, Iterator, Mapping, Sequence

from argosy._faults.check.planning import Planned, selects
from argosy._faults.check.records import Record
from argosy._faults.engine.application.topology import Topology
from argosy._faults.engine.evidence import Category, Evidence, Exit, Outage, PodTimeline
from argosy._faults.engine.judges.workers import list_thinned
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject


def list_doubts(topology: Topology, records: Sequence[Record], only: Sequence[Planned]) -> Iterator[str]:
    """Yield why the check cannot pass although no scenario has failed: one that counts did not run."""
    too_small = [each for each in records if each.attempt.needs_more_nodes]
    if names := list(dict.fromkeys(each.planned.scenario.name for each in too_small)):
        ran = (
            each.planned.scenario.name
            for each in records
            if each.public.outcome != "not covered" and not each.planned.follows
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
        elif all(each.public.outcome == "not covered" for each in own) and wanted.scenario.name not in names:
            yield f"--only {wanted} could not run: {own[0].public.text}"


def list_crashes(topology: Topology, records: Sequence[Record]) -> list[str]:
    """Return a doubt for each workload that crashed during a change which had passed, and which cannot explain that.

    A workload with a dependency may exit when the change replaces that, and a busy machine fails liveness probes.
    """
    independent = set(topology.targets) - {user for each in topology.dependencies for user in each.users}
    passed = (each.attempt.evidence for each in records if each.attempt.outcome == "passed")
    found: dict[str, str] = {}
    for run in (each for each in passed if each and each.category is Category.CHANGE):
        # The members of a database depend on each other.
        hit = {
            each.workload for each in run.pods if each.name in run.hit and not each.workload.startswith("deployment/")
        }
        found |= {
            pod.workload: f"{pod.workload} crashes although nothing disturbs it: container {end.container} of pod "
            f"{pod.name} exited with code {end.code} during {run.kind}; fix that first"
            for pod in run.pods
            for end in pod.exits
            if pod.workload in independent - hit and _is_crash(run, pod, end)
        }
    return list(found.values())


def _is_crash(run: Evidence, pod: PodTimeline, end: Exit) -> bool:
    """Return whether a container of a ready pod failed during a run, and not just because the machine was busy."""
    if not end.code or end.at_s < run.fault_s or (end.failed_probe and run.is_overloaded):
        return False
    # Only a restart tells a crash from a deletion, because exits are dated in whole seconds.
    is_restarted = any(name == end.container and at_s >= end.at_s for at_s, name in pod.starts)
    return is_restarted and pod.was_ready(end.at_s - 1.0)


def list_untested(topology: Topology, records: Sequence[Record], workloads: Mapping[str, JsonObject]) -> list[str]:
    """Return a line for each of the target's workloads that no scenario has tested, or not in every way."""
    runs = [
        each.attempt.evidence
        for each in records
        if each.attempt.evidence and each.attempt.outcome in ("passed", "failed")
    ]
    tested = {workload for each in runs for workload in _list_tested(each)}
    by_reason: dict[str, list[str]] = {}
    for workload in sorted({*workloads, *topology.targets} - tested - set(topology.spared)):
        by_reason.setdefault(_explain(workload, workloads.get(workload, {})), []).append(workload)
    lines = [*topology.spared.values(), *(f"{', '.join(names)}: {reason}" for reason, names in by_reason.items())]
    thinned = (
        each for run in runs if run.outage and run.resumed for each in list_thinned(run.exchanges, run.resumed)
    )
    lines += dict.fromkeys(
        f"whether every thread of {each.workload} reconnects to {each.dependency}: it kept fewer connections"
        for each in thinned
    )
    return lines + list(_list_idle(topology, runs, tested))


def _list_tested(evidence: Evidence) -> set[str]:
    tested = {each.workload for each in evidence.pods if each.name in evidence.hit}
    if evidence.outage is Outage.BURST:  # It watches all pods, but its requests reach only some.
        tested &= {workload for each in evidence.serving.values() for workload in each}
    if evidence.dependency and evidence.dependency.namespace == evidence.namespace:
        tested.update(evidence.dependency.workloads)
    return tested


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
