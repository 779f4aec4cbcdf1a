"""Reads a running cluster's etcd for `argosy store keys`, `get`, `watch` and `members`.

It authenticates with the API server's certificate, which allows writes, but it never writes.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from dataclasses import replace
from typing import Final

from argosy.base.errors import UserError
from argosy.base.places import DEFAULT_NAME, which
from argosy.control_plane.apiserver.state.storage.etcd import prefix_end
from argosy.deploy.lifecycle import control_socket
from argosy.deploy.lifecycle.store.store_health import client_tls, members_of
from argosy.deploy.linux import netns
from argosy.deploy.network.network import topology_of
from argosy.deploy.spec import cluster
from argosy.deploy.spec.layout import Layout, store_name
from argosy.pb import etcd_pb2 as pb
from argosy.wire.http2.network import Http2Network
from argosy.wire.rpc import Channel, Code, RpcError

RANGE: Final = "/etcdserverpb.KV/Range"
WATCH: Final = "/etcdserverpb.Watch/Watch"
STATUS: Final = "/etcdserverpb.Maintenance/Status"
ANSWER_S: Final = 3.0
PAGE_KEYS: Final = 1000


class NotRead(UserError):
    """etcd does not respond, or does not have the requested data."""


class Forgotten(NotRead):
    """The revision that was asked for is compacted."""

    def __init__(self, oldest: int) -> None:
        super().__init__(f"etcd has compacted the history before revision {oldest}")
        self.oldest = oldest


class StoreReader:
    """Reads from the first member that serves a linearizable read. Any method may raise NotRead."""

    def __init__(self, members: Mapping[str, Channel], name: str = DEFAULT_NAME) -> None:
        """Take a channel for each member, and the cluster's `name` for error messages."""
        self._name = name
        self._members = dict(members)
        self._order = list(members)

    async def get(self, key: bytes, revision: int = 0) -> pb.KeyValue | None:
        """Return a key as of `revision`, or its latest value for 0."""
        found = await self._range(pb.RangeRequest(key=key, revision=revision))
        return found.kvs[0] if found.kvs else None

    async def keys(self, prefix: bytes) -> AsyncIterator[pb.KeyValue]:
        """Yield the keys with this prefix in order, as of one revision and without values."""
        key, end = _span(prefix)
        request = pb.RangeRequest(key=key, range_end=end, keys_only=True, limit=PAGE_KEYS)
        while True:
            page = await self._range(request)
            for item in page.kvs:
                yield item
            if not page.more:
                return
            request.key, request.revision = page.kvs[-1].key + b"\0", request.revision or page.header.revision

    async def revision(self) -> int:
        """Return the current revision."""
        return (await self._range(pb.RangeRequest(key=b"\0", count_only=True))).header.revision

    async def changes(self, prefix: bytes, first: int) -> AsyncIterator[pb.Event]:
        """Watch from revision `first`, including previous values. Raises Forgotten if it is compacted."""
        key, end = _span(prefix)
        wanted = pb.WatchCreateRequest(key=key, range_end=end, start_revision=first, prev_kv=True, fragment=True)

        async def requests() -> AsyncIterator[bytes]:
            yield pb.WatchRequest(create_request=wanted).SerializeToString()
            await asyncio.Event().wait()

        member = self._order[0]
        try:
            async for data in self._members[member].stream(WATCH, requests()):
                answer = pb.WatchResponse.FromString(data)
                if answer.compact_revision:
                    raise Forgotten(answer.compact_revision)
                if answer.canceled:
                    raise NotRead(f"{member} has ended the watch: {answer.cancel_reason}")
                for event in answer.events:
                    yield event
        except RpcError as error:
            raise NotRead(f"{member} has ended the watch: {error.message}") from None
        raise NotRead(f"{member} has ended the watch")

    async def statuses(self) -> dict[str, pb.StatusResponse | None]:
        """Return each member's status, or None for a member that does not respond."""

        async def one(channel: Channel) -> pb.StatusResponse | None:
            with contextlib.suppress(RpcError):
                return pb.StatusResponse.FromString(await channel.unary(STATUS, b"", timeout_s=ANSWER_S))
            return None

        return dict(zip(self._members, await asyncio.gather(*map(one, self._members.values())), strict=True))

    async def _range(self, request: pb.RangeRequest) -> pb.RangeResponse:
        problems = []
        for member in list(self._order):
            try:
                data = await self._members[member].unary(RANGE, request.SerializeToString(), timeout_s=ANSWER_S)
                return pb.RangeResponse.FromString(data)
            except RpcError as error:
                if error.code == Code.OUT_OF_RANGE:
                    raise NotRead(f"revision {request.revision}: {error.message.rpartition(': ')[2]}") from None
                problems.append(f"{member}: {error.message}")
                self._order.append(self._order.pop(0))
        how = f"run `argosy store members{which(self._name)}` to see its state"
        raise NotRead(f"etcd does not respond ({'; '.join(problems)}); {how}")


def _span(prefix: bytes) -> tuple[bytes, bytes]:
    return (prefix, prefix_end(prefix)) if prefix else (b"\0", b"\0")


def read(layout: Layout, work: Callable[[StoreReader], Awaitable[None]]) -> None:
    """Run `work` with a reader inside the cluster's network. Raises ConfigError, NotRunning or NotRead."""
    config = cluster.current(layout)
    if not config.has_control_plane:
        raise NotRead(f"the etcd of cluster {config.name!r} is on another machine; run the command there")
    control_socket.call(layout, "ping")
    tls, namespace = client_tls(layout, config), ""
    if config.api_only:
        addresses, tls = {store_name(1): f"unix:{layout.store_socket}"}, tls and replace(tls, server_name="localhost")
    else:
        topology = topology_of(layout, config)
        addresses, namespace = members_of(layout, config, topology), topology.control[0].namespace

    async def main() -> None:
        members = {name: Http2Network().dial(address, tls) for name, address in addresses.items()}
        try:
            await work(StoreReader(members, layout.name))
        finally:
            for channel in members.values():
                await channel.close()

    # Stay on this thread so that Ctrl-C interrupts it.
    with netns.within(namespace):
        asyncio.run(main())
