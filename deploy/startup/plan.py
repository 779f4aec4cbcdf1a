"""Resolves a request and the stored cluster into one plan, or rejects it. It changes nothing on this machine."""

import os
from collections.abc import Sequence
from dataclasses import asdict, dataclass, replace
from typing import TYPE_CHECKING, Any

from argosy.deploy.config.file_settings import FileSettings
from argosy.deploy.lifecycle.crash_safety import unfinished
from argosy.deploy.spec.cluster import ClusterConfig
from argosy.deploy.spec.external_etcd import EtcdTlsFiles
from argosy.deploy.spec.layout import Layout
from argosy.deploy.startup import manifests, removals
from argosy.deploy.startup.creation import Creation
from argosy.deploy.startup.options import UpOptions
from argosy.deploy.startup.reporter import Note
from argosy.deploy.startup.request import Request
from argosy.deploy.startup.resume import StartSteps
from argosy.deploy.startup.settings import api_only_config, changes

if TYPE_CHECKING:
    from argosy._sdk.manifests.reading import Manifest


@dataclass(frozen=True)
class Plan:
    """Everything that `argosy up` will do. Nothing reads the flags or their files after it is made."""

    config: ClusterConfig
    steps: StartSteps
    objects: Sequence[Manifest]
    creation: Creation | None
    """None if the cluster exists."""
    closing_notes: tuple[str, ...] = ()
    file_settings: Sequence[str] | None = None
    """The names of the configuration file's settings, or None without a file."""
    is_copy_on_any_port: bool = False
    """Whether this is the first start of a template's copy for which the user has named no port."""

    @property
    def may_move_port(self) -> bool:
        """Whether Argosy has just chosen the API port, so that another would do as well."""
        return self.is_copy_on_any_port or (self.creation is not None and not self.creation.port)


def make_plan(request: Request, existing: ClusterConfig | None, note: Note, *, uplink: bool = False) -> Plan:
    """Return the plan. The caller holds the cluster's lock. `uplink` says whether a new cluster gets outbound access.

    Raises ValueError for a bad setting or one that cannot change, and PreflightError if this machine lacks something.
    """
    layout = Layout(request.options.name)
    file_settings = removals.list_settings(request) if request.options.config else None
    if existing is not None:
        request = removals.apply_removals(request, existing, layout)
    typed, options, file = request.typed, request.options, request.file
    _check_versions(typed, options.kubernetes_version, file.notes, existing, note)
    if existing is not None and not (typed.kubernetes_version or typed.feature_gates):
        options = changes.drop_unusable_file_settings(existing, options, note)
    creation = None if existing else Creation(options.port, options.scheduler_config, options.audit_policy)
    if is_api_only(options, existing):
        config = api_only_config.resolve_config(layout, options, file, existing)
        paths = [os.path.abspath(path) for path in options.manifests or ()]
        return Plan(config, StartSteps(manifests=paths), request.objects, creation, (), file_settings)

    etcd_files = EtcdTlsFiles(options.etcd_ca, options.etcd_certificate, options.etcd_key)
    steps = StartSteps(asdict(etcd_files), request.registries, file.storage_class, options.stores)
    objects = request.objects
    if existing is None:
        config = _new_config(options, file, etcd_files, note, uplink=uplink)
        if file.faults:
            from argosy.deploy.faults import configured_faults

            configured_faults.check_kinds(file.faults)
            steps = replace(steps, faults=list(file.faults))
        creation = creation and replace(creation, notes=(*file.notes, *_describe_proxies()))
    else:
        config = changes.apply_to_existing(existing, layout, options, file, note)
        objects = objects or manifests.read_saved_manifests(config, note)
        steps = replace(steps, is_changed=config != existing or _registries_differ(layout, request.registries))
        if steps.is_changed or options.stores not in (None, existing.stores):
            unfinished.check_not_interrupted(layout, unfinished.COMMANDS_FINISHED_BY_UP)
    notes = (*_describe_chosen_ports(options, config), *_describe_dropped(existing or config, config))
    return Plan(config, steps, objects, creation, notes, file_settings)


def is_api_only(options: UpOptions, existing: ClusterConfig | None) -> bool:
    """Return whether `argosy up` with these options starts an API-only cluster."""
    return options.api_only or (existing is not None and existing.api_only)


def _check_versions(
    typed: UpOptions, version: str, file_notes: Sequence[str], known: ClusterConfig | None, note: Note
) -> None:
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
    for text in of_flag:
        note(f"{text}.")


def _new_config(
    options: UpOptions, file: FileSettings, files: EtcdTlsFiles, note: Note, *, uplink: bool
) -> ClusterConfig:
    """Return a new cluster's configuration, after checking that this machine can run it."""
    from argosy.deploy.machine import preflight
    from argosy.deploy.rootless import limits
    from argosy.deploy.spec import external_etcd
    from argosy.deploy.startup import network_choice
    from argosy.deploy.startup.settings import new_cluster

    config = new_cluster.build_cluster_config(options, file, note, uplink=uplink)
    config = replace(config, network=network_choice.choose_network(options, file))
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
    return config


def _registries_differ(layout: Layout, given: dict[str, Any] | None) -> bool:
    from argosy.deploy.config import registry_hosts

    return given is not None and given != registry_hosts.load(layout)


def _describe_proxies() -> list[str]:
    from argosy.deploy.nodes import containerd

    unreachable = "points to loopback, which nodes cannot reach, so they pull images without the proxy"
    return [f"{name} {unreachable}" for name in containerd.unreachable_proxies()]


def _describe_dropped(before: ClusterConfig, after: ClusterConfig) -> list[str]:
    """Describe the ports that are closed, and the manifests that are no longer applied."""
    closed = [f"-p {item}" for item in before.port_mappings if item not in after.port_mappings]
    notes = [f"these ports are no longer published: {', '.join(closed)}."] if closed else []
    return notes + [
        f"the manifests at {path} are no longer applied, but their objects stay."
        for path in before.manifests
        if path not in after.manifests
    ]


def _describe_chosen_ports(options: UpOptions, config: ClusterConfig) -> tuple[str, ...]:
    """Describe the mappings whose host port was left for Argosy to choose."""
    from argosy.deploy.spec.port_mapping import parse_port_mapping

    return tuple(
        f"host port {mapping.host_port} forwards to port {mapping.port} of {mapping.node or 'a node'}."
        for text, mapping in zip(options.publish or (), config.port_mappings, strict=False)
        if not parse_port_mapping(text).host_port
    )
