"""Tests for how many members a leader pings to confirm its leadership before a read."""

import asyncio
from types import SimpleNamespace
from typing import Any

import pytest

from argosy._base.pb import etcd_pb2 as pb
from argosy.etcd.consensus import messages
from argosy.etcd.consensus.read_index import PING_ALL_DELAY_S, LeadershipCheck
from argosy.etcd.consensus.reads import READ_INDEX_REQUEST, LinearizableReads
from tests.support.scene import scene, virtual_time
from tests.unit.etcd.sim_cluster import NAMES, Client, Cluster, get, start_cluster


@scene(virtual_time)
async def test_read_index_pings_a_quorum_first_and_all_members_when_slow() -> None:
    asked: list[str] = []
    gone = {"b"}

    def send(name: str, ping: bytes) -> bool:
        asked.append(name)
        return name not in gone

    quorum = LeadershipCheck(send)
    quorum.start_round(1, ["a", "b", "c", "d"])
    assert asked == ["a", "b", "c"]  # two pongs and the leader are three of five, and b is away
    assert not quorum.record_pong("a", 1, 1) and not quorum.record_pong("a", 1, 1)
    assert quorum.record_pong("c", 1, 1)

    asked.clear()
    quorum.start_round(1, ["a", "b", "c", "d"])
    assert asked == ["c", "a"]
    await asyncio.sleep(2 * PING_ALL_DELAY_S)
    assert asked == ["c", "a", "b", "d"]
    assert not quorum.record_pong("c", 1, 1), "a pong of the last round"
    assert not quorum.record_pong("c", 1, 2) and quorum.record_pong("d", 1, 2)

    asked.clear()
    quorum.start_round(1, ["a", "b", "c", "d"])
    quorum.record_pong("d", 1, 3)
    quorum.record_pong("a", 1, 3)
    await asyncio.sleep(2 * PING_ALL_DELAY_S)
    assert asked == ["d", "a"], "a round that is over asks nobody"


@scene(virtual_time)
async def test_reads_are_not_delayed_by_the_loss_of_either_follower() -> None:
    loop = asyncio.get_running_loop()
    cluster = Cluster(1)
    for name in NAMES:
        cluster.boot(name)
    await cluster.wait_for_convergence()
    leader = cluster.leader()
    channel = Client(cluster, "reader").channels[NAMES.index(leader)]
    read = pb.RangeRequest(key=b"k").SerializeToString()
    for silent in [name for name in NAMES if name != leader]:
        cluster.network.partition(silent, leader)
        began = loop.time()
        await channel.unary("/etcdserverpb.KV/Range", read, timeout_s=3.0)
        assert loop.time() - began < 0.1
        cluster.network.heal()
        await cluster.wait_for_convergence()
    await cluster.close()


@scene(virtual_time)
async def test_follower_reads_are_not_delayed_by_other_requests_to_the_leader() -> None:
    """Regression test: a read index response was ignored if a lease TTL request had been sent meanwhile."""
    loop = asyncio.get_running_loop()
    cluster = Cluster(1)
    for name in NAMES:
        cluster.boot(name)
    await cluster.wait_for_convergence()
    follower = next(name for name in NAMES if name != cluster.leader())
    channel = Client(cluster, "reader").channels[NAMES.index(follower)]
    grant = pb.LeaseGrantRequest(ID=7, TTL=60).SerializeToString()
    await channel.unary("/etcdserverpb.Lease/LeaseGrant", grant, timeout_s=3.0)

    async def ask(method: str, request: bytes) -> None:
        for _ in range(50):
            began = loop.time()
            await channel.unary(method, request, timeout_s=3.0)
            assert loop.time() - began < 0.1

    await asyncio.gather(
        ask("/etcdserverpb.KV/Range", pb.RangeRequest(key=b"k").SerializeToString()),
        ask("/etcdserverpb.Lease/LeaseTimeToLive", pb.LeaseTimeToLiveRequest(ID=7).SerializeToString()),
    )
    await cluster.close()


@scene(virtual_time)
async def test_follower_read_takes_one_round_trip_to_the_leader() -> None:
    cluster, client = await start_cluster()
    follower = next(name for name in NAMES if name != cluster.leader())
    await asyncio.sleep(1)
    said = cluster.record_messages()
    await get(client, NAMES.index(follower), b"k")
    kinds = [type(message) for _, _, message in said if not isinstance(message, messages.NO_TICK_MESSAGE_TYPES)]
    assert kinds == [messages.PeerRequest, messages.PeerResponse]
    await cluster.close()


@pytest.mark.parametrize(
    ("otherwise", "is_proof"),
    [
        ({}, True),
        ({"voters": "ab"}, True),
        ({"voters": "abcd"}, False),
        ({"voters": "acd"}, False),  # the requester is a learner or was removed
        ({"voters": "bcd"}, False),  # the leader was removed itself
        ({"asked_in": 0}, False),  # an earlier release
        ({"asked_in": 6}, False),
        ({"asked_in": 8}, False),  # another leader may have been elected
        ({"is_leader": False}, False),
        ({"has_commit_in_term": False}, False),
        ({"what": "keep_alive"}, False),  # the 7 is then a lease ID
    ],
)
def test_when_a_follower_read_index_request_alone_confirms_leadership(
    otherwise: dict[str, object], is_proof: bool
) -> None:
    usual = {
        "voters": "abc",
        "asked_in": 7,
        "what": READ_INDEX_REQUEST,
        "is_leader": True,
        "has_commit_in_term": True,
    }
    leader: Any = SimpleNamespace(name="a", term=7, commit_index=42, handlers={}, **usual | otherwise)
    sent: list[messages.PeerMessage] = []
    reads = LinearizableReads(leader, leader, leader, lambda _, data: sent.append(messages.decode(data)) or True)
    assert reads.try_immediate_response("b", messages.PeerRequest(5, leader.what, leader.asked_in)) == is_proof
    assert sent == ([messages.PeerResponse(5, True, 42, "")] if is_proof else [])
