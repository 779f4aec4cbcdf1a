"""What serves a cluster without being a pod, as the pods that policies elsewhere know it by; pure.

DNS and the ingress run beside the API servers. Policies name them by namespace and label all the same, as in
`k8s-app: kube-dns`. Their addresses come from EndpointSlices in kube-system, where only administrators write; who
they are taken for stands here, so that no other object can put an address into a namespace. As others answer at the
same addresses, they are peers by address and port, and as clients only by addresses that nobody else has.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Final

from argosy.network_policy.policy import Block, Peer, Ports, Rule
from argosy.objects import meta, names
from argosy.objects.endpoint_slice import CLIENTS_ANNOTATION, DNS_SLICE, INGRESS_SLICES
from argosy.objects.types import JsonObject


@dataclass(frozen=True)
class PodIdentity:
    """The pods of a usual installation."""

    namespace: str
    labels: Mapping[str, str]
    namespace_labels: Mapping[str, str]
    """Where there is no such namespace."""
    ports: Mapping[str, int]
    """By name, what their containers listen on."""


_INGRESS: Final = {"app.kubernetes.io/name": "ingress-nginx", "app.kubernetes.io/instance": "ingress-nginx"}
_NGINX: Final = PodIdentity(
    "ingress-nginx",
    {**_INGRESS, "app.kubernetes.io/part-of": "ingress-nginx", "app.kubernetes.io/component": "controller"},
    {**_INGRESS, "kubernetes.io/metadata.name": "ingress-nginx"},
    {"http": 80, "https": 443},
)
IDENTITIES: Final[Mapping[str, PodIdentity]] = {
    DNS_SLICE: PodIdentity("kube-system", {"k8s-app": "kube-dns"}, {}, {"dns": 53, "dns-tcp": 53, "metrics": 9153}),
    **dict.fromkeys(INGRESS_SLICES, _NGINX),
}
"""By the name of their slice."""


@dataclass(frozen=True)
class Served:
    """One port at one address. Policies see addresses and ports behind Services, where `number` is what there is;
    they may ask for `usual`."""

    address: str
    protocol: str
    name: str
    number: int
    usual: int


@dataclass(frozen=True)
class BuiltIn:
    identity: PodIdentity
    served: tuple[Served, ...] = ()
    clients: tuple[str, ...] = ()
    """Addresses from which it, and nobody else, dials."""

    def is_in(self, peer: Peer, namespace_labels: Mapping[str, str] | None) -> bool:
        """`namespace_labels` are those of its namespace; None: there is none."""
        if peer.namespaces is None:
            inside = self.identity.namespace == peer.namespace
        else:
            found = self.identity.namespace_labels if namespace_labels is None else namespace_labels
            inside = bool(found) and peer.namespaces.matches(found)
        return inside and peer.pods.matches(self.identity.labels)


def built_in_of(slice_: JsonObject) -> BuiltIn | None:
    """None for a slice of something else."""
    identity = IDENTITIES.get(meta.name(slice_))
    if identity is None:
        return None
    addresses = [text for item in slice_.get("endpoints") or () for text in item.get("addresses") or ()]
    served = [
        Served(str(address), str(port.get("protocol") or "TCP"), str(port["name"]), int(port["port"]), usual)
        for address in addresses
        if not names.check_ip(str(address))
        for port in slice_.get("ports") or ()
        if (usual := identity.ports.get(str(port.get("name")))) and port.get("port")
    ]
    clients = str(meta.annotations(slice_).get(CLIENTS_ANNOTATION) or "").split(",")
    return BuiltIn(identity, tuple(served), tuple(text for text in clients if text and not names.check_ip(text)))


def allowed(rule: Rule, found: BuiltIn, namespace_labels: Mapping[str, str] | None) -> list[Served]:
    """The ports of it that an egress rule means. One without peers and ports means everything as it stands."""
    if rule.peers is None and rule.ports is None:
        return []
    return [
        served
        for served in found.served
        if (rule.ports is None or any(_asks(port, served) for port in rule.ports))
        and any(_leads(peer, served, found, namespace_labels) for peer in rule.peers or (None,))
    ]


def _asks(port: Ports, served: Served) -> bool:
    if port.protocol != served.protocol:
        return False
    if port.name:
        return port.name == served.name
    return any(port.first <= number <= port.last for number in (served.usual, served.number))


def _leads(
    peer: Peer | Block | None, served: Served, found: BuiltIn, namespace_labels: Mapping[str, str] | None
) -> bool:
    if isinstance(peer, Peer):
        return found.is_in(peer, namespace_labels)
    return peer is None or _holds(peer, ipaddress.ip_address(served.address))


def _holds(block: Block, address: ipaddress.IPv4Address | ipaddress.IPv6Address) -> bool:
    inside = address in ipaddress.ip_network(block.cidr)
    return inside and not any(address in ipaddress.ip_network(text) for text in block.excepted)


def clients(peers: Iterable[Peer | Block], found: BuiltIn, namespace_labels: Mapping[str, str] | None) -> list[Block]:
    """Where it dials from, if the peers of an ingress rule mean it."""
    if any(isinstance(peer, Peer) and found.is_in(peer, namespace_labels) for peer in peers):
        return [host(address) for address in found.clients]
    return []


def host(address: str) -> Block:
    return Block(str(ipaddress.ip_network(address)))
