"""Explains names that do not resolve although cluster DNS works, because of a pod's or a Service's own spec."""

from __future__ import annotations

import ipaddress
import json
import re
from collections.abc import Sequence
from typing import Final

from argosy._diagnosis.why.explanation import Finding, FindingReason
from argosy._diagnosis.why.rules.phrases import (
    format_object_name,
    kubectl_command,
    merge_patch_command,
    suggest_names,
    suggest_recreate,
    suggest_spec_change,
)
from argosy._diagnosis.why.snapshot import Snapshot
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject

DNS_ERROR: Final = re.compile(
    r"no such host|bad address|name or service not known|name resolution|resolve host|getaddrinfo|UnknownHost"
    r"|NXDOMAIN|SERVFAIL|no servers could be reached|can't resolve|server can't find"
    r"|lookup \S+.*(?:timeout|refused|misbehaving)",
    re.IGNORECASE,
)
_HOST: Final = re.compile(r"[a-z0-9][a-z0-9.-]*")
_SERVICE_HOST: Final = re.compile(r"(?P<name>[a-z0-9-]+)\.(?P<namespace>[a-z0-9-]+)\.svc(?P<domain>\.[a-z0-9.-]+)?")
_USE_OF_HOSTS: Final = ("command", "args", "env", "readinessProbe", "startupProbe", "livenessProbe")


def _spec_text(pod: JsonObject) -> str:
    """Return the parts of a pod's spec that may name hosts. They may hold passwords too, so never show them."""
    containers = (*(meta.spec(pod).get("initContainers") or ()), *(meta.spec(pod).get("containers") or ()))
    return json.dumps([each.get(field) for each in containers for field in _USE_OF_HOSTS])


def uses_node_dns(pod: JsonObject) -> bool:
    """Return whether a pod has the node's resolver although its dnsPolicy reads as if it had the cluster's."""
    spec = meta.spec(pod)
    # A static control plane pod has Service names in its flags, but never resolves them.
    if meta.is_mirror(pod) or spec.get("hostAliases") or (spec.get("dnsConfig") or {}).get("nameservers"):
        return False
    return bool(spec.get("hostNetwork")) and spec.get("dnsPolicy", "ClusterFirst") == "ClusterFirst"


def _list_failed_hosts(pod: JsonObject, lines: Sequence[str]) -> list[str]:
    """Return the words that may be the host of a DNS error in `lines`. Without a domain there, add the spec's."""
    words = _HOST.findall(" ".join(filter(DNS_ERROR.search, lines)))
    if words and not any(re.search(r"\.[a-z]", each) for each in words):
        words += _HOST.findall(_spec_text(pod))
    return words


def _find_service_host(snapshot: Snapshot, pod: JsonObject, lines: Sequence[str]) -> str:
    """Return a Service's name that the pod's spec uses or that its log `lines` fail to resolve, or else ""."""
    failed = " ".join(filter(DNS_ERROR.search, lines))
    if found := _SERVICE_HOST.search(f"{failed} {_spec_text(pod)}"):
        return found[0]
    hosts = [*_list_failed_hosts(pod, lines), *re.findall(r"://([a-z0-9.-]+)", _spec_text(pod))]
    for host in dict.fromkeys(hosts):
        name, _, namespace = host.partition(".")
        if namespace in ("", meta.namespace(pod)) and name in snapshot.list_names("Service", meta.namespace(pod)):
            return str(host)
    return "kubernetes.default" if "kubernetes.default" in hosts else ""


def find_wrong_dns_policy(snapshot: Snapshot, pod: JsonObject, lines: Sequence[str] = ()) -> list[Finding]:
    """Return a finding if a hostNetwork pod needs a Service's name, which the node's resolver does not know."""
    if not uses_node_dns(pod) or not (host := _find_service_host(snapshot, pod, lines)):
        return []
    cause = f"it cannot resolve {host}, because with hostNetwork its dnsPolicy ClusterFirst means the node's DNS"
    next_step = suggest_spec_change(snapshot, pod, "set dnsPolicy: ClusterFirstWithHostNet")
    return [Finding(FindingReason.DNS, format_object_name(pod), cause, (), *next_step)]


def _find_peer_service(snapshot: Snapshot, pod: JsonObject, lines: Sequence[str]) -> JsonObject | None:
    """Return the Service through which a pod looks up its peers, as far as its spec or its log `lines` show."""
    namespace, subdomain = meta.namespace(pod), meta.spec(pod).get("subdomain", "")
    text = " ".join([*filter(DNS_ERROR.search, lines), _spec_text(pod)])
    if subdomain and re.search(rf"[\w)}}]\.{re.escape(subdomain)}(?![\w-])", text):
        return snapshot.get("Service", namespace, subdomain)
    failed = {host.partition(".")[0] for host in _list_failed_hosts(pod, lines)}
    for service in snapshot.list_objects("Service", namespace) if failed else ():
        selector = meta.spec(service).get("selector")
        is_own = selector and selector.items() <= meta.labels(pod).items()
        if is_own and meta.name(service) in failed and meta.spec(service).get("clusterIP") == "None":
            return service
    return None


def find_unpublished_peers(snapshot: Snapshot, pod: JsonObject, lines: Sequence[str]) -> list[Finding]:
    """Return a finding if a failing pod needs the names of its peers, which exist only once those are ready."""
    service = _find_peer_service(snapshot, pod, lines)
    if service is None or meta.spec(service).get("publishNotReadyAddresses"):
        return []
    return [
        Finding(
            # The log proves it. The spec alone only suggests it, so then the pod's own failure is listed first.
            FindingReason.DNS if any(map(DNS_ERROR.search, lines)) else FindingReason.NO_ENDPOINTS,
            format_object_name(service),
            "it publishes no DNS names for unready pods, but its pods look each other up before they are ready",
            (),
            "set publishNotReadyAddresses; if they must start together, also podManagementPolicy: Parallel",
            merge_patch_command(snapshot, service, {"spec": {"publishNotReadyAddresses": True}}),
        )
    ]


def find_wrong_service_name(snapshot: Snapshot, stateful_set: JsonObject) -> list[Finding]:
    """Return a finding if a StatefulSet's `serviceName` gives its pods no DNS names."""
    spec, namespace = meta.spec(stateful_set), meta.namespace(stateful_set)
    name, subject = spec.get("serviceName", ""), format_object_name(stateful_set)
    if snapshot.is_known_missing("Service", namespace, name):
        cause = f"its serviceName {name} names no Service, so its pods have no DNS names"
        evidence = (suggest_names(name, snapshot.list_names("Service", namespace)),)
        next_step = suggest_recreate(snapshot, stateful_set, "create that headless Service, or fix the serviceName")
        return [Finding(FindingReason.MISSING, subject, cause, evidence, *next_step)]
    service = snapshot.get("Service", namespace, name) or {}
    if (meta.spec(service).get("selector") or {}).items() <= meta.labels(spec.get("template") or {}).items():
        return []
    cause = f"its serviceName {name} names a Service that does not select its pods, so they have no DNS names"
    next_step = "fix the Service's selector, or the serviceName", kubectl_command(snapshot, "edit", service)
    return [Finding(FindingReason.SELECTOR, subject, cause, (), *next_step)]


def _is_ip(text: str) -> bool:
    try:
        ipaddress.ip_address(text)
    except ValueError:
        return False
    return True


def find_wrong_external_name(snapshot: Snapshot, service: JsonObject) -> list[Finding]:
    """Return a finding if an ExternalName Service is an alias for something that DNS cannot resolve."""
    target = str(meta.spec(service).get("externalName", "")).removesuffix(".")
    inside, reason = _SERVICE_HOST.fullmatch(target), FindingReason.DNS
    if _is_ip(target):
        cause = f"its externalName {target} is an IP address, but DNS returns it as a host name"
        advice = "use a host name, or a Service without a selector and an EndpointSlice with this address"
    elif inside and not inside["domain"]:
        cause = f"its externalName {target} lacks the cluster domain, and no search path applies to an alias"
        advice = f"use the full name, such as {target}.cluster.local"
    elif inside and inside["domain"] == ".cluster.local":
        if not snapshot.is_known_missing("Service", inside["namespace"], inside["name"]):
            return []
        cause = f"it is an alias for Service {inside['namespace']}/{inside['name']}, which does not exist"
        reason, advice = FindingReason.MISSING, "create that Service, or correct the externalName"
    else:
        return []
    return [
        Finding(reason, format_object_name(service), cause, (), advice, kubectl_command(snapshot, "edit", service))
    ]
