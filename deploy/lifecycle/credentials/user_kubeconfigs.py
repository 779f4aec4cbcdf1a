"""Keeps a cluster's context in the kubeconfig of the user who ran `sudo`, as well as in root's.

The user's file is written by a process running as that user, so they own it and their symlinks cannot redirect root.
"""

import contextlib
import json
import os
import pwd
import re
import shlex
import shutil
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from typing import Final

from argosy._base import logs, well_known
from argosy._base.errors import describe_error
from argosy._base.ip_families import join_host_port
from argosy._base.well_known import context_name
from argosy.deploy.lifecycle.credentials import kubeconfig
from argosy.deploy.lifecycle.credentials.foreign_entries import Identity, KubeconfigData
from argosy.deploy.lifecycle.credentials.kubeconfig import KubeconfigError
from argosy.deploy.linux.files import write_private
from argosy.deploy.network.network import build_topology
from argosy.deploy.spec import cluster
from argosy.deploy.spec.admin_kubeconfig import build_admin_kubeconfig
from argosy.deploy.spec.layout import Layout
from argosy.deploy.spec.topology import LOOPBACK

MAX_REMEMBERED_LOCATIONS: Final = 16
"""How many of the most recent kubeconfig locations are remembered for renewal."""
SERVER_KEY: Final = "server"
"""The key of a remembered location that holds the URL which was written there."""
AS_KIND_VARIABLE: Final = "_ARGOSY_AS_KIND"
"""The `kind` executable sets this, because kind writes no other context than its own."""
EARLIER_CONTEXT_KEY: Final = "earlier_context"
"""The key of a remembered location that holds the context which was current before the cluster's."""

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


def merge(environment: Mapping[str, str], added: KubeconfigData, own: Identity | None = None) -> list[str]:
    """Merge `added` into the kubeconfigs of root and the sudo user. Raises KubeconfigError.

    Return a note for the user about each kubeconfig in which entries that are not `own` were renamed.
    """

    def change(one: Mapping[str, str]) -> str:
        file = well_known.kubeconfig_write_path(one)
        kept_as = kubeconfig.merge(file, added, own, well_known.kubeconfig_paths(one))
        return kept_as and (
            f"Note: the entry {added['current-context']!r} in the kubeconfig {one.get('KUBECONFIG') or file} was not "
            f"this cluster's; it is kept as {kept_as!r}."
        )

    return _for_each(environment, change)


def choose_context_name(environment: Mapping[str, str], name: str) -> str:
    """Return the name of the context that a command writes for the named cluster."""
    return kubeconfig.kind_context_name(name) if environment.get(AS_KIND_VARIABLE) else context_name(name)


def add_cluster_context(environment: Mapping[str, str], layout: Layout, server: str) -> list[str]:
    """Add a cluster's context to the kubeconfig of the current user, and to that of the user who ran sudo.

    Their locations are saved, so that renewed certificates can be written there later. Return the notes of `merge`.
    Raises KubeconfigError or OSError.
    """
    here = {**_describe_location(environment), SERVER_KEY: server}
    known = _known(layout)
    found = [item for item in known if _without_context(item) != here][1 - MAX_REMEMBERED_LOCATIONS :]
    current = _read_as_user(environment, kubeconfig.read_current_context)
    if earlier := _find_earlier_context(known, environment) if current in _list_contexts(layout) else current:
        here[EARLIER_CONTEXT_KEY] = earlier
    write_private(layout.kubeconfigs_file, json.dumps([*found, here], indent=1))
    added = build_admin_kubeconfig(layout.name, server, layout, choose_context_name(environment, layout.name))
    notes = merge(environment, added, identify(layout))
    clear_discovery_cache(environment, server)
    return notes


def describe_earlier_context(environment: Mapping[str, str], layout: Layout) -> str:
    """Return a note that names the context from before the cluster's, if that is current, or else "".

    Removing the cluster selects no other context, as in kind, because the next command could reach production. Call
    this before `remove_cluster_context`. Raises KubeconfigError.
    """
    earlier = _find_earlier_context(_known(layout), environment)

    def read_if_earlier_exists(files: Sequence[str]) -> str:
        return kubeconfig.read_current_context(files) if kubeconfig.has_context(files, earlier) else ""

    if not earlier or _read_as_user(environment, read_if_earlier_exists) not in _list_contexts(layout):
        return ""
    command = f"kubectl config use-context {shlex.quote(earlier)}"
    return f"kubectl has no current context now. To return to the earlier one, run `{command}`."


def _describe_location(environment: Mapping[str, str]) -> dict[str, str]:
    """Return the variables that lead to the same kubeconfigs again."""
    names = ("HOME", "SUDO_UID", well_known.KUBECONFIG_ENV_VAR)
    location = {name: environment[name] for name in names if name in environment}
    if environment.get("KUBECONFIG"):
        location["KUBECONFIG"] = well_known.kubeconfig_write_path(environment)
    return location


def _without_context(location: Mapping[str, str]) -> dict[str, str]:
    return {key: value for key, value in location.items() if key != EARLIER_CONTEXT_KEY}


def _find_earlier_context(known: Sequence[Mapping[str, str]], environment: Mapping[str, str]) -> str:
    here = _describe_location(environment)
    matching = (
        item for item in reversed(known) if _without_context(item) == {**here, SERVER_KEY: item.get(SERVER_KEY)}
    )
    return next(matching, {}).get(EARLIER_CONTEXT_KEY, "")


def _list_contexts(layout: Layout) -> tuple[str, str]:
    return context_name(layout.name), kubeconfig.kind_context_name(layout.name)


def _read_as_user(environment: Mapping[str, str], read: Callable[[Sequence[str]], str]) -> str:
    """Return what `read` finds in the kubeconfigs of the sudo user, or else in the current user's."""
    # `_for_each` drops empty results, and that of the sudo user is the last.
    return _for_each(environment, lambda one: f"={read(well_known.kubeconfig_paths(one))}")[-1].removeprefix("=")


def identify(layout: Layout) -> Identity | None:
    """Return what shows a kubeconfig's entries to be this cluster's, or None if it has no credentials here."""
    try:
        found = Identity.of(build_admin_kubeconfig(layout.name, "", layout))
    except OSError:
        return None
    servers = {item[SERVER_KEY] for item in _known(layout) if SERVER_KEY in item}
    # Earlier releases did not save the URL, and neither does `argosy export kubeconfig` when it prints.
    with contextlib.suppress(cluster.ConfigError):
        if (config := cluster.load_config(layout)) is not None:
            hosts = (LOOPBACK, config.listen_address, config.address)
            addresses = [config.api_address, *(join_host_port(host, config.port) for host in hosts)]
            if not config.api_only:
                planes = build_topology(layout, config).control_planes
                addresses += [join_host_port(plane.ip, plane.port) for plane in planes]
            servers.update(f"https://{address}" for address in addresses)
    return replace(found, servers=frozenset(servers))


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
    renewed = [build_admin_kubeconfig(layout.name, "", layout, name) for name in _list_contexts(layout)]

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
    except FileNotFoundError, ValueError:
        return []
    return found


def remove_cluster_context(environment: Mapping[str, str], layout: Layout, *, keep_files: bool = False) -> None:
    """Remove a cluster from all kubeconfigs of root and the sudo user. Raises KubeconfigError.

    Call this before deleting the cluster's files, which show which entries are its own.
    """
    if (own := identify(layout)) is None:
        return

    def change(one: Mapping[str, str]) -> None:
        for file in well_known.kubeconfig_paths(one):
            kubeconfig.remove_cluster_entries(file, layout.name, own, keep_file=keep_files)

    _for_each(environment, change)


def _for_each(environment: Mapping[str, str], change: Callable[[Mapping[str, str]], str | None]) -> list[str]:
    """Call `change` with the environment of root and of the sudo user, and return the texts that it returns."""
    results = []
    user = get_sudo_user(environment)
    theirs = {"HOME": user.pw_dir} if user is not None else {}
    if named := environment.get(well_known.KUBECONFIG_ENV_VAR):
        environment, theirs = {**environment, "KUBECONFIG": named}, {**theirs, "KUBECONFIG": named}
    if user is None or well_known.kubeconfig_paths(environment) != well_known.kubeconfig_paths(
        theirs
    ):  # `sudo -E` may keep their HOME
        results.append(change(environment))
    if user is not None:
        results.append(_run_as_user(user, lambda: change(theirs)))
    return [text for text in results if text]


def _run_as_user(user: pwd.struct_passwd, work: Callable[[], str | None]) -> str:
    """Run `work` in a forked process as `user`, and return its text. Raises KubeconfigError if it fails."""
    reader, writer = os.pipe()
    pid = os.fork()
    if pid == 0:
        code = 1
        try:
            os.setgroups([])
            os.setgid(user.pw_gid)
            os.setuid(user.pw_uid)
            os.write(writer, (work() or "").encode(errors="replace")[:4096])
            code = 0
        except Exception as error:
            os.write(writer, describe_error(error).encode()[:4096])
        finally:
            os._exit(code)
    os.close(writer)
    with open(reader, encoding="utf-8", errors="replace") as file:
        text = file.read()
    if os.waitpid(pid, 0)[1]:
        raise KubeconfigError(f"the kubeconfig of {user.pw_name}: {text}")
    return text
