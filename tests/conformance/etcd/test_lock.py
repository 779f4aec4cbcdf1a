"""Tests that etcd's Lock and Election services serve one client at a time, in request order."""

import asyncio
from collections.abc import AsyncIterator

from google.protobuf.message import Message

from argosy._base.pb import election_pb2, etcd_pb2, lock_pb2
from tests.conformance.etcd.backends import Api, expect_rpc_error
from tests.conformance.etcd.test_lease import grant, revoke
from tests.support.scene import scene


async def lock(api: Api, lease: int = 0) -> bytes:
    request = lock_pb2.LockRequest(name=api.prefix + b"lock", lease=lease)
    return (await api.call("/v3lockpb.Lock/Lock", request, lock_pb2.LockResponse)).key


async def unlock(api: Api, key: bytes) -> None:
    await api.call("/v3lockpb.Lock/Unlock", lock_pb2.UnlockRequest(key=key), lock_pb2.UnlockResponse)


async def wait_for_contenders(api: Api, count: int) -> None:
    """Wait until `count` clients hold or are waiting for the lock or leadership."""
    request = etcd_pb2.RangeRequest(key=api.prefix, range_end=api.end(), count_only=True)
    while (await api.range(request)).count != count:
        await asyncio.sleep(0.01)


@scene("store.run")
async def test_lock_is_granted_in_request_order(api: Api) -> None:
    leases = [(await grant(api, 60)).ID for _ in range(4)]
    first = await lock(api, leases[0])
    assert first == api.prefix + b"lock/%x" % leases[0]
    assert await lock(api, leases[0]) == first, "who has it asks again"
    others = []
    for number, lease in enumerate(leases[1:], 2):
        others.append(asyncio.ensure_future(lock(api, lease)))
        await wait_for_contenders(api, number)
    others[0].cancel()
    await wait_for_contenders(api, 3)
    assert not others[1].done()
    await unlock(api, first)
    second = await others[1]
    assert not others[2].done()
    await revoke(api, leases[2])
    assert await others[2] != second


@scene("store.run")
async def test_a_lock_without_a_lease_gets_one(api: Api) -> None:
    key = await lock(api)
    kv = await api.get(key.removeprefix(api.prefix))
    assert kv is not None and kv.lease
    await unlock(api, key)
    assert await api.get(key.removeprefix(api.prefix)) is None


async def elect(api: Api, call: str, request: Message) -> election_pb2.CampaignResponse:
    return await api.call(f"/v3electionpb.Election/{call}", request, election_pb2.CampaignResponse)


async def campaign(api: Api, value: bytes) -> election_pb2.LeaderKey:
    request = election_pb2.CampaignRequest(name=api.prefix + b"e", lease=(await grant(api, 60)).ID, value=value)
    return (await elect(api, "Campaign", request)).leader


async def observe(api: Api) -> AsyncIterator[bytes]:
    request = election_pb2.LeaderRequest(name=api.prefix + b"e").SerializeToString()
    async for data in api.channel().stream("/v3electionpb.Election/Observe", request):
        yield election_pb2.LeaderResponse.FromString(data).kv.value


@scene("store.run")
async def test_an_election(api: Api) -> None:
    ask = election_pb2.LeaderRequest(name=api.prefix + b"e")
    nobody = ("UNKNOWN", "election: no leader")
    assert await expect_rpc_error(elect(api, "Leader", ask)) == nobody
    seen = observe(api)
    next_seen = asyncio.ensure_future(anext(seen))
    one = await campaign(api, b"one")
    assert await next_seen == b"one"
    two = asyncio.ensure_future(campaign(api, b"two"))
    await wait_for_contenders(api, 2)
    await elect(api, "Proclaim", election_pb2.ProclaimRequest(leader=one, value=b"uno"))
    assert await anext(seen) == b"uno"
    leader = await api.call("/v3electionpb.Election/Leader", ask, election_pb2.LeaderResponse)
    assert (leader.kv.key, leader.kv.value) == (one.key, b"uno")
    assert not two.done()
    await elect(api, "Resign", election_pb2.ResignRequest(leader=one))
    assert (await two).key != one.key
    assert await anext(seen) == b"two"
    late = elect(api, "Proclaim", election_pb2.ProclaimRequest(leader=one, value=b"late"))
    assert await expect_rpc_error(late) == ("UNKNOWN", "election: not leader")
    await elect(api, "Resign", election_pb2.ResignRequest(leader=await two))
    assert await expect_rpc_error(elect(api, "Leader", ask)) == nobody
    await seen.aclose()  # type: ignore[attr-defined]
