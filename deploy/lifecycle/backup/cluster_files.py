"""Selects the cluster files that go into a backup, and rewrites their paths for the restored cluster.

Only CA certificates are included. All others are reissued for the new addresses.
"""

import os
import re
from collections.abc import Callable, Iterator
from dataclasses import replace
from typing import Final

from argosy.deploy.images import catalog
from argosy.deploy.spec import replaced_components
from argosy.deploy.spec.cluster import ClusterConfig
from argosy.deploy.spec.layout import Layout

CA_FILES: Final = ("ca.crt", "ca.key", "etcd-ca.crt", "etcd-ca.key", "front-proxy-ca.crt", "front-proxy-ca.key")
SERVICE_ACCOUNT_KEYS: Final = ("sa.key", "sa.pub")
_EXTERNAL_ETCD_FILES: Final = ("external-etcd-ca.crt", "external-etcd.crt", "external-etcd.key")
_SETTINGS: Final = ("registries.json", "manifests.sha256", "audit-policy.yaml", replaced_components.FILE_NAME)
_FLAG_FILES_DIR: Final = "files"
"""The directory for host files that flags refer to, such as the encryption keys for Secrets."""
_OUTPUT_FLAGS: Final = ("--audit-log-path", "--log-file")
"""The flags that name output files, which are not backed up."""
_MAX_FLAG_FILE_BYTES: Final = 16 << 20
"""The size above which a file named by a flag is not treated as configuration."""
NODES_PREFIX: Final = "nodes/"
_STATIC_PODS: Final = "manifests"
_NOT_SAVED: Final = re.compile(
    r"nodes/[^/]+/var/(lib/containerd|lib/cni|lib/local-path/unfinished|log/pods|log/containers"
    r"|\.root/((disks|covers)/[^/]+/|etc/)?work)"
)
"""Matches the files of a node's running containers and mounts, and scratch directories."""
_IN_NODES: Final = ("agent", "proxy")
"""Processes whose flags name paths inside a node, which does not see the state directory."""


def files_to_back_up(layout: Layout, config: ClusterConfig, *, with_images: bool = True) -> Iterator[tuple[str, str]]:
    """Yield each file's name in the backup, which is relative to the state directory, and its current path."""
    names = [f"pki/{name}" for name in (*CA_FILES, *SERVICE_ACCOUNT_KEYS, *_EXTERNAL_ETCD_FILES)] + list(_SETTINGS)
    if with_images and os.path.isdir(layout.loaded_images_dir):
        folder = os.path.relpath(layout.loaded_images_dir, layout.state_dir)
        names += [
            f"{folder}/{name}"
            for name in (
                catalog.CATALOG_FILE,
                *sorted(catalog.read_catalog(layout.loaded_images_dir).referenced_archives()),
            )
        ]
    for folder, folders, inside in os.walk(layout.registry_dir):
        folders.sort(reverse=True)  # `repositories` before `blobs`, so that a tag pushed meanwhile has all its layers
        if "/_uploads" not in folder:  # skip pushes in progress
            names += [os.path.relpath(f"{folder}/{name}", layout.state_dir) for name in sorted(inside)]
    for name in names:
        if os.path.isfile(f"{layout.state_dir}/{name}"):
            yield name, f"{layout.state_dir}/{name}"
    for path in sorted(set(_files_in_flags(config))):
        name = _archive_name(path, layout)
        if name not in names:
            yield name, path


def find_missing_encryption_files(config: ClusterConfig) -> list[str]:
    """Return the files with encryption keys that the flags name, but that do not exist or are empty."""
    flags = (flag.partition("=") for flags in config.flags.values() for flag in flags)
    paths = {path for name, _, path in flags if name == "--encryption-provider-config"}
    return sorted(path for path in paths if not (os.path.isfile(path) and os.path.getsize(path)))


def node_disks(layout: Layout, config: ClusterConfig) -> Iterator[tuple[str, str, str]]:
    """Yield (node, name in the backup, path on the host) for each node's /var directory.

    That directory holds the node's volumes and whatever pods wrote to host paths.
    """
    return _of_nodes(layout, config, "var")


def has_shared_volumes(layout: Layout) -> bool:
    """Return whether the directory that all nodes share holds anything."""
    return os.path.isdir(layout.shared_volumes_dir) and bool(os.listdir(layout.shared_volumes_dir))


def is_excluded(name: str) -> bool:
    """Return whether a path on a node's disk is left out of backups, because the node creates it again when it
    boots.
    """
    return _NOT_SAVED.fullmatch(name) is not None


def static_pod_dirs(layout: Layout, config: ClusterConfig) -> Iterator[tuple[str, str, str]]:
    """Yield (node, name in the backup, path on the host) for each node's directory of static pod manifests."""
    return _of_nodes(layout, config, _STATIC_PODS)


def is_on_node_disk(name: str) -> bool:
    """Return whether a name in a backup is in a node's /var directory."""
    return name.startswith(NODES_PREFIX) and name.split("/")[2:3] == ["var"]


def _of_nodes(layout: Layout, config: ClusterConfig, part: str) -> Iterator[tuple[str, str, str]]:
    for node in config.nodes:
        path = f"{layout.node_dir(node.name)}/{part}"
        if os.path.isdir(path):
            yield node.name, os.path.relpath(path, layout.state_dir), path


def relocate_flag_paths(config: ClusterConfig, before: Layout, after: Layout) -> ClusterConfig:
    """Return the configuration with the paths in its flags rewritten for the restored cluster `after`."""

    def move(flag: str) -> str:
        name, equals, value = flag.partition("=")
        if value.startswith(f"{before.log_dir}/"):
            return name + equals + after.log_dir + value.removeprefix(before.log_dir)
        path = f"{after.state_dir}/{_archive_name(value, before)}"
        return name + equals + path if value.startswith("/") and os.path.isfile(path) else flag

    return _with_flags(config, move)


def _with_flags(config: ClusterConfig, change: Callable[[str], str]) -> ClusterConfig:
    changed = {
        process: list(map(change, flags)) for process, flags in config.flags.items() if process not in _IN_NODES
    }
    return replace(config, flags=config.flags | changed)


def _files_in_flags(config: ClusterConfig) -> Iterator[str]:
    for flags in config.flags.values():
        for flag in flags:
            name, _, path = flag.partition("=")
            if name in _OUTPUT_FLAGS:
                continue
            if path.startswith("/") and os.path.isfile(path) and os.path.getsize(path) <= _MAX_FLAG_FILE_BYTES:
                yield path


def _archive_name(path: str, layout: Layout) -> str:
    if path.startswith(f"{layout.state_dir}/"):
        return path.removeprefix(f"{layout.state_dir}/")
    return _FLAG_FILES_DIR + os.path.normpath(path)
