"""Tries, in temporary namespaces, what a rootless cluster needs from the kernel, and prints what failed as JSON.

It is a process of its own because no process can leave a user namespace. `machine/checks/rootless.py` runs it.
"""

import json
import os
import tempfile
from typing import Final

from argosy._base.well_known import STATE_ROOT
from argosy.deploy.linux import mounting, netns
from argosy.deploy.rootless import namespaces, user_namespace
from argosy.deploy.rootless.errors import RootlessError
from argosy.deploy.spec.layout import Layout
from argosy.deploy.spec.shared_directory import use_nearest

_COMMAND_BY_MODULES: Final = {
    "veth": ("ip", "link", "add", "type", "veth"),
    "bridge": ("ip", "link", "add", "type", "bridge"),
    "nf_tables nft_chain_nat": ("nft", "add table ip t; add chain ip t c { type nat hook output priority 0; }"),
}
_MOVE_STATE: Final = "set XDG_STATE_HOME to a directory of yours on ext4, XFS, Btrfs or tmpfs"


def _try_overlay() -> None:
    """Mount an overlay on the file system that holds the user's clusters. Raises RootlessError."""
    try:
        parent, temporary = use_nearest(STATE_ROOT, lambda at: tempfile.TemporaryDirectory(prefix=".argosy-", dir=at))
    except OSError as error:
        raise RootlessError(f"you cannot create {STATE_ROOT} ({error.strerror})", _MOVE_STATE) from None
    with temporary as scratch:
        os.mkdir(lower := f"{scratch}/lower")
        try:
            mounting.mount_overlay(lower, scratch, lower, rootless=True)
        except OSError as error:
            raise RootlessError(
                f"an overlay cannot be mounted in {parent} ({os.strerror(error.errno or 0)})",
                f"run `sudo modprobe overlay`, or {_MOVE_STATE}",
            ) from None
        netns.run_command(["umount", "--no-mtab", lower])


def _try_node_namespaces() -> None:
    """Create a node's namespaces with their own /proc and /sys, and its network devices. Raises RootlessError."""
    unshare = ["unshare", "--net", "--mount", "--uts", "--ipc", "--cgroup", "--pid", "--fork", "--mount-proc"]
    with user_namespace.explain_denial("a node's namespaces cannot be created"):
        try:
            netns.run_command([*unshare, "mount", "--no-mtab", "-t", "sysfs", "sysfs", "/sys"])
        except netns.CommandError as error:
            raise OSError(0, str(error)) from None
    for modules, command in _COMMAND_BY_MODULES.items():
        try:
            netns.run_command(["unshare", "--net", *command])
        except netns.CommandError as error:
            raise RootlessError(
                f"a kernel module is not loaded ({error})", f"run `sudo modprobe -a {modules}`"
            ) from None


def main() -> None:
    """Print a (problem, fix) pair under `cluster` if none can run, and under `cgroups` if it would have none."""
    found = {}
    try:
        if no_cgroups := namespaces.create(Layout("trial")):
            found["cgroups"] = (no_cgroups.problem, no_cgroups.fix)
        _try_overlay()
        _try_node_namespaces()
    except RootlessError as error:
        found["cluster"] = (error.problem, error.fix)
    print(json.dumps(found))


if __name__ == "__main__":
    main()
