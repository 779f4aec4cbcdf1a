"""A store of real processes, each in a network namespace of its own, and the keeper who starts them again.

The namespaces, certificates and disks are this group's alone, so whatever is broken there is nobody else's.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import shutil
import signal
import ssl
import subprocess
import sys
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import TypeVar

from google.protobuf.message import Message

from argosy.daemon import fault_controls
from argosy.host import real_host
from argosy.pb import etcd_pb2 as pb
from argosy.wire.http2.network import Http2Network
from argosy.wire.pki import Authority
from argosy.wire.rpc import Channel, RpcError, Tls, wait_ready
from tests.history.lan import GATEWAY, Lan, address
from tests.root import ROOT

T = TypeVar("T")
M = TypeVar("M", bound=Message)

NAMES = ("m1", "m2", "m3", "m4", "m5")
"""Who may be a member; there are addresses for so many."""
FOUNDERS = NAMES[:3]
ELSEWHERE = "elsewhere"
"""A sixth place, for who runs twice."""
PLACES = (*NAMES, ELSEWHERE)
CLIENT_PORT, PEER_PORT = 2379, 2380
SMALL = ("--segment-bytes=200000", "--snapshot-bytes=50000", "--retain-bytes=20000", "--recent-bytes=20000")
"""So that half a minute has several snapshots, and who was away gets one."""
READ = pb.RangeRequest(key=b"any").SerializeToString()
JOINING_S = 30.0
LOST_DISK = 5
"""The exit code of a member that is known by another folder."""
BEGINNING = """
import struct, time
import argosy.etcd.consensus.admission
argosy.etcd.consensus.admission.RENEW_S = 1.0
true, path = time.time, {path!r}
def wrong():
    with open(path, "rb") as file:
        return true() + struct.unpack_from("<d", file.read(8))[0]
time.time = wrong
time.time_ns = lambda: int(wrong() * 1e9)
"""
"""What a member's Python begins with. All of it has the wall clock that the file of its faults says, not only the
store's own code, which asks for none; and half a minute has many marks of folders."""


@dataclass
class Member:
    """One process after the other."""

    name: str
    place: str = ""
    """Where it has its address and folder: that of its name."""
    port: int = PEER_PORT
    cluster: tuple[str, ...] = FOUNDERS
    """Whom it is told of when it starts."""
    process: subprocess.Popen[bytes] | None = None
    holds: int = 0
    """How many want it to stay dead."""
    codes: set[int] = field(default_factory=lambda: {-signal.SIGKILL})
    """With which it may end, to be started again."""
    ends: list[int] = field(default_factory=list)
    """With which it did."""
    log_begins: int = 0
    """Of the process that runs."""

    @property
    def address(self) -> str:
        return address(PLACES, self.place or self.name)


class Group:
    """See the module. `folder` gets all that it writes."""

    def __init__(self, folder: Path, plant: str = "") -> None:
        """`plant` is Python that every member begins with."""
        self.folder = folder
        self._plant = plant
        self.members: dict[str, Member] = {}
        """Who is to run."""
        self.lan = Lan(PLACES)
        self._authority = Authority.create("history", real_host())
        (folder / "ca.crt").write_bytes(self._authority.certificate)
        self._issue("client", GATEWAY)
        files = [str(folder / name) for name in ("ca.crt", "client.crt", "client.key")]
        self.tls = Tls.load(*files)
        self.http = ssl.create_default_context(cafile=files[0])
        self.http.load_cert_chain(*files[1:])
        self.channels: dict[str, Channel] = {}

    def play(self, body: Callable[[], Awaitable[T]]) -> T:
        """Make everything, run the founders and `body`, and remove everything."""

        async def main() -> T:
            network = Http2Network()
            for name in NAMES:
                self.channels[name] = network.dial(f"{Member(name).address}:{CLIENT_PORT}", self.tls)
            for name in FOUNDERS:
                self.begin(Member(name))
            keeping = asyncio.create_task(self._keep())
            work = asyncio.ensure_future(body())
            try:
                await asyncio.wait({keeping, work}, return_when=asyncio.FIRST_COMPLETED)
                if not work.done():
                    keeping.result()
                return await work
            finally:
                for task in (keeping, work):
                    task.cancel()
                await asyncio.gather(keeping, work, return_exceptions=True)
                for channel in self.channels.values():
                    await channel.close()

        with self.lan.made():
            try:
                return asyncio.run(main())
            finally:
                for member in self.members.values():
                    if member.process is not None:
                        member.process.kill()
                        member.process.wait()

    # Processes

    def _issue(self, name: str, address: str) -> None:
        path = str(self.folder / name)
        self._authority.issue(name, hosts=[name, address], server=True).write(path)

    def controls(self, name: str) -> str:
        return str(self.folder / f"{name}.faults")

    def log(self, name: str) -> Path:
        return self.folder / f"{name}.log"

    def data(self, name: str) -> Path:
        return self.folder / name

    def begin(self, member: Member) -> None:
        """From now on this one is kept running."""
        self._issue(member.name, member.address)
        self.members[member.name] = member
        self.start(member)

    def start(self, member: Member) -> None:
        """Once."""
        name, place, folder = member.name, member.place or member.name, self.folder
        fault_controls.ensure(self.controls(place))
        site = folder / f"{place}.site"
        site.mkdir(exist_ok=True)
        (site / "sitecustomize.py").write_text(BEGINNING.format(path=self.controls(place)) + self._plant)
        peers = ",".join(f"{one}={self.peer(one, member)}" for one in member.cluster)
        line = [
            *("nsenter", f"--net={self.lan.path(place)}", sys.executable, "-m", "etcd", "--name", name),
            *("--data-dir", str(self.data(place)), "--record-disk", str(self.shadow(place)), *SMALL),
            *("--listen-client", f"{member.address}:{CLIENT_PORT}"),
            *("--listen-peer", f"{member.address}:{member.port}"),
            *("--initial-cluster", peers, "--fault-controls", self.controls(place)),
            *("--ca", f"{folder}/ca.crt", "--certificate", f"{folder}/{name}.crt", "--key", f"{folder}/{name}.key"),
            *(() if member.cluster is FOUNDERS else ("--initial-cluster-state", "existing")),
        ]
        environment = {**os.environ, "PYTHONPATH": f"{site}:{ROOT}"}
        with self.log(place).open("ab") as log:
            member.log_begins = log.tell()
            member.process = subprocess.Popen(line, cwd=ROOT, env=environment, stdout=log, stderr=log)

    def copy(self, member: Member) -> Member | None:
        """Another of the same name `ELSEWHERE`, with the folder as it is now; None while it is dead."""
        if member.process is None or not self.has_served(member):
            return None
        self.empty(ELSEWHERE)
        member.process.send_signal(signal.SIGSTOP)
        try:
            shutil.copytree(self.data(member.name), self.data(ELSEWHERE))
        finally:
            member.process.send_signal(signal.SIGCONT)
        return Member(member.name, ELSEWHERE, cluster=member.cluster)

    def peer(self, name: str, member: Member) -> str:
        """Where others reach one of them."""
        found = member if name == member.name else self.members.get(name, Member(name))
        return f"{found.address}:{found.port}"

    def shadow(self, name: str) -> Path:
        """What would be left of its disk after a power cut."""
        return self.folder / f"{name}.synced"

    def empty(self, place: str) -> None:
        """Its disk is a new one."""
        for folder in (self.data(place), self.shadow(place)):
            shutil.rmtree(folder, ignore_errors=True)

    async def _keep(self) -> None:
        """Start again who died, as a supervisor does. Raises AssertionError for one that does not trust its data."""
        while True:
            for member in list(self.members.values()):
                code = member.process.poll() if member.process is not None else None
                if code is None:
                    continue
                member.process = None
                member.ends.append(code)
                if code == 0:
                    del self.members[member.name]
                    continue
                assert code in member.codes, f"{member.name} ended with {code}: see {self.log(member.name)}"
            for member in self.members.values():
                if member.process is None and not member.holds:
                    self.start(member)
            await asyncio.sleep(0.05)

    async def kill(self, *names: str, power: bool = False) -> bool:
        """kill -9, all at once; they stay dead. With `power`, their disks lose what was not synced: was there any?

        Who has just gone by itself is passed over."""
        dead = [self.members[name] for name in names if name in self.members]
        processes = [member.process for member in dead if member.process is not None]
        # Of one that is just starting, the copy of what is synced is not whole yet.
        recorded = [member.name for member in dead if self.has_served(member)]
        for member in dead:
            member.holds += 1
        for process in processes:
            process.kill()
        while any(member.process is not None for member in dead):
            await asyncio.sleep(0.01)
        lost = [self._lose_unsynced(name) for name in recorded] if power else []
        return any(lost)

    def _lose_unsynced(self, name: str) -> bool:
        data, synced = self.data(name), self.shadow(name)
        shutil.rmtree(synced / ".inodes")
        kept = {path.relative_to(synced): path.read_bytes() for path in synced.rglob("*") if path.is_file()}
        had = {
            path.relative_to(data): path.read_bytes()
            for path in data.rglob("*")
            if path.name != "LOCK" and path.is_file()
        }
        shutil.rmtree(data)
        shutil.move(synced, data)
        return kept != had

    def has_served(self, member: Member) -> bool:
        """Since its process was started."""
        return b"serving name=" in self.log(member.name).read_bytes()[member.log_begins :]

    def revive(self, *names: str) -> None:
        for name in names:
            if name in self.members:
                self.members[name].holds = max(0, self.members[name].holds - 1)

    # What members say

    async def ask(self, name: str, method: str, request: Message, answer: type[M], timeout_s: float = 2.0) -> M:
        """Raises RpcError."""
        data = await self.channels[name].unary(
            f"/etcdserverpb.{method}", request.SerializeToString(), timeout_s=timeout_s
        )
        return answer.FromString(data)

    async def joins(self, name: str) -> None:
        """Return once it serves, as one of a majority."""
        await wait_ready(self.channels[name], "/etcdserverpb.KV/Range", READ, timeout_s=JOINING_S)

    async def leader(self) -> str:
        """Who leads, as it says itself; waits until somebody does."""
        while True:
            for name in list(self.members):
                with contextlib.suppress(RpcError):
                    status = await self.ask(name, "Maintenance/Status", pb.StatusRequest(), pb.StatusResponse, 1.0)
                    if status.leader == status.header.member_id:
                        return name
            await asyncio.sleep(0.1)
