"""`argosy join`: makes this machine a node of a cluster whose control plane runs elsewhere."""

from __future__ import annotations

import socket
from dataclasses import replace
from typing import TYPE_CHECKING, Annotated

import typer

from argosy.base import places
from argosy.cli.cluster_config import flag_values, kubelet_file
from argosy.cli.help_layout import GroupedFlags
from argosy.cli.machines import node_options
from argosy.cli.options import DEFAULT_NAME, NAME_VARIABLE, WaitOption, own_name
from argosy.cli.progress import Progress

if TYPE_CHECKING:
    from argosy.deploy.join.bootstrap import Identity
    from argosy.deploy.join.cluster_info import ClusterInfo
    from argosy.deploy.join.tokens import JoinToken
    from argosy.deploy.lifecycle.crash_safety.unfinished import Change
    from argosy.deploy.spec.cluster import ClusterConfig, NodeConfig
    from argosy.deploy.spec.layout import Layout

_NODE_IP_HELP = (
    "IP address that other machines use to reach this one, one per IP family. [default: the address "
    "on the route to the server]"
)


def register(app: typer.Typer) -> None:
    app.command("join", cls=GroupedFlags)(join)


def join(
    server: Annotated[str, typer.Argument(help="Address of the control plane.", metavar="HOST:PORT")],
    token: Annotated[str, typer.Option(help="Join token from `argosy server` or `argosy token create`.")],
    name: Annotated[
        str, typer.Option("--name", envvar=NAME_VARIABLE, help="Name of the cluster on this machine.")
    ] = DEFAULT_NAME,
    node_name: Annotated[str, typer.Option(help="Name of the node. [default: the hostname]")] = "",
    node_ip: Annotated[str, typer.Option(help=_NODE_IP_HELP)] = "",
    node_cpus: Annotated[float, typer.Option(help="Number of CPUs. 0 means all of the host's CPUs.")] = 0.0,
    node_memory: Annotated[str, typer.Option(help="Memory, such as 4Gi. Defaults to all of the host's memory.")] = "",
    node_label: node_options.Labels = None,
    node_taint: node_options.Taints = None,
    cloud: node_options.Cloud = "",
    metadata_url: node_options.MetadataUrl = "",
    proxy_mode: Annotated[str, typer.Option(help=flag_values.PROXY_MODE_HELP)] = "iptables",
    registry: flag_values.RegistryOption = None,
    flag: flag_values.FlagOption = None,
    kubelet_config: kubelet_file.KubeletConfigOption = "",
    ignore_firewall: node_options.IgnoreFirewall = False,
    wait: WaitOption = "",
) -> None:
    """Join this machine to a cluster as a node."""
    from argosy.cli.cluster_config import process_flags
    from argosy.cli.startup import other_cni, processes
    from argosy.deploy.join import bootstrap, tokens
    from argosy.deploy.lifecycle import cleanup
    from argosy.deploy.lifecycle.crash_safety import transitions, unfinished
    from argosy.deploy.machine import preflight
    from argosy.deploy.network import own_addresses
    from argosy.deploy.spec.cluster import ClusterConfig, NodeConfig
    from argosy.deploy.spec.layout import Layout

    preflight.check_root()
    layout, progress = Layout(name), Progress()
    address = bootstrap.parse_server(server)
    parsed = tokens.parse(token)
    flag_values.check_proxy_mode(proxy_mode)
    registries = tuple(registry or ())
    flag_values.check_registries(registries)
    further = process_flags.read(flag or [])
    cpus, memory_bytes = flag_values.node_size(node_cpus, node_memory, 1)
    labels, taints = node_options.checked(node_label, node_taint)
    own = NodeConfig(node_name, 1, cpus, memory_bytes, labels=labels, taints=taints)
    own = _in_cloud(own, cloud, metadata_url) if cloud or metadata_url else replace(own, name=_node_name(node_name))
    alone = ClusterConfig(name, stores=0, apiservers=0, nodes=(own,), proxy_mode=proxy_mode, registries=registries)
    alone = replace(alone, flags=further, kubelet=kubelet_file.read(kubelet_config))
    kubelet_file.check(alone, own)
    with transitions.changing(layout, unfinished.STARTS) as change:
        if _follows(layout, address, parsed, progress, change):
            return
        _make_room(layout, progress)
        preflight.check(uplink=False)
        preflight.check_file_system(alone)
        ips = own_addresses.known(node_ip, "--node-ip", towards=address[0])
        preflight.check_node_network(ips[0])
        with progress.step(f"{server} admits node {own.name}"):
            identity = _request_identity(address, parsed, own.name, ips[0])
        config = own_addresses.placed(_member_config(alone, identity.info), ips, "--node-ip", are_given=bool(node_ip))
        try:
            preflight.check_tunnel(config)
            preflight.check_firewall(config, is_ignored=ignore_firewall)
            change.begin("join")
            bootstrap.write(layout, own.name, identity)
            processes.start(layout, config, progress)
        except BaseException:
            cleanup.remove(layout)
            raise
        processes.wait(layout, config, progress)
    other_cni.say_what_is_left(config)
    _say_joined(name, own.name, progress)


def _say_joined(name: str, node: str, progress: Progress) -> None:
    which = places.which(name)
    print(f"This machine joined as node {node!r} after {progress.total_s():.1f} s.")
    print(f"    {own_name()} status{which}    # show its processes")
    print(f"    {own_name()} down{which}    # leave the cluster; then run `kubectl delete node {node}`")


def _node_name(asked: str) -> str:
    """Return the requested node name, or the short hostname. Raises ValueError if it is not a valid name."""
    from argosy.deploy.spec.layout import check_name

    if asked:
        return check_name(asked)
    found = socket.gethostname().partition(".")[0].lower()
    try:
        return check_name(found)
    except ValueError:
        raise ValueError(
            f"this machine's hostname, {found!r}, is not a valid node name; pass one with --node-name"
        ) from None


def _in_cloud(node: NodeConfig, cloud: str, url: str) -> NodeConfig:
    """Return the node with its name, labels and provider ID from the cloud's metadata service.

    Raises ValueError or MetadataError.
    """
    import asyncio

    from argosy.deploy.spec.cluster import check_node_name
    from argosy.lookup import instance_metadata
    from argosy.wire.http import StreamHttp

    if not cloud:
        raise ValueError("--metadata-url needs --cloud")
    url = url or instance_metadata.URL
    identity = asyncio.run(instance_metadata.service(cloud, StreamHttp(), url).identity())
    return replace(
        node,
        name=check_node_name(node.name or identity.name),
        labels=(*map("=".join, identity.placement.labels().items()), *node.labels),
        flags=("--provider-id", identity.provider_id, "--cloud", cloud, "--metadata-url", url),
    )


def _follows(layout: Layout, server: tuple[str, int], token: JoinToken, progress: Progress, change: Change) -> bool:
    """Finish an interrupted join of that cluster, or follow it to its new address. Return whether either applied.

    Raises JoinError, DiscoveryError.
    """
    import asyncio
    from pathlib import Path

    from argosy.cli.startup import processes, resume
    from argosy.deploy.join import bootstrap, tokens
    from argosy.deploy.lifecycle import launch
    from argosy.deploy.spec import cluster
    from argosy.wire.http import StreamHttp

    existing = cluster.load(layout)
    if existing is None or existing.has_control_plane:
        return False
    node = existing.nodes[0].name
    ca_file = f"{layout.node(node)}/pki/ca.crt"
    if tokens.pin_of(Path(ca_file).read_bytes()) != token.pin:
        return False
    info = asyncio.run(bootstrap.ask_info(StreamHttp(), server, token))
    has_moved = info.grpc_servers != existing.api_servers
    if not has_moved and not resume.is_joining(layout, ca_file, token):
        return False
    change.begin("join")
    config = replace(existing, api_servers=info.grpc_servers)
    if has_moved and launch.is_running(layout):
        with progress.step(f"node {node} stops"):
            launch.halt(layout)
    processes.start(layout, config, progress)
    processes.wait(layout, config, progress)
    if has_moved:
        address = info.server.removeprefix("https://")
        print(f"Node {node!r} now connects to its cluster at {address}; nothing else changed.")
    else:
        _say_joined(layout.name, node, progress)
    return True


def _make_room(layout: Layout, progress: Progress) -> None:
    """Remove leftovers of that name. Raises ValueError if this machine has a cluster of that name."""
    from argosy.deploy.lifecycle import cleanup, launch
    from argosy.deploy.spec import cluster

    existing = cluster.load(layout)
    which = places.which(layout.name)
    if existing is None:
        cleanup.remove_leftovers(layout, progress.step)
        return
    if existing.has_control_plane:
        raise ValueError(
            f"this machine has a control plane called {layout.name!r}; choose another --name for the node"
        )
    start_it = "" if launch.is_running(layout) else f" run `argosy up{which}` to start it;"
    raise ValueError(
        f"this machine has already joined, as node {existing.nodes[0].name};{start_it} run `argosy down{which}` to "
        "leave"
    )


def _request_identity(server: tuple[str, int], token: JoinToken, node: str, node_ip: str) -> Identity:
    """Exchange the join token for the node's credentials. Raises JoinError or DiscoveryError."""
    import asyncio

    from argosy.deploy.join import bootstrap
    from argosy.host import real_host
    from argosy.wire.http import StreamHttp

    return asyncio.run(bootstrap.join(StreamHttp(), real_host().clock, server, token, node, node_ip))


def _member_config(alone: ClusterConfig, cluster: ClusterInfo) -> ClusterConfig:
    """Return the node's config completed with the cluster-wide settings that the control plane reported."""
    return replace(
        alone,
        api_servers=cluster.grpc_servers,
        cluster_cidr=cluster.cluster_cidr,
        service_cidr=cluster.service_cidr,
        cluster_dns=cluster.cluster_dns,
        cluster_domain=cluster.cluster_domain,
        cni=cluster.cni,
    )
