"""A member that starts empty gets the data that a restore put into the others' snapshots."""

from __future__ import annotations

import asyncio

import pytest

from argosy.etcd.consensus import raft_guard
from tests.scene import scene, virtual_time
from tests.unit.etcd import snapshot_files
from tests.unit.etcd.changing_cluster import Operator
from tests.unit.etcd.sim_cluster import NAMES, Client, Cluster, get


@pytest.mark.parametrize("older", ["", "leader", "joiner"])
@scene(virtual_time)
async def test_added_member_gets_the_restored_data(*, older: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """One side's check is enough, so the other may run a release that lacks it."""
    if older:
        guard = "send" if older == "leader" else "receive"
        original, check = getattr(raft_guard.RaftGuard, guard), raft_guard.skips_restored_data

        def unchecked(*arguments):
            raft_guard.skips_restored_data = lambda *_: False
            try:
                return original(*arguments)
            finally:
                raft_guard.skips_restored_data = check

        monkeypatch.setattr(raft_guard.RaftGuard, guard, unchecked)
    cluster = snapshot_files.start_restored_cluster({b"precious": b"7"})
    operator = Operator(cluster, "operator")
    async with asyncio.timeout(60):
        await operator.add("m2")
        await operator.remove("m1")
        assert await operator.read(b"precious") == 7
    await cluster.close()


@scene(virtual_time)
async def test_founder_without_the_file_gets_the_restored_data() -> None:
    cluster = Cluster(1, initial_snapshot="/f")
    for name in NAMES[1:]:
        snapshot_files.save(cluster.disks[name], "/f", snapshot_files.machine_with({b"precious": b"7"}))
        cluster.boot(name)
    del cluster.flags["initial_snapshot"]
    cluster.boot("m1")
    await asyncio.wait_for(cluster.wait_for_convergence(), 60)
    assert await get(Client(cluster, "client"), 0, b"precious") == [b"7"]
    await cluster.close()


@scene(virtual_time)
async def test_member_can_join_one_that_has_a_restored_log_but_no_snapshot() -> None:
    """Earlier releases left such a member behind, and it may have served its cluster ever since."""
    cluster = snapshot_files.start_restored_cluster({})
    operator = Operator(cluster, "operator")
    await asyncio.wait_for(operator.members(), 60)
    await operator.step(b"later")
    await cluster.kill("m1")
    cluster.disks["m1"].unlink("/m1/snapshot/snapshot")
    cluster.boot("m1")
    async with asyncio.timeout(60):
        await operator.add("m2")
        await operator.remove("m1")
        assert await operator.read(b"later") == 1
    await cluster.close()
