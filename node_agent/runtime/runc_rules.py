"""Makes a container fail to start wherever it would under runc, which is containerd's default OCI runtime.

Nodes prefer crun, which is more forgiving: it truncates a variable at a NUL byte, and creates mount points inside
read-only mounts. A container that breaks one of runc's rules is created with a command that cannot exist, so that any
runtime records a StartError for it. An annotation holds the real cause, which replaces the runtime's message.

runc also sets HOME to / for a user without an entry in /etc/passwd, whereas some versions of crun leave it unset.
"""

import os
import posixpath
import stat
from collections.abc import Collection, Sequence
from dataclasses import replace
from typing import Final

from argosy._base.tasks.bounded_io import FILESYSTEM_TIMEOUT_S, call_with_timeout
from argosy.node_agent.runtime.interface import START_ERROR_ANNOTATION, ContainerConfig, Mount

IMPOSSIBLE_COMMAND: Final = "/dev/null/rejected"
_RUNTIME_MOUNTS: Final = ("/etc/hostname", "/etc/resolv.conf")
"""The files that containerd mounts into every container."""
_MESSAGE_PREFIX: Final = (
    "failed to create containerd task: failed to create shim task: OCI runtime create failed: "
    "unable to start container process: error during container init: "
)


async def enforce(config: ContainerConfig) -> ContainerConfig:
    """Return `config`, or a copy that cannot start if runc would reject it."""
    cause = _find_nul_byte(config) or await _find_missing_mount_point(config.mounts)
    if not cause:
        return config
    annotations = {**config.annotations, START_ERROR_ANNOTATION: _MESSAGE_PREFIX + cause}
    # With its mounts, crun would create the missing mount point, and the next attempt would succeed.
    return replace(config, command=[IMPOSSIBLE_COMMAND], args=[], env=[], mounts=[], annotations=annotations)


def needs_default_home(config: ContainerConfig) -> bool:
    """Return whether the container's HOME depends only on its image and on a numeric user."""
    targets = {posixpath.normpath("/" + mount.container_path.lstrip("/")) for mount in config.mounts}
    has_home = any(name == "HOME" for name, _ in config.env)
    return config.security.run_as_user is not None and not has_home and not targets & {"/etc", "/etc/passwd"}


def add_default_home(config: ContainerConfig, known_uids: Collection[int]) -> ContainerConfig:
    """Return `config` with runc's default HOME, unless its user is one of those in the image's /etc/passwd."""
    return config if config.security.run_as_user in known_uids else replace(config, env=[*config.env, ("HOME", "/")])


def _find_nul_byte(config: ContainerConfig) -> str:
    """Return the error for a variable or argument that execve(2) cannot pass, or "". It never shows the value."""
    for name, value in config.env:
        if "\0" in value:
            return f'invalid environment variable "{name}": value contains nul byte (\\x00)'
    if any("\0" in word for word in (*config.command, *config.args)):
        return "exec: invalid argument: the command or an argument contains nul byte (\\x00)"
    return ""


async def _find_missing_mount_point(mounts: Sequence[Mount]) -> str:
    """Return the error for a mount whose mount point would have to be created in a read-only mount, or ""."""
    by_target = {posixpath.normpath("/" + mount.container_path.lstrip("/")): mount for mount in mounts}
    for target in sorted({*by_target, *_RUNTIME_MOUNTS}):
        outer = max((path for path in by_target if target.startswith(f"{path}/")), key=len, default="")
        if not outer or not by_target[outer].readonly:
            continue
        base = by_target[outer].host_path
        try:
            is_missing = await call_with_timeout(base, FILESYSTEM_TIMEOUT_S, _is_missing, base, target[len(outer) :])
        except OSError:
            continue  # The runtime reports what is wrong with this path.
        if is_missing:
            source = by_target[target].host_path if target in by_target else target
            return f'error mounting "{source}" to rootfs at "{target}": create mountpoint: read-only file system'
    return ""


def _is_missing(base: str, relative: str) -> bool:
    """Return whether `relative` would have to be created on the filesystem of the directory `base` itself."""
    if not os.path.lexists(base):  # The runtime is about to create this hostPath, and it will be empty.
        return True
    device, path = os.stat(base).st_dev, base
    for part in filter(None, relative.split("/")):
        path = os.path.join(path, part)
        try:
            found = os.lstat(path)
        except FileNotFoundError:
            return True
        # A link resolves inside the container, and a submount of a read-only mount stays writable.
        if stat.S_ISLNK(found.st_mode) or found.st_dev != device:
            return False
    return False
