"""Tests for commands that older releases ignore: when they are allowed, and blocking downgrades afterwards."""

import asyncio

import msgspec
import pytest

from argosy.etcd.consensus import messages
from argosy.etcd.errors import EtcdError, UnknownCommandError
from argosy.etcd.state.machine import CommandKind
from argosy.etcd.storage import snapshot
from argosy.pb import etcd_pb2 as pb
from tests.scene import scene, virtual_time
from tests.unit.etcd.sim_cluster import NAMES, Cluster, start_cluster

USER = pb.AuthUserAddRequest(name="ann", hashedPassword="digest").SerializeToString()


class HeaderV1(msgspec.Struct, array_like=True):
    """The snapshot header as read by releases that know only format 1."""

    format: int
    cluster_id: int
    last: tuple[bytes, int, int]
    prev: tuple[bytes, int, int]
    revision: int
    compacted: int
    leases: list[tuple[int, int]]
    alarms: list[tuple[int, int]]
    client_urls: list[tuple[int, tuple[str, ...]]]


async def read_snapshot_header(cluster: Cluster, name: str) -> HeaderV1:
    """Wait for a member's snapshot and return its header."""
    path = f"/{name}/snapshot/snapshot"
    while not cluster.disks[name].exists(path):
        await asyncio.sleep(0.1)
    frame = next(snapshot._frames(path, cluster.disks[name].open(path)))
    return msgspec.msgpack.decode(frame, type=HeaderV1)


@scene(virtual_time)
async def test_users_replicate_to_every_member_and_raise_the_storage_format() -> None:
    cluster, _ = await start_cluster()
    for member in cluster.members.values():
        member.raft.request_snapshot()
    assert [(await read_snapshot_header(cluster, name)).format for name in NAMES] == [1, 1, 1], (
        "nothing that they do not know"
    )
    first = cluster.members["m1"]
    await first.require_extension_support()
    await first.propose(CommandKind.USER_ADD, USER)
    await cluster.wait_for_convergence()
    while not all(member._snapshots.has_extended_format for member in cluster.members.values()):
        await asyncio.sleep(0.1)
    assert [(await read_snapshot_header(cluster, name)).format for name in NAMES] == [2, 2, 2]
    await cluster.kill(*NAMES)
    for name in NAMES:
        cluster.boot(name)
    await cluster.wait_for_convergence()
    for member in cluster.members.values():
        assert member.state_machine.users.user_names() == ["ann"]
        assert member.state_machine.users.password_digest("ann") == "digest"
        assert member.state_machine.uses_extended_commands
    await cluster.close()


@pytest.mark.parametrize("is_older", [False, True])
@scene(virtual_time)
async def test_first_extended_command_requires_every_member_to_be_running(*, is_older: bool) -> None:
    cluster, _ = await start_cluster()
    first, last = cluster.members["m1"], cluster.members["m3"]
    if is_older:

        async def answer(peer: str, ask: messages.PeerRequest) -> None:
            refusal = messages.PeerResponse(ask.number, False, 0, f"unknown question {ask.what!r}")
            last._peers.send(peer, messages.encode(refusal))

        last._peer_requests.handle_request = answer  # type: ignore[method-assign]
    else:
        await cluster.kill("m3")
    with pytest.raises(EtcdError, match="member m3 must be running"):
        await first.require_extension_support()
    if not is_older:
        cluster.boot("m3")
        await cluster.wait_for_convergence()
        await first.require_extension_support()
        await first.propose(CommandKind.USER_ADD, USER)
        await cluster.kill("m3")
        await first.require_extension_support()
    await cluster.close()


@scene(virtual_time)
async def test_unknown_command_from_a_newer_release_stops_the_member() -> None:
    cluster, _ = await start_cluster()
    with pytest.raises(EtcdError):
        await cluster.members["m1"].propose(99, b"")  # type: ignore[arg-type]
    for task in cluster.tasks.values():
        with pytest.raises(UnknownCommandError, match="kind 99"):
            await task
    cluster.tasks.clear()


@scene(virtual_time)
async def test_first_extended_command_waits_for_a_member_that_is_still_connecting() -> None:
    """A new cluster serves requests as soon as a majority is connected."""
    cluster, _ = await start_cluster()
    await cluster.kill("m3")
    while "m3" in cluster.members["m1"]._admission._linked:
        await asyncio.sleep(0.1)
    asyncio.get_running_loop().call_later(1, cluster.boot, "m3")
    await cluster.members["m1"].require_extension_support()
    assert "m3" in cluster.tasks
    await cluster.close()
