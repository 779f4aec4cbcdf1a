"""Tells this process's redactor the values that a cluster's Secrets have had, also if the cluster is stopped.

They come from the history that the API servers keep. A cluster has none until this release has started it, so the
values then come from its API and from etcd's files.

A check has several clusters, which come and go. It follows each of them, and whatever it prints or saves passes
`redact_output` or `redact_value`, which first read what is new in all of them.
"""

import contextlib
import functools
import itertools
import os
from collections.abc import Iterable, Iterator
from typing import Any, Final

import msgspec

from argosy._base import well_known
from argosy._base.errors import UserError
from argosy._base.host import RealClock
from argosy._diagnosis.recording import secret_history, secret_values
from argosy._kube.objects import meta
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.types import JsonObject
from argosy.deploy.spec.layout import Layout
from argosy.deploy.spec.log_directory import INCOMPLETE_REDACTION_LOG

API_TIMEOUT_S: Final = 5.0
API_BACKOFF_S: Final = 30.0
"""An export loads the values before each file, and must not wait for a hung API server each time."""
_SECRETS_PREFIX: Final = b"/registry/secrets/"
_NAMED_RESOURCES: Final = (
    *(f"/apis/apps/v1/{each}" for each in ("deployments", "statefulsets", "daemonsets")),
    *(f"/api/v1/{each}" for each in ("pods", "services", "persistentvolumeclaims", "configmaps", "secrets")),
    *("/apis/batch/v1/cronjobs", "/apis/networking.k8s.io/v1/ingresses", "/apis/policy/v1/poddisruptionbudgets"),
)
_retry_at_s: dict[str, float] = {}
_followed: list[str] = []


def load_secret_values(layout: Layout) -> None:
    """Add the values that are new since the last call. Raises OSError if they cannot be read.

    Call this after reading what is to be redacted, which may quote a Secret that was created meanwhile.
    """
    secret_history.load(layout.secret_history_dir, layout.secret_history_key_file)
    for directory in layout.find_paths(Layout.node_secret_history_dir):
        secret_history.load(directory, f"{directory}.key")
    if not os.path.isdir(layout.secret_history_dir):
        if os.path.exists(layout.log_file(INCOMPLETE_REDACTION_LOG)):
            secret_values.known.is_incomplete = True
        if layout.find_paths(Layout.etcd_data_dir):
            _load_from_etcd(layout)
        _load_from_api(layout.name)


def try_load_secret_values(cluster: str) -> None:
    """Do the same for the report of a failure, which may be that there is no such cluster, or that it is root's."""
    with contextlib.suppress(OSError, ValueError):
        load_secret_values(Layout(cluster))


def load_names(cluster: str) -> None:
    """Keep the redactor from changing the names of a running cluster's objects. This waits for its API server."""
    for obj in _list_objects(cluster, _NAMED_RESOURCES):
        secret_values.known.spare(secret_values.list_names(obj))


@contextlib.contextmanager
def follow(cluster: str) -> Iterator[None]:
    """Redact the Secrets that a cluster has during the block from all output. The cluster need not exist yet."""
    load_names(cluster)
    _followed.append(cluster)
    try:
        yield
    finally:
        _followed.remove(cluster)
        load_names(cluster)
        try_load_secret_values(cluster)


def learn_objects(objects: Iterable[JsonObject]) -> None:
    """Tell the redactor the names and the Secrets of rendered objects, which errors may quote before they exist."""
    for obj in objects:
        secret_values.known.spare(secret_values.list_names(obj))
        if obj.get("kind") == "Secret" and isinstance(obj.get("data") or {}, dict):
            secret_values.known.add(secret_values.list_values(obj))
        if isinstance(texts := obj.get("stringData"), dict):
            pairs = ((key, str(text).encode(errors="replace")) for key, text in texts.items())
            secret_values.known.add(secret_values.SecretValue(meta.key(obj), *each) for each in pairs)


def synchronize(cluster: str) -> None:
    """Learn a temporary cluster's Secrets and names, and add the values that the user gave to its history.

    The other processes that save its logs, such as `argosy export logs` and `argosy down`, read them from there.
    """
    try_load_secret_values(cluster)
    load_names(cluster)
    layout = Layout(cluster)
    if os.path.isdir(layout.secret_history_dir):  # Creating it would claim that the API servers keep a history.
        history = secret_history.SecretHistory(
            f"{layout.secret_history_dir}/given", layout.secret_history_key_file, _list_given_values
        )
        history.add(_list_given_values())


def _list_given_values() -> list[secret_values.SecretValue]:
    return [each for each in secret_values.known if not each.owner]


def redact_output(text: str) -> str:
    """Return a text without credentials, the values that the user gave, and those of the followed clusters."""
    from argosy._diagnosis.recording.text_redaction import redact_text

    _load_followed()
    return redact_text(text)


def redact_value(value: Any) -> Any:
    """Return a copy of a JSON value in which all strings, including keys, are redacted as by `redact_output`.

    Within Kubernetes objects, it also removes the data of Secrets and the literal values of environment variables.
    """
    from argosy._diagnosis.recording.redaction import redact_json

    _load_followed()
    return _redact_keys(redact_json(value))


def _redact_keys(value: Any) -> Any:
    if isinstance(value, list):
        return list(map(_redact_keys, value))
    if not isinstance(value, dict):
        return value
    replace = secret_values.known.replace
    return {replace(key) if isinstance(key, str) else key: _redact_keys(each) for key, each in value.items()}


def _load_followed() -> None:
    for cluster in set(_followed):
        try_load_secret_values(cluster)


@functools.lru_cache(maxsize=64)  # Replaying a log is slow, and whatever is written later comes from the API.
def _load_from_etcd(layout: Layout) -> None:
    """Add the values in the files of this machine's etcd members, including former ones that are not compacted."""
    from argosy.deploy.lifecycle.store.member_logs import read_local_members
    from argosy.deploy.spec.cluster import require_config

    with contextlib.suppress(UserError):  # A broken cluster must still be exported and removed.
        for data in read_local_members(layout, require_config(layout)).values():
            history = data.machine.history
            changes = history.changes.iter_range(history.changes.start, history.changes.end)
            for version in itertools.chain(history.base_versions.values(), changes, history.current.values()):
                if version.key.startswith(_SECRETS_PREFIX) and version.value.startswith(b"{"):  # Not encrypted.
                    with contextlib.suppress(ValueError):
                        secret_values.known.add(secret_values.list_values(msgspec.json.decode(version.value)))


def _load_from_api(cluster: str) -> None:
    for secret in _list_objects(cluster, ["/api/v1/secrets"]):
        secret_values.known.add(secret_values.list_values(secret))


def _list_objects(cluster: str, paths: Iterable[str]) -> Iterator[JsonObject]:
    """Yield the objects of these lists, as far as the API server responds."""
    if not well_known.api_sockets(cluster) or RealClock.monotonic() < _retry_at_s.get(cluster, 0.0):
        return
    from argosy._sdk.sync_client import SyncClient

    try:
        with SyncClient.from_cluster(cluster, patience_s=0) as client:
            for path in paths:
                response = client.request("GET", path, timeout_s=API_TIMEOUT_S)
                yield from msgspec.json.decode(response.text, type=dict).get("items") or ()
    except ApiError, OSError, ValueError:
        _retry_at_s[cluster] = RealClock.monotonic() + API_BACKOFF_S
