"""Tests etcd recovery from SIGKILL with loss of unsynced data, and from corrupt or full disks."""

import asyncio
import shutil
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from argosy._base.pb import etcd_pb2 as pb
from argosy._wire.grpc_network import GrpcNetwork
from argosy._wire.rpc import Channel, Code, RpcError, wait_ready
from tests.conformance.etcd.member_process import MemberProcess, ignore_fsync
from tests.support.ports import free_ports
from tests.support.scene import real_time, scene


class Members:
    """etcd member processes under one directory. Each member's `.shadow` directory holds what survives a power
    cut.
    """

    def __init__(self, folder: Path, count: int, *flags: str) -> None:
        self.folder = folder
        self.names = [f"m{at}" for at in range(count)]
        self.clients = dict(zip(self.names, free_ports(count), strict=True))
        self.peers = dict(zip(self.names, free_ports(count), strict=True))
        self.flags = flags
        self.running: dict[str, MemberProcess] = {}

    def start(self, name: str, *, record: bool = False, lies: bool = False, token: str = "crash") -> None:
        cluster = ",".join(f"{other}=127.0.0.1:{port}" for other, port in self.peers.items())
        arguments = ["--name", name, "--data-dir", str(self.folder / name), "--cluster-token", token]
        arguments += ["--listen-client", f"127.0.0.1:{self.clients[name]}"]
        arguments += ["--listen-peer", f"127.0.0.1:{self.peers[name]}", "--initial-cluster", cluster]
        arguments += ["--log-level", "warning", "--log-file", str(self.log(name)), *self.flags]
        if record:
            arguments += ["--record-disk", str(self.folder / f"{name}.shadow")]
        self.running[name] = MemberProcess(arguments, prepare=ignore_fsync if lies else None)

    def log(self, name: str) -> Path:
        return self.folder / f"{name}.log"

    def kill(self, *names: str) -> None:
        for name in names:
            self.running[name].kill()
        for name in names:
            self.running.pop(name).wait()

    def power_cut(self, name: str) -> None:
        """Simulate a power failure by replacing a killed member's data directory with only what was synced."""
        shutil.rmtree(self.folder / name)
        shadow = self.folder / f"{name}.shadow"
        shutil.rmtree(shadow / ".inodes")
        shadow.rename(self.folder / name)

    def channels(self, network: GrpcNetwork) -> list[Channel]:
        return [network.dial(f"127.0.0.1:{port}") for port in self.clients.values()]

    def stop(self) -> None:
        for process in self.running.values():
            process.terminate()
        for process in self.running.values():
            process.wait(30)


@pytest.fixture
def members(tmp_path: Path) -> Iterator[Callable[..., Members]]:
    made: list[Members] = []

    def make(count: int, *flags: str) -> Members:
        made.append(Members(tmp_path, count, *flags))
        return made[-1]

    yield make
    for one in made:
        one.stop()


async def put(channel: Channel, key: bytes, value: bytes, timeout_s: float = 10.0) -> None:
    request = pb.PutRequest(key=key, value=value)
    await channel.unary("/etcdserverpb.KV/Put", request.SerializeToString(), timeout_s=timeout_s)


async def read_all_keys(channel: Channel) -> dict[bytes, bytes]:
    request = pb.RangeRequest(key=b"\0", range_end=b"\0").SerializeToString()
    data = await wait_ready(channel, "/etcdserverpb.KV/Range", request, timeout_s=60)
    return {kv.key: kv.value for kv in pb.RangeResponse.FromString(data).kvs}


async def _write_until(
    channels: list[Channel], writers: int, stop: asyncio.Event, acknowledged: dict[bytes, bytes], name: bytes = b""
) -> None:
    """Write unique keys until `stop` is set, and add the successful writes to `acknowledged`."""

    async def writer(at: int) -> None:
        number = 0
        while not stop.is_set():
            key, value = b"%b/%d/%d" % (name, at, number), b"%05d" % number * 200
            try:
                await put(channels[(at + number) % len(channels)], key, value)
            except RpcError:
                await asyncio.sleep(0.05)
            else:
                acknowledged[key] = value
            number += 1

    await asyncio.gather(*[writer(at) for at in range(writers)])


async def _wait_for_more_writes(acknowledged: dict[bytes, bytes], count: int) -> None:
    wanted = len(acknowledged) + count
    async with asyncio.timeout(120):
        while len(acknowledged) < wanted:
            await asyncio.sleep(0.02)


async def _power_cycle(cluster: Members, rounds: int, lies: bool) -> tuple[dict[bytes, bytes], dict[bytes, bytes]]:
    """Repeatedly cut power to all members during writes. Return the acknowledged writes and the data that
    survived.
    """
    acknowledged: dict[bytes, bytes] = {}
    network = GrpcNetwork()
    for turn in range(rounds):
        for name in cluster.names:
            cluster.start(name, record=True, lies=lies)
        channels = cluster.channels(network)
        for channel in channels:
            await read_all_keys(channel)
        stop = asyncio.Event()
        writing = asyncio.ensure_future(_write_until(channels, 20, stop, acknowledged, b"%d" % turn))
        # This many fill a log segment and cause a snapshot.
        await _wait_for_more_writes(acknowledged, 400)
        cluster.kill(*cluster.names)
        stop.set()
        await writing
        for channel in channels:
            await channel.close()
        for name in cluster.names:
            cluster.power_cut(name)
    for name in cluster.names:
        cluster.start(name)
    channels = cluster.channels(network)
    try:
        found = await read_all_keys(channels[0])
    except RpcError:
        found = {}
    for channel in channels:
        await channel.close()
    return acknowledged, found


@pytest.mark.parametrize("count", [1, 3])
def test_nothing_acknowledged_is_lost_when_the_power_goes(members: Callable[..., Members], count: int) -> None:
    cluster = members(count, "--segment-bytes", "300000", "--snapshot-bytes", "200000", "--retain-bytes", "50000")
    acknowledged, found = asyncio.run(_power_cycle(cluster, 2, lies=False))
    assert len(acknowledged) > 200
    lost = [key for key, value in acknowledged.items() if found.get(key) != value]
    assert not lost


@scene(real_time, within_s=60)
async def test_power_loss_harness_detects_a_missing_fsync(*, members: Callable[..., Members]) -> None:
    cluster = members(1)
    network = GrpcNetwork()
    cluster.start("m0", record=True, lies=True)
    channel = cluster.channels(network)[0]
    await read_all_keys(channel)
    await put(channel, b"k", b"v")
    cluster.kill("m0")
    await channel.close()
    cluster.power_cut("m0")
    cluster.start("m0")
    channel = cluster.channels(network)[0]
    found: dict[bytes, bytes] = {}
    while cluster.running["m0"].poll() is None:
        try:
            request = pb.RangeRequest(key=b"k").SerializeToString()
            data = await channel.unary("/etcdserverpb.KV/Range", request, timeout_s=1)
            found = {kv.key: kv.value for kv in pb.RangeResponse.FromString(data).kvs}
            break
        except RpcError:
            await asyncio.sleep(0.05)
    assert b"k" not in found
    await channel.close()


@scene(real_time, within_s=90)
async def test_writes_go_on_when_the_leader_is_killed(*, members: Callable[..., Members]) -> None:
    cluster = members(3)

    async def leader(channel: Channel) -> tuple[int, int]:
        data = await channel.unary("/etcdserverpb.Maintenance/Status", b"", timeout_s=5)
        status = pb.StatusResponse.FromString(data)
        return status.header.member_id, status.leader

    network = GrpcNetwork()
    for name in cluster.names:
        cluster.start(name)
    channels = cluster.channels(network)
    for channel in channels:
        await read_all_keys(channel)
    states = [await leader(channel) for channel in channels]
    at = next(index for index, (own, leads) in enumerate(states) if own == leads)
    stop = asyncio.Event()
    others = [channel for index, channel in enumerate(channels) if index != at]
    acknowledged: dict[bytes, bytes] = {}
    writing = asyncio.ensure_future(_write_until(others, 10, stop, acknowledged))
    await _wait_for_more_writes(acknowledged, 200)
    cluster.kill(f"m{at}")
    start = time.monotonic()
    while True:
        try:
            await put(others[0], b"after", b"x", 20.0)
            break
        except RpcError as error:
            assert error.code == Code.UNAVAILABLE, "an unknown outcome is told as such"
    print(f"first write after the leader's death: {time.monotonic() - start:.2f} s")
    await _wait_for_more_writes(acknowledged, 200)
    stop.set()
    await writing
    cluster.start(f"m{at}")
    for channel in channels:
        found = await read_all_keys(channel)
        assert not [key for key, value in acknowledged.items() if found.get(key) != value]
        assert found[b"after"] == b"x"
    for channel in channels:
        await channel.close()


def _one_member_with_data(cluster: Members) -> Path:
    async def body() -> None:
        cluster.start("m0")
        channel = cluster.channels(GrpcNetwork())[0]
        await read_all_keys(channel)
        for number in range(20):
            await put(channel, b"k%d" % number, b"v" * 100)
        await channel.close()

    asyncio.run(asyncio.wait_for(body(), 60))
    cluster.kill("m0")
    return next((cluster.folder / "m0" / "wal").glob("*.wal"))


def test_a_corrupted_record_is_refused(members: Callable[..., Members]) -> None:
    cluster = members(1)
    segment = _one_member_with_data(cluster)
    data = bytearray(segment.read_bytes())
    at = data.index(b"k5")
    data[at + 10] ^= 1
    segment.write_bytes(data)
    cluster.start("m0")
    assert cluster.running["m0"].wait(30) == 3
    assert "on disk is corrupt" in cluster.log("m0").read_text()
    assert "is damaged" in cluster.log("m0").read_text()


def test_data_of_another_cluster_is_refused(members: Callable[..., Members]) -> None:
    cluster = members(1)
    _one_member_with_data(cluster)
    cluster.start("m0", token="other")
    assert cluster.running["m0"].wait(30) == 3
    told = cluster.log("m0").read_text()
    assert "created with a different --name, --initial-cluster or --cluster-token" in told
    assert "on disk is corrupt" not in told, "nothing is wrong with it"


def test_a_torn_tail_is_cut_off(members: Callable[..., Members]) -> None:
    cluster = members(1)
    segment = _one_member_with_data(cluster)
    data = bytearray(segment.read_bytes())
    end = len(data.rstrip(b"\0"))
    data[end - 3 : end] = b"\0\0\0"
    segment.write_bytes(data)
    cluster.start("m0")

    async def body() -> None:
        channel = cluster.channels(GrpcNetwork())[0]
        found = await read_all_keys(channel)
        assert len(found) >= 19 and set(found.values()) == {b"v" * 100}
        await put(channel, b"new", b"x")
        await channel.close()

    asyncio.run(asyncio.wait_for(body(), 60))
    assert "torn by a crash" in cluster.log("m0").read_text()


def test_two_processes_do_not_share_a_directory(members: Callable[..., Members]) -> None:
    cluster = members(1)

    async def body() -> None:
        cluster.start("m0")
        channel = cluster.channels(GrpcNetwork())[0]
        await read_all_keys(channel)
        await channel.close()

    asyncio.run(asyncio.wait_for(body(), 60))
    first = cluster.running.pop("m0")
    try:
        cluster.start("m0")
        assert cluster.running.pop("m0").wait(30) == 1
        assert "another process uses this data directory" in cluster.log("m0").read_text()
    finally:
        first.terminate()
        first.wait(30)


@scene(real_time, within_s=120)
async def test_member_that_lost_its_data_directory_exits_with_an_explanation(
    *, members: Callable[..., Members]
) -> None:
    """The only other running member missed the writes, but must still detect the lost data directory."""
    cluster = members(3)
    keys = {b"k%d" % number: b"v" for number in range(5)}
    network = GrpcNetwork()
    for name in cluster.names:
        cluster.start(name)
    channels = cluster.channels(network)
    for channel in channels:
        await read_all_keys(channel)
    cluster.kill("m2")
    await read_all_keys(channels[0])  # m2 may have been the leader
    for key, value in keys.items():
        await put(channels[0], key, value, 30.0)
    cluster.kill("m0", "m1")
    shutil.rmtree(cluster.folder / "m1")
    cluster.start("m1")
    cluster.start("m2")
    assert await asyncio.to_thread(cluster.running["m1"].wait, 60) == 5
    assert f"m2 knows m1 by a different data directory than {cluster.folder / 'm1'}" in cluster.log("m1").read_text()
    cluster.start("m0")
    assert await read_all_keys(channels[0]) == keys
    for channel in channels:
        await channel.close()
