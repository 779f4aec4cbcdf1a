"""Reads everything back once the clients have stopped, from servers that are provably up to date.

A replica that lags would make writes look lost, and a former primary that has not yet stepped down would hide a loss.
So a marker is first written through every server that accepts one, and only reads that have all markers count.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Final

from argosy.deploy.chaos.verdict.clients import Clients
from argosy.deploy.chaos.verdict.history import ClientOperation, Value
from argosy.deploy.chaos.verdict.result import FinalRead
from argosy.deploy.chaos.verdict.workloads.base import Server

POLL_S: Final = 0.5
CATCH_UP_S: Final = 10.0
"""How long a server may take to show a marker, and a missing write to arrive late."""

_Values = dict[str, list[Value]]


@dataclass
class FinalReader:
    """Makes the final read of a test. `timeout_s` limits the attempts, and also each read."""

    clients: Clients
    now_s: Callable[[], float]
    timeout_s: float
    catch_up_s: float = CATCH_UP_S
    problem: str = ""
    """Why the last attempt failed."""
    is_split: bool = False
    """Whether that was because writes were acknowledged that no one server showed."""

    async def read(self, gives_up: Callable[[], bool] = bool) -> FinalRead | None:
        """Return what the up-to-date servers have, or None if there is none in time or before `gives_up` holds."""
        deadline_s = self.now_s() + self.timeout_s
        while True:
            found = await self._attempt()
            if found is not None or self.now_s() >= deadline_s or gives_up():
                return found
            await asyncio.sleep(POLL_S)

    async def read_meanwhile(self) -> FinalRead | None:
        """Try once, while the clients run, to read from up-to-date servers. Return None if that is slow or fails."""
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(self.timeout_s):
                found = await self._attempt(waits_for_late_writes=False)
                return found and FinalRead(found.values, is_current=False)
        return None

    async def read_what_is_left(self) -> FinalRead | None:
        """Return what the servers that respond have, up to date or not, or None if none responds."""
        found = await self._read_all(self.clients.servers.servers(), self.clients.keys)
        return FinalRead(_by_pod(found), is_current=False) if found else None

    async def _attempt(self, *, waits_for_late_writes: bool = True) -> FinalRead | None:
        servers = self.clients.servers.servers()
        written = await asyncio.gather(*map(self.clients.write_once, servers))
        markers = [operation for operation in written if operation.done]
        self.is_split = False
        if not markers:
            self.problem = f"no write was acknowledged ({self.clients.last_error})"
            return None
        writers = {server for server, operation in zip(servers, written, strict=True) if operation.done}
        responding, current = await self._wait_for_markers(servers, markers)
        if not responding:
            self.problem = f"no read succeeded ({self.clients.last_error})"
            return None
        if not current or (writers & responding) - current:
            pods = ", ".join(sorted(server.pod for server in responding - current))
            self.is_split, self.problem = True, f"a write was acknowledged, but reads from {pods} do not return it"
            return None
        read = await self._read_all(sorted(current, key=lambda server: server.pod), self.clients.keys)
        if not (found := {server: values for server, values in read.items() if _has_all(values, markers)}):
            self.problem = f"no read succeeded ({self.clients.last_error})"
            return None
        if waits_for_late_writes:
            await self._wait_for_late_writes(found)
        return FinalRead(_by_pod(found), left_out=[server.pod for server in servers if server not in found])

    async def _wait_for_markers(
        self, servers: Sequence[Server], markers: Sequence[ClientOperation]
    ) -> tuple[set[Server], set[Server]]:
        """Wait a while for the markers to reach every server. Return those that respond, and those that have them."""
        deadline_s = self.now_s() + self.catch_up_s
        while True:
            is_last = self.now_s() >= deadline_s
            found = await self._read_all(servers, list({marker.key for marker in markers}))
            current = {server for server, values in found.items() if _has_all(values, markers)}
            if len(current) == len(found) or is_last:
                return set(found), current
            await asyncio.sleep(POLL_S)

    async def _wait_for_late_writes(self, found: dict[Server, _Values]) -> None:
        """Read the keys that lack writes again until no more arrive, because not every store replicates in order."""
        acknowledged = [one for one in self.clients.operations if one.done and one.kind == "write"]
        fewest, deadline_s = None, 0.0
        while True:
            missing = [key for values in found.values() for key in _list_keys_of_missing(values, acknowledged)]
            if fewest is None or len(missing) < fewest:
                fewest, deadline_s = len(missing), self.now_s() + self.catch_up_s
            if not missing or self.now_s() >= deadline_s:
                return
            await asyncio.sleep(self.catch_up_s / 2)
            for server, values in (await self._read_all(list(found), list(set(missing)))).items():
                found[server] |= values

    async def _read_all(self, servers: Sequence[Server], keys: Sequence[str]) -> dict[Server, _Values]:
        found = await asyncio.gather(*(self.clients.read_keys(server, keys, self.timeout_s) for server in servers))
        return {server: values for server, values in zip(servers, found, strict=True) if values is not None}


def _has_all(values: _Values, markers: Sequence[ClientOperation]) -> bool:
    return all(marker.value in values.get(marker.key, ()) for marker in markers)


def _list_keys_of_missing(values: _Values, writes: Sequence[ClientOperation]) -> list[str]:
    present = {value for each in values.values() for value in each}
    return [write.key for write in writes if write.value not in present]


def _by_pod(found: dict[Server, _Values]) -> dict[str, list[Value]]:
    return {server.pod: [value for each in values.values() for value in each] for server, values in found.items()}
