"""`argosy up`: starts a cluster, or its missing parts, and waits until every node is Ready.

It runs the same control plane and nodes as `argosy server` and `argosy join`, on a virtual LAN inside this machine.
If one of those commands created the cluster, `up` restarts what it set up.
"""

from __future__ import annotations

import contextlib
import os
import sys
from collections.abc import Iterator, Sequence
from dataclasses import asdict, replace
from typing import TYPE_CHECKING, Any

import typer

from argosy._base import well_known
from argosy.cli.cluster_config.up_options import UpOptions
from argosy.cli.help_layout import GroupedFlagsCommand
from argosy.cli.options import DEFAULT_NAME, command_from_dataclass, program_name
from argosy.cli.progress import Progress

if TYPE_CHECKING:
    from argosy._sdk.manifests.reading import Manifest
    from argosy.cli.startup.resume import StartPlan
    from argosy.deploy.config.file_settings import FileSettings
    from argosy.deploy.lifecycle.head_start import PrestartedSupervisor
    from argosy.deploy.spec.cluster import ClusterConfig
    from argosy.deploy.spec.external_etcd import EtcdTlsFiles
    from argosy.deploy.spec.layout import Layout

DEFAULT_API_PORT = 6443
STORAGE_CLASS_TIMEOUT_S = 30.0


def register(app: typer.Typer) -> None:
    app.command("up", cls=GroupedFlagsCommand)(command_from_dataclass(UpOptions, up))


def up(options: UpOptions) -> None:
    """Create and start a cluster on this machine.

    The command waits until every node is Ready and adds a context to your kubeconfig. If the cluster already exists,
    it starts whatever is not running. Without root, the cluster runs in a user namespace.
    """
    if options.template:
        _up_from_template(options)
        return
    with _prestart_supervisor(options) as prestarted:
        _up(options, prestarted)


def start_quietly(options: UpOptions) -> None:
    """Do as `up` does for a cluster with nodes, but print no closing message."""
    with _prestart_supervisor(options) as prestarted:
        _up(options, prestarted, is_quiet=True)


def _up_from_template(options: UpOptions) -> None:
    plain, progress = UpOptions(options.name or DEFAULT_NAME), Progress()
    has_nodes = os.path.exists(f"{well_known.TEMPLATES_DIR}/{options.template}/images")
    with _prestart_supervisor(replace(plain, api_only=not has_nodes)) as prestarted:
        from argosy.cli.startup import template_copy
        from argosy.deploy.spec import cluster
        from argosy.deploy.spec.layout import Layout

        layout = Layout(plain.name)
        template_copy.start_copy(layout, options, progress, lambda: _up(plain, prestarted, is_quiet=True))
    if not cluster.require_config(layout).api_only:
        _print_next_steps(layout, progress)


def _prestart_supervisor(options: UpOptions) -> contextlib.AbstractContextManager[PrestartedSupervisor | None]:
    """Start the cluster's supervisor process early, so that it imports its modules while `argosy up` does other work.

    Return a context manager that yields that process. It yields None if no supervisor will be started, for example
    for an API-only cluster or without root.
    """
    if (
        options.api_only
        or sys.platform != "linux"
        or os.geteuid() != 0
        or well_known.api_sockets(options.name or DEFAULT_NAME)
    ):
        return contextlib.nullcontext()
    from argosy.deploy.lifecycle import head_start

    return head_start.PrestartedSupervisor(head_start.CONTROL_PLANE_MODULES)


def _up(options: UpOptions, prestarted: PrestartedSupervisor | None, *, is_quiet: bool = False) -> None:
    from argosy._base.optional_dependencies import require_linux
    from argosy.cli.cluster_config import changes
    from argosy.cli.startup import manifests, other_cni, resume
    from argosy.deploy.lifecycle.crash_safety import transitions, unfinished
    from argosy.deploy.machine import preflight
    from argosy.deploy.spec import cluster, external_etcd, restore_marker
    from argosy.deploy.spec.layout import Layout

    has_version_flags = bool(options.kubernetes_version or options.feature_gates)
    typed, options = options, _apply_image(options)
    file_settings = _load_file_settings(options)
    options = changes.merge_file_options(
        replace(options, name=options.name or file_settings.name or DEFAULT_NAME), file_settings
    )
    registries, objects = _registries(options, file_settings), manifests.read_manifests(options.manifests or ())
    layout, progress = Layout(options.name), Progress()
    known = cluster.load_config(layout)
    _check_versions(typed, options.kubernetes_version, file_settings.notes, known)
    if known is not None and not has_version_flags:
        options = changes.drop_unusable_file_settings(known, options)
    restore_marker.clear_interrupted_restore(layout)
    if options.api_only or (known is not None and known.api_only):
        _up_api_only(layout, options, file_settings, known, objects)
        return
    if options.in_memory:
        raise ValueError("--in-memory requires --api-only")
    require_linux("a cluster with nodes", "add --api-only, or use a Linux VM or container")
    files = external_etcd.EtcdTlsFiles(options.etcd_ca, options.etcd_certificate, options.etcd_key)
    uplink = _prepare_host(layout, options, known)
    with transitions.begin_change(layout, unfinished.COMMANDS_ALLOWING_RESTART) as change:
        existing = cluster.load_config(layout)
        if existing is None or existing.nodes or existing.is_on_lan:
            preflight.check_can_run_nodes(uplink=uplink and (existing is None or existing.is_on_lan))
        else:
            preflight.check_can_run_control_plane()
        plan = resume.StartPlan(asdict(files), registries, file_settings.storage_class, options.stores)
        if existing is None:
            config = _new_cluster(layout, options, file_settings, files, progress, uplink=uplink)
            plan = resume.record_start(layout, change, "up", replace(plan, faults=list(file_settings.faults)))
            config = _save_new(layout, config, options)
            _print_notes(file_settings)
        else:
            config = changes.apply_to_existing(existing, layout, options, file_settings)
            objects = objects or manifests.read_saved_manifests(existing)
            plan = replace(plan, is_changed=config != existing or _registries_differ(layout, registries))
            if plan.is_changed or options.stores not in (None, existing.stores):
                unfinished.check_not_interrupted(layout, unfinished.COMMANDS_FINISHED_BY_UP)
            plan = resume.record_start(layout, change, "up", plan)
        if config.network:
            from argosy.cli.startup import network_choice

            network_choice.follow_docker_network(config)
        _apply_plan(layout, config, plan, objects, progress, prestarted)
        if config.network:
            network_choice.hold_docker_network(config)
    resume.rerun_interrupted_commands(layout)
    _print_chosen_ports(options, config)
    other_cni.print_remaining_steps(config)
    if is_quiet:
        return
    if options.demo:
        from argosy.cli.startup import demo

        demo.run(layout, config, progress)
    elif config.has_control_plane:
        _print_next_steps(layout, progress)
    else:
        print(f"This machine rejoined as node {config.nodes[0].name!r} after {progress.elapsed_s():.1f} s.")


def _prepare_host(layout: Layout, options: UpOptions, known: ClusterConfig | None) -> bool:
    """Enter the namespaces of a rootless cluster unless this is root, and return whether to give it outbound access.

    Raises PreflightError or RootlessError if this user cannot run nodes.
    """
    from argosy.deploy.machine import preflight
    from argosy.deploy.rootless import limits, namespaces

    wanted = options.uplink if options.uplink is not None else preflight.has_default_route()
    if os.geteuid() != 0:
        preflight.check_can_run_rootless(uplink=known.uplink if known else wanted)
        if known is None and os.path.exists(f"{well_known.SYSTEM_STATE_ROOT}/{layout.name}"):
            print(f"Note: root also has a cluster {layout.name!r}. This is another, and takes its kubectl context.")
        namespaces.enter(layout)
    return wanted and (bool(options.uplink) or limits.can_open_tun())


def _apply_plan(
    layout: Layout,
    config: ClusterConfig,
    plan: StartPlan,
    objects: Sequence[Manifest],
    progress: Progress,
    prestarted: PrestartedSupervisor | None,
) -> None:
    """Start the cluster, apply the manifests in `objects`, and carry out the extra startup steps in `plan`.

    Those steps set up registries, a StorageClass, the number of etcd members and scheduled faults. Each is safe to
    repeat after an interruption.
    """
    from argosy.cli.startup import manifests, processes, resume

    if plan.registries is not None:
        from argosy.deploy.config import registry_hosts

        registry_hosts.save(layout, plan.registries)
    processes.start_processes(
        layout, config, progress, plan.etcd_files, is_changed=plan.is_changed, prestarted=prestarted
    )
    config = resume.finish_member_changes(layout, config, progress)
    processes.wait_for_cluster(layout, config, progress)
    if plan.storage_class:
        _ensure_storage_class(layout, config, plan.storage_class)
    manifests.apply_manifests(layout, config, objects, progress)
    if plan.stores is not None and config.stores:
        from argosy.deploy.lifecycle.store import store_members

        store_members.resize(layout, plan.stores, progress.step)
    if plan.faults:
        from argosy.deploy.faults import configured_faults

        configured_faults.start_schedule(layout, plan.faults)


def _print_chosen_ports(options: UpOptions, config: ClusterConfig) -> None:
    """Print the mappings whose host port was left for Argosy to choose."""
    from argosy.deploy.spec.port_mapping import parse_port_mapping

    for text, mapping in zip(options.publish or (), config.port_mappings, strict=False):
        if not parse_port_mapping(text).host_port:
            print(
                f"Note: host port {mapping.host_port} forwards to port {mapping.port} of {mapping.node or 'a node'}."
            )


def _apply_image(options: UpOptions) -> UpOptions:
    """Return the options with the version that `--image` selects."""
    if not options.image:
        return options
    from argosy.deploy.config import node_image

    name = options.name or ("" if options.config else DEFAULT_NAME)  # A file may name the cluster.
    version = node_image.select_version(options.kubernetes_version, options.image, name)
    return replace(options, kubernetes_version=version)


def _check_versions(typed: UpOptions, version: str, file_notes: Sequence[str], known: ClusterConfig | None) -> None:
    """Raise ValueError if `--image` or a file asks for another version than the cluster gets, and nobody chose that.

    `--kubernetes-version` overrides `--image`, and either overrides the file, which only causes a note.
    """
    if not typed.image and not file_notes:
        return
    from argosy.deploy.config import node_image

    mismatch = typed.image and node_image.describe_mismatch(typed.image, version)
    of_flag, of_file = [f"--image {mismatch}"] if mismatch else [], list(filter(node_image.is_mismatch, file_notes))
    if typed.strict_version is not None:
        problems = [*of_flag, *of_file] if typed.strict_version else []
    elif typed.kubernetes_version or (known is not None and not known.features.enabled["StrictVersion"]):
        problems = []
    else:
        problems = of_flag if typed.image else of_file
    if problems:
        raise ValueError(
            f"{problems[0]}. Ask for such a version, or accept the substitute with --no-strict-version or "
            "ARGOSY_STRICT_VERSION=0"
        )
    for note in of_flag:
        _print_note(note)


def _print_note(note: str) -> None:
    """Print a note. In GitHub Actions, one about the Kubernetes version is an annotation."""
    from argosy.deploy.config import node_image

    if os.environ.get("GITHUB_ACTIONS") == "true" and node_image.is_mismatch(note):
        from argosy.deploy.action.steps import escape_command_data

        print(f"::warning::{escape_command_data(note)}.")
    else:
        print(f"Note: {note}.")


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


def _print_notes(file_settings: FileSettings) -> None:
    """Print the notes about configuration and proxies that are shown once, when a cluster is created."""
    from argosy.deploy.nodes import containerd

    unreachable = "points to loopback, which nodes cannot reach, so they pull images without the proxy"
    for note in (*file_settings.notes, *(f"{name} {unreachable}" for name in containerd.unreachable_proxies())):
        _print_note(note)


def _up_api_only(
    layout: Layout,
    options: UpOptions,
    file_settings: FileSettings,
    known: ClusterConfig | None,
    objects: Sequence[Manifest],
) -> None:
    """Start an API-only cluster. Raises ValueError for a setting that requires nodes."""
    from argosy.cli.cluster_config import cidrs
    from argosy.cli.startup import api_only, manifests, repairs, resume
    from argosy.deploy.lifecycle import cleanup, launch
    from argosy.deploy.lifecycle.crash_safety import transitions, unfinished
    from argosy.deploy.spec import cluster

    if (
        file_settings.nodes
        or file_settings.cluster_fields.keys() - cidrs.CIDR_FIELDS.keys()
        or file_settings.registries
        or file_settings.faults
    ):
        raise ValueError(
            f"{file_settings.display_name}: has nodes or settings that need nodes, but --api-only runs no nodes"
        )
    plain = replace(options, config="", skip_unsupported=False, manifests=None)
    paths = [os.path.abspath(path) for path in options.manifests or ()]
    with transitions.begin_change(layout, (*unfinished.START_COMMANDS, "upgrade")) as change:
        is_resumed = bool(unfinished.list_unfinished(layout, unfinished.START_COMMANDS))
        if known is None:
            cleanup.remove_leftovers(layout, Progress().step)
        config = api_only.resolve_config(layout, plain, known, file_settings.cluster_fields)
        plan = resume.record_start(layout, change, "up", resume.StartPlan(manifests=paths))
        if known is not None:
            repairs.repair_or_refuse(layout, config, Progress())
        if known is not None and launch.is_running(layout):
            api_only.report_running(layout, config, is_resumed=is_resumed)
        else:
            api_only.start(layout, config, plain if known is None else None, DEFAULT_API_PORT)
        objects = objects or manifests.read_manifests(plan.manifests)
        manifests.apply_manifests(layout, cluster.require_config(layout), objects, Progress())


def _load_file_settings(options: UpOptions) -> FileSettings:
    """Return the settings from `--config` or `--like-kind`. Raises ConfigFileError or ValueError for a bad file."""
    from argosy.deploy.config.file_settings import FileSettings

    if options.like_kind and options.config:
        raise ValueError(
            "--like-kind cannot be combined with --config; it is not needed with a kind configuration file"
        )
    if not options.config:
        if options.skip_unsupported:
            raise ValueError("--skip-unsupported requires --config")
        if not options.like_kind:
            return FileSettings()
        from argosy.deploy.config import kind

        return kind.default_settings(options.name)
    from argosy.deploy.config import file

    with _reading("--config", options.config):
        return file.load_settings(
            options.config, options.name, skip=options.skip_unsupported, version=options.kubernetes_version
        )


@contextlib.contextmanager
def _reading(flag: str, path: str) -> Iterator[None]:
    """Convert an OSError in the block to a ValueError that names the flag and the file."""
    try:
        yield
    except OSError as error:
        raise ValueError(f"{flag} {path}: {error.strerror or error}") from None


def _registries(options: UpOptions, file_settings: FileSettings) -> dict[str, Any] | None:
    """Return the registry files for the nodes, or None if none were specified.

    Raises ConfigFileError or ValueError for a bad `--registries` file.
    """
    if not options.registries:
        return None if file_settings.registries is None else dict(file_settings.registries)
    from argosy.deploy.config import file, registries

    with _reading("--registries", options.registries):
        document = file.read_single_document(options.registries)
    return registries.build_node_files(document, registries.validate_registries(document))


def _registries_differ(layout: Layout, given: dict[str, Any] | None) -> bool:
    from argosy.deploy.config import registry_hosts

    return given is not None and given != registry_hosts.load(layout)


def _new_cluster(
    layout: Layout,
    options: UpOptions,
    file_settings: FileSettings,
    files: EtcdTlsFiles,
    progress: Progress,
    *,
    uplink: bool,
) -> ClusterConfig:
    """Return a new cluster's configuration. Raises ValueError for a bad flag, or NotReady if a host check fails."""
    from argosy.cli.cluster_config import new_cluster
    from argosy.cli.startup import network_choice
    from argosy.deploy.lifecycle import cleanup
    from argosy.deploy.machine import preflight
    from argosy.deploy.network import network
    from argosy.deploy.rootless import limits
    from argosy.deploy.spec import external_etcd

    config = new_cluster.build_cluster_config(options, file_settings, uplink=uplink)
    config = replace(config, network=network_choice.choose_network(options, file_settings))
    if options.demo and not config.has_builtin_cni and not config.manifests:
        raise ValueError(
            "--demo: its pods have no network with --cni none; pass a CNI plugin's manifest with --manifests"
        )
    limits.check_config(config)
    preflight.check_vxlan_support(config)
    preflight.check_ipv6_support(config)
    preflight.check_ipvs_support(config)
    preflight.check_mounts(config)
    external_etcd.validate_external_etcd(config.etcd_servers, files, uplink=uplink)
    cleanup.remove_leftovers(layout, progress.step)
    network.check_names_are_free(layout, config)
    return network_choice.join_docker_network(config)


def _save_new(layout: Layout, config: ClusterConfig, options: UpOptions) -> ClusterConfig:
    """Save a new cluster's scheduler configuration, audit policy and cluster config, and return the config with its
    API port.

    The cluster config is saved last, because a cluster counts as existing once that file does.
    """
    from argosy.cli.cluster_config import scheduler_file
    from argosy.deploy.lifecycle import audit, launch

    config = scheduler_file.install_scheduler_config(options.scheduler_config, layout, config)
    config = audit.install_policy(options.audit_policy, layout, config)
    return launch.reserve_port(config, layout, options.port, DEFAULT_API_PORT)


def _print_next_steps(layout: Layout, progress: Progress) -> None:
    from argosy._base.well_known import context_name

    context = context_name(layout.name)
    which = well_known.cluster_name_flag(layout.name)
    summary = f"Cluster {layout.name!r} is up after {progress.elapsed_s():.1f} s; kubectl context {context!r}."
    if well_known.is_in_container():  # Whoever reads its log is outside it, and deletes the cluster with Docker.
        print(summary)
        return
    print(f"{summary} Try:")
    print("    kubectl get nodes -o wide")
    print(f"    {program_name()} status{which}")
    print(f"    {program_name()} down{which}")
