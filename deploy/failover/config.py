"""The flags of `python -m argosy.deploy.failover`."""

from __future__ import annotations

from dataclasses import dataclass

from argosy.daemon.flags import option


@dataclass(frozen=True)
class Config:
    name: str = option(help="the cluster's name on this machine")
    address: str = option(help="this machine's")
    api_servers: tuple[str, ...] = option(help="the gRPC address of this machine's API server")
    port: int = option(6443, "of every API server")
    virtual_ip: str = option("", "the address that one control plane at a time has")
    lease_s: float = option(5.0, "after so long without a word of its holder, another takes the virtual IP")
    probe_period_s: float = option(0.5, "how often the control planes' ports are tried")
    probe_timeout_s: float = option(0.75, "how long one may take to accept")
    ca: str = option("", "authority of the API server", needs=("certificate",))
    certificate: str = option("", "client certificate", needs=("ca", "key"))
    key: str = option("", "its key", needs=("certificate",))
    log_level: str = option("info", "debug, info, warning or error")
    log_file: str = option("", "file instead of stderr")
