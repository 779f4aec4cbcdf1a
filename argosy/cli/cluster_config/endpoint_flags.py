"""Parses and validates the flags that name the API endpoint: `--virtual-ip`, `--endpoint` and `--tls-san`."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterable
from dataclasses import replace
from typing import Final

from argosy.base.ip_families import family_of
from argosy.base.places import which
from argosy.deploy.join import bootstrap
from argosy.deploy.network.virtual_ip import VirtualIp
from argosy.deploy.spec.cluster import ClusterConfig, Endpoint
from argosy.objects.names import check_ip
from argosy.wire.loopback import is_loopback

_HOST: Final = re.compile(r"([a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?\.)*[a-z]([a-z0-9-]{0,61}[a-z0-9])?", re.ASCII)


def names(given: Iterable[str]) -> tuple[str, ...]:
    """Parse the values of `--tls-san`. Raises ValueError for an invalid hostname or address."""
    return tuple(_host(part, f"--tls-san {item}") for item in given for part in item.split(",") if part.strip())


def with_names(config: ClusterConfig, given: Iterable[str]) -> ClusterConfig:
    """Return the config with the `--tls-san` names added to its existing ones. Raises ValueError for a bad name."""
    return replace(config, api_names=tuple(dict.fromkeys((*config.api_names, *names(given)))))


def with_endpoint(config: ClusterConfig, virtual_ip: str, endpoint: str) -> ClusterConfig:
    """Return the config with a shared endpoint for several control planes, if one is requested.

    Raises ValueError, NoAddress or JoinError if the endpoint cannot be used.
    """
    if virtual_ip and endpoint:
        raise ValueError(
            "--virtual-ip and --endpoint cannot be combined: a cluster has one endpoint; use --tls-san to add "
            "more names"
        )
    if not virtual_ip and not endpoint:
        return config
    flag = f"--virtual-ip {virtual_ip}" if virtual_ip else f"--endpoint {endpoint}"
    wanted = _virtual(virtual_ip, config.port, flag) if virtual_ip else _users(endpoint, config.port, flag)
    if config.endpoint is not None:
        if wanted != config.endpoint:
            raise ValueError(
                f"{flag}: cluster {config.name!r} already has the endpoint {config.endpoint}, which cannot change"
            )
        return config
    if not check_ip(wanted.host) and family_of(wanted.host) != config.families[0]:
        raise ValueError(f"{flag}: must be an {config.families[0]} address, like those of the control planes")
    if config.etcd_servers:
        raise ValueError(f"{flag}: several control planes are not supported with --etcd-servers")
    if config.stores != 1:
        fewer = f"run `argosy up --stores 1{which(config.name)}` to scale an existing etcd down to one"
        raise ValueError(
            f"{flag}: with several control planes, each must have one etcd member, not {config.stores}; {fewer}"
        )
    if wanted.is_virtual and VirtualIp(wanted.host, config.address).is_taken():
        raise ValueError(f"{flag}: the address is already in use; choose a free one outside the DHCP range")
    return replace(config, endpoint=wanted)


def _virtual(text: str, port: int, flag: str) -> Endpoint:
    try:
        return Endpoint(str(ipaddress.ip_address(text.strip())), port, is_virtual=True)
    except ValueError:
        raise ValueError(f"{flag}: not an IP address; use --endpoint for a hostname") from None


def _users(text: str, own_port: int, flag: str) -> Endpoint:
    host, port = bootstrap.parse_server(text.strip(), own_port)
    host = _host(host, flag)
    if is_loopback(host) or port == 65_535:
        raise ValueError(f"{flag}: must be reachable from other machines, on that port and the next one")
    return Endpoint(host, port)


def _host(text: str, flag: str) -> str:
    """Normalize a hostname or IP address to the form used in certificates."""
    host = text.strip().lower().removesuffix(".")
    try:
        return str(ipaddress.ip_address(host))
    except ValueError:
        if not _HOST.fullmatch(host):
            raise ValueError(f"{flag}: not an IP address or an ASCII hostname") from None
    return host
