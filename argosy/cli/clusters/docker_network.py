"""Makes the containers on Docker's own network `kind` reachable by name from Argosy's clusters.

Root's clusters are on that network's bridge (`argosy.deploy.network.shared_network`). Others reach its addresses
through their uplink. Neither kind can use Docker's DNS server, which exists only inside containers.
"""

from __future__ import annotations

import subprocess
from collections.abc import Sequence
from itertools import pairwise
from pathlib import Path
from typing import Any

from argosy.cli.clusters.docker_queries import KIND_NODE_NAME, NETWORK_NAME
from argosy.cli.startup.docker_client import find_docker as find_docker
from argosy.cli.startup.docker_client import inspect_network, query


def list_endpoints(docker: Path | None) -> dict[str, Any]:
    """Return the `Containers` of Docker's network, without the nodes of real kind clusters."""
    endpoints = inspect_network(docker, NETWORK_NAME).get("Containers") or {}
    return {key: each for key, each in endpoints.items() if not KIND_NODE_NAME.fullmatch(each["Name"])}


def list_names_by_address(docker: Path | None) -> dict[str, list[str]]:
    """Return the name and aliases of each running container on Docker's network, by its IPv4 address."""
    names = [endpoint["Name"] for endpoint in list_endpoints(docker).values()]
    found = {}
    for container in query(docker, "container", "inspect", *names) if names else ():
        endpoint = container["NetworkSettings"]["Networks"].get(NETWORK_NAME) or {}
        if address := endpoint.get("IPAddress"):
            found[address] = [container["Name"].removeprefix("/"), *(endpoint.get("Aliases") or ())]
    return found


def ensure_network(docker: Path) -> None:
    """Create Docker's network if it is missing, as kind does. Raises CalledProcessError."""
    if not inspect_network(docker, NETWORK_NAME):
        subprocess.run([docker, "network", "create", NETWORK_NAME], stdout=subprocess.DEVNULL, check=True)


def joins_network(arguments: Sequence[str]) -> bool:
    """Return whether a Docker command line attaches a container to the network `kind`."""
    match arguments:
        case ["network", "connect", *rest]:
            return NETWORK_NAME in rest
        case ["container", "run" | "create", *rest] | ["run" | "create", *rest]:
            settings = {*rest, *map("=".join, pairwise(rest))}
            return any(f"{flag}={NETWORK_NAME}" in settings for flag in ("--network", "--net"))
    return False
