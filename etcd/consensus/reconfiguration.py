"""Makes membership changes one at a time. Any member accepts a request; the leader validates and proposes it.

The checks are etcd's strict reconfiguration check (server/etcdserver/server.go), which keeps a cluster from losing
its quorum: enough members must have started, and enough voters must have been connected for a while. A learner can be
promoted once it holds 90% of the leader's log. A leader that is being removed transfers leadership first.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Final

from argosy import logs
from argosy.base.errors import message_of
from argosy.etcd import errors
from argosy.etcd.config import Config
from argosy.etcd.consensus import messages
from argosy.etcd.consensus.membership import Membership
from argosy.etcd.consensus.peers import Peers
from argosy.etcd.consensus.raft import Raft
from argosy.etcd.errors import StoreError
from argosy.etcd.state import members
from argosy.etcd.state.machine import Machine
from argosy.etcd.state.members import ADD, PROMOTE, REMOVE, MemberChange

log = logs.get("etcd.reconfiguration")

TIMEOUT_S: Final = 7.0
"""The timeout for a membership change, which is the same as for other commands."""
HEALTHY_S: Final = 5.0
"""How long a link must have been up for its peer to count as healthy: etcd's HealthInterval."""
RETRY_S: Final = 0.02
CAUGHT_UP: Final = 0.9


@dataclass(frozen=True)
class ReconfigurationCallbacks:
    older: Callable[[], list[str]]
    """Returns the connected peers whose release does not support membership changes."""
    hand_over: Callable[[], Awaitable[None]]
    """Transfers leadership to another member."""
    kick: Callable[[], None]
    """Schedules a Raft tick."""


class Reconfiguration:
    """One member's handling of membership changes, as the leader or by forwarding them to it."""

    def __init__(
        self,
        config: Config,
        machine: Machine,
        membership: Membership,
        raft: Raft,
        peers: Peers,
        callbacks: ReconfigurationCallbacks,
    ) -> None:
        self._membership = membership
        self._machine = machine
        self._raft = raft
        self._send = peers.send
        self._config = config
        self._listen = peers.listen
        self._older = callbacks.older
        self._hand_over = callbacks.hand_over
        self._kick = callbacks.kick
        self._one = asyncio.Lock()
        self._linked: dict[str, float] = {}
        """The time at which each connected peer's link came up."""
        self._asked: dict[int, asyncio.Future[int]] = {}
        self._number = 0

    def linked(self, peer: str) -> None:
        self._linked[peer] = _now()

    def unlinked(self, peer: str) -> None:
        self._linked.pop(peer, None)

    async def make(self, change: MemberChange) -> int:
        """Make a membership change and return its log index. Raises StoreError if it is rejected or times out."""
        deadline = _now() + TIMEOUT_S
        while True:
            try:
                if self._raft.is_leader:
                    return await self._lead(change, deadline)
                return await self._ask(change, deadline)
            except _Elsewhere:
                if _now() > deadline:
                    raise errors.no_leader() from None
                await asyncio.sleep(RETRY_S)

    async def _lead(self, change: MemberChange, deadline: float) -> int:
        async with self._one:
            while True:
                if not self._raft.is_leader:
                    raise _Elsewhere
                self._check(change)
                await self._prepare(change)
                if change.kind == REMOVE and change.id == self._machine.member_id:
                    log.info("transferring leadership before this member is removed")
                    await self._hand_over()
                    raise _Elsewhere
                if (logged := self._propose(change)) is not None:
                    break
                if _now() > deadline:
                    raise errors.timed_out()
                await asyncio.sleep(RETRY_S)
            try:
                async with asyncio.timeout(TIMEOUT_S):
                    return await logged
            except TimeoutError:
                raise errors.timed_out() from None

    async def _prepare(self, change: MemberChange) -> None:
        """Check that all members support the change, and open the peer port for an added member.

        Raises StoreError if a peer's release is too old or no member could join this one.
        """
        older = [peer for peer in self._older() if self._membership.id_of(peer) != change.id]
        if older:
            text = (
                f"upgrade {', '.join(older)} to this release first: older releases do not support membership changes"
            )
            raise StoreError(errors.FAILED_PRECONDITION, f"etcdserver: {text}")
        if change.kind == ADD:
            if problem := self._config.alone():
                raise StoreError(errors.FAILED_PRECONDITION, f"etcdserver: {problem}")
            try:
                await self._listen()
            except OSError as error:
                raise StoreError(
                    errors.FAILED_PRECONDITION,
                    f"etcdserver: cannot open the peer port for a new member: {message_of(error)}",
                ) from None

    def _propose(self, change: MemberChange) -> asyncio.Future[int] | None:
        """Propose a change and return a future for its index.

        Return None if an earlier change is still in progress or this leader has only just been elected.
        """
        if self._machine.members is None:
            founders = self._membership.table.rows
            change = MemberChange(
                change.kind, change.id, change.peer_urls, change.is_learner, change.certificate, founders
            )
        done: asyncio.Future[int] = asyncio.get_running_loop().create_future()

        def applied(result: object, code: int) -> None:
            if done.done():
                return
            if isinstance(result, int):
                done.set_result(result)
            else:
                done.set_exception(result if isinstance(result, StoreError) else errors.leader_changed())

        if not self._raft.propose_change(members.encode(change), applied):
            return None
        self._kick()
        return done

    # etcd's preconditions for a membership change

    def _check(self, change: MemberChange) -> None:
        """Raise StoreError if the change is invalid or would endanger the quorum."""
        table = self._membership.table
        table.changed(change)
        voters = table.voters
        started = [row for row in voters if row.id in self._machine.client_urls]
        if change.kind == PROMOTE:
            if self._raft.progress(table.get(change.id).key) < CAUGHT_UP:
                raise errors.learner_not_ready()
            _require(len(started) + 1, len(voters) + 1)
        elif change.kind == ADD:
            if not change.is_learner and not (len(started) == len(voters) == 1):
                _require(len(started), len(voters) + 1)
            # The new member is not running yet, so the healthy voters alone must be a majority of the new size.
            if len(voters) > 1 and self._healthy() < (len(voters) + 1) // 2 + 1:
                raise errors.unhealthy()
        elif change.kind == REMOVE and not table.get(change.id).is_learner:
            _require(sum(row.id != change.id for row in started), len(voters) - 1)
            key = table.get(change.id).key
            is_active = key == self._membership.own or key in self._linked
            if is_active and self._healthy() - 1 < 1 + (len(voters) - 1) // 2:
                raise errors.unhealthy()

    def _healthy(self) -> int:
        """Count this member and the voters that have been connected for at least `HEALTHY_S`."""
        before = _now() - HEALTHY_S
        own = self._membership.own
        return sum(key == own or self._linked.get(key, before + 1) <= before for key in self._membership.voters)

    # Forwarding to the leader

    async def _ask(self, change: MemberChange, deadline: float) -> int:
        self._number += 1
        number = self._number
        answer: asyncio.Future[int] = asyncio.get_running_loop().create_future()
        self._asked[number] = answer
        try:
            question = messages.encode(messages.Reconfigure(number, members.encode(change)))
            if not self._raft.leader or not self._send(self._raft.leader, question):
                raise _Elsewhere
            async with asyncio.timeout_at(deadline + TIMEOUT_S):
                return await answer
        except TimeoutError:
            raise errors.timed_out() from None
        finally:
            del self._asked[number]

    async def answer(self, peer: str, question: messages.Reconfigure) -> None:
        """Make a change that a follower forwarded to this leader, and send the result back."""
        try:
            if not self._raft.is_leader:
                raise _Elsewhere
            index = await self._lead(members.decode(question.change), _now() + TIMEOUT_S)
            answer = messages.Reconfigured(question.number, index)
        except _Elsewhere:
            answer = messages.Reconfigured(question.number, 0)
        except StoreError as error:
            answer = messages.Reconfigured(question.number, 0, error.code, error.message)
        self._send(peer, messages.encode(answer))

    def answered(self, answer: messages.Reconfigured) -> None:
        asked = self._asked.get(answer.number)
        if asked is None or asked.done():
            return
        if answer.index:
            asked.set_result(answer.index)
        else:
            asked.set_exception(StoreError(answer.code, answer.error) if answer.code else _Elsewhere())


class _Elsewhere(Exception):
    """The change was not appended to the log, because another member is or will be the leader."""


def _require(started: int, members_then: int) -> None:
    """Raise StoreError unless the started members are a majority of the cluster after the change."""
    if started < members_then // 2 + 1:
        raise errors.not_enough_started()


def _now() -> float:
    return asyncio.get_running_loop().time()
