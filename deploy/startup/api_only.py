"""`argosy up --api-only`: starts a control plane without real nodes or root, for tests that need no containers."""

import os

from argosy.deploy.lifecycle import cleanup, launch
from argosy.deploy.spec.cluster import ClusterConfig
from argosy.deploy.spec.layout import Layout
from argosy.deploy.startup import chosen_port, creation, processes
from argosy.deploy.startup.plan import Plan
from argosy.deploy.startup.reporter import Reporter


def ensure_running(layout: Layout, plan: Plan, progress: Reporter, *, is_resumed: bool) -> bool:
    """Start the cluster unless it runs, and return whether it did run.

    Set `is_resumed` if an earlier start was interrupted, so that a running cluster may not be ready yet. Raises
    ValueError, LaunchError or StartupTimeoutError.
    """
    was_running = plan.creation is None and launch.is_running(layout)
    config = plan.config if was_running else _start(layout, plan, progress)
    if was_running and is_resumed:
        _await_ready(layout, config)
    # Connecting would slow down the start of every other cluster.
    if any(flag.startswith("--encryption-provider-config") for flags in config.flags.values() for flag in flags):
        from argosy.deploy.lifecycle.store import decryption

        if problem := decryption.find_cluster_problem(layout, config):
            progress.say(f"Warning: {problem}")
    return was_running


def _start(layout: Layout, plan: Plan, progress: Reporter) -> ClusterConfig:
    """Start the cluster's single process, wait until it is ready, and return the saved configuration."""
    from argosy.deploy.lifecycle.api_only import PendingControlPlane
    from argosy.deploy.lifecycle.credentials import user_kubeconfigs

    config, starting = plan.config, PendingControlPlane(layout)
    try:
        with progress.step("certificates and configuration", to="write the cluster's files"):
            if plan.creation is not None:
                config = creation.save_new_cluster(layout, config, plan.creation, progress.note)
            config = chosen_port.start_on_free_port(
                layout, config, starting.prepare, progress.note, may_move=plan.may_move_port
            )
            notes = user_kubeconfigs.add_cluster_context(os.environ, layout, f"https://127.0.0.1:{config.port}")
        for note in notes:
            progress.say(note)
        with progress.step("the API server is ready", to="start the API server"):
            starting.start_and_wait()
        if config.hollow_nodes:
            with progress.step(f"{config.hollow_nodes} hollow nodes are Ready", to="start the hollow nodes"):
                _await_ready(layout, config)
    except BaseException:
        starting.cancel()
        if plan.creation is not None and not os.path.exists(layout.config_file):
            cleanup.remove_cluster(layout)
        raise
    return config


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
