"""Checks whether the host's firewall blocks `argosy server` or `argosy join`.

Those commands run the same check with their real configuration. `argosy up` needs nothing from the firewall, because
its nodes forward packets in network namespaces of their own.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator
from dataclasses import replace

from argosy.base.errors import UserError
from argosy.deploy.machine.checks.result import Plan, Result, Status
from argosy.deploy.network import machine_firewall, machine_network
from argosy.deploy.spec import cluster
from argosy.deploy.spec.cluster import ClusterConfig, NodeConfig
from argosy.deploy.spec.layout import Layout
from argosy.pod_network.firewall import advice


def check(plan: Plan) -> Iterator[Result]:
    """Check the control planes and nodes on this machine, or default ones if there are none."""
    if os.geteuid() != 0:
        yield Result(Status.NOT_CHECKED, "only root can read the firewall's rules", "run it with sudo")
        return
    try:
        existing = list(_existing())
        subjects = existing or _defaults()
        found = [(name, blocks) for name, config in subjects if (blocks := machine_firewall.blocked(config))]
    except UserError as error:
        yield Result(Status.NOT_CHECKED, str(error))
        return
    for name, blocks in found:
        fix = "\n".join(filter(None, [*advice.commands(blocks), advice.persistence_note(blocks)]))
        yield Result(Status.PROBLEM if existing else Status.WARNING, f"for {name}, {advice.explain(blocks)}", fix)
    if not found:
        yield Result(Status.OK, "no rule blocks the cluster's ports or its pods' traffic")


def _existing() -> Iterator[tuple[str, ClusterConfig]]:
    for name in cluster.clusters():
        with contextlib.suppress(UserError):  # `argosy status` reports a broken configuration.
            config = cluster.load(Layout(name))
            if config is not None and machine_firewall.applies_to(config):
                machine_network.check_address(config.address, "")
                yield f"cluster {name!r}", config


def _defaults() -> list[tuple[str, ClusterConfig]]:
    """Return what the two commands would start without flags. Raises NoAddress."""
    server = ClusterConfig("argosy", address=machine_network.own_address())
    node = replace(server, apiservers=0, nodes=(NodeConfig("node", 1, 0, 0),))
    return [("`argosy server`", server), ("`argosy join`", node)]
