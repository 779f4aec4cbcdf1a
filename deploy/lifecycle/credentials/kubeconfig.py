"""The user's kubeconfig: a context per cluster, merged in at `up` and taken out at `down`, the rest left as it is.

Which file, its lock, and that links stay: all as kubectl has it, which may change the file at the same moment.
`user_kubeconfigs` calls this for the command line; nothing else writes that file.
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
from argosy.base.places import context_name as context_name
from argosy.deploy.linux import locks
from argosy.deploy.spec.layout import Layout
from argosy.files import atomic_file

Content = dict[str, Any]
KEY: Final = "client-key-data"
LISTS: Final = ("clusters", "users", "contexts")
LOCK_S: Final = 5.0
"""For a lock that others hold while they write a file."""
_CANNOT_REPLACE: Final = (errno.EBUSY, errno.EPERM, errno.EACCES)
"""A file that is mounted by itself, as into containers, or another's that may be written."""


class KubeconfigError(UserError):
    """A kubeconfig that cannot be read or written; the message names it."""


def entry(cluster: str, server: str, layout: Layout) -> Content:
    """A kubeconfig of one cluster with the administrator's credentials. Raises OSError."""
    name = context_name(cluster)

    def data(file_name: str) -> str:
        with open(f"{layout.pki}/{file_name}", "rb") as file:
            return base64.b64encode(file.read()).decode()

    authority, certificate, key = data("ca.crt"), data("admin.crt"), data("admin.key")
    return {
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{"name": name, "cluster": {"server": server, "certificate-authority-data": authority}}],
        "users": [{"name": name, "user": {"client-certificate-data": certificate, KEY: key}}],
        "contexts": [{"name": name, "context": {"cluster": name, "user": name}}],
        "current-context": name,
    }


def merge(file: str, added: Content) -> None:
    """Put `added`'s entries into `file`, in the place of those with their names, and make its context current."""
    with _lock(file):
        existing = _read(file)
        for key in LISTS:
            names = [item["name"] for item in added[key]]
            existing[key] = [item for item in _items(existing, key) if item.get("name") not in names] + added[key]
        existing["current-context"] = added["current-context"]
        _write(file, existing)


def renew(file: str, renewed: Content) -> None:
    """Exchange a user's certificate, if there is one of the same name and key."""
    if not os.path.exists(file):
        return
    (mine,) = renewed["users"]
    with _lock(file):
        existing = _read(file)
        for item in _items(existing, "users"):
            user = item.get("user") or {}
            is_mine = item.get("name") == mine["name"] and user.get(KEY) == mine["user"][KEY]
            if is_mine and user != mine["user"]:
                item["user"] = {**user, **mine["user"]}
                _write(file, existing)


def remove(file: str, cluster: str) -> bool:
    """Take a cluster's entries out; a file that then holds nothing is removed, unless a link leads to it.

    True when something was there.
    """
    if not os.path.exists(file):
        return False
    name = context_name(cluster)
    with _lock(file):
        existing = _read(file)
        if not any(item.get("name") == name for key in LISTS for item in _items(existing, key)):
            return False
        for key in LISTS:
            existing[key] = [item for item in _items(existing, key) if item.get("name") != name]
        if existing.get("current-context") == name:
            existing["current-context"] = ""
        if os.path.islink(file) or any(existing[key] for key in LISTS):
            _write(file, existing)
        else:
            try:
                os.unlink(file)
            except OSError:  # it is a mount
                _write(file, existing)
    folder = os.path.dirname(file)
    if os.path.basename(folder) == ".kube":  # any other is a user's own, though it be empty
        with contextlib.suppress(OSError):
            os.rmdir(folder)
    return True


def _items(config: Content, key: str) -> list[dict[str, Any]]:
    return [item for item in config.get(key) or [] if isinstance(item, dict)]


def _read(file: str) -> Content:
    try:
        with open(file, "rb") as stream:
            read = yaml_io.load_kubeconfig(stream.read())
    except FileNotFoundError:
        read = None
    except (OSError, yaml_io.YamlError) as error:
        reason = error.strerror if isinstance(error, OSError) else error
        raise KubeconfigError(f"{file} cannot be read: {reason}; KUBECONFIG names another one") from None
    if read is None:
        return {"apiVersion": "v1", "kind": "Config", "preferences": {}}
    if not isinstance(read, dict):
        raise KubeconfigError(f"{file} is no kubeconfig")
    for key in LISTS:
        if not isinstance(read.get(key) or [], list):
            raise KubeconfigError(f"{file} is not a valid kubeconfig: {key} must be a list")
    return read


def _write(file: str, config: Content) -> None:
    """Where links lead to; who owns the file and who may read it stays."""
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
    """At once, so that nobody reads a half, and a full disk leaves the old one."""
    with atomic_file.replacing(file, 0o600, suffix=".argosy-new") as stream:
        if before is not None:
            os.fchown(stream.fileno(), before.st_uid, before.st_gid)
            os.fchmod(stream.fileno(), stat.S_IMODE(before.st_mode))
        stream.write(text.encode())


@contextlib.contextmanager
def _lock(file: str) -> Iterator[None]:
    """One writer at a time, kubectl among them."""
    os.makedirs(os.path.dirname(file), mode=0o700, exist_ok=True)
    with contextlib.ExitStack() as stack:
        try:
            stack.enter_context(locks.hold_by_presence(f"{file}.lock", LOCK_S))
        except TimeoutError:
            raise KubeconfigError(
                f"{file}.lock is there: a program changes {file}, or was killed while it did; then remove it"
            ) from None
        yield
