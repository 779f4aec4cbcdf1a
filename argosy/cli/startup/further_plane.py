"""`argosy server --join`: adds this machine to a cluster as an additional control plane.

It fetches the cluster's keys and configuration, issues its own certificates, registers its etcd member as a learner,
and starts. `processes.wait` promotes the member once it has caught up. A failed join is rolled back, both on this
machine and in etcd.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
from collections.abc import Sequence
from dataclasses import dataclass, replace

from argosy.base.errors import UserError
from argosy.base.ip_families import host_port
from argosy.base.places import which
from argosy.cli.cluster_config import process_flags
from argosy.cli.progress import Progress
from argosy.cli.startup import processes, resume
from argosy.deploy.join import bootstrap
from argosy.deploy.join.server_tokens import Bundle, ServerToken
from argosy.deploy.lifecycle import cleanup, launch
from argosy.deploy.lifecycle.crash_safety import transitions, unfinished
from argosy.deploy.lifecycle.credentials import certificates, handover, user_kubeconfigs
from argosy.deploy.lifecycle.store import planes, store_members
from argosy.deploy.machine import preflight
from argosy.deploy.network import own_addresses
from argosy.deploy.network.network import topology_of
from argosy.deploy.network.virtual_ip import VirtualIp
from argosy.deploy.spec import cluster
from argosy.deploy.spec.cluster import ClusterConfig
from argosy.deploy.spec.layout import Layout
from argosy.host import real_host
from argosy.wire.http import StreamHttp


@dataclass(frozen=True)
class Wanted:
    """The parsed flags of `argosy server --join`."""

    server: tuple[str, int]
    token: ServerToken
    address: str
    """The address to advertise. If empty, the address on the route to the server is used."""
    names: tuple[str, ...]
    flags: dict[str, list[str]]
    """Extra component flags. They and the TLS SANs are appended to those that the cluster already has."""
    ignore_firewall: bool = False


def join(layout: Layout, wanted: Wanted, progress: Progress) -> None:
    """Join the cluster as a control plane, or resume an interrupted join. Raises UserError, ValueError or OSError."""
    with transitions.changing(layout, unfinished.STARTS) as change:
        config = cluster.load(layout)
        if config is None:
            config = _new_plane(layout, wanted, progress)
        elif not config.store_peers or not resume.is_joining(layout, f"{layout.pki}/ca.crt", wanted.token.token):
            its_flag = which(layout.name)
            raise ValueError(
                f"this machine already has a cluster {layout.name!r}: run `argosy start{its_flag}` to start it or "
                f"`argosy down{its_flag}` to remove it, or use another --name to run a second control plane"
            )
        change.begin("server")
        _start(layout, config, progress)
        count = len(planes.current(layout, config))
    print(f"This machine joined as a control plane after {progress.total_s():.1f} s.")
    print(f"etcd now has {store_members.tolerance(count)}.")


def _new_plane(layout: Layout, wanted: Wanted, progress: Progress) -> ClusterConfig:
    """Fetch the cluster's keys and return this machine's configuration, which is not saved yet."""
    host, port = wanted.server
    preflight.check_server()
    addresses = own_addresses.known(wanted.address, "--advertise-address", towards=host)
    cleanup.remove_leftovers(layout, progress.step)
    with progress.step(f"the cluster's keys are fetched from {host_port(host, port)}"):
        bundle = asyncio.run(bootstrap.ask_bundle(StreamHttp(), wanted.server, wanted.token))
    try:
        return _configuration(layout, bundle, addresses, wanted)
    except BaseException:
        cleanup.remove(layout)
        raise


def _configuration(layout: Layout, bundle: Bundle, addresses: Sequence[str], wanted: Wanted) -> ClusterConfig:
    """Build this control plane's configuration from the bundle, and write the credentials needed to reach etcd."""
    config = handover.unpack(bundle, layout, addresses[0])
    config = own_addresses.placed(config, addresses, "--advertise-address", are_given=bool(wanted.address))
    flags = process_flags.merged(config.flags, wanted.flags)
    config = replace(config, flags=flags, api_names=(*config.api_names, *wanted.names))
    if config.endpoint is not None and config.endpoint.is_virtual:
        VirtualIp(config.endpoint.host, config.address)
    preflight.check_server_ports(config)
    preflight.check_firewall(config, is_ignored=wanted.ignore_firewall)
    certificates.ensure_store_client(layout, config, real_host())
    return planes.with_member(layout, config)


def _start(layout: Layout, config: ClusterConfig, progress: Progress) -> None:
    """Start the control plane, and roll back on failure. After Ctrl-C, `argosy up` or `argosy down` takes over."""
    try:
        launch.prepare(config, layout)
        with progress.step(f"{topology_of(layout, config).stores[0].name} is registered with etcd"):
            planes.announce(layout, config)
        processes.start(layout, config, progress, is_changed=True)
        processes.wait(layout, config, progress)
    except (UserError, OSError):
        # A voting member that cannot leave keeps running, because the others may need it for quorum.
        with contextlib.suppress(UserError, OSError):
            planes.leave(layout, launch.current(layout))
            launch.stop(layout)
            user_kubeconfigs.remove(os.environ, layout.name)
        raise
