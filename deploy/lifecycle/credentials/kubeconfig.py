"""Adds a cluster's context to a kubeconfig at `up` and removes it at `down`, leaving the rest untouched.

File selection, locking and symlink handling match kubectl's, which may write the file concurrently. This is the only
writer, and the CLI calls it through `user_kubeconfigs`.
"""

import contextlib
import errno
import os
import stat
from collections.abc import Iterator, Sequence
from typing import Final

from argosy._base import yaml_io
from argosy._base.errors import UserError
from argosy._base.files import atomic_file
from argosy._base.well_known import context_name
from argosy.deploy.lifecycle.credentials import foreign_entries
from argosy.deploy.lifecycle.credentials.foreign_entries import (
    CLIENT_KEY_FIELD,
    NAMED_SECTIONS,
    Identity,
    KubeconfigData,
    list_section,
)
from argosy.deploy.linux import locks

LOCK_TIMEOUT_S: Final = 5.0
"""How long to wait for another writer's lock."""
_CANNOT_REPLACE: Final = (errno.EBUSY, errno.EPERM, errno.EACCES)
"""The errors from replacing a file that is bind-mounted, or is writable but owned by another user."""


class KubeconfigError(UserError):
    """A kubeconfig that cannot be read or written; the message names it."""


def kind_context_name(cluster: str) -> str:
    """Return the name of the entries that the executable from `argosy kind-shim` adds for a cluster."""
    return f"kind-{cluster}"


def merge(file: str, added: KubeconfigData, own: Identity | None = None, others: Sequence[str] = ()) -> str:
    """Merge a cluster's entries into `file`, and make its context current.

    Entries of the same name that are not `own` are kept under a new name, which is returned. That includes those in
    `others`, the other files that kubectl reads, which the added ones would hide.
    """
    name = added["current-context"]
    with _lock(file):
        existing, kept_as = _read(file), ""
        rest = {path: config for path in others if path != file and (config := _read_if_possible(path))}
        renaming = foreign_entries.plan_renaming([existing, *rest.values()], name, own or Identity.of(added))
        if renaming is not None:
            for path in [path for path, config in rest.items() if renaming.apply(config)]:
                with _lock(path):
                    renaming.apply(config := _read(path))
                    _write(path, config)
            renaming.apply(existing)
            kept_as = renaming.new_name
        for key in NAMED_SECTIONS:
            existing[key] = [item for item in list_section(existing, key) if item.get("name") != name] + added[key]
        existing["current-context"] = name
        _write(file, existing)
    return kept_as


def read_current_context(files: Sequence[str]) -> str:
    """Return the context that kubectl takes from these files, or "" if there is none."""
    return next((str(name) for config in _read_all(files) if (name := config.get("current-context"))), "")


def has_context(files: Sequence[str], name: str) -> bool:
    """Return whether one of these files has a context with this name."""
    return any(item.get("name") == name for config in _read_all(files) for item in list_section(config, "contexts"))


def _read_all(files: Sequence[str]) -> Iterator[KubeconfigData]:
    for file in filter(os.path.isfile, files):
        with contextlib.suppress(KubeconfigError):
            yield _read(file)


def update_client_certificate(file: str, renewed: KubeconfigData) -> None:
    """Copy the client certificate of the only user in `renewed` into the kubeconfig `file`.

    Only a user entry with the same name and the same private key is updated. If there is none, nothing changes.
    """
    if not os.path.exists(file):
        return
    (mine,) = renewed["users"]
    with _lock(file):
        existing = _read(file)
        for item in list_section(existing, "users"):
            user = item.get("user") or {}
            is_mine = (
                item.get("name") == mine["name"] and user.get(CLIENT_KEY_FIELD) == mine["user"][CLIENT_KEY_FIELD]
            )
            if is_mine and user != mine["user"]:
                item["user"] = {**user, **mine["user"]}
                _write(file, existing)


def remove_cluster_entries(file: str, cluster: str, own: Identity, *, keep_file: bool = False) -> bool:
    """Remove the entries that have a cluster's names and are `own`, and return whether there were any.

    An emptied file is deleted, unless it is a symlink or `keep_file` is set.
    """
    if not os.path.exists(file):
        return False
    with _lock(file):
        existing = _read(file)
        names = (context_name(cluster), kind_context_name(cluster))
        found = [entry for name in names for entry in foreign_entries.list_own(existing, name, own)]
        if not found:
            return False
        current = existing.get("current-context")
        had_current = any(item.get("name") == current for item in list_section(existing, "contexts"))
        for key in NAMED_SECTIONS:
            existing[key] = [item for item in list_section(existing, key) if item not in found]
        if had_current and all(item.get("name") != current for item in existing["contexts"]):
            existing["current-context"] = ""
        has_more = any(value for key, value in existing.items() if key not in ("apiVersion", "kind"))
        if keep_file or os.path.islink(file) or has_more:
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


def _read_if_possible(file: str) -> KubeconfigData | None:
    with contextlib.suppress(KubeconfigError):
        return _read(file) if os.path.isfile(file) and os.access(file, os.W_OK) else None
    return None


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
