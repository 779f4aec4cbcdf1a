"""The ingress controller's flags."""

from dataclasses import dataclass

from argosy._servers.daemon.flags import option


@dataclass(frozen=True)
class Config:
    """The command-line flags of the ingress controller."""

    api_servers: tuple[str, ...] = option(help="API servers' gRPC addresses, host:port,…")
    folder: str = option(help="directory for nginx's configuration and certificates; its contents are deleted")
    ca: str = option("", "PEM file of the cluster CA")
    certificate: str = option("", "PEM file of this process's client certificate", needs=("ca", "key"))
    key: str = option("", "PEM file of the key for --certificate", needs=("ca", "certificate"))
    identity: str = option("", "identity for leader election (default: random)")
    listen: str = option("0.0.0.0", "IPs that nginx listens on, comma-separated")  # noqa: S104  # meant to be public
    client_address: str = option(
        "", "dedicated source IP for nginx's connections to pods; empty: any IP of this host"
    )
    http_port: int = option(80, "nginx's HTTP port")
    https_port: int = option(443, "nginx's HTTPS port")
    local_domain: str = option("", "also serve each HOST as HOST.DOMAIN under this domain, such as argosy.localhost")
    default_ssl_certificate: str = option(
        "", "NAMESPACE/NAME of the TLS Secret for every host without its own; empty: a self-signed certificate"
    )
    publish_address: tuple[str, ...] = option((), "addresses to publish in the status of Ingresses")
    ingresses: bool = option(True, "serve Ingresses")
    stand_in: bool = option(False, "translate other controllers' Ingresses and drop snippets, for `argosy check`")
    gateway_api: bool = option(False, "serve the Gateway API", needs=("gateway_ranges", "own_gateway_range"))
    gateway_ranges: tuple[str, ...] = option(
        (), "CIDRs for Gateway addresses: one per replica and IP family, each with at most 256 addresses"
    )
    own_gateway_range: str = option("", "the --gateway-ranges that are assigned to this host, comma-separated")
    workers: int = option(2, "number of nginx worker processes")
    reload_period_s: float = option(
        0.5, "minimum seconds between nginx reloads; longer while many old workers are draining"
    )
    log_level: str = option("info", "debug, info, warning or error")
    log_file: str = option("", "write the log here instead of to stderr")
