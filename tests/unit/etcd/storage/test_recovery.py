"""Tests that a member restarts, and forgets nothing, after crashes at unfortunate moments."""

import asyncio

from tests.support.scene import scene, virtual_time
from tests.unit.etcd.sim_cluster import Client, Cluster, get, put, start_cluster


@scene(virtual_time)
async def test_a_new_member_restarts_after_a_power_cut_right_after_its_first_snapshot() -> None:
    cluster = Cluster(1, is_quick=True)
    client = Client(cluster, "client")
    for name in ("m1", "m2"):
        cluster.boot(name)
    while not cluster.leader():
        await asyncio.sleep(0.1)
    for number in range(100):
        await put(client, 0, b"k", b"%200d" % number)
    cluster.disk_s = lambda: 1.0  # the leader's snapshot is faster than the new member's log writer
    cluster.boot("m3")
    while not cluster.disks["m3"].exists("/m3/snapshot/snapshot"):
        await asyncio.sleep(0.0001)
    await cluster.kill("m3")
    cluster.boot("m3")
    await asyncio.wait([cluster.tasks["m3"]], timeout=5)
    assert not cluster.tasks["m3"].done(), cluster.tasks["m3"].exception()
    assert await get(client, 2, b"k") == [b"%200d" % 99]
    await cluster.close()


@scene(virtual_time)
async def test_what_a_killed_member_left_in_the_page_cache_is_synced_before_it_is_used() -> None:
    cluster, client = await start_cluster(is_quick=True)
    disk = cluster.disks["m3"]
    while not disk.exists("/m3/snapshot/snapshot"):
        await put(client, 0, b"k", bytes(200))
    await cluster.kill("m1", "m2", "m3", power=False)
    for name, blob in disk._names.items():
        if name != "/m3/snapshot/snapshot":  # its content is synced before it gets this name
            blob.synced = bytearray()
    disk._durable_names.clear()
    cluster.boot("m3")
    while not cluster.members["m3"].is_open:
        await asyncio.sleep(0.01)
    used = {name: bytes(blob.written) for name, blob in disk._names.items()}
    await cluster.kill("m3")
    assert [name for name, data in used.items() if not disk.exists(name) or disk._names[name].written != data] == []
