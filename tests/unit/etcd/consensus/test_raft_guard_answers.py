"""Tests for how and when a follower acknowledges entries, with the test controlling its disk syncs."""

from types import SimpleNamespace
from typing import Any

import msgspec
import pytest

from argosy.etcd.consensus.raft_guard import RaftGuard
from argosy.etcd.consensus.syncobj import RaftNode

LEADER = RaftNode("leader")


class Follower:
    def __init__(self) -> None:
        self.sent: list[tuple[int, bool]] = []
        self.wal: Any = SimpleNamespace(failure=None, durable_index=0)
        self.now_s = 0.0
        clock: Any = SimpleNamespace(monotonic=lambda: self.now_s)
        links: Any = SimpleNamespace(send=self._send, send_deferred=self._send)
        self.guard = RaftGuard(self.wal, links, clock, 1.0)
        self.engine: Any = SimpleNamespace(term=1, leader_commit_index=0)
        self.guard.engine = self.engine

    def _send(self, peer: str, data: bytes) -> bool:
        said = msgspec.msgpack.decode(data)
        self.sent.append((said["next_node_idx"], said["success"]))
        return True

    def acknowledge(self, next_index: int, success: bool = True) -> None:
        message = {"type": "next_node_idx", "next_node_idx": next_index, "reset": not success, "success": success}
        self.guard.send(LEADER, message)

    def sync(self, index: int) -> None:
        self.wal.durable_index = index
        self.guard.on_log_synced()


def test_follower_with_no_new_entries_rarely_repeats_its_ack() -> None:
    follower = Follower()
    follower.sync(7)
    follower.engine.leader_commit_index = 7
    for _ in range(20):
        follower.acknowledge(8)
        follower.now_s += 1.0
    assert follower.sent == [(8, True)] * 4


def test_follower_repeats_its_ack_for_uncommitted_entries() -> None:
    """The first ack may have been lost with a connection, and the entry cannot commit without it."""
    follower = Follower()
    follower.sync(7)
    follower.engine.leader_commit_index = 6
    for _ in range(4):
        follower.acknowledge(8)
        follower.now_s += 1.0
    assert follower.sent == [(8, True)] * 4


def test_acks_waiting_for_the_same_fsync_are_coalesced() -> None:
    follower = Follower()
    for index in (2, 3, 5):
        follower.acknowledge(index)
    assert follower.sent == []
    follower.sync(2)
    assert follower.sent == [(3, True)]
    follower.sync(4)
    assert follower.sent == [(3, True), (5, True)]


@pytest.mark.parametrize("refused_at", [0, 1, 2])
def test_rejection_is_not_lost_when_responses_are_coalesced(refused_at: int) -> None:
    follower = Follower()
    follower.acknowledge(9)
    for number in range(3):
        follower.acknowledge(10 + number, success=number != refused_at)
    follower.sync(20)
    assert (10 + refused_at, False) in follower.sent
    assert follower.sent[-1][0] == 12
