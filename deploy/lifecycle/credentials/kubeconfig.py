"""Adds a cluster's context to a kubeconfig at `up` and removes it at `down`, leaving the rest untouched.

File selection, locking and symlink handling match kubectl's, which may write the file concurrently. This is the only
writer, and the CLI calls it through `user_kubeconfigs`.
"""

from __future__ import annotations

import base64
import contextlib
import errno
import os
import stat
from collections.abc import Iterator
from typing import Any, Final

from argosy import yaml_io
from argosy.base.errors import UserError
from argosy.base.well_known import context_name as context_name
from argosy.deploy.linux import locks
from argosy.deploy.spec.layout import Layout
from argosy.files import atomic_file

KubeconfigData = dict[str, Any]
CLIENT_KEY_FIELD: Final = "client-key-data"
NAMED_SECTIONS: Final = ("clusters", "users", "contexts")
LOCK_TIMEOUT_S: Final = 5.0
"""How long to wait for another writer's lock."""
_CANNOT_REPLACE: Final = (errno.EBUSY, errno.EPERM, errno.EACCES)
"""The errors from replacing a file that is bind-mounted, or is writable but owned by another user."""


class KubeconfigError(UserError):
    """A kubeconfig that cannot be read or written; the message names it."""


def kind_context_name(cluster: str) -> str:
    """Return the name of the entries that the executable from `argosy kind-shim` adds for a cluster."""
    return f"kind-{cluster}"


def build_admin_kubeconfig(cluster: str, server: str, layout: Layout, name: str = "") -> KubeconfigData:
    """Return a kubeconfig for one cluster with the administrator's credentials. Raises OSError."""
    name = name or context_name(cluster)

    def data(file_name: str) -> str:
        with open(f"{layout.pki_dir}/{file_name}", "rb") as file:
            return base64.b64encode(file.read()).decode()

    authority, certificate, key = data("ca.crt"), data("admin.crt"), data("admin.key")
    return {
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{"name": name, "cluster": {"server": server, "certificate-authority-data": authority}}],
        "users": [{"name": name, "user": {"client-certificate-data": certificate, CLIENT_KEY_FIELD: key}}],
        "contexts": [{"name": name, "context": {"cluster": name, "user": name}}],
        "current-context": name,
    }


def merge(file: str, added: KubeconfigData) -> None:
    """Merge `added` into `file`, replacing entries of the same name, and make its context current."""
    with _lock(file):
        existing = _read(file)
        for key in NAMED_SECTIONS:
            names = [item["name"] for item in added[key]]
            existing[key] = [item for item in _items(existing, key) if item.get("name") not in names] + added[key]
        existing["current-context"] = added["current-context"]
        _write(file, existing)


def update_client_certificate(file: str, renewed: KubeconfigData) -> None:
    """Copy the client certificate of the only user in `renewed` into the kubeconfig `file`.

    Only a user entry with the same name and the same private key is updated. If there is none, nothing changes.
    """
    if not os.path.exists(file):
        return
    (mine,) = renewed["users"]
    with _lock(file):
        existing = _read(file)
        for item in _items(existing, "users"):
            user = item.get("user") or {}
            is_mine = (
                item.get("name") == mine["name"] and user.get(CLIENT_KEY_FIELD) == mine["user"][CLIENT_KEY_FIELD]
            )
            if is_mine and user != mine["user"]:
                item["user"] = {**user, **mine["user"]}
                _write(file, existing)


def remove_cluster_entries(file: str, cluster: str, *, keep_file: bool = False) -> bool:
    """Remove a cluster's entries and return whether there were any.

    An emptied file is deleted, unless it is a symlink or `keep_file` is set.
    """
    if not os.path.exists(file):
        return False
    with _lock(file):
        existing = _read(file)
        names = _entry_names(existing, cluster)
        if not any(item.get("name") in names for key in NAMED_SECTIONS for item in _items(existing, key)):
            return False
        for key in NAMED_SECTIONS:
            existing[key] = [item for item in _items(existing, key) if item.get("name") not in names]
        if existing.get("current-context") in names:
            existing["current-context"] = ""
        if keep_file or os.path.islink(file) or any(existing[key] for key in NAMED_SECTIONS):
            _write(file, existing)
        else:
            try:
                os.unlink(file)
            except OSError:  # the file is a mount point
                _write(file, existing)
    folder = os.path.dirname(file)
    if os.path.basename(folder) == ".kube":  # keep any other directory, even if empty
        with contextlib.suppress(OSError):
            os.rmdir(folder)
    return True


def _entry_names(config: KubeconfigData, cluster: str) -> list[str]:
    """Return the names under which an Argosy cluster appears in the kubeconfig `config`.

    The alias `kind-NAME` is included only if it has the same CA as the cluster's own entry. Otherwise it may belong
    to a real kind cluster.
    """
    own, alias = context_name(cluster), kind_context_name(cluster)
    authorities = {
        str(item.get("name")): item["cluster"].get("certificate-authority-data")
        for item in _items(config, "clusters")
        if isinstance(item.get("cluster"), dict)
    }
    return [own, alias] if authorities.get(own) and authorities[own] == authorities.get(alias) else [own]


def _items(config: KubeconfigData, key: str) -> list[dict[str, Any]]:
    return [item for item in config.get(key) or [] if isinstance(item, dict)]


def _read(file: str) -> KubeconfigData:
    try:
        with open(file, "rb") as stream:
            read = yaml_io.load_kubeconfig(stream.read())
    except FileNotFoundError:
        read = None
    except (OSError, yaml_io.YamlError) as error:
        reason = error.strerror if isinstance(error, OSError) else error
        raise KubeconfigError(f"{file} cannot be read: {reason}; set KUBECONFIG to use another file") from None
    if read is None:
        return {"apiVersion": "v1", "kind": "Config", "preferences": {}}
    if not isinstance(read, dict):
        raise KubeconfigError(f"{file} is not a kubeconfig")
    for key in NAMED_SECTIONS:
        if not isinstance(read.get(key) or [], list):
            raise KubeconfigError(f"{file} is not a valid kubeconfig: {key} must be a list")
    return read


def _write(file: str, config: KubeconfigData) -> None:
    """Write a kubeconfig, following symlinks and preserving its owner and mode."""
    text = yaml_io.dump(config, sort_keys=False).decode()
    file = os.path.realpath(file)
    before = os.stat(file) if os.path.exists(file) else None
    if before is None or stat.S_ISREG(before.st_mode):
        try:
            _replace(file, text, before)
            return
        except OSError as error:
            if before is None or error.errno not in _CANNOT_REPLACE:
                raise
    with open(file, "w", encoding="utf-8") as stream:
        stream.write(text)


def _replace(file: str, text: str, before: os.stat_result | None) -> None:
    """Replace the file atomically, so that readers never see half of it and a full disk leaves the old one."""
    with atomic_file.open_for_replace(file, 0o600, suffix=".argosy-new") as stream:
        if before is not None:
            os.fchown(stream.fileno(), before.st_uid, before.st_gid)
            os.fchmod(stream.fileno(), stat.S_IMODE(before.st_mode))
        stream.write(text.encode())


@contextlib.contextmanager
def _lock(file: str) -> Iterator[None]:
    """Hold the lock `FILE.lock` of a kubeconfig during the block, as kubectl does when it writes one.

    Raises KubeconfigError if another program holds it for too long.
    """
    os.makedirs(os.path.dirname(file), mode=0o700, exist_ok=True)
    with contextlib.ExitStack() as stack:
        try:
            stack.enter_context(locks.hold_kubectl_style_lock(f"{file}.lock", LOCK_TIMEOUT_S))
        except TimeoutError:
            raise KubeconfigError(
                f"{file}.lock exists: another program is changing {file}; if that program was killed, remove the lock"
            ) from None
        yield
