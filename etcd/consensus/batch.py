"""Group commit: requests that come together share one log entry.

A member gives every write to its `Batcher`, and once Raft has committed the command, each member calls `apply`. An
entry costs each member a message, a record and a step of pysyncobj, whatever is in it. So under load one carries up
to `MAX_REQUESTS` requests, while a lone request leaves at the end of its round of the event loop and waits for
nobody: there is no timer that gathers. What gathers is that at most `MAX_IN_FLIGHT` commands are under way; with one
alone the disk would rest while its answer travels.

A request is in one of three states: waiting, in flight, or answered, and that once. What was never logged waits
again, in its old order. Of what may have been logged nobody knows whether it will be applied, so it fails and is not
sent again: a put that is applied twice could undo another's between. Clients are told UNAVAILABLE, as by etcd, and
decide.

A refusal is an answer like any other: all members come to the same, and those behind it in the command go on.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass

import msgspec

from argosy import logs
from argosy.errors import message_of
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
"""etcd's: 5 s and twice an election."""
RETRY_S = 0.05

Answers = list["bytes | StoreError"]
"""One for each request of a command, in its order."""
Command = list[tuple[int, bytes]]
"""Kind and content of each request. It stands in logs on disk."""

_decoder = msgspec.msgpack.Decoder(Command)
_encoder = msgspec.msgpack.Encoder()


def apply(machine: Machine, command: bytes, on_applied: Callable[[int, bytes], None]) -> Answers | None:
    """Apply a committed command's requests; `on_applied` follows each that was done, but for plain writes.

    Raises UnknownCommand: a newer release asked for it."""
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
    """Raises msgspec.DecodeError."""
    return _decoder.decode(command)


@dataclass(slots=True)
class _Waiting:
    kind: int
    request: bytes
    waiter: Waiter[bytes]
    deadline: float


class Batcher:
    """Requests in, one waiter each; commands out through `submit`."""

    def __init__(
        self,
        submit: Callable[[bytes, Callable[[Answers | None, int], None]], None],
        ready: Callable[[], bool],
        never_appended: tuple[int, ...],
        clock: Clock,
    ) -> None:
        """`ready` says whether a leader is known; error codes in `never_appended` may be tried again."""
        self._submit = submit
        self._ready = ready
        self._now = clock.monotonic
        self._never_appended = never_appended
        self._waiting: deque[_Waiting] = deque()
        """By the order in which they came, but for those that were sent and never logged: these are first again."""
        self._in_flight: dict[int, tuple[list[_Waiting], asyncio.TimerHandle]] = {}
        """By the command's number. Who takes one out sees to its requests; a result that finds none is too late."""
        self._number = 0
        self._scheduled = False
        """Whether `_flush` runs at the end of this round."""

    def put(self, kind: Kind, request: bytes) -> asyncio.Future[bytes]:
        """Raises StoreError when too many wait already; the future raises it too."""
        future: asyncio.Future[bytes] = asyncio.get_running_loop().create_future()
        self.add(kind, request, future)
        return future

    def add(self, kind: Kind, request: bytes, waiter: Waiter[bytes]) -> None:
        """As `put`."""
        if len(self._waiting) >= MAX_WAITING:
            raise errors.too_many_requests()
        self._waiting.append(_Waiting(int(kind), request, waiter, self._now() + TIMEOUT_S))
        if not self._scheduled:
            self.kick()

    def kick(self) -> None:
        """Send what waits at the end of this round of the event loop: more may come."""
        if self._waiting and not self._scheduled and len(self._in_flight) < MAX_IN_FLIGHT:
            self._scheduled = True
            asyncio.get_running_loop().call_soon(self._flush)

    def sweep(self) -> None:
        """Called now and then: requests that waited too long for a leader fail."""
        now = self._now()
        while self._waiting and self._waiting[0].deadline <= now:
            _fail(self._waiting.popleft(), errors.timed_out())
        self.kick()

    def fail_in_flight(self) -> None:
        """Leadership changed: what was under way may or may not be applied."""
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
