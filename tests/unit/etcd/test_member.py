"""Tests for etcd members in virtual time: forwarding, snapshots for lagging members, disk failure and isolation."""

import asyncio

import pytest

from argosy._base.host import Host, SeededRng
from argosy._base.pb import etcd_pb2 as pb
from argosy._faults.simulation.core import virtual
from argosy._faults.simulation.core.disk import SimDisk
from argosy._wire.memory import MemoryNetwork
from argosy._wire.rpc import Code, RpcError
from argosy.etcd.config import MAX_REQUEST_BYTES, Config
from argosy.etcd.consensus.raft import Raft
from argosy.etcd.member import SWEEP_PERIOD_S
from argosy.etcd.sim_member import create_sim_member
from argosy.etcd.storage import entries
from argosy.etcd.storage.wal import WalFailed
from tests.support.scene import scene, virtual_time
from tests.unit.etcd.data_hash import hash_data
from tests.unit.etcd.sim_cluster import NAMES, get, put, start_cluster


@scene(virtual_time)
async def test_every_member_serves_reads_and_writes() -> None:
    cluster, client = await start_cluster()
    for member in range(3):
        await put(client, member, b"k", b"%d" % member)
        for reader in range(3):
            assert await get(client, reader, b"k") == [b"%d" % member]
    await cluster.close()


@scene(virtual_time)
async def test_a_minority_serves_no_linearizable_reads_and_no_writes() -> None:
    cluster, client = await start_cluster()
    await put(client, 0, b"k", b"old")
    alone = NAMES.index(cluster.leader())
    for name in NAMES:
        if name != NAMES[alone]:
            cluster.network.partition(name, NAMES[alone])
    other = (alone + 1) % 3
    while True:
        try:
            await put(client, other, b"k", b"new")
            break
        except RpcError as error:
            assert error.code in (Code.UNAVAILABLE, Code.DEADLINE_EXCEEDED)
    for call in (get(client, alone, b"k"), put(client, alone, b"k", b"never")):
        with pytest.raises(RpcError) as caught:
            await call
        assert caught.value.code in (Code.UNAVAILABLE, Code.DEADLINE_EXCEEDED)
    assert await get(client, alone, b"k", serializable=True) == [b"old"]
    cluster.network.heal()
    await cluster.wait_for_convergence()
    assert await get(client, alone, b"k") == [b"new"]
    await cluster.close()


@scene(virtual_time)
async def test_a_member_that_lags_far_gets_a_snapshot() -> None:
    cluster, client = await start_cluster(retain_bytes=0)
    victim = next(name for name in NAMES if name != cluster.leader())
    await cluster.kill(victim)
    live = NAMES.index(cluster.leader())
    for number in range(300):
        await put(client, live, b"k%d" % number, bytes(500))
    for member in cluster.members.values():
        member.raft.request_snapshot()
    await asyncio.sleep(2)
    first = cluster.members[NAMES[live]]._wal.first_index
    assert first > 250, "the log's beginning is gone"
    cluster.boot(victim)
    await cluster.wait_for_convergence()
    hashes = {hash_data(member.state_machine) for member in cluster.members.values()}
    assert len(hashes) == 1
    at = NAMES.index(victim)
    assert await get(client, at, b"k299") == [bytes(500)]
    await cluster.kill(victim)
    cluster.boot(victim)
    await cluster.wait_for_convergence()
    assert len({hash_data(member.state_machine) for member in cluster.members.values()}) == 1
    await cluster.close()


@scene(virtual_time)
async def test_a_long_log_is_replayed_without_pauses(*, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(entries, "READ_CHUNK_BYTES", 1000)
    cluster, client = await start_cluster(snapshot_bytes=1 << 20)
    live = NAMES.index(cluster.leader())
    for number in range(300):
        await put(client, live, b"k%d" % number, bytes(500))
    await cluster.kill(*NAMES)
    start = asyncio.get_running_loop().time()
    for name in NAMES:
        cluster.boot(name)
    await cluster.wait_for_convergence()
    assert asyncio.get_running_loop().time() - start < 5, "150 pieces, and a heartbeat takes 0.1 s"
    assert await get(client, live, b"k299") == [bytes(500)]
    await cluster.close()


@scene(virtual_time)
async def test_a_member_whose_disk_fails_stops_and_the_others_go_on() -> None:
    cluster, client = await start_cluster()
    victim = cluster.leader()
    disk = cluster.disks[victim]

    def fails(size: int) -> None:
        raise OSError(28, "No space left on device")

    disk.check_space = fails  # type: ignore[method-assign]
    others = [at for at, name in enumerate(NAMES) if name != victim]
    written = 0
    while written < 5:
        try:
            await put(client, others[0], b"k%d" % written)
            written += 1
        except RpcError as error:
            assert error.code == Code.UNAVAILABLE
    with pytest.raises(WalFailed, match="No space left"):
        await cluster.tasks[victim]
    for at in others:
        for number in range(5):
            assert await get(client, at, b"k%d" % number) == [b"v"]
    cluster.tasks.pop(victim)
    await cluster.close()


@scene(virtual_time)
async def test_idle_single_member_rarely_ticks_but_responds_promptly() -> None:
    loop, network, disk = asyncio.get_running_loop(), MemoryNetwork(SeededRng(1), latency_s=0.001), SimDisk()
    host = Host(virtual.VirtualClock(loop), SeededRng(2), disk)
    config = Config(name="m1", data_dir="/m1", listen_client="m1:2379", initial_cluster=("m1=m1:2380",))
    member = create_sim_member(config, host, network.host("m1"))
    running = loop.create_task(member.run())
    while not (member.is_open and member.raft.is_idle_single_member and member.state_machine.client_urls):
        await asyncio.sleep(0.01)
    while member._nospace_alarm._may_be_inherited:  # the last write of the member's startup
        await asyncio.sleep(0.01)
    ticks = 0
    tick = member.raft.tick

    def counted() -> None:
        nonlocal ticks
        ticks += 1
        tick()

    member.raft.tick = counted  # type: ignore[method-assign]
    await asyncio.sleep(10)
    assert ticks <= 10 / SWEEP_PERIOD_S + 1
    channel = network.host("client").dial("m1:2379")
    for number in range(20):
        await asyncio.sleep(0.03)
        begun_s = loop.time()
        request = pb.PutRequest(key=b"k", value=b"%d" % number).SerializeToString()
        await channel.unary("/etcdserverpb.KV/Put", request, timeout_s=5)
        assert loop.time() - begun_s < 0.02
    begun_s = loop.time()
    member.stop()
    await running
    assert loop.time() - begun_s < SWEEP_PERIOD_S + 0.2
    await channel.close()


@scene(virtual_time)
async def test_followers_do_not_tick_with_every_heartbeat(*, monkeypatch: pytest.MonkeyPatch) -> None:
    cluster, _ = await start_cluster()
    await asyncio.sleep(1)
    ticks: list[Raft] = []
    tick = Raft.tick
    monkeypatch.setattr(Raft, "tick", lambda raft: (ticks.append(raft), tick(raft)))
    await asyncio.sleep(3)
    assert 0 < sum(not raft.is_leader for raft in ticks) <= 2 * (3 / SWEEP_PERIOD_S + 1)
    await cluster.close()


@scene(virtual_time)
async def test_leader_exit_triggers_an_election_before_the_usual_timeout() -> None:
    """An exited leader's connections close at once, unlike those of a slow leader."""
    loop = asyncio.get_running_loop()
    cluster, _ = await start_cluster()
    beat_s = next(iter(cluster.members.values())).config.heartbeat_interval_s
    for _ in range(5):
        leader = cluster.leader()
        await cluster.kill(leader, power=False)
        began = loop.time()
        while not cluster.leader():
            await asyncio.sleep(0.01)
        assert loop.time() - began < 6 * beat_s, "the least time without a sign of life before an election"
        cluster.boot(leader)
        await cluster.wait_for_convergence()
    await cluster.close()


@scene(virtual_time)
async def test_request_of_the_maximum_allowed_size_is_replicated() -> None:
    """pysyncobj would pickle an entry that is larger than what it sends at once."""
    cluster, client = await start_cluster(max_request_bytes=MAX_REQUEST_BYTES, snapshot_bytes=64 << 20)
    await put(client, 0, b"k", bytes(MAX_REQUEST_BYTES - 100))
    await cluster.wait_for_convergence()
    assert all(b"k" in member.state_machine.history.current for member in cluster.members.values())
    await cluster.close()
