"""Whom a leader sends new entries first: only as many members as a commit takes.

The others get them with the notice of their commit, which they would get anyway: one message instead of two, and no
sync that anybody waits for (`Raft.tick`). Where members share a disk or processors, as those of one machine do, their
work would be in the way of those that count. Who is asked first decides only how long a write takes: what is
committed is counted as ever.
"""

from __future__ import annotations

import asyncio
import contextlib
from typing import Final

from argosy.etcd.consensus.syncobj import Engine, RaftNode
from argosy.etcd.storage.wal import WalFailed

PATIENCE_S: Final = 0.004
"""How long entries wait for the members that were asked first before all are."""


class FanOut:
    """See the module."""

    def __init__(self, engine: Engine) -> None:
        self._engine = engine
        self._late: asyncio.TimerHandle | None = None
        self._is_slow = False
        """The last commit took longer than `PATIENCE_S`: all are asked at once, until one is in time again."""
        self._askers: set[RaftNode] = set()
        """Who passed on commands since the last commit."""

    def asked_by(self, follower: RaftNode) -> None:
        self._askers.add(follower)

    def logged(self) -> None:
        """The leader's log has new entries. Raises WalFailed."""
        if self._is_slow:
            self._engine.send_to_all()
        else:
            self._engine.send_entries(self._engine.quickest())
        if self._late is None:
            self._late = asyncio.get_running_loop().call_later(PATIENCE_S, self._overdue)

    def committed(self, *, is_all: bool) -> None:
        """Its commit index rose, if `is_all` to the end of its log. Raises WalFailed.

        Whom a message wakes may take the leader's processor. So those hear first whose clients wait, and the others
        when the leader's own have their answers."""
        if self._late is not None:
            self._late.cancel()
            self._is_slow, self._late = False, None
        askers, self._askers = self._askers, set()
        if is_all:
            self._engine.send_entries(self._engine.followers & askers)
            asyncio.get_running_loop().call_soon(self._tell_all_but, askers)
        else:
            self._engine.send_to_all()

    def close(self) -> None:
        """A leader that ends in the midst of a step tells what it has put off."""
        if self._late is not None:
            self._late.cancel()
        self._tell_all_but(set())

    def _overdue(self) -> None:
        was_slow, self._is_slow, self._late = self._is_slow, True, None
        if not was_slow:
            self._tell_all_but(set())

    def _tell_all_but(self, told: set[RaftNode]) -> None:
        if self._engine.is_leader:
            with contextlib.suppress(WalFailed):  # the log has told its member, which ends
                self._engine.send_entries(self._engine.followers - told)
