"""Validates and prepares the use of an external etcd (`argosy up --etcd-servers`).

API servers run in their own network namespaces. They reach an etcd on the host's loopback through
`argosy.deploy.network.relay`, and any other through the uplink. TLS files are copied into the cluster's directory.
"""

from __future__ import annotations

import ipaddress
import socket
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final
from urllib.parse import urlsplit

from argosy.deploy.linux import time_limits
from argosy.deploy.spec.cluster import ConfigError
from argosy.deploy.spec.layout import ETCD_CLIENT_PORT, LAN_CIDR, Layout
from argosy.wire.loopback import is_loopback

CONNECT_TIMEOUT_S: Final = 3.0


@dataclass(frozen=True)
class EtcdTlsFiles:
    """The PEM files for https. `certificate` and `key` are needed only for client authentication."""

    ca: str = ""
    certificate: str = ""
    key: str = ""


def parse_etcd_url(url: str) -> tuple[str, int]:
    """Return the host and port of an etcd URL. Raises ConfigError if it is invalid."""
    try:
        parts = urlsplit(url)
        host, port = parts.hostname or "", parts.port or ETCD_CLIENT_PORT
    except ValueError as error:
        raise ConfigError(f"--etcd-servers {url}: {error}") from None
    if parts.scheme not in ("http", "https") or not host or parts.path.strip("/"):
        raise ConfigError(f"--etcd-servers {url}: expected a URL such as http://127.0.0.1:{ETCD_CLIENT_PORT}")
    return host, port


def loopback_endpoints(urls: Sequence[str]) -> list[tuple[str, int]]:
    """Return the loopback addresses among the URLs, which API servers on a LAN reach through the relay."""
    return [item for item in map(parse_etcd_url, urls) if is_loopback(item[0])]


def validate_external_etcd(urls: Sequence[str], files: EtcdTlsFiles, *, uplink: bool) -> None:
    """Check the URLs, files and reachability before startup. Raises ConfigError, or OSError for a file."""
    schemes = {urlsplit(url).scheme for url in urls}
    for url in urls:
        host, port = parse_etcd_url(url)
        _check_reachable(url, host, port, uplink)
    if len(schemes) > 1:
        raise ConfigError("--etcd-servers: the URLs must be all http or all https")
    if schemes == {"https"} and not files.ca:
        raise ConfigError("--etcd-servers with https needs --etcd-ca, the PEM file of the CA to trust")
    if schemes != {"https"} and (files.ca or files.certificate or files.key):
        raise ConfigError("--etcd-ca, --etcd-certificate and --etcd-key need https:// URLs in --etcd-servers")
    if bool(files.certificate) != bool(files.key):
        raise ConfigError("--etcd-certificate and --etcd-key must be given together")
    for path in (files.ca, files.certificate, files.key):
        if path:
            with open(path, "rb"):
                pass


def install_tls_files(layout: Layout, files: EtcdTlsFiles) -> None:
    """Copy the given files to where the API servers read them. Raises OSError."""
    from argosy.wire.pki import write_file

    wanted = (("-ca.crt", files.ca, 0o644), (".crt", files.certificate, 0o644), (".key", files.key, 0o600))
    for suffix, path, mode in wanted:
        if path:
            with open(path, "rb") as file:
                write_file(f"{layout.pki_dir}/external-etcd{suffix}", file.read(), mode)


def _check_reachable(url: str, host: str, port: int, uplink: bool) -> None:
    if ":" in host:
        raise ConfigError(f"--etcd-servers {url}: only IPv4 is supported for an external etcd")
    if not is_loopback(host):
        try:
            if ipaddress.ip_address(host) in ipaddress.ip_network(LAN_CIDR):
                return
        except ValueError:
            pass
        if not uplink:
            raise ConfigError(
                f"--etcd-servers {url}: without an uplink, only this machine's loopback is reachable; leave out "
                "--no-uplink"
            )
    try:
        with socket.create_connection((host, port), timeout=time_limits.attempt_timeout_s(CONNECT_TIMEOUT_S)):
            pass
    except OSError as error:
        raise ConfigError(f"--etcd-servers {url}: cannot connect ({error})") from None
