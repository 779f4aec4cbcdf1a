"""Locks a cluster, makes the plan of `argosy up`, and carries it out."""

import os
from dataclasses import dataclass, replace
from typing import Final

from argosy._base import well_known
from argosy._base.optional_dependencies import require_linux
from argosy.deploy.lifecycle import cleanup
from argosy.deploy.lifecycle.crash_safety import transitions, unfinished
from argosy.deploy.lifecycle.head_start import PrestartedSupervisor
from argosy.deploy.spec import cluster, restore_marker
from argosy.deploy.spec.cluster import ClusterConfig
from argosy.deploy.spec.layout import Layout
from argosy.deploy.startup import api_only, chosen_port, creation, manifests, processes, removals, repairs, resume
from argosy.deploy.startup.options import UpOptions
from argosy.deploy.startup.plan import Plan, is_api_only, make_plan
from argosy.deploy.startup.reporter import Reporter
from argosy.deploy.startup.request import Request, read_request

STORAGE_CLASS_TIMEOUT_S: Final = 30.0


@dataclass(frozen=True)
class Started:
    """A cluster that is up."""

    config: ClusterConfig
    was_running: bool = False
    """Whether it is an API-only cluster that already ran."""


def start_cluster(
    options: UpOptions,
    progress: Reporter,
    prestarted: PrestartedSupervisor | None,
    *,
    is_copy_on_any_port: bool = False,
) -> Started:
    """Create a cluster or start what does not run of it, and wait until it is ready."""
    request = read_request(options)
    layout = Layout(request.options.name)
    # This reading only chooses the lock and the namespaces. The plan reads the cluster again under the lock.
    known = cluster.load_config(layout)
    restore_marker.clear_interrupted_restore(layout)
    if is_api_only(request.options, known):
        return _start_api_only(layout, request, progress, is_copy_on_any_port=is_copy_on_any_port)
    if request.options.in_memory:
        raise ValueError("--in-memory requires --api-only: a cluster with nodes is stored on disk")
    require_linux("a cluster with nodes", "add --api-only, or use a Linux VM or container")
    uplink = _prepare_host(layout, request.options.uplink, known, progress)
    with transitions.begin_change(layout, unfinished.COMMANDS_ALLOWING_RESTART) as change:
        existing = cluster.load_config(layout)
        _check_machine(existing, uplink=uplink)
        plan = _record(layout, make_plan(request, existing, progress.note, uplink=uplink), change, progress)
        unused = iter([prestarted])  # That process can become only one supervisor.

        def start(config: ClusterConfig) -> None:
            _start_with_nodes(layout, replace(plan, config=config), progress, next(unused, None))

        may_move = plan.may_move_port or is_copy_on_any_port
        config = chosen_port.start_on_free_port(layout, plan.config, start, progress.note, may_move=may_move)
        _record_file_settings(layout, plan)
    resume.rerun_interrupted_commands(layout, progress)
    for text in plan.closing_notes:
        progress.note(text)
    return Started(config)


def _start_api_only(layout: Layout, request: Request, progress: Reporter, *, is_copy_on_any_port: bool) -> Started:
    with transitions.begin_change(layout, (*unfinished.START_COMMANDS, "upgrade")) as change:
        is_resumed = bool(unfinished.list_unfinished(layout, unfinished.START_COMMANDS))
        plan = make_plan(request, cluster.load_config(layout), progress.note)
        plan = replace(plan, is_copy_on_any_port=is_copy_on_any_port)
        if plan.creation is not None:
            cleanup.remove_leftovers(layout, progress.step)
        steps = resume.record_start(layout, change, "up", plan.steps)
        if plan.creation is None:
            repairs.repair_or_refuse(layout, plan.config, progress)
        was_running = api_only.ensure_running(layout, plan, progress, is_resumed=is_resumed)
        config = cluster.require_config(layout)
        manifests.apply_manifests(layout, config, plan.objects or manifests.read_manifests(steps.manifests), progress)
        _record_file_settings(layout, plan)
    return Started(config, was_running)


def _record_file_settings(layout: Layout, plan: Plan) -> None:
    # This comes last, so that a command that is run again after an interruption finds the same removals.
    if plan.file_settings is not None:
        removals.record_settings(layout, plan.file_settings)


def _prepare_host(layout: Layout, uplink: bool | None, known: ClusterConfig | None, progress: Reporter) -> bool:
    """Enter the namespaces of a rootless cluster unless this is root, and return whether to give it outbound access.

    Raises PreflightError or RootlessError if this user cannot run nodes.
    """
    from argosy.deploy.machine import preflight
    from argosy.deploy.rootless import limits, namespaces

    wanted = uplink if uplink is not None else preflight.has_default_route()
    if os.geteuid() != 0:
        preflight.check_can_run_rootless(uplink=known.uplink if known else wanted)
        if known is None and os.path.exists(f"{well_known.SYSTEM_STATE_ROOT}/{layout.name}"):
            progress.note(f"root also has a cluster {layout.name!r}. This is another, and takes its kubectl context.")
        namespaces.enter(layout)
    return wanted and (bool(uplink) or limits.can_open_tun())


def _check_machine(existing: ClusterConfig | None, *, uplink: bool) -> None:
    from argosy.deploy.machine import preflight

    if existing is None or existing.nodes or existing.is_on_lan:
        preflight.check_can_run_nodes(uplink=uplink and (existing is None or existing.is_on_lan))
    else:
        preflight.check_can_run_control_plane()


def _record(layout: Layout, plan: Plan, change: unfinished.ChangeTracker, progress: Reporter) -> Plan:
    """Record the start and save a new cluster. Return the plan with the steps that an interrupted start left."""
    config = plan.config
    if plan.creation is not None:
        from argosy.deploy.network import network
        from argosy.deploy.startup import network_choice

        # What remains of an earlier cluster includes its records, so it goes before this start is recorded.
        cleanup.remove_leftovers(layout, progress.step)
        network.check_names_are_free(layout, config)
        config = network_choice.join_docker_network(config)
    steps = resume.record_start(layout, change, "up", plan.steps)
    if plan.creation is not None:
        config = creation.save_new_cluster(layout, config, plan.creation, progress.note)
    return replace(plan, config=config, steps=steps)


def _start_with_nodes(
    layout: Layout, plan: Plan, progress: Reporter, prestarted: PrestartedSupervisor | None
) -> None:
    """Start the processes and take the plan's further steps. Each is safe to repeat after an interruption."""
    config, steps = plan.config, plan.steps
    if config.network:
        from argosy.deploy.startup import network_choice

        network_choice.follow_docker_network(config)
    if steps.registries is not None:
        from argosy.deploy.config import registry_hosts

        registry_hosts.save(layout, steps.registries)
    processes.start_processes(
        layout, config, progress, steps.etcd_files, is_changed=steps.is_changed, prestarted=prestarted
    )
    config = resume.finish_member_changes(layout, config, progress)
    processes.wait_for_cluster(layout, config, progress)
    if steps.storage_class:
        _ensure_storage_class(layout, config, steps.storage_class)
    manifests.apply_manifests(layout, config, plan.objects, progress)
    if steps.stores is not None and config.stores:
        from argosy.deploy.lifecycle.store import store_members

        store_members.resize(layout, steps.stores, progress.step)
    if steps.faults:
        from argosy.deploy.faults import configured_faults

        configured_faults.start_schedule(layout, steps.faults)
    if config.network:
        network_choice.hold_docker_network(config, progress)


def _ensure_storage_class(layout: Layout, config: ClusterConfig, name: str) -> None:
    """Create the StorageClass if it is missing. Raises StartupTimeoutError on timeout."""
    import asyncio

    from argosy.deploy.lifecycle import bring_up, storage_class

    async def run() -> None:
        async with bring_up.create_client(layout, config) as api:
            await bring_up.retry_until_done(
                lambda: storage_class.ensure_storage_class(api, name),
                f"no StorageClass {name}",
                STORAGE_CLASS_TIMEOUT_S,
            )

    asyncio.run(run())
