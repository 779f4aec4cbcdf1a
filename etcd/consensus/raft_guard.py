"""Guards Raft: which votes and acknowledgements count, and when this member may give one.

Every message between `syncobj.Engine` and the links to other members passes here (`Raft.receive`, `Engine`'s `send`).

What makes it safe:

- a follower's "success" waits until its log is on disk, and carries the term it was made in; a leader drops those
  of other terms and puts off those beyond its own durable index, so that a commit is on disk at a majority;
- entries that a follower has already with the same term are stripped from the message, for pysyncobj would cut off
  everything behind the first one, acknowledged or not; what is left either conflicts or is new;
- the commit index of a message never goes beyond the entries that the message itself vouches for;
- votes of who is no voter and acknowledgements of who is no member are not counted, a change of members is taken from
  nobody else, and none is sent to a release that would skip it. Who may speak at all, `admission` says before.

And what makes it cheaper: a follower says once what it has, and again only as its leader would miss it for a sign of
life, so that the notice of a commit is not answered.
"""

from __future__ import annotations

from typing import Any

from argosy.etcd.consensus import messages
from argosy.etcd.consensus.peers import Links
from argosy.etcd.consensus.syncobj import DENIED, Engine, RaftNode
from argosy.etcd.storage.entries import MEMBERS
from argosy.etcd.storage.wal import Wal
from argosy.host import Clock

SILENT_BEATS = 4.5
"""How many heartbeats a follower leaves unanswered that has nothing new to say. A leader gives up after 20."""

Acknowledgement = dict[str, Any]
"""A follower's to entries: pysyncobj's `next_node_idx`."""
_NO_SUCCESS = ("", 0, 0)
_CHANGE = bytes((MEMBERS,))


class RaftGuard:
    """See the module."""

    engine: Engine

    def __init__(self, wal: Wal, links: Links, clock: Clock, heartbeat_s: float) -> None:
        """`engine` is to be set before anything is sent or received."""
        self._wal = wal
        self._send, self._hold = links.send, links.hold
        self._clock = clock
        self._heartbeat_s = heartbeat_s
        self.refuses_until_s = 0.0
        """As leader, commands of others are denied until then: a transfer is under way."""
        self._last_success: tuple[str, int, int] = _NO_SUCCESS
        """To whom, in which term and up to where success was answered last."""
        self._last_success_s = 0.0
        self._answers: list[tuple[str, Acknowledgement]] = []
        """Ours that wait for our disk, in order."""
        self._successes: dict[str, messages.NextNodeIdx] = {}
        """As leader, the last one of each follower that is ahead of our disk."""
        self._match_index: int | None = None
        """Up to where the message that is being received vouches for our log, when that is less than all of it."""
        self._older: dict[str, None] = {}
        """Who runs a release that does not know of changes of members."""

    def send(self, node: RaftNode, message: dict[str, Any]) -> bool:
        """Called by the engine."""
        if self._wal.failed is not None or (node.id in self._older and _has_change(message)):
            return False
        if message["type"] == "next_node_idx":
            if self._match_index is not None:
                message["next_node_idx"] = min(message["next_node_idx"], self._match_index + 1)
            message["term"] = self.engine.term
            undurable = message["success"] and message["next_node_idx"] - 1 > self._wal.durable
            if undurable or self._answers:
                self._answers.append((node.id, message))
                return True
            if self._repeats(node.id, message):
                return True
        elif "log_idx" in message:
            # Where a follower's command stands is of use only with the entry, which is sent soon.
            self._hold(node.id, messages.encode(message))
            return True
        return self._send(node.id, messages.encode(messages.from_raft(message)))

    def set_older(self, peer: str, is_older: bool) -> None:
        if is_older:
            self._older[peer] = None
        else:
            self._older.pop(peer, None)

    @property
    def refuses(self) -> bool:
        return self._clock.monotonic() < self.refuses_until_s and self.engine.is_leader

    def _repeats(self, peer: str, answer: Acknowledgement) -> bool:
        """Whether the leader was told just this, and lately.

        While something waits to be committed the answer may be missed, should it have been lost with a connection.
        """
        success = (peer, answer["term"], answer["next_node_idx"]) if answer["success"] else _NO_SUCCESS
        now = self._clock.monotonic()
        if answer["success"] and success == self._last_success:
            waits = answer["next_node_idx"] - 1 > (self.engine.leader_commit_index or 0)
            if now - self._last_success_s < (0.5 if waits else SILENT_BEATS) * self._heartbeat_s:
                return True
        self._last_success, self._last_success_s = success, now
        return False

    def durable(self) -> None:
        """The log's durable index rose: answer and count what waited for it."""
        durable = self._wal.durable
        ready = 0
        for _, answer in self._answers:
            if answer["success"] and answer["next_node_idx"] - 1 > durable:
                break
            ready += 1
        answers, self._answers = self._answers[:ready], self._answers[ready:]
        for at, (peer, answer) in enumerate(answers):
            if at + 1 < ready and _covers(answers[at + 1], (peer, answer)):
                continue
            self._repeats(peer, answer)
            self._send(peer, messages.encode(answer))
        for peer in list(self._successes):
            self.receive(RaftNode(peer), self._successes.pop(peer))

    def receive(self, node: RaftNode, message: messages.Any) -> None:
        engine = self.engine
        if isinstance(message, messages.NextNodeIdx):
            if message.term != engine.term or engine.match_index(node) is None:
                return
            if message.success and message.next_node_idx - 1 > self._wal.durable:
                last = self._successes.get(node.id)
                if last is None or last.term != message.term or last.next_node_idx < message.next_node_idx:
                    self._successes[node.id] = message
                return
            if message.success and not message.reset and engine.is_leader:
                engine.acknowledge(node, message.next_node_idx - 1)
                return
        if isinstance(message, messages.ResponseVote) and self._refuses_vote(node):
            return
        if isinstance(message, messages.ApplyCommand) and (self.refuses or message.command[:1] == _CHANGE):
            denial = messages.ApplyCommandResponse(message.request_id, error=DENIED)
            self._send(node.id, messages.encode(denial))
            return
        if self._is_routine(node, message):
            return
        decoded = messages.to_raft(message)
        self._match_index = None
        if isinstance(message, messages.AppendEntries) and message.term >= engine.term:
            self.strip(decoded)
        elif isinstance(message, messages.Install) and message.term >= engine.term:
            decoded["commit_index"] = min(message.commit_index, engine.commit_index)
            alive = messages.NextNodeIdx(message.term, 0, False, False)
            self._send(node.id, messages.encode(alive))
        try:
            engine.receive(node, decoded)
        finally:
            self._match_index = None

    def _refuses_vote(self, node: RaftNode) -> bool:
        """pysyncobj counts every answer to a candidate, and nothing else looks whose it is.

        With a learner's, or a removed member's, one could lead that lacks what most voters have acknowledged."""
        return not self.engine.is_voter(node)

    def _is_routine(self, node: RaftNode, message: messages.Any) -> bool:
        """Whether it was most of what leaders say, and is done with.

        Entries, signs of life and notices of commits that go on where a follower's log ends. pysyncobj does the same
        for them, at several times the cost.
        """
        engine, wal = self.engine, self._wal
        return (
            isinstance(message, messages.AppendEntries)
            and message.term == engine.term
            and message.prevLogIdx == wal.last_index
            and message.prevLogTerm == wal.last_term
            and engine.follow(node, message.commit_index, message.entries)
        )

    def strip(self, message: dict[str, Any]) -> None:
        """Leave only entries that conflict with ours or are new, and clamp the commit index."""
        wal = self._wal
        previous, entries = message["prevLogIdx"], message["entries"]
        match_index = entries[-1][1] if entries else previous
        if match_index is None:
            return
        message["commit_index"] = min(message["commit_index"], match_index)
        if previous is None or wal.term_at(previous) != message["prevLogTerm"]:
            return
        same = 0
        while same < len(entries) and wal.term_at(entries[same][1]) == entries[same][2]:
            same += 1
        if same == len(entries):
            message["entries"] = []
            message["prevLogIdx"], message["prevLogTerm"] = wal.last_index, wal.last_term
            self._match_index = match_index
        elif same:
            message["entries"] = entries[same:]
            message["prevLogIdx"], message["prevLogTerm"] = entries[same - 1][1], entries[same - 1][2]

    def disconnected(self, peer: str) -> None:
        self._successes.pop(peer, None)
        self._last_success = _NO_SUCCESS
        self._answers = [(to, answer) for to, answer in self._answers if to != peer]


def _has_change(message: dict[str, Any]) -> bool:
    return any(entry[0][:1] == _CHANGE for entry in message.get("entries", ()))


def _covers(later: tuple[str, Acknowledgement], earlier: tuple[str, Acknowledgement]) -> bool:
    """Whether of two answers that waited for the disk the later one says all that the earlier one does."""
    (peer, last), (other, first) = later, earlier
    return bool(
        peer == other
        and first["success"]
        and last["success"]
        and first["term"] == last["term"]
        and first["next_node_idx"] <= last["next_node_idx"]
    )
