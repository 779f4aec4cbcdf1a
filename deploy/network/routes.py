"""Routes from the control plane to every node's pods, kept from the Node objects: `spec.podCIDRs` by the node's own
address.

Runs in the supervisor. Nodes set routes to each other by themselves; these are for the control plane and the uplink:
on a LAN in its namespace, which is their default route, otherwise in the machine's own network.
"""

from __future__ import annotations

import asyncio
import os
from typing import TYPE_CHECKING, Final

from argosy import logs
from argosy.deploy.linux.netns import CommandError
from argosy.deploy.network.network import Network
from argosy.deploy.spec.layout import HOLLOW_LABEL, Layout
from argosy.ip_families import family_of, of_family
from argosy.objects.types import JsonObject

if TYPE_CHECKING:
    from argosy.client import Client

RETRY_S: Final = 1.0
SOCKET_POLL_S: Final = 0.1
REAL_NODES: Final = HOLLOW_LABEL.replace("=", "!=")
"""Nobody answers at the addresses of the others."""

log = logs.get("deploy.routes")


def routes_of(node: JsonObject) -> dict[str, str]:
    """Pod CIDR → the node's address of the same family."""
    addresses = node.get("status", {}).get("addresses") or []
    ips = [item["address"] for item in addresses if item["type"] == "InternalIP"]
    cidrs = node.get("spec", {}).get("podCIDRs") or []
    return {cidr: ip for cidr in cidrs if (ip := of_family(ips, family_of(cidr)))}


class Routes:
    """Keeps a network's routes as long as it runs."""

    def __init__(self, layout: Layout, network: Network, apiservers: int) -> None:
        self._layout = layout
        self._sockets = layout.api_sockets(apiservers)
        self._network = network
        self._nodes: dict[str, dict[str, str]] = {}
        """What is set for each."""

    async def run(self) -> None:
        """Until cancelled."""
        while not self._has_api():  # noqa: ASYNC110  # another process makes the file
            await asyncio.sleep(SOCKET_POLL_S)
        from argosy.client import Client
        from argosy.objects.errors import ApiError
        from argosy.wire.http2.network import Http2Network
        from argosy.wire.rpc import Tls

        pki = self._layout.pki
        tls = Tls.load(f"{pki}/ca.crt", f"{pki}/admin.crt", f"{pki}/admin.key", "localhost")
        client = Client(Http2Network(), [f"unix:{path}" for path in self._sockets], tls)
        try:
            while True:
                try:
                    await self.follow(client)
                except (ApiError, CommandError, OSError) as error:
                    log.debug("nodes are not to be seen", error=error)
                await asyncio.sleep(RETRY_S)
        finally:
            await client.close()

    def _has_api(self) -> bool:
        """The client, 20 MB of memory, is not loaded before there is somebody to talk to."""
        return any(os.path.exists(path) for path in self._sockets)

    async def follow(self, client: Client) -> None:
        """List, then watch until the watch ends."""
        resource = client.nodes
        listed = await resource.list(labels=REAL_NODES)
        nodes = {item["metadata"]["name"]: routes_of(item) for item in listed.items}
        await self._apply({name: {} for name in self._nodes} | nodes)
        async for event in resource.watch(labels=REAL_NODES, resource_version=listed.resource_version):
            name = event.object["metadata"]["name"]
            await self._apply({name: {} if event.type.name == "DELETED" else routes_of(event.object)})

    async def _apply(self, nodes: dict[str, dict[str, str]]) -> None:
        """Nodes that are as before cost nothing."""
        changed = {name: routes for name, routes in nodes.items() if routes != self._nodes.get(name, {})}
        if not changed:
            return
        wanted = {cidr: ip for routes in changed.values() for cidr, ip in routes.items()}
        gone = [cidr for name in changed for cidr in self._nodes.get(name, ()) if cidr not in wanted]
        await asyncio.to_thread(self._network.remove_pod_routes, gone)
        await asyncio.to_thread(self._network.set_pod_routes, wanted)
        for name, routes in changed.items():
            if routes:
                self._nodes[name] = routes
            else:
                self._nodes.pop(name, None)
        log.info("routes to pods", nodes=",".join(sorted(changed)))
