"""Runs the components that are API clients (controllers, scheduler, hollow nodes), each until it is cancelled.

Their modules are imported in a thread, while the API is already serving.
"""

from __future__ import annotations

import asyncio
import importlib
from collections.abc import Awaitable, Callable, Sequence
from typing import TYPE_CHECKING, Any, Final, TypeVar

from argosy.daemon.flags import parse
from argosy.host import Host
from argosy.wire.rpc import Network, Tls

if TYPE_CHECKING:
    from argosy.client import Client
    from argosy.daemon.entry import ApiFlags

C = TypeVar("C")
Part = Callable[[Sequence[str], Host, Network], Awaitable[None]]
"""A component's entry point. It takes the same flags as it would in a process of its own."""


def read(config: type[C], kind: str, flags: Sequence[str]) -> C:
    """Parse a component's flags. Prints the reason to stderr and raises SystemExit if they are invalid."""
    return parse(config, kind, "", flags)


async def controllers(flags: Sequence[str], host: Host, network: Network) -> None:
    manager = await _load("argosy.control_plane.controllers.manager")
    config = read(manager.Config, "controllers", flags)
    async with _client(config, network, "kube-controller-manager") as client:
        await manager.ControllerManager(config, host, client).run()


async def scheduler(flags: Sequence[str], host: Host, network: Network) -> None:
    module = await _load("argosy.control_plane.scheduler.scheduler")
    config = read(module.Config, "scheduler", flags)
    async with _client(config, network, "kube-scheduler") as client:
        await module.Scheduler(config, host, client).run()


async def hollow_nodes(flags: Sequence[str], host: Host, network: Network) -> None:
    nodes = await _load("argosy.node_agent.hollow.nodes")
    config = read(nodes.Config, "hollow-nodes", flags)
    client = nodes.ModestClient(network, config.api_servers, _identity(config))
    try:
        await nodes.run(config, host, client)
    finally:
        await client.close()


PARTS: Final[dict[str, Part]] = {"controllers": controllers, "scheduler": scheduler, "hollow": hollow_nodes}
"""The components, keyed by their process kind in a multi-process cluster."""


async def _load(module: str) -> Any:
    return await asyncio.to_thread(importlib.import_module, module)


def _identity(flags: ApiFlags) -> Tls:
    return Tls.load(flags.ca, flags.certificate, flags.key)


def _client(flags: ApiFlags, network: Network, field_manager: str) -> Client:
    from argosy.client import Client

    return Client(network, flags.api_servers, _identity(flags), field_manager=field_manager)
