"""Gives a new node a copy of a containerd directory that already holds the built-in images.

Copying takes much less CPU time and memory than importing them into each node. The directory is prepared in the
background after a machine's first `argosy up`, and is named after the images and the containerd that it is for. It is
only a cache: without it, or if anything fails, `argosy.deploy.images.node_sync` imports the images as usual.
"""

from __future__ import annotations

import hashlib
import io
import os
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Final

from argosy import logs
from argosy.base.well_known import is_host_root
from argosy.deploy.images import node_sync
from argosy.deploy.images.ctr import Ctr
from argosy.deploy.linux import children, directory_lock, time_limits
from argosy.deploy.linux.polling import wait_until
from argosy.deploy.nodes import containerd, disks
from argosy.deploy.spec.cluster import ClusterConfig
from argosy.deploy.spec.layout import Layout
from argosy.files import atomic_file, mounts

CACHE_DIR: Final = "/var/cache/argosy/containerd"
"""This is not under a home directory, which `sudo` may take from a user who must not choose what root runs."""
MAX_VERSIONS: Final = 3
"""How many prepared directories are kept, so that installations side by side do not replace each other's."""
TIMEOUT_S: Final = 60.0
_SCRATCH_CONFIG: Final = """version = 2
root = "{directory}/root"
state = "/run/containerd"
disabled_plugins = [{unused}]
"""

log = logs.get("deploy.prepared_images")


def is_usable(config: ClusterConfig) -> bool:
    """Return whether a cluster's nodes keep their images as the prepared directory does."""
    return is_host_root() and config.is_on_lan and not config.containerd


def copy_to_new_node(layout: Layout, name: str, cache: str = CACHE_DIR) -> None:
    """Give a node that has never had a containerd directory the prepared one, if that exists."""
    target = f"{disks.node_data_dir(layout, name)}/lib/containerd"
    partial = f"{target}.partial"
    if os.path.exists(target):
        return
    try:
        with open(node_sync.builtin_archive_path(layout), "rb") as archive:
            source = _prepared_dir(cache, archive)
        if not os.path.isdir(source):
            return
        os.makedirs(os.path.dirname(target), exist_ok=True)
        mounts.remove_tree(partial)
        limit_s = time_limits.step_timeout_s(TIMEOUT_S)
        subprocess.run(["cp", "-a", "--reflink=auto", source, partial], check=True, timeout=limit_s)
        # containerd syncs only its databases too, and does not start with a torn one.
        for database in Path(partial).glob("*/*.db"):
            atomic_file.sync_path(str(database))
        os.rename(partial, target)
        node_sync.record_builtin_images(layout, name)
    except (OSError, subprocess.SubprocessError) as error:
        log.warning("cannot copy the prepared images, will import them", node=name, error=error)


def start_preparing(layout: Layout, cache: str = CACHE_DIR) -> subprocess.Popen[bytes] | None:
    """Start a process that prepares the directory for a cluster's built-in images, unless it exists.

    The process takes about a second, and does not depend on the cluster or on this process.
    """
    try:
        with open(node_sync.builtin_archive_path(layout), "rb") as archive:
            if os.path.isdir(_prepared_dir(cache, archive)):
                return None
            os.makedirs(cache, mode=0o700, exist_ok=True)
            with open(f"{cache}/prepare.log", "wb") as output:
                # Its containerd must neither meet the host's sockets nor outlive it.
                private = ("unshare", "--mount", "--net", "--pid", "--fork", "--mount-proc", "--kill-child")
                return subprocess.Popen(
                    [*private, sys.executable, "-m", __name__, cache],
                    stdin=archive,
                    stdout=output,
                    stderr=output,
                    env=children.child_environment() | {"PATH": containerd.search_path()},
                    cwd="/",
                    start_new_session=True,
                )
    except OSError:
        return None  # The cache may be read-only.


def _prepared_dir(cache: str, archive: io.BufferedReader) -> str:
    digest = hashlib.file_digest(archive, "sha256")
    program = os.stat(containerd.containerd_path())
    digest.update(f"{program.st_size} {program.st_mtime_ns}".encode())
    return f"{cache}/images-{digest.hexdigest()[:32]}"


def _prepare(cache: str, archive: str) -> None:
    """Import an archive into a containerd of this process's own, and keep that one's directory in the cache."""
    with open(archive, "rb") as file:
        prepared = _prepared_dir(cache, file)
    with directory_lock.lock_directory(cache):
        if os.path.isdir(prepared):
            return
        older = sorted(Path(cache).glob("images-*"), key=os.path.getmtime, reverse=True)[MAX_VERSIONS - 1 :]
        for path in older:  # A copy that is under way then fails, instead of missing some files.
            path.rename(path.with_name(f"scratch-{path.name}"))
        for path in Path(cache).glob("scratch-*"):
            mounts.remove_tree(str(path))
        with tempfile.TemporaryDirectory(prefix="scratch-", dir=cache) as directory:
            _import_images(directory, archive)
            # Every later node would inherit a file that a power cut had emptied.
            for path in Path(directory).rglob("*"):
                if not path.is_symlink():
                    atomic_file.sync_path(str(path))
            os.rename(f"{directory}/root", prepared)
            atomic_file.sync_parent(prepared)


def _import_images(directory: str, archive: str) -> None:
    unused = ", ".join(f'"{name}"' for name in (*containerd.UNUSED_PLUGINS, containerd.CRI_PLUGIN))
    config = Path(directory, "config.toml")
    config.write_text(_SCRATCH_CONFIG.format(directory=directory, unused=unused), "utf-8")
    with subprocess.Popen([containerd.containerd_path(), "--config", config], stdin=subprocess.DEVNULL) as daemon:
        try:
            wait_until(lambda: os.path.exists(containerd.SOCKET_PATH) or daemon.poll() is not None, TIMEOUT_S)
            Ctr(containerd.SOCKET_PATH).import_images(archive)
        finally:
            daemon.terminate()


def main() -> None:
    """Prepare the directory for the archive on standard input. This must run in namespaces of its own."""
    if os.getpid() != 1:
        sys.exit("this module runs only in the namespaces that `start_preparing` creates")
    os.nice(10)
    subprocess.run(["mount", "-t", "tmpfs", "tmpfs", "/run"], check=True)
    _prepare(sys.argv[1], "/proc/1/fd/0")


if __name__ == "__main__":
    main()
