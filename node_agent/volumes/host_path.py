"""The hostPath volume source: a path on the node, checked or created according to its type."""

import os
import stat
from collections.abc import Callable

from argosy._base.tasks.bounded_io import FILESYSTEM_TIMEOUT_S, call_with_timeout
from argosy._kube.scheduling import lost_volumes
from argosy.node_agent.volumes.source import VolumeContext

_CHECKS: dict[str, tuple[Callable[[int], bool], str]] = {
    "Directory": (stat.S_ISDIR, "a directory"),
    "File": (stat.S_ISREG, "a file"),
    "Socket": (stat.S_ISSOCK, "a socket file"),
    "CharDevice": (stat.S_ISCHR, "a character device"),
    "BlockDevice": (stat.S_ISBLK, "a block device"),
}
_CREATED = {"DirectoryOrCreate": "Directory", "FileOrCreate": "File"}


class HostPathVolume:
    """The plugin for `hostPath` volumes, which exposes a path on the node."""

    source_field = "hostPath"
    plugin_dir = "kubernetes.io~host-path"

    async def set_up(self, context: VolumeContext) -> str:
        """Check or create the host path as the volume's `type` requires, and return that path."""
        source = context.volume[self.source_field]
        path, type_ = str(source["path"]), str(source.get("type") or "")
        if not path.startswith("/") or ".." in path.split("/"):
            raise context.error(f"hostPath {path!r} must be absolute, without '..'", final=True)
        if type_ not in ("", *_CHECKS, *_CREATED):
            raise context.error(f"hostPath type {type_!r} is not supported", final=True)
        await context.check_not_lost(lost_volumes.find_inline_data(context.pod, context.volume), path)
        complaint = await call_with_timeout(path, FILESYSTEM_TIMEOUT_S, ensure_host_path, path, type_)
        if complaint:
            raise context.error(complaint)
        return path


def ensure_host_path(path: str, type_: str) -> str:
    """Create the path if its type requires, then check it. Return an error message or "". May raise OSError.

    As upstream, a missing path without a type is left to the container runtime, so a subPath of it fails.
    """
    if type_ == "DirectoryOrCreate" and not os.path.lexists(path):
        os.makedirs(path, mode=0o755)
    elif type_ == "FileOrCreate" and not os.path.exists(path):
        os.close(os.open(path, os.O_CREAT | os.O_WRONLY | os.O_CLOEXEC, 0o644))
    if not type_:
        return ""
    is_right, what = _CHECKS[_CREATED.get(type_, type_)]
    try:
        mode = os.stat(path).st_mode
    except OSError:
        mode = 0
    return "" if is_right(mode) else f"hostPath type check failed: {path} is not {what}"
