"""`argosy join`: makes this machine a node of a cluster whose control plane runs elsewhere."""

import os
import socket
from dataclasses import replace
from typing import TYPE_CHECKING, Annotated

import typer

from argosy._base import well_known
from argosy._base.well_known import CLUSTER_NAME_ENV_VAR
from argosy.cli import cluster_flags, other_cni
from argosy.cli.help_layout import GroupedFlagsCommand
from argosy.cli.machines import node_options
from argosy.cli.options import DEFAULT_NAME, WaitOption, program_name
from argosy.cli.progress import Progress
from argosy.deploy.startup.settings import flag_values, kubelet_file, process_flags

if TYPE_CHECKING:
    from argosy.deploy.join.bootstrap import NodeIdentity
    from argosy.deploy.join.cluster_info import ClusterInfo
    from argosy.deploy.join.tokens import JoinToken
    from argosy.deploy.lifecycle.crash_safety.unfinished import ChangeTracker
    from argosy.deploy.spec.cluster import ClusterConfig, NodeConfig
    from argosy.deploy.spec.layout import Layout

_NODE_IP_HELP = (
    "IP address that other machines use to reach this one, one per IP family. [default: the address "
    "on the route to the server]"
)


def register(app: typer.Typer) -> None:
    """Add the `argosy join` command to the CLI."""
    app.command("join", cls=GroupedFlagsCommand)(join)


def join(
    server: Annotated[str, typer.Argument(help="Address of the control plane.", metavar="HOST:PORT")],
    token: Annotated[str, typer.Option(help="Join token from `argosy server` or `argosy token create`.")],
    name: Annotated[
        str, typer.Option("--name", envvar=CLUSTER_NAME_ENV_VAR, help="Name of the cluster on this machine.")
    ] = DEFAULT_NAME,
    node_name: Annotated[str, typer.Option(help="Name of the node. [default: the hostname]")] = "",
    node_ip: Annotated[str, typer.Option(help=_NODE_IP_HELP)] = "",
    node_cpus: Annotated[float, typer.Option(help="Number of CPUs. 0 means all of the host's CPUs.")] = 0.0,
    node_memory: Annotated[str, typer.Option(help="Memory, such as 4Gi. Defaults to all of the host's memory.")] = "",
    node_label: cluster_flags.NodeLabelsOption = None,
    node_taint: cluster_flags.NodeTaintsOption = None,
    cloud: node_options.CloudOption = "",
    metadata_url: node_options.MetadataUrlOption = "",
    proxy_mode: Annotated[str, typer.Option(help=cluster_flags.PROXY_MODE_HELP)] = "iptables",
    upstream_timing: cluster_flags.UpstreamTimingOption = False,
    registry: cluster_flags.RegistryOption = None,
    flag: cluster_flags.FlagOption = None,
    kubelet_config: cluster_flags.KubeletConfigOption = "",
    ignore_firewall: node_options.IgnoreFirewallOption = False,
    wait: WaitOption = "",
) -> None:
    """Join this machine to a cluster as a node."""
    from argosy.deploy.join import bootstrap, tokens
    from argosy.deploy.lifecycle import cleanup
    from argosy.deploy.lifecycle.crash_safety import transitions, unfinished
    from argosy.deploy.machine import preflight
    from argosy.deploy.network import host_addresses
    from argosy.deploy.spec.cluster import ClusterConfig, NodeConfig
    from argosy.deploy.spec.layout import Layout
    from argosy.deploy.startup import processes

    preflight.check_root()
    layout, progress = Layout(name), Progress()
    address, parsed = bootstrap.parse_server(server), tokens.parse_token(token)
    flag_values.check_proxy_mode(proxy_mode)
    flag_values.check_registries(registries := tuple(registry or ()))
    flags = process_flags.parse_process_flags(flag or [])
    kubelet = kubelet_file.read_kubelet_flags(kubelet_config, Progress().note)
    cpus, memory_bytes = flag_values.parse_node_size(node_cpus, node_memory, 1)
    labels, taints = node_options.validate_labels_and_taints(node_label, node_taint)
    own = NodeConfig(node_name, 1, cpus, memory_bytes, labels=labels, taints=taints)
    own = _identify_node(own, cloud, metadata_url)
    local_config = ClusterConfig(name, stores=0, apiservers=0, nodes=(own,), proxy_mode=proxy_mode, flags=flags)
    local_config = replace(local_config, registries=registries, kubelet=kubelet, upstream_timing=upstream_timing)
    kubelet_file.check_kubelet_settings(local_config, own)
    with transitions.begin_change(layout, unfinished.START_COMMANDS) as change:
        _check_same_timing(layout, upstream_timing=upstream_timing)
        if _resume_or_rejoin(layout, address, parsed, node_ip, progress, change):
            return
        _remove_leftovers(layout, progress)
        preflight.check_can_join(local_config)
        ips = host_addresses.resolve_host_addresses(node_ip, "--node-ip", towards=address[0])
        preflight.check_node_network(ips[0])
        with progress.step(f"{server} admits node {own.name}", to=f"join {server}"):
            identity = _request_identity(address, parsed, own.name, ips[0])
        config = _member_config(local_config, identity.info)
        config = host_addresses.apply_host_addresses(config, ips, "--node-ip", are_given=bool(node_ip))
        try:
            preflight.check_vxlan_support(config)
            preflight.check_firewall(config, is_ignored=ignore_firewall)
            change.begin("join")
            bootstrap.write_identity(layout, own.name, identity)
            processes.start_processes(layout, config, progress)
        except BaseException:
            cleanup.remove_cluster(layout)
            raise
        processes.wait_for_cluster(layout, config, progress)
    other_cni.print_remaining_steps(config)
    _print_joined(name, own.name, progress)


def _check_same_timing(layout: Layout, *, upstream_timing: bool) -> None:
    """Raise ValueError if `--upstream-timing` is given on a machine that has already joined without it."""
    from argosy.deploy.spec.cluster import load_config

    if (existing := load_config(layout)) is not None:
        flag_values.reject_conflicting_flags(
            existing, ("--upstream-timing", upstream_timing, existing.upstream_timing)
        )


def _print_joined(name: str, node: str, progress: Progress) -> None:
    which = well_known.cluster_name_flag(name)
    print(f"This machine joined as node {node!r} after {progress.elapsed_s():.1f} s.")
    print(f"    {program_name()} status{which}    # show its processes")
    print(f"    {program_name()} down{which}    # leave the cluster; then run `kubectl delete node {node}`")


def _node_name(requested: str) -> str:
    """Return the requested node name, or the short hostname. Raises ValueError if it is not a valid name."""
    from argosy.deploy.spec.layout import check_name

    if requested:
        return check_name(requested)
    found = socket.gethostname().partition(".")[0].lower()
    try:
        return check_name(found)
    except ValueError:
        raise ValueError(
            f"this machine's hostname, {found!r}, is not a valid node name; pass one with --node-name"
        ) from None


def _identify_node(node: NodeConfig, cloud: str, metadata_url: str) -> NodeConfig:
    """Return a joining node's configuration with its name filled in, which defaults to the host name.

    If `cloud` or `metadata_url` is set, the node's identity comes from the cloud's instance metadata service instead.
    """
    if cloud or metadata_url:
        return _apply_cloud_metadata(node, cloud, metadata_url)
    return replace(node, name=_node_name(node.name))


def _apply_cloud_metadata(node: NodeConfig, cloud: str, url: str) -> NodeConfig:
    """Return the node with its name, labels and provider ID from the cloud's metadata service.

    Raises ValueError or MetadataError.
    """
    import asyncio

    from argosy._servers.lookup import instance_metadata
    from argosy._wire.http import StreamHttpClient
    from argosy.deploy.spec.node_names import check_node_name, node_name_for_machine

    if not cloud:
        raise ValueError("--metadata-url needs --cloud")
    url = url or instance_metadata.DEFAULT_METADATA_URL
    identity = asyncio.run(instance_metadata.create_metadata_client(cloud, StreamHttpClient(), url).identity())
    return replace(
        node,
        name=check_node_name(node.name or node_name_for_machine(identity.name)),
        labels=(*map("=".join, identity.placement.node_labels().items()), *node.labels),
        flags=("--provider-id", identity.provider_id, "--cloud", cloud, "--metadata-url", url),
    )


def _resume_or_rejoin(
    layout: Layout, server: tuple[str, int], token: JoinToken, node_ip: str, progress: Progress, change: ChangeTracker
) -> bool:
    """Handle `argosy join` on a machine that is already a node of the token's cluster.

    Finish an interrupted join, or restart the node if its address, the control plane's or the feature gates have
    changed, or if it needs new certificates. Return True if either was done. Raises JoinError, DiscoveryError or
    HostAddressError.
    """
    import asyncio
    from pathlib import Path

    from argosy._wire import pki_checks
    from argosy._wire.http import StreamHttpClient
    from argosy.deploy.join import bootstrap, tokens
    from argosy.deploy.lifecycle import launch
    from argosy.deploy.lifecycle.crash_safety import restart_check, transitions
    from argosy.deploy.machine import address_change
    from argosy.deploy.network import host_addresses
    from argosy.deploy.spec import cluster
    from argosy.deploy.startup import processes, resume

    existing = cluster.load_config(layout)
    if existing is None or existing.has_control_plane:
        return False
    node = existing.nodes[0].name
    ca_file = f"{layout.node_dir(node)}/pki/ca.crt"
    own, serving = (f"{layout.node_pki_dir(node)}/{name}.crt" for name in ("agent", "server"))
    ca, certificate, key = map(pki_checks.read_if_present, (ca_file, own, own.removesuffix("crt") + "key"))
    has_ca = pki_checks.is_whole_pem(ca)
    if has_ca and tokens.compute_ca_hash(ca) != token.ca_hash:
        return False
    info = asyncio.run(bootstrap.fetch_cluster_info(StreamHttpClient(), server, token))
    if (
        pki_checks.is_whole_pem(certificate)
        and not has_ca
        and not pki_checks.is_issued_by(certificate, info.ca_pem.encode())
    ):
        return False
    has_moved = info.grpc_servers != existing.api_servers
    config = replace(_with_cluster_features(existing, info), api_servers=info.grpc_servers)
    if node_ip or address_change.find_lost_addresses(existing):
        ips = host_addresses.resolve_host_addresses(node_ip, "--node-ip", towards=server[0])
        config = host_addresses.apply_host_addresses(config, ips, "--node-ip", are_given=bool(node_ip))
    has_identity = has_ca and pki_checks.has_key(certificate, key) and _is_valid_now(own)
    identity = None if has_identity else _request_identity(server, token, node, existing.address)
    # The kubelet requests a serving certificate if it has none.
    needs_serving = config.addresses != existing.addresses or (os.path.exists(serving) and not _is_valid_now(serving))
    is_changed = has_moved or config.feature_gates != existing.feature_gates or identity is not None or needs_serving
    if not is_changed and not resume.has_unfinished_join(layout, ca_file, token):
        return False
    change.begin("join")
    if is_changed and transitions.prepare_stop(layout):
        credentials = [f"{layout.node_dir(node)}/pki", layout.node_pki_dir(node)]
        restart_check.check_can_start_again(layout, config, replaced=credentials)
        with progress.step(f"node {node} stops", to=f"stop node {node}"):
            launch.stop_cluster(layout)
    if identity is not None:
        bootstrap.write_identity(layout, node, identity)
    if needs_serving:
        Path(serving).unlink(missing_ok=True)
    processes.start_processes(layout, config, progress)
    processes.wait_for_cluster(layout, config, progress)
    address = info.server.removeprefix("https://")
    if is_changed:
        print(f"Node {node!r} {_describe_change(existing, config, address)}.")
    else:
        _print_joined(layout.name, node, progress)
    return True


def _describe_change(before: ClusterConfig, after: ClusterConfig, server: str) -> str:
    """Describe why a node that had already joined was restarted."""
    if after.addresses != before.addresses:
        return f"now has the address {' and '.join(after.addresses)}, and has kept its volumes"
    if after.feature_gates != before.feature_gates:
        return f"now has the feature gates of its cluster at {server}"
    if after.api_servers != before.api_servers:
        return f"now connects to its cluster at {server}; nothing else changed"
    return f"has new certificates from its cluster at {server}, and has kept its volumes"


def _is_valid_now(path: str) -> bool:
    """Return whether a certificate file can be read, and is valid by this machine's clock."""
    from argosy._base.host import RealClock
    from argosy.deploy.machine import wrong_clock

    span = wrong_clock.read_validity(path)
    return span is not None and span[0] <= RealClock().now() <= span[1]


def _remove_leftovers(layout: Layout, progress: Progress) -> None:
    """Remove anything that an earlier cluster with the same name left on this machine.

    Raises ValueError if a cluster with that name still exists here.
    """
    from argosy.deploy.lifecycle import cleanup, launch
    from argosy.deploy.spec import cluster

    existing = cluster.load_config(layout)
    which = well_known.cluster_name_flag(layout.name)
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
        "leave, which deletes its volumes"
    )


def _request_identity(server: tuple[str, int], token: JoinToken, node: str, node_ip: str) -> NodeIdentity:
    """Exchange the join token for the node's credentials. Raises JoinError or DiscoveryError."""
    import asyncio

    from argosy._wire.http import StreamHttpClient
    from argosy.deploy.join import bootstrap

    return asyncio.run(bootstrap.bootstrap_node(StreamHttpClient(), server, token, node, node_ip))


def _member_config(local_config: ClusterConfig, cluster: ClusterInfo) -> ClusterConfig:
    """Return the node's config completed with the cluster-wide settings that the control plane reported."""
    return replace(
        _with_cluster_features(local_config, cluster),
        api_servers=cluster.grpc_servers,
        cluster_cidr=cluster.cluster_cidr,
        service_cidr=cluster.service_cidr,
        cluster_dns=cluster.cluster_dns,
        cluster_domain=cluster.cluster_domain,
        cni=cluster.cni,
        upstream_timing=local_config.upstream_timing or cluster.upstream_timing,
    )


def _with_cluster_features(config: ClusterConfig, cluster: ClusterInfo) -> ClusterConfig:
    """Return the node's config with the version, gates and creating release that the control plane reported."""
    return replace(
        config,
        kubernetes_version=cluster.kubernetes_version,
        feature_gates=cluster.feature_gates,
        created_by=cluster.created_by,
    )
