"""Checks the default CIDRs of clusters against the host's routes."""

from __future__ import annotations

import ipaddress
from collections.abc import Iterator
from typing import Final

from argosy.base.places import POD_BRIDGE
from argosy.deploy.linux import netns
from argosy.deploy.machine.checks.result import Plan, Result, Status
from argosy.deploy.network import ranges
from argosy.deploy.spec.layout import CLUSTER_CIDR, SERVICE_CIDR

DEFAULTS: Final = {"podSubnet": CLUSTER_CIDR, "serviceSubnet": SERVICE_CIDR}


def check(_plan: Plan) -> Iterator[Result]:
    """Report routes that overlap the default pod or Service CIDR, or leave no subnet for a cluster's nodes."""
    try:
        routes = ranges.networks(ipv6=False)
    except netns.CommandError as error:
        yield Result(Status.NOT_CHECKED, f"the routes cannot be listed ({error})")
        return
    found = []
    for field, cidr in DEFAULTS.items():
        # A machine that has joined a cluster has routes to that cluster's pods.
        if field == "podSubnet" and POD_BRIDGE in routes.values():
            continue
        for network, device in routes.items():
            if network.overlaps(ipaddress.ip_network(cidr)) and not device.startswith("argosy"):
                message = f"the route to {network} on {device} overlaps {cidr}, so pods cannot reach those hosts"
                found.append(Result(Status.WARNING, message, f"set another {field} in the --config file"))
                break
    if all(any(ipaddress.ip_network(lan).overlaps(network) for network in routes) for lan in ranges.CANDIDATES):
        message = "the host has routes to every subnet that `up` can give nodes, so it cannot reach a new cluster's"
        found.append(Result(Status.WARNING, message, f"free one of them, such as {ranges.CANDIDATES[-1]}"))
    yield from found or [Result(Status.OK, f"no route overlaps {' or '.join(DEFAULTS.values())}")]
