"""Lets nodes and pods reach a Docker container by name, as `docker network connect kind` does for kind's nodes.

The cluster reaches the container's address on Docker's bridge or through its uplink, so only the name needs adding.
"""

from __future__ import annotations

import asyncio
import ipaddress
import re
from collections.abc import Sequence
from typing import Final

from argosy.base.errors import UserError
from argosy.control_plane.dns.corefile.config_maps import CUSTOM_CONFIG_MAP, NAMESPACE
from argosy.deploy.lifecycle import bring_up, node_commands
from argosy.deploy.spec.cluster import ClusterConfig, require_config
from argosy.deploy.spec.layout import Layout

_NAME: Final = re.compile(r"[a-z0-9][a-z0-9_.-]{0,199}")
_HOSTS_FILE: Final = "/etc/hosts"
_COREFILE_ENTRY: Final = """\
template IN A {{
    match ^{pattern}[.]$
    answer "{{{{ .Name }}}} 5 IN A {address}"
    fallthrough
}}
template ANY ANY {{
    match ^{pattern}[.]$
    fallthrough
}}
"""
"""Serves one name. A server block would capture its subdomains too, and a block can have only one `hosts`."""


def add_container(layout: Layout, address: str, names: Sequence[str]) -> None:
    """Make `names` resolve to an IPv4 address in cluster DNS, and in each running node until it restarts.

    Raises UserError, ValueError or ApiError.
    """
    ipaddress.IPv4Address(address)
    names = [name.lower() for name in names]
    if invalid := [name for name in names if not _NAME.fullmatch(name)]:
        raise UserError(f"{invalid[0]!r} is not a valid host name")
    config = require_config(layout)
    if not config.uplink and not config.network:
        raise UserError(f"cluster {layout.name!r} cannot reach {names[0]}, because it has no outbound access")
    for node in config.nodes:
        if node.should_run:
            present = node_commands.run_in_node(layout, node.name, ["cat", _HOSTS_FILE])
            updated = set_host_names(present, address, names)
            node_commands.run_in_node(layout, node.name, ["tee", _HOSTS_FILE], updated)
    asyncio.run(_add_to_dns(layout, config, address, names))


def set_host_names(hosts: bytes, address: str, names: Sequence[str]) -> bytes:
    """Return a hosts file with a line for each name, in place of the lines that an earlier call added for it."""
    endings = tuple(f" {name} # Docker container".encode() for name in names)
    kept = [line for line in hosts.splitlines() if not line.endswith(endings)]
    return b"".join(line + b"\n" for line in (*kept, *(address.encode() + ending for ending in endings)))


async def _add_to_dns(layout: Layout, config: ClusterConfig, address: str, names: Sequence[str]) -> None:
    metadata = {"name": CUSTOM_CONFIG_MAP, "namespace": NAMESPACE}
    async with bring_up.create_client(layout, config) as api:
        for name in names:
            entry = _COREFILE_ENTRY.format(pattern=name.replace(".", "[.]"), address=address)
            data = {f"docker-{name}.override": entry}
            # With a field manager for each name, applying one keeps the others.
            await api.resource("", "v1", "configmaps").apply(
                {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data},
                field_manager=f"docker-{name}"[:128],
                force=True,
            )
