"""A member's linearizable reads: `read_index` says how they work, and this plays it, as leader and as follower."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Final

from argosy.etcd import errors
from argosy.etcd.consensus import messages
from argosy.etcd.consensus.membership import Membership
from argosy.etcd.consensus.peer_requests import PeerRequests
from argosy.etcd.consensus.raft import Raft
from argosy.etcd.consensus.read_index import TIMEOUT_S, AppliedWaiters, Quorum, Rounds
from argosy.etcd.errors import StoreError

QUESTION: Final = "read_index"
RETRY_S: Final = 0.02
ROUND_RETRY_S: Final = 0.5


class Reads:
    """See the module."""

    def __init__(
        self, raft: Raft, membership: Membership, peer_requests: PeerRequests, send: Callable[[str, bytes], bool]
    ) -> None:
        self.rounds = Rounds(self._begin)
        self._raft = raft
        self._membership = membership
        self._peer_requests = peer_requests
        self._send = send
        self._quorum = Quorum(send)
        self._index = 0
        """What the round that runs is to confirm, as leader."""
        self._applied = AppliedWaiters()
        self._stopped = False
        peer_requests.answers[QUESTION] = lambda _: self.rounds.join()

    async def barrier(self) -> None:
        """Return once this member's state is at least as new as the call. Raises StoreError."""
        loop = asyncio.get_running_loop()
        deadline = loop.time() + TIMEOUT_S
        while True:
            if self._stopped:
                raise errors.stopped()
            try:
                index = await self.rounds.join()
                break
            except StoreError:
                if loop.time() >= deadline:
                    raise
                await asyncio.sleep(RETRY_S)
        await self.applied(index)

    def confirm(self, then: Callable[[bool], None]) -> None:
        """As `barrier`, without a task: `then` hears whether the state is as new as the call. If not, a task may wait
        for that."""
        self.rounds.add(_Confirmation(self._raft, then))

    async def applied(self, index: int) -> None:
        """Return once this member has applied it. Raises StoreError."""
        if self._raft.applied_index < index:
            await self._applied.wait(index)

    def advance(self) -> None:
        """More may have been applied."""
        self._applied.advance(self._raft.applied_index)

    def sweep(self) -> None:
        """To be called now and then."""
        self._applied.sweep()
        age_s = self.rounds.age_s
        if age_s > TIMEOUT_S:
            self.rounds.end(None, errors.timed_out())
        elif age_s > ROUND_RETRY_S:
            self.rounds.again()

    def close(self) -> None:
        self._stopped = True
        self.rounds.end(None, errors.stopped())

    def _begin(self) -> None:
        """Start, or start again, the round that all waiting reads share."""
        raft = self._raft
        if not raft.is_leader:
            self._peer_requests.ask_lightly(QUESTION, raft.term)
            return
        if not raft.term_is_committed:
            self._retry()
            return
        self._index = raft.commit_index
        voters = self._membership.voters
        if len(voters) == 1:
            self.rounds.end(self._index)
            return
        self._quorum.begin(raft.term, [name for name in voters if name != raft.name])

    def _retry(self) -> None:
        asyncio.get_running_loop().call_later(RETRY_S, self.rounds.again)

    def answer_at_once(self, peer: str, ask: messages.Ask) -> bool:
        """As leader: answer a question for the index that is proof enough by itself; False for any other."""
        raft, voters = self._raft, self._membership.voters
        is_majority = peer in voters and raft.name in voters and len(voters) <= 3
        if ask.what != QUESTION or ask.argument != raft.term or not is_majority:
            return False
        if not raft.is_leader or not raft.term_is_committed:
            return False
        self._send(peer, messages.encode(messages.Answer(ask.number, True, raft.commit_index, "")))
        return True

    def pong(self, peer: str, message: messages.Pong) -> None:
        """As leader: a member still follows."""
        counts = self._raft.is_leader and message.term == self._raft.term and peer in self._membership.voters
        if counts and self._quorum.pong(peer, message.term, message.number):
            self.rounds.end(self._index)

    def answered(self, answer: messages.Answer) -> None:
        """To any question of this member's."""
        if not self._peer_requests.answered(answer) or self._raft.is_leader:
            return
        if answer.ok:
            self.rounds.end(answer.value)
        else:
            self._retry()


class _Confirmation:
    __slots__ = ("_raft", "_then")

    def __init__(self, raft: Raft, then: Callable[[bool], None]) -> None:
        self._raft = raft
        self._then = then

    def done(self) -> bool:
        """It hears of each round once."""
        return False

    def set_result(self, index: int) -> None:
        self._then(self._raft.applied_index >= index)

    def set_exception(self, error: StoreError) -> None:
        self._then(False)
