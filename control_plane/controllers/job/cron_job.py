"""The CronJob controller, which creates Jobs on a schedule and deletes those beyond the history limits.

Upstream: `pkg/controller/cronjob/cronjob_controllerv2.go`. A Job's name is derived from its scheduled time, so it
cannot be created twice.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime
from email.utils import formatdate
from typing import Final

from argosy._kube.objects import conditions, cron, cron_jobs, meta
from argosy._kube.objects.cron import CronError, Schedule
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.times import parse_rfc3339, rfc3339
from argosy._kube.objects.types import JsonObject
from argosy._sdk.controllers.controller import controlled_by
from argosy._servers.lookup.resource_names import CRON_JOBS, JOBS
from argosy.control_plane.controllers.base import CONTROLLER_INDEX, Context, Controller, by_controller
from argosy.control_plane.controllers.common.equality import semantically_equal
from argosy.control_plane.controllers.job import pods as job_pods

MAX_MISSED_SCHEDULES: Final = 100
REQUEUE_MARGIN_S: Final = 0.1
"""The margin added to a requeue, so that the controller never wakes before the scheduled time."""
SCHEDULED_TIME_ANNOTATION: Final = "batch.kubernetes.io/cronjob-scheduled-timestamp"
NEVER_FIRES_MESSAGE: Final = "time difference between two schedules is less than 1 second"
TOO_MANY_MISSED_MESSAGE: Final = (
    "too many missed start times. Set or decrease .spec.startingDeadlineSeconds or check clock skew"
)
TZ_UNSUPPORTED_MESSAGE: Final = (
    "is not officially supported, see https://kubernetes.io/docs/concepts/workloads/controllers/cron-jobs/ "
    "for more details"
)


class CronJobController(Controller):
    """The controller that creates Jobs on each CronJob's schedule and deletes old ones."""

    name = "cronjob-controller"
    watches = (CRON_JOBS, JOBS)
    writes = (CRON_JOBS, JOBS)

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self._cron_jobs = self.informer(CRON_JOBS)
        self._jobs = self.informer(JOBS)
        self._jobs.add_index(CONTROLLER_INDEX, by_controller)
        self._cron_jobs.add_handler(added=self.enqueue, updated=self._updated, deleted=self.enqueue)
        self._jobs.add_handler(added=self._job_changed, updated=self._job_updated, deleted=self._job_changed)

    @property
    def workers(self) -> int:
        """The number of CronJobs that are reconciled concurrently."""
        return self.config.concurrent_cron_job_syncs

    def _updated(self, old: JsonObject, new: JsonObject) -> None:
        before, after = meta.spec(old), meta.spec(new)
        if all(before.get(field) == after.get(field) for field in ("schedule", "timeZone")):
            self.enqueue(new)
            return
        # Wait for the new schedule's next time, because its past times do not count as missed.
        try:
            schedule = parse_schedule(new)
        except CronError:
            message = f"unparseable schedule for cronjob: {after.get('schedule')}"
            self.events.event(new, "Warning", "UnParseableCronJobSchedule", message)
            return
        wait_s = seconds_until_next_run(schedule, self.host.clock.now())
        if wait_s is not None:
            self.queue.add_after(meta.key(new), wait_s)

    def _job_changed(self, job: JsonObject) -> None:
        reference = meta.controller_of(job)
        if reference is None or reference.get("kind") != "CronJob":
            return
        found = self._cron_jobs.get(f"{meta.namespace(job)}/{reference.get('name')}")
        if found is not None and meta.uid(found) == reference.get("uid"):
            self.enqueue(found)

    def _job_updated(self, old: JsonObject, new: JsonObject) -> None:
        if meta.controller_of(old) != meta.controller_of(new):
            self._job_changed(old)
        self._job_changed(new)

    async def reconcile(self, key: str) -> float | None:
        """Delete a CronJob's old Jobs, start a new one if it is due, and update the CronJob's status."""
        cron_job = self._cron_jobs.get(key)
        if cron_job is None or self.is_behind(key):
            return None
        jobs = controlled_by(self._jobs, cron_job)
        status: JsonObject = {**meta.status(cron_job), "active": list(meta.status(cron_job).get("active") or ())}
        try:
            await self._remove_old(cron_job, jobs, status)
            await self._observe(cron_job, jobs, status)
            return await self._sync(cron_job, status)
        finally:
            # Record the completed steps even if a later one failed.
            await self._write(key, cron_job, status)

    async def _write(self, key: str, cron_job: JsonObject, status: JsonObject) -> None:
        if not semantically_equal(status, meta.status(cron_job)):
            new = {name: value for name, value in status.items() if value not in ([], None)}
            self.wrote(key, CRON_JOBS, await self.writer(CRON_JOBS).update_status({**cron_job, "status": new}))

    # Tracking existing Jobs.

    async def _remove_old(self, cron_job: JsonObject, jobs: Sequence[JsonObject], status: JsonObject) -> None:
        for kind, field in (("Complete", "successfulJobsHistoryLimit"), ("Failed", "failedJobsHistoryLimit")):
            limit = meta.spec(cron_job).get(field)
            if limit is None:
                continue
            finished = [job for job in jobs if conditions.is_true(job, kind) and not meta.is_deleting(job)]
            finished.sort(key=_start_order)
            for job in finished[: max(0, len(finished) - int(limit))]:
                await self._delete(cron_job, job, status)

    async def _delete(self, cron_job: JsonObject, job: JsonObject, status: JsonObject) -> bool:
        """Delete the Job. Return whether it is now gone or being deleted."""
        try:
            await self.writer(JOBS).delete(
                meta.name(job), namespace=meta.namespace(job), uid=meta.uid(job), propagation="Background"
            )
        except ApiError as error:
            if error.code != 404:
                self.events.event(cron_job, "Warning", "FailedDelete", f"Deleted job: {error.message}")
                return False
        _remove_from_active(status, meta.uid(job))
        self.events.event(cron_job, "Normal", "SuccessfulDelete", f"Deleted job {meta.name(job)}")
        return True

    async def _observe(self, cron_job: JsonObject, jobs: Sequence[JsonObject], status: JsonObject) -> None:
        active = {item.get("uid") for item in status["active"]}
        for job in jobs:
            listed, name = meta.uid(job) in active, meta.name(job)
            if not job_pods.is_finished(job):
                if not listed:
                    message = f"Saw a job that the controller did not create or forgot: {name}"
                    self.events.event(cron_job, "Warning", "UnexpectedJob", message)
                continue
            complete = conditions.is_true(job, "Complete")
            if listed:
                _remove_from_active(status, meta.uid(job))
                message = f"Saw completed job: {name}, condition: {'Complete' if complete else 'Failed'}"
                self.events.event(cron_job, "Normal", "SawCompletedJob", message)
            ended = meta.status(job).get("completionTime")
            if complete and ended and ended > (status.get("lastSuccessfulTime") or ""):
                status["lastSuccessfulTime"] = ended
        uids = {meta.uid(job) for job in jobs}
        for item in list(status["active"]):
            # Check with the API server, because the cache may not show a newly created Job yet.
            if item.get("uid") not in uids and await self._live(item) is None:
                self.events.event(cron_job, "Normal", "MissingJob", f"Active job went missing: {item.get('name')}")
                _remove_from_active(status, str(item.get("uid")))

    async def _live(self, item: JsonObject) -> JsonObject | None:
        try:
            return await self.reader(JOBS).get(str(item.get("name")), namespace=str(item.get("namespace")))
        except ApiError as error:
            if error.code == 404:
                return None
            raise

    # Creating the next Job.

    async def _sync(self, cron_job: JsonObject, status: JsonObject) -> float | None:
        """Create the Job that is due, if any. Return the seconds until the next scheduled time."""
        spec, now = meta.spec(cron_job), self.host.clock.now()
        if meta.is_deleting(cron_job):
            return None
        schedule = self._schedule(cron_job)
        if schedule is None:
            return None
        since_s = _earliest(cron_job, status)
        deadline_s = spec.get("startingDeadlineSeconds")
        if deadline_s is not None:
            since_s = max(since_s, now - float(deadline_s))
        due = find_latest_run(schedule, since_s, now)
        if due is None:
            message = f"invalid schedule: {spec.get('schedule')} : {NEVER_FIRES_MESSAGE}"
            self.events.event(cron_job, "Warning", "InvalidSchedule", message)
            return None
        if due.has_too_many_missed:
            self.events.event(cron_job, "Warning", "TooManyMissedTimes", TOO_MANY_MISSED_MESSAGE)
        requeue_s = seconds_until_next_run(schedule, now)
        if due.at_s is None:
            return requeue_s
        if deadline_s is not None and due.at_s + float(deadline_s) < now:
            shown = formatdate(due.at_s)
            message = f"Missed scheduled time to start a job: {shown.replace('-0000', '+0000')}"
            self.events.event(cron_job, "Warning", "MissSchedule", message)
            return requeue_s
        name = job_name(cron_job, due.at_s)
        last = status.get("lastScheduleTime")
        if any(item.get("name") == name for item in status["active"]) or last == rfc3339(due.at_s):
            return requeue_s
        policy = spec.get("concurrencyPolicy")
        if policy == "Forbid" and status["active"]:
            message = "Not starting job because prior execution is running and concurrency policy is Forbid"
            self.events.event(cron_job, "Normal", "JobAlreadyActive", message)
            return requeue_s
        if policy == "Replace":
            await self._replace(cron_job, status)
        await self._create(cron_job, status, due.at_s)
        return requeue_s

    def _schedule(self, cron_job: JsonObject) -> Schedule | None:
        """Return the parsed schedule, or None if the CronJob is suspended or its schedule or time zone is invalid."""
        spec = meta.spec(cron_job)
        text, zone = str(spec.get("schedule") or ""), spec.get("timeZone")
        try:
            if zone is not None:
                cron.load_time_zone(str(zone))
        except CronError as error:
            message = f'invalid timeZone: "{zone}": {error}'
            self.events.event(cron_job, "Warning", "UnknownTimeZone", message)
            return None
        if spec.get("suspend"):
            return None
        if "TZ" in text:
            message = f'CRON_TZ or TZ used in schedule "{text}" {TZ_UNSUPPORTED_MESSAGE}'
            self.events.event(cron_job, "Warning", "UnsupportedSchedule", message)
        try:
            return parse_schedule(cron_job)
        except CronError as error:
            message = f'unparseable schedule: "{text}" : {error}'
            self.events.event(cron_job, "Warning", "UnparseableSchedule", message)
            return None

    async def _replace(self, cron_job: JsonObject, status: JsonObject) -> None:
        """Delete the active Jobs. Raises JobReplaceError or ApiError on failure, so that no new Job is created."""
        for item in list(status["active"]):
            job = await self._live(item)
            if job is None:
                _remove_from_active(status, str(item.get("uid")))
            elif not await self._delete(cron_job, job, status):
                raise JobReplaceError(f"could not replace job {meta.key(job)}")

    async def _create(self, cron_job: JsonObject, status: JsonObject, at_s: float) -> None:
        try:
            job = await self.writer(JOBS).create(new_job(cron_job, at_s))
        except ApiError as error:
            if error.namespace_terminating:
                raise
            if error.reason != "AlreadyExists":
                self.events.event(cron_job, "Warning", "FailedCreate", f"Error creating job: {error.message}")
                raise
            name = job_name(cron_job, at_s)
            job = await self.reader(JOBS).get(name, namespace=meta.namespace(cron_job))
            owner = meta.controller_of(job)
            if owner is None or owner.get("uid") != meta.uid(cron_job):
                return
        else:
            self.events.event(cron_job, "Normal", "SuccessfulCreate", f"Created job {meta.name(job)}")
        reference = {
            "apiVersion": "batch/v1",
            "kind": "Job",
            "namespace": meta.namespace(job),
            "name": meta.name(job),
            "uid": meta.uid(job),
            "resourceVersion": meta.resource_version(job),
        }
        status["active"] = [*status["active"], reference]
        status["lastScheduleTime"] = rfc3339(at_s)


class JobReplaceError(Exception):
    """A running Job could not be deleted under the Replace concurrency policy."""


@dataclass(frozen=True)
class ScheduledRun:
    """A CronJob's most recent scheduled time, and whether too many scheduled times were missed."""

    at_s: float | None
    """The most recent scheduled time in Unix seconds, or None if none has passed yet."""
    has_too_many_missed: bool


def parse_schedule(cron_job: JsonObject) -> Schedule:
    """Parse the CronJob's schedule in its time zone. Raises CronError if either is invalid."""
    spec = meta.spec(cron_job)
    return cron.parse(str(spec.get("schedule") or ""), str(spec.get("timeZone") or ""))


def find_latest_run(schedule: Schedule, since_s: float, now: float) -> ScheduledRun | None:
    """Find the most recent scheduled time after `since_s`. Return None if the schedule never fires."""
    first = schedule.next_time(since_s)
    second = None if first is None else schedule.next_time(first)
    if first is None or second is None:
        return None
    if now < first:
        return ScheduledRun(None, False)
    missed = int(now - first) // max(1, int(second - first)) + 1
    return ScheduledRun(schedule.latest_time(since_s, now), missed > MAX_MISSED_SCHEDULES)


def seconds_until_next_run(schedule: Schedule, now: float) -> float | None:
    """Return the seconds until the schedule's next time, plus a small margin, or None if there is no next time."""
    at = schedule.next_time(now)
    return None if at is None else at + REQUEUE_MARGIN_S - now


def job_name(cron_job: JsonObject, at_s: float) -> str:
    """Return the name of the Job for the scheduled time `at_s`: the CronJob's name followed by that time in Unix
    minutes.
    """
    return f"{meta.name(cron_job)}-{int(at_s) // 60}"


def new_job(cron_job: JsonObject, at_s: float) -> JsonObject:
    """Build the Job for the CronJob's run that is scheduled at the Unix time `at_s`."""
    spec = meta.spec(cron_job)
    zone = cron.load_time_zone(str(spec["timeZone"])) if spec.get("timeZone") else cron.load_time_zone("UTC")
    shown = datetime.fromtimestamp(at_s, zone).isoformat()
    annotations = {SCHEDULED_TIME_ANNOTATION: shown.replace("+00:00", "Z")}
    return cron_jobs.build_job(cron_job, job_name(cron_job, at_s), annotations)


def _earliest(cron_job: JsonObject, status: JsonObject) -> float:
    """Return the time before which missed runs are ignored: the last scheduled time, or else the creation time."""
    stamp = status.get("lastScheduleTime") or meta.metadata(cron_job).get("creationTimestamp")
    return parse_rfc3339(stamp) if stamp else 0.0


def _start_order(job: JsonObject) -> tuple[bool, str, str]:
    began = meta.status(job).get("startTime")
    return not began, began or "", meta.name(job)


def _remove_from_active(status: JsonObject, uid: str) -> None:
    status["active"] = [item for item in status["active"] if item.get("uid") != uid]
