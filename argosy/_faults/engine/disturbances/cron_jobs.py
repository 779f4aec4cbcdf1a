"""Starts a run of each CronJob while the dependencies hang, and sees whether it ends.

One that waits for good is joined by the next, and together they use up connections, memory or the namespace's quota.
A run does real work, so this happens only on the temporary cluster, after the other scenarios.
"""

import functools
import itertools
from dataclasses import dataclass
from typing import Final, NamedTuple

from argosy._diagnosis.pod_facts import PodFacts
from argosy._diagnosis.traffic.timelines import name_workload
from argosy._diagnosis.why.rules.phrases import format_list
from argosy._faults.engine.application.topology import Topology
from argosy._faults.engine.bench import Bench
from argosy._faults.engine.disturbance import Disturbance, Scenario, Subject
from argosy._faults.engine.evidence import Category, Cause, Edit, Evidence, Failure, Fix
from argosy._faults.engine.exchanges import list_addresses
from argosy._faults.engine.holding import build_options
from argosy._faults.engine.judges.judgement import Judgement
from argosy._kube.objects import conditions, meta
from argosy._kube.objects.types import JsonObject

WATCH_S: Final = 65.0
"""Longer than the usual timeouts of clients, and than the shortest schedule."""
MAX_NAME_CHARS: Final = 50


def may_overlap(cron_job: JsonObject) -> bool:
    """Return whether Kubernetes starts its next run beside one that never ends."""
    spec = meta.spec(cron_job)
    job = meta.spec(spec["jobTemplate"])
    has_deadline = job.get("activeDeadlineSeconds") or meta.spec(job["template"]).get("activeDeadlineSeconds")
    return spec.get("concurrencyPolicy", "Allow") == "Allow" and not spec.get("suspend") and not has_deadline


def is_waiting(facts: PodFacts, addresses: set[str], least_s: float) -> bool:
    """Return whether a pod is connected to one of these addresses, and first was at least so long ago."""
    held = [each for each in facts.open_connections if each.address in addresses]
    made = [each for each in facts.connections if each.address in addresses]
    return bool(held) and any(each.first_s <= facts.now_s - least_s for each in made)


class _Waiting(NamedTuple):
    cron_job: str
    schedule: str
    dependency: str


@dataclass(frozen=True)
class CronFacts:
    """The runs that still waited for a dependency after it had hung for some time."""

    waiting: list[_Waiting]
    watch_s: float


def _list_cron_jobs(topology: Topology) -> list[JsonObject]:
    """Return the CronJobs whose runs could pile up, if a dependency can be made to hang."""
    if not any(each.workload for each in topology.dependencies):
        return []
    return [each for name, each in topology.idle.items() if name.startswith("cronjob/") and may_overlap(each)]


def _find_obstacle(bench: Bench, _evidence: Evidence) -> str | None:
    return None if bench.settings.is_expendable else "it would start a Job; check it with -f, and without --keep"


async def _run_scenario(bench: Bench, evidence: Evidence) -> None:
    hanging = [each for each in bench.topology.dependencies if each.workload]
    cron_jobs = _list_cron_jobs(bench.topology)
    evidence.text = (
        f"ran {format_list(f'cronjob/{meta.name(each)}' for each in cron_jobs)} while the dependencies hung"
    )
    evidence.fault_s = bench.now()
    jobs, watch_s = (
        bench.application.owners.client.resource("batch", "v1", "jobs"),
        bench.settings.outage_s or WATCH_S,
    )
    names = {
        f"{meta.name(each)[:MAX_NAME_CHARS].rstrip('-.')}-argosy-{number}": each
        for number, each in enumerate(cron_jobs)
    }

    def list_running() -> list[JsonObject]:
        return bench.observer.list_pods([f"job/{name}" for name in names])

    # The kernel of a frozen server still accepts connections, so no timeout for connecting can end the wait.
    freeze = bench.chaos.pod.pause
    faults = [
        functools.partial(freeze, name, **build_options(bench, each.namespace))
        for each in hanging
        for name in each.workloads
    ]
    async with bench.inject(*faults):
        for name, each in names.items():
            job = {
                "apiVersion": "batch/v1",
                "kind": "Job",
                "metadata": {"name": name},
                "spec": meta.spec(meta.spec(each)["jobTemplate"]),
            }
            await jobs.create(job, namespace=bench.settings.namespace)
        await bench.wait(
            lambda: (
                len(running := list_running()) >= len(names)
                and all(conditions.is_true(pod, "PodReadyToStartContainers") for pod in running)
            ),
            watch_s / 4,
        )
        await bench.wait(lambda: not list_running(), watch_s, "for the runs to end")
        facts = await bench.observer.read_facts(pods := list_running())
    evidence.healed_s = bench.now()
    evidence.own = own = CronFacts([], watch_s)
    for pod, dependency in itertools.product((each for each in pods if meta.name(each) in facts), hanging):
        if is_waiting(facts[meta.name(pod)], list_addresses(bench, dependency), watch_s / 2):
            cron_job = names[name_workload(pod).removeprefix("job/")]
            own.waiting.append(_Waiting(meta.name(cron_job), meta.spec(cron_job)["schedule"], dependency.name))


def _judge(evidence: Evidence) -> Judgement[Failure]:
    """Find the CronJobs whose run did not end."""
    facts = evidence.read_own(CronFacts)
    return Judgement(risks=list({each.cron_job: _describe(each, facts.watch_s) for each in facts.waiting}.values()))


def _describe(run: _Waiting, watch_s: float) -> Cause:
    target = f"cronjob/{run.cron_job}"
    text = (
        f"a run of {run.cron_job} still waited for {run.dependency} after that had hung for {watch_s:g} s, "
        f"and nothing ends it, so each turn of `{run.schedule}` would add another"
    )
    fix = Fix(
        f"let a run of {target} replace the one before it",
        (Edit(target, {"spec": {"concurrencyPolicy": "Replace"}}),),
    )
    return Cause("cron-job-piles-up", target, text, "", fix)


CRON_JOB_HANG: Final = Disturbance(
    Category.EXPERIMENT,
    Scenario(
        "cron-job-hangs",
        "a CronJob's run should end although its dependencies hang",
        Subject.APPLICATION,
        order=210,
        action=_run_scenario,
        judges=(_judge,),
        precondition=_find_obstacle,
        applies=_list_cron_jobs,
        facts=CronFacts,
        is_lasting=lambda _topology, _subject: True,
    ),
)
