"""Group commit: requests that arrive together share one Raft log entry.

A member passes every write to its `Batcher`, and once Raft has committed the command, each member calls `apply`.
Whatever its size, an entry costs each member a message, a WAL record and a pysyncobj step. So under load one entry
carries up to `MAX_REQUESTS` requests, while a single request is sent at the end of the current event loop iteration.
There is no batching timer: batches form because at most `MAX_IN_FLIGHT` commands are outstanding. With only one, the
disk would be idle while the acknowledgement travels.

A request is waiting, in flight or completed, and it completes exactly once. Requests that were never appended to the
log are requeued in their original order. A request that may have been appended may or may not be applied, so it fails
and is not resent: a put applied twice could undo another client's write in between. As in etcd, the client gets
UNAVAILABLE and decides whether to retry.

A rejection is a result like any other: all members compute the same one, and the command's later requests proceed.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass

import msgspec

from argosy import logs
from argosy.base.errors import message_of
from argosy.etcd import errors
from argosy.etcd.errors import StoreError
from argosy.etcd.state.machine import LAST_WRITE, Kind, Machine, Waiter, unwrap
from argosy.host import Clock

log = logs.get("etcd.batch")

MAX_REQUESTS = 4096
MAX_BYTES = 2 << 20
MAX_IN_FLIGHT = 4
MAX_WAITING = 50_000
TIMEOUT_S = 7.0
"""etcd's request timeout: 5 s plus two election timeouts."""
RETRY_S = 0.05

Answers = list["bytes | StoreError"]
"""One result for each request of a command, in order."""
Command = list[tuple[int, bytes]]
"""The kind and the payload of each request. This format is stored in the WAL."""

_decoder = msgspec.msgpack.Decoder(Command)
_encoder = msgspec.msgpack.Encoder()


def apply(machine: Machine, command: bytes, on_applied: Callable[[int, bytes], None]) -> Answers | None:
    """Apply the requests of a committed command and return their results, or None if the command is malformed.

    `on_applied` is called after each successful request other than a plain write. Raises UnknownCommand if a newer
    release proposed a request that this one does not know.
    """
    try:
        requests = decode(command)
    except msgspec.DecodeError as error:
        log.error("a committed command is malformed; every member skips it", error=error)
        return None
    answers: Answers = []
    for kind, request in requests:
        try:
            answers.append(machine.apply(kind, request))
        except errors.UnknownCommand:
            raise
        except StoreError as error:
            answers.append(error)
        except Exception as error:
            log.exception("a command failed", kind=kind)
            answers.append(StoreError(errors.INTERNAL, f"etcdserver: {message_of(error)}"))
        else:
            if kind > LAST_WRITE:
                on_applied(*unwrap(kind, request))
    return answers


def decode(command: bytes) -> Command:
    """Decode a command into its requests. Raises msgspec.DecodeError if it is malformed."""
    return _decoder.decode(command)


@dataclass(slots=True)
class _Waiting:
    kind: int
    request: bytes
    waiter: Waiter[bytes]
    deadline: float


class Batcher:
    """Batches requests into commands, proposes them through `submit`, and completes each request's waiter."""

    def __init__(
        self,
        submit: Callable[[bytes, Callable[[Answers | None, int], None]], None],
        ready: Callable[[], bool],
        never_appended: tuple[int, ...],
        clock: Clock,
    ) -> None:
        """`ready` returns whether a leader is known. Failures with a code in `never_appended` are safe to retry."""
        self._submit = submit
        self._ready = ready
        self._now = clock.monotonic
        self._never_appended = never_appended
        self._waiting: deque[_Waiting] = deque()
        """Requests in arrival order. Those that were sent but never appended return to the front."""
        self._in_flight: dict[int, tuple[list[_Waiting], asyncio.TimerHandle]] = {}
        """Batches by command number. The code that removes one completes its requests; later results are ignored."""
        self._number = 0
        self._scheduled = False
        """Whether `_flush` is scheduled for the end of this event loop iteration."""

    def put(self, kind: Kind, request: bytes) -> asyncio.Future[bytes]:
        """Queue a request and return a future for its response, which fails with StoreError on an error.

        Raises StoreError at once if too many requests are waiting.
        """
        future: asyncio.Future[bytes] = asyncio.get_running_loop().create_future()
        self.add(kind, request, future)
        return future

    def add(self, kind: Kind, request: bytes, waiter: Waiter[bytes]) -> None:
        """Queue a request whose result goes to `waiter`. Raises StoreError if too many requests are waiting."""
        if len(self._waiting) >= MAX_WAITING:
            raise errors.too_many_requests()
        self._waiting.append(_Waiting(int(kind), request, waiter, self._now() + TIMEOUT_S))
        if not self._scheduled:
            self.kick()

    def kick(self) -> None:
        """Schedule a flush for the end of this event loop iteration, so that more requests can join the batch."""
        if self._waiting and not self._scheduled and len(self._in_flight) < MAX_IN_FLIGHT:
            self._scheduled = True
            asyncio.get_running_loop().call_soon(self._flush)

    def sweep(self) -> None:
        """Fail the requests that have waited too long for a leader. Call this periodically."""
        now = self._now()
        while self._waiting and self._waiting[0].deadline <= now:
            _fail(self._waiting.popleft(), errors.timed_out())
        self.kick()

    def fail_in_flight(self) -> None:
        """Fail all in-flight requests after a leader change, since they may or may not be applied."""
        batches, self._in_flight = self._in_flight, {}
        for batch, timer in batches.values():
            timer.cancel()
            for waiting in batch:
                _fail(waiting, errors.leader_changed())
        self.kick()

    def close(self) -> None:
        self.fail_in_flight()
        while self._waiting:
            _fail(self._waiting.popleft(), errors.stopped())

    def _flush(self) -> None:
        self._scheduled = False
        while self._waiting and len(self._in_flight) < MAX_IN_FLIGHT and self._ready():
            self._send(self._take())

    def _take(self) -> list[_Waiting]:
        batch: list[_Waiting] = []
        size = 0
        while self._waiting and len(batch) < MAX_REQUESTS:
            size += len(self._waiting[0].request)
            if batch and size > MAX_BYTES:
                break
            waiting = self._waiting.popleft()
            if not waiting.waiter.done():
                batch.append(waiting)
        return batch

    def _send(self, batch: list[_Waiting]) -> None:
        if not batch:
            return
        self._number += 1
        number = self._number
        timer = asyncio.get_running_loop().call_later(TIMEOUT_S, self._expire, number)
        self._in_flight[number] = (batch, timer)
        command = _encoder.encode([(waiting.kind, waiting.request) for waiting in batch])
        self._submit(command, lambda answers, code: self._done(number, answers, code))

    def _done(self, number: int, answers: Answers | None, code: int) -> None:
        found = self._in_flight.pop(number, None)
        if found is None:
            return
        batch, timer = found
        timer.cancel()
        if answers is not None:
            for waiting, answer in zip(batch, answers, strict=True):
                if waiting.waiter.done():
                    continue
                if isinstance(answer, bytes):
                    waiting.waiter.set_result(answer)
                else:
                    waiting.waiter.set_exception(answer)
        elif code in self._never_appended:
            self._waiting.extendleft(reversed(batch))
            asyncio.get_running_loop().call_later(RETRY_S, self.kick)
            return
        else:
            for waiting in batch:
                _fail(waiting, errors.leader_changed())
        self.kick()

    def _expire(self, number: int) -> None:
        found = self._in_flight.pop(number, None)
        if found is not None:
            for waiting in found[0]:
                _fail(waiting, errors.timed_out())
            self.kick()


def _fail(waiting: _Waiting, error: StoreError) -> None:
    if not waiting.waiter.done():
        waiting.waiter.set_exception(error)
