"""Tests for the errors that clients get when they require a leader or their member stops."""

import asyncio
from collections.abc import AsyncIterator

import pytest

from argosy._base.pb import etcd_pb2 as pb
from argosy._wire.rpc import Channel, RpcError
from tests.support.scene import scene, virtual_time
from tests.unit.etcd.sim_cluster import NAMES, start_cluster

WATCH = "/etcdserverpb.Watch/Watch"
KEEP_ALIVE = "/etcdserverpb.Lease/LeaseKeepAlive"
CREATE = pb.WatchRequest(create_request=pb.WatchCreateRequest(key=b"k")).SerializeToString()
ALIVE = pb.LeaseKeepAliveRequest(ID=7).SerializeToString()
REQUIRED = {"hasleader": "true"}
NO_LEADER = "UNAVAILABLE: etcdserver: no leader"


async def _once(request: bytes) -> AsyncIterator[bytes]:
    """Yield one request and keep the stream open."""
    yield request
    await asyncio.get_running_loop().create_future()


async def _end(channel: Channel, method: str, request: bytes, metadata: dict[str, str | bytes]) -> str:
    """Return the error that ends a stream, or an empty string for a clean end."""
    try:
        async for _ in channel.stream(method, _once(request), metadata=metadata):
            pass
    except RpcError as error:
        return str(error)
    return ""


@pytest.mark.parametrize("loss", ["leader cut off", "follower cut off", "others dead"])
@scene(virtual_time)
async def test_streams_that_require_a_leader_end_within_five_seconds_of_its_loss(*, loss: str) -> None:
    loop = asyncio.get_running_loop()
    cluster, client = await start_cluster()
    leader = cluster.leader()
    name = leader if loss == "leader cut off" else next(one for one in NAMES if one != leader)
    channel = client.channels[NAMES.index(name)]
    required = [
        loop.create_task(_end(channel, method, request, REQUIRED))
        for method, request in ((WATCH, CREATE), (KEEP_ALIVE, ALIVE))
    ]
    patient = loop.create_task(_end(channel, WATCH, CREATE, {}))
    await asyncio.sleep(1)
    others = [one for one in NAMES if one != name]
    if loss == "others dead":
        await cluster.kill(*others)
    else:
        for other in others:
            cluster.network.partition(name, other)
    async with asyncio.timeout(4.8):
        assert [await one for one in required] == [NO_LEADER, NO_LEADER]
    assert not patient.done()
    assert await _end(channel, WATCH, CREATE, REQUIRED) == NO_LEADER
    request = pb.RangeRequest(key=b"k", serializable=True).SerializeToString()
    with pytest.raises(RpcError, match=NO_LEADER):
        await channel.unary("/etcdserverpb.KV/Range", request, metadata=REQUIRED)
    await channel.unary("/etcdserverpb.KV/Range", request)
    patient.cancel()
    await cluster.close()


@scene(virtual_time)
async def test_leader_election_does_not_end_streams() -> None:
    loop = asyncio.get_running_loop()
    cluster, client = await start_cluster()
    leader = cluster.leader()
    name = next(one for one in NAMES if one != leader)
    stream = loop.create_task(_end(client.channels[NAMES.index(name)], WATCH, CREATE, REQUIRED))
    await asyncio.sleep(1)
    await cluster.kill(leader)
    await asyncio.sleep(10)
    assert cluster.leader() and not stream.done()
    stream.cancel()
    await cluster.close()


@scene(virtual_time)
async def test_stopping_member_ends_its_streams_with_unavailable() -> None:
    """etcd's clients treat a clean end or any other code as final, and would not try another member."""
    loop = asyncio.get_running_loop()
    cluster, client = await start_cluster()
    channel = client.channels[0]
    ends = [
        loop.create_task(_end(channel, method, request, metadata))
        for method, request in ((WATCH, CREATE), (KEEP_ALIVE, ALIVE))
        for metadata in ({}, REQUIRED)
    ]
    await asyncio.sleep(1)
    cluster.members[NAMES[0]].stop()
    async with asyncio.timeout(10):
        assert [(await one).split(":")[0] for one in ends] == ["UNAVAILABLE"] * 4
    await cluster.close()
