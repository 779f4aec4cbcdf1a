"""Creates and deletes a Job so that a request without a response can safely be sent again.

The name is fixed before the first attempt, and a label with a random token proves whose Job has that name. The same
label on the pods lets one watch serve all runs in a namespace.
"""

import asyncio
import math
from collections.abc import Awaitable, Callable
from typing import Final

from argosy._base.tasks import background
from argosy._kube.objects import errors, meta
from argosy._kube.objects.types import JsonObject
from argosy._sdk import retries
from argosy._sdk.jobs import failures, limits
from argosy._sdk.jobs.results import JobResult
from argosy._sdk.resource import Resource

RUN_LABEL: Final = "argosy.dev/run"
KEEP_ANNOTATION: Final = "argosy.dev/keep"
"""Records the argument `keep`, which `Jobs.attach` then follows."""
_MAX_DELAY_S: Final = 2.0
_MAX_QUOTA_DELAY_S: Final = 5.0


def is_disposable(job: JsonObject) -> bool:
    """Return whether `Jobs.run` created a Job and would have deleted it."""
    return RUN_LABEL in meta.labels(job) and meta.annotations(job).get(KEEP_ANNOTATION) == "false"


async def through_outages[T](jobs: Resource, request: Callable[[], Awaitable[T]]) -> T:
    """Send a request that is safe to repeat until it gets a definite response, or the client's patience ends."""
    outage, backoff = retries.Outage(jobs.client.patience_s), retries.Backoff(_MAX_DELAY_S)
    while True:
        try:
            return await request()
        except errors.ApiError as error:
            if jobs.client.is_closed() or not outage.may_retry(error, asyncio.get_running_loop().time()):
                raise
        await jobs.pause(backoff.next_delay_s())


class Creation:
    """The attempts to create one Job from the result of `manifest.prepare`."""

    def __init__(self, jobs: Resource, manifest: JsonObject) -> None:
        self.manifest = manifest
        self.job: JsonObject | None = None
        """The stored Job, once a response or a watch has shown it."""
        self._jobs = jobs
        self._sending: asyncio.Future[JsonObject] | None = None

    def observe(self, job: JsonObject) -> None:
        """Take note of a Job with this name, if it is the one that was created here."""
        if self.job is None and meta.labels(job).get(RUN_LABEL) == meta.labels(self.manifest)[RUN_LABEL]:
            self.job = job

    async def create(self, timeout_s: float | None, report: limits.Report) -> JsonObject:
        """Create the Job and return it. Raises JobFailed if a quota has no room for it within `timeout_s`.

        Raises ApiError, with the code 409 if another Job has its name.
        """
        now_s, backoff = asyncio.get_running_loop().time, retries.Backoff(_MAX_QUOTA_DELAY_S, 0.5)
        limit_s = math.inf if timeout_s is None else timeout_s
        deadline_s, is_reported = now_s() + limit_s, False
        while True:
            try:
                return await through_outages(self._jobs, self._attempt)
            except errors.ApiError as error:
                # Creates that arrive together can also fail to update the quota's status.
                if error.reason != "Conflict" and not (error.code == 403 and limits.is_over_quota(error.message)):
                    raise
                cause = failures.Cause(reason="QuotaExceeded", message=error.message)
            if now_s() >= deadline_s:
                failure = limits.build_late_failure(limit_s, cause)
                raise failures.build_error(failure, cause, JobResult(self.manifest, [], [], []))
            if not is_reported:
                is_reported = True
                await report(limits.describe_wait(self.manifest, cause, deadline_s - now_s()))
            await asyncio.sleep(min(backoff.next_delay_s(), deadline_s - now_s()))

    async def _attempt(self) -> JsonObject:
        # A short Job with `ttlSecondsAfterFinished` can be gone again, so the watch's knowledge comes first.
        if self.job is None:
            self._sending = asyncio.ensure_future(self._jobs.create(self.manifest))
            try:
                # A cancelled request could still be applied after `find` has looked for the Job.
                self.job = await background.shield(self._sending)
            except errors.ApiError as error:
                if error.reason != "AlreadyExists" or await self._look_up() is None:
                    raise
        assert self.job is not None
        return self.job

    async def find(self) -> JsonObject | None:
        """Return the Job if any attempt has created it, even one that was cancelled or got no response."""
        if self._sending is not None and self.job is None:
            await asyncio.gather(self._sending, return_exceptions=True)
            await through_outages(self._jobs, self._look_up)
        return self.job

    async def _look_up(self) -> JsonObject | None:
        try:
            self.observe(await self._jobs.get(meta.name(self.manifest), namespace=meta.namespace(self.manifest)))
        except errors.ApiError as error:
            if error.code != 404:
                raise
        return self.job


async def delete(jobs: Resource, job: JsonObject) -> None:
    """Delete a Job with its pods, or an object of its own, unless it is gone or replaced. Raises ApiError."""
    name, namespace, uid = meta.name(job), meta.namespace(job), meta.uid(job)
    try:
        # A Job's default policy would orphan its pods.
        await through_outages(jobs, lambda: jobs.delete(name, namespace=namespace, propagation="Background", uid=uid))
    except errors.ApiError as error:
        if error.code not in (404, 409):
            raise
