"""Linearizable reads without log entries (Raft dissertation 6.4, "ReadIndex").

A read takes the leader's commit index, the leader then proves by one round of pings to a majority that it still
leads, and the read waits until its member has applied that index. A round is shared by all reads that came before
it began; those that come while it runs wait for the next. Followers ask the leader for the index, sharing in the
same way.

A follower's question names its term, and leaves after its reads came: so it says all that a pong would. Of three
voters these two are a majority, and the leader answers without a round. Earlier releases name no term, and do not
look at one.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable
from heapq import heappop, heappush
from typing import Any

from argosy.etcd import errors
from argosy.etcd.consensus import messages
from argosy.etcd.state.machine import Waiter

TIMEOUT_S = 5.0
PATIENCE_S = 0.002
"""How long a round waits for the members that it asked before it asks them all."""


class Rounds:
    """Shared work: whoever calls `join` gets the result of a round that began after the call."""

    def __init__(self, begin: Callable[[], None]) -> None:
        """`begin` starts a round; the owner calls `end` when it is over."""
        self._begin = begin
        self._running: list[Waiter[int]] = []
        """Who came before the round that runs began."""
        self._next: list[Waiter[int]] = []
        """Who came since: that round's index may lack what was committed before they asked."""
        self._active = False
        self._since = 0.0

    @property
    def age_s(self) -> float:
        """How long the running round has taken; 0 without one."""
        return asyncio.get_running_loop().time() - self._since if self._active else 0.0

    def again(self) -> None:
        """Whatever the running round waited for has changed or is lost: begin it anew."""
        if self._active:
            self._begin()

    def join(self) -> asyncio.Future[int]:
        future: asyncio.Future[int] = asyncio.get_running_loop().create_future()
        self.add(future)
        return future

    def add(self, waiter: Waiter[int]) -> None:
        """As `join`."""
        self._next.append(waiter)
        if not self._active:
            self._start()

    def end(self, index: int | None, error: errors.StoreError | None = None) -> None:
        """The round gave an index, or failed with `error`."""
        if not self._active:
            return
        self._active = False
        waiting, self._running = self._running, []
        for waiter in waiting:
            if waiter.done():
                continue
            if index is not None:
                waiter.set_result(index)
            else:
                waiter.set_exception(error or errors.leader_changed())
        self._next = [waiter for waiter in self._next if not waiter.done()]
        if self._next:
            self._start()

    def _start(self) -> None:
        self._running, self._next = self._next, []
        self._active = True
        self._since = asyncio.get_running_loop().time()
        self._begin()


class Quorum:
    """The leader's proof: numbered rounds of pings, each over when a majority has answered.

    Only as many members are asked as that takes, first whoever was there last time; the others when it takes longer.
    """

    def __init__(self, send: Callable[[str, bytes], bool]) -> None:
        """`send` gives False for members that cannot be reached."""
        self._send = send
        self._need = 0
        """So many others make a majority with the leader."""
        self._number = 0
        """Of the round that runs. A pong with another one was sent before it, and proves nothing for it."""
        self._term = 0
        self._heard: dict[str, None] = {}
        self._last = ""
        """Whose pong ended a round last."""
        self._late: asyncio.TimerHandle | None = None

    def begin(self, term: int, others: Iterable[str]) -> None:
        """A new round. `others` are all voters but the leader itself."""
        self._stop_waiting()
        rest = sorted(others, key=lambda name: name != self._last)
        self._need = (len(rest) + 1) // 2
        self._number += 1
        self._term = term
        self._heard.clear()
        ping = messages.encode(messages.Ping(term, self._number))
        asked = 0
        while rest and asked < self._need:
            asked += self._send(rest.pop(0), ping)
        if rest:
            self._late = asyncio.get_running_loop().call_later(PATIENCE_S, self._ask, rest, ping)

    def pong(self, peer: str, term: int, number: int) -> bool:
        """True when this pong completes the round."""
        if number != self._number or term != self._term or peer in self._heard:
            return False
        self._heard[peer] = None
        if len(self._heard) != self._need:
            return False
        self._last = peer
        self._stop_waiting()
        return True

    def _ask(self, names: list[str], ping: bytes) -> None:
        self._late = None
        for name in names:
            self._send(name, ping)

    def _stop_waiting(self) -> None:
        if self._late is not None:
            self._late.cancel()
            self._late = None


class AppliedWaiters:
    """Futures that wait for this member to have applied an index."""

    def __init__(self) -> None:
        self._heap: list[tuple[int, int, asyncio.Future[None], float]] = []
        self._count = 0

    def wait(self, index: int) -> asyncio.Future[None]:
        loop = asyncio.get_running_loop()
        future: asyncio.Future[None] = loop.create_future()
        self._count += 1
        heappush(self._heap, (index, self._count, future, loop.time() + TIMEOUT_S))
        return future

    def advance(self, applied: int) -> None:
        while self._heap and self._heap[0][0] <= applied:
            future = heappop(self._heap)[2]
            if not future.done():
                future.set_result(None)

    def sweep(self) -> None:
        """Called now and then: who waited too long fails."""
        now = asyncio.get_running_loop().time()
        for _, _, future, deadline in self._heap:
            if deadline <= now:
                time_out(future)


def time_out(future: asyncio.Future[Any]) -> None:
    """Fail it, unless it is done."""
    if not future.done():
        future.set_exception(errors.timed_out())
