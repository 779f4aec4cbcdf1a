"""Resolves a subPath without following a container's symlinks out of the volume.

A container may change its volume during resolution. So the path is opened one component at a time without following
links, and the open file is bind-mounted (upstream pkg/volume/util/subpath, CVE-2017-1002101).
"""

import contextlib
import os
import stat
from pathlib import PurePosixPath

from argosy._base.files.mounts import is_mount_point
from argosy._base.files.paths import MAX_SYMLINKS
from argosy.node_agent.volumes import mounts

MAX_READ_BYTES = 1 << 20


class SubPathError(Exception):
    """A subPath leads outside its volume or cannot be created."""


class MissingPath(SubPathError):
    """A path inside a volume does not exist."""


class CannotCreate(SubPathError):
    """The directory for an absent subPath cannot be created, for example on a read-only filesystem."""


def open_inside(base: str, relative: str, *, create: bool) -> int:
    """Return an O_PATH descriptor for `relative` under `base`, creating missing directories if `create`.

    Symlinks, which ConfigMap volumes consist of, are resolved manually. As upstream, an absolute one is a path of the
    node. Raises SubPathError if the path ends outside `base` or cannot be opened.
    """
    try:
        root = os.open(base, os.O_PATH | os.O_DIRECTORY | os.O_CLOEXEC)
    except OSError as error:
        raise SubPathError(f"stat {base}: {os.strerror(error.errno or 0).lower()}") from None
    stack, pending, links = [root], _split(relative), 0
    try:
        while pending:
            part = pending.pop()
            if part == "..":
                if len(stack) == 1:
                    pending = _reenter(base, f"{base}/..", pending, relative)
                else:
                    os.close(stack.pop())
                continue
            step = _step(stack[-1], part, relative, root if create else None)
            if stat.S_ISLNK(os.fstat(step).st_mode):
                target = os.readlink("", dir_fd=step)
                os.close(step)
                links += 1
                if links > MAX_SYMLINKS:
                    raise SubPathError(f"subPath {relative!r}: too many levels of symbolic links")
                if target.startswith("/"):
                    pending = _reenter(base, target, pending, relative)
                    while len(stack) > 1:
                        os.close(stack.pop())
                else:
                    pending += _split(target)
                continue
            stack.append(step)
        return stack.pop()
    except OSError as error:
        raise SubPathError(f"subPath {relative!r}: {error.strerror}") from None
    finally:
        for descriptor in stack:
            os.close(descriptor)


def _split(path: str) -> list[str]:
    """Return a path's components, the last one first."""
    return [part for part in reversed(path.split("/")) if part not in ("", ".")]


def _reenter(base: str, start: str, pending: list[str], relative: str) -> list[str]:
    """Return the components that lead from `base` to where `pending` leads from the node's path `start`.

    A container can change the links that this reads, so the result is only a proposal. It has no `..`, and the caller
    opens it from the volume's root without following links. Raises SubPathError if it is outside the volume.
    """
    top, end = os.path.realpath(base), PurePosixPath(os.path.realpath(os.path.join(start, *reversed(pending))))
    if not end.is_relative_to(top):
        raise SubPathError(f"subPath {relative!r} leads out of the volume")
    return _split(str(end.relative_to(top)))


def _step(folder: int, part: str, relative: str, volume: int | None) -> int:
    """Open one component. If it is absent and `volume` is given, create it with the mode of that directory."""
    flags = os.O_PATH | os.O_NOFOLLOW | os.O_CLOEXEC
    try:
        return os.open(part, flags, dir_fd=folder)
    except FileNotFoundError:
        if volume is None:
            raise MissingPath(f"subPath {relative!r} does not exist") from None
    try:
        os.mkdir(part, 0o750, dir_fd=folder)
    except FileExistsError:
        # A container created it first. It is the container's, so its mode and group stay.
        return os.open(part, flags, dir_fd=folder)
    except OSError as error:
        raise CannotCreate(f"subPath {relative!r}: {error.strerror}") from None
    # O_DIRECTORY fails if a container has replaced the new directory with a file or a link.
    folder_fd = os.open(part, flags | os.O_DIRECTORY, dir_fd=folder)
    try:
        real = os.stat(volume)
        os.chmod(f"/proc/self/fd/{folder_fd}", stat.S_IMODE(real.st_mode))
        with contextlib.suppress(PermissionError):  # An NFS export with root_squash allows mkdir but not chown.
            os.chown(f"/proc/self/fd/{folder_fd}", -1, os.stat(folder).st_gid)
    except OSError:
        os.close(folder_fd)
        raise
    return folder_fd


def read_inside(base: str, relative: str) -> bytes | None:
    """Read a small file in the volume, or return None if it is missing. Raises SubPathError or OSError on failure."""
    try:
        descriptor = open_inside(base, relative, create=False)
    except MissingPath:
        return None
    try:
        found = os.fstat(descriptor)
        if not stat.S_ISREG(found.st_mode):
            raise SubPathError("it is not a regular file")
        if found.st_size > MAX_READ_BYTES:
            raise SubPathError(f"it is larger than {MAX_READ_BYTES} bytes")
        with open(f"/proc/self/fd/{descriptor}", "rb") as file:
            return file.read(MAX_READ_BYTES)
    finally:
        os.close(descriptor)


def bind_subpath(base: str, relative: str, target: str, *, create: bool) -> None:
    """Bind-mount the path `relative` inside the volume directory `base` at `target`. Raises SubPathError or OSError
    on failure.
    """
    descriptor = open_inside(base, relative, create=create)
    try:
        os.makedirs(os.path.dirname(target), mode=0o750, exist_ok=True)
        if is_mount_point(target):
            mounts.unmount_tree(target)
        if stat.S_ISDIR(os.fstat(descriptor).st_mode):
            if os.path.isfile(target):
                os.unlink(target)
            os.makedirs(target, mode=0o750, exist_ok=True)
        elif not os.path.isfile(target):
            if os.path.isdir(target):
                os.rmdir(target)
            os.close(os.open(target, os.O_CREAT | os.O_WRONLY | os.O_CLOEXEC, 0o640))
        mounts.bind_mount(f"/proc/self/fd/{descriptor}", target)
    finally:
        os.close(descriptor)
