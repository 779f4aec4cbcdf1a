"""Long work on one object, done beside the event loop, so that everybody else's requests go on meanwhile.

Decoding, checking and bookkeeping take some microseconds for each value, and a body of 3 MiB has a million. A piece
of work cannot be interrupted, so nobody may have to wait until another's ends:

- Callers take turns, and each has one piece under way at a time, however many wait.
- Of one caller's requests the oldest comes first. What is decoded of them is thirty times as large as their bodies,
  and Python's search for garbage stops everything while it goes through all of that: few shall be half done.
- Pieces that can take seconds have threads of their own, one more than a single caller can fill.

There are no more threads than that: the interpreter runs one at a time, and the loop waits for each that wants to.
"""

from __future__ import annotations

import asyncio
import heapq
import sys
import threading
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from contextvars import ContextVar
from functools import partial
from itertools import count
from typing import Any, Final, TypeVar
from weakref import WeakValueDictionary

LARGE_BYTES: Final = 32 << 10
"""What is smaller takes less long than it would have to wait."""
HUGE_BYTES: Final = 256 << 10
"""What is larger can take seconds."""
SWITCH_S: Final = 0.00005
"""For so long the loop waits for a thread, each time that both want to run. It does with each 16 KiB that it reads or
writes by TLS: with ten times as much, others waited two seconds while sixty bodies of 2.6 MB came in."""

T = TypeVar("T")
Piece = tuple[int, int, Future[Any], Callable[[], Any]]
"""The number of its request, its own, and the work."""

_numbers: Final = count()
_request: ContextVar[tuple[str, int]] = ContextVar("request", default=("", 0))
"""Whom the current task works for, and the request's number. Nobody: the server itself."""


def begin(caller: str) -> None:
    """What the current task has done from now on is of a new request of this user."""
    _request.set((caller, next(_numbers)))


class FairExecutor:
    """Threads whose work is chosen by whose turn it is, not by who came first."""

    def __init__(self, name: str, threads: int) -> None:
        self._threads = ThreadPoolExecutor(threads, name, partial(sys.setswitchinterval, SWITCH_S))
        self._lock = threading.Lock()
        self._waiting: dict[str, list[Piece]] = {}
        """A heap for each caller, in the order of their turns."""
        self._served: set[str] = set()

    def submit(self, caller: str, request: int, work: Callable[[], T]) -> Future[T]:
        future: Future[T] = Future()
        with self._lock:
            heapq.heappush(self._waiting.setdefault(caller, []), (request, next(_numbers), future, work))
        self._threads.submit(self._serve)
        return future

    def _serve(self) -> None:
        """Work until nothing may begin: who waits for an own piece to end is served by the thread that does it."""
        while (turn := self._take()) is not None:
            caller, (_, _, future, work) = turn
            if future.set_running_or_notify_cancel():
                try:
                    future.set_result(work())
                except BaseException as error:
                    future.set_exception(error)
            with self._lock:
                self._served.remove(caller)
                if left := self._waiting.pop(caller):
                    self._waiting[caller] = left

    def _take(self) -> tuple[str, Piece] | None:
        with self._lock:
            for caller, pieces in self._waiting.items():
                if caller not in self._served:
                    self._served.add(caller)
                    return caller, heapq.heappop(pieces)
            return None


_SHORT: Final = FairExecutor("aside", 1)
_LONG: Final = FairExecutor("aside-long", 2)


async def run(size: int, work: Callable[[], T]) -> T:
    """What `work` gives or raises. `size` is that of the JSON it goes through; it may change only what nobody else
    sees, and it is not ended when its caller is."""
    if size < LARGE_BYTES:
        return work()
    turns = _SHORT if size < HUGE_BYTES else _LONG
    return await asyncio.wrap_future(turns.submit(*_request.get(), work))


_lines: Final[WeakValueDictionary[tuple[asyncio.AbstractEventLoop, str], asyncio.Lock]] = WeakValueDictionary()
"""By caller, as long as one of their tasks waits."""


async def turn(caller: str) -> None:
    """Wait before a piece of work that is done on the loop itself: of a caller's tasks one goes on in a round of the
    loop, however many wait. Nothing is held afterwards, so a client that reads slowly keeps nobody waiting."""
    async with _lines.setdefault((asyncio.get_running_loop(), caller), asyncio.Lock()):
        await asyncio.sleep(0)
