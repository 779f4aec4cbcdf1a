"""Workloads: rollouts, refusals, Jobs."""

from __future__ import annotations

import pytest

from argosy.why import Reason, Snapshot, unwell
from tests.unit.argosy.why.objects import (
    NOW,
    ago,
    condition,
    crashing,
    deployment,
    ended,
    event,
    make,
    pod,
    running,
    told,
    waiting,
)

SELECTOR = {"selector": {"matchLabels": {"app": "web"}}}


def test_stuck_rollout_is_unhealthy_although_old_pods_are_ready() -> None:
    explanation = told(*deployment(running(), waiting("ErrImagePull"), replicas=1, updatedReplicas=1))
    assert explanation.summary == "1 of 1 pod ready, but the rollout is not complete: 1 old pod left"
    assert [each.reason for each in explanation.findings] == [Reason.IMAGE]


def test_replaced_or_terminating_pods_are_not_problems() -> None:
    objects = deployment(running())
    evicted = pod("old", {"state": ended(137)}, owner=objects[1], status={"phase": "Failed", "reason": "Evicted"})
    stopping = pod("going", owner=objects[1], metadata={"deletionTimestamp": ago(-20)})
    assert told(*objects, evicted, stopping).is_well


def test_distinct_problems_are_listed_and_starting_pods_are_omitted() -> None:
    findings = told(*deployment(crashing(1), waiting("ContainerCreating"), crashing(2), crashing(1))).findings
    assert [(each.subject, each.alike) for each in findings] == [("pod/web-1-0", 1), ("pod/web-1-2", 0)]


def test_a_paused_rollout() -> None:
    objects = deployment(running(), updatedReplicas=0)
    objects[0]["spec"]["paused"] = True
    assert told(*objects).findings[0].command == "kubectl rollout resume deployment/web -n shop"


@pytest.mark.parametrize(
    ("message", "reason", "evidence"),
    [
        ('admission webhook "a.test" denied the request: no latest', Reason.WEBHOOK, "no latest"),
        (
            'pods "web-0" is forbidden: failed quota: q: must specify cpu for: app',
            Reason.QUOTA,
            "must specify cpu for: app",
        ),
        ('pods "web-0" is forbidden: no PriorityClass with name x', Reason.REFUSED, "no PriorityClass with name x"),
    ],
)
def test_failed_create_counts_until_a_pod_is_created(message: str, reason: Reason, evidence: str) -> None:
    set_ = make("StatefulSet", "web", spec={"replicas": 1, **SELECTOR})
    refused = event(set_, "FailedCreate", f"Create Pod web-0 in StatefulSet web failed error: {message}", age_s=9)
    (finding,) = told(set_, refused).findings
    assert (finding.reason, finding.evidence) == (reason, (evidence,))
    assert told(set_, refused, event(set_, "SuccessfulCreate", "")).findings[0].reason is Reason.IN_PROGRESS


def test_stateful_set_stuck_on_an_old_pod_suggests_deleting_it() -> None:
    set_ = make("StatefulSet", "web", spec={"replicas": 1, **SELECTOR}, status={"replicas": 1, "updateRevision": "2"})
    old = pod("web-0", crashing(1), owner=set_, metadata={"labels": {"controller-revision-hash": "1"}})
    assert told(set_, old).findings[0].command == "kubectl delete pod/web-0 -n shop"


def failed_pod(job: dict) -> dict:
    return pod("try", {"state": ended(2)}, owner=job, spec={"restartPolicy": "Never"}, status={"phase": "Failed"})


def test_job_health_depends_on_its_outcome_not_on_failed_attempts() -> None:
    job = make("Job", "sum", spec=SELECTOR, status={"conditions": [condition("Complete")]})
    assert told(job, failed_pod(job)).is_well
    assert unwell(Snapshot([job, failed_pod(job)], now=NOW)) == []
    job["status"]["conditions"] = [condition("Failed", reason="DeadlineExceeded")]
    assert told(job).findings[0].cause == "it has given up: DeadlineExceeded"


def test_cron_job_health_depends_on_its_last_job() -> None:
    cron = make("CronJob", "nightly", spec={"schedule": "@daily"})

    def job(name: str, end: str, age_s: int) -> dict:
        status, born = {"conditions": [condition(end)]}, {"creationTimestamp": ago(age_s)}
        return make("Job", name, owner=cron, spec=SELECTOR, status=status, metadata=born)

    assert told(cron, job("a", "Complete", 10), job("b", "Failed", 99)).is_well
    assert not told(cron, job("a", "Complete", 99), job("b", "Failed", 10)).is_well


def test_suspended_cron_job_is_reported_only_when_asked_about() -> None:
    cron = make("CronJob", "nightly", spec={"suspend": True})
    assert not told(cron).is_well
    assert unwell(Snapshot([cron], now=NOW)) == []
