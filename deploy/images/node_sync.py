"""Brings one node's containerd in line with the catalog of loaded images and the built-in images.

A checkpoint file in the node's directory records which catalog entry each image name was last set to. A node that is
up to date therefore costs only listings, and an image that a pod has pulled since under the same name is left alone.
"""

import contextlib
import json
import os
from collections.abc import Mapping, Sequence
from typing import Final

from argosy._base.errors import UserError
from argosy._base.files import atomic_file
from argosy.deploy.images.catalog import Catalog
from argosy.deploy.images.ctr import Ctr, CtrError, RuntimeUnavailable, read_images
from argosy.deploy.linux.files import write_private
from argosy.deploy.spec.layout import Layout

BUILTIN_VERSION: Final = "builtin"
"""The checkpoint's version of a built-in image that was never replaced."""
UNKNOWN_VERSION: Final = ""
"""The checkpoint's version of a name while it is being changed."""


class ImportFailed(UserError):
    """containerd did not accept images from one archive."""

    def __init__(self, message: str, archive: str = "", names: Sequence[str] = ()) -> None:
        super().__init__(message)
        self.archive, self.names = archive, list(names)


def builtin_archive_path(layout: Layout) -> str:
    """Return the path of the archive with the images that come with Argosy."""
    return f"{layout.images_dir}/builtin.tar"


def is_out_of_date(layout: Layout, catalog: Catalog, node: str) -> bool:
    """Return whether a node's images lag behind the images that were loaded into or removed from the cluster.

    This compares `catalog` with the file that records what the node last applied. It does not query containerd.
    """
    applied = {
        name: version for name, version in _read_checkpoint(layout, node).items() if version != BUILTIN_VERSION
    }
    return applied != {name: entry.version for name, entry in catalog.entries_for_node(node).items()}


def sync_node_images(layout: Layout, catalog: Catalog, node: str, ctr: Ctr) -> list[ImportFailed]:
    """Import and remove images in a node's containerd until it has the built-in images and matches `catalog`.

    Return the imports that failed. The caller must hold the lock on this node's images. Raises CtrError or OSError.
    """
    from argosy.deploy.images import archive_contents

    builtin = builtin_archive_path(layout)
    sources = dict.fromkeys(archive_contents.list_image_names(builtin), builtin)
    versions = dict.fromkeys(sources, BUILTIN_VERSION)
    for name, entry in catalog.entries_for_node(node).items():
        versions[name] = entry.version
        if entry.archive:
            sources[name] = f"{layout.loaded_images_dir}/{entry.archive}"
    applied, present = _read_checkpoint(layout, node), ctr.list_image_names()
    stale = {name for name in applied.keys() | versions.keys() if applied.get(name) != versions.get(name)}
    stale |= sources.keys() - present
    stale |= _find_unpinned(ctr, {name: path for name, path in sources.items() if path != builtin}, present)
    if not stale:
        return []
    _write_checkpoint(layout, node, applied | dict.fromkeys(stale, UNKNOWN_VERSION))
    if unwanted := (stale & present) - sources.keys():
        ctr.remove_images(unwanted)
        stale |= sources.keys() - ctr.list_image_names()  # A name with a digest goes with the last tag.
    failures = []
    # The built-in images come last: a new node reports Ready once it has them.
    for archive in sorted(
        {sources[name] for name in stale & sources.keys()}, key=lambda path: (path == builtin, path)
    ):
        names = sorted(name for name in stale if sources.get(name) == archive)
        try:
            if archive == builtin:  # `argosy.deploy.nodes.initial_images` shares these.
                ctr.import_images(archive, names)
            else:
                _import_loaded(ctr, archive, names)
        except RuntimeUnavailable:
            raise
        except CtrError as error:
            message = f"{node}: cannot import {', '.join(names)} from {archive}: {error}"
            failures.append(ImportFailed(message, archive, names))
            versions |= dict.fromkeys(names, UNKNOWN_VERSION)
    _write_checkpoint(layout, node, versions)
    return failures


def _find_unpinned(ctr: Ctr, archives: Mapping[str, str], present: set[str]) -> set[str]:
    """Return the loaded images that a node has without their digests, as releases before 0.10.0 imported them."""
    from argosy.deploy.images.archive_contents import strip_tag

    names, found = archives.keys() & present, set()
    digests = ctr.list_digests() if names else {}
    for name in names:
        if f"{strip_tag(name)}@{digests.get(name)}" not in digests:
            with contextlib.suppress(CtrError):  # The node keeps an image whose archive is lost.
                # It also keeps another image that has got this name since.
                if read_images(archives[name], [name])[0].build.target["digest"] == digests.get(name):
                    found.add(name)
    return found


def list_pinned_names(layout: Layout, catalog: Catalog, node: str) -> set[str]:
    """Return the references by digest of the images that are loaded into a node, if their archives can be read."""
    found: set[str] = set()
    for name, entry in catalog.entries_for_node(node).items():
        if entry.archive:
            with contextlib.suppress(CtrError):
                found.update(read_images(f"{layout.loaded_images_dir}/{entry.archive}", [name])[0].pinned_names)
    return found


def _import_loaded(ctr: Ctr, archive: str, names: Sequence[str]) -> None:
    from argosy.deploy.images import node_import

    node_import.import_loaded_images(ctr, archive, names)


def record_builtin_images(layout: Layout, node: str) -> None:
    """Record that a new node has exactly the built-in images. Raises OSError."""
    from argosy.deploy.images import archive_contents

    names = archive_contents.list_image_names(builtin_archive_path(layout))
    _write_checkpoint(layout, node, dict.fromkeys(names, BUILTIN_VERSION))


def remove_checkpoint(layout: Layout, node: str) -> None:
    """Make the next sync import every image into a node that has lost them. Raises OSError."""
    atomic_file.remove(checkpoint_path(layout, node))


def checkpoint_path(layout: Layout, node: str) -> str:
    """Return the file that records which catalog entries a node has applied."""
    return os.path.join(layout.node_dir(node), "images.json")


def _read_checkpoint(layout: Layout, node: str) -> dict[str, str]:
    """Return which catalog entry version the node last applied for each image name, from the node's checkpoint file.

    A missing or corrupt file gives an empty result, so every image is imported again.
    """
    try:
        with open(checkpoint_path(layout, node), "rb") as file:
            return dict(json.load(file))
    except FileNotFoundError, ValueError, TypeError:
        return {}


def _write_checkpoint(layout: Layout, node: str, versions: Mapping[str, str]) -> None:
    write_private(checkpoint_path(layout, node), json.dumps(versions, indent=1))
