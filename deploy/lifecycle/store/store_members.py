"""Adds and removes etcd members in a running cluster, for `argosy store` and `argosy up --stores`.

The configuration is written first, so an interrupted change resumes when it is requested again. A new member joins as
a learner, is promoted once it has caught up, and only then serves API servers. Running API servers learn the
membership from etcd, and later ones from their flags. The supervisor runs the processes, and this module calls etcd's
API.

`StoreConfig` records the progress: `joins` without `serves` is a member being added, and `leaving` is one being
removed. API servers that start meanwhile are given neither.
"""

from __future__ import annotations

import asyncio
import contextlib
import shutil
from collections.abc import Awaitable, Callable
from dataclasses import replace
from typing import Final

from argosy.base.ip_families import host_port
from argosy.base.places import which
from argosy.client import Client
from argosy.deploy.lifecycle import control_socket, launch
from argosy.deploy.lifecycle.crash_safety import unfinished
from argosy.deploy.lifecycle.store.cluster_service import RETRY_S, Store, StoreError, peer_url
from argosy.deploy.linux import netns, time_limits
from argosy.deploy.network.network import topology_of
from argosy.deploy.nodes import disks
from argosy.deploy.spec.cluster import ClusterConfig, ConfigError, StoreConfig
from argosy.deploy.spec.layout import Layout, store_name
from argosy.deploy.spec.topology import StorePlace, Topology
from argosy.objects.errors import ApiError
from argosy.wire.http2.network import Http2Network
from argosy.wire.rpc import Tls

MOST: Final = 7
"""The maximum number of members, as etcd advises, because every write waits for a majority."""
FOLLOWED_S: Final = 10.0


def check(config: ClusterConfig) -> None:
    """Raise ConfigError if this cluster's etcd members cannot be changed from here."""
    if config.etcd_servers:
        raise ConfigError(f"cluster {config.name!r} uses an external etcd: change its members with `etcdctl member`")
    if config.api_only:
        raise ConfigError(f"cluster {config.name!r} is API-only: its etcd runs in the same process")
    if not config.has_control_plane:
        raise ConfigError(f"the control plane of cluster {config.name!r} is on another machine")
    if config.endpoint is not None:
        raise ConfigError(
            f"cluster {config.name!r} has one etcd member on each control plane: add one with `argosy server "
            f"--join`, remove one with `argosy down{which(config.name)}` on its machine, or with `argosy store "
            f"remove MEMBER{which(config.name)}` if its machine is gone"
        )


def next_number(config: ClusterConfig) -> int:
    """Return the number of the etcd member to add next, or of one that is still joining. Raises ConfigError."""
    members = config.members_of_store
    coming = [item.number for item in members if _is_coming(item)]
    free = sorted(set(range(1, MOST + 1)) - {item.number for item in members})
    if not coming and not free:
        raise ConfigError(f"etcd can have at most {MOST} members")
    return (coming or free)[0]


def finish(layout: Layout, command: str, name: str) -> None:
    """Run `store add`, `store remove` or `store replace` for a member, resuming it if it was interrupted.
    Raises ConfigError, StoreError or ControlError.
    """
    control_socket.call(layout, "reload", timeout_s=time_limits.step_s(control_socket.CALL_TIMEOUT_S))
    members = launch.current(layout).members_of_store
    member = next((item for item in members if store_name(item.number) == name), None)
    if member is None and command == "store remove":
        _delete_data(layout, name)
    elif member is None or (_is_coming(member) and command != "store remove"):
        add(layout, int(name.rpartition("-")[2]))
    elif command == "store add":
        _be_followed(layout)
    elif command == "store remove":
        remove(layout, name)
    else:
        replace_member(layout, name)


def check_removable(config: ClusterConfig, name: str) -> StoreConfig:
    """Return the member of that name. Raises ConfigError if there is none or it cannot be removed."""
    check(config)
    members = config.members_of_store
    old = next((item for item in members if store_name(item.number) == name), None)
    if old is None:
        names = ", ".join(store_name(item.number) for item in members)
        raise ConfigError(f"cluster {config.name!r} has no etcd member {name!r}; its members: {names}")
    if not any(item.serves for item in members if item != old):
        raise ConfigError(f"{name} is the last etcd member and holds the cluster's data")
    return old


def add(layout: Layout, number: int = 0) -> str:
    """Add an etcd member, or finish adding one, and return its name. Raises ConfigError, StoreError, ControlError."""
    former = config = launch.current(layout)
    check(config)
    members = config.members_of_store
    begun = next((item for item in members if _is_coming(item)), None)
    if begun is None:
        taken = [item.number for item in members]
        number = number or next_number(config)
        _delete_data(layout, store_name(number))
        begun = StoreConfig(number, tuple(sorted((*taken, number))), joins=True, serves=False)
        config = config.with_stores((*members, begun))
    launch.prepare(config, layout)
    topology = topology_of(layout, config)
    new = _at(topology, begun.number)
    try:
        _ask(layout, topology, lambda store: store.expect(new))
    except StoreError:
        launch.prepare(former, layout)
        raise
    control_socket.call(layout, "reload")
    _ask(layout, topology, lambda store: store.take_in(new))
    others = [item for item in config.members_of_store if item != begun]
    launch.reload(config.with_stores((*others, replace(begun, serves=True))), layout)
    _be_followed(layout)
    return new.name


def remove(layout: Layout, name: str) -> None:
    """Remove a member, its process and its data. Raises ConfigError, StoreError, ControlError."""
    config = launch.current(layout)
    old = check_removable(config, name)
    others = [item for item in config.members_of_store if item != old]
    if old.serves:
        config = config.with_stores((*others, replace(old, serves=False, leaving=True)))
        launch.reload(config, layout)
    topology = topology_of(layout, config)
    gone = _at(topology, old.number)
    _ask(layout, topology, lambda store: store.remove(peer_url(gone)))
    _be_followed(layout)
    launch.reload(config.with_stores(others), layout)
    _delete_data(layout, name)


def _delete_data(layout: Layout, name: str) -> None:
    folder = disks.of_store(layout, name)
    disks.release(folder)
    shutil.rmtree(folder, ignore_errors=True)


def replace_member(layout: Layout, name: str) -> None:
    """Replace a member, such as one that lost its disk, with an empty one. Raises what `add` and `remove` do."""
    config = launch.current(layout)
    if all(store_name(item.number) != name for item in config.members_of_store if _is_coming(item)):
        remove(layout, name)
    add(layout, int(name.rpartition("-")[2]))


def resize(layout: Layout, count: int, say: Callable[[str], contextlib.AbstractContextManager[object]]) -> None:
    """Add or remove members one at a time, newest removed first, until there are `count`."""
    while True:
        config = launch.current(layout)
        members = config.members_of_store
        if len(members) == count and all(item.serves for item in members):
            return
        check(config)
        leaving = [item for item in members if item.leaving]
        if leaving or len(members) > count:
            name = store_name((leaving or members)[-1].number)
            with say(f"etcd member {name} is removed"), unfinished.Change(layout) as change:
                change.begin("store remove", name)
                remove(layout, name)
        else:
            with say(f"etcd member {len(members) + 1} of {count} is added"), unfinished.Change(layout) as change:
                change.begin("store add", store_name(next_number(config)))
                add(layout)


def tolerance(members: int) -> str:
    """Describe an etcd cluster of this size, and how many of its members may fail."""
    even = "; one member fewer would tolerate as many failures" if members % 2 == 0 else ""
    return f"{members} member{'s' * (members != 1)}, of which {(members - 1) // 2 or 'none'} may fail{even}"


def _is_coming(item: StoreConfig) -> bool:
    """Return whether the member's addition has begun but not finished."""
    return item.joins and not item.serves and not item.leaving


def _at(topology: Topology, number: int) -> StorePlace:
    return next(item for item in topology.stores if item.name == store_name(number))


def _ask(layout: Layout, topology: Topology, body: Callable[[Store], Awaitable[object]]) -> None:
    """Run `body` with an etcd client inside the cluster's network."""

    async def main() -> None:
        serving = [host_port(item.ip, item.client_port) for item in topology.stores if item.serves]
        async with Store(layout, serving) as store:
            await body(store)

    namespace = topology.control[0].namespace
    if namespace:
        netns.inside(namespace, lambda: asyncio.run(main()))
    else:
        asyncio.run(main())


def _be_followed(layout: Layout) -> None:
    """Wait until all running API servers use the current members, so that the next change cannot strand them.

    Listing ComponentStatuses makes them refresh. One that does not respond gets the members from its flags.
    """
    config = launch.current(layout)
    serving = sum(item.serves for item in config.members_of_store)
    pki = layout.pki
    tls = Tls.load(f"{pki}/ca.crt", f"{pki}/admin.crt", f"{pki}/admin.key", "localhost")

    async def follows(path: str) -> None:
        async with Client(Http2Network(), [f"unix:{path}"], tls) as client:
            while True:
                with contextlib.suppress(ApiError):
                    found = await client.componentstatuses.list()
                    if sum(item["metadata"]["name"].startswith("etcd-") for item in found.items) == serving:
                        return
                await asyncio.sleep(RETRY_S)

    async def main() -> None:
        running = [path for path in layout.api_sockets(config.apiservers) if netns.accepts_unix(path)]
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(time_limits.attempt_s(FOLLOWED_S)):
                await asyncio.gather(*map(follows, running))

    asyncio.run(main())
