"""Finds the addresses and credentials for a cluster, from its name on this machine or from a kubeconfig."""

from __future__ import annotations

import base64
import binascii
import ipaddress
import os
import re
import sys
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Any
from urllib.parse import urlsplit

import orjson

from argosy.base import lazy_names, well_known
from argosy.base.ip_families import join_host_port
from argosy.objects import errors
from argosy.sdk.config.search import find_server
from argosy.sdk.config.server import Impersonation, ServerConfig, UserConfig
from argosy.wire.loopback import is_loopback
from argosy.wire.rpc import Tls


@dataclass(frozen=True)
class ClusterAccess:
    addresses: Sequence[str]
    tls: Tls
    token: str = ""
    cluster_name: str = ""
    """The name of the cluster, if it is on this machine."""


@dataclass(frozen=True)
class KubeconfigContext:
    """The server and credentials of one context in the kubeconfig at `path`."""

    path: str
    cluster: str
    user: str
    server: str
    """The API server's HTTPS URL."""
    tls: Tls
    token: str


def local_cluster_access(name: str) -> ClusterAccess:
    """Return admin access to a local cluster. Raises ApiError 503 if it is not running, or PermissionError."""
    sockets = well_known.api_sockets(name)
    if not sockets:
        raise errors.unavailable(
            f"cluster {name!r} is not running on this machine; start it with `argosy "
            f"up{well_known.cluster_name_flag(name)}`"
        )
    pki = well_known.cluster_state_dir(name) / "pki"
    tls = Tls.load(str(pki / "ca.crt"), str(pki / "admin.crt"), str(pki / "admin.key"), "localhost")
    return ClusterAccess([f"unix:{path}" for path in sockets], tls, cluster_name=name)


def local_server_config(name: str) -> ServerConfig:
    """Return admin access to the HTTPS port of a local cluster. Raises OSError if its files are unreadable."""
    directory = well_known.cluster_state_dir(name)
    settings = orjson.loads((directory / "cluster.json").read_bytes())
    host = settings.get("listen_address") or "127.0.0.1"
    address = join_host_port("127.0.0.1" if ipaddress.ip_address(host).is_unspecified else host, settings["port"])
    pki = directory / "pki"
    user = UserConfig(certificate_file=str(pki / "admin.crt"), key_file=str(pki / "admin.key"))
    return ServerConfig(f"https://{address}", user, (pki / "ca.crt").read_bytes(), "localhost")


def server_config(path: str, context: str, namespace: str, as_user: str, as_groups: Sequence[str]) -> ServerConfig:
    """Return the settings for `Client.connect`, with its arguments applied. Raises ValueError if unusable."""
    config = find_server(path, context, os.environ)
    if as_user or as_groups:
        identity = config.impersonation or Impersonation("")
        groups = [as_groups] if isinstance(as_groups, str) else list(as_groups or identity.groups)
        if not (username := as_user or identity.username):
            raise ValueError("as_groups needs as_user, the user to impersonate")
        config = replace(config, impersonation=replace(identity, username=username, groups=groups))
    return replace(config, namespace=namespace or config.namespace)


def default_user_agent() -> str:
    """Return `PROGRAM argosy-python`. As with client-go, the program's name identifies it in audit logs."""
    directory, name = os.path.split(sys.argv[0] if sys.argv else "")
    name = os.path.basename(directory) if name == "__main__.py" else name.removesuffix(".py")
    return f"{re.sub(r'[^A-Za-z0-9._-]', '', name).lstrip('-') or 'python'} argosy-python"


def socket_access(config: ServerConfig) -> ClusterAccess | None:
    """Return access through the Unix sockets of a cluster on this machine, or None if they cannot be used."""
    user, name = config.user, well_known.cluster_name_from_context(config.cluster_name)
    if not (name and is_loopback(config.host) and user.certificate) or user.token_file or config.impersonation:
        return None
    try:
        sockets = well_known.api_sockets(name)
    except PermissionError:
        return None
    tls = Tls(config.ca, user.certificate, user.key, config.server_name or "localhost")
    return ClusterAccess([f"unix:{socket}" for socket in sockets], tls, user.token) if sockets else None


def load_context(path: str, context: str) -> KubeconfigContext:
    """Read a context's server and credentials from a kubeconfig. Raises ValueError if they cannot be used."""
    path = path or well_known.kubeconfig_write_path(os.environ)
    config = _read(path)
    chosen = context or str(config.get("current-context") or "")
    if not chosen:
        raise ValueError(f"{path}: no current context is set and no context was specified")
    where = _entry(config, "contexts", "context", chosen, path)
    name, user_name = str(where.get("cluster", "")), str(where.get("user", ""))
    cluster, user = (
        _entry(config, "clusters", "cluster", name, path),
        _entry(config, "users", "user", user_name, path),
    )
    server = _server(name, cluster, path)
    if cluster.get("insecure-skip-tls-verify"):
        raise ValueError(
            f"{path}: cluster {name}: insecure-skip-tls-verify is not supported: Argosy always verifies the "
            "server's certificate"
        )
    directory = os.path.dirname(os.path.abspath(path))
    ca_certificate = _bytes(cluster, "certificate-authority", directory, path)
    certificate = _bytes(user, "client-certificate", directory, path)
    key = _bytes(user, "client-key", directory, path)
    tls = Tls(ca_certificate, certificate, key, str(cluster.get("tls-server-name") or ""))
    return KubeconfigContext(path, name, user_name, server, tls, _token(user, directory, path))


def list_contexts(path: str) -> tuple[str, dict[str, str]]:
    """Return a kubeconfig's current context and each context's namespace. Raises ValueError if it is invalid."""
    config = _read(path)
    items = config.get("contexts")
    names = [str(item.get("name")) for item in items if isinstance(item, dict)] if isinstance(items, list) else []
    namespaces = {
        name: str(_entry(config, "contexts", "context", name, path).get("namespace") or "") for name in names
    }
    return str(config.get("current-context") or ""), namespaces


def _server(name: str, cluster: dict[str, Any], path: str) -> str:
    server = str(cluster.get("server") or "")
    url = urlsplit(server)
    try:
        host, _ = url.hostname, url.port
    except ValueError:
        host = None
    if url.scheme != "https" or not host:
        raise ValueError(f"{path}: cluster {name}: server {cluster.get('server')!r} is not an https URL")
    return server


def _read(path: str) -> dict[str, Any]:
    from argosy import yaml_io

    try:
        with open(path, "rb") as file:
            read = yaml_io.load_kubeconfig(file.read())
    except (OSError, ValueError) as error:
        raise ValueError(f"cannot read {path}: {error}") from None
    if not isinstance(read, dict):
        raise ValueError(f"{path} is not a kubeconfig file")
    return read


def _entry(config: dict[str, Any], listed: str, field: str, name: str, path: str) -> dict[str, Any]:
    items = config.get(listed)
    for item in items if isinstance(items, list) else ():
        if isinstance(item, dict) and item.get("name") == name:
            found = item.get(field)
            return found if isinstance(found, dict) else {}
    raise ValueError(f"{path}: {field} {name!r} not found")


def _bytes(entry: dict[str, Any], field: str, directory: str, path: str) -> bytes:
    """Return the decoded `FIELD-data`, or else the file that `FIELD` names relative to the kubeconfig."""
    if data := entry.get(f"{field}-data"):
        try:
            return base64.b64decode(str(data), validate=True)
        except binascii.Error as error:
            raise ValueError(f"{path}: {field}-data: {error}") from None
    if name := entry.get(field):
        try:
            with open(os.path.join(directory, str(name)), "rb") as file:
                return file.read()
        except OSError as error:
            raise ValueError(f"{path}: {field}: {error}") from None
    return b""


def _token(user: dict[str, Any], directory: str, path: str) -> str:
    for field in ("exec", "auth-provider", "username", "as"):
        if user.get(field):
            raise ValueError(
                f"{path}: the user field {field!r} is not supported; use a client certificate or a token"
            )
    if token := user.get("token"):
        return str(token)
    return _bytes({"t": user.get("tokenFile")}, "t", directory, path).decode().strip()


# 0.3.0 defined this function here.
lazy_names.install_lazy_attributes(__name__, {"client": "argosy.client:_connect"})
