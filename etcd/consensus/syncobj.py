"""pysyncobj with plain names: its election and commit rules, reached nowhere else. Its only importer.

`Engine` is one member's state in Raft. It says by methods what `argosy.etcd.consensus.raft` and `raft_guard` need to
know and do, for pysyncobj keeps most of that to itself: the names with `_SyncObj__` are its private ones, and
tests/unit/etcd/consensus/test_syncobj.py looks whether the installed version has them all. What is taken at every
command and tick is a whole step there, rather than a getter for each field.

pysyncobj's journal is argosy.etcd.storage.wal, its serializer argosy.etcd.storage.snapshot, and its module globals
for time, randomness and pickle are exchanged.
"""

from __future__ import annotations

import _socket
import socket
import zlib
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from operator import attrgetter
from typing import Any, Generic, TypeVar

import pysyncobj.syncobj as library
from pysyncobj import FAIL_REASON, SyncObj, SyncObjConf
from pysyncobj.node import Node
from pysyncobj.transport import Transport

from argosy.etcd.storage.entries import MEMBERS, Entry
from argosy.etcd.storage.snapshot import Snapshots
from argosy.etcd.storage.wal import Wal
from argosy.host import Host, Rng

# pysyncobj puts a function for Windows into the standard library, on Linux, too: whatever else is in this process, or
# forked from it, would read no address any more.
socket.inet_ntop = _socket.inet_ntop

SUCCESS: int = FAIL_REASON.SUCCESS
DENIED: int = FAIL_REASON.REQUEST_DENIED
NEVER_APPENDED: tuple[int, ...] = (
    FAIL_REASON.QUEUE_FULL,
    FAIL_REASON.MISSING_LEADER,
    FAIL_REASON.NOT_LEADER,
    FAIL_REASON.REQUEST_DENIED,
)
"""Such a command was not logged anywhere and may be tried again."""
MAX_COMMAND_BYTES = 11 << 20
"""More than the largest request that there may be (argosy.etcd.config)."""
_BATCH_BYTES = MAX_COMMAND_BYTES + 2
"""What is sent at once. An entry, which has a byte more than its command, must be shorter, or it would be pickled."""
_NEVER = 1 << 60
LINK_LOST = 0.4
"""Of the usual time without a leader, once its link was closed."""
_COMMAND: int = library._COMMAND_TYPE.REGULAR
"""An entry's first byte."""
EMPTY_ENTRY = bytes((library._COMMAND_TYPE.NO_OP,))
"""What a log begins with."""
_FOLLOWER: int = library._RAFT_STATE.FOLLOWER
_LEADER: int = library._RAFT_STATE.LEADER

Callback = Callable[[Any, int], None]
N = TypeVar("N")


def alias(path: str) -> Any:
    """A property that reads another attribute without a call in Python: a write asks for some a hundred times."""
    return property(attrgetter(path))


class RaftNode(Node):  # type: ignore[misc]  # pysyncobj ships no types
    """A node whose hash does not depend on PYTHONHASHSEED, for sets of them are iterated."""

    id: str = alias("_id")

    def __init__(self, name: str) -> None:
        super().__init__(name)
        self._hash = zlib.crc32(name.encode())

    def __hash__(self) -> int:
        return self._hash

    def __eq__(self, other: object) -> bool:
        return isinstance(other, RaftNode) and self.id == other.id


@dataclass(frozen=True)
class RaftMembers(Generic[N]):
    """Who counts, and who only gets the log, when a member starts. By names, or as nodes."""

    own: N
    voters: Sequence[N]
    learners: Sequence[N]


@dataclass(frozen=True)
class RaftStorage:
    """A member's log and snapshot, loaded and made to fit."""

    wal: Wal
    snapshots: Snapshots
    has_snapshot: bool


@dataclass(frozen=True)
class RaftCallbacks:
    """What Raft tells its member."""

    apply: Callable[[bytes], object]
    """A committed command. What it gives is the proposal's result."""
    apply_change: Callable[[bytes, int, int], object]
    """A committed change of members, its index and term. It is to call `set_members`."""
    on_role: Callable[[], None]
    """After every change of role."""


class _NoPickle:
    """Commands are bytes; nothing is ever unpickled."""

    @staticmethod
    def loads(data: bytes) -> object:
        raise RuntimeError("pickle is not used here")

    @staticmethod
    def dumps(value: object) -> bytes:
        raise RuntimeError("pickle is not used here")


class _NoSockets:
    """pysyncobj's poller has no sockets to look after, and would ask the system about them at every tick."""

    def poll(self, timeout_s: float) -> None:
        """Nothing came."""


class _Random:
    def __init__(self, rng: Rng) -> None:
        self.random = rng.random


class _SnapshotPath(str):
    """What pysyncobj takes for the dump's file name; it only asks whether such a file exists."""

    snapshots: Snapshots


class _Sender(Transport):  # type: ignore[misc]
    """What pysyncobj sends by. It is told what comes by `Engine.receive`."""

    ready = True

    def __init__(self, send: Callable[[RaftNode, dict[str, Any]], bool]) -> None:
        super().__init__(None, None, None)
        self.send = send


def _serializer(path: _SnapshotPath, *unused: object) -> Snapshots:
    return path.snapshots


def _exchange_globals(host: Host) -> None:
    library.createJournal = lambda journal: journal
    library.Serializer = _serializer
    library.pickle = _NoPickle
    library.PIPE_NOTIFIER_ENABLED = False
    library.monotonicTime = host.clock.monotonic
    library.random = _Random(host.rng)


class Engine(SyncObj):  # type: ignore[misc]
    """One member's state in Raft, and the steps that change it.

    Some of pysyncobj's own private steps are cut short where they mostly find nothing, or look for what never is:
    these are taken for each command and tick.

    pysyncobj's own change of members is not safe and not used. Its sets of nodes are: the other voters, whom it asks
    for votes and counts, and its read-only nodes, to whom it only sends the log. These are the learners.
    """

    _SyncObj__raftCommitIndex: int
    _SyncObj__leaderCommitIndex: int | None
    _SyncObj__raftLeader: RaftNode | None

    def __init__(
        self,
        host: Host,
        members: RaftMembers[RaftNode],
        heartbeat_s: float,
        storage: RaftStorage,
        callbacks: RaftCallbacks,
        send: Callable[[RaftNode, dict[str, Any]], bool],
    ) -> None:
        """`send` gets messages in pysyncobj's shape (`messages.from_raft`)."""
        _exchange_globals(host)
        own, voters, learners = members.own, members.voters, members.learners
        wal, snapshots = storage.wal, storage.snapshots
        self._monotonic = host.clock.monotonic
        self._wal = wal
        self._send = send
        self._snapshots = snapshots
        self._apply = callbacks.apply
        self._apply_change = callbacks.apply_change
        self._own = own
        self._heartbeat_s = heartbeat_s
        self._is_voter = False
        self._voters = 0
        """How many there are, with this member."""
        self._in_time: dict[RaftNode, int] = {}
        """As leader: the last index that each member acknowledged before it was committed."""
        self.is_alone = False
        """Whether there is no other member at all."""
        self.resigned_term = -1
        """In which this member led and was removed."""
        is_alone = list(voters) == [own] and not learners
        conf = _configuration(_times(is_alone, heartbeat_s), heartbeat_s, storage, callbacks.on_role)
        super().__init__(own, [node for node in voters if node != own], conf, transport=_Sender(send))
        self._poller = _NoSockets()
        wal.committed = lambda: self.commit_index
        snapshots.applied = lambda: self.applied_index
        self.set_members(voters, learners)

    # What it knows

    term: int = alias("_SyncObj__raftCurrentTerm")
    commit_index: int = alias("_SyncObj__raftCommitIndex")
    applied_index: int = alias("_SyncObj__raftLastApplied")

    @property
    def leader_commit_index(self) -> int | None:
        """As its leader last said; None before one did."""
        index: int | None = self._SyncObj__leaderCommitIndex
        return index

    @property
    def is_leader(self) -> bool:
        return bool(self._SyncObj__raftState == _LEADER)

    @property
    def leader(self) -> str:
        """The last known leader's name; empty when there is none."""
        node = self._SyncObj__raftLeader
        if node is None or (
            # Who asks nobody for votes holds on to a leader that is silent for good.
            self._SyncObj__raftState == _FOLLOWER
            and self._monotonic() > self._SyncObj__raftElectionDeadline
            and not self._SyncObj__connectedToAnyone()
        ):
            return ""
        return str(node.id)

    def at_majority(self, index: int) -> bool:
        """As leader: whether enough members have said that they hold the log up to there."""
        indexes = self._SyncObj__raftMatchIndex
        return bool(2 * (1 + sum([indexes[node] >= index for node in self._SyncObj__otherNodes])) > self._voters)

    def hears_majority(self) -> bool:
        return 2 * (1 + len(self._SyncObj__otherNodes & self._SyncObj__connectedNodes)) > self._voters

    @property
    def is_sole_voter(self) -> bool:
        """Whether what it logs is committed without anybody else."""
        return self._is_voter and self._voters == 1

    def is_voter(self, node: RaftNode) -> bool:
        """Of the others."""
        return node in self._SyncObj__otherNodes

    def match_index(self, node: RaftNode) -> int | None:
        """As leader: up to where another member said that it holds the log; None for one that is none."""
        index: int | None = self._SyncObj__raftMatchIndex.get(node)
        return index

    def quickest(self) -> list[RaftNode]:
        """As leader: as many linked voters as make a majority with it, those who were in time last."""
        linked = self._SyncObj__otherNodes & self._SyncObj__connectedNodes
        return sorted(linked, key=lambda node: -self._in_time.get(node, 0))[: self._voters // 2]

    def is_idle(self) -> bool:
        """Whether a tick would find nothing.

        A follower mostly waits, or has a log to write. A single member leads nobody, so it waits for requests.
        """
        if self._SyncObj__raftLastApplied != self._SyncObj__raftCommitIndex:
            return False
        if self._SyncObj__raftState != _FOLLOWER:
            leads_nobody = self.is_alone and self._SyncObj__raftState == _LEADER
            if not leads_nobody or self._wal.last_index != self._SyncObj__raftCommitIndex:
                return False
        return not self._SyncObj__commandsQueue._FastQueue__queue and self._is_undisturbed()

    def waits_s(self) -> float | None:
        """How long a tick would find nothing for sure, as a follower that hears nothing; None for all others."""
        if self._SyncObj__raftState != _FOLLOWER or self.resigned_term == self.term or not self.is_idle():
            return None
        # What it hears meanwhile may bring its election forward, but not to less than that.
        return float(min(self._SyncObj__raftElectionDeadline - self._monotonic(), self.conf.raftMinTimeout))

    def _is_undisturbed(self) -> bool:
        """Neither an election is due nor anything about snapshots."""
        return bool(
            (self._SyncObj__raftState == _LEADER or self._monotonic() <= self._SyncObj__raftElectionDeadline)
            and not self._SyncObj__forceLogCompaction
            and not self._SyncObj__needLoadDumpFile
            and self._snapshots.is_idle
        )

    # What happens to it

    def tick(self) -> None:
        """Raises WalFailed."""
        if self._SyncObj__raftState == _FOLLOWER and self._is_undisturbed():
            self._SyncObj__applyLogEntries()
            self._checkCommandsToApply()
        else:
            self._onTick(0)

    def propose(self, command: bytes, callback: Callback) -> None:
        self._applyCommand(command, callback, _COMMAND)

    def propose_change(self, change: bytes, callback: Callback) -> bool:
        """Log a change of members at once; False when this member may not, now.

        It leads, knows what is committed, and has applied every change before. So two majorities in a row always
        share a member (Raft dissertation 4.1), also those of a leader that begins (its correction of 2015).
        """
        wal = self._wal
        if (
            not self.is_leader
            or wal.term_at(self.applied_index) != self.term
            or (wal.changes and wal.changes[-1] > self.applied_index)
        ):
            return False
        index = wal.last_index + 1
        wal.add(bytes((MEMBERS,)) + change, index, self.term)
        self._SyncObj__commandsWaitingCommit[index].append((self.term, callback))
        self._SyncObj__sendAppendEntries()
        return True

    def set_members(self, voters: Sequence[RaftNode], learners: Sequence[RaftNode]) -> None:
        """Who counts, and who only gets the log, from now on. This member may be among them, or not."""
        own, now = self._own, self._monotonic()
        others = [node for node in voters if node != own]
        guests = [node for node in learners if node != own]
        self._is_voter, self._voters = own in voters, len(voters)
        self.is_alone = self._is_voter and not others and not guests
        match_indexes, next_indexes = self._SyncObj__raftMatchIndex, self._SyncObj__raftNextIndex
        for node in [node for node in match_indexes if node not in others and node not in guests]:
            del match_indexes[node], next_indexes[node]
            self._snapshots.cancelTransmisstion(node)
        for node in (*others, *guests):
            if node not in match_indexes:
                match_indexes[node], next_indexes[node] = 0, self._wal.last_index + 1
                self._SyncObj__lastResponseTime[node] = now
        self._SyncObj__otherNodes, self._SyncObj__readonlyNodes = set(others), set(guests)
        self.followers = {*others, *guests}
        """Whom it sends its log, as leader."""
        self._snapshots.cluster = {own, *others, *guests}
        self.conf.__dict__.update(times := _times(self.is_alone, self._heartbeat_s))
        self.election_s = times["raftMaxTimeout"]
        """No election is waited for longer."""
        if self.is_leader and not self._is_voter:
            self.resigned_term = self.term
            self._SyncObj__raftLeader = None
            self._SyncObj__setState(_FOLLOWER)

    def send_to_all(self) -> None:
        """What each was not sent yet, and the commit index. As leader, or in `resigned_term`."""
        self._SyncObj__newAppendEntriesTime = self._monotonic() + self.conf.appendEntriesPeriod
        self.send_entries(self.followers)

    def send_entries(self, nodes: Iterable[RaftNode]) -> None:
        """As `send_to_all`, to some. If one of them lags, pysyncobj sees to all."""
        wal, next_indexes = self._wal, self._SyncObj__raftNextIndex
        for node in nodes:
            if node not in self._SyncObj__connectedNodes:
                self._snapshots.cancelTransmisstion(node)
                continue
            index = next_indexes[node]
            previous_term, entries = wal.term_at(index - 1), wal.recent_from(index)
            if previous_term is None or entries is None or (len(entries) > 1 and _is_much(entries)):
                self._SyncObj__sendAppendEntries()
                return
            next_indexes[node] = wal.last_index + 1
            message = {
                "type": "append_entries",
                "term": self.term,
                "commit_index": self.commit_index,
                "entries": entries,
                "prevLogIdx": index - 1,
                "prevLogTerm": previous_term,
            }
            self._send(node, message)

    def receive(self, peer: RaftNode, message: dict[str, Any]) -> None:
        """Raises WalFailed."""
        self._SyncObj__onMessageReceived(peer, message)

    def connected(self, peer: RaftNode) -> None:
        self._SyncObj__onNodeConnected(peer)

    def disconnected(self, peer: RaftNode) -> None:
        self._SyncObj__onNodeDisconnected(peer)

    def acknowledge(self, follower: RaftNode, index: int) -> None:
        """As leader: a follower holds the log up to there, and lives.

        pysyncobj would send again all that is on its way behind that. Who misses an entry says so at the next."""
        indexes, next_indexes = self._SyncObj__raftMatchIndex, self._SyncObj__raftNextIndex
        if indexes[follower] < index:
            indexes[follower] = index
            next_indexes[follower] = max(next_indexes[follower], index + 1)
            if index > self._SyncObj__raftCommitIndex:
                self._in_time[follower] = index
        self._SyncObj__lastResponseTime[follower] = self._monotonic()

    def follow(self, leader: RaftNode, commit_index: int, entries: Sequence[Entry]) -> bool:
        """Take what a leader has behind this whole log, if anything; False when this member does not follow it."""
        if (
            self._SyncObj__raftState != _FOLLOWER
            or self._SyncObj__raftLeader is not leader
            or self._SyncObj__transferInProgress
        ):
            return False
        self.postpone_election()
        for entry in entries:
            self._wal.add(*entry)
        last_index = self._wal.last_index
        commit_index = min(commit_index, last_index)
        self._SyncObj__leaderCommitIndex = commit_index
        self._SyncObj__raftCommitIndex = max(self.commit_index, commit_index)
        self._SyncObj__sendNextNodeIdx(leader, nextNodeIdx=last_index + 1, success=True)
        return True

    def postpone_election(self) -> None:
        """A leader gets the usual time to show itself."""
        self._SyncObj__raftElectionDeadline = self._monotonic() + self._SyncObj__generateRaftTimeout()

    def hasten_election(self) -> None:
        """The leader's link was closed. One that lives is linked again, and heard, within two heartbeats: part of the
        usual time is enough."""
        soon_s = self._monotonic() + LINK_LOST * self._SyncObj__generateRaftTimeout()
        self._SyncObj__raftElectionDeadline = min(self._SyncObj__raftElectionDeadline, soon_s)

    def elect_now(self) -> None:
        """Ask for votes at the next tick."""
        self._SyncObj__raftElectionDeadline = 0.0

    def hand_over(self, to: RaftNode) -> bool:
        """Ask a member to take over; False when it does not hold the whole log."""
        reasons: list[int] = []
        self.transferLeadership(to, lambda _, reason: reasons.append(reason))
        return reasons == [SUCCESS]

    def compact(self) -> None:
        """Take a snapshot at the next tick."""
        self.forceLogCompaction()

    # pysyncobj's steps, cut short

    def _SyncObj__doApplyCommand(self, entry: bytes) -> object:
        """An entry is a command, a change of members, or the empty one of a new leader."""
        if entry[0] == _COMMAND:
            return self._apply(entry[1:])
        if entry[0] == MEMBERS:
            index = self.applied_index + 1
            return self._apply_change(entry[1:], index, self._wal.term_at(index) or 0)
        return None

    def _SyncObj__connectedToAnyone(self) -> bool:
        """Whether to ask for votes when no leader is heard.

        Not before all is applied that is known to be committed: a change of members may be in it.
        """
        others = self._SyncObj__otherNodes
        return (
            self._is_voter
            and self.applied_index >= self.commit_index
            and (not others or not others.isdisjoint(self._SyncObj__connectedNodes))
        )

    def _SyncObj__onBecomeLeader(self) -> None:
        """What follows commits this member's first entry at once when only it votes: learners may keep it then."""
        SyncObj._SyncObj__onBecomeLeader(self)
        if self.is_sole_voter and not self.is_alone:
            self._wal.persist()

    def _checkCommandsToApply(self) -> None:
        if self._SyncObj__commandsQueue._FastQueue__queue:
            super()._checkCommandsToApply()

    def _SyncObj__tryLogCompaction(self) -> None:
        """Compaction is asked for, and then looked after until it is done."""
        if self._SyncObj__forceLogCompaction or not self._snapshots.is_idle:
            SyncObj._SyncObj__tryLogCompaction(self)

    def _SyncObj__getEntries(self, index: int | None, count: int | None = None, size_bytes: int | None = None) -> Any:
        if index == self._wal.last_index and count == 1:
            return [self._wal[-1]]
        return SyncObj._SyncObj__getEntries(self, index, count, size_bytes)

    def _SyncObj__getCurrentLogIndex(self) -> int:
        return self._wal.last_index


def _is_much(entries: Sequence[Entry]) -> bool:
    return sum([len(entry[0]) for entry in entries]) >= _BATCH_BYTES


def _times(is_alone: bool, heartbeat_s: float) -> dict[str, float]:
    """Those of pysyncobj's configuration that depend on whether there are other members."""
    if is_alone:
        return {"appendEntriesPeriod": 0.01, "raftMinTimeout": 0.04, "raftMaxTimeout": 0.05}
    return {
        "appendEntriesPeriod": 0.9 * heartbeat_s,
        "raftMinTimeout": 6 * heartbeat_s,
        "raftMaxTimeout": 13 * heartbeat_s,
    }


def _configuration(
    times: dict[str, float], heartbeat_s: float, storage: RaftStorage, on_role: Callable[[], None]
) -> Any:
    path = _SnapshotPath(__file__ if storage.has_snapshot else "")
    path.snapshots = storage.snapshots
    return SyncObjConf(
        autoTick=False,
        journalFile=storage.wal,
        fullDumpFile=path,
        appendEntriesUseBatch=True,  # so it sends only heartbeats by itself: see `fan_out`
        appendEntriesBatchSizeBytes=_BATCH_BYTES,
        logCompactionMinEntries=_NEVER,
        logCompactionMinTime=_NEVER,
        leaderFallbackTimeout=20 * heartbeat_s,
        connectionTimeout=20 * heartbeat_s,
        commandsWaitLeader=False,
        commandsQueueSize=256,
        onStateChanged=lambda old, new: on_role(),
        **times,
    )
