"""Lists, adds and removes the control planes of a multi-machine cluster.

A control plane is a machine with an etcd member, so etcd's member list is the source of truth. Each machine caches it
(`Layout.planes_file`) in order to find the others when its own member is down.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
from collections.abc import Sequence
from dataclasses import asdict, dataclass, replace
from typing import Final
from urllib.parse import urlsplit

from argosy.base.ip_families import host_port
from argosy.base.places import which
from argosy.deploy.lifecycle import launch
from argosy.deploy.lifecycle.store.cluster_service import Store, StoreError, peer_url
from argosy.deploy.lifecycle.store.store_members import MOST
from argosy.deploy.linux import netns
from argosy.deploy.linux.files import write_private
from argosy.deploy.network.network import topology_of
from argosy.deploy.spec.cluster import ClusterConfig, ConfigError, StoreConfig
from argosy.deploy.spec.layout import ETCD_CLIENT_PORT, ETCD_PEER_PORT, Layout, store_name
from argosy.deploy.spec.topology import StorePlace
from argosy.pb import etcd_pb2 as pb

ASK_S: Final = 5.0
"""How long to wait for etcd, which must exceed an election."""


@dataclass(frozen=True)
class Plane:
    """One control-plane machine."""

    address: str
    member: str
    """The name of its etcd member, or empty until that has started."""
    is_joining: bool = False

    @property
    def client_address(self) -> str:
        return host_port(self.address, ETCD_CLIENT_PORT)

    @property
    def peer_url(self) -> str:
        return f"https://{host_port(self.address, ETCD_PEER_PORT)}"


def of_members(members: Sequence[pb.Member]) -> list[Plane]:
    return [Plane(urlsplit(item.peerURLs[0]).hostname or "", item.name, item.isLearner) for item in members]


def as_note(planes: Sequence[Plane]) -> str:
    return json.dumps([asdict(item) for item in planes], indent=1)


def note(layout: Layout, planes: Sequence[Plane]) -> None:
    """Cache the list of control planes on disk. Raises OSError."""
    write_private(layout.planes_file, as_note(planes))


def noted(layout: Layout, config: ClusterConfig) -> list[Plane]:
    """Return the cached control planes, or just this one if there is no cache."""
    with contextlib.suppress(FileNotFoundError, ValueError, TypeError), open(layout.planes_file, "rb") as file:
        return [Plane(**item) for item in json.load(file)]
    return [Plane(config.address, store_name(config.members_of_store[0].number))]


def current(layout: Layout, config: ClusterConfig) -> list[Plane]:
    """Return the control planes from a quorum read of etcd. Raises StoreError."""

    async def ask() -> list[Plane]:
        async with _store(layout, config) as store:
            try:
                return of_members(await store.members(ASK_S))
            except StoreError:
                known = ", ".join(item.address for item in noted(layout, config))
                raise StoreError(f"no majority of the control planes ({known}) responds") from None

    return asyncio.run(ask())


def with_member(layout: Layout, config: ClusterConfig) -> ClusterConfig:
    """Return a joining machine's configuration with an unused etcd member name. Raises StoreError."""
    planes = current(layout, config)
    note(layout, planes)
    for item in planes:
        forget = f"`argosy store remove {item.member or item.address}{which(config.name)}` on a control plane"
        if item.address == config.address:
            raise StoreError(
                f"the cluster still has a control plane at {item.address}: run {forget} to remove it first"
            )
        if item.is_joining or not item.member:
            raise StoreError(
                f"{item.address} is joining, and only one can join at a time; if it was interrupted, run {forget}"
            )
        if not netns.accepts("", item.address, ETCD_CLIENT_PORT):
            raise StoreError(
                f"{item.client_address} does not respond, and all members must when one joins; if that machine is "
                f"gone for good, run {forget} to remove it"
            )
    if len(planes) >= MOST:
        raise StoreError(f"a cluster has at most {MOST} control planes")
    names = {item.member for item in planes}
    number = next(one for one in range(1, MOST + 1) if store_name(one) not in names)
    peers = tuple(f"{item.member}={host_port(item.address, ETCD_PEER_PORT)}" for item in planes)
    return replace(config.with_stores([StoreConfig(number, (number,), joins=True, serves=False)]), store_peers=peers)


def announce(layout: Layout, config: ClusterConfig) -> None:
    """Add this machine's etcd member to the cluster as a learner. Raises StoreError."""

    async def ask() -> None:
        async with _store(layout, config, own=False) as store:
            await store.expect(_own(layout, config))

    asyncio.run(ask())


def settle(layout: Layout, config: ClusterConfig) -> None:
    """Finish setting up this machine's etcd member. Raises StoreError.
    A joining member is promoted to voter. The cluster's first member moves its peer URL from loopback to the
    machine's address. Every control-plane start calls this, which resumes an interrupted change.
    """
    (member,), own = config.members_of_store, _own(layout, config)

    async def take_in() -> None:
        async with _store(layout, config, own=False) as store:
            await store.take_in(own)

    async def leave_loopback() -> None:
        async with Store(layout, [host_port(own.ip, own.client_port)]) as store:
            first, *others = await store.members(agreed=False)
            if not others and peer_url(own) not in first.peerURLs:
                moved = pb.MemberUpdateRequest(ID=first.ID, peerURLs=[peer_url(own)])
                await store.call("MemberUpdate", moved, pb.MemberUpdateResponse)

    if member.leaving:
        raise StoreError(
            f"this machine had begun to leave the cluster: run `argosy down{which(config.name)}` to finish"
        )
    if not member.serves:
        asyncio.run(take_in())
        launch.reload(config.with_stores([replace(member, serves=True)]), layout)
    elif not config.store_peers:
        asyncio.run(leave_loopback())


def leave(layout: Layout, config: ClusterConfig) -> bool:
    """Hand over to the other control planes and remove this machine's etcd member. Return False for the last one.

    Raises StoreError, with nothing changed, if the member cannot be removed.
    """
    try:
        planes = current(layout, config)
    except StoreError as error:
        if all(item.address == config.address for item in noted(layout, config)):
            return False
        raise StoreError(f"{error}; run `argosy start{which(config.name)}` on those that are stopped") from None
    if all(item.address == config.address or item.is_joining for item in planes):
        return False
    is_running = launch.is_running(layout)
    if is_running:
        launch.reload(config.with_stores([replace(config.members_of_store[0], leaving=True)]), layout)
    try:
        _remove(layout, config, planes, peer_url(_own(layout, config)))
    except BaseException:
        if is_running:
            launch.reload(config, layout)
        raise
    return True


def forget(layout: Layout, config: ClusterConfig, named: str) -> Plane:
    """Remove a dead control plane by its member name or address. Raises ConfigError or StoreError."""
    planes = current(layout, config)
    gone = next((item for item in planes if named and named in (item.member, item.address)), None)
    if gone is None:
        there = ", ".join(f"{item.member or 'one that joins'} at {item.address}" for item in planes)
        raise ConfigError(f"cluster {config.name!r} has no etcd member {named!r}; its members: {there}")
    if gone.address == config.address:
        raise ConfigError(
            f"{named} is this machine's member: run `argosy down{which(config.name)}` to leave the cluster"
        )
    if not gone.is_joining and netns.accepts("", gone.address, ETCD_CLIENT_PORT):
        raise ConfigError(
            f"{named} is running: run `argosy down{which(config.name)}` on {gone.address} to make that machine leave"
        )
    _remove(layout, config, planes, gone.peer_url)
    return gone


def _remove(layout: Layout, config: ClusterConfig, planes: Sequence[Plane], url: str) -> None:
    async def ask() -> None:
        staying = [item for item in planes if item.peer_url != url and not item.is_joining]
        async with Store(layout, _nearest_first(staying, config)) as store:
            await store.remove(url)

    asyncio.run(ask())


def _store(layout: Layout, config: ClusterConfig, *, own: bool = True) -> Store:
    known = [item for item in noted(layout, config) if own or item.address != config.address]
    return Store(layout, _nearest_first(known, config))


def _nearest_first(planes: Sequence[Plane], config: ClusterConfig) -> list[str]:
    return [item.client_address for item in sorted(planes, key=lambda item: item.address != config.address)]


def _own(layout: Layout, config: ClusterConfig) -> StorePlace:
    return topology_of(layout, config).stores[0]
