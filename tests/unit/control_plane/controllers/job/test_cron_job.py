"""Tests for CronJobs in virtual time: schedules, missed runs, concurrency, history, time zones and errors."""

from typing import Any

import pytest

from argosy._kube.objects import cron, meta
from argosy._kube.objects.times import parse_rfc3339, rfc3339
from argosy._kube.objects.types import JsonObject
from argosy.control_plane.controllers.job import cron_job
from tests.support.scene import scene
from tests.unit.control_plane.controllers.cluster import Cluster, run
from tests.unit.control_plane.controllers.job.world import CRON_JOBS, JOBS, FakeKubelet, job

CONTROLLERS = ("cronjob-controller", "job-controller")
MINUTES = 60


def make_cron_job(schedule: str = "* * * * *", *, job_spec: JsonObject | None = None, **spec: Any) -> JsonObject:
    template = {"metadata": {"labels": {"app": "report"}}, "spec": job(**(job_spec or {}))["spec"]}
    return {
        "apiVersion": "batch/v1",
        "kind": "CronJob",
        "metadata": {"name": "report", "namespace": "default"},
        "spec": {"schedule": schedule, "jobTemplate": template, **spec},
    }


async def get_cron_job(cluster: Cluster) -> JsonObject:
    result = await cluster.get(CRON_JOBS, "default/report")
    assert result is not None
    return result


async def scheduled_minutes(cluster: Cluster) -> list[float]:
    """Return the scheduled time of each existing Job, in minutes of virtual time."""
    names = sorted(meta.name(each) for each in await cluster.list(JOBS))
    return [int(name.rpartition("-")[2]) for name in names]


def minute(cluster: Cluster) -> int:
    return int(cluster.host.clock.now()) // 60


def skip_time(cluster: Cluster, seconds: float) -> None:
    """Jump the clock forward, because simulating an idle hour is slow even in virtual time."""
    cluster.host.clock.skew_s += seconds


def set_clock(cluster: Cluster, time: str) -> None:
    """Move the clock forward to the next `HH:MM` UTC."""
    now = cluster.host.clock.now()
    wanted = parse_rfc3339(f"{rfc3339(now)[:10]}T{time}:00Z")
    skip_time(cluster, (wanted - now) % (24 * 3600))


@scene(run)
async def test_each_scheduled_time_creates_one_job_and_history_is_pruned(cluster: Cluster) -> None:
    cluster.start_controllers(*CONTROLLERS, "garbage-collector-controller")
    FakeKubelet(cluster)
    began = minute(cluster)
    await cluster.create(CRON_JOBS, make_cron_job())
    await cluster.settle(59)
    assert await scheduled_minutes(cluster) == []
    await cluster.settle(6 * MINUTES + 10)
    assert await scheduled_minutes(cluster) == [began + 5, began + 6, began + 7], "three successes are kept"
    [newest] = [each for each in await cluster.list(JOBS) if meta.name(each).endswith(str(began + 7))]
    assert newest["metadata"]["labels"]["app"] == "report"
    stamp = meta.annotations(newest)["batch.kubernetes.io/cronjob-scheduled-timestamp"]
    assert parse_rfc3339(stamp) == (began + 7) * 60
    owner = meta.controller_of(newest)
    assert owner is not None and owner["kind"] == "CronJob"
    status = (await get_cron_job(cluster))["status"]
    assert parse_rfc3339(status["lastScheduleTime"]) == (began + 7) * 60
    assert status["lastSuccessfulTime"] >= status["lastScheduleTime"] and not status.get("active")
    assert len(await cluster.events("SuccessfulCreate")) >= 7
    assert len(await cluster.events("SawCompletedJob")) == 7
    assert len(await cluster.list("pods")) == 3


@scene(run)
async def test_failed_jobs_history_limit_is_enforced(cluster: Cluster) -> None:
    cluster.start_controllers(*CONTROLLERS)
    FakeKubelet(cluster).exit_code = lambda _pod: 1
    await cluster.create(
        CRON_JOBS, make_cron_job(job_spec={"backoffLimit": 0}, failedJobsHistoryLimit=2)
    )  # fmt: skip
    await cluster.settle(5 * MINUTES + 10)
    assert len(await cluster.list(JOBS)) == 2
    assert "lastSuccessfulTime" not in (await get_cron_job(cluster))["status"]


@pytest.mark.parametrize(("policy", "jobs"), [("Allow", 3), ("Forbid", 1), ("Replace", 1)])
@scene(run)
async def test_concurrency_policy_applies_while_the_previous_job_runs(
    cluster: Cluster, *, policy: str, jobs: int
) -> None:
    cluster.start_controllers(*CONTROLLERS, "garbage-collector-controller")
    FakeKubelet(cluster).exit_code = lambda _pod: None
    began = minute(cluster)
    await cluster.create(CRON_JOBS, make_cron_job(concurrencyPolicy=policy))
    await cluster.settle(3 * MINUTES + 15)
    made = await scheduled_minutes(cluster)
    assert len(made) == jobs
    assert made[-1] == began + (1 if policy == "Forbid" else 3)
    active = (await get_cron_job(cluster))["status"]["active"]
    assert sorted(item["name"] for item in active) == [f"report-{each}" for each in made]
    if policy == "Forbid":
        [message] = set(await cluster.events("JobAlreadyActive"))
        assert message.startswith("Not starting job because prior execution is running")
    if policy == "Replace":
        assert len(await cluster.list("pods")) == 1


@scene(run)
async def test_run_skipped_by_forbid_starts_when_the_previous_job_ends(cluster: Cluster) -> None:
    cluster.start_controllers(*CONTROLLERS)
    kubelet = FakeKubelet(cluster)
    kubelet.runs_s = 90.0
    began = minute(cluster)
    await cluster.create(CRON_JOBS, make_cron_job(concurrencyPolicy="Forbid", startingDeadlineSeconds=50))
    await cluster.settle(3 * MINUTES)
    assert (await scheduled_minutes(cluster))[:2] == [began + 1, began + 2], (
        "the second began when the first had ended"
    )


@scene(run)
async def test_suspended_cronjob_creates_no_jobs_and_resumes_from_now(cluster: Cluster) -> None:
    cluster.start_controllers(*CONTROLLERS)
    FakeKubelet(cluster)
    began = minute(cluster)
    await cluster.create(CRON_JOBS, make_cron_job(suspend=True, startingDeadlineSeconds=30))
    await cluster.settle(5 * MINUTES + 40)
    assert await scheduled_minutes(cluster) == []
    await cluster.patch(CRON_JOBS, "default/report", {"spec": {"suspend": False}})
    await cluster.settle(5)
    assert await scheduled_minutes(cluster) == [], "the last time is longer ago than it may be late"
    await cluster.settle(30)
    assert await scheduled_minutes(cluster) == [began + 6]


@scene(run)
async def test_runs_missed_during_controller_downtime_start_only_one_job(cluster: Cluster) -> None:
    first = cluster.start_controllers(*CONTROLLERS)
    FakeKubelet(cluster)
    began = minute(cluster)
    await cluster.create(CRON_JOBS, make_cron_job())
    await cluster.settle(70)
    await cluster.crash(first)
    skip_time(cluster, 150 * MINUTES)
    assert len(await cluster.list(JOBS)) == 1
    cluster.start_controllers(*CONTROLLERS)
    await cluster.settle(10)
    assert await scheduled_minutes(cluster) == [began + 1, began + 151]
    [message] = await cluster.events("TooManyMissedTimes")
    assert message == cron_job.TOO_MANY_MISSED_MESSAGE


@scene(run)
async def test_run_past_its_starting_deadline_is_skipped(cluster: Cluster) -> None:
    first = cluster.start_controllers(*CONTROLLERS)
    await cluster.create(CRON_JOBS, make_cron_job("0 * * * *", startingDeadlineSeconds=600))
    await cluster.settle(5)
    await cluster.crash(first)
    skip_time(cluster, 75 * MINUTES)
    second = cluster.start_controllers(*CONTROLLERS)
    await cluster.settle(10)
    assert await scheduled_minutes(cluster) == []
    await cluster.crash(second)
    skip_time(cluster, 52 * MINUTES)
    cluster.start_controllers(*CONTROLLERS)
    await cluster.settle(10)
    assert len(await scheduled_minutes(cluster)) == 1, "seven minutes late is early enough"


@scene(run)
async def test_changed_schedule_does_not_run_for_past_times(cluster: Cluster) -> None:
    cluster.start_controllers(*CONTROLLERS)
    FakeKubelet(cluster)
    began = minute(cluster)
    await cluster.create(CRON_JOBS, make_cron_job("0 0 1 1 *"))
    await cluster.settle(10 * MINUTES + 5)
    await cluster.patch(CRON_JOBS, "default/report", {"spec": {"schedule": "*/5 * * * *"}})
    await cluster.settle(10)
    assert await scheduled_minutes(cluster) == []
    await cluster.settle(5 * MINUTES)
    assert await scheduled_minutes(cluster) == [began + 15]


@scene(run)
async def test_manually_created_job_gets_an_unexpected_job_event(cluster: Cluster) -> None:
    """The Job is created as `kubectl create job --from=cronjob/report` would."""
    cluster.start_controllers(*CONTROLLERS)
    FakeKubelet(cluster)
    owner = await cluster.create(CRON_JOBS, make_cron_job("0 0 1 1 *"))
    await cluster.settle(2)
    made = job("by-hand")
    made["metadata"]["annotations"] = {"cronjob.kubernetes.io/instantiate": "manual"}
    made["metadata"]["ownerReferences"] = [meta.owner_reference(owner)]
    await cluster.create(JOBS, made)
    await cluster.settle(10)
    assert "by-hand" in (await cluster.events("UnexpectedJob"))[0]
    assert (await get_cron_job(cluster))["status"]["lastSuccessfulTime"]


@scene(run)
async def test_deleted_active_job_gets_a_missing_job_event(cluster: Cluster) -> None:
    cluster.start_controllers(*CONTROLLERS, "garbage-collector-controller")
    FakeKubelet(cluster).exit_code = lambda _pod: None
    await cluster.create(CRON_JOBS, make_cron_job("*/30 * * * *", concurrencyPolicy="Forbid"))
    await cluster.settle(30 * MINUTES + 5)
    [made] = await cluster.list(JOBS)
    await cluster.delete(JOBS, meta.key(made), propagation="Background")
    await cluster.settle(5)
    assert not (await get_cron_job(cluster))["status"].get("active")
    assert await cluster.events("MissingJob") == [f"Active job went missing: {meta.name(made)}"]


@scene(run)
async def test_run_whose_job_name_is_taken_is_skipped(cluster: Cluster) -> None:
    cluster.start_controllers(*CONTROLLERS)
    FakeKubelet(cluster)
    began = minute(cluster)
    await cluster.create(JOBS, job(f"report-{began + 1}"))
    await cluster.create(CRON_JOBS, make_cron_job())
    await cluster.settle(65)
    assert not (await get_cron_job(cluster))["status"].get("active")
    await cluster.settle(MINUTES)
    assert await scheduled_minutes(cluster) == [began + 1, began + 2]


@scene(run)
async def test_schedule_uses_the_cronjob_time_zone(cluster: Cluster) -> None:
    cluster.start_controllers(*CONTROLLERS)
    FakeKubelet(cluster)
    set_clock(cluster, "03:55")
    await cluster.create(CRON_JOBS, make_cron_job("30 9 * * *", timeZone="Asia/Kolkata"))
    await cluster.settle(10 * MINUTES)
    set_clock(cluster, "09:25")
    await cluster.patch(CRON_JOBS, "default/report", {"metadata": {"annotations": {"seen": "again"}}})
    await cluster.settle(10 * MINUTES)
    [made] = await cluster.list(JOBS)
    stamp = meta.annotations(made)["batch.kubernetes.io/cronjob-scheduled-timestamp"]
    assert stamp.endswith("T09:30:00+05:30")
    assert rfc3339(parse_rfc3339(stamp)).endswith("T04:00:00Z")


def test_find_due_returns_the_latest_time_and_flags_too_many_missed() -> None:
    hourly, never = cron.parse("0 * * * *"), cron.parse("0 0 31 2 *")
    zero = parse_rfc3339("2027-01-15T00:00:00Z")
    assert cron_job.find_latest_run(never, zero, zero + 1) is None
    assert cron_job.find_latest_run(hourly, zero, zero + 3599) == cron_job.ScheduledRun(None, False)
    assert cron_job.find_latest_run(hourly, zero, zero + 3600) == cron_job.ScheduledRun(zero + 3600, False)
    assert cron_job.find_latest_run(hourly, zero, zero + 100.5 * 3600) == cron_job.ScheduledRun(
        zero + 100 * 3600, False
    )
    assert cron_job.find_latest_run(hourly, zero, zero + 101.5 * 3600) == cron_job.ScheduledRun(
        zero + 101 * 3600, True
    )
    years = cron_job.find_latest_run(cron.parse("* * * * *"), 0, zero + 30)
    assert years == cron_job.ScheduledRun(zero, True), "and that takes no time"
    assert cron_job.find_latest_run(cron.parse("@every 90s"), zero, zero + 400) == cron_job.ScheduledRun(
        zero + 360, False
    )


@pytest.mark.parametrize(
    ("now", "due"),
    [("2027-01-08T16:30:00Z", "2027-01-08T14:30:00Z"), ("2027-01-11T06:29:00Z", "2027-01-08T14:30:00Z")],
)
def test_find_due_handles_an_irregular_schedule(now: str, due: str) -> None:
    schedule = cron.parse("30 6-16/4 * * 1-5", "UTC")
    last = cron_job.find_latest_run(schedule, parse_rfc3339("2027-01-04T06:30:00Z"), parse_rfc3339(now))
    assert last is not None and last.at_s == parse_rfc3339(due)


@scene(run)
async def test_history_and_last_success_are_updated_when_quota_blocks_the_next_job(cluster: Cluster) -> None:
    cluster.start_controllers(*CONTROLLERS, "resourcequota-controller")
    FakeKubelet(cluster)
    metadata, hard = {"name": "jobs", "namespace": "default"}, {"count/jobs.batch": "1"}
    await cluster.create("resourcequotas", {"metadata": metadata, "spec": {"hard": hard}})
    await cluster.create(CRON_JOBS, make_cron_job())
    await cluster.settle(2 * MINUTES + 10)
    [first] = await scheduled_minutes(cluster)
    assert await cluster.events("FailedCreate") and (await get_cron_job(cluster))["status"]["lastSuccessfulTime"]
    await cluster.patch(CRON_JOBS, "default/report", {"spec": {"successfulJobsHistoryLimit": 0}})
    await cluster.settle(2)
    assert first not in await scheduled_minutes(cluster)


@scene(run)
async def test_owned_jobs_missing_from_status_are_added_to_active(cluster: Cluster) -> None:
    made, due_s = await cluster.create(CRON_JOBS, make_cron_job()), (minute(cluster) + 1) * 60
    for space in ("default", "kube-public"):
        forgotten = cron_job.new_job(made, due_s)
        await cluster.create(JOBS, {**forgotten, "metadata": {**forgotten["metadata"], "namespace": space}})
    cluster.start_controllers("cronjob-controller")
    await cluster.settle(70)
    [active] = (await get_cron_job(cluster))["status"]["active"]
    assert (active["namespace"], active["name"]) == ("default", cron_job.job_name(made, due_s))
    before = await cluster.resource("events").list()
    await cluster.patch(CRON_JOBS, "default/report", {"spec": {"startingDeadlineSeconds": 30}})
    await cluster.settle(2)
    assert (await cluster.resource("events").list()).items == before.items, "that of another namespace is not its own"


@scene(run)
async def test_manually_created_job_updates_last_successful_time(cluster: Cluster) -> None:
    cluster.start_controllers(*CONTROLLERS)
    FakeKubelet(cluster)
    made = await cluster.create(CRON_JOBS, make_cron_job(suspend=True, successfulJobsHistoryLimit=0))
    await cluster.create(JOBS, cron_job.new_job(made, 0))
    await cluster.settle(10)
    assert (await get_cron_job(cluster))["status"]["lastSuccessfulTime"] and not await scheduled_minutes(cluster)
