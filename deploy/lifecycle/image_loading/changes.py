"""Implements `argosy image load` and `argosy image remove`: changes the catalog and applies it to the running nodes.

A load is tried on the running nodes before it is written to the catalog, so an archive that containerd rejects is
never handed to later nodes. If the command is killed in between, the supervisor takes the nodes back to the catalog.
"""

import contextlib
import os
import shutil
import tempfile
from collections.abc import Callable, Iterator, Sequence

from argosy._base.errors import UserError
from argosy._base.well_known import cluster_name_flag
from argosy.deploy.images import archive_contents, archives, builtin, catalog, node_sync
from argosy.deploy.images.ctr import Ctr
from argosy.deploy.lifecycle import image_loading
from argosy.deploy.lifecycle.crash_safety import inventory
from argosy.deploy.lifecycle.image_loading.running_nodes import apply_catalog
from argosy.deploy.lifecycle.launch import LaunchError
from argosy.deploy.linux import locks
from argosy.deploy.spec.cluster import require_config
from argosy.deploy.spec.layout import Layout


def load_from_source(layout: Layout, source: str, nodes: Sequence[str], warn: Callable[[str], None]) -> None:
    """Load the images of `source` (see `archives.save_archive`) into these nodes, or into all present and future
    ones.

    Raises LaunchError, ConfigError, ValueError, OSError.
    """
    targets = _targets(layout, nodes)
    image_loading.ensure_builtin_archive(layout)
    with _staging_directory(layout) as staging:
        staged, names = _stage_archive(layout, source, staging, warn)
        with image_loading.locked_catalog(layout, exclusive=True) as before:
            # Without a catalog file, the new archive would pass for one that an earlier release had loaded.
            catalog.write_catalog(layout.loaded_images_dir, before)
            archive = os.path.join(layout.loaded_images_dir, os.path.basename(staged))
            after = before.record_change(names, os.path.basename(staged), nodes)
            os.replace(staged, archive)
            try:
                for failure in apply_catalog(layout, after, _targets(layout, nodes)):
                    if failure.archive == archive:
                        raise LaunchError(str(failure).replace(archive, source))
            except UserError, OSError:
                with contextlib.suppress(UserError, OSError):  # the supervisor retries
                    catalog.delete_unused_archives(layout.loaded_images_dir, before)
                    apply_catalog(layout, before, targets)
                raise
            catalog.write_catalog(layout.loaded_images_dir, after)
            inventory.record(layout, layout.loaded_images_dir)


def _stage_archive(layout: Layout, source: str, staging: str, warn: Callable[[str], None]) -> tuple[str, list[str]]:
    """Put the verified archive of `source` into `staging`, and return its path and the names to load from it."""

    def check(path: str) -> None:
        with _naming_source(source):
            archive_contents.verify_archive(path)

    directory = layout.loaded_images_dir
    # The catalog is read without its lock, because an outdated one only means that the archive is copied.
    entries = sorted(catalog.read_catalog(directory).list_entries(), key=lambda item: item[1].number)
    loaded = {name: f"{directory}/{entry.archive}" for name, entry in entries if entry.archive}
    staged, name = archives.reuse_archive(source, staging, loaded) or ("", "")
    known = list(dict.fromkeys(loaded.values()))
    staged = staged or archives.save_archive(source, staging, layout.name, known=known, check=check)
    names = [name] if name else None
    with _naming_source(source):
        for note in archive_contents.validate_archive(staged, names):
            warn(note)
        return staged, names or archive_contents.list_image_names(staged)


@contextlib.contextmanager
def _naming_source(source: str) -> Iterator[None]:
    try:
        yield
    except ValueError as error:
        raise LaunchError(f"{source}: {error}") from None


def remove_images(layout: Layout, images: Sequence[str], nodes: Sequence[str] = ()) -> None:
    """Remove images from these nodes, or from all present and future ones. Removing an image twice is no error.

    A built-in image that was replaced by a loaded one comes back. Raises LaunchError, ConfigError, OSError.
    """
    targets = _targets(layout, nodes)
    names = [archive_contents.normalize_image_name(image) for image in images]
    image_loading.ensure_builtin_archive(layout)
    with image_loading.locked_catalog(layout, exclusive=True) as before:
        known = set(before.images).union(*map(before.entries_for_node, targets))
        # An OCI archive can name an image in a way that Docker would have completed.
        names = [image if image in known else name for image, name in zip(images, names, strict=True)]
        for name in names:
            if name not in known:
                if any(name in node_sync.list_pinned_names(layout, before, node) for node in targets):
                    raise LaunchError(f"{name} is the digest of a loaded image; remove that image by its tag")
                _check_pulled(layout, name, targets)
        after = before.record_change(names, "", nodes)
        catalog.write_catalog(layout.loaded_images_dir, after)
        apply_catalog(layout, after, targets)


def _check_pulled(layout: Layout, name: str, nodes: Sequence[str]) -> None:
    """Check that an image which `argosy image load` did not load can be removed.

    Raises LaunchError if it is one of Argosy's built-in images, or if none of the running `nodes` has it.
    """
    if name in builtin.image_names():
        raise LaunchError(
            f"{name} comes with Argosy and cannot be removed; loading an image of that name replaces it"
        )
    present: set[str] = set()
    for node in nodes:
        image_loading.call_with_containerd(
            layout, node, lambda socket: present.update(Ctr(socket).list_image_names()), lambda: True
        )
    if name not in present:
        raise LaunchError(
            f"there is no image {name}; run `argosy image list{cluster_name_flag(layout.name)}` to list the images"
        )


def _targets(layout: Layout, nodes: Sequence[str]) -> list[str]:
    """Return the names of these nodes, or of all nodes. Raises ConfigError for an unknown node."""
    config = require_config(layout)
    return [node.name for node in (map(config.get_node, nodes) if nodes else config.nodes)]


@contextlib.contextmanager
def _staging_directory(layout: Layout) -> Iterator[str]:
    """Yield a temporary directory into which `argosy image load` copies an image archive.

    Copying can take long, so it happens here without the lock on the cluster's image catalog. Directories that killed
    loads left behind are deleted first.
    """
    parent = f"{layout.images_dir}/incoming"
    os.makedirs(parent, mode=0o700, exist_ok=True)
    # The exclusive lock is free only if no load is running, and then everything here was left by a killed one.
    with contextlib.suppress(locks.LockTimeout), locks.lock_directory(parent, give_up=lambda: True):
        for name in os.listdir(parent):
            shutil.rmtree(f"{parent}/{name}")
    with locks.lock_directory(parent, shared=True), tempfile.TemporaryDirectory(dir=parent) as directory:
        yield directory
