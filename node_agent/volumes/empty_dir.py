"""The emptyDir volume source: a directory that lives as long as the pod, on disk, in memory or in huge pages."""

from __future__ import annotations

import os

from argosy.node_agent.pod_spec import huge_pages
from argosy.node_agent.pod_spec.resources import pod_limits
from argosy.node_agent.volumes import mounts
from argosy.node_agent.volumes.source import Setting
from argosy.objects import quantity


class EmptyDirVolume:
    field = "emptyDir"
    folder = "kubernetes.io~empty-dir"

    async def set_up(self, setting: Setting) -> str:
        """Create the volume. A Memory volume's mount enforces its size; on disk, `StorageLimits` does."""
        source = setting.volume.get(self.field) or {}
        medium = str(source.get("medium") or "")
        if huge_pages.is_medium(medium):
            return _in_huge_pages(setting, medium)
        if medium not in ("", "Memory"):
            raise setting.error(f"emptyDir medium {medium!r} is not supported on this node", final=True)
        in_memory = medium == "Memory"
        if setting.is_new or not _is_there(setting.path, in_memory=in_memory):
            make(setting.path, setting.fs_group, in_memory=in_memory, size_bytes=_most_bytes(setting))
        return setting.path


def _in_huge_pages(setting: Setting, medium: str) -> str:
    """Mount a hugetlbfs volume, limited by `sizeLimit` and by the pod's huge page limit."""
    if not os.path.ismount(setting.path):
        try:
            page_bytes = huge_pages.medium_page_bytes(setting.pod, medium)
        except ValueError as error:
            raise setting.error(str(error), final=True) from None
        os.makedirs(setting.path, exist_ok=True)
        size_bytes = quantity.value(setting.volume[EmptyDirVolume.field].get("sizeLimit") or 0)
        mounts.hugetlbfs(setting.path, page_bytes, size_bytes)
        own(setting.path, setting.fs_group)
    return setting.path


def _is_there(path: str, *, in_memory: bool) -> bool:
    """Return whether the volume exists. A reboot removes memory-backed ones."""
    return os.path.ismount(path) if in_memory else os.path.isdir(path)


def _most_bytes(setting: Setting) -> int:
    """Return the smallest of the volume's, pod's and node's memory limits, or 0 if there is none."""
    said = (setting.volume.get(EmptyDirVolume.field) or {}).get("sizeLimit"), setting.around.allocatable.get("memory")
    limits = [quantity.value(text) for text in said if text]
    limits.append(pod_limits(setting.pod).memory_limit_bytes)
    return min((limit for limit in limits if limit > 0), default=0)


def make(path: str, group: int | None, *, in_memory: bool, size_bytes: int) -> None:
    """Create the directory, mounting a tmpfs on it if `in_memory`. Raises OSError on failure."""
    os.makedirs(path, exist_ok=True)
    if in_memory and not os.path.ismount(path):
        mounts.tmpfs(path, size_bytes=size_bytes, mode=0o1777)
    own(path, group)


def own(path: str, group: int | None) -> None:
    """Make the directory world-writable, and setgid if there is a `group`. A tmpfs stays sticky, as upstream."""
    found = os.stat(path)
    sticky = found.st_mode & 0o1000
    if group is None:
        os.chmod(path, 0o777 | sticky)  # noqa: S103  # any user of the pod's containers may write
    elif found.st_gid != group or not found.st_mode & 0o2000:
        os.chown(path, -1, group)
        os.chmod(path, 0o2777 | sticky)  # noqa: S103


def disk_bytes(folder: str) -> int:
    """Return a tree's usage on its own filesystem, counting hard links once and skipping files that vanish."""
    device = os.lstat(folder).st_dev
    seen: set[int] = set()
    total = 0
    pending = [folder]
    while pending:
        try:
            entries = list(os.scandir(pending.pop()))
        except OSError:
            continue
        for entry in entries:
            try:
                status = entry.stat(follow_symlinks=False)
            except OSError:
                continue
            if status.st_dev != device or status.st_ino in seen:
                continue
            if status.st_nlink > 1:
                seen.add(status.st_ino)
            total += status.st_blocks * 512
            if entry.is_dir(follow_symlinks=False):
                pending.append(entry.path)
    return total
