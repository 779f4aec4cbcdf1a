"""Determines the state of each control plane of a multi-machine cluster, for `argosy status`."""

from __future__ import annotations

import asyncio
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import Final

from argosy.deploy.lifecycle import bring_up
from argosy.deploy.lifecycle.store import planes
from argosy.deploy.lifecycle.store.planes import Plane
from argosy.deploy.linux import netns
from argosy.deploy.network.virtual_ip import LEASE
from argosy.deploy.spec.cluster import ClusterConfig
from argosy.deploy.spec.layout import ETCD_CLIENT_PORT, Layout
from argosy.objects import meta
from argosy.objects.errors import ApiError

ASK_S: Final = 2.0


@dataclass(frozen=True)
class PlaneState:
    address: str
    member: str
    state: str
    """Ready, Joining, NoStore, NoAPI or Unreachable."""
    has_virtual_ip: bool


def find(layout: Layout, config: ClusterConfig) -> list[PlaneState]:
    known = planes.noted(layout, config)
    with ThreadPoolExecutor() as pool:
        states = pool.map(lambda item: _state(item, config.port + 1), known)
        holder = asyncio.run(_holder(layout, config))
    return [
        PlaneState(item.address, item.member, state, item.address == holder)
        for item, state in zip(known, states, strict=True)
    ]


def _state(plane: Plane, grpc_port: int) -> str:
    if plane.is_joining:
        return "Joining"
    has_store, has_api = (netns.accepts("", plane.address, port) for port in (ETCD_CLIENT_PORT, grpc_port))
    if has_store:
        return "Ready" if has_api else "NoAPI"
    return "NoStore" if has_api else "Unreachable"


async def _holder(layout: Layout, config: ClusterConfig) -> str:
    """Return the address of the virtual IP's holder, or an empty string if there is none or it is unknown."""
    try:
        async with bring_up.client(layout, config) as api, asyncio.timeout(ASK_S):
            return str(meta.spec(await api.leases.get(LEASE, namespace="kube-system")).get("holderIdentity") or "")
    except (ApiError, TimeoutError):
        return ""
