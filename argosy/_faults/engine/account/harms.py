"""Lists each harm that a run's evidence shows, whatever the scenario and whoever is to blame."""

import itertools
import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import Final

from argosy._diagnosis.pod_facts import PodFacts
from argosy._diagnosis.traffic.samples import Outcome
from argosy._faults.engine.account.needless_outages import is_only_risk, list_withheld
from argosy._faults.engine.evidence import (
    Category,
    Evidence,
    Exchange,
    Exit,
    FailedJob,
    PodTimeline,
    Repeat,
    Request,
    Write,
)
from argosy._faults.engine.judges.durability import list_lost
from argosy._faults.engine.judges.recovery import find_lost_data
from argosy._faults.engine.judges.stalls import list_stalls
from argosy._faults.engine.judges.workers import list_silent
from argosy._kube.objects import meta

KILLED: Final = 137
SLACK_S: Final = 1.0
"""The resolution of the times of exits and deletions."""


class Kind(StrEnum):
    """What went wrong."""

    FAILED_REQUEST = "failed-request"
    RETRIED_REQUEST = "retried-request"
    """A pod failed it, and only a retry saved it."""
    STALL = "stall"
    LOST_KEY = "lost-key"
    REPEATED_CALL = "repeated-call"
    DONE_TWICE = "done-twice"
    """The response for a key had the text of `--once` several times."""
    EXIT = "exit"
    """A container ended in a pod that nobody had deleted."""
    OOM_KILL = "oom-kill"
    GRACE_KILL = "grace-kill"
    """A container got SIGKILL at the end of its pod's grace period."""
    UNREADY = "unready"
    NEEDLESS_OUTAGE = "needless-outage"
    """Readiness probes took all pods out of service, although they could serve every request."""
    FAILED_JOB = "failed-job"
    FAILED_TEST = "failed-test"
    """A chart no longer passed its own tests."""
    LOST_DATA = "lost-data"
    STUCK = "stuck"
    """A change did not finish."""
    SILENT = "silent"
    """Pods no longer used a dependency."""
    NOT_RECOVERED = "not-recovered"


REQUESTS: Final = frozenset({Kind.FAILED_REQUEST, Kind.RETRIED_REQUEST, Kind.STALL})
BEYOND_LOAD: Final = frozenset({Kind.LOST_KEY, Kind.DONE_TWICE, Kind.GRACE_KILL, Kind.OOM_KILL})
"""The harms that count even if this machine, and not the application, was the limit of a heavy load."""


@dataclass(frozen=True)
class Harm:
    """One thing that went wrong."""

    kind: Kind
    begun_s: float
    ended_s: float
    pod: str = ""
    """The pod that it happened in. For a request, that is the first one that failed it, if any is known."""
    workload: str = ""
    requests: Sequence[Request] = ()
    """The request, or those that waited in a stall."""
    detail: Exit | Write | Exchange | Repeat | None = None
    text: str = ""

    @property
    def name(self) -> str:
        """That of its requests, if it has any."""
        return self.requests[0].name if self.requests else ""

    @property
    def is_probe_kill(self) -> bool:
        """Whether the kubelet ended a container because a probe failed."""
        return isinstance(self.detail, Exit) and bool(self.detail.failed_probe)


def list_harms(evidence: Evidence) -> list[Harm]:
    """Return the harms of a run. For the time without faults, they are those within its periods."""
    pods = [each for each in evidence.pods if _is_watched(evidence, each)]
    in_pods = (harm for each in pods for harm in (*_list_ends(evidence, each), *_list_unreadiness(evidence, each)))
    jobs = (_date_failure(evidence, each) for each in evidence.failed_jobs)
    timed = [each for each in (*in_pods, *jobs) if evidence.fault_s <= each.begun_s <= evidence.ended_s + SLACK_S]
    timed += _list_requests(evidence)
    timed += (
        Harm(Kind.REPEATED_CALL, each.again_s, each.again_s, workload=each.workload, detail=each)
        for each in evidence.repeats
    )
    if evidence.periods:
        timed = [
            each for each in timed if any(_is_within(each, one.begun_s, one.ended_s) for one in evidence.periods)
        ]
    return [
        *timed,
        *(harm for each in pods for harm in _list_killed_children(evidence, each)),
        *_list_results(evidence),
    ]


def _date_failure(evidence: Evidence, job: FailedJob) -> Harm:
    """Return a Job's failure. If it had begun to fail without faults, a later fault does not explain its end."""
    pods = (each for each in evidence.pods if each.workload == job.workload and job.workload.startswith("job/"))
    times_s = (end.at_s for each in pods for end in each.exits if end.code)
    calm = (at_s for at_s in times_s if any(each.begun_s < at_s < each.ended_s for each in evidence.periods))
    at_s = min(calm, default=job.at_s)
    return Harm(Kind.FAILED_JOB, at_s, at_s, "", job.workload, text=job.text)


def _is_within(harm: Harm, begun_s: float, ended_s: float) -> bool:
    # A request that ends after a fault has begun is that scenario's.
    return begun_s < harm.begun_s and (harm.ended_s if harm.requests else harm.begun_s) < ended_s


def _is_watched(evidence: Evidence, pod: PodTimeline) -> bool:
    """Return whether a pod is the application's, and no Job's. A Job may try again, so only its failure counts."""
    if meta.spec(pod.pod).get("restartPolicy", "Always") != "Always":
        return False
    if evidence.is_temporary or not evidence.targets or pod.workload in evidence.targets:
        return True
    used = (*evidence.serving.values(), *(each.workloads for each in evidence.dependencies))
    return any(pod.workload in each for each in used)


def _list_requests(evidence: Evidence) -> Iterator[Harm]:
    for each in evidence.list_sent():
        if each.outcome is Outcome.REPEATED:  # No fault excuses that.
            yield Harm(Kind.DONE_TWICE, each.sent_s, each.ended_s, detail=Write(each.key, each, each.name))
        elif each.has_failed or each.failed_pods:
            kind = Kind.FAILED_REQUEST if each.has_failed else Kind.RETRIED_REQUEST
            yield Harm(kind, each.sent_s, each.ended_s, (*each.failed_pods, each.pod)[0], requests=[each])
    for stall in list_stalls(evidence):
        # Requests that waited in vain are harms already.
        if not any(each.has_failed for each in stall.waiting):
            yield Harm(Kind.STALL, stall.begun_s, stall.begun_s + stall.length_s, requests=stall.waiting)


def _list_ends(evidence: Evidence, pod: PodTimeline) -> Iterator[Harm]:
    regular = {each["name"] for each in meta.spec(pod.pod).get("containers") or ()}
    inits = {each["name"] for each in meta.spec(pod.pod).get("initContainers") or () if not each.get("restartPolicy")}
    for end in pod.exits:
        if end.reason == "OOMKilled":
            kind = Kind.OOM_KILL
        elif pod.deleted_s is None or end.at_s < pod.deleted_s - SLACK_S:
            if not end.code and end.container in inits:
                continue
            kind = Kind.EXIT
        elif end.code == KILLED and end.container in regular and _is_at_end_of_grace(pod, end):
            kind = Kind.GRACE_KILL
        else:
            continue
        yield Harm(kind, end.at_s, end.at_s, pod.name, pod.workload, detail=end)


def _list_killed_children(evidence: Evidence, pod: PodTimeline) -> Iterator[Harm]:
    """Yield the kills for memory that ended no container, as only cgroup v1 allows. Their times are not known."""
    seen = [each for each in evidence.facts.get(pod.name, ()) if each.now_s and pod.existed(each.now_s)]
    is_new = (pod.created_s or 0.0) >= evidence.fault_s or (
        evidence.category is Category.CALM and evidence.is_temporary
    )
    if is_new:
        seen.insert(0, PodFacts())
    for before, after in itertools.pairwise(seen):
        for name, facts in after.containers.items():
            count = facts.oom_kills - before.of_container(name).oom_kills
            end = Exit(name, evidence.ended_s, KILLED, "OOMKilled")
            yield from itertools.repeat(
                Harm(Kind.OOM_KILL, end.at_s, end.at_s, pod.name, pod.workload, detail=end), count
            )


def _is_at_end_of_grace(pod: PodTimeline, end: Exit) -> bool:
    return bool(pod.grace_s) and end.at_s >= (pod.deleted_s or 0.0) + (pod.grace_s or 0) - SLACK_S


def _list_unreadiness(evidence: Evidence, pod: PodTimeline) -> Iterator[Harm]:
    """Yield each time for which a ready pod was not, unless that was part of an exit or of its deletion."""
    changes = [*pod.ready, (math.inf, True)]
    for (_, was_ready), (begun_s, _), (ended_s, _) in zip(changes, changes[1:], changes[2:], strict=False):
        has_exited = any(begun_s - 3 * SLACK_S <= each.at_s <= ended_s for each in pod.exits)
        if was_ready and pod.existed(begun_s + SLACK_S) and not (has_exited and pod.deleted_s is None):
            yield Harm(Kind.UNREADY, begun_s, min(ended_s, evidence.ended_s), pod.name, pod.workload)


def _list_results(evidence: Evidence) -> Iterator[Harm]:
    """Yield what was wrong at the end."""
    at_s = evidence.ended_s
    for write in list_lost(evidence.writes):
        yield Harm(Kind.LOST_KEY, write.done, at_s, write.request.pod, detail=write)
    for pod in (each for each in list_withheld(evidence) if not is_only_risk(evidence, each)):
        yield Harm(Kind.NEEDLESS_OUTAGE, evidence.fault_s, evidence.healed_s, pod.name, pod.workload)
    for write in evidence.doubled:
        yield Harm(Kind.DONE_TWICE, write.done, at_s, detail=write)
    if evidence.stuck:
        yield Harm(Kind.STUCK, evidence.fault_s, at_s, text=evidence.stuck)
    for release, text in evidence.failed_tests.items():
        yield Harm(Kind.FAILED_TEST, at_s, at_s, workload=f"helm/{release}", text=text)
    if lost := find_lost_data(evidence):
        yield Harm(Kind.LOST_DATA, evidence.fault_s, at_s, workload=lost.workload, text=lost.name)
    if evidence.trouble or not evidence.has_recovered:
        yield Harm(Kind.NOT_RECOVERED, at_s, at_s, text=evidence.trouble or "requests kept failing")
    if evidence.resumed is not None:
        for each in list_silent(evidence, evidence.resumed):
            yield Harm(Kind.SILENT, evidence.fault_s, at_s, workload=each.workload, detail=each)
