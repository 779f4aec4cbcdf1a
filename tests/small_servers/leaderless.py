"""Servers with three replicas of which each takes writes. Each mistake names a system that is known for it."""

from __future__ import annotations

import asyncio
from collections import defaultdict

from tests.small_servers.base import Message, Server, Store

TIMEOUT_S = 1.0


async def call_peers(server: Server, request: Message) -> list[Message]:
    """Return the responses of the other members that respond."""
    machine = server.machine
    calls = [machine.call(peer, request, TIMEOUT_S) for peer in machine.members if peer != machine.name]
    return [each for each in await asyncio.gather(*calls, return_exceptions=True) if isinstance(each, dict)]


class Mirrored(Server):
    """Is correct. It needs a second copy of each change, and regularly fetches those that it has missed."""

    replicas = 3
    can_delete = True
    fetch_interval_s = 3.0

    async def start(self) -> None:
        self.entries: dict[str, set[int]] = defaultdict(set)
        """The values of each key. A tombstone is the negative value."""
        for key, value in self.machine.load("log"):
            self.entries[key].add(value)
        self.machine.spawn(self.fetch_often())

    async def fetch_often(self) -> None:
        await self.machine.sleep(3)  # After a power cut, the others are starting too.
        while True:
            for response in await call_peers(self, {"op": "dump"}):
                await self.on_merge(response["entries"])
            await self.machine.sleep(self.fetch_interval_s)

    async def on_dump(self) -> Message:
        return {"entries": [[key, value] for key, values in self.entries.items() for value in values]}

    async def on_merge(self, entries: list[list]) -> None:
        if new := [[key, value] for key, value in entries if value not in self.entries[key]]:
            self.machine.append("log", *new)
        for key, value in new:
            self.entries[key].add(value)

    async def on_write(self, key: str, value: int) -> None:
        await self.on_merge([[key, value]])
        if not await call_peers(self, {"op": "merge", "entries": [[key, value]]}):
            raise TimeoutError("there is no second copy")

    async def on_delete(self, key: str, value: int) -> None:
        await self.on_write(key, -value)

    async def on_read(self, key: str) -> Message:
        return {"values": [value for value in self.entries[key] if value > 0 and -value not in self.entries[key]]}


class SlowToRepair(Mirrored):
    """Is correct, but shows new writes at once, and those that it has missed up to half a minute later."""

    fetch_interval_s = 30.0


class Shrinkable(Mirrored):
    """Is correct, and has every write on the members that are left after a scale-down."""

    changes = ("scale",)


class RepairsOnlyAtStart(Mirrored):
    """Lacks the writes that it has missed until it is restarted (Cassandra without repairs, once hints expire)."""

    fetch_interval_s = 1e6


class ForgetsTombstones(Mirrored):
    """Copies no tombstones to a member that rejoins, so its old volume brings deleted values back (Cassandra)."""

    async def on_dump(self) -> Message:
        return {"entries": [each for each in (await super().on_dump())["entries"] if each[1] > 0]}


class StrandsData(Store):
    """Keeps each write on the member that took it, and moves none before a scale-down (StarRocks' operator)."""

    replicas = 3
    changes = ("scale",)

    async def on_read(self, key: str, is_local: bool = False) -> Message:
        parts = [] if is_local else await call_peers(self, {"op": "read", "key": key, "is_local": True})
        return {"values": [*self.values[key], *(value for part in parts for value in part["values"])]}
