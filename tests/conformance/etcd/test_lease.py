"""Tests etcd's Lease, Cluster and Maintenance services."""

import asyncio
from collections.abc import AsyncIterator

from argosy._base.pb import etcd_pb2 as pb
from tests.conformance.etcd.backends import Api, Backend, expect_rpc_error
from tests.support.scene import scene

NOT_FOUND = ("NOT_FOUND", "etcdserver: requested lease not found")


async def grant(api: Api, ttl_s: int, lease: int = 0) -> pb.LeaseGrantResponse:
    return await api.call("Lease/LeaseGrant", pb.LeaseGrantRequest(TTL=ttl_s, ID=lease), pb.LeaseGrantResponse)


async def time_to_live(api: Api, lease: int) -> pb.LeaseTimeToLiveResponse:
    request = pb.LeaseTimeToLiveRequest(ID=lease, keys=True)
    return await api.call("Lease/LeaseTimeToLive", request, pb.LeaseTimeToLiveResponse)


async def revoke(api: Api, lease: int) -> pb.LeaseRevokeResponse:
    return await api.call("Lease/LeaseRevoke", pb.LeaseRevokeRequest(ID=lease), pb.LeaseRevokeResponse)


async def keep_alive(api: Api, lease: int) -> pb.LeaseKeepAliveResponse:
    async def requests() -> AsyncIterator[bytes]:
        yield pb.LeaseKeepAliveRequest(ID=lease).SerializeToString()

    async for data in api.channel().stream("/etcdserverpb.Lease/LeaseKeepAlive", requests()):
        return pb.LeaseKeepAliveResponse.FromString(data)
    raise AssertionError("no answer")


@scene("store.run")
async def test_revoking_a_lease_deletes_its_keys(api: Api) -> None:
    granted = await grant(api, 100)
    assert granted.ID > 0 and granted.TTL == 100 and not granted.error
    for key in (b"b", b"a"):
        await api.put(key, b"v", granted.ID)
    kept = await api.put(b"kept", b"v", granted.ID)
    await api.put(b"kept", b"w")
    kv = await api.get(b"a")
    assert kv is not None and kv.lease == granted.ID
    left = await time_to_live(api, granted.ID)
    assert 90 <= left.TTL <= 100 and left.grantedTTL == 100
    assert sorted(left.keys) == [api.prefix + b"a", api.prefix + b"b"]
    async with api.watch() as stream:
        await stream.create(pb.WatchCreateRequest(key=api.prefix, range_end=api.end()))
        before = await api.put(b"mark")
        await revoke(api, granted.ID)
        events = (await stream.events(3))[1:]
        assert [(event.type, event.kv.key[-1:]) for event in events] == [
            (pb.Event.DELETE, b"a"),
            (pb.Event.DELETE, b"b"),
        ]
        assert {event.kv.mod_revision for event in events} == {before + 1}
    kv = await api.get(b"kept")
    assert kv is not None and kv.mod_revision > kept
    assert (await time_to_live(api, granted.ID)).TTL == -1
    assert await expect_rpc_error(revoke(api, granted.ID)) == NOT_FOUND
    assert await expect_rpc_error(api.put(b"x", b"", granted.ID)) == NOT_FOUND


@scene("store.run")
async def test_client_chosen_lease_ids_and_ttl_limits(api: Api) -> None:
    lease = 4_000_000 + int(api.prefix.strip(b"/"))
    made = await grant(api, 50, lease)
    assert lease == made.ID
    assert await expect_rpc_error(grant(api, 50, lease)) == (
        "FAILED_PRECONDITION",
        "etcdserver: lease already exists",
    )
    assert await expect_rpc_error(grant(api, 10_000_000_000)) == ("OUT_OF_RANGE", "etcdserver: too large lease TTL")
    answer = await api.call("Lease/LeaseLeases", pb.LeaseLeasesRequest(), pb.LeaseLeasesResponse)
    assert lease in [status.ID for status in answer.leases]
    assert (await keep_alive(api, lease)).TTL == 50
    await revoke(api, lease)
    answer_late = await keep_alive(api, lease)
    assert lease == answer_late.ID and answer_late.TTL == 0


@scene("store.run")
async def test_a_key_moves_between_leases(api: Api) -> None:
    first, second = (await grant(api, 60)).ID, (await grant(api, 60)).ID
    await api.put(b"k", b"1", first)
    await api.put(b"k", b"2", second)
    await revoke(api, first)
    kv = await api.get(b"k")
    assert kv is not None and kv.lease == second
    request = pb.PutRequest(key=api.prefix + b"k", value=b"3", ignore_lease=True)
    await api.call("KV/Put", request, pb.PutResponse)
    kv = await api.get(b"k")
    assert kv is not None and (kv.lease, kv.value) == (second, b"3")
    await api.delete(b"k")
    await api.put(b"k", b"4")
    await revoke(api, second)
    kv = await api.get(b"k")
    assert kv is not None and (kv.lease, kv.value) == (0, b"4")


@scene("store.run")
async def test_an_expired_lease_is_revoked(api: Api) -> None:
    short, long = (await grant(api, 2)).ID, (await grant(api, 2)).ID
    async with api.watch() as stream:
        await stream.create(pb.WatchCreateRequest(key=api.prefix, range_end=api.end()))
        await api.put(b"short", b"v", short)
        await api.put(b"long", b"v", long)
        await stream.events(2)
        next_event = asyncio.ensure_future(stream.events(1))
        while not next_event.done():
            await keep_alive(api, long)
            await asyncio.wait([next_event], timeout=0.3)
        event = next_event.result()[0]
        assert (event.type, event.kv.key) == (pb.Event.DELETE, api.prefix + b"short")
    assert await api.get(b"long") is not None
    await revoke(api, long)


@scene("store.run")
async def test_members_and_status(api: Api, *, store: Backend) -> None:
    members = await api.call("Cluster/MemberList", pb.MemberListRequest(), pb.MemberListResponse)
    assert len(members.members) == {"three": 3}.get(store.name, 1)
    ids = {member.ID for member in members.members}
    revision = await api.put(b"k")
    status = await api.call("Maintenance/Status", pb.StatusRequest(), pb.StatusResponse)
    assert status.leader in ids and status.header.member_id in ids
    assert status.version.startswith("3.") and status.raftTerm > 0 and status.raftIndex > 0
    assert status.header.cluster_id == members.header.cluster_id != 0
    alarms = await api.call("Maintenance/Alarm", pb.AlarmRequest(), pb.AlarmResponse)
    assert list(alarms.alarms) == []
    await api.call("Maintenance/Defragment", pb.DefragmentRequest(), pb.DefragmentResponse)
    hashes = set()
    for _ in range(3):
        await api.get(b"k")
        answer = await api.call("Maintenance/HashKV", pb.HashKVRequest(revision=revision), pb.HashKVResponse)
        hashes.add(answer.hash)
    assert len(hashes) == 1


@scene("store.run")
async def test_alarms(api: Api, *, store: Backend) -> None:
    status = await api.call("Maintenance/Status", pb.StatusRequest(), pb.StatusResponse)
    member = status.header.member_id

    async def alarm(action: str, kind: str = "NOSPACE") -> pb.AlarmResponse:
        request = pb.AlarmRequest(action=action, memberID=member, alarm=kind)  # type: ignore[arg-type]
        return await api.call("Maintenance/Alarm", request, pb.AlarmResponse)

    await api.put(b"k", b"v")
    raised = await alarm("ACTIVATE")
    assert [(one.memberID, one.alarm) for one in raised.alarms] == [(member, pb.NOSPACE)]
    try:
        for _ in range(3):
            await api.get(b"k")
            assert await expect_rpc_error(api.put(b"k", b"w")) == (
                "RESOURCE_EXHAUSTED",
                "etcdserver: mvcc: database space exceeded",
            )
        reading = pb.TxnRequest(success=[pb.RequestOp(request_range={"key": api.prefix + b"k"})])
        assert (await api.txn(reading)).succeeded
        if store.name != "etcd":  # Debian's etcd does not check nested transactions; newer versions do
            writing = pb.TxnRequest(success=[pb.RequestOp(request_put={"key": api.prefix + b"k"})])
            nested = pb.TxnRequest(success=[pb.RequestOp(request_txn=writing)])
            assert (await expect_rpc_error(api.txn(nested)))[0] == "RESOURCE_EXHAUSTED"
        assert (await api.delete(b"k")).deleted == 1
    finally:
        await alarm("DEACTIVATE")
    await api.put(b"k", b"x")
    await alarm("ACTIVATE", "CORRUPT")
    corrupt = ("DATA_LOSS", "etcdserver: corrupt cluster")
    try:
        for _ in range(3):
            assert await api.get(b"k"), "what is there can still be read"
            for write in (api.put(b"k", b"w"), api.delete(b"k"), grant(api, 60), api.compact(2)):
                assert await expect_rpc_error(write) == corrupt
    finally:
        await alarm("DEACTIVATE", "CORRUPT")
    await api.put(b"k", b"y")
    if store.name != "etcd":  # Debian's etcd raises this alarm; newer versions do not
        assert not (await alarm("ACTIVATE", "NONE")).alarms
    assert not (await api.call("Maintenance/Alarm", pb.AlarmRequest(), pb.AlarmResponse)).alarms


@scene("store.run")
async def test_unknown_alarm_is_rejected(api: Api, *, store: Backend) -> None:
    if store.name == "etcd":
        return  # Debian's etcd panics on these requests
    for asked in ({"action": 1, "alarm": 9}, {"action": 9, "alarm": 1}):
        call = api.call("Maintenance/Alarm", pb.AlarmRequest(**asked), pb.AlarmResponse)
        assert (await expect_rpc_error(call))[0] == "INVALID_ARGUMENT"
    status = await api.call("Maintenance/Status", pb.StatusRequest(), pb.StatusResponse)
    assert not status.errors
    assert status.dbSizeQuota == 2 << 30


@scene("store.run")
async def test_move_leader_rejects_a_non_member(api: Api) -> None:
    refusal = await expect_rpc_error(
        api.call("Maintenance/MoveLeader", pb.MoveLeaderRequest(targetID=5), pb.MoveLeaderResponse)
    )
    assert refusal == ("FAILED_PRECONDITION", "etcdserver: bad leader transferee")
