"""Compares a volume on a node with the host's files at its path, and lists what must be copied.

The result is what the node's overlay showed: whatever the node has written or deleted wins. Pods make symlinks, and
the kernel would follow those to the host's own files, so no path in the node is used before it has been resolved.
"""

import errno
import os
import stat
from dataclasses import dataclass, field

from argosy._base.errors import UserError
from argosy._base.files.paths import MAX_SYMLINKS, is_within
from argosy._kube.scheduling.uncopied_volumes import Volume
from argosy.deploy.nodes.former_view import read_overlay_marks
from argosy.deploy.startup.former_host_files.view import FormerView


class CopyError(UserError):
    """A volume cannot get the host's files. The message is the reason."""


@dataclass
class Plan:
    """What one volume needs. The dictionaries map paths in the node to paths on the host."""

    top: str
    """The volume's path in the node, with its symlinks followed."""
    directories: dict[str, str] = field(default_factory=dict)
    """The directories to create empty, or to give the host's owner and mode, parents first."""
    copies: dict[str, str] = field(default_factory=dict)
    """The files, symlinks and whole directories to copy."""
    placeholders: set[str] = field(default_factory=set)
    """The empty files and directories that copies replace. Nothing else may be replaced."""
    size_bytes: int = 0
    merged: list[str] = field(default_factory=list)
    """The directories that the node has already, and that may receive copies."""
    conflicts: list[str] = field(default_factory=list)
    """The files that both have, although the node's did not begin as the host's."""
    has_manual_copies: bool = False
    """Whether the node has a file that somebody has copied from the host with its time, as 0.9.0 told users to."""


def make_plan(view: FormerView, path: str, volume: Volume) -> Plan:
    """Return what the volume at a node's path needs. This changes nothing. Raises CopyError or OSError."""
    plan = Plan(path)
    _resolve_top(view, plan)
    top, own = plan.top, _lstat(view.root + plan.top)
    if not view.has_lost(top):
        return plan
    if indirect := [each for each in view.record.indirect if is_within(each, [top]) or is_within(top, [each])]:
        raise CopyError(f"the kernel kept only a reference to the host's {indirect[0]}, so copy the files by hand")
    source = os.path.realpath(top)  # 0.9.0 may have made a directory where the host has a symlink.
    if (found := _lstat(source)) is None:
        has_existed = volume.holds_data and _is_copied_up(view, top) if own else volume.is_in_use
        if has_existed and not view.record.has_run_without:
            raise CopyError("this machine does not have that path")
        return plan
    if not view.has_lost(source):
        return plan
    # A boot or the kubelet makes such a directory, to which a pod that is not root could not write.
    is_default = own is not None and (own.st_mode, own.st_uid) == (stat.S_IFDIR | 0o755, 0)
    is_other = stat.S_ISDIR(found.st_mode) and (found.st_mode, found.st_uid) != (stat.S_IFDIR | 0o755, 0)
    if is_default and is_other and not _is_copied_up(view, top):
        plan.directories[top] = source
    _compare_trees(view, plan, source)
    return plan


def _resolve_top(view: FormerView, plan: Plan) -> None:
    """Follow the symlinks in `plan.top` as the node did, and plan the missing links and directories on the way."""
    resolved, pending, links = "/", plan.top.split("/"), 0
    while pending:
        step = os.path.normpath(os.path.join(resolved, pending.pop(0)))
        place = view.root + step
        if not os.path.lexists(place) and view.has_lost(step):
            place = step
            if os.path.islink(step):
                plan.copies[step] = step
            elif pending and os.path.isdir(step):
                plan.directories[step] = step
        if not os.path.islink(place):
            resolved = step
        elif (links := links + 1) > MAX_SYMLINKS:
            raise OSError(errno.ELOOP, os.strerror(errno.ELOOP), plan.top)
        else:
            target = os.readlink(place).rstrip("/") or "/"
            resolved, pending = "/" if target.startswith("/") else resolved, [*target.split("/"), *pending]
    plan.top = resolved


def _compare_trees(view: FormerView, plan: Plan, top_source: str) -> None:
    plan.merged.append(os.path.dirname(plan.top))
    pending = [(plan.top, top_source)]
    while pending:
        target, source = pending.pop()
        if not view.has_lost(target) or (found := _stat_if_wanted(view, source)) is None:
            continue
        own = _lstat(view.root + target)
        if own is None or _is_placeholder(view, plan, target, own, found):
            if (size_bytes := _measure_if_whole(view, source)) is not None:
                plan.copies[target] = source
                if own is not None:
                    plan.placeholders.add(target)
                plan.size_bytes += size_bytes
                continue
            plan.directories[target] = source
        elif stat.S_ISDIR(own.st_mode) and stat.S_ISDIR(found.st_mode):
            plan.merged.append(target)
        else:
            if not _is_copied_up(view, target):
                is_same = (own.st_size, int(own.st_mtime)) == (found.st_size, int(found.st_mtime))
                plan.has_manual_copies |= is_same and own.st_size > 0
                plan.conflicts += [] if is_same else [target]
            continue
        pending += [(f"{target}/{name}", f"{source}/{name}") for name in sorted(os.listdir(source), reverse=True)]


def _is_placeholder(view: FormerView, plan: Plan, target: str, own: os.stat_result, found: os.stat_result) -> bool:
    """Return whether the node has only a mount point, or what the kubelet made for a missing volume, for a file."""
    is_kubelets = view.record.has_run_without and target == plan.top
    if not stat.S_ISREG(found.st_mode) or not (is_kubelets or os.path.dirname(target) in view.split_dirs):
        return False
    if stat.S_ISDIR(own.st_mode):
        return not os.listdir(view.root + target)
    return stat.S_ISREG(own.st_mode) and not own.st_size and not _is_copied_up(view, target)


def _measure_if_whole(view: FormerView, top: str) -> int | None:
    """Return the disk space of a host's file or directory, or None if something in it must not be copied."""
    size_bytes, pending, linked = 0, [top], set[tuple[int, int]]()
    while pending:
        path = pending.pop()
        if (found := _stat_if_wanted(view, path)) is None:
            return None
        if stat.S_ISDIR(found.st_mode):
            pending += [f"{path}/{name}" for name in os.listdir(path)]
        elif found.st_nlink > 1:
            if (found.st_dev, found.st_ino) in linked:
                continue
            linked.add((found.st_dev, found.st_ino))
        size_bytes += found.st_blocks * 512
    return size_bytes


def _stat_if_wanted(view: FormerView, path: str) -> os.stat_result | None:
    """Return the status of a host's file, unless the node could not use it, as with a socket or another user's."""
    if not view.has_lost(path) or (found := _lstat(path)) is None:
        return None
    needed = {stat.S_IFREG: os.R_OK, stat.S_IFDIR: os.R_OK | os.X_OK}.get(stat.S_IFMT(found.st_mode))
    return found if stat.S_ISLNK(found.st_mode) or (needed and os.access(path, needed)) else None


def _is_copied_up(view: FormerView, path: str) -> bool:
    """Return whether the node's file began as the host's, which the overlay copied for a write."""
    return "origin" in read_overlay_marks(view.root + path)


def _lstat(path: str) -> os.stat_result | None:
    """Return a file's status, or None if it is missing, or out of reach for the user of a rootless cluster."""
    try:
        return os.lstat(path)
    except FileNotFoundError, NotADirectoryError, PermissionError:
        return None
