"""Tests etcd watches: ordering, history, filters, progress, compaction and several watches on one stream."""

from argosy._base.pb import etcd_pb2 as pb
from tests.conformance.etcd.backends import Api, Backend
from tests.support.scene import scene

Create = pb.WatchCreateRequest


def _shown(events: list[pb.Event]) -> list[tuple[int, bytes]]:
    return [(event.type, event.kv.value) for event in events]


@scene("store.run")
async def test_live_events_in_order(api: Api) -> None:
    async with api.watch() as stream:
        created = await stream.create(Create(key=api.prefix, range_end=api.end()))
        assert created.created and not created.canceled and created.header.revision > 0
        revisions = [await api.put(b"k", b"%d" % number) for number in range(20)]
        revisions.append((await api.delete(b"k")).header.revision)
        events = await stream.events(21)
        assert [event.kv.mod_revision for event in events] == revisions
        assert _shown(events[:2]) == [(pb.Event.PUT, b"0"), (pb.Event.PUT, b"1")]
        last = events[-1]
        assert (last.type, last.kv.key, last.kv.value) == (pb.Event.DELETE, api.prefix + b"k", b"")
        assert (last.kv.version, last.kv.create_revision) == (0, 0)
        assert not last.HasField("prev_kv")


@scene("store.run")
async def test_one_key_and_from_key(api: Api) -> None:
    async with api.watch() as stream:
        one = await stream.create(Create(key=api.prefix + b"b"))
        onward = await stream.create(Create(key=api.prefix + b"b", range_end=b"\0"))
        assert one.watch_id != onward.watch_id
        for key in (b"a", b"b", b"ba", b"c"):
            await api.put(key, key)
        seen: dict[int, list[bytes]] = {one.watch_id: [], onward.watch_id: []}
        while sum(map(len, seen.values())) < 4:
            response = await stream.next()
            seen[response.watch_id] += [event.kv.value for event in response.events]
        assert seen == {one.watch_id: [b"b"], onward.watch_id: [b"b", b"ba", b"c"]}


@scene("store.run")
async def test_from_a_revision_with_previous_values(api: Api) -> None:
    first = await api.put(b"k", b"1")
    await api.put(b"k", b"2")
    await api.put(b"other", b"x")
    await api.delete(b"k")
    async with api.watch() as stream:
        await stream.create(Create(key=api.prefix, range_end=api.end(), start_revision=first + 1, prev_kv=True))
        events = await stream.events(3)
        assert [event.prev_kv.value for event in events] == [b"1", b"", b"2"]
        await api.put(b"k", b"3")
        assert _shown(await stream.events(1)) == [(pb.Event.PUT, b"3")]


@scene("store.run")
async def test_a_future_revision_waits(api: Api) -> None:
    now = await api.put(b"k", b"0")
    async with api.watch() as stream:
        await stream.create(Create(key=api.prefix + b"k", start_revision=now + 3))
        for number in range(1, 5):
            await api.put(b"k", b"%d" % number)
        assert _shown(await stream.events(2)) == [(pb.Event.PUT, b"3"), (pb.Event.PUT, b"4")]


@scene("store.run")
async def test_filters(api: Api) -> None:
    async with api.watch() as stream:
        deletes = await stream.create(Create(key=api.prefix, range_end=api.end(), filters=["NOPUT"]))
        puts = await stream.create(Create(key=api.prefix, range_end=api.end(), filters=["NODELETE"]))
        await api.put(b"k", b"v")
        await api.delete(b"k")
        await api.put(b"k", b"w")
        seen: dict[int, list[int]] = {deletes.watch_id: [], puts.watch_id: []}
        while sum(map(len, seen.values())) < 3:
            response = await stream.next()
            seen[response.watch_id] += [event.type for event in response.events]
        assert seen == {deletes.watch_id: [pb.Event.DELETE], puts.watch_id: [pb.Event.PUT, pb.Event.PUT]}


@scene("store.run")
async def test_a_transaction_is_one_response(api: Api) -> None:
    async with api.watch() as stream:
        await stream.create(Create(key=api.prefix, range_end=api.end()))
        ops = [pb.RequestOp(request_put=pb.PutRequest(key=api.prefix + b"%d" % number)) for number in range(5)]
        answer = await api.txn(pb.TxnRequest(success=ops))
        response = await stream.next()
        assert [event.kv.mod_revision for event in response.events] == [answer.header.revision] * 5
        assert [event.kv.key[-1:] for event in response.events] == [b"0", b"1", b"2", b"3", b"4"]
        assert response.header.revision >= answer.header.revision


@scene("store.run")
async def test_cancel(api: Api) -> None:
    async with api.watch() as stream:
        created = await stream.create(Create(key=api.prefix + b"k"))
        other = await stream.create(Create(key=api.prefix + b"l"))
        stream.send(pb.WatchRequest(cancel_request=pb.WatchCancelRequest(watch_id=created.watch_id)))
        response = await stream.next()
        assert response.canceled and response.watch_id == created.watch_id
        await api.put(b"k")
        await api.put(b"l")
        response = await stream.next()
        assert response.watch_id == other.watch_id and response.events[0].kv.key == api.prefix + b"l"


@scene("store.run")
async def test_client_chosen_watch_ids(api: Api) -> None:
    async with api.watch() as stream:
        created = await stream.create(Create(key=api.prefix + b"k", watch_id=77))
        assert created.watch_id == 77 and created.created and not created.canceled
        again = await stream.create(Create(key=api.prefix + b"k", watch_id=77))
        assert again.watch_id == -1 and again.canceled and "duplicate watch ID" in again.cancel_reason
        await api.put(b"k")
        assert (await stream.next()).watch_id == 77


@scene("store.run")
async def test_a_negative_revision_is_compacted(api: Api, *, store: Backend) -> None:
    if store.name == "etcd":
        return  # Debian's etcd treats it as the current revision; newer versions do not
    async with api.watch() as stream:
        refusal = await stream.create(Create(key=api.prefix + b"k", start_revision=-1))
        assert (refusal.watch_id, refusal.created, refusal.canceled) == (-1, True, True)
        assert refusal.cancel_reason == "etcdserver: mvcc: required revision has been compacted"


@scene("store.run")
async def test_compacted(api: Api) -> None:
    first = await api.put(b"k", b"1")
    await api.put(b"k", b"2")
    third = await api.put(b"k", b"3")
    await api.compact(third)
    async with api.watch() as stream:
        created = await stream.create(Create(key=api.prefix + b"k", start_revision=first))
        assert created.created
        response = await stream.next()
        assert response.canceled and response.compact_revision == third and not response.events
        await stream.create(Create(key=api.prefix + b"k", start_revision=third))
        assert _shown(await stream.events(1)) == [(pb.Event.PUT, b"3")]
        await api.put(b"k", b"4")
        assert _shown(await stream.events(1)) == [(pb.Event.PUT, b"4")]


@scene("store.run")
async def test_progress_on_request(api: Api) -> None:
    async with api.watch() as stream:
        await stream.create(Create(key=api.prefix + b"k"))
        revision = await api.put(b"elsewhere")
        response = None
        while response is None or response.header.revision < revision:
            stream.send(pb.WatchRequest(progress_request=pb.WatchProgressRequest()))
            response = await stream.next()
            assert (response.watch_id, list(response.events)) == (-1, [])


@scene("store.run")
async def test_long_history_comes_complete(api: Api) -> None:
    first = 0
    for start in range(0, 6000, 100):
        ops = [
            pb.RequestOp(request_put=pb.PutRequest(key=api.prefix + b"%05d" % number, value=bytes(200)))
            for number in range(start, start + 100)
        ]
        revision = (await api.txn(pb.TxnRequest(success=ops))).header.revision
        first = first or revision
    async with api.watch() as stream:
        await stream.create(Create(key=api.prefix, range_end=api.end(), start_revision=first))
        events = await stream.events(6000)
        assert [event.kv.key[len(api.prefix) :] for event in events] == [b"%05d" % at for at in range(6000)]


@scene("store.run")
async def test_lagging_readers_lose_nothing(api: Api) -> None:
    """The stream's queue fills up while the client does not read. All events must still arrive in order."""
    async with api.watch() as stream:
        created = await stream.create(Create(key=api.prefix, range_end=api.end()))
        assert created.created
        for number in range(30):
            await api.put(b"%d" % number, bytes(400_000))
        events = await stream.events(30)
        assert [event.kv.key[len(api.prefix) :] for event in events] == [b"%d" % at for at in range(30)]
        await api.put(b"after", b"x")
        assert _shown(await stream.events(1)) == [(pb.Event.PUT, b"x")]
