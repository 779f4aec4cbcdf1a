"""Applies the flags of `argosy up` to an existing cluster, and rejects changes to settings that are immutable."""

from __future__ import annotations

from dataclasses import fields, replace
from typing import TYPE_CHECKING

from argosy.base.places import anew, which
from argosy.cli.cluster_config import (
    address_ranges,
    flag_values,
    kubelet_file,
    node_groups,
    process_flags,
    scheduler_file,
)

if TYPE_CHECKING:
    from argosy.cli.cluster_config.up_options import Options
    from argosy.deploy.config.file_settings import FileSettings, NodeSettings
    from argosy.deploy.spec.cluster import ClusterConfig, NodeConfig
    from argosy.deploy.spec.layout import Layout


def applied(existing: ClusterConfig, layout: Layout, options: Options, wanted: FileSettings) -> ClusterConfig:
    """Return the existing config with the requested changes. Raises ValueError for the first immutable setting."""
    from argosy.deploy.lifecycle.host_access import published_ports
    from argosy.deploy.spec import port_mapping

    _check_counts(existing, options, wanted)
    _check_ways(existing, options)
    _check_disks(existing, options)
    _check_audit(layout, options)
    scheduler_file.check_same(options.scheduler_config, layout, existing)
    groups = options.node_group
    if groups and node_groups.node_groups(groups, own_nodes(existing)) != existing.node_groups:
        raise ValueError(
            f"cluster {existing.name!r} already exists with different node groups; {anew(existing.name)}"
        )
    for key, value in address_ranges.as_stored(wanted.cluster).items():
        if value != getattr(existing, key) and not (key == "kubelet" and options.kubelet_config):
            there = f"{key.replace('_', ' ')} cannot change from {getattr(existing, key)}"
            raise ValueError(f"{_said(wanted)}: {there}; {anew(existing.name)}")
    result = existing
    if options.publish:
        result = replace(result, port_mappings=tuple(map(port_mapping.parse, options.publish)))
    result = _with_registry(_with_ingress(result, options), options)
    result = flag_values.with_addons(result, gateway=options.gateway, snapshots=options.snapshots)
    if result != existing:
        published_ports.check_change(existing, result)
    if options.registry:
        flag_values.check_registries(tuple(options.registry))
        result = replace(result, registries=tuple(options.registry))
    if options.manifests:
        result = replace(result, manifests=flag_values.manifest_paths(options.manifests))
    return _with_nodes(result, options, wanted)


def _with_ingress(existing: ClusterConfig, options: Options) -> ClusterConfig:
    """Return the config with the ingress add-on enabled, if the flags request it. Raises AddonError or ValueError."""
    from argosy.deploy.lifecycle import addons
    from argosy.deploy.lifecycle.host_access import published_ports
    from argosy.deploy.spec.addon_list import INGRESS

    if not options.ingress and not options.ingress_port:
        return existing
    addons.check(INGRESS, existing)
    flag_values.check_ingress(True, options.ingress_port)
    return published_ports.with_ingress_port(
        replace(existing, ingress=True, ingress_port=options.ingress_port or existing.ingress_port)
    )


def _with_registry(existing: ClusterConfig, options: Options) -> ClusterConfig:
    """Return the config with the local registry enabled, if the flags request it."""
    from argosy.deploy.lifecycle import addons
    from argosy.deploy.spec.addon_list import REGISTRY

    asked = (options.local_registry, options.local_registry_port)
    if any(asked):
        addons.check(REGISTRY, existing)
    port = flag_values.local_registry_port(*asked, existing.local_registry_port)
    return replace(existing, local_registry_port=port)


def _check_counts(existing: ClusterConfig, options: Options, wanted: FileSettings) -> None:
    if options.stores is not None and not existing.etcd_servers:
        flag_values.check_stores(options.stores, ())
    nodes = options.nodes if options.nodes is not None or wanted.nodes is None else len(wanted.nodes)
    asked: dict[str, int | str | None] = {
        "nodes": nodes,
        "hollow-nodes": options.hollow_nodes,
        "apiservers": options.apiservers,
        "port": options.port or None,
        "etcd-servers": options.etcd_servers or None,
    }
    there: dict[str, int | str] = {
        "nodes": own_nodes(existing),
        "hollow-nodes": existing.hollow_nodes,
        "apiservers": existing.apiservers,
        "port": existing.port,
        "etcd-servers": ",".join(existing.etcd_servers) or "(built-in)",
    }
    for key, value in asked.items():
        if value is not None and value != there[key]:
            change = f"run `argosy node add|remove{which(existing.name)}` to change it"
            how = change if key == "nodes" else anew(existing.name)
            raise ValueError(
                f"cluster {existing.name!r} already exists with --{key} {there[key]}, not {value}; {how}"
            )


def _check_ways(existing: ClusterConfig, options: Options) -> None:
    """Raise ValueError if a network, component or node size flag differs from the existing cluster."""
    nodes = [node for node in existing.nodes if not node.group]
    cpus, memory_bytes = flag_values.node_size(options.node_cpus, options.node_memory, len(nodes))
    flag_values.refuse_others(
        existing,
        ("--proxy-mode", bool(options.proxy_mode), options.proxy_mode == existing.proxy_mode),
        address_ranges.asked_of(existing, options.ip_family),
        ("--cni", bool(options.cni), options.cni == existing.cni),
        ("--segments", options.segments is not None, options.segments == existing.segments),
        ("--uplink", options.uplink is not None, options.uplink == existing.uplink),
        ("--flag", bool(options.flag), has_flags(existing, process_flags.read(options.flag or []))),
        (
            "--kubelet-config",
            bool(options.kubelet_config),
            kubelet_file.read(options.kubelet_config) == existing.kubelet,
        ),
        ("--node-cpus", options.node_cpus != 0, any(node.cpus == cpus for node in nodes)),
        ("--node-memory", bool(options.node_memory), any(node.memory_bytes == memory_bytes for node in nodes)),
    )


def has_flags(config: ClusterConfig, flags: dict[str, list[str]]) -> bool:
    """Return whether the cluster's components already run with these `--flag` values.

    Only the end of each list is compared, because an audit policy or a scheduler configuration adds flags of its own.
    Raises ValueError if a flag belongs to an add-on that is not enabled.
    """
    from argosy.deploy.spec import addon_list

    for process, given in flags.items():
        for flag in given:
            addon = addon_list.of_flag(process, flag)
            if addon is not None and not addon.switch.is_on(config):
                how = f"run `argosy addons add {addon.name}{which(config.name)}` to add it"
                raise ValueError(f"cluster {config.name!r} already exists without --flag {process}:{flag}; {how}")
    there, asked = addon_list.other_flags(config.flags), addon_list.other_flags(flags)
    return all(there.get(process, [])[-len(given) :] == given for process, given in asked.items())


def _check_disks(existing: ClusterConfig, options: Options) -> None:
    """Raise ValueError if the flags request other disk sizes, because disks cannot be resized."""
    flags = (("--node-disk", options.node_disk), ("--store-disk", options.store_disk))
    asked = {flag: flag_values.disk_size(text, flag) for flag, text in flags if text}
    there = {"--node-disk": {node.disk_bytes for node in existing.nodes}, "--store-disk": {existing.store_disk_bytes}}
    for flag, size_bytes in asked.items():
        if there[flag] != {size_bytes}:
            raise ValueError(
                f"cluster {existing.name!r} already exists with a different {flag}; {anew(existing.name)}"
            )


def _check_audit(layout: Layout, options: Options) -> None:
    from argosy.deploy.lifecycle import audit

    audit.check_same(options.audit_policy, layout)


def _with_nodes(config: ClusterConfig, options: Options, wanted: FileSettings) -> ClusterConfig:
    """Return the config with the file's node labels applied. Raises ValueError if any other node setting differs."""
    there = [node for node in config.nodes if not node.group]
    for at, node in enumerate(wanted.nodes or ()):
        found = next((item for item in there if item.name == node.name), None) if node.name else there[at]
        if found is None:
            how = f"run `argosy node add {node.name}{which(config.name)}` to create it"
            raise ValueError(f"cluster {config.name!r} has no node {node.name!r}: {how}")
        for what, is_same in _parts(found, node, options, len(there)).items():
            if not is_same:
                hint = "use `kubectl taint` to change them" if what == "taints" else anew(config.name)
                raise ValueError(f"{_said(wanted)}: node {found.name} already exists with different {what}; {hint}")
        config = config.with_node(replace(found, labels=node.labels))
    return config


def _parts(found: NodeConfig, node: NodeSettings, options: Options, nodes: int) -> dict[str, bool]:
    """Return, for each setting of a node, whether the existing node matches the request."""
    cpus = options.node_cpus or node.cpus
    memory = options.node_memory or node.memory
    disk = options.node_disk or node.disk
    size = flag_values.node_size(cpus, memory, nodes)
    return {
        "cpus": not cpus or found.cpus == size[0],
        "memory": not memory or found.memory_bytes == size[1],
        "disk": not disk or found.disk_bytes == flag_values.disk_size(disk, "--node-disk"),
        "mounts": found.mounts == node.mounts,
        "taints": found.taints == node.taints,
        "flags": found.flags == node.flags,
    }


def own_nodes(config: ClusterConfig) -> int:
    """Count the nodes that are not in an autoscaled node group."""
    return sum(not node.group for node in config.nodes)


def _said(wanted: FileSettings) -> str:
    from argosy.config_file.documents import shown

    return shown(wanted.file)


def merged(options: Options, wanted: FileSettings) -> Options:
    """Return the options with the configuration file's values filled in where no flag was given."""
    unsaid = {item.name for item in fields(options) if getattr(options, item.name) == item.default}
    return replace(options, **{key: value for key, value in wanted.flags.items() if key in unsaid})
