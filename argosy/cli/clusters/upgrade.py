"""`argosy upgrade`: moves a running cluster to the next Kubernetes minor version."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from typing import TYPE_CHECKING, Annotated

import typer

from argosy.cli.options import DEFAULT_NAME, NameOption, WaitOption, parse_duration_flag
from argosy.cli.progress import Progress

if TYPE_CHECKING:
    from argosy.client import Client
    from argosy.deploy.spec.layout import Layout

COMMAND = "upgrade"


def register(app: typer.Typer) -> None:
    """Add the `argosy upgrade` command to the CLI."""
    app.command(COMMAND)(upgrade)


def upgrade(
    kubernetes_version: Annotated[str, typer.Option(help="The version after the cluster's, such as 1.37.")],
    name: NameOption = DEFAULT_NAME,
    timeout: Annotated[str, typer.Option(help="Timeout for draining each node, such as 30s or 10m.")] = "5m",
    force: Annotated[
        bool, typer.Option("--force", help="Skip the drains, and reboot nodes with their pods.")
    ] = False,
    wait: WaitOption = "",
) -> None:
    """Upgrade a cluster by one Kubernetes minor version.

    The control plane restarts first. Then each node is drained, rebooted and uncordoned in turn. A drain respects
    PodDisruptionBudgets, and deletes emptyDir volumes and pods without a controller. To resume an upgrade that was
    interrupted or blocked, run the command again.
    """
    import asyncio

    from argosy.deploy.lifecycle import launch
    from argosy.deploy.lifecycle.crash_safety import restart_check, transitions, unfinished
    from argosy.deploy.lifecycle.version_upgrade import control_plane, plan
    from argosy.deploy.rootless import namespaces
    from argosy.deploy.spec.layout import Layout

    layout, progress = Layout(name), Progress()
    drain_timeout_s = None if force else parse_duration_flag(timeout, "--timeout")
    plan.plan_upgrade(launch.require_config(layout), kubernetes_version)
    namespaces.enter_if_rootless(layout)
    with transitions.begin_change(layout) as change:
        before = launch.require_config(layout)
        config = plan.plan_upgrade(before, kubernetes_version)
        version, is_resumed = config.kubernetes_version, bool(unfinished.find_unfinished(layout, COMMAND))
        if not config.api_only:
            control_plane.check_supervisor(layout)
        if launch.is_running(layout) and (config != before or is_resumed or config.former_version_nodes):
            restart_check.check_can_start_again(layout, config)
        if config != before or is_resumed:
            change.begin(COMMAND)
            with progress.step(f"the control plane runs {version}", to="upgrade the control plane"):
                control_plane.restart(layout, config)
                asyncio.run(_finish_control_plane(layout))
    count = 0
    if not config.api_only:
        # The cluster's lock is not held throughout: a drain can take minutes, and the autoscaler needs that lock.
        with _hold_upgrade_lock(layout):
            count = asyncio.run(_upgrade_nodes(layout, progress, drain_timeout_s))
    if config != before or is_resumed or count:
        print(f"Cluster {name!r} runs Kubernetes {version} after {progress.elapsed_s():.1f} s.")
    else:
        print(f"Cluster {name!r} already has Kubernetes {version}.")


@contextlib.contextmanager
def _hold_upgrade_lock(layout: Layout) -> Iterator[None]:
    from argosy.deploy.lifecycle.version_upgrade.plan import UpgradeError
    from argosy.deploy.linux import locks

    with contextlib.ExitStack() as held:
        try:
            held.enter_context(locks.hold_file_lock(layout.upgrade_lock_file, wait=False))
        except BlockingIOError:
            raise UpgradeError(f"another command is upgrading cluster {layout.name!r}") from None
        yield


async def _finish_control_plane(layout: Layout) -> None:
    from argosy.deploy.lifecycle import bring_up, launch
    from argosy.deploy.lifecycle.version_upgrade import control_plane

    config = launch.require_config(layout)
    async with bring_up.create_client(layout, config) as api:
        await control_plane.finish(api, layout, config)


async def _upgrade_nodes(layout: Layout, progress: Progress, drain_timeout_s: float | None) -> int:
    """Upgrade the nodes that need it, and return their number. Without a timeout, they are not drained."""
    from argosy.deploy.lifecycle import bring_up, launch
    from argosy.deploy.lifecycle.version_upgrade import nodes
    from argosy.objects.errors import ApiError

    config = launch.require_config(layout)
    async with bring_up.create_client(layout, config) as api:
        names = await nodes.list_pending_nodes(api, config)
        for node in names:
            try:
                await _upgrade_node(api, layout, node, progress, drain_timeout_s)
            except ApiError:
                # The autoscaler may remove a node at any time, and prefers an empty one.
                if any(item.name == node and not item.leaving for item in launch.require_config(layout).nodes):
                    raise
                _boot_with_new_version(layout, node)
        if not names and config.former_version_nodes:  # The last of them has been removed.
            _boot_with_new_version(layout, "")
    return len(names)


async def _upgrade_node(
    api: Client, layout: Layout, node: str, progress: Progress, drain_timeout_s: float | None
) -> None:
    import asyncio

    from argosy.cli.startup import processes
    from argosy.deploy.lifecycle import drain, launch
    from argosy.deploy.lifecycle.crash_safety import node_boots
    from argosy.deploy.lifecycle.version_upgrade import nodes, plan

    config = launch.require_config(layout)
    version = config.kubernetes_version
    if not any(item.name == node and item.should_run for item in config.nodes):
        _boot_with_new_version(layout, node)
        await nodes.end_node(api, node)
        print(f"Note: node {node} is down. It gets {version} when it starts again.")
        return
    await nodes.begin_node(api, node)
    if node in config.former_version_nodes and drain_timeout_s is not None:
        try:
            with progress.step(f"node {node} is drained", to=f"drain node {node}"):
                lost = await nodes.drain_node(api, node, drain_timeout_s)
        except drain.DrainError as error:
            await nodes.end_node(api, node)
            again = plan.describe_command(config, version)
            raise drain.DrainError(f"{error}; fix that and run {again} again, or add --force") from None
        except asyncio.CancelledError:  # Ctrl-C
            await nodes.end_node(api, node)
            raise
        if lost:
            print(f"Note: these pods had no controller, so they are gone: {', '.join(lost)}.")
    with progress.step(f"node {node} runs {version}", to=f"upgrade node {node}"):
        _boot_with_new_version(layout, node)
        await nodes.reboot_node(api, layout, config, node)
        await node_boots.wait_for_nodes_ready(api, layout, config, [node], processes.READY_TIMEOUT_S)
        await nodes.end_node(api, node)
        await processes.wait_pods(api, layout, [node])


def _boot_with_new_version(layout: Layout, node: str) -> None:
    """Make a node's next boot use the cluster's version."""
    from argosy.deploy.lifecycle import launch
    from argosy.deploy.lifecycle.version_upgrade import plan

    with launch.lock_cluster(layout):
        launch.apply_config(plan.mark_upgraded(launch.require_config(layout), node), layout)
