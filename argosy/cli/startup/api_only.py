"""`argosy up --api-only`: starts a control plane without real nodes or root, for tests that need no containers."""

from __future__ import annotations

import os
from collections.abc import Mapping
from dataclasses import fields
from typing import TYPE_CHECKING, Any, Final

from argosy._base import optional_dependencies, well_known
from argosy.cli.cluster_config import changes, flag_values, process_flags, scheduler_file, version_flags
from argosy.cli.cluster_config import cidrs as address_ranges
from argosy.cli.options import program_name
from argosy.cli.progress import Progress
from argosy.cli.startup import processes

if TYPE_CHECKING:
    from argosy.cli.cluster_config.up_options import UpOptions
    from argosy.deploy.spec.cluster import ClusterConfig
    from argosy.deploy.spec.layout import Layout

API_ONLY_FLAGS: Final = {
    "name",
    "api_only",
    "in_memory",
    "hollow_nodes",
    "ip_family",
    "kubernetes_version",
    "feature_gates",
    "upstream_timing",
    "port",
    "flag",
    "audit_policy",
    "scheduler_config",
    "image",
    "strict_version",
    "wait",
    "kubeconfig",
}
"""The flags of `argosy up` that apply to an API-only cluster."""


def resolve_config(
    layout: Layout, options: UpOptions, existing: ClusterConfig | None, cidrs: Mapping[str, Any]
) -> ClusterConfig:
    """Return the configuration of a new or existing API-only cluster. Raises ValueError for a bad or conflicting
    flag.
    `cidrs` holds the pod and Service CIDRs from a configuration file.
    """
    optional_dependencies.require_cluster_extra()
    if existing is None:
        return scheduler_file.install_scheduler_config(options.scheduler_config, layout, _new_config(options, cidrs))
    _check_same(existing, options, cidrs)
    scheduler_file.check_unchanged(options.scheduler_config, layout, existing)
    return version_flags.apply_at_start(existing, options.kubernetes_version, options.feature_gates)


def report_running(layout: Layout, config: ClusterConfig, *, is_resumed: bool) -> None:
    """Print that the API-only cluster is running.

    Set `is_resumed` if an earlier start was interrupted. The function then first waits until the cluster is ready,
    and raises StartupTimeoutError if that takes too long.
    """
    if is_resumed:
        _await_ready(layout, config)
    _warn_if_undecryptable(layout, config)
    print(f"Cluster {layout.name!r} is running.")


def _warn_if_undecryptable(layout: Layout, config: ClusterConfig) -> None:
    # Connecting would slow down the start of every other cluster.
    if any(flag.startswith("--encryption-provider-config") for flags in config.flags.values() for flag in flags):
        from argosy.deploy.lifecycle.store import decryption

        if problem := decryption.find_cluster_problem(layout, config):
            print(f"Warning: {problem}")


def start(layout: Layout, config: ClusterConfig, new: UpOptions | None, default_port: int) -> None:
    """Start the single process of an API-only cluster, wait until it is ready, and print how to use it.

    `new` holds the `argosy up` flags if the cluster is being created, and is None if it exists. Raises ValueError or
    LaunchError.
    """
    from argosy._base.well_known import context_name
    from argosy.deploy.lifecycle import audit, cleanup, launch
    from argosy.deploy.lifecycle.api_only import PendingControlPlane
    from argosy.deploy.lifecycle.credentials import user_kubeconfigs

    progress = Progress()
    starting = PendingControlPlane(layout)
    try:
        with progress.step("certificates and configuration", to="write the cluster's files"):
            if new is not None:
                config = audit.install_policy(new.audit_policy, layout, config)
                config = launch.reserve_port(config, layout, new.port, default_port)
            starting.prepare(config)
            notes = user_kubeconfigs.add_cluster_context(os.environ, layout, f"https://127.0.0.1:{config.port}")
        for note in notes:
            print(note)
        with progress.step("the API server is ready", to="start the API server"):
            starting.start_and_wait()
        if config.hollow_nodes:
            with progress.step(f"{config.hollow_nodes} hollow nodes are Ready", to="start the hollow nodes"):
                _await_ready(layout, config)
    except BaseException:
        starting.cancel()
        if new is not None and not os.path.exists(layout.config_file):
            cleanup.remove_cluster(layout)
        raise
    _warn_if_undecryptable(layout, config)
    context, which = context_name(layout.name), well_known.cluster_name_flag(layout.name)
    print(f"Cluster {layout.name!r} is up after {progress.elapsed_s():.1f} s; kubectl context {context!r}.")
    if well_known.is_in_container():
        print("It runs no containers.")
        return
    print("It runs no containers. Try:")
    print("    kubectl api-resources")
    print(f"    {program_name()} down{which}")


def _check_same(existing: ClusterConfig, options: UpOptions, cidrs: Mapping[str, Any]) -> None:
    """Raise ValueError for the first flag that conflicts with the existing cluster."""
    _check_flags(options)
    flag_values.reject_conflicting_flags(
        existing,
        ("--in-memory", options.in_memory, existing.in_memory),
        ("--upstream-timing", options.upstream_timing, existing.upstream_timing),
        ("--hollow-nodes", options.hollow_nodes is not None, options.hollow_nodes == existing.hollow_nodes),
        address_ranges.compare_ip_family(existing, options.ip_family),
        *(
            (address_ranges.CIDR_FIELDS[key], True, value == getattr(existing, key))
            for key, value in address_ranges.normalize_cidrs(cidrs).items()
        ),
        ("--port", options.port != 0, options.port == existing.port),
        (
            "--flag",
            bool(options.flag),
            changes.has_flags(existing, process_flags.parse_process_flags(options.flag or [])),
        ),
    )


def _await_ready(layout: Layout, config: ClusterConfig) -> None:
    """Wait for the API server and the hollow nodes. Raises StartupTimeoutError, or LaunchError after a crash."""
    import asyncio

    from argosy.deploy.lifecycle import bring_up
    from argosy.deploy.lifecycle.api_only import check_components

    async def wait() -> None:
        async with bring_up.create_client(layout, config) as api:
            await bring_up.wait_for_api_server(api, layout.api_sockets(1), processes.READY_TIMEOUT_S)
            if config.hollow_nodes:
                await bring_up.wait_hollow_nodes(api, config.hollow_nodes, processes.HOLLOW_NODES_TIMEOUT_S)
            await bring_up.wait_for_readyz(api, processes.READY_TIMEOUT_S)

    asyncio.run(processes.wait_while_checking(wait(), lambda: check_components(layout)))


def _check_flags(options: UpOptions) -> None:
    """Raise ValueError if `argosy up --api-only` was also given a flag that only works for a cluster with nodes."""
    for item in fields(options):
        if item.name not in API_ONLY_FLAGS and getattr(options, item.name) != item.default:
            flag = "--" + item.name.replace("_", "-")
            raise ValueError(f"{flag} needs a cluster with nodes, so it cannot be combined with --api-only")


def _new_config(options: UpOptions, cidrs: Mapping[str, Any]) -> ClusterConfig:
    """Build a new API-only cluster's configuration. Raises ValueError that names the invalid flag."""
    from argosy.deploy.spec.cluster import ClusterConfig
    from argosy.deploy.spec.layout import MAX_HOLLOW_NODES
    from argosy.deploy.spec.topology import LOOPBACK

    _check_flags(options)
    hollow_nodes = options.hollow_nodes or 0
    if not 0 <= hollow_nodes <= MAX_HOLLOW_NODES:
        raise ValueError(f"--hollow-nodes {hollow_nodes}: must be between 0 and {MAX_HOLLOW_NODES}")
    config = ClusterConfig(
        options.name,
        stores=1,
        api_only=True,
        in_memory=options.in_memory,
        hollow_nodes=hollow_nodes,
        address=LOOPBACK,
        upstream_timing=options.upstream_timing,
        flags=process_flags.parse_process_flags(options.flag or []),
    )
    config = version_flags.apply_to_new(config, options.kubernetes_version, options.feature_gates)
    return address_ranges.assign_cidrs(config, options.ip_family, cidrs, 0)
