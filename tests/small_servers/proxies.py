"""Servers that pass requests on to another pod. Each mistake names a system in which Jepsen found it."""

from __future__ import annotations

import asyncio
import contextlib
import zlib
from collections import deque

from tests.small_servers.base import BACKEND, Message, Refusal, Server, Store

TIMEOUT_S = 1.0
LEASE_S = 1.5


class BehindProxy(Server):
    """Is correct, but clients reach it only through two proxies."""

    replicas = 2
    backend = Store

    async def forward(self, request: Message) -> Message:
        return await self.machine.call(BACKEND, request, TIMEOUT_S)

    async def on_write(self, key: str, value: int) -> Message:
        return await self.forward({"op": "write", "key": key, "value": value})

    async def on_read(self, key: str) -> Message:
        return await self.forward({"op": "read", "key": key})


class Sharded(Store):
    """Is correct, but each key is on only one of its pods, to which the others forward."""

    replicas = 3

    def find_owner(self, key: str) -> str:
        return self.machine.members[zlib.crc32(key.encode()) % self.replicas]

    async def on_write(self, key: str, value: int) -> Message | None:
        if (owner := self.find_owner(key)) == self.machine.name:
            return await super().on_write(key, value)
        return await self.machine.call(owner, {"op": "write", "key": key, "value": value}, TIMEOUT_S)

    async def on_read(self, key: str) -> Message:
        if (owner := self.find_owner(key)) == self.machine.name:
            return await super().on_read(key)
        return await self.machine.call(owner, {"op": "read", "key": key}, TIMEOUT_S)


class ShardsRestartInTurn(Sharded):
    """Is correct. Each shard takes 25 s to restart, which it admits, so some shard is down for much longer."""

    changes = ("rolling-restart",)
    max_downtime_s = 60

    async def start(self) -> None:
        await super().start()
        await self.machine.sleep(25 if self.values else 0)


class UnreplicatedShards(ShardsRestartInTurn):
    """Promises a rollout without much downtime, but has no replica of the shard that restarts (Redis Cluster)."""

    max_downtime_s = 18


class RetriesWithoutIds(BehindProxy):
    """Sends a write again after a timeout, and nothing drops the duplicate (Redpanda 21.10)."""

    replicas = 1

    async def forward(self, request: Message) -> Message:
        with contextlib.suppress(TimeoutError):
            return await super().forward(request)
        return await super().forward(request)


class TimeoutLooksDefinite(BehindProxy):
    """Tells the client that a write has failed when it has only timed out (Redis-Raft, Redpanda)."""

    replicas = 1

    async def forward(self, request: Message) -> Message:
        try:
            return await super().forward(request)
        except TimeoutError:
            raise Refusal("there is no leader") from None


class MismatchedResponses(BehindProxy):
    """Keeps a connection after a timeout, so the late response goes to the next request (Redis-Raft)."""

    replicas = 1

    async def start(self) -> None:
        self.pipeline: deque[asyncio.Task] = deque()
        self.lock = asyncio.Lock()

    async def send(self, request: Message) -> Message:
        try:
            return await self.machine.call(BACKEND, request, 10)
        except OSError as error:
            return {"error": repr(error)}

    async def forward(self, request: Message) -> Message:
        async with self.lock:
            self.pipeline.append(self.machine.spawn(self.send(request)))
            if not (await asyncio.wait([self.pipeline[0]], timeout=TIMEOUT_S))[0]:
                raise TimeoutError
            if "error" in (response := self.pipeline.popleft().result()):
                self.pipeline.clear()  # The connection broke.
            return response


class _SharedLog(Server):
    """A log that is written at the offset which the writer names, and a lease to keep other writers out."""

    async def start(self) -> None:
        self.entries: list[list] = []
        for offset, *entry in self.machine.load("log"):
            self.entries[offset:] = [entry]
        # A lease from before the restart may still be valid.
        self.holder, self.expiry_s = "", self.machine.monotonic() + LEASE_S

    async def on_lease(self, name: str) -> Message:
        if name == self.holder or self.machine.monotonic() > self.expiry_s:
            self.holder, self.expiry_s = name, self.machine.monotonic() + LEASE_S
        return {"holder": self.holder, "length": len(self.entries)}

    async def on_put(self, offset: int, key: str, value: int) -> None:
        self.machine.append("log", [offset, key, value])
        self.entries[offset:] = [[key, value]]

    async def on_read(self, key: str) -> Message:
        return {"values": [value for each, value in self.entries if each == key]}


class UnfencedLease(BehindProxy):
    """Trusts its lease after a pause, and overwrites what the next holder wrote (the locks of etcd 3.4.3)."""

    backend = _SharedLog

    async def start(self) -> None:
        self.offset: int | None = None
        self.lock = asyncio.Lock()

    async def renew(self) -> None:
        lease = await self.forward({"op": "lease", "name": self.machine.name})
        self.offset = lease["length"] if lease["holder"] == self.machine.name else None

    async def on_write(self, key: str, value: int) -> None:
        async with self.lock:
            if self.offset is None:
                await self.renew()
            if self.offset is None:
                raise Refusal("another pod has the lease")
            offset, self.offset = self.offset, None
            await self.forward({"op": "put", "offset": offset, "key": key, "value": value})
            await self.renew()  # The next write relies on this, however late it comes.
