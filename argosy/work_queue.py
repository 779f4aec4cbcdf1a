"""A work queue of keys: no key twice, no key by two workers at once, failures with growing pauses.

    queue = WorkQueue(); queue.add("default/web")
    await run_workers(queue, reconcile, count=5, name="replicaset")

Informer handlers add keys, workers reconcile them. A key that is added while it is being worked on is done once more
afterwards, so that no change is lost (the rules of client-go `util/workqueue`).

A key waits for a worker (`_ready`) as long as it was added (`_dirty`), no worker has it (`_working`), and it does not
rest (`_resting`). `add`, `done` and the end of a rest each put it there when the last of these becomes true.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterator, Mapping
from typing import Final

from argosy import logs
from argosy.daemon.exposition import Lines, family, head, histogram
from argosy.host import Clock
from argosy.objects.errors import ApiError
from argosy.tasks import background
from argosy.wire.histogram import Histogram

log = logs.get("argosy.work_queue")

BACKOFF_BASE_S: Final = 0.005
BACKOFF_MAX_S: Final = 1000.0
BURST: Final = 20
SECONDS: Final = tuple(10.0**exponent for exponent in range(-8, 2))
"""Upstream's buckets (component-base `metrics/prometheus/workqueue`)."""

Reconcile = Callable[[str], Awaitable[float | None]]
"""Brings the thing of that key to its wanted state. Gives seconds after which to come again, or None; raises to be
tried again after a pause."""


class WorkQueue:
    """Bounded by the number of distinct keys. Not thread-safe: one event loop."""

    def __init__(
        self,
        *,
        base_s: float = BACKOFF_BASE_S,
        max_s: float = BACKOFF_MAX_S,
        pause_s: float = 0.0,
        clock: Clock | None = None,
    ) -> None:
        """A key that was worked on `BURST` times in a row pauses for `pause_s` after each time, so that what changes
        meanwhile is one piece of work; it may have a new burst after as long a pause. With a `clock`, `waited` and
        `worked` are kept."""
        self._clock = clock
        self.added = self.retried = 0
        self.waited = Histogram(SECONDS)
        self.worked = Histogram(SECONDS)
        self._pause_s = pause_s
        self._free_s: dict[str, float] = {}
        """When a key would have rested enough for all that was done; how far in the past that is, is its burst."""
        self._longer_s: dict[str, float] = {}
        """What keys that are being worked on have asked for in the place of `pause_s`."""
        self._tidied_s = 0.0
        """When keys that have rested were forgotten last."""
        self._resting: dict[str, asyncio.TimerHandle] = {}
        """Keys whose burst is spent."""
        self._base_s = base_s
        self._max_s = max_s
        self._ready: asyncio.Queue[str] = asyncio.Queue()
        self._dirty: dict[str, float] = {}
        """Keys that were added since a worker took them, and when."""
        self._working: dict[str, float] = {}
        """Keys that a worker has, and since when."""
        self._failures: dict[str, int] = {}
        """In a row."""
        self._timers: dict[str, asyncio.TimerHandle] = {}
        """Keys that are to be added later."""

    def __len__(self) -> int:
        """Keys that wait for a worker."""
        return self._ready.qsize()

    @property
    def idle(self) -> bool:
        """Nothing waits and nothing is being worked on (timers may still be set)."""
        return not self._dirty and not self._working

    def add(self, key: str) -> None:
        if key in self._dirty:
            return
        self.added += 1
        self._dirty[key] = self._clock.monotonic() if self._clock is not None else 0.0
        if key not in self._working and key not in self._resting:
            self._ready.put_nowait(key)

    def add_after(self, key: str, delay_s: float) -> None:
        """Add in `delay_s` seconds; of several wishes for a key the earliest counts."""
        if delay_s <= 0:
            self.add(key)
            return
        loop = asyncio.get_running_loop()
        when = loop.time() + delay_s
        old = self._timers.get(key)
        if old is not None:
            if old.when() <= when:
                return
            old.cancel()
        self._timers[key] = loop.call_at(when, self._due, key)

    def add_failed(self, key: str) -> float:
        """Add after the key's back-off: 5 ms, doubling with each failure, up to 1,000 s. Gives the pause."""
        failures = self._failures.get(key, 0)
        self._failures[key] = failures + 1
        self.retried += 1
        pause_s = min(self._max_s, self._base_s * float(1 << min(failures, 40)))
        self.add_after(key, pause_s)
        return pause_s

    def forget(self, key: str) -> None:
        """The key succeeded: its next failure starts with the shortest pause."""
        self._failures.pop(key, None)

    def failures(self, key: str) -> int:
        return self._failures.get(key, 0)

    async def get(self) -> str:
        """The next key; it is the caller's until `done`."""
        key = await self._ready.get()
        since_s, now_s = self._dirty.pop(key, None), 0.0
        if self._clock is not None:
            now_s = self._clock.monotonic()
            if since_s is not None:
                self.waited.observe(now_s - since_s)
        self._working[key] = now_s
        return key

    def slow_down(self, key: str, pause_s: float) -> None:
        """For who has the key, in a queue with pauses: this work is large, and counts for a longer pause."""
        self._longer_s[key] = min(max(pause_s, self._pause_s), BURST * self._pause_s)

    def done(self, key: str) -> None:
        since_s = self._working.pop(key, None)
        if self._clock is not None and since_s is not None:
            self.worked.observe(self._clock.monotonic() - since_s)
        loop = asyncio.get_running_loop()
        if self._pause_s and (free_s := self._spend(key, loop.time())) > loop.time():
            self._resting[key] = loop.call_at(free_s, self._rested, key)
        elif key in self._dirty:
            self._ready.put_nowait(key)

    def _spend(self, key: str, now_s: float) -> float:
        """Once more was done; gives the moment from which it may be done again (the generic cell rate algorithm)."""
        rested_s = now_s - BURST * self._pause_s
        if self._tidied_s < rested_s:
            self._tidied_s = now_s
            self._free_s = {each: free_s for each, free_s in self._free_s.items() if free_s > rested_s}
        pause_s = self._longer_s.pop(key, self._pause_s)
        self._free_s[key] = free_s = max(self._free_s.get(key, rested_s), rested_s) + pause_s
        return free_s

    def close(self) -> None:
        """Drop all timers; keys that wait stay."""
        for timer in (*self._timers.values(), *self._resting.values()):
            timer.cancel()
        self._timers.clear()
        self._resting.clear()

    def _rested(self, key: str) -> None:
        del self._resting[key]
        if key in self._dirty:
            self._ready.put_nowait(key)

    def _due(self, key: str) -> None:
        self._timers.pop(key, None)
        self.add(key)


def families(queues: Mapping[str, WorkQueue]) -> Iterator[Lines]:
    """The metrics of queues by their names, as upstream calls them (component-base)."""
    for kind, name, about, values in (
        ("gauge", "depth", "Current depth of workqueue", {(key,): len(each) for key, each in queues.items()}),
        ("counter", "adds_total", "Total number of adds", {(key,): each.added for key, each in queues.items()}),
        (
            "counter",
            "retries_total",
            "Total number of retries",
            {(key,): each.retried for key, each in queues.items()},
        ),
    ):
        yield family(kind, f"workqueue_{name}", about, values, ("name",))
    for name, about, found in (
        ("queue", "Seconds that an item stays in workqueue", {key: each.waited for key, each in queues.items()}),
        ("work", "Seconds that processing an item takes", {key: each.worked for key, each in queues.items()}),
    ):
        full = f"workqueue_{name}_duration_seconds"
        lines = head(full, "histogram", about)
        for key, each in found.items():
            lines += histogram(full, about, each, {"name": key})[2:]
        yield lines


async def run_workers(queue: WorkQueue, reconcile: Reconcile, *, count: int, name: str) -> None:
    """Work the queue with `count` workers until cancelled. A failing key is tried again, unless its namespace is
    terminating; no failure ends a worker."""
    tasks = [background.spawn(_work(queue, reconcile, name), f"{name} worker {number}") for number in range(count)]
    try:
        await asyncio.gather(*tasks)
    finally:
        queue.close()
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)


async def _work(queue: WorkQueue, reconcile: Reconcile, name: str) -> None:
    while True:
        key = await queue.get()
        try:
            again_s = await reconcile(key)
        except ApiError as error:
            if error.namespace_terminating:
                # It would go on failing until the namespace is gone, and its objects with it.
                log.debug("given up", queue=name, key=key, error=error.message)
                queue.forget(key)
                continue
            pause_s = queue.add_failed(key)
            expected = error.reason in ("Conflict", "AlreadyExists") or error.is_of_another
            level = log.debug if expected else log.warning
            level("reconcile failed", queue=name, key=key, pause_s=pause_s, code=error.code, error=error.message)
        except Exception:
            pause_s = queue.add_failed(key)
            log.exception("reconcile failed", queue=name, key=key, pause_s=pause_s)
        else:
            queue.forget(key)
            if again_s is not None:
                queue.add_after(key, again_s)
        finally:
            queue.done(key)
