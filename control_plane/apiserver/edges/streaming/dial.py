"""The API server's connections to node agents (or kubelets): where a node listens, and proof that it is that node.

Used by everything in this package. The certificate of a node's API must belong to the cluster's authority and name
the node: by the address that was dialled, by host name, or as `system:node:NAME`. Another node's is refused whatever
else it names.
"""

from __future__ import annotations

import ssl
from collections.abc import Mapping
from dataclasses import dataclass
from functools import cached_property
from typing import Any, Final

from argosy.ip_families import canonical
from argosy.objects import errors as status
from argosy.objects.certificate_requests import NODE_PREFIX, node_user
from argosy.objects.types import JsonObject
from argosy.streaming import http1
from argosy.streaming.http1 import HeaderList, HttpFailure, Response, Target
from argosy.wire.renewed_tls import RenewedContext

KUBELET_PORT: Final = 10250
API_SERVER: Final = "kubernetes.default.svc"
"""A name that the certificate of each API server has."""
ADDRESS_TYPES: Final = ("InternalIP", "Hostname", "InternalDNS", "ExternalIP", "ExternalDNS")


@dataclass(frozen=True)
class Dialer:
    """TLS towards nodes: PEM file names of the authority and of our client certificate and key."""

    ca: str
    certificate: str
    key: str

    @cached_property
    def context(self) -> ssl.SSLContext:
        """Made once; raises OSError and ssl.SSLError."""
        context = RenewedContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname = False
        context.load_verify_locations(self.ca)
        context.show(self.certificate, self.key)
        return context

    def target(self, node: JsonObject, host: str, port: int) -> Target:
        """Raises OSError and ssl.SSLError, when our files cannot be read."""
        return Target(host, port, self.context, checker(node, host))

    async def send(self, node: JsonObject, method: str, path: str, headers: HeaderList = ()) -> Response:
        """One request to a node's API. Raises ApiError 500 or 503."""
        try:
            return await http1.send(self.target(node, *address_of(node)), method, path, headers)
        except HttpFailure as error:
            raise status.internal(f"error dialing backend: {error}") from None


def address_of(node: JsonObject) -> tuple[str, int]:
    """Raises ApiError when the node has told no address."""
    state = node.get("status") or {}
    found = {item.get("type"): item.get("address") for item in reversed(state.get("addresses") or ())}
    host = next((found[kind] for kind in ADDRESS_TYPES if found.get(kind)), None)
    if not host:
        raise status.internal(f"no preferred addresses found; known addresses: {list(found.values())}")
    endpoint = (state.get("daemonEndpoints") or {}).get("kubeletEndpoint") or {}
    return str(host), int(endpoint.get("Port") or KUBELET_PORT)


@dataclass(frozen=True)
class NodeCheck:
    """Refuses a certificate of the cluster that belongs to somebody else.

    Nodes write their addresses and ports themselves. One that gave the API server's would have it ask itself, with a
    certificate for which it does everything.

    Two of the same node are equal, so that a kept connection is found again.
    """

    host: str
    user: str
    names: frozenset[str]

    def __call__(self, connection: ssl.SSLObject) -> None:
        shown = names_of(connection.getpeercert() or {})
        others = {name for name in shown if name.startswith(NODE_PREFIX) or name == API_SERVER} - {self.user}
        if others or not self.names & shown:
            raise HttpFailure(f"certificate is valid for {', '.join(sorted(shown)) or 'nobody'}, not {self.host}")


def checker(node: JsonObject, host: str) -> NodeCheck:
    name = node["metadata"]["name"]
    user = node_user(name)
    addresses = (str(item.get("address")) for item in (node.get("status") or {}).get("addresses") or ())
    return NodeCheck(host, user, frozenset((host, name, user, *addresses)))


def names_of(certificate: Mapping[str, Any]) -> set[str]:
    """Everybody whom a certificate, as ssl gives it, stands for."""
    subject = {value for part in certificate.get("subject", ()) for name, value in part if name == "commonName"}
    return subject | {canonical(value) for _, value in certificate.get("subjectAltName", ())}
