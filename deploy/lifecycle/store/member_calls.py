"""Finds the members of a cluster's etcd and calls them directly, which works even when no API server responds."""

import asyncio
import re
from typing import Final

from google.protobuf.message import Message

from argosy._base.pb import etcd_pb2 as pb
from argosy._wire.http2.network import Http2Network
from argosy._wire.rpc import RpcError, Tls
from argosy.deploy.linux import netns
from argosy.deploy.network.network import build_topology
from argosy.deploy.spec.cluster import ClusterConfig, ConfigError
from argosy.deploy.spec.etcd_client import load_client_tls
from argosy.deploy.spec.layout import Layout
from argosy.deploy.spec.processes import etcd_addresses
from argosy.deploy.spec.topology import Topology

REQUEST_TIMEOUT_S: Final = 2.0
ALARM_PATTERN: Final = re.compile(r"memberID:(\d+) alarm:(\w+)")
"""Matches an alarm among the errors in a member's status."""


def client_tls(layout: Layout, config: ClusterConfig) -> Tls | None:
    """Return the TLS settings with which the API server connects to etcd."""
    if not config.etcd_servers:
        return load_client_tls(layout)
    if not config.etcd_servers[0].startswith("https://"):
        return None
    own = f"{layout.pki_dir}/external-etcd"
    identity = (f"{own}.crt", f"{own}.key") if config.etcd_identity else ()
    return Tls.load(f"{own}-ca.crt", *identity)


def member_addresses(layout: Layout, config: ClusterConfig, topology: Topology) -> dict[str, str]:
    """Return the client address of each etcd member that serves clients, by member name.

    For an external etcd, each member's address also serves as its name.
    """
    if config.endpoint is not None:
        from argosy.deploy.lifecycle.store import control_planes

        return {
            item.member: item.client_address
            for item in control_planes.load_cached_planes(layout, config)
            if not item.is_joining
        }
    addresses = etcd_addresses(config, topology)
    names = addresses if config.etcd_servers else [item.name for item in topology.etcd_members if item.is_serving]
    return dict(zip(names, addresses, strict=True))


def require_member(layout: Layout, config: ClusterConfig, name: str) -> str:
    """Return the client address of a member of the built-in etcd. Raises ConfigError if there is no such member."""
    if config.api_only or config.etcd_servers or not config.has_control_plane:
        raise ConfigError(f"cluster {config.name!r} has no members of the built-in etcd on this machine")
    members = member_addresses(layout, config, build_topology(layout, config))
    if name not in members:
        raise ConfigError(f"cluster {config.name!r} has no etcd member {name!r}; its members: {', '.join(members)}")
    return members[name]


def fetch_statuses(layout: Layout, config: ClusterConfig) -> dict[str, pb.StatusResponse | None]:
    """Return each member's status, or None if it does not respond. It is empty if there is no etcd to ask."""
    if config.api_only or not config.has_control_plane:
        return {}
    try:
        found = call_members(layout, config, "Status", pb.StatusRequest(), REQUEST_TIMEOUT_S)
    except FileNotFoundError:
        return {}
    return {name: None if data is None else pb.StatusResponse.FromString(data) for name, data in found.items()}


def call_members(
    layout: Layout, config: ClusterConfig, method: str, request: Message, timeout_s: float, only: str = ""
) -> dict[str, bytes | None]:
    """Call a Maintenance method on every member, or `only` on one. The result is None for a member that fails."""
    topology, tls = build_topology(layout, config), client_tls(layout, config)
    members = {name: at for name, at in member_addresses(layout, config, topology).items() if only in ("", name)}

    async def call(address: str) -> bytes | None:
        channel = Http2Network().dial(address, tls)
        try:
            path = f"/etcdserverpb.Maintenance/{method}"
            return await channel.unary(path, request.SerializeToString(), timeout_s=timeout_s)
        except RpcError:
            return None
        finally:
            await channel.close()

    async def call_all() -> dict[str, bytes | None]:
        return dict(zip(members, await asyncio.gather(*map(call, members.values())), strict=True))

    namespace = topology.control_planes[0].namespace
    return (
        netns.run_in_namespace(namespace, lambda: asyncio.run(call_all())) if namespace else asyncio.run(call_all())
    )
