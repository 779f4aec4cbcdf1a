"""Follows the logs of a changing set of pods: of all their containers, and through their restarts."""

import asyncio
import functools
from collections.abc import Callable, Coroutine, Sequence
from typing import Any, Final

from argosy._base.tasks import background
from argosy._kube.objects import errors, meta, restarts
from argosy._kube.objects.types import JsonObject
from argosy._sdk import retries
from argosy._sdk.caller import RequestSender
from argosy._sdk.pod_logs import containers
from argosy._sdk.pod_logs.cursor import Entry
from argosy._sdk.pod_logs.lines import LogLine, decode_line, gap_line
from argosy._sdk.pod_logs.pod_state import PodState
from argosy._sdk.pod_logs.reader import Output, RunReader, Start
from argosy._sdk.pod_logs.relay import Emit

CATCH_UP_S: Final = 5.0


class PodGroup:
    """Has a task for each container of the pods that it is given. Its owner must call `stop` in the end."""

    def __init__(
        self, client: RequestSender, emit: Emit[list[LogLine]], container: str = "", ignored: Sequence[str] = ()
    ) -> None:
        """Follow only `container`, if it is given, and never those in `ignored`."""
        self.pods: dict[str, PodState] = {}
        """The pods by UID."""
        self._client, self._emit, self._container = client, emit, container
        self._ignored = ignored
        self._tasks: dict[asyncio.Future[None], PodState] = {}
        self._containers: dict[asyncio.Future[None], str] = {}
        self._failure: asyncio.Future[BaseException] = asyncio.get_running_loop().create_future()

    def update(self, pod: JsonObject, start: Start, *, is_gone: bool = False, skips_restarts: bool = False) -> None:
        """Record a pod's state, and start to follow it if it is new.

        With `skips_restarts`, the logs of a new pod begin with each container's latest run.
        """
        is_new = meta.uid(pod) not in self.pods
        if is_new:
            self.pods[meta.uid(pod)] = PodState(self._client, pod)
        state = self.pods[meta.uid(pod)]
        state.update(pod, is_gone=is_gone)
        if not is_new:
            return
        earlier: list[asyncio.Future[None]] = []
        for each in containers.list_containers(pod):
            if self._container not in ("", each["name"]) or each["name"] in self._ignored:
                continue
            runs = containers.list_runs(containers.find_status(pod, each["name"]))
            first = max(runs) if runs and skips_restarts else 0
            own_start = start if runs else Start(start.not_before_ns)
            task = self._spawn(self._follow(state, each["name"], first, own_start, list(earlier)), state)
            if each not in meta.spec(pod)["containers"] and each.get("restartPolicy") != "Always":
                earlier.append(task)
            self._containers[task] = each["name"]

    def _spawn(self, work: Coroutine[Any, Any, None], pod: PodState) -> asyncio.Future[None]:
        task = asyncio.ensure_future(work)
        self._tasks[task] = pod
        task.add_done_callback(self._forget)
        return task

    def _forget(self, task: asyncio.Future[None]) -> None:
        del self._tasks[task]
        self._containers.pop(task, None)
        if not task.cancelled() and (error := task.exception()) and not self._failure.done():
            self._failure.set_result(error)

    async def raise_failure(self) -> None:
        """Wait until a task fails, and raise its exception."""
        raise await background.shield(self._failure)

    async def drain(self) -> None:
        """Wait until all logs have ended. A pod that keeps running for too long is given up with a gap."""
        if self._tasks:
            await asyncio.wait(self._tasks, timeout=retries.outage_patience_s(self._client.patience_s))
        running = {task: pod for task, pod in self._tasks.items() if not pod.is_final}
        await background.cancel_and_wait(*running)
        for pod in dict.fromkeys(running.values()):
            await self._emit([gap_line(pod.name, "", 0, "the pod has not stopped")])
        if self._tasks:
            await asyncio.wait(self._tasks)
        if self._failure.done():
            raise self._failure.result()

    async def catch_up(self) -> None:
        """Wait briefly for the logs of the containers that are done, in pods that will get no further."""
        if done := self._list_done():
            await asyncio.wait(done, timeout=CATCH_UP_S)

    async def finish_ended(self) -> None:
        """Wait until the logs of the containers that are done have been read, however slow the caller is."""
        # Lines follow those of the init containers, so an unfinished one would hold them up for ever.
        while done := [task for task in self._list_done() if not _is_initializing(self._tasks[task].pod)]:
            await asyncio.wait(done, timeout=CATCH_UP_S)

    def _list_done(self) -> list[asyncio.Future[None]]:
        pods = {task: state.pod for task, state in self._tasks.items() if not task.done()}
        return [task for task, pod in pods.items() if _is_done(pod, self._containers[task])]

    async def give_up(self, is_missed: Callable[[JsonObject], bool]) -> None:
        """Stop reading, and report a gap for each pod whose logs have begun and not ended, if `is_missed` is true."""
        unread = dict.fromkeys(self._tasks.values())
        await self.stop()
        for pod in unread:
            if is_missed(pod.pod) and any(map(containers.list_runs, containers.list_statuses(pod.pod))):
                await self._emit([gap_line(pod.name, "", 0, "the pod has not stopped")])

    async def stop(self) -> None:
        """Stop reading."""
        await background.cancel_and_wait(*self._tasks)

    async def _follow(
        self, pod: PodState, container: str, number: int, start: Start, earlier: list[asyncio.Future[None]]
    ) -> None:
        """Read a container's runs from `number` on. Its lines follow those of the init containers in `earlier`."""
        end_ns = 0
        while True:
            runs = containers.list_runs(containers.find_status(pod.pod, container))
            found = min((each for each in runs if each >= number), default=None)
            if found is None:
                if pod.is_final or _is_done(pod.pod, container):
                    return
                await pod.wait_for_change()
                continue
            if earlier:
                await asyncio.wait(earlier)
            # A kubelet that restarts also replaces a container that it had created but not started, which has no log.
            if found > number and containers.may_restart(pod.pod, container):
                await self._report_gap(pod, container, number, "the kubelet keeps only a container's last two runs")
            report_gap = functools.partial(self._report_gap, pod, container, found)
            output = Output(functools.partial(self._deliver, pod, container, found), report_gap, is_patient=True)
            reader = RunReader(pod, container, found, start, output, end_ns)
            try:
                await reader.read()
            except errors.ApiError as error:
                if self._client.is_closed() or error.code == 403:  # Without the permission, no log would ever come.
                    raise
                await report_gap(error.message)
            number, start = found + 1, Start(start.not_before_ns)
            end_ns = reader.cursor.end_ns if reader.cursor.timestamp else end_ns

    async def _deliver(self, pod: PodState, container: str, number: int, entries: list[Entry]) -> None:
        await self._emit(
            [
                LogLine(pod.name, container, number, timestamp.decode(), decode_line(data[text_start:]))
                for timestamp, data, text_start in entries
            ]
        )

    async def _report_gap(self, pod: PodState, container: str, number: int, reason: str) -> None:
        await self._emit([gap_line(pod.name, container, number, reason)])


def _is_initializing(pod: JsonObject) -> bool:
    plain = [each for each in meta.spec(pod).get("initContainers") or () if each.get("restartPolicy") != "Always"]
    states = {each["name"]: containers.find_status(pod, each["name"]).get("state") or {} for each in plain}
    return any("running" in state or not _is_done(pod, name) for name, state in states.items())


def _is_done(pod: JsonObject, container: str) -> bool:
    has_ended = containers.has_ended(pod, container) and not restarts.has_restart_all_rule(meta.spec(pod))
    return has_ended or _has_initialized(pod, container)


def _has_initialized(pod: JsonObject, container: str) -> bool:
    """Return whether a container is an init container that has done its work, or that a later one has overtaken."""
    specs = meta.spec(pod).get("initContainers") or ()
    if not any(each["name"] == container and each.get("restartPolicy") != "Always" for each in specs):
        return False
    ended = (containers.find_status(pod, container).get("state") or {}).get("terminated") or {}
    return ended.get("exitCode") == 0 or meta.status(pod).get("phase") == "Running"
