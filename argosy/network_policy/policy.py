"""Parses NetworkPolicies and Pods into immutable values: pods, peers, ports and rules.

`Enforcer` reads API objects with this module, and `PolicyCompiler` turns the values into a node's rules. Pods that
use the host network or have finished are neither selected by a policy nor matched as peers. The semantics are those
of types.go in `k8s.io/api/networking/v1`.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Final

from argosy.objects import meta, names, selectors
from argosy.objects.selectors import Selector
from argosy.objects.types import JsonObject

OVER: Final = ("Succeeded", "Failed")
PROTOCOLS: Final = ("TCP", "UDP", "SCTP")
LAST_PORT: Final = 65535


@dataclass(frozen=True)
class NamedPort:
    """A named container port, or a policy's reference to one, in which case `number` is 0."""

    protocol: str
    name: str
    number: int = 0


@dataclass(frozen=True)
class Pod:
    key: str
    namespace: str
    labels: Mapping[str, str]
    node: str
    addresses: tuple[str, ...]
    ports: tuple[NamedPort, ...]


@dataclass(frozen=True)
class Peer:
    """Pods selected by label, either in `namespace` or, if set, in the namespaces that `namespaces` selects."""

    namespace: str
    pods: Selector
    namespaces: Selector | None = None


@dataclass(frozen=True)
class Block:
    cidr: str
    excepted: tuple[str, ...] = ()

    @property
    def family(self) -> int:
        return ipaddress.ip_network(self.cidr).version


@dataclass(frozen=True)
class Ports:
    """One entry of a rule's ports: a range of port numbers, or a port name."""

    protocol: str
    first: int = 0
    last: int = LAST_PORT
    name: str = ""


@dataclass(frozen=True)
class Rule:
    """A rule, which allows traffic that matches one of its peers and one of its ports. None matches everything."""

    peers: tuple[Peer | Block, ...] | None
    ports: tuple[Ports, ...] | None


@dataclass(frozen=True)
class Policy:
    """A parsed NetworkPolicy. `ingress` or `egress` is None if the policy does not apply to that direction."""

    key: str
    namespace: str
    selector: Selector
    ingress: tuple[Rule, ...] | None
    egress: tuple[Rule, ...] | None


def slim(pod: JsonObject) -> JsonObject:
    """Return only the pod fields that policies need, to save memory on nodes that cache thousands of pods."""
    found = meta.metadata(pod)
    kept = ("name", "namespace", "uid", "resourceVersion", "labels")
    spec, status = meta.spec(pod), meta.status(pod)
    sidecars = [item for item in spec.get("initContainers") or () if item.get("restartPolicy") == "Always"]
    containers = [
        {"ports": item["ports"]} for item in (*(spec.get("containers") or ()), *sidecars) if item.get("ports")
    ]
    return {
        "metadata": {name: found[name] for name in kept if name in found},
        "spec": {
            "nodeName": spec.get("nodeName", ""),
            "hostNetwork": bool(spec.get("hostNetwork")),
            "containers": [{"ports": item["ports"]} for item in containers if item.get("ports")],
        },
        "status": {name: status[name] for name in ("phase", "podIP", "podIPs") if name in status},
    }


def pod_of(obj: JsonObject) -> Pod | None:
    """Parse a Pod, or return None if policies ignore it: it uses hostNetwork, has finished or is unscheduled."""
    spec, status = meta.spec(obj), meta.status(obj)
    if spec.get("hostNetwork") or status.get("phase") in OVER or not spec.get("nodeName"):
        return None
    addresses = [str(item.get("ip") or "") for item in status.get("podIPs") or ()] or [str(status.get("podIP") or "")]
    ports = [
        NamedPort(str(port.get("protocol") or "TCP"), str(port["name"]), int(port.get("containerPort") or 0))
        for container in spec.get("containers") or ()
        for port in container.get("ports") or ()
        if port.get("name")
    ]
    return Pod(
        meta.key(obj),
        meta.namespace(obj),
        dict(meta.labels(obj)),
        str(spec["nodeName"]),
        tuple(text for text in addresses if not names.check_ip(text)),
        tuple(ports),
    )


def policy_of(obj: JsonObject) -> Policy:
    """Parse a NetworkPolicy. Raises SelectorError or ValueError for one that the API server would have rejected."""
    spec, space = meta.spec(obj), meta.namespace(obj)
    types = spec.get("policyTypes") or ["Ingress"]
    return Policy(
        meta.key(obj),
        space,
        selectors.from_object(spec.get("podSelector") or {}),
        _rules(spec.get("ingress"), "from", space) if "Ingress" in types else None,
        _rules(spec.get("egress"), "to", space) if "Egress" in types else None,
    )


def _rules(rules: list[JsonObject] | None, peers: str, space: str) -> tuple[Rule, ...]:
    return tuple(
        Rule(
            tuple(_peer(peer, space) for peer in rule[peers]) if rule.get(peers) else None,
            tuple(_ports(port) for port in rule["ports"]) if rule.get("ports") else None,
        )
        for rule in rules or ()
    )


def _peer(peer: JsonObject, space: str) -> Peer | Block:
    block = peer.get("ipBlock")
    if block is not None:
        whole = ipaddress.ip_network(block["cidr"], strict=False)
        return Block(str(whole), _collapse(block.get("except") or (), whole.version))
    pods = selectors.from_object(peer.get("podSelector") or {})
    if peer.get("namespaceSelector") is None:
        return Peer(space, pods)
    return Peer("", pods, selectors.from_object(peer["namespaceSelector"]))


def _ports(port: JsonObject) -> Ports:
    protocol, number = str(port.get("protocol") or "TCP"), port.get("port")
    if protocol not in PROTOCOLS:
        raise ValueError(f"unsupported protocol {protocol}")
    if number is None:
        return Ports(protocol)
    if isinstance(number, int):
        return Ports(protocol, number, int(port.get("endPort") or number))
    return Ports(protocol, name=str(number))


def _collapse(texts: Iterable[str], version: int) -> tuple[str, ...]:
    """Merge overlapping CIDRs of one IP version, because nftables rejects sets with overlaps."""
    networks = [ipaddress.ip_network(text, strict=False) for text in texts]
    if version == 4:
        found = ipaddress.collapse_addresses(item for item in networks if isinstance(item, ipaddress.IPv4Network))
        return tuple(str(item) for item in found)
    others = ipaddress.collapse_addresses(item for item in networks if isinstance(item, ipaddress.IPv6Network))
    return tuple(str(item) for item in others)
