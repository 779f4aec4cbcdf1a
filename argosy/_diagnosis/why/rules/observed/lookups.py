"""Explains a pod's failed DNS lookup by comparing the name with the Services, pods and policies of the cluster."""

import re
from typing import Final

from argosy._diagnosis.pod_facts import Lookups
from argosy._diagnosis.why.rules.networking import dns, names, policies
from argosy._diagnosis.why.rules.observed import peers
from argosy._diagnosis.why.rules.phrases import (
    Suspicion,
    closest_name,
    format_list,
    format_object_name,
    merge_patch_command,
    selects,
    suggest_spec_change,
)
from argosy._diagnosis.why.snapshot import Snapshot
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject

_SUFFIX: Final = re.compile(r"\.svc(\..*)?$|\.cluster\.local$")
"""What marks a name as one in the cluster."""
_OTHER_NAMES_OF_HOST: Final = ("host.k3d.internal", "host.minikube.internal", "host.docker.internal")


def explain_lookup(snapshot: Snapshot, pod: JsonObject, lookup: Lookups) -> Suspicion | None:
    """Return why a lookup fails, or None if it should succeed by now. Only a mistake in an object has advice."""
    if lookup.outcome == "no response":
        for problem in dns.find_dns_problems(snapshot):
            return Suspicion(problem.cause, problem.advice, problem.command)
        if blocked := policies.explain_blocked_dns(snapshot, pod):
            return blocked
    if lookup.name in _OTHER_NAMES_OF_HOST:
        advice = "have it connect to host.argosy.internal, which needs a cluster with outbound access"
        return Suspicion("that is another tool's name for the host", *suggest_spec_change(snapshot, pod, advice))
    if lookup.name == "host.argosy.internal" and lookup.outcome == "no such name":
        return Suspicion("this cluster's pods may not reach the host, as it has no uplink and shares no network")
    head, is_marked = _SUFFIX.subn("", re.sub(r"^(_[^.]*\.)+", "", lookup.name))  # SRV labels begin with `_`.
    parts, own = head.split("."), meta.namespace(pod)
    # Each reading is a pod's host name, a Service and a namespace.
    readings = {1: [["", head, own]], 2: [["", *parts], [*parts, own]], 3: [parts]}.get(len(parts), [])
    for host, name, namespace in readings:
        if service := snapshot.get("Service", namespace, name):
            return _explain_service_name(snapshot, pod, service, host, lookup)
    # api.example.com is no misspelling of the Service `api`, so a name must show that it is meant for the cluster.
    is_inside = is_marked or len(parts) == 1 or any(snapshot.get("Namespace", "", each) for each in parts[1:][-1:])
    of_pods = [each for each in readings if snapshot.get("Pod", each[2], each[0]) and each[0][-1].isdigit()]
    for _, name, namespace in (of_pods or (readings if is_inside else []))[:1]:
        if snapshot.is_known_missing("Service", namespace, name):
            return _explain_unknown_name(snapshot, pod, name, namespace)
        return None
    return Suspicion("that is no name of this cluster, and no outside DNS server has resolved it")


def _explain_service_name(
    snapshot: Snapshot, pod: JsonObject, service: JsonObject, host: str, lookup: Lookups
) -> Suspicion | None:
    """Explain why the name of an existing Service, or of the pod `host` behind it, does not resolve."""
    spec, name, namespace = meta.spec(service), meta.name(service), meta.namespace(service)
    diagnose = "diagnose that Service", snapshot.why_command(namespace, format_object_name(service))
    if wrong_policy := names.explain_dns_policy(snapshot, pod):
        return wrong_policy
    full = f"{host}.{name}.{namespace}.svc.cluster.local".lstrip(".")
    if not lookup.name.startswith("_") and not f"{full}.".startswith(f"{lookup.name}."):
        return Suspicion(f"the full name is {full}", *suggest_spec_change(snapshot, pod, "use that name"))
    if spec.get("type") == "ExternalName":
        return Suspicion(f"Service {name} is an alias for {spec.get('externalName')}", *diagnose)
    target = snapshot.get("Pod", namespace, host)
    if target and (subdomain := meta.spec(target).get("subdomain")) != name:
        advice = f"set the serviceName of its StatefulSet, or else its subdomain, to {name}"
        text = f"pod/{host} has no name under Service {name}, because its subdomain is {subdomain or 'empty'}"
        return Suspicion(text, *suggest_spec_change(snapshot, target, advice))
    if host and (absent := peers.explain_absent_peer(snapshot, pod, service, host)):
        return absent
    if not host and (spec.get("clusterIP") != "None" or snapshot.has_ready_endpoint(service) is not False):
        return None
    if selects(service, pod) and namespace == meta.namespace(pod) and not spec.get("publishNotReadyAddresses"):
        text = f"Service {name} publishes no DNS names for unready pods, such as this one and its peers"
        advice = "set publishNotReadyAddresses; if they must start together, also podManagementPolicy: Parallel"
        change = {"spec": {"publishNotReadyAddresses": True}}
        return Suspicion(text, advice, merge_patch_command(snapshot, service, change))
    return Suspicion(f"Service {name} has no ready pod {host}".strip(), *diagnose)


def _explain_unknown_name(snapshot: Snapshot, pod: JsonObject, name: str, namespace: str) -> Suspicion:
    """Explain a name that no Service in `namespace` has, with what may have been meant."""
    missing = f"there is no Service {name} in namespace {namespace}"
    services = [
        meta.name(each)
        for each in snapshot.list_objects("Service", namespace)
        if not selects(each, pod) or meta.spec(each).get("clusterIP") == "None"  # Peers use a headless one.
    ]
    words, containers = set(name.split("-")), [each["name"] for each in meta.spec(pod)["containers"]]
    # Helm puts the release's name before a Service's, and charts add words such as `master`.
    related = [each for each in services if words < set(each.split("-")) or name.endswith(f"-{each}")]
    if related:
        hint, meant = f"there is {format_list(related)}", "one of those" if related[1:] else related[0]
    elif elsewhere := snapshot.find_in_all_namespaces("Service", name):
        hint, meant = f"one is in namespace {meta.namespace(elsewhere[0])}", f"{name}.{meta.namespace(elsewhere[0])}"
    elif name in containers and containers[1:]:
        hint, meant = "a container in its own pod has that name", "localhost"
    elif subdomain := meta.spec(snapshot.get("Pod", namespace, name) or {}).get("subdomain"):
        hint, meant = "a pod has that name", f"{name}.{subdomain}"
    elif meant := closest_name(name, services):
        hint = f"there is {meant}"
    elif workload := snapshot.get("Deployment", namespace, name) or snapshot.get("Pod", namespace, name):
        command = snapshot.kubectl_command(namespace, "expose", format_object_name(workload), "--port=PORT")
        return Suspicion(f"{missing}, and {format_object_name(workload)} has no DNS name", "create one", command)
    else:
        return Suspicion(f"{missing}; its other Services: {format_list(services)}")
    meant += f".{namespace}" if namespace != meta.namespace(pod) and meant in services else ""
    return Suspicion(f"{missing}, but {hint}", *suggest_spec_change(snapshot, pod, f"have it connect to {meant}"))
