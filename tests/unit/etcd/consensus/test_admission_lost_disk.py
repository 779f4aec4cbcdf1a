"""Tests that a member restarted without its data cannot rejoin, while a real first start always can."""

import asyncio
from collections.abc import Awaitable, Callable

import pytest

from argosy._faults.simulation.core import virtual
from argosy._faults.simulation.core.disk import SimDisk
from argosy._wire.rpc import RpcError
from argosy.etcd.consensus import admission
from argosy.etcd.consensus.admission import DataDirMismatchError
from tests.support.scene import scene
from tests.unit.etcd.sim_cluster import NAMES, Client, Cluster, get, put, start_cluster

KEYS = [b"k%d" % number for number in range(5)]


async def read_existing_keys(client: Client, within_s: float = 30.0) -> list[bytes]:
    """Wait for a quorum and return which of the test keys exist."""
    async with asyncio.timeout(within_s):
        while True:
            for member in range(3):
                try:
                    return [key for key in KEYS if await get(client, member, key)]
                except RpcError:
                    await asyncio.sleep(0.2)


async def wait_for_disk_lost(cluster: Cluster, name: str, within_s: float = 30.0) -> str:
    """Wait for a member to exit with `DataDirMismatchError`, and return the message."""
    async with asyncio.timeout(within_s):
        while not cluster.tasks[name].done():
            await asyncio.sleep(0.05)
    with pytest.raises(DataDirMismatchError) as caught:
        await cluster.kill(name)
    return str(caught.value)


async def write(client: Client) -> None:
    for key in KEYS:
        await put(client, 0, key)


def wipe_disks(cluster: Cluster, *names: str) -> None:
    for name in names:
        cluster.disks[name] = SimDisk()


def run_simulated(body: Callable[[], Awaitable[None]]) -> None:
    async def main() -> None:
        await body()

    virtual.run(main())


async def cluster_with_lagging_survivor(seed: int) -> tuple[Cluster, Client]:
    """Build a cluster where m2 has lost its disk and the only other running member, m3, missed the writes."""
    cluster, client = await start_cluster(seed)
    await cluster.kill("m3")
    await write(client)
    await cluster.kill("m1", "m2")
    wipe_disks(cluster, "m2")
    cluster.boot("m2")
    cluster.boot("m3")
    return cluster, client


@pytest.mark.parametrize("seed", range(3))
@scene(run_simulated)
async def test_acknowledged_writes_survive_a_member_losing_its_disk(*, seed: int) -> None:
    cluster, client = await cluster_with_lagging_survivor(seed)
    reason = await wait_for_disk_lost(cluster, "m2")
    assert "m3 knows m2 by a different data directory than /m2" in reason and "argosy store replace m2" in reason
    cluster.boot("m2")
    await wait_for_disk_lost(cluster, "m2")
    cluster.boot("m1")
    assert await read_existing_keys(client) == KEYS
    await cluster.close()


@scene(run_simulated)
async def test_without_the_lost_disk_guard_acknowledged_writes_are_lost(*, monkeypatch: pytest.MonkeyPatch) -> None:
    def everybody(self: admission.PeerAdmission, peer: str, said: object) -> None:
        self._standings[peer] = admission.AdmissionState.ADMITTED
        self._welcome(peer)

    monkeypatch.setattr(admission.PeerAdmission, "_handle_introduction", everybody)
    cluster, client = await cluster_with_lagging_survivor(0)
    assert await read_existing_keys(client) == []
    cluster.boot("m1")
    await asyncio.sleep(5)
    assert await read_existing_keys(client) == []
    await cluster.close()


@scene(run_simulated)
async def test_member_rejoins_once_its_data_directory_is_restored() -> None:
    cluster, client = await start_cluster()
    await write(client)
    await cluster.kill("m2")
    saved = cluster.disks["m2"]
    wipe_disks(cluster, "m2")
    cluster.boot("m2")
    await wait_for_disk_lost(cluster, "m2")
    assert await read_existing_keys(client) == KEYS, "the others go on without it"
    cluster.disks["m2"] = saved
    cluster.boot("m2")
    await cluster.wait_for_convergence()
    await cluster.close()


@scene(run_simulated)
async def test_two_members_with_lost_disks_do_not_outvote_the_third() -> None:
    cluster, client = await start_cluster()
    await write(client)
    await cluster.kill(*NAMES)
    wipe_disks(cluster, "m2", "m3")
    for name in NAMES:
        cluster.boot(name)
    await wait_for_disk_lost(cluster, "m2")
    await wait_for_disk_lost(cluster, "m3")
    assert has_keys_in_log(cluster, "m1")
    await cluster.close()


def has_keys_in_log(cluster: Cluster, name: str) -> bool:
    """Return whether a member's log has the test keys. Alone, it cannot know that they are committed."""
    log = cluster.members[name]._wal
    return all(any(key in log[at][0] for at in range(len(log))) for key in KEYS)


@scene(run_simulated)
async def test_two_rebootstrapped_members_exit_when_the_third_returns_with_data() -> None:
    """They cannot detect this earlier, a limitation described in argosy.etcd.consensus.admission."""
    cluster, client = await start_cluster()
    await write(client)
    await cluster.kill(*NAMES)
    wipe_disks(cluster, "m2", "m3")
    cluster.boot("m2")
    cluster.boot("m3")
    assert await read_existing_keys(client) == []
    cluster.boot("m1")
    await wait_for_disk_lost(cluster, "m2")
    await wait_for_disk_lost(cluster, "m3")
    assert has_keys_in_log(cluster, "m1")
    await cluster.close()


@pytest.mark.parametrize("late", NAMES)
@scene(run_simulated)
async def test_a_member_that_starts_for_the_first_time_much_later_joins(*, late: str) -> None:
    cluster = Cluster(1)
    client = Client(cluster, "client")
    for name in NAMES:
        if name != late:
            cluster.boot(name)
    while not cluster.leader():
        await asyncio.sleep(0.1)
    early = next(at for at, name in enumerate(NAMES) if name != late)
    for key in KEYS:
        await put(client, early, key)
    await asyncio.sleep(300)
    leader, term = cluster.leader(), cluster.members[cluster.leader()].raft.term
    cluster.boot(late)
    await asyncio.wait_for(cluster.wait_for_convergence(), 3)
    assert cluster.members[leader].raft.is_leader and cluster.members[leader].raft.term == term
    await cluster.kill(*(name for name in NAMES if name not in (late, leader)))
    assert await read_existing_keys(client) == KEYS, "it counts"
    await cluster.close()


@scene(run_simulated)
async def test_new_member_is_admitted_only_once_enough_peers_record_its_identity(
    *, caplog: pytest.LogCaptureFixture
) -> None:
    cluster = Cluster(1)
    client = Client(cluster, "client")
    cluster.boot("m1")
    cluster.boot("m3")
    while not cluster.leader():
        await asyncio.sleep(0.1)
    await cluster.kill("m3")
    cluster.boot("m2")
    await asyncio.sleep(60)
    assert not cluster.members["m2"].raft.is_started
    assert "it waits for other members to admit it" in caplog.text
    cluster.network.partition("m2", "m3")
    cluster.boot("m3")
    await cluster.wait_for_convergence()
    await cluster.kill("m3")
    await write(client)
    await cluster.kill("m1", "m2")
    cluster.network.heal()
    wipe_disks(cluster, "m2")
    cluster.boot("m2")
    cluster.boot("m3")
    assert "m3 knows m2" in await wait_for_disk_lost(cluster, "m2"), "from m1"
    cluster.boot("m1")
    assert await read_existing_keys(client) == KEYS
    await cluster.close()


@pytest.mark.parametrize("seed", range(12))
@scene(run_simulated)
async def test_bootstrap_completes_despite_repeated_crashes(*, seed: int) -> None:
    """One member or all of them are killed repeatedly within their first half second."""
    cluster = Cluster(seed)
    for name in NAMES:
        cluster.boot(name)
    for _ in range(4):
        await asyncio.sleep(0.15 * cluster.rng.random())
        victims = NAMES if cluster.rng.random() < 0.5 else (cluster.rng.choice(NAMES),)
        await cluster.kill(*victims)
        for name in victims:
            cluster.boot(name)
    await asyncio.wait_for(cluster.wait_for_convergence(), 10)
    client = Client(cluster, "client")
    await write(client)
    assert await read_existing_keys(client) == KEYS
    await cluster.close()


def remove_identity_files(cluster: Cluster, *names: str) -> None:
    """Remove the identity files, to simulate data directories from a release that had none."""
    for name in names:
        for file in ("identity", "marks", "manifest"):
            cluster.disks[name].unlink(f"/{name}/{file}")


@scene(run_simulated)
async def test_data_directories_without_identities_open_and_empty_ones_are_rejected() -> None:
    cluster, client = await start_cluster()
    await write(client)
    await cluster.kill(*NAMES)
    remove_identity_files(cluster, *NAMES)
    for name in NAMES:
        cluster.boot(name)
    await cluster.wait_for_convergence()
    assert await read_existing_keys(client) == KEYS
    await cluster.kill(*NAMES)
    remove_identity_files(cluster, *NAMES)
    wipe_disks(cluster, "m2")
    cluster.boot("m3")
    cluster.boot("m2")
    await wait_for_disk_lost(cluster, "m2")
    cluster.boot("m1")
    assert await read_existing_keys(client) == KEYS
    await cluster.close()
