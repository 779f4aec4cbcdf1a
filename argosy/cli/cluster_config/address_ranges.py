"""Chooses a new cluster's IP families and its pod and Service CIDRs from `--ip-family` and the config file."""

from __future__ import annotations

import ipaddress
from collections.abc import Mapping
from dataclasses import replace
from typing import TYPE_CHECKING, Annotated, Any, Final

import typer

if TYPE_CHECKING:
    from argosy.deploy.spec.cluster import ClusterConfig

IpFamilyOption = Annotated[
    str, typer.Option(help="IP family of nodes, pods and Services: ipv4, ipv6 or dual. [default: ipv4]")
]
Network = ipaddress.IPv4Network | ipaddress.IPv6Network

VERSIONS: Final = {"ipv4": (4,), "ipv6": (6,), "dual": (4, 6)}
FIELDS: Final = {"cluster_cidr": "podSubnet", "service_cidr": "serviceSubnet"}
"""Maps `ClusterConfig` fields to their names in configuration files."""
NODE_RANGE_BITS: Final = {4: 24, 6: 64}
"""The prefix length of each node's pod CIDR, by IP version."""
SERVICE_BITS: Final = {4: (12, 28), 6: (64, 124)}
DNS_ADDRESS: Final = 10
"""The offset of the cluster DNS address in the Service CIDR, as in kubeadm."""


def chosen(config: ClusterConfig, ip_family: str, said: Mapping[str, Any], nodes: int) -> ClusterConfig:
    """Return the config with its pod CIDRs, Service CIDRs and cluster DNS address set.

    `said` holds the `FIELDS` from a configuration file, which decide the families if `ip_family` is empty. Raises
    ValueError if the CIDRs have the wrong family, overlap or are too small.
    """
    from argosy.deploy.config import checks
    from argosy.deploy.spec import layout

    given = {key: checks.subnets(said[key]) for key in FIELDS if key in said}
    name = _checked(ip_family) or next(map(_name_of, given.values()), "ipv4")
    for key, found in given.items():
        if _name_of(found) != name:
            wanted = " and ".join(f"an IPv{version} CIDR" for version in VERSIONS[name])
            raise ValueError(f"{FIELDS[key]} {_text(found)}: the IP family is {name}, which requires {wanted}")

    def usual(four: str, six: str) -> tuple[Network, ...]:
        return tuple(ipaddress.ip_network(four if version == 4 else six) for version in VERSIONS[name])

    wide = usual(layout.WIDE_CLUSTER_CIDR, layout.WIDE_CLUSTER_CIDR_IPV6) if config.hollow_nodes else ()
    pods = given.get("cluster_cidr") or wide or usual(layout.CLUSTER_CIDR, layout.CLUSTER_CIDR_IPV6)
    services = given.get("service_cidr") or usual(layout.SERVICE_CIDR, layout.SERVICE_CIDR_IPV6)
    for network in pods:
        _check_sizes(network, next(item for item in services if item.version == network.version), nodes)
    dns = services[0].network_address + DNS_ADDRESS
    return replace(config, cluster_cidr=_text(pods), service_cidr=_text(services), cluster_dns=str(dns))


def asked_of(existing: ClusterConfig, ip_family: str) -> tuple[str, bool, bool]:
    """Return the `--ip-family` check for `flag_values.refuse_others`. Raises ValueError for an unknown family."""
    there = _name_of(tuple(map(ipaddress.ip_network, existing.service_ranges)))
    return "--ip-family", bool(ip_family), _checked(ip_family) == there


def as_stored(said: Mapping[str, Any]) -> dict[str, Any]:
    """Return a file's settings with the CIDRs normalized as `chosen` stores them. Raises ValueError if invalid."""
    from argosy.deploy.config import checks

    return {key: _text(checks.subnets(value)) if key in FIELDS else value for key, value in said.items()}


def _checked(ip_family: str) -> str:
    name = ip_family.strip().lower()
    if ip_family and name not in VERSIONS:
        raise ValueError(f"--ip-family {ip_family}: must be ipv4, ipv6 or dual")
    return name


def _name_of(ranges: tuple[Network, ...]) -> str:
    return "dual" if len(ranges) > 1 else f"ipv{ranges[0].version}"


def _text(ranges: tuple[Network, ...]) -> str:
    return ",".join(map(str, ranges))


def _check_sizes(pods: Network, services: Network, nodes: int) -> None:
    bits, (least, most) = NODE_RANGE_BITS[pods.version], SERVICE_BITS[pods.version]
    if pods.overlaps(services):
        raise ValueError(f"podSubnet {pods} overlaps serviceSubnet {services}")
    if pods.prefixlen > bits or 1 << (bits - pods.prefixlen) < nodes:
        raise ValueError(f"podSubnet {pods}: too small for {nodes} nodes, which need a /{bits} each")
    if not least <= services.prefixlen <= most:
        raise ValueError(f"serviceSubnet {services}: the prefix length must be between /{least} and /{most}")
