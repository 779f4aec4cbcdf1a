"""Tests that the NOSPACE alarm is raised when the disk or quota is full and cleared when space returns."""

from __future__ import annotations

import asyncio

import pytest

from argosy.etcd.storage.wal import WalFailed
from argosy.wire.rpc import RpcError
from tests.scene import scene, virtual_time
from tests.unit.etcd.sim_cluster import NAMES, Cluster, get, put, start_cluster


@scene(virtual_time)
async def test_a_full_disk_raises_the_alarm_and_space_clears_it() -> None:
    cluster, client = await start_cluster()
    for disk in cluster.disks.values():
        disk.free_bytes = lambda path: 1000  # type: ignore[method-assign]
    await asyncio.sleep(2)
    with pytest.raises(RpcError) as caught:
        await put(client, 0, b"k")
    assert caught.value.message == "etcdserver: mvcc: database space exceeded"
    assert await get(client, 0, b"k") == []
    for disk in cluster.disks.values():
        del disk.free_bytes  # type: ignore[method-assign]
    await asyncio.sleep(2)
    await put(client, 0, b"k")
    await cluster.close()


@scene(virtual_time)
async def test_full_disk_is_logged_once_while_the_alarm_cannot_be_committed(
    *, caplog: pytest.LogCaptureFixture
) -> None:
    cluster = Cluster(1)
    cluster.boot("m1")
    await asyncio.sleep(1)
    cluster.disks["m1"].full = True
    await asyncio.sleep(60)
    assert caplog.text.count("out of space") == 1
    await cluster.close()


@scene(virtual_time)
async def test_member_stopped_by_a_full_disk_clears_its_alarm_after_restart() -> None:
    cluster = Cluster(1)
    for name in NAMES:
        cluster.boot(name)
    await asyncio.wait_for(cluster.wait_for_convergence(), 60)
    await asyncio.sleep(5)
    victim = next(name for name in NAMES if name != cluster.leader())
    cluster.disks[victim].full = True
    while not cluster.tasks[victim].done():
        await asyncio.sleep(0.1)
    await asyncio.sleep(1)
    assert cluster.members[cluster.leader()].state_machine.alarms
    with pytest.raises(WalFailed):
        await cluster.kill(victim)
    cluster.disks[victim].full = False
    cluster.boot(victim)
    async with asyncio.timeout(30):
        while any(member.state_machine.alarms for member in cluster.members.values()):
            await asyncio.sleep(0.1)
    await cluster.close()
