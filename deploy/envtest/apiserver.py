"""`kube-apiserver` for envtest: runs Argosy's API server with kube-apiserver's flags.

The script that `argosy envtest-assets` writes runs `python -m argosy.deploy.envtest.apiserver FLAG…`.
"""

from __future__ import annotations

import os
import ssl
import sys
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Final

from argosy import logs
from argosy.control_plane.apiserver.__main__ import serve
from argosy.control_plane.apiserver.access.auth.x509 import AUTHENTICATED
from argosy.control_plane.apiserver.config import Config
from argosy.control_plane.apiserver.state.request import User
from argosy.deploy.envtest import keys, recording
from argosy.deploy.envtest.api_flags import FLAGS, PROGRAM, check_gates
from argosy.deploy.envtest.command_line import Flags, UsageError
from argosy.deploy.network.machine_network import NoAddress, own_address
from argosy.host import Host, real_host

VERBOSE: Final = 4
"""The lowest `--v` at which upstream logs individual requests."""


def config_of(flags: Flags, host: Host) -> Config:
    """Convert the flags to a Config. Raises UsageError, or OSError for an unreadable file."""
    if not (servers := flags.texts("etcd-servers")):
        raise UsageError("--etcd-servers must be specified")
    # Test suites for releases before 1.20 pass no key. No tokens are issued then.
    signing = flags.text("service-account-signing-key-file")
    issuer = flags.text("service-account-issuer")
    if bool(signing) != bool(issuer):
        raise UsageError("--service-account-signing-key-file and --service-account-issuer must be used together")
    check_gates(flags)
    _check_apis(flags)
    if signing:
        keys.check_verifying(signing, flags.texts("service-account-key-file"))
    address, port = flags.text("bind-address", "127.0.0.1"), flags.number("secure-port", 6443)
    certificate, key = _serving_pair(flags, address, host)
    defaults = Config(etcd_servers=servers)
    return Config(
        etcd_servers=servers,
        etcd_ca=flags.text("etcd-cafile"),
        etcd_certificate=flags.text("etcd-certfile"),
        etcd_key=flags.text("etcd-keyfile"),
        listen=(f"[{address}]:{port}" if ":" in address else f"{address}:{port}",),
        advertise_address=_advertised(flags, address),
        advertise_port=port,
        certificate=certificate,
        key=key,
        client_ca=flags.text("client-ca-file"),
        proxy_client_certificate=flags.text("proxy-client-cert-file"),
        proxy_client_key=flags.text("proxy-client-key-file"),
        requestheader_client_ca=flags.text("requestheader-client-ca-file"),
        service_account_key=signing,
        service_account_issuer=issuer or defaults.service_account_issuer,
        api_audiences=flags.texts("api-audiences"),
        token_auth_file=flags.text("token-auth-file"),
        authorization_mode=flags.texts("authorization-mode") or ("AlwaysAllow",),
        anonymous_auth=flags.is_on("anonymous-auth", True),
        enable_admission_plugins=flags.texts("enable-admission-plugins"),
        disable_admission_plugins=flags.texts("disable-admission-plugins"),
        service_cidr=flags.texts("service-cluster-ip-range") or ("10.0.0.0/24",),
        node_port_range=flags.text("service-node-port-range", defaults.node_port_range),
        encryption_provider_config=flags.text("encryption-provider-config"),
        encryption_provider_config_automatic_reload=flags.is_on("encryption-provider-config-automatic-reload"),
        default_not_ready_toleration_seconds=flags.number("default-not-ready-toleration-seconds", 300),
        default_unreachable_toleration_seconds=flags.number("default-unreachable-toleration-seconds", 300),
        local_path_storage=False,
        audit_policy_file=flags.text("audit-policy-file"),
        audit_log_path=flags.text("audit-log-path"),
        audit_log_format=flags.text("audit-log-format", defaults.audit_log_format),
        audit_log_maxage=flags.number("audit-log-maxage", defaults.audit_log_maxage),
        audit_log_maxbackup=flags.number("audit-log-maxbackup", defaults.audit_log_maxbackup),
        audit_log_maxsize=flags.number("audit-log-maxsize", defaults.audit_log_maxsize),
        event_ttl_s=flags.seconds("event-ttl", defaults.event_ttl_s),
        max_requests_inflight=flags.number("max-requests-inflight", defaults.max_requests_inflight),
        max_mutating_requests_inflight=flags.number(
            "max-mutating-requests-inflight", defaults.max_mutating_requests_inflight
        ),
        compaction_interval_s=flags.seconds("etcd-compaction-interval", defaults.compaction_interval_s),
    )


def _serving_pair(flags: Flags, address: str, host: Host) -> tuple[str, str]:
    certificate, key = flags.text("tls-cert-file"), flags.text("tls-private-key-file")
    if bool(certificate) != bool(key):
        raise UsageError("--tls-cert-file and --tls-private-key-file must be used together")
    if certificate:
        return certificate, key
    if not (folder := flags.text("cert-dir")):
        raise UsageError("--cert-dir is needed, or --tls-cert-file and --tls-private-key-file")
    return keys.serving_pair(folder, address, host)


def _check_apis(flags: Flags) -> None:
    for item in flags.texts("runtime-config"):
        if item.partition("=")[2].lower() not in ("", "true", "1"):
            raise UsageError(f"--runtime-config={item}: an API cannot be disabled")


def _advertised(flags: Flags, bound: str) -> str:
    """Return the address to advertise: as upstream, the bind address, or the machine's own instead of loopback.

    If the result is a loopback address, the `kubernetes` Service gets no endpoints.
    """
    reconciler = flags.text("endpoint-reconciler-type", "lease")
    if reconciler not in ("lease", "none"):
        raise UsageError(f"--endpoint-reconciler-type={reconciler} is not supported, only lease or none")
    if reconciler == "none":
        return "127.0.0.1"
    if given := flags.text("advertise-address"):
        return given
    if not bound.startswith("127.") and bound not in ("0.0.0.0", "::", "::1", "localhost"):  # noqa: S104
        return bound
    try:
        return own_address()
    except NoAddress:
        return "127.0.0.1"


def _serve(config: Config, names: Sequence[str], host: Host) -> None:
    if not names:
        serve(config)
        return
    from argosy.deploy.envtest import controllers

    serve(config, User(controllers.USER, (AUTHENTICATED,)), partial(controllers.run, names, host))


def _controllers(environment: Mapping[str, str]) -> tuple[str, ...]:
    """Return the controllers that `ARGOSY_CONTROLLERS` selects. Raises UsageError for an unknown name."""
    if not environment.get("ARGOSY_CONTROLLERS"):
        return ()
    from argosy.deploy.envtest import controllers

    return controllers.chosen(environment)


def main(arguments: Sequence[str], environment: Mapping[str, str]) -> int:
    flags, host = Flags(PROGRAM, FLAGS), real_host()
    try:
        flags.read(arguments)
        config = config_of(flags, host)
        names = _controllers(environment)
    except (UsageError, OSError) as error:
        print(f"{PROGRAM}: {error}", file=sys.stderr)
        return 2
    if note := flags.note():
        print(note, file=sys.stderr)
    logs.setup("debug" if flags.number("v", 0) >= VERBOSE else "info")
    try:
        with recording.kept(environment, host.clock) as part:
            _serve(replace(config, recording_part=part), names, host)
    except (OSError, ValueError, ssl.SSLError) as error:
        print(f"{PROGRAM}: {error}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:], os.environ))
