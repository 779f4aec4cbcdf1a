"""Accounts for all the time of a cluster in which no scenario, repair or trial disturbed the application.

Each cluster runs it last. It also searches for leaks. A report lists it only if it has not passed, or if `--only`
names it.
"""

from collections.abc import Iterator
from typing import Final

from argosy._diagnosis.traffic.scene import group
from argosy._faults.engine.account import scope
from argosy._faults.engine.account.allowances import Allowance, Rule
from argosy._faults.engine.account.harms import REQUESTS, Harm, Kind
from argosy._faults.engine.bench import Bench
from argosy._faults.engine.disturbance import Disturbance, Scenario, Subject
from argosy._faults.engine.evidence import Category, Evidence, Failure
from argosy._faults.engine.judges.judgement import Judgement
from argosy._faults.engine.judges.leaks import LeakFacts, judge_leaks
from argosy._faults.engine.leak_search import search_for_leaks
from argosy._kube.objects import meta

REPETITION_S: Final = 15.0


async def _run_scenario(bench: Bench, evidence: Evidence) -> None:
    """Take the periods so far. A repetition has none left, so it watches for a while, as it does if it runs alone."""
    calm = bench.observer.calm
    if not calm.has_news:
        await bench.sleep(REPETITION_S, "for requests without faults")
    evidence.own = await search_for_leaks(bench)
    await bench.read_facts(evidence)
    evidence.ended_s = evidence.healed_s = bench.now()
    evidence.periods = calm.take(evidence.ended_s)
    evidence.fault_s = min((each.begun_s for each in evidence.periods), default=evidence.ended_s)
    evidence.text = "nothing went wrong between the scenarios"


def _allow_installation(evidence: Evidence) -> Iterator[Allowance]:
    """Let the pods that came to run properly have a rough start."""
    pods = set()
    for pod in evidence.pods:
        has_run_since = all(
            any(name == end.container and at_s >= end.at_s for at_s, name in pod.starts)
            for end in pod.exits
            if end.code
        )
        if pod.deleted_s or (pod.was_ready(evidence.ended_s) and has_run_since):
            pods.add(pod.name)
    for each in (one for one in evidence.periods if one.is_installation):
        yield Allowance(Rule.INSTALLATION, {Kind.EXIT, Kind.UNREADY}, each.begun_s, each.ended_s, pods)
        yield Allowance(Rule.INSTALLATION, REQUESTS, each.begun_s, each.ended_s)


def _allow_aftermath(evidence: Evidence) -> Iterator[Allowance]:
    """Let a pool find its dead connections only later, as it may within the scenario."""
    strangers = scope.list_strangers(evidence)
    for each in (one.aftermath for one in evidence.periods if one.aftermath):
        names = scope.list_requests(evidence, each.workloads)
        times_s = each.since_s, each.until_s
        yield Allowance(Rule.AFTERMATH, REQUESTS, *times_s, requests=names)
        yield Allowance(
            Rule.AFTERMATH, {Kind.UNREADY}, *times_s, scope.list_pods(evidence, {*each.workloads, *strangers})
        )
        yield Allowance(
            Rule.AFTERMATH, {Kind.EXIT}, *times_s, scope.list_pods(evidence, {*each.may_exit, *strangers})
        )
        yield Allowance(Rule.AFTERMATH, {Kind.FAILED_JOB}, *times_s)


def _allow_more_requests(evidence: Evidence) -> Iterator[Allowance]:
    """Let the search for leaks cost what a burst may, because a server may limit the rate of its requests."""
    if isinstance(evidence.own, LeakFacts):
        yield from (Allowance(Rule.BURST, {*REQUESTS, Kind.UNREADY}, *each) for each in evidence.own.loaded)


def _allow_load(evidence: Evidence) -> Iterator[Allowance]:
    """Doubt the timeouts of the moments in which this machine was busy."""

    def is_timeout(harm: Harm) -> bool:
        return harm.kind is not Kind.EXIT or harm.is_probe_kill

    for begun_s, ended_s in evidence.busy:
        yield Allowance(Rule.BUSY_MACHINE, {*REQUESTS, Kind.UNREADY, Kind.EXIT}, begun_s, ended_s, covers=is_timeout)


def _judge_start(evidence: Evidence) -> Judgement[Failure]:
    """Doubt what was installed and has never run, because the baseline waits only for the target."""
    lasting = (each for each in evidence.pods if meta.spec(each.pod).get("restartPolicy", "Always") == "Always")
    old = (each for each in lasting if evidence.is_temporary and each.created_s is None and not each.deleted_s)
    idle = sorted(
        {each.workload for each in old if not each.exits and not any(is_ready for _, is_ready in each.ready)}
    )
    doubts = [f"{each} was installed, but never became ready" for each in idle]
    jobs = group((each for each in evidence.pods if each.workload.startswith("job/")), lambda each: each.workload)
    for name, pods in jobs.items():
        is_installed = evidence.is_temporary and any(each.created_s is None for each in pods)
        has_ended = any(meta.status(each.pod).get("phase") == "Succeeded" for each in pods)
        has_ended |= any(each.workload == name for each in evidence.failed_jobs)
        if is_installed and not has_ended and any(end.code for each in pods for end in each.exits):
            doubts.append(f"{name} was installed, and has only failed so far")
    return Judgement(doubts=doubts, is_busy=bool(doubts))


WITHOUT_FAULTS: Final = Disturbance(
    Category.CALM,
    Scenario(
        "without-faults",
        "nothing that was installed may fail by itself",
        Subject.CLUSTER,
        order=1000,
        action=_run_scenario,
        allowers=(_allow_installation, _allow_aftermath, _allow_more_requests, _allow_load),
        judges=(_judge_start, judge_leaks),
        facts=LeakFacts,
        list_tested=lambda _evidence: (),
    ),
)
