"""The API server's command-line flags."""

from __future__ import annotations

from dataclasses import dataclass

from argosy.daemon.flags import option


@dataclass(frozen=True)
class Config:
    etcd_servers: tuple[str, ...] = option(help="store endpoints, host:port or URLs")
    etcd_ca: str = option("", "PEM file; with it the store is reached over TLS")
    etcd_certificate: str = option("", "client certificate for the store", needs=("etcd_ca", "etcd_key"))
    etcd_key: str = option("", "its key", needs=("etcd_ca", "etcd_certificate"))
    etcd_members_file: str = option("", "where the store's endpoints are kept once they changed, for the next start")
    etcd_follow_members: bool = option(True, "also use the store's other members, as they come and go")
    listen: tuple[str, ...] = option((), "REST: host:port,…; floating:host:port for an address that comes and goes")
    listen_fds: tuple[str, ...] = option((), "REST: numbers of listening sockets that were handed over")
    listen_grpc: tuple[str, ...] = option((), "gRPC: host:port, floating:host:port or unix:PATH,…")
    advertise_address: str = option("", "IP under which the cluster reaches this server")
    advertise_port: int = option(6443, "REST port of the advertised address")
    ca: str = option("", "authority of this server's own certificate and of the components'", needs=("certificate",))
    certificate: str = option("", "serving certificate", needs=("key",))
    key: str = option("", "its key", needs=("certificate",))
    client_ca: str = option(
        "", "authority of client certificates; the same as --ca when empty", needs=("certificate",)
    )
    kubelet_certificate: str = option("", "client certificate towards node agents", needs=("ca", "kubelet_key"))
    kubelet_key: str = option("", "its key", needs=("ca", "kubelet_certificate"))
    proxy_client_certificate: str = option(
        "", "client certificate towards aggregated API servers", needs=("proxy_client_key",)
    )
    proxy_client_key: str = option("", "its key", needs=("proxy_client_certificate",))
    requestheader_client_ca: str = option("", "authority of that certificate, published for aggregated API servers")
    apiservice_resync_s: float = option(30.0, "how often aggregated API servers are checked")
    service_account_key: str = option("", "private key (PEM, RSA or P-256) that signs service account tokens")
    service_account_issuer: str = option("https://kubernetes.default.svc.cluster.local", "issuer of the tokens")
    api_audiences: tuple[str, ...] = option((), "audiences that tokens may be for; the issuer when empty")
    token_auth_file: str = option("", 'file of further bearer tokens: token,user,uid,"group1,group2"')
    authorization_mode: tuple[str, ...] = option(("Node", "RBAC"), "Node, RBAC, AlwaysAllow, AlwaysDeny")
    anonymous_auth: bool = option(True, "answer callers who show nothing; with AlwaysAllow none are")
    enable_admission_plugins: tuple[str, ...] = option(
        (), "further admission plug-ins, such as OwnerReferencesPermissionEnforcement"
    )
    disable_admission_plugins: tuple[str, ...] = option((), "admission plug-ins that do not run")
    service_cidr: tuple[str, ...] = option(("10.96.0.0/16",), "addresses of Services, one range per IP family")
    node_port_range: str = option("30000-32767", "node ports of Services")
    encryption_provider_config: str = option("", "file with an EncryptionConfiguration: what is sealed in the store")
    encryption_provider_config_automatic_reload: bool = option(False, "follow changes of that file")
    default_not_ready_toleration_seconds: int = option(300, "how long pods stay on nodes that are not ready")
    default_unreachable_toleration_seconds: int = option(300, "how long pods stay on unreachable nodes")
    local_path_storage: bool = option(
        True, "make the default StorageClass local-path when there is none of that name: volumes on the nodes' disks"
    )
    audit_policy_file: str = option("", "file with an audit.k8s.io/v1 Policy: which requests are written down")
    audit_log_path: str = option("", "where to: a file, or - for standard output")
    audit_log_format: str = option("json", "json")
    audit_log_maxage: int = option(366, "days that old audit logs are kept; 0: however old")
    audit_log_maxbackup: int = option(100, "how many old audit logs are kept; 0: all")
    audit_log_maxsize: int = option(100, "megabytes after which a new audit log is begun; 0: never")
    recording_part: str = option("", "FOLDER/NAME: where this server writes while that folder's recording is on")
    event_ttl_s: float = option(3600.0, "how long Events are kept")
    max_requests_inflight: int = option(
        400, "requests being answered at once, with the next one; priority levels share them"
    )
    max_mutating_requests_inflight: int = option(200, "and so many more")
    compaction_interval_s: float = option(300.0, "how often history is dropped; 0: never")
    endpoint_lease_s: float = option(
        15.0, "an advertised address is dropped this long after its server's last sign; 0: others keep the endpoints"
    )
    log_level: str = option("info", "debug, info, warning or error")
    log_file: str = option("", "file instead of stderr")

    @property
    def audiences(self) -> tuple[str, ...]:
        """The API server's own token audiences, which default to the issuer."""
        return self.api_audiences or (self.service_account_issuer,)

    @property
    def is_audited(self) -> bool:
        """Whether audit logging is on, which requires both a policy file and a log path."""
        return bool(self.audit_policy_file and self.audit_log_path)
