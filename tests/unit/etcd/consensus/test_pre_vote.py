"""Tests that partial and one-way partitions depose a leader only if they take its majority away."""

import asyncio
import itertools

import msgspec
import pytest

from argosy._base.host import SeededRng
from argosy._faults.simulation.core import virtual
from argosy.etcd.consensus import messages
from argosy.etcd.consensus.pre_vote import PreVote
from tests.support.scene import scene, virtual_time
from tests.support.soak import choose_seeds
from tests.unit.etcd.changing_cluster import ReconfigurableCluster
from tests.unit.etcd.sim_cluster import NAMES, Cluster, start_cluster

FIVE = ("m1", "m2", "m3", "m4", "m5")


def followers(cluster: Cluster) -> list[str]:
    return [name for name in cluster.members if name != cluster.leader()]


async def count_elections_under_cuts(seed: int, names: tuple[str, ...]) -> int:
    """Cut random directions of all links but those between the leader and a majority, and return the new terms."""
    rng = SeededRng(f"cuts{seed}")
    cluster = ReconfigurableCluster(seed, names)
    await cluster.wait_for_agreement(len(names))
    leader = cluster.leader()
    term = cluster.members[leader].raft.term
    for _ in range(3):
        reached = sorted(followers(cluster), key=lambda _: rng.random())[: len(names) // 2]
        for source, target in itertools.permutations(names, 2):
            if not any({source, target} == {leader, one} for one in reached) and rng.random() < 0.5:
                cluster.network.partition(source, target, one_way=True)
        await asyncio.sleep(1 + 6 * rng.random())
        cluster.network.heal()
        await asyncio.sleep(1)
        await cluster.wait_for_agreement(len(names))
    elections = max(member.raft.term for member in cluster.members.values()) - term
    await cluster.close()
    return elections


@pytest.mark.seeds
@pytest.mark.parametrize("names", [NAMES, FIVE], ids=len)
@pytest.mark.parametrize("seed", choose_seeds(100, otherwise=2))
def test_leader_that_reaches_a_majority_stays_leader(seed: int, names: tuple[str, ...]) -> None:
    assert virtual.run(count_elections_under_cuts(seed, names)) == 0


def test_planted_bug_without_leader_stickiness_is_detected(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(PreVote, "_has_live_leader", lambda self: False)
    assert any(virtual.run(count_elections_under_cuts(seed, NAMES)) for seed in range(8))


@scene(virtual_time)
async def test_follower_that_is_cut_from_the_leader_reports_no_leader() -> None:
    """Its clients rely on that to move to another member."""
    cluster, _ = await start_cluster()
    follower = followers(cluster)[0]
    cluster.network.partition(cluster.leader(), follower)
    await asyncio.sleep(2)
    assert cluster.members[follower].status_errors() == ["etcdserver: no leader"]
    await cluster.close()


def test_peers_without_pre_vote_get_no_request_and_still_elect(monkeypatch: pytest.MonkeyPatch) -> None:
    decode = messages.decode_introduction
    monkeypatch.setattr(
        messages, "decode_introduction", lambda hello: msgspec.structs.replace(decode(hello), pre_vote=False)
    )

    async def fail_over() -> None:
        cluster, _ = await start_cluster()
        sent = cluster.record_messages()
        await cluster.kill(cluster.leader())
        await asyncio.sleep(5)
        assert cluster.leader()
        assert not any(isinstance(message, messages.RequestPreVote) for _, _, message in sent)
        await cluster.close()

    virtual.run(fail_over())
