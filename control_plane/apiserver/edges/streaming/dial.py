"""Connects the API server to kubelets: finds a node's address and verifies that the peer is that node.

The kubelet's certificate must be signed by the cluster CA and must identify the node by the dialled address, by host
name or as `system:node:NAME`. Another node's certificate is rejected, whatever other names it has.
"""

import ssl
from collections.abc import Mapping
from dataclasses import dataclass
from functools import cached_property
from typing import Any, Final

from argosy._base.ip_families import canonical_host
from argosy._kube.objects import errors as status
from argosy._kube.objects.certificate_requests import NODE_USER_PREFIX, node_user_name
from argosy._kube.objects.types import JsonObject
from argosy._wire.http_pool import PooledHttpClient
from argosy._wire.renewed_tls import ReloadingTlsContext
from argosy._wire.streaming import http1
from argosy._wire.streaming.http1 import HeaderList, HttpFailure, Response, Target

DEFAULT_KUBELET_PORT: Final = 10250
API_SERVER_DNS_NAME: Final = "kubernetes.default.svc"
"""A name that is in every API server's certificate."""
PREFERRED_ADDRESS_TYPES: Final = ("InternalIP", "Hostname", "InternalDNS", "ExternalIP", "ExternalDNS")


@dataclass(frozen=True)
class KubeletDialer:
    """Opens TLS connections to kubelets. The fields are the paths of the CA, client certificate and key PEM files."""

    ca: str
    certificate: str
    key: str

    @cached_property
    def tls_context(self) -> ssl.SSLContext:
        """The TLS context, built on first use. Raises OSError or ssl.SSLError if a file cannot be loaded."""
        context = ReloadingTlsContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname = False
        context.load_verify_locations(self.ca)
        context.load_and_watch_cert(self.certificate, self.key)
        return context

    def dial_target(self, node: JsonObject, host: str, port: int) -> Target:
        """Return the address and TLS settings for connecting to a node's kubelet, including the check of its
        identity.

        Raises OSError or ssl.SSLError if the TLS files cannot be loaded.
        """
        return Target(host, port, self.tls_context, build_certificate_verifier(node, host))

    async def send(
        self, node: JsonObject, method: str, path: str, headers: HeaderList = (), pool: PooledHttpClient | None = None
    ) -> Response:
        """Send one request to a node's kubelet. Raises ApiError 500 if it cannot be reached.

        With a `pool`, the connection is reused. That suits short responses, which cost less than a TLS handshake.
        """
        try:
            target = self.dial_target(node, *kubelet_address(node))
            if pool is None:
                return await http1.send(target, method, path, headers)
            # A kept connection to a lost node fails as soon as a new one would.
            return await pool.open(target, method, path, headers, header_timeout_s=http1.CONNECT_TIMEOUT_S)
        except HttpFailure as error:
            raise status.internal(f"error dialing backend: {error}") from None


def kubelet_address(node: JsonObject) -> tuple[str, int]:
    """Return the host and port of a node's kubelet. Raises ApiError 500 if the node has reported no address."""
    state = node.get("status") or {}
    found = {item.get("type"): item.get("address") for item in reversed(state.get("addresses") or ())}
    host = next((found[kind] for kind in PREFERRED_ADDRESS_TYPES if found.get(kind)), None)
    if not host:
        raise status.internal(f"no preferred addresses found; known addresses: {list(found.values())}")
    endpoint = (state.get("daemonEndpoints") or {}).get("kubeletEndpoint") or {}
    return str(host), int(endpoint.get("Port") or DEFAULT_KUBELET_PORT)


@dataclass(frozen=True)
class NodeCertificateVerifier:
    """Rejects a certificate that is signed by the cluster CA but does not belong to the expected node.

    Nodes report their own addresses and ports. A node that reported the API server's address could otherwise make the
    API server call itself with a fully privileged client certificate.

    Checks for the same node compare equal, so that pooled connections are reused.
    """

    host: str
    user: str
    names: frozenset[str]

    def __call__(self, connection: ssl.SSLObject) -> None:
        shown = certificate_names(connection.getpeercert() or {})
        others = {name for name in shown if name.startswith(NODE_USER_PREFIX) or name == API_SERVER_DNS_NAME} - {
            self.user
        }
        if others or not self.names & shown:
            raise HttpFailure(f"certificate is valid for {', '.join(sorted(shown)) or 'no names'}, not {self.host}")


def build_certificate_verifier(node: JsonObject, host: str) -> NodeCertificateVerifier:
    """Return a check that a kubelet's TLS certificate belongs to `node`. `host` is the address being dialled."""
    name = node["metadata"]["name"]
    user = node_user_name(name)
    addresses = (str(item.get("address")) for item in (node.get("status") or {}).get("addresses") or ())
    return NodeCertificateVerifier(host, user, frozenset((host, name, user, *addresses)))


def certificate_names(certificate: Mapping[str, Any]) -> set[str]:
    """Return the common names and subject alternative names of a certificate from `getpeercert`."""
    subject = {value for part in certificate.get("subject", ()) for name, value in part if name == "commonName"}
    return subject | {canonical_host(value) for _, value in certificate.get("subjectAltName", ())}
