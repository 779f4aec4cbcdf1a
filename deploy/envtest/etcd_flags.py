"""The upstream etcd flags that Argosy's single-member etcd for envtest accepts."""

from __future__ import annotations

from typing import Final

from argosy.deploy.envtest.command_line import Flag

PROGRAM: Final = "etcd"
FLAGS: Final = (
    Flag("name", "string", "name of this member (default default)"),
    Flag("data-dir", "string", "directory of the data (default NAME.etcd)"),
    Flag("listen-client-urls", "strings", "URL for clients (default http://localhost:2379)"),
    Flag("advertise-client-urls", "strings", "URL by which clients reach this member"),
    Flag("listen-peer-urls", "strings", "accepted but not listened on, as there is only one member"),
    Flag("initial-advertise-peer-urls", "strings", "accepted but unused, as there is only one member"),
    Flag("initial-cluster", "string", "NAME=URL of this member, the only one"),
    Flag("initial-cluster-state", "string", only=("new",)),
    Flag("initial-cluster-token", "string", "token that keeps members of different clusters apart"),
    Flag("unsafe-no-fsync", "bool", "skip fsync; a power failure may lose data"),
    Flag("quota-backend-bytes", "int", "database size above which writes are rejected (default 2 GiB)"),
    Flag("max-request-bytes", "int", "maximum request size (default 1.5 MiB)"),
    Flag("max-txn-ops", "int", "maximum operations in one transaction (default 128)"),
    Flag("cert-file", "string", "certificate of this member, for https"),
    Flag("key-file", "string", "private key for --cert-file"),
    Flag("trusted-ca-file", "string", "CA that verifies client certificates"),
    Flag("client-cert-auth", "bool", "require client certificates; needs --trusted-ca-file"),
    Flag("log-level", "string", "debug, info, warn or error"),
    Flag("auth-token", "string", only=("simple",)),
    Flag("force-new-cluster", "bool", only=("false",)),
    Flag("auto-tls", "bool", only=("false",)),
    Flag("enable-v2", "bool", only=("false",), hidden=True),
    *(
        Flag(name, kind, tunes=True)
        for name, kind in (
            ("auto-compaction-mode", "string"),
            ("auto-compaction-retention", "string"),
            ("backend-batch-interval", "duration"),
            ("backend-batch-limit", "int"),
            ("election-timeout", "int"),
            ("enable-pprof", "bool"),
            ("grpc-keepalive-interval", "duration"),
            ("grpc-keepalive-min-time", "duration"),
            ("grpc-keepalive-timeout", "duration"),
            ("heartbeat-interval", "int"),
            ("initial-election-tick-advance", "bool"),
            ("log-format", "string"),
            ("log-outputs", "strings"),
            ("logger", "string"),
            ("max-concurrent-streams", "int"),
            ("max-snapshots", "int"),
            ("max-wals", "int"),
            ("metrics", "string"),
            ("pre-vote", "bool"),
            ("snapshot-count", "int"),
            ("strict-reconfig-check", "bool"),
        )
    ),
)
