"""Runs the ReadIndex protocol, which `read_index` describes, on the leader and on followers."""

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
    """One member's linearizable reads."""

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
        """On the leader, the commit index that the current round confirms."""
        self._applied = AppliedWaiters()
        self._stopped = False
        peer_requests.answers[QUESTION] = lambda _: self.rounds.join()

    async def barrier(self) -> None:
        """Wait until this member has applied everything that was committed before the call.

        Raises StoreError if that times out or the member stops.
        """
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
        """Check without a task whether this member has applied everything that was committed before the call.

        `then` is called with the result. If it is False, the caller can fall back to `barrier`.
        """
        self.rounds.add(_Confirmation(self._raft, then))

    async def applied(self, index: int) -> None:
        """Wait until this member has applied `index`. Raises StoreError on a timeout."""
        if self._raft.applied_index < index:
            await self._applied.wait(index)

    def advance(self) -> None:
        """Wake the reads whose index has now been applied."""
        self._applied.advance(self._raft.applied_index)

    def sweep(self) -> None:
        """Time out overdue reads and restart a stalled round. Call this periodically."""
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
        """Start or restart the round that all waiting reads share."""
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
        """Respond to a read index request at once if it alone proves leadership, and return whether it did."""
        raft, voters = self._raft, self._membership.voters
        is_majority = peer in voters and raft.name in voters and len(voters) <= 3
        if ask.what != QUESTION or ask.argument != raft.term or not is_majority:
            return False
        if not raft.is_leader or not raft.term_is_committed:
            return False
        self._send(peer, messages.encode(messages.Answer(ask.number, True, raft.commit_index, "")))
        return True

    def pong(self, peer: str, message: messages.Pong) -> None:
        """Count a voter's confirmation that this member is still the leader."""
        counts = self._raft.is_leader and message.term == self._raft.term and peer in self._membership.voters
        if counts and self._quorum.pong(peer, message.term, message.number):
            self.rounds.end(self._index)

    def answered(self, answer: messages.Answer) -> None:
        """Handle the response to any peer request, and end the round if it carries the read index."""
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
        """Return False: this waiter cannot be cancelled, and its round completes it only once."""
        return False

    def set_result(self, index: int) -> None:
        self._then(self._raft.applied_index >= index)

    def set_exception(self, error: StoreError) -> None:
        self._then(False)
