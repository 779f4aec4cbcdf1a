"""Hands jobs to the process that forks the runs (`argosy._faults.explore.run`), and limits how many run at once.

Most of a failing run's time is spent waiting for a retry that never comes. Such a run gives up the share of the CPUs
that its operator does not use, so that mainly memory limits the number of waiting runs.
"""

import asyncio
import contextlib
import heapq
import itertools
import os
import socket
import subprocess
import sys
from collections.abc import AsyncIterator, Callable, Iterator
from pathlib import Path
from typing import Final

import msgspec

from argosy._base.host import Clock, RealClock
from argosy._base.well_known import SAFE_PATH_ENV
from argosy._diagnosis.recording import secret_values
from argosy._diagnosis.recording.redaction import redact_struct
from argosy._diagnosis.recording.text_redaction import redact_text
from argosy._faults.errors import SetupError
from argosy._faults.explore.core.findings import Failure
from argosy._faults.explore.run.job import MAX_MESSAGE_BYTES, Job, Outcome, Waiting

RUNS_PER_CPU: Final = 6
"""Even a run that goes well spends most of its time making sure that nothing more happens. While the CPUs are
idle, up to twice as many run.
"""
MAX_RUNS: Final = 64
RUN_MEMORY_BYTES: Final = 300 << 20
_MESSAGE: Final = msgspec.json.Decoder(Waiting | Outcome)
SAMPLE_S: Final = 0.5
RAISE_ABOVE: Final = 0.1
LOWER_BELOW: Final = 0.02
"""The idle shares of the CPUs between which the number of further runs stays as it is."""


def read_idle_s() -> float:
    """Return how long the CPUs that this process may use have been idle since boot, on average."""
    names = {f"cpu{number}" for number in os.sched_getaffinity(0)}
    with open("/proc/stat", encoding="ascii") as file:
        ticks = sum(int(fields[4]) for fields in map(str.split, file) if fields[0] in names)
    return ticks / os.sysconf("SC_CLK_TCK") / len(names)


class SpareCpu:
    """Allows one more run for each sample in which the CPUs were partly idle, and one fewer if they were not.

    How much of a run is waiting depends on the operator, so no fixed number of runs fits.
    """

    def __init__(self, max_runs: int, clock: Clock, read_idle: Callable[[], float] = read_idle_s) -> None:
        self.runs = 0
        """The number of further runs, at most `max_runs`."""
        self._max_runs = max_runs
        self._clock = clock
        self._read_idle = read_idle
        self._sampled_s = clock.monotonic()
        self._idle_s = read_idle()

    def update(self, *, has_backlog: bool) -> None:
        """Take a sample if one is due. Idle CPUs mean nothing unless runs are queued."""
        if (passed_s := self._clock.monotonic() - self._sampled_s) < SAMPLE_S:
            return
        before_s, self._idle_s = self._idle_s, self._read_idle()
        self._sampled_s += passed_s
        share = (self._idle_s - before_s) / passed_s
        if share < LOWER_BELOW:
            self.runs = max(0, self.runs - 1)
        elif share > RAISE_ABOVE and has_backlog:
            self.runs = min(self._max_runs, self.runs + 1)


class Pool:
    """Schedules the scenario runs of one `argosy explore`, and limits how many run at once.

    `directory` holds the files that the runs share, and is removed at the end.
    """

    def __init__(self, link: socket.socket, directory: str, jobs: int) -> None:
        self._link = link
        self.directory = directory
        affordable = min(MAX_RUNS, _available_memory_bytes() // RUN_MEMORY_BYTES)
        self.max_runs = 1 if jobs == 1 else max(1, jobs, affordable)
        """The limit on runs, including the idle ones."""
        self._max_active = jobs or RUNS_PER_CPU * len(os.sched_getaffinity(0))
        self._spare = SpareCpu(0 if jobs else self._max_active, RealClock())
        self._queue: list[tuple[bool, int, asyncio.Future[None]]] = []
        self._tickets = itertools.count()
        self.running = 0
        self._waiting: dict[asyncio.Future[None], float] = {}
        """How much of an active run's CPU share each waiting run has given up, from 0 to 1."""
        self.finished = 0

    @property
    def idle(self) -> int:
        """The number of runs that are only waiting."""
        return len(self._waiting)

    async def run(
        self,
        build_job: Callable[[], Job | None],
        on_suspicion: Callable[[Failure], None] = lambda _failure: None,
        *,
        is_urgent: bool = True,
    ) -> Outcome | None:
        """Wait for free capacity, then run the job that `build_job` returns and return its outcome, or None if it
        returns no job.

        Cancelling this ends the run. If the run sees a wrong state and starts waiting for the operator to correct it,
        `on_suspicion` is called with that provisional failure. Urgent jobs are started first.
        """
        turn: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        heapq.heappush(self._queue, (not is_urgent, next(self._tickets), turn))
        try:
            self._admit()
            await turn
            if (job := build_job()) is None:
                return None
            async with self._connect() as (reader, writer):
                writer.write(msgspec.json.encode(job) + b"\n")
                while line := await reader.readline():
                    message = _MESSAGE.decode(line)
                    if isinstance(message, Outcome):
                        self.finished += 1
                        await reader.read()  # The process has exited, so its ports are free.
                        return _redact(message)
                    self._waiting[turn] = max(0.0, 1 - message.load * RUNS_PER_CPU)
                    if message.failure is not None:
                        on_suspicion(message.failure)
                    self._admit()
            return Outcome(error="the run's process was killed; the machine may be out of memory, so lower --jobs")
        finally:
            self.running -= turn.done() and not turn.cancelled()
            self._waiting.pop(turn, None)
            self._admit()

    def _admit(self) -> None:
        self._spare.update(has_backlog=bool(self._queue))
        limit = min(self.max_runs, self._max_active + self._spare.runs + int(sum(self._waiting.values())))
        while self._queue and self.running < limit:
            turn = heapq.heappop(self._queue)[2]
            if not turn.done():
                self.running += 1
                turn.set_result(None)

    @contextlib.asynccontextmanager
    async def _connect(self) -> AsyncIterator[tuple[asyncio.StreamReader, asyncio.StreamWriter]]:
        ours, theirs = socket.socketpair()
        with theirs:
            socket.send_fds(self._link, [b"r"], [theirs.fileno()])
        reader, writer = await asyncio.open_connection(sock=ours, limit=MAX_MESSAGE_BYTES)
        with contextlib.closing(writer):
            yield reader, writer


def _redact(outcome: Outcome) -> Outcome:
    """Redact what reports and checkpoints quote. The trace stays as it is, because runs are compared by it."""
    secret_values.known.add(outcome.secrets)
    outcome.error = redact_text(outcome.error)
    outcome.failure, outcome.timeline = redact_struct(outcome.failure), redact_struct(outcome.timeline)
    return outcome


@contextlib.contextmanager
def open_pool(jobs: int) -> Iterator[Pool]:
    """Start the helper process that forks one child per scenario run, and yield a `Pool` that submits runs to it.

    On exit, wait until the helper has cleaned up after all runs. Raises SetupError if it cannot start.
    """
    if sys.platform != "linux":
        raise SetupError("exploring faults needs Linux; run it in a Linux VM or container")
    ours, theirs = socket.socketpair()
    with theirs:
        # The command line sets PYTHONSAFEPATH for its own children, which would break an operator's imports.
        process = subprocess.Popen(
            [sys.executable, "-P", "-m", "argosy._faults.explore.run"],
            stdin=theirs.fileno(),
            stdout=subprocess.DEVNULL,
            env={name: value for name, value in os.environ.items() if name not in SAFE_PATH_ENV},
            start_new_session=True,
        )
    try:
        with ours.makefile("rb") as stream:
            directory = os.fsdecode(stream.readline().rstrip(b"\n"))
        if not directory:
            raise SetupError("cannot start the control plane; the reason is printed above")
        yield Pool(ours, directory, jobs)
    finally:
        ours.close()
        process.wait()


def _available_memory_bytes() -> int:
    """Return the memory that the machine has to spare, within the limit of a container."""
    lines = Path("/proc/meminfo").read_text(encoding="ascii").splitlines()
    available = next(int(line.split()[1]) << 10 for line in lines if line.startswith("MemAvailable:"))
    for name in ("memory.max", "memory/memory.limit_in_bytes"):
        with contextlib.suppress(OSError, ValueError):
            available = min(available, int(Path("/sys/fs/cgroup", name).read_text(encoding="ascii")))
    return available * 3 // 4
