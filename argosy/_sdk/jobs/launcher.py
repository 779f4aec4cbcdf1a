"""Runs the Jobs of one client: shares its watches among them, and deletes each at its end, however that comes."""

import asyncio
import contextlib
from collections.abc import AsyncIterator, Callable, Coroutine, Iterator
from dataclasses import dataclass, replace
from typing import Any, Final

from argosy._base import logs
from argosy._base.tasks import background
from argosy._kube.objects import errors, field_selectors, meta
from argosy._kube.objects.types import JsonObject
from argosy._sdk.jobs import file_layout, manifest, ownership
from argosy._sdk.jobs.dependents import Dependents, FindResource
from argosy._sdk.jobs.options import Progress, RunOptions
from argosy._sdk.jobs.ownership import RUN_LABEL, Creation
from argosy._sdk.jobs.results import JobFailed, JobResult
from argosy._sdk.jobs.shared_watch import Listener, SharedWatch
from argosy._sdk.jobs.tracker import JobTracker
from argosy._sdk.listing.selection import pod_selectors
from argosy._sdk.pod_logs.relay import Emit
from argosy._sdk.pods import Pods
from argosy._sdk.resource import Resource
from argosy._sdk.results import Event

MAX_NAME_ATTEMPTS: Final = 5

log = logs.get("argosy.jobs")


@dataclass
class _CreationListener:
    creation: Creation
    failure: BaseException | None = None
    last: Event | None = None
    """The latest event of the created Job."""

    def on_event(self, event: Event) -> None:
        if event.object["kind"] == "Job":
            self.creation.observe(event.object)
            if meta.uid(event.object) == meta.uid(self.creation.job or {}):
                self.last = event

    def on_failure(self, error: BaseException) -> None:
        self.failure = error


class Launcher:
    """The running Jobs of one client."""

    def __init__(self, jobs: Resource, pods: Pods, find_resource: FindResource) -> None:
        self._jobs, self._pods = jobs.lean(), pods.lean()
        self._pod_commands, self._find_resource = pods, find_resource
        self._watches: dict[tuple[str, ...], SharedWatch] = {}
        self._runs: set[asyncio.Task[Any]] = set()
        self._leftovers: set[asyncio.Future[Any]] = set()
        """The deletions and stopped watches that may outlive their run."""

    async def run(self, job: JsonObject, options: RunOptions, emit: Emit[Progress]) -> None:
        """Create a Job and follow it to its end."""
        keep, main = bool(options.keep), options.main_container
        if options.files.output_dir is not None:  # A wrong path should not show only once the work is done.
            options.files.output_dir.mkdir(parents=True, exist_ok=True)
        with self._registered():
            for attempts_left in reversed(range(MAX_NAME_ATTEMPTS)):
                prepared = manifest.prepare(
                    job, options.namespace, keep=keep, main_container=main, files=options.files
                )
                creation = Creation(self._jobs, prepared)
                try:
                    await self._create_and_follow(creation, options, emit)
                    return
                except errors.ApiError as error:
                    is_name_taken = error.reason == "AlreadyExists" and creation.job is None
                    if not is_name_taken or meta.metadata(job).get("name") or not attempts_left:
                        raise

    async def _create_and_follow(self, creation: Creation, options: RunOptions, emit: Emit[Progress]) -> None:
        listener, tracker = _CreationListener(creation), None
        dependents = Dependents(options.objects, self._find_resource)
        async with contextlib.AsyncExitStack() as stack:
            # Both watches run before the Job exists, so that they miss nothing and a missing permission shows early.
            await stack.enter_async_context(self._listening(creation.manifest, listener))
            if listener.failure is not None:
                raise listener.failure
            try:
                job = await creation.create(options.limits.pending_timeout_s, emit)
                tracker = JobTracker(self._jobs, self._pod_commands, job, emit, options)
                if listener.last is not None:
                    tracker.on_event(listener.last)
                await stack.enter_async_context(self._listening(creation.manifest, tracker))
                await dependents.create(job)
                result = await _follow(tracker, emit)
            finally:
                try:
                    if tracker is not None:
                        await tracker.close()
                finally:  # A second cancellation can interrupt that.
                    if not options.keep:
                        await self._finish(self._delete(meta.key(creation.manifest), creation, tracker, dependents))
        await emit(result)

    async def attach(self, name: str, options: RunOptions, emit: Emit[Progress]) -> None:
        """Follow an existing Job to its end."""
        with self._registered():
            job, keep = await self._jobs.get(name, namespace=options.namespace), options.keep
            tracker = JobTracker(self._jobs, self._pod_commands, job, emit, _complete_options(job, options))
            async with contextlib.AsyncExitStack() as stack:
                try:
                    await stack.enter_async_context(self._listening(job, tracker))
                    result = await _follow(tracker, emit)
                finally:
                    try:
                        await tracker.close()
                    finally:
                        # Until the Job has an outcome, the program that started it may still be following it too.
                        if (ownership.is_disposable(job) and tracker.has_outcome) if keep is None else not keep:
                            await self._finish(self._delete(meta.key(job), None, tracker, None))
            await emit(result)

    async def close(self) -> None:
        """Cancel all runs, and wait until their Jobs are deleted."""
        for task in self._runs:
            if not task.cancelling():
                task.cancel()
        while pending := self._runs | self._leftovers:
            await asyncio.wait(pending)

    @contextlib.contextmanager
    def _registered(self) -> Iterator[None]:
        task = asyncio.current_task()
        assert task is not None
        self._runs.add(task)
        try:
            yield
        finally:
            self._runs.discard(task)

    async def _finish(self, work: Coroutine[Any, Any, None]) -> None:
        """Await work that must be done even if the caller is cancelled again."""
        await background.shield(self._keep_until_done(background.spawn(work, "Job deletion")))

    def _keep_until_done[T](self, task: asyncio.Future[T]) -> asyncio.Future[T]:
        self._leftovers.add(task)
        task.add_done_callback(self._leftovers.discard)
        return task

    async def _delete(
        self, key: str, creation: Creation | None, tracker: JobTracker | None, dependents: Dependents | None
    ) -> None:
        try:
            if tracker is not None:
                await ownership.delete(self._jobs, tracker.job)
                if dependents is not None:
                    await dependents.delete()
                await tracker.wait_for_pod_deletion()
            elif creation is not None and (job := await creation.find()) is not None:
                await ownership.delete(self._jobs, job)
        except errors.ApiError as error:
            # Raising this would hide the Job's own outcome.
            log.warning("cannot delete Job, so it may remain", job=key, error=error.message)

    @contextlib.asynccontextmanager
    async def _listening(self, job: JsonObject, listener: Listener) -> AsyncIterator[None]:
        """Pass the events of a Job and its pods to a listener. The block starts once both have been listed."""
        if RUN_LABEL in meta.labels(job) and RUN_LABEL in meta.labels(meta.spec(job)["template"]):
            job_selectors = own_pods = RUN_LABEL, ""
        else:
            job_selectors, own_pods = ("", field_selectors.for_name(meta.name(job))), pod_selectors(job)
        with (
            self._watch(self._jobs, job, job_selectors, listener) as jobs,
            self._watch(self._pods, job, own_pods, listener) as pods,
        ):
            await jobs.has_listed.wait()
            await pods.has_listed.wait()
            yield

    @contextlib.contextmanager
    def _watch(
        self, resource: Resource, job: JsonObject, selectors: tuple[str, str], listener: Listener
    ) -> Iterator[SharedWatch]:
        key = (resource.plural, meta.namespace(job), *selectors)
        forget: Callable[[], object] = lambda: self._watches.pop(key)  # noqa: E731
        if key not in self._watches:
            self._watches[key] = SharedWatch(resource, meta.namespace(job), *selectors, forget)
        watch = self._watches[key]
        watch.add(meta.name(job), listener)
        try:
            yield watch
        finally:
            watch.remove(meta.name(job), listener)
            if not watch.listeners and self._watches.get(key) is watch:
                forget()
                self._keep_until_done(watch.task).cancel()


def _complete_options(job: JsonObject, options: RunOptions) -> RunOptions:
    """Add the outputs with which an existing Job was created. Raises ApiError 400 if the arguments do not fit it."""
    if options.main_container:
        manifest.check_main_container(meta.spec(meta.spec(job)["template"]), options.main_container)
    inputs, outputs = file_layout.read_recorded(job)
    if set(inputs) != set(map(str, options.files.inputs)):
        expected = ", ".join(inputs) or "none"
        raise errors.bad_request(f"pass the inputs with which Job {meta.name(job)} was created: {expected}")
    if outputs and options.files.output_dir is None:
        raise errors.bad_request(f"pass output_dir, because Job {meta.name(job)} has outputs: {', '.join(outputs)}")
    return replace(options, files=replace(options.files, outputs=outputs))


async def _follow(tracker: JobTracker, emit: Emit[Progress]) -> JobResult:
    """Follow a Job, and wait until the caller has handled its lines, which its deletion would take away."""
    loop, is_handled = asyncio.get_running_loop(), asyncio.Event()

    async def await_caller() -> None:
        await emit(lambda: loop.call_soon_threadsafe(is_handled.set))
        await is_handled.wait()
        tracker.has_outcome = True

    try:
        result = await tracker.follow()
    except JobFailed:
        await await_caller()
        raise
    await await_caller()
    return result
