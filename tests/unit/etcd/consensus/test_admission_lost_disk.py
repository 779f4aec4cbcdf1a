"""Tests that a member restarted without its data cannot rejoin, while a real first start always can."""

import asyncio
from collections.abc import Awaitable, Callable

import pytest

from argosy.etcd.consensus import admission
from argosy.etcd.consensus.admission import DiskLost
from argosy.wire.rpc import RpcError
from tests.scene import scene
from tests.sim import virtual
from tests.sim.virtual import SimDisk
from tests.unit.etcd.sim_cluster import NAMES, Client, Cluster, get, put, settled

KEYS = [b"k%d" % number for number in range(5)]


async def found(client: Client, within_s: float = 30.0) -> list[bytes]:
    """Wait for a quorum and return which of the test keys exist."""
    async with asyncio.timeout(within_s):
        while True:
            for member in range(3):
                try:
                    return [key for key in KEYS if await get(client, member, key)]
                except RpcError:
                    await asyncio.sleep(0.2)


async def refused(cluster: Cluster, name: str, within_s: float = 30.0) -> str:
    """Wait for a member to exit with `DiskLost`, and return the message."""
    async with asyncio.timeout(within_s):
        while not cluster.tasks[name].done():
            await asyncio.sleep(0.05)
    with pytest.raises(DiskLost) as caught:
        await cluster.kill(name)
    return str(caught.value)


async def write(client: Client) -> None:
    for key in KEYS:
        await put(client, 0, key)


def lose(cluster: Cluster, *names: str) -> None:
    for name in names:
        cluster.disks[name] = SimDisk()


def simulated(body: Callable[[], Awaitable[None]]) -> None:
    async def main() -> None:
        await body()

    virtual.run(main())


async def only_a_laggard_is_left(seed: int) -> tuple[Cluster, Client]:
    """Build a cluster where m2 has lost its disk and the only other running member, m3, missed the writes."""
    cluster, client = await settled(seed)
    await cluster.kill("m3")
    await write(client)
    await cluster.kill("m1", "m2")
    lose(cluster, "m2")
    cluster.boot("m2")
    cluster.boot("m3")
    return cluster, client


@pytest.mark.parametrize("seed", range(3))
@scene(simulated)
async def test_acknowledged_writes_survive_a_member_losing_its_disk(*, seed: int) -> None:
    cluster, client = await only_a_laggard_is_left(seed)
    reason = await refused(cluster, "m2")
    assert "m3 knows m2 by a different data directory than /m2" in reason and "argosy store replace m2" in reason
    cluster.boot("m2")
    await refused(cluster, "m2")
    cluster.boot("m1")
    assert await found(client) == KEYS
    await cluster.close()


@scene(simulated)
async def test_without_the_lost_disk_guard_acknowledged_writes_are_lost(*, monkeypatch: pytest.MonkeyPatch) -> None:
    def everybody(self: admission.Admission, peer: str, said: object) -> None:
        self._standings[peer] = admission.Standing.ADMITTED
        self._welcome(peer)

    monkeypatch.setattr(admission.Admission, "_hear", everybody)
    cluster, client = await only_a_laggard_is_left(0)
    assert await found(client) == []
    cluster.boot("m1")
    await asyncio.sleep(5)
    assert await found(client) == []
    await cluster.close()


@scene(simulated)
async def test_member_rejoins_once_its_data_directory_is_restored() -> None:
    cluster, client = await settled()
    await write(client)
    await cluster.kill("m2")
    saved = cluster.disks["m2"]
    lose(cluster, "m2")
    cluster.boot("m2")
    await refused(cluster, "m2")
    assert await found(client) == KEYS, "the others go on without it"
    cluster.disks["m2"] = saved
    cluster.boot("m2")
    await cluster.until_converged()
    await cluster.close()


@scene(simulated)
async def test_two_members_with_lost_disks_do_not_outvote_the_third() -> None:
    cluster, client = await settled()
    await write(client)
    await cluster.kill(*NAMES)
    lose(cluster, "m2", "m3")
    for name in NAMES:
        cluster.boot(name)
    await refused(cluster, "m2")
    await refused(cluster, "m3")
    assert keeps_data(cluster, "m1")
    await cluster.close()


def keeps_data(cluster: Cluster, name: str) -> bool:
    """Return whether a member's log has the test keys. Alone, it cannot know that they are committed."""
    log = cluster.members[name]._wal
    return all(any(key in log[at][0] for at in range(len(log))) for key in KEYS)


@scene(simulated)
async def test_two_rebootstrapped_members_exit_when_the_third_returns_with_data() -> None:
    """They cannot detect this earlier, a limitation described in argosy.etcd.consensus.admission."""
    cluster, client = await settled()
    await write(client)
    await cluster.kill(*NAMES)
    lose(cluster, "m2", "m3")
    cluster.boot("m2")
    cluster.boot("m3")
    assert await found(client) == []
    cluster.boot("m1")
    await refused(cluster, "m2")
    await refused(cluster, "m3")
    assert keeps_data(cluster, "m1")
    await cluster.close()


@pytest.mark.parametrize("late", NAMES)
@scene(simulated)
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
    await asyncio.wait_for(cluster.until_converged(), 3)
    assert cluster.members[leader].raft.is_leader and cluster.members[leader].raft.term == term
    await cluster.kill(*(name for name in NAMES if name not in (late, leader)))
    assert await found(client) == KEYS, "it counts"
    await cluster.close()


@scene(simulated)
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
    assert not cluster.members["m2"].raft.begun
    assert "it waits for other members to admit it" in caplog.text
    cluster.network.partition("m2", "m3")
    cluster.boot("m3")
    await cluster.until_converged()
    await cluster.kill("m3")
    await write(client)
    await cluster.kill("m1", "m2")
    cluster.network.heal()
    lose(cluster, "m2")
    cluster.boot("m2")
    cluster.boot("m3")
    assert "m3 knows m2" in await refused(cluster, "m2"), "from m1"
    cluster.boot("m1")
    assert await found(client) == KEYS
    await cluster.close()


@pytest.mark.parametrize("seed", range(12))
@scene(simulated)
async def test_bootstrap_completes_despite_repeated_crashes(*, seed: int) -> None:
    """Members are killed again and again within their first half second, now one, now all of them."""
    cluster = Cluster(seed)
    for name in NAMES:
        cluster.boot(name)
    for _ in range(4):
        await asyncio.sleep(0.15 * cluster.rng.random())
        victims = NAMES if cluster.rng.random() < 0.5 else (cluster.rng.choice(NAMES),)
        await cluster.kill(*victims)
        for name in victims:
            cluster.boot(name)
    await asyncio.wait_for(cluster.until_converged(), 10)
    client = Client(cluster, "client")
    await write(client)
    assert await found(client) == KEYS
    await cluster.close()


def of_before(cluster: Cluster, *names: str) -> None:
    """Remove the identity files, to simulate data directories from a release that had none."""
    for name in names:
        cluster.disks[name].unlink(f"/{name}/identity")


@scene(simulated)
async def test_data_directories_without_identities_open_and_empty_ones_are_rejected() -> None:
    cluster, client = await settled()
    await write(client)
    await cluster.kill(*NAMES)
    of_before(cluster, *NAMES)
    for name in NAMES:
        cluster.boot(name)
    await cluster.until_converged()
    assert await found(client) == KEYS
    await cluster.kill(*NAMES)
    of_before(cluster, *NAMES)
    lose(cluster, "m2")
    cluster.boot("m3")
    cluster.boot("m2")
    await refused(cluster, "m2")
    cluster.boot("m1")
    assert await found(client) == KEYS
    await cluster.close()
