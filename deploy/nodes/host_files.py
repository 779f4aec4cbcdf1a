"""Builds a node's root from its own files and the host's system directories. PID 1 imports it, so it stays small.

The root is a directory of the node's, so nothing appears in it that the host has or creates elsewhere. Each system
directory is an overlay, whose writable layer is at the same path in that directory: a node reads the host's files,
but its writes are private and survive a crash.

A user namespace may not overlay a directory that has mounts below it, because that would show what they hide. A
rootless node therefore gets an overlay of each subdirectory that has none.
"""

import contextlib
import os
import stat
from collections.abc import Mapping, Sequence
from typing import Any

from argosy._base.files.paths import follow_links, is_within
from argosy.deploy.linux.mounting import (
    MS_BIND,
    MS_NODEV,
    MS_NOSUID,
    bind_mount,
    create_upper_dir,
    list_mount_points,
    mount,
    mount_overlay,
)

OWN_DIRS = ("/proc", "/sys", "/dev", "/run", "/tmp", "/var")  # noqa: S108
"""The directories in which a node sees nothing of the host's disks."""
_USUAL_DIRS = {
    "/root": 0o700,
    **dict.fromkeys((*OWN_DIRS, "/boot", "/home", "/media", "/mnt", "/opt", "/srv"), 0o755),
}
"""The modes of the directories that every node starts with."""
NO_WHITEOUTS_MARKER = "whiteouts-removed"


def overlay_work_dir(writes_dir: str, path: str) -> str:
    """Return the private directory for the overlay of the host's directory `path`."""
    return f"{writes_dir}/disks/{path.strip('/').replace('%', '%25').replace('/', '%2F')}"


def list_disk_layers(writes_dir: str) -> dict[str, str]:
    """Return the directories with what a node has written on the host's other disks, by their mount points."""
    layers = {}
    with contextlib.suppress(FileNotFoundError):
        for name in os.listdir(f"{writes_dir}/disks"):
            layers["/" + name.replace("%2F", "/").replace("%25", "%")] = f"{writes_dir}/disks/{name}/upper"
    # They may come from any backup, and a link must not lead to the host's files.
    return {
        path: layer
        for path, layer in layers.items()
        if os.path.isdir(layer) and not follow_links(layer.removeprefix(writes_dir), writes_dir)[1]
    }


def mount_root(spec: Mapping[str, Any], writes_dir: str, root: str) -> None:
    """Mount a node's own files and the host's system directories at `root`, keeping its writes in `writes_dir`."""
    upper, is_rootless = f"{writes_dir}/upper", spec.get("is_rootless", False)
    create_upper_dir("/", upper, rootless=is_rootless)
    _remove_whiteouts(spec, writes_dir)
    for path, mode in _USUAL_DIRS.items():
        if not os.path.lexists(upper + path):
            os.mkdir(upper + path)
            os.chmod(upper + path, mode)
    for path in (*OWN_DIRS, *spec["system_dirs"]):
        _make_mount_point(upper, path)
    mount(upper, root, flags=MS_BIND)
    (_mount_rootless_system if is_rootless else _mount_system)(spec, writes_dir, root)


def _is_shown(spec: Mapping[str, Any], path: str) -> bool:
    return is_within(path, spec["system_dirs"]) and not is_within(path, spec["hidden_dirs"])


def _make_mount_point(upper: str, path: str) -> None:
    """Create a directory in the node's root, setting aside whatever else is in its way."""
    walked = ""
    for part in path.strip("/").split("/"):
        walked += f"/{part}"
        # The node may come from another host, where this was a symlink. Here it would lead to the host's files.
        if os.path.lexists(upper + walked) and not stat.S_ISDIR(os.lstat(upper + walked).st_mode):
            os.rename(upper + walked, f"{upper}{walked}.former")
        if not os.path.isdir(upper + walked):
            os.mkdir(upper + walked)
            os.chmod(upper + walked, 0o755)  # noqa: S103  # whatever the umask


def is_whiteout(entry: os.DirEntry[str]) -> bool:
    """Return whether an entry of a writable layer records that the node has deleted the host's file."""
    if entry.is_file(follow_symlinks=False):
        return False
    found = entry.stat(follow_symlinks=False)
    return stat.S_ISCHR(found.st_mode) and found.st_rdev == 0


def _remove_whiteouts(spec: Mapping[str, Any], writes_dir: str) -> None:
    """Remove the records of the host's files that the node deleted while all of its root was an overlay.

    Outside an overlay, they would appear as devices, and keep the node from creating those files again. In
    a hidden directory, they would be listed as files that cannot be opened.
    """
    marker = f"{writes_dir}/{NO_WHITEOUTS_MARKER}"
    if os.path.lexists(marker):
        return
    pending = [("/", f"{writes_dir}/upper"), *list_disk_layers(writes_dir).items()]
    while pending:
        path, directory = pending.pop()
        is_shown = _is_shown(spec, path)
        if is_shown and not any(is_within(hidden, [path]) for hidden in spec["hidden_dirs"]):
            continue
        with os.scandir(directory) as entries:
            for entry in entries:
                if entry.is_dir(follow_symlinks=False):
                    pending.append((os.path.join(path, entry.name), entry.path))
                elif not is_shown and is_whiteout(entry):
                    os.unlink(entry.path)
    with contextlib.suppress(OSError):  # On a full disk, the next boot looks again.
        os.mknod(marker, 0o600)


def _mount_system(spec: Mapping[str, Any], writes_dir: str, root: str) -> None:
    """Mount overlays of the system directories and of the host's disks within them."""
    hidden, layers = spec["hidden_dirs"], list_disk_layers(writes_dir)
    for path in sorted({*spec["system_dirs"], *spec["disks"], *layers}):
        private_dir, is_disk = overlay_work_dir(writes_dir, path), path in spec["disks"]
        if not _is_shown(spec, path):
            if path in layers:
                _bind_former_layer(layers[path], root + follow_links(path, root)[0], is_disk=is_disk)
        elif not is_disk:
            if path in spec["system_dirs"]:
                _mount_without_hidden(path, private_dir, root + path, hidden, upper=f"{writes_dir}/upper{path}")
        elif os.path.isdir(path):
            _mount_disk(path, private_dir, root, hidden)
        elif path not in spec["files"]:
            bind_mount(path, root + path, read_only=True)


def _bind_former_layer(layer: str, target: str, *, is_disk: bool) -> None:
    """Mount what the node wrote on a disk of the host while it saw that disk, as under earlier releases."""
    # If the host has had no such disk since, the node may have written newer files at the same path.
    is_free = not os.path.lexists(target) or (os.path.isdir(target) and (is_disk or not os.listdir(target)))
    if is_free and os.listdir(layer):
        bind_mount(layer, target)


def _mount_disk(path: str, private_dir: str, root: str, hidden: Sequence[str]) -> None:
    """Mount an overlay of another host disk, falling back to a read-only bind mount."""
    try:
        _mount_without_hidden(path, private_dir, root + path, hidden)
    except OSError as error:
        print(f"{path} is read-only in the node: {error}", flush=True)
        _bind_without_hidden(path, root, hidden)


def _mount_without_hidden(lower: str, private_dir: str, target: str, hidden: Sequence[str], upper: str = "") -> None:
    """Mount an overlay in which each hidden directory has only what the node itself has written there.

    An empty mount on top would not do, because a volume that is bound without its submounts shows what they cover.
    """
    upper = upper or f"{private_dir}/upper"
    for directory in hidden:
        path = os.path.relpath(directory, lower)
        if is_within(directory, [lower]) and create_upper_dir(lower, upper, path):
            os.setxattr(f"{upper}/{path}", "trusted.overlay.opaque", b"y")
    mount_overlay(lower, private_dir, target, upper=upper)


def _bind_without_hidden(path: str, root: str, hidden: Sequence[str]) -> None:
    bind_mount(path, root + path, read_only=True)
    for directory in hidden:
        if is_within(directory, [path]) and os.path.isdir(root + directory):
            mount("tmpfs", root + directory, "tmpfs", MS_NOSUID | MS_NODEV, "mode=755")


def _mount_rootless_system(spec: Mapping[str, Any], writes_dir: str, root: str) -> None:
    """Assemble the system directories in a user namespace."""
    upper = f"{writes_dir}/upper"
    points, system, hidden = list_mount_points(), spec["system_dirs"], spec["hidden_dirs"]
    for path in (*spec["writable"], *(path for path, _ in spec["covers"])):
        _claim_path(upper, path, system, is_dir=True)
    for path in spec["files"]:
        _claim_path(upper, path, system, is_dir=False)
    for source, target, _ in spec["binds"]:
        _claim_path(upper, target, system, is_dir=os.path.isdir(source))
    for path in hidden:
        _claim_path(upper, path, system, is_dir=True)
        os.setxattr(upper + path, "user.overlay.opaque", b"y")
    pending = list(system)
    while pending:
        path = pending.pop()
        if path in hidden or path in spec["files"]:
            continue
        # As with root's nodes, a mount that is not a disk, such as a network file system, appears empty.
        is_readable = (path not in points or path in spec["disks"]) and os.access(path, os.R_OK)
        if is_readable and not os.path.islink(path) and os.path.isfile(path):
            bind_mount(path, root + path, read_only=True)
        elif path not in points and os.path.islink(path):
            with contextlib.suppress(FileExistsError):
                os.symlink(os.readlink(path), upper + path)
        elif path in points - {*spec["disks"]} or os.path.isdir(path):
            os.makedirs(upper + path, exist_ok=True)
            if is_readable and any(point.startswith(f"{path}/") for point in points):
                pending += [f"{path}/{name}" for name in os.listdir(path)]
            elif is_readable:
                try:
                    mount_overlay(
                        path, overlay_work_dir(writes_dir, path), root + path, rootless=True, upper=upper + path
                    )
                except OSError as error:
                    print(f"{path} is read-only in the node: {error}", flush=True)
                    _bind_without_hidden(path, root, hidden)


def _claim_path(upper: str, path: str, system_dirs: Sequence[str], *, is_dir: bool) -> None:
    """Create `path` in a rootless node's writable layer, so that it and its parents belong to the node's root.

    Through the overlay, the node could not write to a file or directory of the host's root.
    """
    parent, name = os.path.split(os.path.normpath(path))
    path = os.path.realpath(path) if is_dir else os.path.join(os.path.realpath(parent), name)
    if not is_within(path, system_dirs):
        return
    walked = ""
    for part in (path if is_dir else os.path.dirname(path)).strip("/").split("/"):
        walked += f"/{part}"
        os.makedirs(upper + walked, exist_ok=True)
        if os.path.isdir(walked) and not os.access(walked, os.R_OK | os.X_OK) and walked.count("/") > 1:
            os.setxattr(upper + walked, "user.overlay.opaque", b"y")
    if not is_dir and not os.path.lexists(upper + path):
        os.mknod(upper + path, 0o644)
