"""Requests between members. Most go from a follower to the leader, for the commit index or a lease's TTL."""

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
    """Both sides of peer requests: a member sends them as a follower and handles them as the leader."""

    def __init__(self, raft: Raft, send: Callable[[str, bytes], bool], clock: Clock) -> None:
        self.answers: dict[str, Callable[[int], Awaitable[int]]] = {}
        """The leader's handlers by request name, which may raise StoreError. Each component adds its own."""
        self._raft = raft
        self._send = send
        self._waiting: dict[int, asyncio.Future[int]] = {}
        self._number = int(clock.now() * 1e6)
        """Does not start at 0, or a late response from before a restart could give a read a stale index."""
        self._light = 0
        """The number of the last request sent by `ask_lightly`."""

    async def ask(self, what: str, argument: int, peer: str = "") -> int:
        """Send a request to `peer`, by default the leader, and return the result.

        Raises StoreError if the peer is unreachable, reports an error or does not respond in time.
        """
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
        """Send a request to the leader without waiting. `answered` recognises the response to the latest one."""
        self._light = self._next()
        self._send_question(self._light, what, argument)

    def _next(self) -> int:
        self._number += 1
        return self._number

    def _send_question(self, number: int, what: str, argument: int, peer: str = "") -> bool:
        peer = peer or self._raft.leader
        return bool(peer) and self._send(peer, messages.encode(messages.Ask(number, what, argument)))

    async def answer(self, peer: str, ask: messages.Ask) -> None:
        """Handle a peer's request and send the response. All but the extensions probe require the leader."""
        answer = messages.Answer(ask.number, True, 0, "")
        try:
            answering = self.answers.get(ask.what)
            if ask.what == extensions.QUESTION:
                answer.value = 1
            elif not self._raft.is_leader:
                raise errors.not_leader()
            elif answering is None:
                raise StoreError(errors.UNIMPLEMENTED, f"unknown peer request {ask.what!r}")
            else:
                answer.value = await answering(ask.argument)
        except StoreError as error:
            answer = messages.Answer(ask.number, False, 0, error.message)
        self._send(peer, messages.encode(answer))

    def answered(self, answer: messages.Answer) -> bool:
        """Deliver a response to its waiter, and return whether it belongs to the latest `ask_lightly` request."""
        future = self._waiting.get(answer.number)
        if future is None:
            return answer.number == self._light
        if not future.done():
            if answer.ok:
                future.set_result(answer.value)
            else:
                future.set_exception(StoreError(errors.UNAVAILABLE, answer.error))
        return False
