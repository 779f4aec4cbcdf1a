"""Copies a Job's files into and out of its pods, through the helpers that `file_layout.py` adds.

Every step can be repeated after a lost connection. Outputs first go to a hidden directory, so that only the whole
files of the attempts that count appear in the caller's.
"""

import asyncio
import contextlib
import functools
import os
import shutil
import tarfile
import tempfile
from collections.abc import Awaitable, Callable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path, PurePosixPath
from typing import Final

from argosy._base.errors import describe_error
from argosy._base.host import real_host
from argosy._base.tasks import background
from argosy._kube.objects import errors, meta
from argosy._kube.objects.types import JsonObject
from argosy._sdk import retries
from argosy._sdk.file_copy import archives, commands, copying
from argosy._sdk.jobs import disruptions, file_layout, roles
from argosy._sdk.jobs.failures import Cause, Failure
from argosy._sdk.jobs.file_layout import HOME, TREE, Files
from argosy._sdk.jobs.roles import INPUT_HELPER, OUTPUT_HELPER
from argosy._sdk.pod_logs import containers
from argosy._sdk.pod_logs.pod_state import PodState
from argosy._sdk.pods import Pods
from argosy._sdk.process import Process

SILENCE_S: Final = 60.0
MAX_DELAY_S: Final = 4.0
MAX_EXIT_WAIT_S: Final = 10.0
"""How long the programs of a pod that is being deleted get to exit, before its files are taken as they are."""
_MISSING_CODE: Final = 44
# A broken upload may still be writing, so each has a directory of its own, and the whole one becomes the tree.
_RECEIVE: Final = f'cd {HOME}; rm -rf upload-*; umask 0; mkdir "$1" && exec tar -xof - -C "$1"'
_START: Final = f'cd {HOME}; [ -d {TREE} ] || mv "$1" {TREE} || exit; mkfifo in 2>/dev/null; echo >in'
# A placeholder has the time 0 until it is written.
_SEND: Final = f"""[ -e "$1/$2" ] && [ -s "$1/$2" -o "$(date -r "$1/$2" +%s)" != 0 ] || exit {_MISSING_CODE}
exec tar -cf - -C "$1" "./$2"
"""
_RELEASE: Final = f"cd {HOME}; mkfifo out 2>/dev/null; echo >out"


@dataclass(frozen=True)
class _Fetched:
    """The outputs of one pod."""

    directory: Path
    is_early: bool
    """Whether its programs may still have been writing."""


class _HelperGone(Exception):
    """The helper no longer runs, so the step has either worked or is moot."""


class Transfers:
    """Has a task for each pod of a Job that has files. Its owner must call `stop` and then `discard`."""

    def __init__(self, pods: Pods, files: Files, main_container: str) -> None:
        self.copying: dict[str, str | None] = {}
        """The UIDs of the pods whose files are on their way, with the error if they have been blocked for long."""
        self.failure: Failure | None = None
        self._pods, self._files, self._main = pods, files, main_container
        self._tasks: dict[str, asyncio.Future[None]] = {}
        self._fetched: dict[str, _Fetched] = {}
        self._staging: Path | None = None

    def serve(self, pod: PodState) -> None:
        """Copy a new pod's files when it is ready for them."""
        if self._files.inputs or self._files.outputs:
            self._tasks[meta.uid(pod.pod)] = background.spawn(self._serve(pod), "Job files")

    async def finish(self) -> None:
        """Wait briefly for the files of the pods that the Job's end is deleting."""
        if tasks := [task for uid, task in self._tasks.items() if self.copying.get(uid, "") is None]:
            await asyncio.wait(tasks, timeout=SILENCE_S)

    async def stop(self) -> None:
        """Stop copying."""
        await background.cancel_and_wait(*self._tasks.values())

    def discard(self) -> None:
        """Remove the files that `deliver` has not moved."""
        if self._staging is not None:
            shutil.rmtree(self._staging, ignore_errors=True)

    def deliver(self, job: JsonObject, pods: Sequence[JsonObject], blamed: str) -> tuple[list[Path], Failure | None]:
        """Move the outputs to the caller's directory, and return them, and a failure if any are missing.

        `pods` has the oldest first, and `blamed` names the one that has failed the Job.
        """
        paths: list[Path] = []
        failure = None
        if self._files.output_dir is None:
            return paths, failure
        for slot, pod in _choose_attempts(job, pods, blamed, self._main).items():
            fetched = self._fetched.get(meta.uid(pod))
            for output in self._files.outputs:
                name = PurePosixPath(output).name
                if is_there := fetched is not None and (fetched.directory / name).exists():
                    target = self._files.output_dir / slot / name
                    try:
                        _move_inside(fetched.directory / name, target, self._files.output_dir.resolve())
                    except OSError as error:  # Raising would lose the other outputs, and hide the Job's own failure.
                        failure = _build_failure(pod, f"cannot write {target}: {error.strerror or error}")
                    else:
                        paths.append(target)
                if not roles.has_succeeded(pod, self._main):
                    continue
                if fetched is None or fetched.is_early:
                    failure = _build_failure(pod, "the pod has stopped before its files were fetched")
                elif not is_there:
                    failure = Failure("OutputMissing", f"has not written {output}", Cause(meta.name(pod)))
        return paths, failure

    async def _serve(self, pod: PodState) -> None:
        try:
            with contextlib.suppress(_HelperGone):
                await self._while_running(pod, INPUT_HELPER, lambda: True, self._upload)
            with contextlib.suppress(_HelperGone):
                is_due = lambda: roles.has_main_ended(pod.pod, self._main) or meta.is_deleting(pod.pod)  # noqa: E731
                await self._while_running(pod, OUTPUT_HELPER, is_due, self._download)
        except (errors.ApiError, commands.CommandError, OSError) as error:
            if not meta.is_deleting(pod.pod):  # Otherwise the pod's own end is the better explanation.
                self.failure = self.failure or _build_failure(pod.pod, describe_error(error))

    async def _while_running(
        self, pod: PodState, helper: str, is_due: Callable[[], bool], work: Callable[[PodState], Awaitable[None]]
    ) -> None:
        """Wait for a helper to run and for `is_due`, and then do the work. Raises _HelperGone if it ends first."""

        def check_helper() -> None:
            has_helper = any(each["name"] == helper for each in containers.list_containers(pod.pod))
            if pod.is_final or not has_helper or containers.has_ended(pod.pod, helper):
                raise _HelperGone

        async def raise_when_gone() -> None:
            while True:
                check_helper()
                await pod.wait_for_change()

        check_helper()
        while not ("running" in roles.find_state(pod.pod, helper) and is_due()):
            await pod.wait_for_change()
            check_helper()
        self.copying[meta.uid(pod.pod)] = None
        try:
            await background.run_with_helper(work(pod), raise_when_gone())
        finally:
            del self.copying[meta.uid(pod.pod)]

    async def _upload(self, pod: PodState) -> None:
        async def send() -> str:
            directory = f"upload-{real_host().rng.token(4).hex()}"
            process = self._exec(pod, INPUT_HELPER, _RECEIVE, directory, stdin=True)
            await commands.run(process, self._pack(pod.pod), silence_s=SILENCE_S)
            return directory

        # tar also succeeds if its input is cut between two files, so the start is a command of its own.
        await self._release(pod, INPUT_HELPER, _START, await self._retry(pod, send))

    def _pack(self, pod: JsonObject) -> Iterator[bytes]:
        for output in file_layout.list_placeholders(pod, self._files):
            member = tarfile.TarInfo(output.strip("/"))
            member.type, member.mode = (tarfile.DIRTYPE, 0o777) if output.endswith("/") else (tarfile.REGTYPE, 0o666)
            yield archives.encode_header(member)
        for path, source in self._files.inputs.items():
            yield from archives.pack(source, str(path).lstrip("/"), is_shared=True)
        yield archives.END

    async def _download(self, pod: PodState) -> None:
        grace_s = meta.metadata(pod.pod).get("deletionGracePeriodSeconds") or 0
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(min(grace_s / 3, MAX_EXIT_WAIT_S)):
                while not roles.has_main_ended(pod.pod, self._main):
                    await pod.wait_for_change()
        is_early = not roles.has_main_ended(pod.pod, self._main)
        assert self._files.output_dir is not None
        if self._staging is None:
            self._files.output_dir.mkdir(parents=True, exist_ok=True)
            self._staging = Path(tempfile.mkdtemp(prefix=".argosy-", dir=self._files.output_dir))
        directory = Path(tempfile.mkdtemp(dir=self._staging))
        for output in map(PurePosixPath, self._files.outputs):
            await self._retry(pod, functools.partial(self._fetch, pod, output, directory))
        self._fetched[meta.uid(pod.pod)] = _Fetched(directory, is_early)
        await self._release(pod, OUTPUT_HELPER, _RELEASE)

    async def _fetch(self, pod: PodState, output: PurePosixPath, directory: Path) -> None:
        process = self._exec(pod, OUTPUT_HELPER, _SEND, f"{HOME}/{TREE}{output.parent}", output.name)
        try:
            skipped = await copying.extract_output(process, output.name, directory / output.name, SILENCE_S)
        except commands.CommandError as error:
            if error.exit_code != _MISSING_CODE:
                raise
        else:
            copying.warn_of_skipped(skipped)

    async def _release(self, pod: PodState, helper: str, script: str, *arguments: str) -> None:
        """Let a helper exit, and go on until the pod's status shows that, which raises _HelperGone."""

        async def send() -> None:
            try:
                await commands.run(self._exec(pod, helper, script, *arguments), silence_s=SILENCE_S)
            except commands.CommandError as error:  # The helper's exit can kill this command.
                raise errors.unavailable(f"cannot end the container {helper}: {error}") from None

        await self._retry(pod, send)
        await asyncio.sleep(SILENCE_S)  # After this, the pod counts as waiting, which has a limit.

    async def _retry[T](self, pod: PodState, step: Callable[[], Awaitable[T]]) -> T:
        """Repeat a step through outages. A long one has the run's own limit, because the Job may replace the pod."""
        client, uid = self._pods.client, meta.uid(pod.pod)
        outage, backoff = retries.Outage(client.patience_s), retries.Backoff(MAX_DELAY_S, MAX_DELAY_S / 8)
        while True:
            try:
                result = await step()
            except errors.ApiError as error:
                # A starting kubelet denies that it has a container, and the status may lag behind a helper's exit.
                now_s, is_denied = asyncio.get_running_loop().time(), error.code in (400, 404)
                may_retry = outage.may_retry(error, now_s, is_temporary=is_denied)
                if client.is_closed() or not (may_retry or retries.is_outage(error)):
                    raise
                if not may_retry:
                    self.copying[uid] = error.message
            else:
                self.copying[uid] = None
                return result
            await asyncio.sleep(backoff.next_delay_s())

    def _exec(self, pod: PodState, helper: str, script: str, *arguments: str, stdin: bool = False) -> Process:
        command = ["sh", "-c", script, helper, *arguments]
        return self._pods.open_exec(pod.name, command, namespace=pod.target.namespace, container=helper, stdin=stdin)


def _build_failure(pod: JsonObject, message: str) -> Failure:
    disruption, _ = disruptions.find_disruption(pod, {}) or (None, "")
    cause = Cause(meta.name(pod), "", disruption.value if disruption else "", message, None, disruption)
    return Failure("TransferFailed", "could not copy its files", cause)


def _choose_attempts(job: JsonObject, pods: Sequence[JsonObject], blamed: str, main: str) -> dict[str, JsonObject]:
    """Return the pods whose files count, by the subdirectory that they get."""
    spec = meta.spec(job)
    is_single = (spec.get("completions") or spec.get("parallelism", 1)) <= 1
    chosen = {}
    for pod in sorted(pods, key=lambda pod: (roles.has_succeeded(pod, main), meta.name(pod) == blamed)):
        if (index := roles.find_index(pod)) is not None:
            chosen[str(index)] = pod
        elif is_single:
            chosen[""] = pod
        elif roles.has_succeeded(pod, main) or meta.name(pod) == blamed:
            chosen[meta.name(pod)] = pod
    return chosen


def _move_inside(source: Path, target: Path, root: Path) -> None:
    """Move a file or merge a directory. Raises OSError, also if a link that `root` already has leads out of it."""
    if not target.parent.resolve().is_relative_to(root):
        raise PermissionError(f"{target} is below a symbolic link that leads it out of {root}")
    if source.is_dir() and target.is_dir():
        for each in source.iterdir():
            _move_inside(each, target / each.name, root)
    else:
        target.parent.mkdir(exist_ok=True)
        os.replace(source, target)
