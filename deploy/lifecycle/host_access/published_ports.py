"""What a cluster takes of this machine's network so that people reach it: a range for its LAN, and published ports.

Settled once, when the cluster is made, and checked before each start: what is in use is refused by its flag, before
anything runs.
"""

from __future__ import annotations

import errno
import os
from collections.abc import Collection, Iterator
from dataclasses import dataclass, replace
from typing import Final

from argosy.base.ip_families import family_of, host_port
from argosy.base.places import which
from argosy.deploy.linux import netns
from argosy.deploy.network import ranges
from argosy.deploy.spec import cluster
from argosy.deploy.spec.cluster import ClusterConfig, ConfigError
from argosy.deploy.spec.layout import Layout
from argosy.deploy.spec.processes import leads_to_ingress
from argosy.deploy.spec.topology import LOOPBACK

FIRST_INGRESS_PORT: Final = 8080
PORTS_TRIED: Final = 100
ANYWHERE: Final = "0.0.0.0"  # noqa: S104  # compared with, not listened on


@dataclass(frozen=True)
class Published:
    """A port of this machine that a cluster is to have."""

    flag: str
    """Where it was asked for, with its value."""
    address: str
    port: int
    protocol: str = "TCP"
    advice: str = ""
    """What helps where it is in use, if that is more than to choose another."""

    def meets(self, other: Published) -> bool:
        """Whether only one of them can be there."""
        both = (self.address, other.address)
        is_alike = family_of(self.address) == family_of(other.address)
        shares = self.address == other.address or (ANYWHERE in both and is_alike) or "::" in both
        return shares and (self.port, self.protocol) == (other.port, other.protocol)


def settle(config: ClusterConfig) -> ClusterConfig:
    """A new cluster with its range, and with a port of its ingress where none was asked for.

    The caller sees to it that one cluster at a time is settled. Raises ConfigError naming the flag that cannot be.
    """
    _check_nodes(config)
    config = with_ingress_port(config)
    check_ports(config)
    return replace(config, lan=ranges.choose(config)) if config.is_on_lan else config


def with_ingress_port(config: ClusterConfig) -> ClusterConfig:
    """An ingress has one, whether it was asked for or not; where there is none, nobody keeps its port."""
    if config.ingress and not config.ingress_port:
        return replace(config, ingress_port=_free_port(config))
    return config if config.ingress else replace(config, ingress_port=0)


def check_start(layout: Layout, config: ClusterConfig) -> None:
    """Before a supervisor starts. What one that was killed has left running has its ports, and is taken over.

    Raises ConfigError as `check_ports` does.
    """
    if os.path.exists(layout.children_file):
        return
    advice = "`ss -lntup` shows who has it"
    api = Published(f"--port {config.port}", LOOPBACK, config.port)
    if config.has_control_plane and (problem := _problem(api)):
        raise ConfigError(f"{api.flag}: {problem}; {advice}")
    check_ports(config, advice)


def check_change(before: ClusterConfig, after: ClusterConfig) -> None:
    """Of a cluster that may run: what it has listens already. Raises ConfigError as `settle` does."""
    _check_nodes(after)
    check_ports(after, held=list(_published(before)))


def check_ports(config: ClusterConfig, advice: str = "choose another", held: Collection[Published] = ()) -> None:
    """Published ports are free, but for those that are held, and each is asked for once.

    Raises ConfigError naming the flag, with the advice.
    """
    seen = [Published(f"--port {config.port}", LOOPBACK, config.port)]
    for item in _published(config):
        for other in seen:
            if item.meets(other):
                raise ConfigError(f"{item.flag}: {other.flag} has port {item.port} of this machine already")
        seen.append(item)
        problem = "" if item in held else _problem(item)
        if problem:
            raise ConfigError(f"{item.flag}: {problem}; {item.advice or advice}")


def _published(config: ClusterConfig) -> Iterator[Published]:
    if config.ingress_port:
        yield Published(f"--ingress-port {config.ingress_port}", LOOPBACK, config.ingress_port)
    if port := config.local_registry_port:
        yield Published(f"--local-registry-port {port}", LOOPBACK, port, advice=_registry_advice(config))
    for item in config.port_mappings:
        yield Published(f"-p {item}", item.address, item.host_port, item.protocol)


def _registry_advice(config: ClusterConfig) -> str:
    host = f"localhost:{config.local_registry_port}"
    return (
        f"`argosy up{which(config.name)} --local-registry-port PORT` chooses another. If that is a registry, use "
        f"it: nodes pull from {host} as it is, and `--registry {host}=http://{host}` announces it to Tilt"
    )


def _problem(item: Published) -> str:
    """Why nobody can listen there now; empty: it is free."""
    try:
        netns.listening("", item.address, item.port, item.protocol).close()
    except OSError as error:
        where = host_port(item.address, item.port) + ("/udp" if item.protocol == "UDP" else "")
        if error.errno == errno.EADDRNOTAVAIL:
            return f"this machine does not have the address {item.address}"
        if error.errno == errno.EADDRINUSE:
            return f"cannot listen on {where}: it is in use"
        return f"cannot listen on {where}: {error.strerror}"
    return ""


def _check_nodes(config: ClusterConfig) -> None:
    """What is published leads somewhere. Raises ConfigError."""
    names = [item.name for item in config.nodes]
    for item in config.port_mappings:
        if item.node and item.node not in names:
            raise ConfigError(f"-p {item}: there is no node {item.node!r}; there are: {', '.join(names) or 'none'}")
        if not names and not config.node_groups and not leads_to_ingress(config, item):
            raise ConfigError(f"-p {item}: the cluster has no nodes")


def _free_port(config: ClusterConfig) -> int:
    """For the ingress; those of clusters that are stopped are theirs. Raises ConfigError."""
    taken = [Published("", LOOPBACK, config.port), *_published(config)]
    for name in cluster.clusters():
        try:
            found = cluster.load(Layout(name))
        except (ConfigError, ValueError):
            continue
        if found is not None and name != config.name:
            taken += [Published("", LOOPBACK, found.port), *_published(found)]
    for port in range(FIRST_INGRESS_PORT, FIRST_INGRESS_PORT + PORTS_TRIED):
        item = Published("", LOOPBACK, port)
        if not any(item.meets(other) for other in taken) and not _problem(item):
            return port
    last = FIRST_INGRESS_PORT + PORTS_TRIED - 1
    raise ConfigError(f"--ingress: no port from {FIRST_INGRESS_PORT} to {last} is free; --ingress-port chooses one")
