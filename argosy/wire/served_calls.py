"""Counts a gRPC server's calls for its metrics, as gRPC's middleware does for Go servers.

It runs on every call, so it only increments counters, in under half a microsecond. The code that exposes the counters
chooses their metric names.
"""

from __future__ import annotations

import asyncio
from bisect import bisect_left
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Collection
from itertools import accumulate
from typing import Final

from argosy.host import Clock
from argosy.wire.histogram import DEFAULT_BOUNDS
from argosy.wire.rpc import Call, Code, Direct, Metadata, Methods, Responder, RpcError, Stream, Unary

BOUNDS_S: Final = DEFAULT_BOUNDS
_QUICK_S: Final = BOUNDS_S[0]


class ServedMethod:
    """The call counters of one method."""

    __slots__ = ("_codes", "_slow", "quick", "received", "received_bytes", "sent", "sent_bytes", "started", "sum_s")

    def __init__(self) -> None:
        self.started = 0
        self.received = self.sent = 0
        """The numbers of stream messages. Unary calls, with one each way, are not counted here."""
        self.received_bytes = self.sent_bytes = 0
        self.sum_s = 0.0
        """The total duration of all finished calls."""
        self.quick = 0
        """The number of successful calls in the first latency bucket, which is nearly all of them."""
        self._slow = [0] * (len(BOUNDS_S) + 1)
        """The number of other calls in each latency bucket. The last bucket is unbounded."""
        self._codes: dict[Code, int] = {}
        """The status codes of the calls in `_slow`."""

    def ended(self, code: Code, took_s: float, calls: int = 1) -> None:
        """Record calls that finished together with the same status and duration."""
        self._codes[code] = self._codes.get(code, 0) + calls
        self._slow[bisect_left(BOUNDS_S, took_s)] += calls
        self.sum_s += calls * took_s

    def answered(self, took_s: float, size: int) -> None:
        """Record one successful call and the size of its response."""
        if took_s <= _QUICK_S:
            self.quick += 1
            self.sum_s += took_s
        else:
            self.ended(Code.OK, took_s)
        self.sent_bytes += size

    def handled(self, code: Code) -> int:
        """Return the number of calls that finished with this status code."""
        return self._codes.get(code, 0) + (self.quick if code is Code.OK else 0)

    def up_to_bounds(self) -> list[int]:
        """Return the cumulative call count for each of `BOUNDS_S`, followed by the total."""
        return [self.quick + count for count in accumulate(self._slow)]


class ServedCalls:
    """The call counters of one server, keyed by full method name."""

    def __init__(self, clock: Clock) -> None:
        self.unary: dict[str, ServedMethod] = {}
        self.stream: dict[str, ServedMethod] = {}
        self._now = clock.monotonic

    def counted(self, methods: Methods, themselves: Collection[str] = ()) -> Methods:
        """Wrap the handlers to count their calls. Direct handlers named in `themselves` do their own counting."""
        unary = self.unary = {name: ServedMethod() for name in methods.unary}
        stream = self.stream = {name: ServedMethod() for name in methods.stream}
        return Methods(
            {name: _unary(handler, unary[name], self._now) for name, handler in methods.unary.items()},
            {name: _stream(handler, stream[name], self._now) for name, handler in methods.stream.items()},
            methods.largest,
            {
                name: handler if name in themselves else _direct(handler, unary[name], self._now)
                for name, handler in methods.direct.items()
            },
        )


def _unary(handler: Unary, method: ServedMethod, now: Callable[[], float]) -> Unary:
    async def counted(request: bytes, call: Call) -> bytes:
        begun_s = now()
        method.started += 1
        method.received_bytes += len(request)
        try:
            answer = await handler(request, call)
        except BaseException as error:
            took_s = now() - begun_s
            method.ended(_code(error, call, took_s), took_s)
            raise
        method.answered(now() - begun_s, len(answer))
        return answer

    return counted


def _direct(handler: Direct, method: ServedMethod, now: Callable[[], float]) -> Direct:
    """Wrap a direct handler. Each method gets its own class, so that the per-call objects hold less state."""

    class Counted:
        __slots__ = ("_answer", "_begun_s")

        def __init__(self, answer: Responder) -> None:
            self._answer = answer
            self._begun_s = now()

        def set_result(self, message: bytes, /) -> None:
            method.answered(now() - self._begun_s, len(message))
            self._answer.set_result(message)

        def set_exception(self, error: RpcError, /) -> None:
            method.ended(error.code, now() - self._begun_s)
            self._answer.set_exception(error)

    def counted(request: bytes, metadata: Metadata, answer: Responder) -> bool:
        if not handler(request, metadata, Counted(answer)):
            return False
        method.started += 1
        method.received_bytes += len(request)
        return True

    return counted


def _stream(handler: Stream, method: ServedMethod, now: Callable[[], float]) -> Stream:
    async def counted(requests: AsyncIterator[bytes], call: Call) -> AsyncIterator[bytes]:
        begun_s = now()
        method.started += 1
        end: BaseException | None = None
        answers = handler(_Received(requests, method), call)
        try:
            async for message in answers:
                method.sent += 1
                method.sent_bytes += len(message)
                yield message
        except BaseException as error:
            end = error
            raise
        finally:
            took_s = now() - begun_s
            method.ended(Code.OK if end is None else _code(end, call, took_s), took_s)
            if isinstance(answers, AsyncGenerator):
                await answers.aclose()

    return counted


class _Received:
    """An iterator over a client's messages that counts them as the handler reads them."""

    __slots__ = ("_method", "_requests")

    def __init__(self, requests: AsyncIterator[bytes], method: ServedMethod) -> None:
        self._requests = requests
        self._method = method

    def __aiter__(self) -> _Received:
        return self

    async def __anext__(self) -> bytes:
        message = await self._requests.__anext__()
        self._method.received += 1
        self._method.received_bytes += len(message)
        return message


def _code(error: BaseException, call: Call, took_s: float) -> Code:
    """Return the status code that the client gets for this exception, or would get if it were still there."""
    if isinstance(error, RpcError):
        return error.code
    if isinstance(error, asyncio.CancelledError | GeneratorExit):
        is_late = call.time_left_s is not None and took_s >= call.time_left_s
        return Code.DEADLINE_EXCEEDED if is_late else Code.CANCELLED
    return Code.UNKNOWN
