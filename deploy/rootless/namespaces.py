"""Moves a command into the user, mount and cgroup namespaces of a rootless cluster.

Inside them the command is root, /run/netns is writable and /sys/fs/cgroup is the cluster's own, so the code that runs
root's clusters needs few changes. The network and PID namespaces remain the host's.

No process exists just to hold the namespaces. They last as long as any process is in them, and a command finds such
a process by the marker file in its /run. If there is none, the command creates new ones.
"""

import contextlib
import os
import signal
from pathlib import Path
from typing import Final

from argosy._base import well_known
from argosy._base.files import mounts
from argosy._base.processes import read_start_ticks
from argosy.deploy.linux import cgroups, children, mounting
from argosy.deploy.linux.locks import lock_directory
from argosy.deploy.linux.netns import NETNS_DIR
from argosy.deploy.nodes import boot
from argosy.deploy.rootless import scope, user_namespace
from argosy.deploy.rootless.errors import RootlessError
from argosy.deploy.spec import cluster, ownership
from argosy.deploy.spec.layout import Layout

HOST_RUN_DIR: Final = "/run/.host"
NGINX_TEMP_DIR: Final = "/var/lib/nginx"
"""The ingress's nginx does not start unless it can write here."""
_PRIVATE_IN_RUN: Final = (NETNS_DIR, "/run/mount", "/run/xtables.lock")
"""The paths that `ip`, `mount` and `iptables` write to."""


def is_outside(config: cluster.ClusterConfig) -> bool:
    """Return whether the cluster is rootless and this process has not entered its namespaces."""
    return os.geteuid() != 0 and not config.api_only


def enter_if_rootless(layout: Layout) -> None:
    """Call `enter` if the cluster exists and is rootless. Raises RootlessError or ConfigError."""
    if os.geteuid() != 0 and (config := cluster.load_config(layout)) is not None and is_outside(config):
        enter(layout)


def enter(layout: Layout) -> None:
    """Move this process, which must have no threads, into the cluster's namespaces for good. Root stays where it is.

    Raises RootlessError or OSError.
    """
    if os.geteuid() == 0:
        return
    home, users_dir = os.path.expanduser("~"), os.path.dirname(well_known.STATE_ROOT)
    os.makedirs(users_dir, exist_ok=True)
    with lock_directory(users_dir):
        if not any(map(_join, _list_members(layout))):
            create(layout)
            _clear_last_run(layout)
    # Looking up user 0 would give root's home, and whoever ran `sudo -u` has no part in this cluster.
    os.environ["HOME"] = home
    for name in ("SUDO_UID", "SUDO_GID"):
        os.environ.pop(name, None)


def create(layout: Layout) -> RootlessError | None:
    """Move this process into new namespaces for the cluster. Return why they have no cgroups, if they have none.

    Raises RootlessError.
    """
    no_cgroups = None
    try:
        scope.start_scope(layout.name)
    except RootlessError as error:
        no_cgroups = error
    user_namespace.create_user_namespace()
    with user_namespace.explain_denial("a user namespace cannot mount file systems"):
        os.unshare(os.CLONE_NEWNS | (0 if no_cgroups else boot.CLONE_NEWCGROUP))
        _mount_private_run()
        if os.path.isdir(NGINX_TEMP_DIR):
            mounting.mount("tmpfs", NGINX_TEMP_DIR, "tmpfs", mounting.MS_NOSUID | mounting.MS_NODEV, "mode=755")
            os.mkdir(Path(NGINX_TEMP_DIR, "tmp"))  # Fedora's nginx expects it.
        # The host's mounts cannot be removed, and the kernel refuses to mount cgroup2 directly on itself.
        mounting.mount("tmpfs", cgroups.CGROUP_ROOT, "tmpfs", mounting.MS_RDONLY)
        if no_cgroups is None:
            mounting.mount(
                "cgroup2", cgroups.CGROUP_ROOT, "cgroup2", mounting.MS_NOSUID | mounting.MS_NODEV | mounting.MS_NOEXEC
            )
            os.mkdir(leaf := f"{cgroups.CGROUP_ROOT}/{cgroups.LEAF_CGROUP}")
            boot.join_cgroup(leaf)
        Path(well_known.ROOTLESS_MARKER_FILE).write_bytes(os.fsencode(layout.state_dir))
    return no_cgroups


def _mount_private_run() -> None:
    """Cover /run with a writable directory that has a symlink to each of the host's entries, as RootlessKit does."""
    tree = mounting.clone_mount_tree("/run")
    mounting.mount("tmpfs", "/run", "tmpfs", mounting.MS_NOSUID | mounting.MS_NODEV, "mode=755")
    mounting.bind_mount("/run", HOST_RUN_DIR, tree=tree)
    for name in os.listdir(HOST_RUN_DIR):
        if f"/run/{name}" not in _PRIVATE_IN_RUN:
            os.symlink(f"{HOST_RUN_DIR}/{name}", f"/run/{name}")


def _list_members(layout: Layout) -> list[int]:
    """Return the processes in the cluster's namespaces, oldest first, because a young one may be about to leave."""
    found = []
    for pid in map(int, filter(str.isdigit, os.listdir("/proc"))):
        with contextlib.suppress(OSError):
            # A container could create the marker too, but it has another PID namespace.
            if children.shares_namespace(pid, "pid"):
                marker = Path(f"/proc/{pid}/root{well_known.ROOTLESS_MARKER_FILE}").read_bytes()
                found += [pid] if marker == os.fsencode(layout.state_dir) else []
    return sorted(found, key=lambda pid: (read_start_ticks(pid), pid))


def _join(member: int) -> bool:
    """Enter the namespaces of a process, or return False if it has exited. Raises RootlessError or OSError."""
    with contextlib.ExitStack() as stack:
        try:
            files = [
                stack.enter_context(open(f"/proc/{member}/ns/{kind}", "rb")) for kind in ("user", "mnt", "cgroup")
            ]
        except FileNotFoundError, ProcessLookupError:
            return False
        if os.path.samestat(os.fstat(files[-1].fileno()), os.stat("/proc/self/ns/cgroup")):
            files.pop()  # The cluster has no cgroups.
        else:
            scope.join_scope(member)
        try:
            directory = os.getcwd()
        except FileNotFoundError:
            directory = "/"
        for file in files:
            os.setns(file)
    with contextlib.suppress(OSError):  # `su` and `sudo -u` may leave the user in a directory that is closed to them.
        os.chdir(directory)
    return True


def _clear_last_run(layout: Layout) -> None:
    """Remove what belonged to the cluster's previous namespaces: nodes that outlived the rest, and runtime files.

    Unlike root's /run, the user's run directory survives a reboot.
    """
    for pid in children.read_recorded_pids(layout.children_file):
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)
    if ownership.is_listed(layout.state_dir):
        with contextlib.suppress(OSError):
            mounts.remove_tree(layout.run_dir)
