"""The pings by which gRPC for Go measures whether its windows are large enough (`bdp_estimator.go`).

It sends the next as soon as the last is answered and a message arrives. Answered at once, that is a ping for each
small call, which costs both sides as many system calls and wake-ups as the call itself. So the answer waits a little,
unless a window has held something back: only then is there anything to measure. All other pings are answered at once.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Final

from argosy.wire.http2 import frames

PROBE: Final = bytes((2, 4, 16, 16, 9, 14, 7, 7))
HOLD_S: Final = 0.1
_ANSWER: Final = frames.frame(frames.PING, frames.ACK, 0, PROBE)


class WindowProbes:
    """Of one connection."""

    __slots__ = ("_held", "_is_narrow", "_loop", "_write")

    def __init__(self, loop: asyncio.AbstractEventLoop, write: Callable[[bytes], None]) -> None:
        self._loop = loop
        self._write = write
        self._held: asyncio.TimerHandle | None = None
        self._is_narrow = False
        """A window was used up since the last probe came."""

    def holds(self, payload: bytes) -> bool:
        """Whether this ping is answered from here, later."""
        if payload != PROBE or self._held is not None:
            return False
        if self._is_narrow:
            self._is_narrow = False
            return False
        self._held = self._loop.call_later(HOLD_S, self._answer)
        return True

    def hurry(self) -> None:
        """A window is used up."""
        self._is_narrow = True
        if self._held is not None:
            self._held.cancel()
            self._answer()

    def _answer(self) -> None:
        self._held = None
        self._write(_ANSWER)
