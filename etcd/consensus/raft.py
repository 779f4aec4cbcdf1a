"""Consensus: one member's part in Raft, and the order in which its steps and its disk take turns.

The election and commit rules are pysyncobj's (`syncobj`). As it is published it loses acknowledged writes when
killed, diverges when messages are resent, and unpickles what the network sends. Here its log and snapshots are
argosy.etcd.storage's, and every message goes through `raft_guard`, which says what makes it safe.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence

from argosy import logs
from argosy.etcd.consensus import messages
from argosy.etcd.consensus.fan_out import FanOut
from argosy.etcd.consensus.peers import Links
from argosy.etcd.consensus.raft_guard import RaftGuard
from argosy.etcd.consensus.syncobj import (
    DENIED,
    MAX_COMMAND_BYTES,
    Callback,
    Engine,
    RaftCallbacks,
    RaftMembers,
    RaftNode,
    RaftStorage,
    alias,
)
from argosy.etcd.storage.wal import WalFailed
from argosy.host import Host

log = logs.get("etcd.raft")

UNHURRIED_S = 0.02
"""How long a follower gathers entries that are committed already before it writes them."""


class Raft:
    """One member's consensus. Every method is to be called on the event loop; `tick` by the owner's timer."""

    def __init__(
        self,
        host: Host,
        members: RaftMembers[str],
        heartbeat_s: float,
        storage: RaftStorage,
        callbacks: RaftCallbacks,
        links: Links,
    ) -> None:
        """Nothing happens before `begin`. With others `tick` is to be called every `heartbeat_s`, and when `due`."""
        self.name = members.own
        self.begun = False
        self._wal = storage.wal
        self._clock = host.clock
        self._target = ""
        """Who is to lead next."""
        self._denials: list[Callback] = []
        """To be told at the next tick."""
        self._nodes: dict[str, RaftNode] = {}
        """Whoever was ever heard of."""
        self._founder = min(members.voters, default="")
        """Who is to lead a new cluster."""
        self._guard = RaftGuard(storage.wal, links, host.clock, heartbeat_s)
        self._engine = Engine(
            host,
            RaftMembers(
                self._node(members.own),
                [self._node(name) for name in members.voters],
                [self._node(name) for name in members.learners],
            ),
            heartbeat_s,
            storage,
            callbacks,
            self._guard.send,
        )
        self._guard.engine = self._engine
        self._fan_out = FanOut(self._engine)
        self._unhurried: asyncio.TimerHandle | None = None

    def _node(self, name: str) -> RaftNode:
        node = self._nodes.get(name)
        if node is None:
            node = self._nodes[name] = RaftNode(name)
        return node

    @property
    def single(self) -> bool:
        """Whether there is no other member."""
        return self._engine.is_alone

    term: int = alias("_engine.term")
    commit_index: int = alias("_engine.commit_index")
    applied_index: int = alias("_engine.applied_index")
    is_leader: bool = alias("_engine.is_leader")
    leader: str = alias("_engine.leader")
    """The last known leader's name; empty when there is none."""

    @property
    def term_is_committed(self) -> bool:
        """Whether an entry of the current term is committed: only then a leader knows what is."""
        return self._wal.term_at(self.commit_index) == self.term

    @property
    def due(self) -> bool:
        """Whether a tick would do more now than watch the clock."""
        engine, wal = self._engine, self._wal
        commit_index = engine.commit_index
        return bool(
            (wal.buffered and (self._unhurried is None or self._is_awaited()))
            or engine.applied_index < commit_index
            or (wal.last_index > commit_index and engine.is_leader and engine.at_majority(commit_index + 1))
        )

    @property
    def rests(self) -> bool:
        """Whether a single member has nothing to do until somebody asks for it."""
        return self.single and self.is_leader and self._wal.idle and self._engine.is_idle()

    def waits_s(self) -> float | None:
        """How long a follower needs no tick, unless it is `due`, loses a link, or changes its role."""
        return self._engine.waits_s()

    def tick(self) -> None:
        """One step of Raft, then the log to disk. A sole voter steps only while its log is on disk."""
        if self._wal.failed is not None or not self.begun:
            return
        denials, self._denials = self._denials, []
        for callback in denials:
            callback(None, DENIED)
        if self._engine.is_sole_voter and not self._wal.idle:
            self._wal.flush()
            return
        try:
            self._step()
        except WalFailed as error:
            log.error("raft stopped", error=error)
            return
        self._write()

    def _step(self) -> None:
        """Raises WalFailed."""
        engine, wal = self._engine, self._wal
        if engine.resigned_term == engine.term:
            engine.send_to_all()  # they may not know yet that its removal is committed
        if engine.is_idle():
            return
        last_index, commit_index = wal.last_index, engine.commit_index
        engine.tick()
        if engine.is_alone or not engine.is_leader:
            return
        if engine.commit_index > commit_index:
            self._fan_out.committed(is_all=engine.commit_index == wal.last_index)
        elif wal.last_index > last_index:
            self._fan_out.logged()

    def _write(self) -> None:
        if not self._wal.buffered:
            return
        if self._is_awaited():
            self._flush()
        elif self._unhurried is None:
            self._unhurried = asyncio.get_running_loop().call_later(UNHURRIED_S, self._flush)

    def _is_awaited(self) -> bool:
        """Whether somebody may wait for this member's disk. What is committed is on those of a majority already.

        A change of members is written at once all the same: it says who is a majority after a restart."""
        engine, wal = self._engine, self._wal
        has_change = bool(wal.changes) and wal.changes[-1] > wal.durable
        return wal.last_index > engine.commit_index or engine.is_leader or has_change

    def _flush(self) -> None:
        if self._unhurried is not None:
            self._unhurried.cancel()
            self._unhurried = None
        self._wal.flush()

    def close(self) -> None:
        """While the links are still there. Nothing is sent or written after it."""
        self._fan_out.close()
        if self._unhurried is not None:
            self._unhurried.cancel()

    def durable(self) -> None:
        """More of the log is on disk."""
        self._guard.durable()

    def propose(self, command: bytes, callback: Callback) -> None:
        """`callback(results, 0)` once applied here, `callback(None, reason)` on failure, or never."""
        assert len(command) <= MAX_COMMAND_BYTES
        if self._guard.refuses:
            self._denials.append(callback)
            return
        self._engine.propose(command, callback)

    def propose_change(self, change: bytes, callback: Callback) -> bool:
        """As `propose`, for a change of members; False when this member may not make one now. Raises WalFailed."""
        return not self._guard.refuses and self._engine.propose_change(change, callback)

    def set_members(self, voters: Sequence[str], learners: Sequence[str]) -> None:
        """From now on these count, and get the log."""
        self._engine.set_members([self._node(name) for name in voters], [self._node(name) for name in learners])

    def progress(self, peer: str) -> float:
        """As leader: how much of the log another member holds, from 0 to 1."""
        return (self._engine.match_index(self._node(peer)) or 0) / self._wal.last_index

    def set_older(self, peer: str, is_older: bool) -> None:
        """Whether a peer runs a release that does not know of changes of members: it is sent none."""
        self._guard.set_older(peer, is_older)

    def receive(self, peer: str, message: messages.Any) -> None:
        """A Raft message from a peer."""
        if self._wal.failed is not None:
            return
        node = self._node(peer)
        if isinstance(message, messages.ApplyCommand):
            self._fan_out.asked_by(node)
        try:
            self._guard.receive(node, message)
        except WalFailed as error:
            log.error("raft stopped", error=error)

    def begin(self) -> None:
        """Take part, from now on."""
        self.begun = True
        self._engine.postpone_election()
        self._found()

    def connected(self, peer: str) -> None:
        self._engine.connected(self._node(peer))
        self._found()

    def _found(self) -> None:
        """The members of a new cluster have nothing to compare, and no leader that might still be there."""
        if self.term == 0 and self.name == self._founder and self._engine.hears_majority():
            self._engine.elect_now()

    def disconnected(self, peer: str) -> None:
        if peer == self.leader:
            self._engine.hasten_election()
        self._guard.disconnected(peer)
        self._engine.disconnected(self._node(peer))

    def compact(self) -> None:
        """Take a snapshot at the next tick."""
        self._engine.compact()

    def transfer(self, peer: str) -> bool:
        """Ask a member to take over; False when it is not caught up. To be called until another leads, then `resume`.

        From the first call on commands are denied, so that the member can catch up and its log stays new enough to be
        elected, but for no longer than an election would take (Raft dissertation 3.10).
        """
        if peer != self._target:
            self._target = peer
            self._guard.refuses_until_s = self._clock.monotonic() + self._engine.election_s
            return False
        return self._engine.hand_over(self._node(peer))

    def resume(self) -> None:
        """The transfer is over, whether it came to anything or not."""
        self._target = ""
        self._guard.refuses_until_s = 0.0
