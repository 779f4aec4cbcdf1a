"""Keeps a cluster's context in the kubeconfig of the user who ran `sudo`, as well as in root's.

The user's file is written by a process running as that user, so they own it and their symlinks cannot redirect root.
"""

from __future__ import annotations

import json
import os
import pwd
import re
import shutil
from collections.abc import Callable, Mapping
from typing import Final

from argosy import logs
from argosy.base import well_known
from argosy.base.errors import describe_error
from argosy.deploy.lifecycle.credentials import kubeconfig
from argosy.deploy.lifecycle.credentials.kubeconfig import KubeconfigError
from argosy.deploy.linux.files import write_private
from argosy.deploy.spec.layout import Layout

MAX_REMEMBERED_LOCATIONS: Final = 16
"""How many of the most recent kubeconfig locations are remembered for renewal."""

log = logs.get("deploy.user_kubeconfigs")


def get_sudo_user(environment: Mapping[str, str]) -> pwd.struct_passwd | None:
    """Return the account of the non-root user who ran `sudo`, whose kubeconfig should be updated too, or None.

    The result is also None if KUBECONFIG is set and ARGOSY_KUBECONFIG is not, because only that KUBECONFIG is then
    written.
    """
    uid = environment.get("SUDO_UID", "")
    is_roots = environment.get("KUBECONFIG") and not environment.get(well_known.KUBECONFIG_ENV_VAR)
    if not uid.isdecimal() or int(uid) == 0 or is_roots:
        return None
    try:
        return pwd.getpwuid(int(uid))
    except KeyError:
        return None


def merge(environment: Mapping[str, str], added: kubeconfig.KubeconfigData) -> None:
    """Merge `added` into the kubeconfigs of root and the sudo user. Raises KubeconfigError."""
    _for_each(environment, lambda one: kubeconfig.merge(well_known.kubeconfig_write_path(one), added))


def add_cluster_context(environment: Mapping[str, str], layout: Layout, server: str) -> None:
    """Add a cluster's context to the kubeconfig of the current user, and to that of the user who ran sudo.

    Their locations are saved, so that renewed certificates can be written there later. Raises KubeconfigError or
    OSError.
    """
    merge(environment, kubeconfig.build_admin_kubeconfig(layout.name, server, layout))
    clear_discovery_cache(environment, server)
    here = {
        name: environment[name] for name in ("HOME", "SUDO_UID", well_known.KUBECONFIG_ENV_VAR) if name in environment
    }
    if environment.get("KUBECONFIG"):
        here["KUBECONFIG"] = well_known.kubeconfig_write_path(environment)
    found = [item for item in _known(layout) if item != here][1 - MAX_REMEMBERED_LOCATIONS :]
    write_private(layout.kubeconfigs_file, json.dumps([*found, here], indent=1))


def clear_discovery_cache(environment: Mapping[str, str], server: str) -> None:
    """Delete kubectl's discovery cache for a server address, which can stay stale for hours. Raises KubeconfigError.

    See client-go's `discovery/cached/disk` and cli-runtime's `computeDiscoverCacheDir`.
    """
    name = re.sub(r"[^\w.]", "_", server.partition("://")[2], flags=re.ASCII)

    def forget(one: Mapping[str, str]) -> None:
        folder = one.get("KUBECACHEDIR") or f"{one.get('HOME', '/root')}/.kube/cache"
        shutil.rmtree(f"{folder}/discovery/{name}", ignore_errors=True)

    _for_each(environment, forget)


def update_admin_certificate(layout: Layout) -> None:
    """Write the administrator's current certificate into each kubeconfig to which the cluster's context was added.

    A kubeconfig that cannot be updated only causes a warning in the log. Raises OSError.
    """
    names = (kubeconfig.context_name(layout.name), kubeconfig.kind_context_name(layout.name))
    renewed = [kubeconfig.build_admin_kubeconfig(layout.name, "", layout, name) for name in names]

    def update(one: Mapping[str, str]) -> None:
        for config in renewed:
            kubeconfig.update_client_certificate(well_known.kubeconfig_write_path(one), config)

    for environment in _known(layout):
        try:
            _for_each(environment, update)
        except KubeconfigError as error:
            log.warning("cannot renew the certificate in a kubeconfig", error=error)


def _known(layout: Layout) -> list[dict[str, str]]:
    try:
        with open(layout.kubeconfigs_file, encoding="utf-8") as file:
            found: list[dict[str, str]] = json.load(file)
    except (FileNotFoundError, ValueError):
        return []
    return found


def remove_cluster_context(environment: Mapping[str, str], cluster: str, *, keep_files: bool = False) -> None:
    """Remove a cluster from all kubeconfigs of root and the sudo user. Raises KubeconfigError."""

    def change(one: Mapping[str, str]) -> None:
        for file in well_known.kubeconfig_paths(one):
            kubeconfig.remove_cluster_entries(file, cluster, keep_file=keep_files)

    _for_each(environment, change)


def _for_each(environment: Mapping[str, str], change: Callable[[Mapping[str, str]], None]) -> None:
    user = get_sudo_user(environment)
    theirs = {"HOME": user.pw_dir} if user is not None else {}
    if named := environment.get(well_known.KUBECONFIG_ENV_VAR):
        environment, theirs = {**environment, "KUBECONFIG": named}, {**theirs, "KUBECONFIG": named}
    if user is None or well_known.kubeconfig_paths(environment) != well_known.kubeconfig_paths(
        theirs
    ):  # `sudo -E` may keep their HOME
        change(environment)
    if user is not None:
        _run_as_user(user, lambda: change(theirs))


def _run_as_user(user: pwd.struct_passwd, work: Callable[[], object]) -> None:
    """Run `work` in a forked process as `user`. Raises KubeconfigError if it fails."""
    reader, writer = os.pipe()
    pid = os.fork()
    if pid == 0:
        code = 1
        try:
            os.setgroups([])
            os.setgid(user.pw_gid)
            os.setuid(user.pw_uid)
            work()
            code = 0
        except Exception as error:
            os.write(writer, describe_error(error).encode()[:4096])
        finally:
            os._exit(code)
    os.close(writer)
    with open(reader, encoding="utf-8", errors="replace") as file:
        problem = file.read()
    if os.waitpid(pid, 0)[1]:
        raise KubeconfigError(f"the kubeconfig of {user.pw_name}: {problem}")
