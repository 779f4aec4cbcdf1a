"""`argosy up`: starts a cluster, or its missing parts, and waits until every node is Ready.

It runs the same control plane and nodes as `argosy server` and `argosy join`, on a virtual LAN inside this machine.
If one of those commands created the cluster, `up` restarts what it set up.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator, Sequence
from dataclasses import asdict, replace
from typing import TYPE_CHECKING, Any

import typer

from argosy.base import places
from argosy.cli.cluster_config.up_options import Options
from argosy.cli.help_layout import GroupedFlags
from argosy.cli.options import DEFAULT_NAME, command_of, own_name
from argosy.cli.progress import Progress

if TYPE_CHECKING:
    from argosy.cli.startup.resume import Plan
    from argosy.deploy.config.file_settings import FileSettings
    from argosy.deploy.lifecycle.head_start import HeadStart
    from argosy.deploy.lifecycle.manifests import Manifest
    from argosy.deploy.spec.cluster import ClusterConfig
    from argosy.deploy.spec.external_store import Files
    from argosy.deploy.spec.layout import Layout

DEFAULT_PORT = 6443
CLASS_S = 30.0


def register(app: typer.Typer) -> None:
    app.command("up", cls=GroupedFlags)(command_of(Options, up))


def up(options: Options) -> None:
    """Create and start a cluster on this machine.

    The command waits until every node is Ready and adds a context to your kubeconfig. If the cluster already exists,
    it starts whatever is not running.
    """
    with _head_start(options) as begun:
        _up(options, begun)


def _head_start(options: Options) -> contextlib.AbstractContextManager[HeadStart | None]:
    """Start the supervisor's process early to save time, unless it is clear that none will be needed."""
    if options.api_only or os.geteuid() != 0 or places.api_sockets(options.name or DEFAULT_NAME):
        return contextlib.nullcontext()
    from argosy.deploy.lifecycle import head_start

    return head_start.HeadStart(head_start.OF_CONTROL_PLANES)


def _up(options: Options, begun: HeadStart | None) -> None:
    from argosy.cli.cluster_config import changes
    from argosy.cli.startup import manifests, other_cni, resume
    from argosy.deploy.lifecycle.crash_safety import transitions, unfinished
    from argosy.deploy.machine import preflight
    from argosy.deploy.spec import cluster, external_store, restore_marker
    from argosy.deploy.spec.layout import Layout

    wanted = _wanted(options)
    _say_version(options)
    options = changes.merged(replace(options, name=options.name or wanted.name or DEFAULT_NAME), wanted)
    registries, objects = _registries(options, wanted), manifests.read(options.manifests or ())
    layout, progress = Layout(options.name), Progress()
    known = cluster.load(layout)
    restore_marker.dismiss(layout)
    if options.api_only or (known is not None and known.api_only):
        _up_api_only(layout, options, wanted, known, objects)
        return
    if options.in_memory:
        raise ValueError("--in-memory requires --api-only")
    files = external_store.Files(options.etcd_ca, options.etcd_certificate, options.etcd_key)
    if os.geteuid() != 0:
        with progress.step("check"):
            preflight.check_root()
    with transitions.changing(layout, unfinished.FINISHED_BY_UP) as change:
        existing = cluster.load(layout)
        uplink = options.uplink if options.uplink is not None else preflight.has_default_route()
        if existing is None or existing.nodes or existing.is_on_lan:
            preflight.check(uplink=uplink and (existing is None or existing.is_on_lan))
        else:
            preflight.check_server()
        plan = resume.Plan(asdict(files), registries, wanted.storage_class, options.stores)
        if existing is None:
            config = _new_cluster(layout, options, wanted, files, progress, uplink=uplink)
            plan = resume.begin(layout, change, "up", replace(plan, faults=list(wanted.faults)))
            config = _save_new(layout, config, options)
            _say_notes(wanted)
        else:
            config = changes.applied(existing, layout, options, wanted)
            objects = objects or manifests.read_again(existing)
            plan = replace(plan, is_changed=config != existing or _are_other_registries(layout, registries))
            plan = resume.begin(layout, change, "up", plan)
        _carry_out(layout, config, plan, objects, progress, begun)
    resume.finish_others(layout)
    other_cni.say_what_is_left(config)
    if options.demo:
        from argosy.cli.startup import demo

        demo.run(layout, config, progress)
    elif config.has_control_plane:
        _say_what_to_try(layout, progress)
    else:
        print(f"This machine rejoined as node {config.nodes[0].name!r} after {progress.total_s():.1f} s.")


def _carry_out(
    layout: Layout,
    config: ClusterConfig,
    plan: Plan,
    objects: Sequence[Manifest],
    progress: Progress,
    begun: HeadStart | None,
) -> None:
    """Start the cluster and apply the plan. Every step can be repeated."""
    from argosy.cli.startup import manifests, processes, resume

    if plan.registries is not None:
        from argosy.deploy.config import registry_hosts

        registry_hosts.save(layout, plan.registries)
    processes.start(layout, config, progress, plan.etcd_files, is_changed=plan.is_changed, begun=begun)
    config = resume.finish_members(layout, config, progress)
    processes.wait(layout, config, progress)
    if plan.storage_class:
        _ensure_class(layout, config, plan.storage_class)
    manifests.apply(layout, config, objects, progress)
    if plan.stores is not None and config.stores:
        from argosy.deploy.lifecycle.store import store_members

        store_members.resize(layout, plan.stores, progress.step)
    if plan.faults:
        from argosy.deploy.chaos import configured_faults

        configured_faults.begin(layout, plan.faults)


def _say_version(options: Options) -> None:
    if not options.image:
        return
    from argosy.deploy.config import kind

    if note := kind.image_note(options.image):
        print(f"Note: --image {note}.")


def _ensure_class(layout: Layout, config: ClusterConfig, name: str) -> None:
    """Create the StorageClass if it is missing. Raises NotUp on timeout."""
    import asyncio

    from argosy.deploy.lifecycle import bring_up, storage_class

    async def run() -> None:
        async with bring_up.client(layout, config) as api:
            await bring_up.until(lambda: storage_class.ensure(api, name), f"no StorageClass {name}", CLASS_S)

    asyncio.run(run())


def _say_notes(wanted: FileSettings) -> None:
    """Print the notes about configuration and proxies that are shown once, when a cluster is created."""
    from argosy.deploy.nodes import containerd

    unreachable = "points to loopback, which nodes cannot reach, so they pull images without the proxy"
    for note in (*wanted.notes, *(f"{name} {unreachable}" for name in containerd.unreachable_proxies())):
        print(f"Note: {note}.")


def _up_api_only(
    layout: Layout, options: Options, wanted: FileSettings, known: ClusterConfig | None, objects: Sequence[Manifest]
) -> None:
    """Start an API-only cluster. Raises ValueError for a setting that requires nodes."""
    from argosy.cli.cluster_config import address_ranges
    from argosy.cli.startup import api_only, manifests, resume
    from argosy.deploy.lifecycle import cleanup, launch
    from argosy.deploy.lifecycle.crash_safety import transitions, unfinished
    from argosy.deploy.spec import cluster

    if wanted.nodes or wanted.cluster.keys() - address_ranges.FIELDS.keys() or wanted.registries or wanted.faults:
        raise ValueError(f"{wanted.file}: has nodes or settings that need nodes, but --api-only runs no nodes")
    plain = replace(options, config="", skip_unsupported=False, manifests=None)
    paths = [os.path.abspath(path) for path in options.manifests or ()]
    with transitions.changing(layout, unfinished.STARTS) as change:
        is_resumed = bool(unfinished.left(layout, unfinished.STARTS))
        if known is None:
            cleanup.remove_leftovers(layout, Progress().step)
        config = api_only.configured(layout, plain, known, wanted.cluster)
        plan = resume.begin(layout, change, "up", resume.Plan(manifests=paths))
        if known is not None and launch.is_running(layout):
            api_only.await_running(layout, config, is_resumed=is_resumed)
        else:
            api_only.start(layout, config, plain if known is None else None, DEFAULT_PORT)
        objects = objects or manifests.read(plan.manifests)
        manifests.apply(layout, cluster.current(layout), objects, Progress())


def _wanted(options: Options) -> FileSettings:
    """Return the settings from `--config` or `--like-kind`. Raises Mistake or ValueError for a bad file."""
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

        return kind.without_file(options.name)
    from argosy.deploy.config import file

    with _reading("--config", options.config):
        return file.load(options.config, options.name, skip=options.skip_unsupported)


@contextlib.contextmanager
def _reading(flag: str, path: str) -> Iterator[None]:
    """Convert an OSError in the block to a ValueError that names the flag and the file."""
    try:
        yield
    except OSError as error:
        raise ValueError(f"{flag} {path}: {error.strerror or error}") from None


def _registries(options: Options, wanted: FileSettings) -> dict[str, Any] | None:
    """Return the registry files for the nodes, or None if none were specified.

    Raises Mistake or ValueError for a bad `--registries` file.
    """
    if not options.registries:
        return None if wanted.registries is None else dict(wanted.registries)
    from argosy.deploy.config import file, registries

    with _reading("--registries", options.registries):
        document = file.single(options.registries)
    return registries.files(document, registries.read(document))


def _are_other_registries(layout: Layout, given: dict[str, Any] | None) -> bool:
    from argosy.deploy.config import registry_hosts

    return given is not None and given != registry_hosts.load(layout)


def _new_cluster(
    layout: Layout, options: Options, wanted: FileSettings, files: Files, progress: Progress, *, uplink: bool
) -> ClusterConfig:
    """Return a new cluster's configuration. Raises ValueError for a bad flag, or NotReady if a host check fails."""
    from argosy.cli.cluster_config import new_cluster
    from argosy.deploy.lifecycle import cleanup
    from argosy.deploy.machine import preflight
    from argosy.deploy.spec import external_store

    config = new_cluster.config(options, wanted, uplink=uplink)
    if options.demo and not config.has_own_cni and not config.manifests:
        raise ValueError(
            "--demo: its pods have no network with --cni none; pass a CNI plugin's manifest with --manifests"
        )
    preflight.check_tunnel(config)
    preflight.check_families(config)
    external_store.check(config.etcd_servers, files, uplink=uplink)
    cleanup.remove_leftovers(layout, progress.step)
    return config


def _save_new(layout: Layout, config: ClusterConfig, options: Options) -> ClusterConfig:
    """Save a new cluster's files. The configuration comes last, as it makes the cluster exist."""
    from argosy.cli.cluster_config import scheduler_file
    from argosy.deploy.lifecycle import audit, launch

    config = scheduler_file.install(options.scheduler_config, layout, config)
    config = audit.install(options.audit_policy, layout, config)
    return launch.reserve_port(config, layout, options.port, DEFAULT_PORT)


def _say_what_to_try(layout: Layout, progress: Progress) -> None:
    from argosy.deploy.lifecycle.credentials import kubeconfig

    context = kubeconfig.context_name(layout.name)
    which = places.which(layout.name)
    print(f"Cluster {layout.name!r} is up after {progress.total_s():.1f} s; kubectl context {context!r}. Try:")
    print("    kubectl get nodes -o wide")
    print(f"    {own_name()} status{which}")
    print(f"    {own_name()} down{which}")
