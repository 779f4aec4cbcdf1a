"""The ingress controller's flags."""

from __future__ import annotations

from dataclasses import dataclass

from argosy.daemon.flags import option


@dataclass(frozen=True)
class Config:
    api_servers: tuple[str, ...] = option(help="API servers' gRPC addresses, host:port,…")
    folder: str = option(help="folder for nginx's configuration and certificates; it is emptied")
    ca: str = option("", "PEM file of the cluster's certificate authority")
    certificate: str = option("", "PEM file of this process's client certificate", needs=("ca", "key"))
    key: str = option("", "PEM file of its key", needs=("ca", "certificate"))
    identity: str = option("", "name in the leader's lease; empty: a random one")
    listen: str = option("0.0.0.0", "IPs that nginx listens on, comma-separated")  # noqa: S104  # meant to be public
    client_address: str = option("", "IP that nginx dials pods from, which is nobody else's; empty: any of this host")
    http_port: int = option(80, "its port for HTTP")
    https_port: int = option(443, "its port for HTTPS")
    local_domain: str = option("", "each HOST is also served as HOST.THIS, such as argosy.localhost")
    publish_address: tuple[str, ...] = option((), "addresses for the status of Ingresses")
    ingresses: bool = option(True, "serve Ingresses")
    gateway_api: bool = option(False, "serve the Gateway API", needs=("gateway_ranges", "own_gateway_range"))
    gateway_ranges: tuple[str, ...] = option(
        (), "addresses for Gateways: a range of 256 at most for each replica and IP family"
    )
    own_gateway_range: str = option("", "those of them whose addresses this host has, comma-separated")
    workers: int = option(2, "nginx's worker processes")
    reload_period_s: float = option(
        0.5, "least time between two reloads, seconds; longer while many old workers finish"
    )
    log_level: str = option("info", "debug, info, warning or error")
    log_file: str = option("", "write the log here instead of to stderr")
