"""Injects faults into a `Group`. Each fault returns whether it had a visible effect, and is healed before it
returns.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import signal
import time
from collections.abc import Awaitable, Callable, Iterator, Mapping
from random import Random

from argosy.daemon import fault_controls
from argosy.daemon.fault_controls import Controls
from argosy.etcd.storage import slots
from argosy.etcd.storage.marks import Notes
from argosy.host import RealDisk
from argosy.pb import etcd_pb2 as pb
from argosy.wire.http import HttpError, Request, StreamHttp
from argosy.wire.rpc import RpcError
from tests import processes
from tests.history.group import CLIENT_PORT, LOST_DISK, Group, Member

LONGEST_S = 2.0
"""How long a fault lasts at most, once its effect has been observed."""
PATIENCE_S = 20.0
POWER_CUTS = 3
"""Several attempts are allowed because a busy machine may have no unsynced data to lose."""
SLOW_S = 0.05
DAY_S = 86400.0
DISK_FULL = {1, 4}
"""Exit codes of members whose disk refuses."""


class Faults:
    """Injects faults into any member except those in `leaving`."""

    def __init__(self, group: Group, random: Random, leaving: set[str]) -> None:
        self._group = group
        self._random = random
        self._leaving = leaving
        self.kinds: Mapping[str, Callable[[], Awaitable[bool]]] = {
            "killed": self._killed,
            "power cut for all": self._power_cut,
            "paused": self._paused,
            "cut off": lambda: self._cut(hears=False, is_heard=False),
            "hears and is not heard": lambda: self._cut(hears=True, is_heard=False),
            "is heard and does not hear": lambda: self._cut(hears=False, is_heard=True),
            "disk full": self._disk_full,
            "disk slow": self._disk_slow,
            "clock wrong": self._clock_wrong,
            "an older copy runs elsewhere": self._runs_twice,
        }

    def _there(self) -> list[Member]:
        return [member for name, member in self._group.members.items() if name not in self._leaving]

    async def _victim(self) -> str:
        """Pick the member to disrupt, usually the leader."""
        there = [member.name for member in self._there()]
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(PATIENCE_S):
                leader = await self._group.leader()
                if leader in there and self._random.random() < 0.6:
                    return leader
        return self._random.choice(there)

    async def _last(self) -> None:
        await asyncio.sleep(self._random.uniform(0.2, LONGEST_S))

    async def _killed(self) -> bool:
        member = self._group.members[await self._victim()]
        await self._group.kill(member.name)
        await asyncio.sleep(self._random.uniform(0, LONGEST_S))
        self._group.revive(member.name)
        return member.ends[-1] == -signal.SIGKILL

    async def _power_cut(self) -> bool:
        """Cut power to all members during slow syncs, so that there is unsynced data to lose."""
        group = self._group

        async def all_serve() -> bool:
            return all(map(group.has_served, self._there()))

        for _ in range(POWER_CUTS):
            await self._within(all_serve)
            members = self._there()
            names = [member.name for member in members]
            with contextlib.ExitStack() as stack:
                for name in names:
                    stack.enter_context(self._controlled(name, Controls(sync_s=2 * SLOW_S)))
                await asyncio.sleep(0.5)
                has_lost = await group.kill(*names, power=True)
            group.revive(*names)
            if has_lost:
                return all(member.ends[-1] == -signal.SIGKILL for member in members)
        return False

    async def _paused(self) -> bool:
        name = await self._victim()
        process = self._group.members[name].process
        if process is None:
            return False
        process.send_signal(signal.SIGSTOP)
        try:
            await self._last()
            is_silent = not await self._answers(name)
            return is_silent and processes.state(process.pid) == "T"
        finally:
            process.send_signal(signal.SIGCONT)

    async def _answers(self, name: str) -> bool:
        try:
            await self._group.ask(name, "Maintenance/Status", pb.StatusRequest(), pb.StatusResponse, 0.5)
        except RpcError:
            return False
        return True

    async def _cut(self, *, hears: bool, is_heard: bool) -> bool:
        """Partition one member from all others, in one direction or both."""
        group, name = self._group, await self._victim()
        others = tuple(other for other in group.members if other != name)
        deaf = {} if hears else {name: others}
        deaf |= {} if is_heard else dict.fromkeys(others, (name,))
        for one, sources in deaf.items():
            group.lan.deafen(one, sources)
        try:
            await self._last()
            return any(group.lan.unheard(one) for one in deaf)
        finally:
            for one in deaf:
                group.lan.deafen(one, ())

    async def _disk_full(self) -> bool:
        """Fill a member's disk. The member must raise an alarm that blocks writes, or exit."""
        member = self._group.members[await self._victim()]
        member.codes |= DISK_FULL
        ended = len(member.ends)
        with self._controlled(member.name, Controls(disk_full=True)):
            is_seen = await self._within(lambda: self._is_alarmed(ended=member.ends[ended:]))
            await self._last()
        return is_seen and await self._within(self._is_calm)

    async def _is_alarmed(self, ended: list[int] | tuple[()] = ()) -> bool:
        request = pb.AlarmRequest(action=pb.AlarmRequest.GET)
        name = self._random.choice(list(self._group.members))
        answer = await self._group.ask(name, "Maintenance/Alarm", request, pb.AlarmResponse)
        return bool(answer.alarms) or bool(DISK_FULL.intersection(ended))

    async def _is_calm(self) -> bool:
        return not await self._is_alarmed()

    async def _within(self, check: Callable[[], Awaitable[bool]]) -> bool:
        """Poll `check`, retrying on errors, and return whether it became true in time."""
        deadline_s = time.monotonic() + PATIENCE_S
        while time.monotonic() < deadline_s:
            with contextlib.suppress(RpcError, HttpError):
                if await check():
                    return True
            await asyncio.sleep(0.1)
        return False

    async def _disk_slow(self) -> bool:
        """Slow a member's fsyncs, and confirm the effect in its metrics."""
        name = await self._victim()

        async def slow_syncs() -> int:
            answer = await StreamHttp().send(
                Request("GET", f"https://{Member(name).address}:{CLIENT_PORT}/metrics"),
                timeout_s=2.0,
                tls=self._group.http,
            )
            rows = dict(line.rsplit(" ", 1) for line in answer.body.decode().splitlines() if line[:1] != "#")
            figure = "etcd_disk_wal_fsync_duration_seconds"
            quick = rows.get(f'{figure}_bucket{{le="0.032"}}', "0")  # none before the first sync
            return int(float(rows.get(f"{figure}_count", "0")) - float(quick))

        before = 0
        with contextlib.suppress(HttpError):
            before = await slow_syncs()

        async def is_slower() -> bool:
            return await slow_syncs() > before + 3

        with self._controlled(name, Controls(sync_s=SLOW_S)):
            is_seen = await self._within(is_slower)
            await self._last()
        return is_seen

    async def _clock_wrong(self) -> bool:
        """Skew a member's clock by a day, make it the leader, and confirm the wrong date in its log."""
        group, leader = self._group, await self._group.leader()
        others = [name for name in group.members if name not in (leader, *self._leaving)]
        if not others:
            return False
        name, skew_s = self._random.choice(others), self._random.choice((-DAY_S, DAY_S))
        day = time.strftime("%Y-%m-%d", time.localtime(time.time() + skew_s))
        begun = os.path.getsize(group.log(name))

        async def is_stamped() -> bool:
            status = await group.ask(name, "Maintenance/Status", pb.StatusRequest(), pb.StatusResponse)
            if status.leader != status.header.member_id:
                request = pb.MoveLeaderRequest(targetID=status.header.member_id)
                await group.ask(await group.leader(), "Maintenance/MoveLeader", request, pb.MoveLeaderResponse)
            return any(line.startswith(day) for line in group.log(name).read_text()[begun:].splitlines())

        with self._controlled(name, Controls(skew_s=skew_s)):
            is_seen = await self._within(is_stamped)
            await self._last()
        return is_seen

    async def _runs_twice(self) -> bool:
        """Start an outdated copy of a member, which must exit because its peers have seen newer state."""
        member = self._group.members[await self._victim()]
        copy = self._group.copy(member)
        if copy is None:
            return False
        first = self._last_mark(member.name)

        async def is_older() -> bool:
            return self._last_mark(member.name) > first + 1

        if not await self._within(is_older):
            return False
        self._group.start(copy)
        assert copy.process is not None
        try:
            async with asyncio.timeout(PATIENCE_S):
                while copy.process.poll() is None:
                    await asyncio.sleep(0.1)
            return copy.process.returncode == LOST_DISK
        except TimeoutError:
            return False
        finally:
            copy.process.kill()
            copy.process.wait()

    def _last_mark(self, name: str) -> int:
        path = f"{self._group.data(name)}/marks"
        with contextlib.suppress(FileNotFoundError), contextlib.closing(RealDisk().open(path)) as file:
            if (notes := slots.read(file, path, Notes)) is not None and notes.own:
                return notes.own[-1].number
        return 0

    @contextlib.contextmanager
    def _controlled(self, name: str, controls: Controls) -> Iterator[None]:
        fault_controls.write(self._group.controls(name), controls)
        try:
            yield
        finally:
            fault_controls.write(self._group.controls(name), Controls())
