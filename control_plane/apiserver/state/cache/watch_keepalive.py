"""Detects a dead etcd watch: sends progress requests when it is idle, and gives it up if they get no response.

A partitioned etcd member sends nothing at all, and gRPC's keepalive takes 15 seconds to notice. In a cluster with
constant writes, such as leader election renewals, the watch is never idle and no requests are sent.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Final

from argosy.tasks import background

QUIET_S: Final = 2.0
ANSWER_S: Final = 1.0
QUESTIONS: Final = 2
"""The number of unanswered requests before giving up. It is two because a busy event loop can delay one."""


class WatchKeepalive:
    """Monitors one watch until `stop` is called. The request that creates the watch counts as the first probe."""

    def __init__(self, ask: Callable[[], None], give_up: Callable[[], None]) -> None:
        self._loop = asyncio.get_running_loop()
        self._ask, self._give_up = ask, give_up
        self._questions = 1
        self._heard_s = 0.0
        self._busy = False
        self._timer = self._loop.call_later(ANSWER_S, self._check)

    def heard(self) -> None:
        """Suspend the idle timeout while a watch response is being processed, until `listens` is called."""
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
