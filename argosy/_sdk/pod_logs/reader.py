"""Reads the log of one run of a container to its end, through any number of requests.

The end of a response proves nothing, because the API server also ends it cleanly when the kubelet dies. A log is
complete when the pod's status says that the run is over, and a later request finds no further line.
"""

import asyncio
import contextlib
import itertools
import math
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any, Final

from argosy._base.tasks import background
from argosy._kube.objects import errors
from argosy._kube.objects.types import JsonObject
from argosy._sdk import retries
from argosy._sdk.pod_logs import containers
from argosy._sdk.pod_logs.containers import Run
from argosy._sdk.pod_logs.cursor import GAP, NS_PER_S, Entry, LogCursor, PositionLost, first_time_ns, parse_ns
from argosy._sdk.pod_logs.pod_state import PodState, request_log

FIRST_DELAY_S: Final = 1.0
"""How long the status may take to report an exit before the log is requested again."""
MAX_DELAY_S: Final = 4.0
STALL_S: Final = 15.0
"""How long a response may be silent although its container has exited. A lost node never ends its responses."""
STATUS_LAG_S: Final = 3.0
MAX_TAIL_LINES: Final = 32
SAMPLE_INTERVAL_S: Final = 2.0
"""How often a reader that may lag samples the newest file. A kubelet rotates every 10 s, and at most every 3 s."""
BUSY_BYTES: Final = 256 << 10
"""A reader may lag if it receives this much within that interval."""
SAMPLE_BYTES: Final = 64 << 10
ROTATED: Final = "the log was rotated before they were read"
EPOCH: Final = "1970-01-01T00:00:01Z"
_TIMESTAMP_BYTES: Final = 64


@dataclass(frozen=True)
class Start:
    """Where in a log to start. The default is its beginning."""

    not_before_ns: int = 0
    since_s: float = 0.0
    tail_lines: int | None = None


@dataclass(frozen=True)
class Output:
    """Receives what a reader finds. The reader waits for each call."""

    lines: Callable[[list[Entry]], Awaitable[None]]
    gap: Callable[[str], Awaitable[None]]
    """Called with the reason why lines may be lost."""
    is_patient: bool = False
    """Whether an unreachable log is retried for as long as its container runs."""


class _OtherRun(Exception):
    """A response is the log of a later run than the status had promised."""


class RunReader:
    """Delivers each line of one run exactly once, or reports a gap."""

    def __init__(
        self, pod: PodState, container: str, number: int, start: Start, output: Output, earlier_end_ns: int = 0
    ) -> None:
        """Prepare to read the run with the restart count `number`. The earlier runs end at `earlier_end_ns`."""
        self.cursor = LogCursor(max(start.not_before_ns, earlier_end_ns))
        self._pod, self._container, self._number, self._output = pod, container, number, output
        self._earlier_end_ns = earlier_end_ns
        self._now_s = asyncio.get_running_loop().time
        self._tail_lines = start.tail_lines
        self._since_at_s = self._now_s() - start.since_s if start.since_s else None
        self._may_restart = containers.may_restart(pod.pod, container)
        self._is_superseded = False
        """Whether the kubelet has shown that the next run exists, which the status may not say yet."""
        self._is_caught_up = False
        """Whether a response has ended cleanly, and no server has been unreachable since.

        If the log then disappears, as a deleted pod's does at once, that response is trusted to have been complete.
        """
        self._last_rest: bytes | None = None
        """The unfinished line at the end of the latest response, if that was requested after the run's end."""
        self._backoff = retries.Backoff(MAX_DELAY_S, FIRST_DELAY_S)
        self._outage = retries.Outage(pod.client.patience_s)
        self._waiting_since_s = math.inf
        self._received_bytes = 0

    async def read(self) -> None:
        """Deliver the log until it is complete. Raises ApiError if it cannot be read for too long."""
        while (run := self._find_run()) is not None:
            try:
                if await self._attempt(run):
                    break
                self._outage.end()
                is_urgent = self._is_over(self._find_run())
            except errors.ApiError as error:
                if self._is_caught_up and run.is_over and error.code in (400, 404):
                    break
                self._check_retry(error, run)
                is_urgent = False
            if not is_urgent:
                await self._pod.wait_for_change(self._backoff.next_delay_s())
        if run is None and not self._is_caught_up:
            cause = "the pod was deleted" if self._pod.is_gone else "the container was replaced"
            await self._output.gap(f"{cause} before its log was read to the end")
        else:
            await self._check_samples(run)

    async def _check_samples(self, run: Run | None) -> None:
        """Report a gap if the log has ended without a line that it is known to have had."""
        samples_ns = self.cursor.samples_ns
        if self._may_restart:  # A sample can be from the next run.
            end_ns = parse_ns(run.state["finishedAt"]) if run and run.state.get("finishedAt") else 0
            samples_ns = [each for each in samples_ns if each < end_ns]
        if samples_ns:
            await self._output.gap("the log was rotated before its last lines were read")

    def _find_run(self) -> Run | None:
        """Return this reader's run, or None if no request can reach it any more."""
        if self._pod.is_gone:
            return None
        return containers.list_runs(self._status()).get(self._number)

    def _status(self) -> JsonObject:
        return containers.find_status(self._pod.pod, self._container)

    def _is_over(self, run: Run | None) -> bool:
        return run is None or run.is_over or self._is_superseded

    def _check_retry(self, error: errors.ApiError, run: Run) -> None:
        """Raise `error` unless the request should be sent again."""
        if retries.is_outage(error):
            self._is_caught_up = False
        # A starting kubelet, or one whose runtime is down, denies that it has a container.
        is_denied = error.code in (400, 404)
        may_retry = self._outage.may_retry(error, self._now_s(), is_temporary=is_denied)
        is_awaited = self._output.is_patient and not run.is_over and (is_denied or retries.is_outage(error))
        if self._pod.client.is_closed() or not (may_retry or is_awaited):
            raise error

    async def _attempt(self, run: Run) -> bool:
        """Request the rest of the log, and return whether it is now known to be complete."""
        if run.state.get("reason") in containers.START_ERROR_REASONS:
            return True
        is_over, previous = self._is_over(run), run.is_previous or self._is_superseded
        if self._tail_lines == 0:  # The last line so far is the position from which to continue.
            self.cursor.begin()
            self.cursor.feed(await self._fetch(previous, tailLines=1))
            self._tail_lines = None
        if is_over and self._is_caught_up and await self._is_at_end(previous):
            return True
        try:
            helpers = self._fail_if_stalled() if is_over else self._supervise(previous)
            count = await background.run_with_helper(self._stream(run, previous, is_over), helpers)
        except _OtherRun:
            return False
        except PositionLost:
            return await self._recover(run, previous, has_later_lines=True)
        if error := self.cursor.server_error:
            raise errors.bad_request(error)
        if self.cursor.is_seeking:
            return await self._recover(run, previous, has_later_lines=False)
        self._is_caught_up = True
        # This response may have been cut too, so the next must end at the same place.
        earlier_rest, self._last_rest = self._last_rest, self.cursor.rest if is_over else None
        if count or earlier_rest != self.cursor.rest:
            return False
        if entries := self.cursor.flush():
            await self._deliver(entries)
        return True

    async def _stream(self, run: Run, previous: bool, is_over: bool) -> int:
        """Deliver the new lines of one response, and return their number."""
        options = self._options(previous, follow=not is_over, **self._start_options())
        is_unidentified = self._may_restart and not self.cursor.has_position
        count = 0
        self.cursor.begin()
        self._waiting_since_s = self._now_s()
        async with contextlib.aclosing(request_log(self._pod.client, self._pod.target, options)) as chunks:
            async for chunk in chunks:
                if is_unidentified:
                    await self._check_identity(run, previous, chunk)
                is_unidentified = False
                self._received_bytes += len(chunk)
                if entries := self.cursor.feed(chunk):
                    count += len(entries)
                    self._tail_lines = None
                    self._outage.end()
                    self._backoff.reset()
                    self._waiting_since_s = math.inf  # A slow caller is not a silent server.
                    await self._deliver(entries)
                self._waiting_since_s = self._now_s()
        if is_unidentified:
            await self._check_identity(run, previous, b"")
        self._tail_lines = None
        return count

    async def _deliver(self, entries: list[Entry]) -> None:
        for is_gap, group in itertools.groupby(entries, lambda entry: entry is GAP):
            if is_gap:
                await self._output.gap(ROTATED)
            else:
                await self._output.lines(list(group))

    def _start_options(self) -> dict[str, Any]:
        options: dict[str, Any] = {} if self._tail_lines is None else {"tailLines": self._tail_lines}
        if since_time := self.cursor.since_time:
            options["sinceTime"] = since_time
        elif self._since_at_s is not None:  # The node's clock may differ from this machine's.
            options["sinceSeconds"] = max(1, round(self._now_s() - self._since_at_s))
        elif not options:  # With a time, Argosy's kubelet also reads the rotated files, and reports deleted ones.
            options["sinceTime"] = EPOCH
        return options

    def _options(self, previous: bool, **more: Any) -> dict[str, Any]:
        return {"container": self._container, "timestamps": True, "previous": previous, **more}

    async def _fetch(self, previous: bool, **options: Any) -> bytes:
        """Return a short part of the log."""
        chunks = request_log(self._pod.client, self._pod.target, self._options(previous, **options))
        try:
            async with asyncio.timeout(STALL_S), contextlib.aclosing(chunks):
                return b"".join([chunk async for chunk in chunks])
        except TimeoutError:
            raise self._stall_error() from None

    async def _is_at_end(self, previous: bool) -> bool:
        """Check cheaply that the last delivered line is the log's last."""
        count = self.cursor.same_time_count + 1
        if not self.cursor.has_position or count > MAX_TAIL_LINES:
            return False
        return self.cursor.is_at_end_of(await self._fetch(previous, tailLines=count))

    async def _check_identity(self, run: Run, previous: bool, first_chunk: bytes) -> None:
        """Raise _OtherRun unless a response is this run's log. The kubelet can be a restart ahead of the status."""
        own_ns, other_ns = first_time_ns(first_chunk), await self._first_ns(previous=not previous)
        if own_ns is None or own_ns != other_ns:
            if not previous and self._check_superseded(run, other_ns):
                raise _OtherRun
        else:
            # Both requests get the same log only during a backoff, so the status will soon say whose that is.
            deadline_s = self._now_s() + STATUS_LAG_S
            while not (containers.find_waiting(self._status()) or self._pod.is_final or self._now_s() >= deadline_s):
                await self._pod.wait_for_change(deadline_s - self._now_s())
            if self._status().get("restartCount", 0) != self._number:
                raise _OtherRun
        if own_ns is not None and own_ns < self._earlier_end_ns:
            self._earlier_end_ns = 0
            await self._output.gap("the container restarted so quickly that two of its runs were taken for one")

    async def _first_ns(self, *, previous: bool) -> int | None:
        """Return the time of a log's first line, or None if there is none."""
        try:
            return first_time_ns(await self._fetch(previous, limitBytes=_TIMESTAMP_BYTES))
        except errors.ApiError as error:
            if error.code not in (400, 404):
                raise
            return None

    def _check_superseded(self, run: Run, first_ns: int | None) -> bool:
        """Find out whether this run has become the previous one, given the first time in the previous log."""
        if first_ns is None or not run.state.get("startedAt"):
            return False
        # `startedAt` is rounded down, so an earlier run that was not read may have lines in the same second.
        margin_ns = NS_PER_S if self._number and not self._earlier_end_ns else 0
        earliest_ns = max(parse_ns(run.state["startedAt"]) + margin_ns, self._earlier_end_ns)
        self._is_superseded = first_ns >= earliest_ns
        return self._is_superseded

    async def _recover(self, run: Run, previous: bool, *, has_later_lines: bool) -> bool:
        """Handle a response that lacks the last delivered line, and return whether the log has ended."""
        if not previous and self._may_restart and self._check_superseded(run, await self._first_ns(previous=True)):
            return False
        await self._pod.refresh()
        latest = self._find_run()
        if latest is None or latest.is_previous != run.is_previous:
            return False
        if not has_later_lines and self._is_caught_up and self._is_over(run):
            return True  # The log was rotated after its last line.
        if has_later_lines or self._is_over(run):
            await self._output.gap(f"the log was rotated after the line of {self.cursor.timestamp.decode()}")
            self.cursor.skip_gap()
        return False

    async def _supervise(self, previous: bool) -> None:
        await background.run_with_helper(self._fail_if_stalled(), self._keep_sampling(previous))

    async def _keep_sampling(self, previous: bool) -> None:
        """Show the cursor the start of the newest file, for as long as the response may be behind that file."""
        while True:
            self._received_bytes = 0
            await asyncio.sleep(SAMPLE_INTERVAL_S)
            is_held_up = self._waiting_since_s == math.inf
            if self.cursor.has_position and (is_held_up or self._received_bytes >= BUSY_BYTES):
                with contextlib.suppress(errors.ApiError):  # The response itself will show an outage.
                    self.cursor.add_sample(await self._fetch(previous, limitBytes=SAMPLE_BYTES))

    async def _fail_if_stalled(self) -> None:
        while not self._is_over(self._find_run()):
            await self._pod.wait_while_reading()
        while True:
            await asyncio.sleep(STALL_S)
            if self._now_s() - self._waiting_since_s >= STALL_S:
                raise self._stall_error()

    def _stall_error(self) -> errors.ApiError:
        return errors.timeout(f"the node of pod {self._pod.name} has not responded for {STALL_S:g} s")
