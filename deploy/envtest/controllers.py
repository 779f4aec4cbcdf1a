"""Runs the controllers that `ARGOSY_CONTROLLERS` selects alongside envtest's API server.

They are opt-in because envtest normally has none: nothing collects garbage or empties namespaces. They run in the API
server's process and call it over an in-memory network.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final

from argosy.client import Client
from argosy.control_plane.apiserver.server import ApiServer
from argosy.control_plane.controllers.all import ALL
from argosy.control_plane.controllers.config import Config
from argosy.control_plane.controllers.manager import ControllerManager, select
from argosy.deploy.envtest.command_line import UsageError
from argosy.host import Host
from argosy.objects.booleans import FALSE, TRUE
from argosy.wire.memory import MemoryNetwork

VARIABLE: Final = "ARGOSY_CONTROLLERS"
ADDRESS: Final = "api:443"
USER: Final = "system:kube-controller-manager"


def chosen(environment: Mapping[str, str]) -> tuple[str, ...]:
    """Return the selected names as `--controllers` takes them. Raises UsageError for an unknown name."""
    text = environment.get(VARIABLE, "")
    if text in ("", *FALSE):
        return ()
    names = ("*",) if text in TRUE else tuple(name.strip() for name in text.split(","))
    try:
        select(names)
    except ValueError:
        known = ", ".join(sorted(controller.name for controller in ALL))
        raise UsageError(f"{VARIABLE}={text}: expected 1 for all controllers, or names from {known}") from None
    return names


async def run(names: Sequence[str], host: Host, server: ApiServer) -> None:
    """Run the named controllers until cancelled."""
    network = MemoryNetwork(host.rng)
    await network.host("api").serve(ADDRESS, server.methods())
    config = Config(
        api_servers=(ADDRESS,),
        controllers=tuple(names),
        service_cluster_ip_range=server.config.service_cidr,
        leader_elect=False,
    )
    async with Client(network.host("controllers"), [ADDRESS], field_manager="kube-controller-manager") as client:
        await ControllerManager(config, host, client).run()
