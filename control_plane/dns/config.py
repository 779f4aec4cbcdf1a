"""The DNS server's flags."""

from __future__ import annotations

from dataclasses import dataclass

from argosy.daemon.flags import option


@dataclass(frozen=True)
class Config:
    """Flags of the DNS server."""

    listen: str = option(help="IP:PORT for UDP and TCP")
    api_servers: tuple[str, ...] = option((), help="gRPC addresses of API servers, host:port or unix:PATH")
    ca: str = option("", help="PEM file of the cluster's authority")
    certificate: str = option("", help="PEM file of this client's certificate", needs=("ca", "key"))
    key: str = option("", help="PEM file of its key", needs=("ca", "certificate"))
    cluster_domain: str = option("cluster.local", help="the domain of the cluster's names")
    upstream: tuple[str, ...] = option((), help="what the Corefile's /etc/resolv.conf has, IP or IP:PORT each")
    metrics_bind_address: str = option("", help="IP:PORT where /metrics is, without TLS; empty: nowhere")
    log_level: str = option("info", help="debug, info, warning or error")
    log_file: str = option("", help="file for logs instead of stderr")
