"""Determines the state of each control plane of a multi-machine cluster, for `argosy status`."""

from __future__ import annotations

import asyncio
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import Final

from argosy.deploy.lifecycle import bring_up
from argosy.deploy.lifecycle.store import control_planes
from argosy.deploy.lifecycle.store.control_planes import ControlPlaneMachine
from argosy.deploy.linux import netns
from argosy.deploy.network.virtual_ip import LEASE_NAME
from argosy.deploy.spec.cluster import ClusterConfig
from argosy.deploy.spec.layout import ETCD_CLIENT_PORT, Layout
from argosy.objects import meta
from argosy.objects.errors import ApiError

REQUEST_TIMEOUT_S: Final = 2.0


@dataclass(frozen=True)
class ControlPlaneState:
    """The health of one control-plane machine as `argosy status` shows it, with its etcd member's name."""

    address: str
    member: str
    state: str
    """Ready, Joining, NoStore, NoAPI or Unreachable."""
    has_virtual_ip: bool


def probe_control_planes(layout: Layout, config: ClusterConfig) -> list[ControlPlaneState]:
    """Probe every known control-plane machine in parallel, and return the state of each."""
    known = control_planes.load_cached_planes(layout, config)
    with ThreadPoolExecutor() as pool:
        states = pool.map(lambda item: _state(item, config.port + 1), known)
        holder = asyncio.run(_holder(layout, config))
    return [
        ControlPlaneState(item.address, item.member, state, item.address == holder)
        for item, state in zip(known, states, strict=True)
    ]


def _state(plane: ControlPlaneMachine, grpc_port: int) -> str:
    if plane.is_joining:
        return "Joining"
    has_store, has_api = (netns.is_port_open("", plane.address, port) for port in (ETCD_CLIENT_PORT, grpc_port))
    if has_store:
        return "Ready" if has_api else "NoAPI"
    return "NoStore" if has_api else "Unreachable"


async def _holder(layout: Layout, config: ClusterConfig) -> str:
    """Return the address of the virtual IP's holder, or an empty string if there is none or it is unknown."""
    try:
        async with bring_up.create_client(layout, config) as api, asyncio.timeout(REQUEST_TIMEOUT_S):
            return str(
                meta.spec(await api.leases.get(LEASE_NAME, namespace="kube-system")).get("holderIdentity") or ""
            )
    except (ApiError, TimeoutError):
        return ""
