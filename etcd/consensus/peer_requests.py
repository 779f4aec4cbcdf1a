"""What members ask each other: mostly a follower its leader, for the commit index and what it knows of leases."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable

from argosy.etcd import errors
from argosy.etcd.consensus import extensions, messages
from argosy.etcd.consensus.raft import Raft
from argosy.etcd.consensus.read_index import TIMEOUT_S, time_out
from argosy.etcd.errors import StoreError
from argosy.host import Clock


class PeerRequests:
    """Both ends: a member asks while it follows, and answers while it leads."""

    def __init__(self, raft: Raft, send: Callable[[str, bytes], bool], clock: Clock) -> None:
        self.answers: dict[str, Callable[[int], Awaitable[int]]] = {}
        """A leader's by what is asked, to its argument; they may raise StoreError. Whoever asks adds its own."""
        self._raft = raft
        self._send = send
        self._waiting: dict[int, asyncio.Future[int]] = {}
        self._number = int(clock.now() * 1e6)
        """Not from 0: a late answer to a question of before a restart would give a read an outdated index."""
        self._light = 0
        """The last one that was asked lightly."""

    async def ask(self, what: str, argument: int, peer: str = "") -> int:
        """The leader, or another member. Raises StoreError."""
        number = self._next()
        future: asyncio.Future[int] = asyncio.get_running_loop().create_future()
        self._waiting[number] = future
        timer = asyncio.get_running_loop().call_later(TIMEOUT_S, time_out, future)
        try:
            if not self._send_question(number, what, argument, peer):
                raise errors.no_leader()
            return await future
        finally:
            timer.cancel()
            del self._waiting[number]

    def ask_lightly(self, what: str, argument: int) -> None:
        """Nobody waits for just this answer: `answered` tells of the last one."""
        self._light = self._next()
        self._send_question(self._light, what, argument)

    def _next(self) -> int:
        self._number += 1
        return self._number

    def _send_question(self, number: int, what: str, argument: int, peer: str = "") -> bool:
        peer = peer or self._raft.leader
        return bool(peer) and self._send(peer, messages.encode(messages.Ask(number, what, argument)))

    async def answer(self, peer: str, ask: messages.Ask) -> None:
        """Mostly as leader, for a follower."""
        answer = messages.Answer(ask.number, True, 0, "")
        try:
            answering = self.answers.get(ask.what)
            if ask.what == extensions.QUESTION:
                answer.value = 1
            elif not self._raft.is_leader:
                raise errors.not_leader()
            elif answering is None:
                raise StoreError(errors.UNIMPLEMENTED, f"unknown question {ask.what!r}")
            else:
                answer.value = await answering(ask.argument)
        except StoreError as error:
            answer = messages.Answer(ask.number, False, 0, error.message)
        self._send(peer, messages.encode(answer))

    def answered(self, answer: messages.Answer) -> bool:
        """Whether it is the last of those that were asked lightly."""
        future = self._waiting.get(answer.number)
        if future is None:
            return answer.number == self._light
        if not future.done():
            if answer.ok:
                future.set_result(answer.value)
            else:
                future.set_exception(StoreError(errors.UNAVAILABLE, answer.error))
        return False
