"""Notices what happened to the files of containerd, the registry and the volumes while a cluster was stopped.

These files come and go while it runs, so the supervisor lists them as its last step, and the next one deletes the
list. There is no list after a crash.
"""

import contextlib
import glob
import itertools
import os
import shutil
import stat
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Final

import msgspec

from argosy._base.files import atomic_file
from argosy.deploy.images import node_sync
from argosy.deploy.images.store import users
from argosy.deploy.lifecycle.crash_safety.inventory import DAMAGED, MISSING, Loss
from argosy.deploy.nodes import disks
from argosy.deploy.spec.cluster import ClusterConfig
from argosy.deploy.spec.layout import Layout

MAX_FILES_PER_TREE: Final = 20_000
"""This bounds the time that large images add to a stop and a start. The databases and blobs are listed first."""
_ANY_SIZE: Final = -1
_CONTAINERD: Final = "lib/containerd"
_IMAGE_FILES: Final = ("*/*.db", "*.content/blobs", "*.snapshotter.*/snapshots/*/fs")


def record_stop(layout: Layout, config: ClusterConfig) -> None:
    """List the files of a cluster whose processes have all exited. Raises OSError."""
    sizes = dict(_list_files([layout.registry_dir]))
    sizes |= dict.fromkeys(glob.glob(f"{glob.escape(layout.shared_volumes_dir)}/pvc-*"), _ANY_SIZE)
    for node in config.nodes:
        if not node.disk_bytes and not node.leaving:  # A disk is not mounted yet when the list is read.
            var = glob.escape(disks.node_data_dir(layout, node.name))
            sizes |= dict.fromkeys(glob.glob(f"{var}/lib/local-path/pvc-*"), _ANY_SIZE)
            sizes |= _list_files([path for part in _IMAGE_FILES for path in glob.glob(f"{var}/{_CONTAINERD}/{part}")])
    _save(layout, sizes)


def delete_list(layout: Layout) -> None:
    """Delete the list, because the cluster starts. Raises OSError."""
    atomic_file.remove(layout.stopped_files_list)


def forget(layout: Layout, paths: Iterable[str]) -> None:
    """Remove these paths and those below them from the list. Raises OSError."""
    prefixes = tuple(f"{path}/" for path in paths)
    if sizes := _load(layout):
        _save(layout, {name: size for name, size in sizes.items() if not f"{name}/".startswith(prefixes)})


def find_losses(layout: Layout) -> list[Loss]:
    """Return the volumes and the registry's files that were deleted or cut short since the cluster stopped."""
    found = []
    for path, size in _load(layout).items():
        if f"/var/{_CONTAINERD}/" not in path and (problem := _find_problem(path, size)):
            holds = "a volume" if size == _ANY_SIZE else "a part of an image in the local registry"
            found.append(Loss(path, problem, holds, "Put it back, or restore a backup"))
    return found


def discard_damaged_images(layout: Layout, node: str) -> str:
    """Set a stopped node's containerd directory aside if one of its files is lost, and return that file or "".

    The node then imports the built-in and loaded images again, and pulls the others. Raises OSError.
    """
    root = disks.containerd_dir(layout, node)
    listed = (item for item in _load(layout).items() if item[0].startswith(f"{root}/"))
    if lost := next((path for path, size in listed if _find_problem(path, size)), ""):
        node_sync.remove_checkpoint(layout, node)
        move_to_discarded(layout, root)
        forget(layout, [root])
    return lost


def move_to_discarded(layout: Layout, path: str) -> list[str]:
    """Move a path in the state directory, if it exists, to a new name under `discarded`, and return that name."""
    if not os.path.lexists(path):
        return []
    os.makedirs(layout.discarded_dir, mode=0o700, exist_ok=True)
    name = os.path.relpath(path, layout.state_dir).replace("/", "-")[-200:]
    targets = (f"{layout.discarded_dir}/{name}.{number}" for number in itertools.count(1))
    target = next(target for target in targets if not os.path.lexists(target))
    shutil.move(path, target)
    return [target]


def _find_problem(path: str, size: int) -> str:
    try:
        return DAMAGED if os.lstat(path).st_size < size else ""
    except FileNotFoundError, NotADirectoryError:
        return MISSING


def _list_files(tops: list[str]) -> Iterator[tuple[str, int]]:
    """Yield the path and size of the first regular files and links into the image store at or below these paths."""
    # What a link into the image store leads to is checked when the node boots.
    walks = (os.walk(top) for top in tops if not users.read_link(top))
    below = (f"{parent}/{name}" for walk in walks for parent, _, names in walk for name in names)
    for path in itertools.islice(itertools.chain(tops, below), MAX_FILES_PER_TREE):
        with contextlib.suppress(OSError):
            found = os.lstat(path)
            if (stat.S_ISREG(found.st_mode) or users.read_link(path)) and "/_uploads/" not in path:
                yield path, found.st_size


def _save(layout: Layout, sizes: dict[str, int]) -> None:
    # The paths are relative, so that the list of a copied directory describes the copy. File names need not be UTF-8.
    prefix = f"{layout.state_dir}/"
    relative = {os.fsencode(path.removeprefix(prefix)): size for path, size in sizes.items()}
    with contextlib.suppress(FileExistsError):
        os.mkdir(layout.inventory_dir, 0o700)
    atomic_file.write(layout.stopped_files_list, msgspec.msgpack.encode(relative), 0o600)


def _load(layout: Layout) -> dict[str, int]:
    with contextlib.suppress(FileNotFoundError, msgspec.DecodeError):
        relative = msgspec.msgpack.decode(Path(layout.stopped_files_list).read_bytes(), type=dict[bytes, int])
        return {f"{layout.state_dir}/{os.fsdecode(name)}": size for name, size in relative.items()}
    return {}
