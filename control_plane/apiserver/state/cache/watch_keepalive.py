"""Signs of life of the store's watch: a quiet one is asked how far it is, and given up when it does not answer.

A member whose link is cut says nothing at all, and to gRPC's keepalive a connection is lost only after a quarter of
a minute. Where something is written all the time, as by leaders that renew their leases, nothing is ever asked.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Final

from argosy import background

QUIET_S: Final = 2.0
ANSWER_S: Final = 1.0
QUESTIONS: Final = 2
"""Each has time for an answer. Two, for one may be held up by ourselves, where the event loop is busy."""


class WatchKeepalive:
    """Of one watch, from its beginning, which is a question too, until `stop`."""

    def __init__(self, ask: Callable[[], None], give_up: Callable[[], None]) -> None:
        self._loop = asyncio.get_running_loop()
        self._ask, self._give_up = ask, give_up
        self._questions = 1
        self._heard_s = 0.0
        self._busy = False
        self._timer = self._loop.call_later(ANSWER_S, self._check)

    def heard(self) -> None:
        """Something came, and is worked on until `listens`: meanwhile nothing can be heard."""
        self._busy = True

    def listens(self) -> None:
        self._busy = False
        self._questions = 0
        self._heard_s = self._loop.time()

    def stop(self) -> None:
        self._timer.cancel()

    @background.essential_callback
    def _check(self) -> None:
        wait_s = ANSWER_S
        if self._busy:
            wait_s = QUIET_S
        elif not self._questions and (left_s := self._heard_s + QUIET_S - self._loop.time()) > 0:
            wait_s = left_s
        elif self._questions >= QUESTIONS:
            self._give_up()
            return
        else:
            self._questions += 1
            self._ask()
        self._timer = self._loop.call_later(wait_s, self._check)
