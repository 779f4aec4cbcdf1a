"""Tests for the messages and fsyncs per write, and how long a write waits for an unresponsive member."""

import asyncio
from collections import Counter

import pytest

from argosy.etcd.consensus import messages
from argosy.etcd.consensus.fan_out import SEND_TO_ALL_DELAY_S
from argosy.etcd.consensus.raft import LAZY_FLUSH_DELAY_S
from tests.support.scene import scene, virtual_time
from tests.unit.etcd.sim_cluster import NAMES, Client, Cluster, get, put, start_cluster

NO_SNAPSHOTS = {"snapshot_bytes": 1 << 20}


async def start_idle_cluster(*, is_quick: bool) -> tuple[Cluster, Client]:
    """Start an idle cluster whose members have published their URLs and been timed by a first write."""
    cluster, client = await start_cluster(is_quick=is_quick, **NO_SNAPSHOTS)
    await asyncio.sleep(1)
    await put(client, 0, b"first")
    await asyncio.sleep(2 * LAZY_FLUSH_DELAY_S)
    return cluster, client


def syncs(cluster: Cluster) -> int:
    return sum(member._wal.sync_count for member in cluster.members.values())


@pytest.mark.parametrize("member", range(3))
@scene(virtual_time)
async def test_write_commits_after_two_fsyncs_and_still_reaches_the_third_member(*, member: int) -> None:
    cluster, client = await start_idle_cluster(is_quick=True)
    before = syncs(cluster)
    await put(client, member, b"k")
    await asyncio.sleep(0.002)
    assert syncs(cluster) - before == 2
    assert all(b"k" in one.state_machine.history.current for one in cluster.members.values()), "watches do not wait"
    await asyncio.sleep(2 * LAZY_FLUSH_DELAY_S)
    assert syncs(cluster) - before == 3
    assert all(one._wal.durable_index == one.raft.commit_index for one in cluster.members.values())
    await cluster.close()


@scene(virtual_time)
async def test_unresponsive_follower_delays_only_the_first_write() -> None:
    loop = asyncio.get_running_loop()
    cluster, client = await start_idle_cluster(is_quick=True)
    leader = cluster.leader()
    (first,) = cluster.members[leader].raft._engine.fastest_voters()
    cluster.network.partition(leader, first.id)
    taken_s = []
    for _ in range(4):
        began = loop.time()
        await put(client, NAMES.index(leader), b"k")
        taken_s.append(loop.time() - began)
    assert SEND_TO_ALL_DELAY_S < taken_s[0] < 3 * SEND_TO_ALL_DELAY_S
    assert max(taken_s[1:]) < SEND_TO_ALL_DELAY_S + 0.001
    assert cluster.members[leader].raft._engine.fastest_voters() != [first]
    await cluster.close()


@scene(virtual_time)
async def test_leader_replicates_to_all_followers_at_once_when_commits_are_slow() -> None:
    cluster, client = await start_idle_cluster(is_quick=False)
    leader = cluster.leader()
    said = cluster.record_messages()
    writing = asyncio.create_task(put(client, NAMES.index(leader), b"k"))
    asked: set[str] = set()
    while not asked:
        await asyncio.sleep(0.001)
        asked = {target for _, target, message in said if getattr(message, "entries", None)}
    assert asked == set(NAMES) - {leader}
    await writing
    await cluster.close()


@pytest.mark.parametrize("is_quick", [True, False])
@scene(virtual_time)
async def test_an_entry_is_sent_to_each_member_once(*, is_quick: bool) -> None:
    """Regression test: each acknowledgement used to resend all entries in flight."""
    cluster, client = await start_idle_cluster(is_quick=is_quick)
    said = cluster.record_messages()

    async def write(number: int) -> None:
        for _ in range(5):
            await put(client, number % 3, b"k%d" % number)

    await asyncio.gather(*map(write, range(12)))
    appends = [(target, message) for _, target, message in said if isinstance(message, messages.AppendEntries)]
    sent = Counter((target, index) for target, message in appends for _, index, _ in message.entries)
    assert set(sent.values()) == {1}
    assert await get(client, 0, b"k11") == [b"v"]
    await cluster.close()
