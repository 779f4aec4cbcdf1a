"""The kube-apiserver flags that Argosy accepts.

Any other flag would protect or change something that Argosy cannot, so it is rejected by name.
"""

from __future__ import annotations

from typing import Final

from argosy.deploy.envtest.command_line import Flag, Flags, UsageError

PROGRAM: Final = "kube-apiserver"

_DONE: Final = (
    ("advertise-address", "ip", "address of the kubernetes Service's endpoint (default: this machine's own)"),
    ("anonymous-auth", "bool", "answer callers who show nothing (default true); with AlwaysAllow none are"),
    ("api-audiences", "strings", "audiences that tokens may be for (default: the issuer)"),
    ("audit-log-format", "string", "json"),
    ("audit-log-maxage", "int", "days that old audit logs are kept"),
    ("audit-log-maxbackup", "int", "how many old audit logs are kept"),
    ("audit-log-maxsize", "int", "megabytes after which a new audit log is begun"),
    ("audit-log-path", "string", "file of the audit log, - for standard output"),
    ("audit-policy-file", "string", "which requests are written down"),
    ("authorization-mode", "strings", "Node, RBAC, AlwaysAllow, AlwaysDeny (default AlwaysAllow)"),
    ("bind-address", "ip", "address to listen on (default 127.0.0.1)"),
    ("cert-dir", "string", "folder of apiserver.crt and apiserver.key; they are made when missing"),
    ("client-ca-file", "string", "authority of the certificates by which users are known"),
    ("default-not-ready-toleration-seconds", "int", "how long pods stay on nodes that are not ready"),
    ("default-unreachable-toleration-seconds", "int", "how long pods stay on unreachable nodes"),
    ("disable-admission-plugins", "strings", "admission plug-ins that do not run"),
    ("enable-admission-plugins", "strings", "further ones, such as OwnerReferencesPermissionEnforcement"),
    ("encryption-provider-config", "string", "what is sealed in the store"),
    ("encryption-provider-config-automatic-reload", "bool", "follow changes of that file"),
    ("endpoint-reconciler-type", "string", "lease, or none: the kubernetes Service has no endpoints"),
    ("etcd-cafile", "string", "authority of the store's certificate"),
    ("etcd-certfile", "string", "client certificate for the store"),
    ("etcd-compaction-interval", "duration", "how often history is dropped; 0: never"),
    ("etcd-keyfile", "string", "its key"),
    ("etcd-servers", "strings", "URLs of the store"),
    ("event-ttl", "duration", "how long Events are kept"),
    ("feature-gates", "strings", "NAME=true|false; what cannot be switched is refused"),
    ("max-mutating-requests-inflight", "int", "requests being answered at once, with the next one"),
    ("max-requests-inflight", "int", "requests being answered at once"),
    ("proxy-client-cert-file", "string", "client certificate towards aggregated API servers"),
    ("proxy-client-key-file", "string", "its key"),
    ("requestheader-client-ca-file", "string", "its authority, published for aggregated API servers"),
    ("runtime-config", "strings", "GROUP/VERSION=true; every API that there is is served"),
    ("secure-port", "int", "port to listen on (default 6443)"),
    ("service-account-issuer", "string", "issuer of service accounts' tokens"),
    ("service-account-key-file", "strings", "taken when it is the signing key's own public half"),
    ("service-account-signing-key-file", "string", "private key that signs service accounts' tokens"),
    ("service-cluster-ip-range", "string", "addresses of Services (default 10.0.0.0/24)"),
    ("service-node-port-range", "string", "node ports of Services (default 30000-32767)"),
    ("tls-cert-file", "string", "certificate of this server"),
    ("tls-private-key-file", "string", "its key"),
    ("token-auth-file", "string", "file of bearer tokens: token,user,uid,groups"),
)
_FIXED: Final = (
    ("allow-privileged", "bool", "true"),
    ("enable-aggregator-routing", "bool", "true false"),
    ("enable-bootstrap-token-auth", "bool", "true"),
    ("enable-priority-and-fairness", "bool", "true"),
    ("etcd-prefix", "string", "/registry"),
    ("service-account-lookup", "bool", "true"),
    ("storage-backend", "string", "etcd3"),
    ("tls-min-version", "string", "VersionTLS12"),
)
_TUNING: Final = [
    "aggregator-reject-forwarding-redirect:bool",
    "contention-profiling:bool",
    "default-watch-cache-size:int",
    "delete-collection-workers:int",
    "enable-garbage-collector:bool",
    "enable-logs-handler:bool",
    "etcd-count-metric-poll-period:duration",
    "etcd-db-metric-poll-interval:duration",
    "etcd-healthcheck-timeout:duration",
    "etcd-readycheck-timeout:duration",
    "external-hostname:string",
    "goaway-chance:float",
    "http2-max-streams-per-connection:int",
    "kubelet-preferred-address-types:strings",
    "kubelet-timeout:duration",
    "lease-reuse-duration-seconds:int",
    "livez-grace-period:duration",
    "log-flush-frequency:duration",
    "logging-format:string",
    "min-request-timeout:int",
    "permit-address-sharing:bool",
    "permit-port-sharing:bool",
    "profiling:bool",
    "request-timeout:duration",
    "requestheader-allowed-names:strings",
    "requestheader-extra-headers-prefix:strings",
    "requestheader-group-headers:strings",
    "requestheader-uid-headers:strings",
    "requestheader-username-headers:strings",
    "service-account-extend-token-expiration:bool",
    "shutdown-delay-duration:duration",
    "shutdown-send-retry-after:bool",
    "shutdown-watch-termination-grace-period:duration",
    "storage-initialization-timeout:duration",
    "storage-media-type:string",
    "v:int",
    "vmodule:string",
    "watch-cache:bool",
    "watch-cache-sizes:strings",
]

FLAGS: Final = (
    *(Flag(name, kind, about) for name, kind, about in _DONE),
    *(Flag(name, kind, only=tuple(values.split())) for name, kind, values in _FIXED),
    *(Flag(name, kind, tunes=True) for name, _, kind in (item.partition(":") for item in _TUNING)),
    # Callers written for releases before 1.24 pass this to turn off the plain HTTP port.
    Flag("insecure-port", "int", only=("0",), hidden=True),
)

OFF: Final = frozenset(
    [
        "APIServingWithRoutine",
        "AllAlpha",
        "AllowUnsafeMalformedObjectDeletion",
        "CBORServingAndStorage",
        "CPUManagerPolicyAlphaOptions",
        "CSIVolumeHealth",
        "ClusterTrustBundle",
        "ClusterTrustBundleProjection",
        "ContainerStopSignals",
        "CoordinatedLeaderElection",
        "CrossNamespaceVolumeDataSource",
        "DRADeviceTaintRules",
        "DRANodeAllocatableResources",
        "DRAResourcePoolStatus",
        "DRAWorkloadResourceClaims",
        "GangScheduling",
        "GenericWorkload",
        "ManifestBasedAdmissionControlConfig",
        "MutablePVNodeAffinity",
        "PodCertificateRequest",
        "PodLevelResourceManagers",
        "PodsAPI",
        "RuntimeClassInImageCriApi",
        "SELinuxMount",
        "ShardedListAndWatch",
        "StorageVersionAPI",
        "StorageVersionMigrator",
        "TaintTolerationComparisonOperators",
        "TopologyAwareWorkloadScheduling",
        "UserNamespacesHostNetworkSupport",
        "VolumeLimitScaling",
        "WorkloadAwarePreemption",
        "WorkloadWithJob",
    ]
)
"""The API features that are off by default in Kubernetes 1.36 and that this API server cannot enable."""


def check_gates(flags: Flags) -> None:
    """Raise UsageError if `--feature-gates` is malformed or tries to change a feature's fixed state."""
    for item in flags.texts("feature-gates"):
        name, _, value = item.rpartition(":")[2].partition("=")
        if value.lower() not in ("true", "false"):
            raise UsageError(f"--feature-gates: {item!r} is not NAME=true or NAME=false")
        if (value.lower() == "true") == (name in OFF):
            state = "is not in Argosy" if name in OFF else "cannot be switched off"
            raise UsageError(f"--feature-gates={item}: that feature {state}")
