"""What NetworkPolicies let into a pod and out of it. They add up: one that allows something is enough."""

from __future__ import annotations

from collections.abc import Sequence

from argosy.network_policy.built_in_peers import IDENTITIES, BuiltIn
from argosy.network_policy.policy import Block, Peer, Policy, Ports, Rule, policy_of
from argosy.objects import meta
from argosy.objects.endpoint_slice import DNS_SLICE, INGRESS_SLICE
from argosy.objects.types import JsonObject
from argosy.why.explanation import Finding, Reason
from argosy.why.rules.phrases import listed, subject
from argosy.why.snapshot import Snapshot

KIND = "NetworkPolicy"


def _selecting(snapshot: Snapshot, pod: JsonObject) -> list[Policy]:
    if meta.spec(pod).get("hostNetwork"):
        return []
    policies = map(policy_of, snapshot.all(KIND, meta.namespace(pod)))
    return [each for each in policies if each.selector.matches(meta.labels(pod))]


def _names(policies: Sequence[Policy]) -> list[str]:
    return sorted(meta.split_key(each.key)[1] for each in policies)


def _opens(rule: Rule, port: Ports) -> bool:
    """`port` is one port, with its name if it has one."""
    return rule.ports is None or any(
        each.protocol == port.protocol
        and (each.name == port.name if each.name else each.first <= port.first <= each.last)
        for each in rule.ports
    )


def _peer_text(peer: Peer | Block) -> str:
    if isinstance(peer, Block):
        return peer.cidr
    pods = f"pods with {peer.pods}" if str(peer.pods) else "all pods"
    if peer.namespaces is None:
        return f"{pods} in {peer.namespace}"
    return f"{pods} in namespaces with {peer.namespaces}" if str(peer.namespaces) else f"{pods} in any namespace"


def _port_text(port: Ports) -> str:
    numbers = str(port.first) if port.first == port.last else f"{port.first}-{port.last}"
    return f"{port.name or numbers}/{port.protocol}"


def _is(snapshot: Snapshot, peer: Peer | Block, built_in: str) -> bool:
    """Whether a peer may mean DNS or the ingress, which are no pods. A range of addresses may mean anybody."""
    identity = IDENTITIES[built_in]
    if isinstance(peer, Block):
        return True
    namespace = snapshot.get("Namespace", "", identity.namespace)
    own = {"kubernetes.io/metadata.name": identity.namespace, **identity.namespace_labels}
    return BuiltIn(identity).is_in(peer, meta.labels(namespace) if namespace else own)


class Entrance:
    """Who may connect to one port of a pod."""

    def __init__(self, snapshot: Snapshot, pod: JsonObject, port: Ports) -> None:
        self._snapshot, self._pod, self._port = snapshot, pod, port
        self._policies = [each for each in _selecting(snapshot, pod) if each.ingress is not None]
        self._rules = [rule for each in self._policies for rule in each.ingress or ()]
        opening = [rule for rule in self._rules if _opens(rule, port)]
        self._is_open = not self._policies or any(rule.peers is None for rule in opening)
        self._peers = [peer for rule in opening for peer in rule.peers or ()]
        self._title = f"NetworkPolicy {listed(_names(self._policies))}"

    def limit(self) -> str:
        """Who alone is let in; empty if everybody is."""
        if self._is_open:
            return ""
        local = [each for each in self._peers if isinstance(each, Peer) and each.namespaces is None]
        is_nobody = local == self._peers and not any(self._snapshot.pods(each.namespace, each.pods) for each in local)
        none = ", and there are none" if is_nobody else ""
        return f"{self._title} lets in only {listed(map(_peer_text, self._peers))}{none}"

    def closed(self, service: JsonObject) -> Finding | None:
        """If nobody is let in. A name that no port has is another rule's matter."""
        if self._is_open or self._peers or not self._port.first:
            return None
        others = [_port_text(port) for rule in self._rules for port in rule.ports or ()]
        evidence = f"it opens only {listed(others)}; policies mean the pod's port, not the Service's"
        cause = f"{self._title} blocks all traffic to port {self._port.first} of its pods"
        advice = f"add an ingress rule for port {self._port.first}"
        return self._finding(
            service, cause, evidence if others else "it selects them, and has no ingress rule", advice
        )

    def closed_to_ingress(self, ingress: JsonObject) -> Finding | None:
        """If others are let in, but Argosy's ingress is not."""
        if self._is_open or not self._peers or any(_is(self._snapshot, each, INGRESS_SLICE) for each in self._peers):
            return None
        cause = f"{self._title} keeps the ingress controller from its pods"
        advice = "let in a namespaceSelector with kubernetes.io/metadata.name: ingress-nginx"
        return self._finding(ingress, cause, f"it lets in only {listed(map(_peer_text, self._peers))}", advice)

    def _finding(self, obj: JsonObject, cause: str, evidence: str, advice: str) -> Finding:
        command = self._snapshot.kubectl(
            meta.namespace(self._pod), "edit", f"networkpolicy/{_names(self._policies)[0]}"
        )
        return Finding(Reason.NETWORK_POLICY, subject(obj), cause, (evidence,), advice, command)


def outward_limit(snapshot: Snapshot, pod: JsonObject) -> str:
    """What keeps a pod from connecting to others; empty if nothing does."""
    policies = [each for each in _selecting(snapshot, pod) if each.egress is not None]
    rules = [rule for each in policies for rule in each.egress or ()]
    if not policies or Rule(None, None) in rules:
        return ""
    title = f"NetworkPolicy {listed(_names(policies))}"
    if not rules:
        return f"{title} blocks all its outgoing traffic, DNS too"
    to_dns = [rule for rule in rules if _opens(rule, Ports("UDP", 53, 53, "dns"))]
    if not any(rule.peers is None or any(_is(snapshot, each, DNS_SLICE) for each in rule.peers) for rule in to_dns):
        return f"{title} blocks its DNS lookups (port 53/UDP)"
    return f"{title} limits its outgoing traffic"
