"""Starts a cluster's processes and waits for them, for `argosy up`, `argosy server` and `argosy join`.

Control planes and nodes start the same way on every machine. The configuration says which of them run on this one.
"""

import contextlib
import itertools
import os
from typing import TYPE_CHECKING, Any

from argosy._base.errors import describe_error
from argosy._base.well_known import cluster_name_flag
from argosy.deploy.linux import time_limits
from argosy.deploy.spec.admin_kubeconfig import api_url
from argosy.deploy.startup import repairs
from argosy.deploy.startup.reporter import Reporter

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine, Sequence
    from concurrent.futures import Future

    from argosy._sdk.client import Client
    from argosy.deploy.lifecycle.head_start import PrestartedSupervisor
    from argosy.deploy.spec.cluster import ClusterConfig, ControlPlaneEndpoint
    from argosy.deploy.spec.external_etcd import EtcdTlsFiles
    from argosy.deploy.spec.layout import Layout

READY_TIMEOUT_S = time_limits.DEFAULT_WAIT_S
HOLLOW_NODES_TIMEOUT_S = 600.0
SUPERVISOR_POLL_S = 1.0
CHECKS_PER_ETCD_CHECK = 5
CHECKS_BEFORE_EXPLAINING = 15
"""A start that takes this many polls may be waiting for an etcd whose members differ. Most end sooner."""


def start_processes(
    layout: Layout,
    config: ClusterConfig,
    progress: Reporter,
    files: EtcdTlsFiles | None = None,
    *,
    is_changed: bool = False,
    prestarted: PrestartedSupervisor | None = None,
) -> None:
    """Start the cluster's processes and write the built-in images to disk. Reconfigure a running cluster if
    `is_changed`. `files` are the credentials of an external etcd. `prestarted` is a prestarted process that becomes
    the supervisor if one is needed.
    """
    from argosy.deploy.lifecycle import image_loading, launch
    from argosy.deploy.lifecycle.crash_safety import transitions
    from argosy.deploy.lifecycle.credentials import user_kubeconfigs
    from argosy.deploy.lifecycle.host_access import published_ports
    from argosy.deploy.machine import address_change
    from argosy.deploy.nodes import node
    from argosy.deploy.spec import external_etcd

    address_change.check_has_addresses(config)
    repairs.repair_or_refuse(layout, config, progress)
    running = launch.is_running(layout)
    notes = []
    with progress.step("certificates and configuration", to="write the cluster's files"):
        launch.write_cluster_files(config, layout)
        if files is not None:
            external_etcd.install_tls_files(layout, files)
        if config.has_control_plane:
            notes = user_kubeconfigs.add_cluster_context(os.environ, layout, api_url(config))
    for note in notes:
        progress.say(note)
    if not running:
        if config.endpoint is not None:
            from argosy.deploy.lifecycle.store import stale_plane

            stale_plane.check_still_member(layout, config)
        published_ports.check_ports_before_start(layout, config)
        with progress.step(f"{_describe_components(config)} start", to="start the components"):
            transitions.start_supervisor(layout, prestarted)
    elif is_changed:
        from argosy.deploy.lifecycle import registry_update

        with progress.step("the changes are applied", to="apply the changes"):
            launch.apply_config(config, layout)
            registry_update.update_node_registries(layout, config)
    if config.nodes or config.node_groups:
        image_loading.ensure_builtin_archive(layout)
        node.compile_packages()


def _describe_components(config: ClusterConfig) -> str:
    """Describe the cluster components that are being started, for the progress message."""
    if not config.has_control_plane:
        return "the node's container runtime, kubelet and proxy"
    if config.is_on_lan:
        return "network, etcd, control plane and nodes"
    return "etcd and control plane"


def wait_for_cluster(
    layout: Layout, config: ClusterConfig, progress: Reporter, ready_s: float = READY_TIMEOUT_S
) -> None:
    """Wait until the API server responds, this machine's nodes are Ready and all other processes run.

    Images are loaded in the meantime. Raises StartupTimeoutError on timeout, and LaunchError if the supervisor exits
    or a process keeps crashing.
    """
    import asyncio
    import threading
    from concurrent.futures import ThreadPoolExecutor

    from argosy.deploy.images import local_registry
    from argosy.deploy.lifecycle import bring_up, image_loading, launch
    from argosy.deploy.lifecycle.host_access import reachability
    from argosy.deploy.nodes import initial_images

    ready_s = time_limits.step_timeout_s(ready_s)
    if config.endpoint is not None:
        from argosy.deploy.lifecycle.store import control_planes

        is_new = not config.etcd_members[0].serves
        with (
            progress.step("its etcd member has caught up", to="sync the new etcd member")
            if is_new
            else contextlib.nullcontext()
        ):
            control_planes.finish_member_setup(layout, config)
    failed = threading.Event()
    with ThreadPoolExecutor(max_workers=1) as pool:
        loading = pool.submit(image_loading.sync_node_images, layout, _nodes_to_wait_for(config), failed.is_set)
        try:
            asyncio.run(_wait_supervised(layout, config, progress, ready_s, loading))
        except BaseException as error:
            failed.set()
            if isinstance(error, bring_up.StartupTimeoutError) and (causes := _find_causes(layout, config)):
                raise bring_up.StartupTimeoutError("\n".join([describe_error(error), *causes])) from None
            raise
        try:
            loading.result()
        except image_loading.LoadedImagesFailed as error:
            # One image that does not fit must not keep a cluster from starting.
            progress.say(f"Warning: {error}.", is_problem=True)
    with progress.step("every process runs", to="start all processes"):
        launch.wait_until_healthy(layout)
        local_registry.wait_until_ready(layout, config)
    for name in (node.name for node in config.nodes if node.crashed and not node.leaving):
        start = f"argosy node start {name}{cluster_name_flag(layout.name)}"
        progress.note(f"{name} is crashed, and stays down until `{start}`.")
    if config.nodes and initial_images.is_usable(config):
        initial_images.start_filling_store(layout)
    reachability.print_access_info(layout, config)
    if config.endpoint is not None:
        _await_endpoint(layout, config.endpoint, progress)


def _find_causes(layout: Layout, config: ClusterConfig) -> list[str]:
    """Return what may explain a start that timed out, such as a wrong clock or a lost majority."""
    from argosy.deploy.lifecycle.crash_safety import accidents
    from argosy.deploy.lifecycle.store import store_health

    found = [item.text for item in accidents.find_accidents(layout, config, is_running=True)]
    return found or [problem.text for problem in store_health.find_problems(layout, config)]


def _await_endpoint(layout: Layout, endpoint: ControlPlaneEndpoint, progress: Reporter) -> None:
    """Wait for the virtual IP to respond, or raise LaunchError.

    An unreachable load balancer only causes a note, because it may be set up later.
    """
    from argosy.deploy.lifecycle import launch
    from argosy.deploy.linux import netns
    from argosy.deploy.linux.polling import wait_until

    def answers() -> bool:
        return all(netns.is_port_open("", endpoint.host, port) for port in (endpoint.port, endpoint.port + 1))

    if endpoint.is_virtual:
        with progress.step(f"{endpoint} is reachable", to=f"reach {endpoint}"):
            if not wait_until(answers, time_limits.step_timeout_s(launch.HEALTHY_TIMEOUT_S), launch.SLOW_POLL_S):
                logs = f"`argosy logs failover-1{cluster_name_flag(layout.name)}`"
                raise launch.LaunchError(f"{endpoint} is not reachable; see {logs} for the reason")
    elif not answers():
        progress.note(f"{endpoint} and the next port must forward to the control planes, but do not yet.")


async def _wait_supervised(
    layout: Layout, config: ClusterConfig, progress: Reporter, ready_s: float, loading: Future[Any]
) -> None:
    from argosy._base.host import real_host
    from argosy.deploy.lifecycle import image_loading, launch

    checks, clock = itertools.count(1), real_host().clock
    begun_s = clock.monotonic()

    def check() -> None:
        launch.check_for_crashes(layout, clock.monotonic() - begun_s)
        if (count := next(checks)) % CHECKS_PER_ETCD_CHECK == 0:
            from argosy.deploy.lifecycle.store import divergence

            divergence.check_not_diverged(layout, config)
        if count == CHECKS_BEFORE_EXPLAINING and config.endpoint is not None:
            # The other machines may still come up, so this is no reason to give up.
            for cause in _find_causes(layout, config):
                progress.say(f"Still waiting: {cause.removesuffix('.')}.", is_problem=True)
        if loading.done():  # Without the built-in images no sandbox starts.
            with contextlib.suppress(image_loading.LoadedImagesFailed):
                loading.result()

    await wait_while_checking(_wait_ready(layout, config, progress, ready_s), check)


async def wait_while_checking(waiting: Coroutine[Any, Any, None], check: Callable[[], None]) -> None:
    """Await `waiting` while calling `check` periodically in a thread. An exception from either ends the wait."""
    import asyncio

    from argosy._base.tasks import background

    async def keep_checking() -> None:
        while True:
            await asyncio.sleep(SUPERVISOR_POLL_S)
            await asyncio.to_thread(check)

    await background.wait_first(waiting, keep_checking())


async def _wait_ready(layout: Layout, config: ClusterConfig, progress: Reporter, ready_s: float) -> None:
    from argosy.deploy.lifecycle import addons, bring_up
    from argosy.deploy.lifecycle.crash_safety import node_boots
    from argosy.deploy.lifecycle.store import decryption

    names = _nodes_to_wait_for(config)
    api = bring_up.create_client(layout, config)
    try:
        if config.has_control_plane:
            with progress.step("the API server is ready", to="start the API server"):
                await bring_up.wait_for_api_server(api, layout.api_sockets(config.apiservers), ready_s)
            if problem := await decryption.find_problem(api):  # The next steps may time out because of it.
                progress.say(f"Warning: {problem}")
            await bring_up.ensure_builtin_objects(api, layout, config)
        running = [node.name for node in config.nodes if node.should_run]
        await copy_former_host_files(api, layout, config, running, progress, ready_s)
        if names:
            what = f"{len(names)} nodes are" if len(names) > 1 else f"node {names[0]} is"
            with progress.step(f"{what} {target_node_state(config)}", to="start the nodes"):
                await node_boots.wait_for_nodes_ready(api, layout, config, names, ready_s)
            if config.has_control_plane:
                await bring_up.ensure_node_labels(api, config)
            await wait_pods(api, layout, names, progress)
        if config.hollow_nodes:
            with progress.step(f"{config.hollow_nodes} hollow nodes are Ready", to="start the hollow nodes"):
                await bring_up.wait_hollow_nodes(api, config.hollow_nodes, max(HOLLOW_NODES_TIMEOUT_S, ready_s))
        if config.has_gateway_api:
            with progress.step("Gateways are served", to="start the Gateway controller"):
                await addons.await_gateway_class(api, layout)
        if config.has_control_plane:
            await bring_up.wait_for_readyz(api, ready_s)
    finally:
        await api.close()


async def copy_former_host_files(
    api: Client, layout: Layout, config: ClusterConfig, names: Sequence[str], progress: Reporter, ready_s: float
) -> None:
    """Give these nodes the host's files that their volumes saw before 0.9.0. Raises StartupTimeoutError or OSError.

    Call this before waiting until they are Ready, because the pod of a CNI plugin may have such a volume.
    """
    from argosy.deploy.nodes import former_view

    if former_view.has_former_view(config):
        from argosy.deploy.startup.former_host_files import migration

        await migration.migrate_nodes(api, layout, names, progress, ready_s)


def target_node_state(config: ClusterConfig) -> str:
    """Return the words with which progress messages describe a started node.

    That is "Ready", or "waiting for a CNI plugin" if the user must install the pod network.
    """
    return "Ready" if config.has_builtin_cni else "waiting for a CNI plugin"


async def wait_pods(api: Client, layout: Layout, names: Sequence[str], progress: Reporter) -> None:
    """Wait until the pods on the freshly booted nodes in `names` are running again. Late pods get a note."""
    from argosy.deploy.lifecycle.crash_safety import node_boots

    if late := await node_boots.wait_for_restarted_pods(api, layout, names):
        shown = ", ".join(late[:3]) + (" and others" if late[3:] else "")
        progress.note(
            f"these pods are not running again yet: {shown}. Run `argosy why "
            f"-A{cluster_name_flag(layout.name)}` on a control plane to see why."
        )


def _nodes_to_wait_for(config: ClusterConfig) -> list[str]:
    """Return the names of the nodes to wait for, which excludes crashed nodes and autoscaled ones."""
    return [node.name for node in config.nodes if node.should_run and not node.group]
