"""The control plane of one run: API-only, in memory, on a free port, with its files in a temporary directory."""

import base64
import fcntl
import os
import socket
import struct
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

import orjson

from argosy._base.host import real_host
from argosy._base.tasks import background
from argosy._faults.errors import SetupError
from argosy._faults.explore import pod_root
from argosy._faults.explore.settings import Settings
from argosy._kube.objects import meta
from argosy._wire import pki
from argosy._wire.http2.network import Http2Network
from argosy.control_plane.apiserver.access.auth.signing_keys import LocalSigner
from argosy.control_plane.apiserver.access.auth.tokens import BoundObject
from argosy.control_plane.apiserver.assembly import ServerComponents
from argosy.control_plane.apiserver.pipeline.pipeline import RequestPipeline
from argosy.deploy.api_only.control_plane import ControlPlane
from argosy.deploy.lifecycle.credentials import certificates
from argosy.deploy.spec import cluster
from argosy.deploy.spec.admin_kubeconfig import build_admin_kubeconfig
from argosy.deploy.spec.cluster import ClusterConfig
from argosy.deploy.spec.layout import Layout
from argosy.deploy.spec.topology import LOOPBACK, HostDnsConfig, build_host_topology

CLUSTER_NAME: Final = "explore-run"
OPERATOR_USER: Final = "operator"
SCENARIO_USER: Final = "kubernetes-admin"
TOKEN_LIFETIME_S: Final = 24 * 3600
_SIOCSIFFLAGS = 0x8914
_IFF_UP = 1


@dataclass(frozen=True)
class RunLayout(Layout):
    """The paths of one run's cluster. The runs of an exploration share the certificates in the parent directory."""

    directory: str = ""

    @property
    def state_dir(self) -> str:
        """The directory for the cluster's state, which is the scenario run's own directory."""
        return self.directory

    @property
    def run_dir(self) -> str:
        """The directory for the cluster's runtime files, which is the scenario run's own directory."""
        return self.directory

    @property
    def log_dir(self) -> str:
        """The directory for the cluster's logs, which is the scenario run's own directory."""
        return self.directory

    @property
    def pki_dir(self) -> str:
        """The directory of the certificates, which all scenario runs of one `argosy explore` share."""
        return f"{os.path.dirname(self.directory)}/pki"


def issue_certificates(root: str) -> None:
    """Issue the cluster certificates that are shared by all scenario runs under the directory `root`."""
    config = _build_config(port=6443, nodes=1)
    layout = RunLayout(CLUSTER_NAME, f"{root}/shared")
    certificates.ensure_certificates(layout, config, build_host_topology(config, HostDnsConfig()), real_host())


def isolate_network() -> None:
    """Move this process, which must have no threads, into a new network namespace. Raises OSError if it may not."""
    pod_root.unshare(os.CLONE_NEWNET)
    with socket.socket() as handle:
        fcntl.ioctl(handle, _SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", _IFF_UP))


def count_failed_connections() -> int:
    """Return how often a program in this network namespace has found no route to a server, or no server."""
    rows = [line.split() for line in Path("/proc/self/net/snmp").read_text(encoding="ascii").splitlines()]
    counters = (
        pair for names, values in zip(rows[::2], rows[1::2], strict=True) for pair in zip(names, values, strict=True)
    )
    return sum(int(value) for name, value in counters if name in ("OutNoRoutes", "AttemptFails", "NoPorts"))


def choose_port(settings: Settings) -> int:
    """Return the port of a run's API server, or 0 for any. Some clients in pods know only kubernetes.default.svc."""
    return 443 if settings.is_offline and settings.is_in_cluster else 0


class Sandbox:
    """The API-only cluster of one scenario run. It is never stopped, because its process exits when the run ends."""

    components: ServerComponents
    """The parts of the API server, once it has started."""

    def __init__(self, directory: str, settings: Settings, port: int = 0) -> None:
        self.layout = RunLayout(CLUSTER_NAME, directory)
        self._listener = socket.create_server((LOOPBACK, port), backlog=socket.SOMAXCONN)
        self.port: int = self._listener.getsockname()[1]
        self._config = replace(
            _build_config(self.port, settings.nodes, settings.disabled_controllers),
            kubernetes_version=settings.kubernetes_version,
            feature_gates=settings.feature_gates,
            created_by=settings.created_by,
        )
        self._port_after_move = choose_port(settings)
        cluster.save_config(self._config, self.layout)
        self._pipeline: RequestPipeline | None = None

    def move(self, directory: str) -> None:
        """Give the forked copy of a started cluster its own directory and port. It has no Unix sockets there."""
        self.layout = RunLayout(CLUSTER_NAME, directory)
        with socket.create_server((LOOPBACK, self._port_after_move), backlog=socket.SOMAXCONN) as listener:
            listener.setblocking(False)
            os.dup2(listener.fileno(), self._listener.fileno(), inheritable=False)
        self.port = self._listener.getsockname()[1]
        self._config = replace(self._config, port=self.port)
        cluster.save_config(self._config, self.layout)

    async def start(self) -> RequestPipeline:
        """Start the control plane, unless it is running. Return the API server's request pipeline, for
        in-process API calls.
        """
        if self._pipeline is not None:
            return self._pipeline
        plane = ControlPlane(self.layout, self._config, self._listener.fileno(), real_host(), Http2Network())
        self._running = background.spawn(plane.run(), "control plane")
        await background.wait_first(self._running, plane.ready.wait())
        assert plane.api_server is not None
        self.components = plane.api_server.components
        self._pipeline = plane.api_server.pipeline
        return self._pipeline

    def write_scenario_kubeconfig(self) -> str:
        """Write the administrator's kubeconfig and return its path."""
        return self._write_kubeconfig(
            "scenario", _encode(pki.KeyPair.read(f"{self.layout.pki_dir}/admin")), "default"
        )

    def write_operator_kubeconfig(self, service_account: str) -> tuple[str, str]:
        """Write the operator's kubeconfig, and return (its path, its user name).

        It authenticates as `service_account`, given as `NAMESPACE/NAME`, or as a second administrator if that is
        empty.
        """
        namespace, _, name = service_account.rpartition("/")
        namespace = namespace or "default"
        user = OPERATOR_USER
        groups = ["system:masters"]
        if name:
            user = f"system:serviceaccount:{namespace}:{name}"
            groups = ["system:serviceaccounts", f"system:serviceaccounts:{namespace}"]
        if len(user) > pki.MAX_STANDARD_COMMON_NAME_BYTES:
            token = {"token": self.issue_token(service_account)}
            return self._write_kubeconfig(f"operator-{namespace}-{name[:128]}", token, namespace), user
        authority = pki.CertificateAuthority(pki.KeyPair.read(f"{self.layout.pki_dir}/ca"), real_host())
        key_pair = authority.issue(user, organizations=groups)
        return self._write_kubeconfig(f"operator-{namespace}-{name}", _encode(key_pair), namespace), user

    def issue_token(self, service_account: str) -> str:
        """Return a token for the service account `[NAMESPACE/]NAME`. Raises SetupError if it does not exist."""
        key = service_account if "/" in service_account else f"default/{service_account}"
        entry = self.components.resources.require("", "serviceaccounts").cache.get(key)
        if entry is None:
            raise SetupError(f"the service account {key} does not exist; pass its manifest and RBAC with --setup")
        tokens = self.components.tokens
        assert tokens is not None and isinstance(tokens.signer, LocalSigner)
        claims = tokens.build_claims(*meta.split_key(key), meta.uid(entry.obj), (), TOKEN_LIFETIME_S, BoundObject())
        return tokens.signer.encode(claims)

    def _write_kubeconfig(self, name: str, credentials: dict[str, str], namespace: str) -> str:
        content = build_admin_kubeconfig(CLUSTER_NAME, f"https://{LOOPBACK}:{self.port}", self.layout)
        content["users"][0]["user"] = credentials
        content["contexts"][0]["context"]["namespace"] = namespace
        path = f"{self.layout.directory}/{name}.kubeconfig"
        pki.write_file(path, orjson.dumps(content), 0o600)
        return path


def _encode(key_pair: pki.KeyPair) -> dict[str, str]:
    return {
        "client-certificate-data": base64.b64encode(key_pair.certificate).decode(),
        "client-key-data": base64.b64encode(key_pair.key).decode(),
    }


def _build_config(port: int, nodes: int, disabled_controllers: Sequence[str] = ()) -> ClusterConfig:
    controllers = ",".join(["*", *(f"-{name}" for name in disabled_controllers)])
    flags = {
        "controllers": [
            "--no-leader-elect",
            # A run would take the silence during these waits for a steady state.
            "--namespace-deletion-delay=0",
            "--discovery-period=0.1",
            *([f"--controllers={controllers}"] if disabled_controllers else []),
        ],
        # Without a history, the values of Secrets go to the redactor of the run's own process.
        "apiserver": ["--secret-history=", "--secret-history-key="],
        "scheduler": ["--no-leader-elect"],
        "hollow": ["--job-s", "0.3", "--skip-probe-delays"],
    }
    return ClusterConfig(
        CLUSTER_NAME,
        stores=1,
        api_only=True,
        in_memory=True,
        hollow_nodes=nodes,
        address=LOOPBACK,
        port=port,
        flags=flags,
    )
