"""Explains why a Service is unreachable: its selector, its pods, its ports or NetworkPolicies."""

from __future__ import annotations

from collections.abc import Callable, Hashable, ItemsView, Iterator, Mapping
from functools import partial
from typing import Final, TypeVar

from argosy.network_policy.policy import Ports
from argosy.objects import endpoint_slice, meta, selectors
from argosy.objects.types import JsonObject
from argosy.why.explanation import Finding, Reason
from argosy.why.names import Names
from argosy.why.rules import pod as pod_rules
from argosy.why.rules import pod_network, workload
from argosy.why.rules.phrases import Verdict, about, count, last_message, listed, nearest, pairs, replacement, subject
from argosy.why.rules.policies import Entrance
from argosy.why.snapshot import Snapshot

_CONTROLLER: Final = "endpointslice-controller.k8s.io"
_WORKLOADS: Final = ("Deployment", "StatefulSet", "DaemonSet")
T = TypeVar("T")


def pods_of(snapshot: Snapshot, service: JsonObject) -> list[JsonObject]:
    selector = meta.spec(service).get("selector")
    pods = snapshot.pods(meta.namespace(service), selectors.from_labels(selector)) if selector else []
    return _shared(snapshot, service, "pods", lambda: [pod for pod in pods if not pod_rules.is_over(pod)])


def _shared(snapshot: Snapshot, service: JsonObject, what: Hashable, compute: Callable[[], T]) -> T:
    """Compute something about a Service's pods once for all Services that have the same pods."""
    spec = meta.spec(service)
    same = meta.namespace(service), pairs(spec.get("selector") or {}), spec.get("publishNotReadyAddresses")
    return snapshot.cached(("pods of a Service", *same, what), compute)


def _declared(pod: JsonObject) -> list[JsonObject]:
    spec = meta.spec(pod)
    containers = (*(spec.get("containers") or ()), *(spec.get("initContainers") or ()))
    return [port for container in containers for port in container.get("ports") or ()]


def _target(port: JsonObject) -> int | str:
    target: int | str = port.get("targetPort") or port.get("port", 0)
    return target


def _is_target(declared: JsonObject, port: JsonObject) -> bool:
    is_named = _target(port) in (declared.get("name"), declared.get("containerPort"))
    return is_named and declared.get("protocol", "TCP") == port.get("protocol", "TCP")


def entrance(snapshot: Snapshot, pod: JsonObject, port: JsonObject) -> Entrance:
    """Return the NetworkPolicy ingress rules for the pod port that this Service port targets."""
    declared = next((each for each in _declared(pod) if _is_target(each, port)), {})
    number = declared.get("containerPort") or (target if isinstance(target := _target(port), int) else 0)
    return Entrance(snapshot, pod, Ports(port.get("protocol", "TCP"), number, number, declared.get("name", "")))


def _has_endpoints(snapshot: Snapshot, service: JsonObject, *, by_hand: bool) -> bool | None:
    """Return whether any endpoint is ready, or None if unknown. `by_hand` ignores the controller's stale slices."""
    slices = snapshot.slices(service)
    if slices is None:
        return None
    kept = [
        each
        for each in slices
        if not by_hand or meta.labels(each).get(endpoint_slice.MANAGED_BY_LABEL) != _CONTROLLER
    ]
    return any(endpoint_slice.is_ready(each) for piece in kept for each in piece.get("endpoints") or ())


def judge(snapshot: Snapshot, service: JsonObject) -> Verdict:
    spec = meta.spec(service)
    if spec.get("type") == "ExternalName":
        return Verdict(f"it is an alias for {spec.get('externalName')}")
    if meta.key(service) == "default/kubernetes":
        return Verdict("it is the API server's own Service")
    pods = pods_of(snapshot, service)
    has_endpoints = _has_endpoints(snapshot, service, by_hand=not pods)
    if not pods:
        if has_endpoints or (has_endpoints is None and not spec.get("selector")):
            return Verdict("its endpoints are not managed by a selector", _no_address(snapshot, service))
        labels = pairs(spec.get("selector") or {})
        if labels and not snapshot.knows("Pod", meta.namespace(service), labels=labels):
            return Verdict("its pods could not be looked up")
        return Verdict("it has no endpoints", _no_pods(snapshot, service))
    takes_all = spec.get("publishNotReadyAddresses")
    ready = _shared(snapshot, service, "ready", lambda: [pod for pod in pods if takes_all or pod_rules.is_ready(pod)])
    summary = f"{len(ready)} of {count(len(pods), 'backend pod')} ready"
    found = [*_wrong_ports(snapshot, service, ready or pods), *_no_address(snapshot, service)]
    entrances = [entrance(snapshot, (ready or pods)[0], port) for port in spec.get("ports") or ()]
    found += [closed for each in entrances if (closed := each.closed(service))]
    found += _shared(snapshot, service, "cut off", lambda: pod_network.cut_off(snapshot, ready))
    if not ready:
        of_pods = _shared(snapshot, service, "findings", lambda: pod_rules.of_many(snapshot, pods))
        found += of_pods or [_not_yet(snapshot, service, "all its pods are terminating")]
    elif has_endpoints is False and not found:
        found.append(_not_yet(snapshot, service, "its endpoints have not been written yet"))
    if found:
        return Verdict(summary, found)
    notes = list(dict.fromkeys(each.limit() for each in entrances))
    if unsure := [_target(each) for each in spec.get("ports") or () if not _is_served(ready[0], each)]:
        notes.append(f"they do not declare port {listed(unsure)}, so check that they listen there")
    return Verdict("; ".join(filter(None, [summary, *notes])))


def _not_yet(snapshot: Snapshot, service: JsonObject, cause: str) -> Finding:
    label = f"{endpoint_slice.SERVICE_LABEL}={meta.name(service)}"
    command = snapshot.kubectl(meta.namespace(service), "get", "endpointslices", "-l", label, "--watch")
    return Finding(Reason.IN_PROGRESS, subject(service), cause, (), "watch its endpoints", command)


def _no_address(snapshot: Snapshot, service: JsonObject) -> list[Finding]:
    spec = meta.spec(service)
    if spec.get("type") != "LoadBalancer" or (meta.status(service).get("loadBalancer") or {}).get("ingress"):
        return []
    class_ = spec.get("loadBalancerClass")
    said = f"it is handled by load balancer class {class_}" if class_ else ""
    evidence = (said or last_message(snapshot, service, "SyncLoadBalancerFailed"),)
    command = snapshot.kubectl(
        meta.namespace(service), "port-forward", subject(service), f":{spec['ports'][0]['port']}"
    )
    cause = "no load balancer has assigned it an address"
    return [
        Finding(
            Reason.NO_CONTROLLER,
            subject(service),
            cause,
            evidence,
            "in the meantime, reach it with port forwarding",
            command,
        )
    ]


def _probed(pod: JsonObject) -> list[int | str | None]:
    probes = [
        each.get(f"{kind}Probe") or {}
        for each in meta.spec(pod).get("containers") or ()
        for kind in ("readiness", "liveness")
    ]
    return [(probe.get(how) or {}).get("port") for probe in probes for how in ("httpGet", "tcpSocket", "grpc")]


def _with_distinct_ports(pods: list[JsonObject]) -> list[JsonObject]:
    """Return one pod for each combination of declared and probed ports."""
    return list({repr((_declared(pod), _probed(pod))): pod for pod in pods}.values())


def _is_served(pod: JsonObject, port: JsonObject) -> bool:
    """Return whether the pod declares or probes the Service port's target."""
    is_probed = isinstance(_target(port), int) and _target(port) in _probed(pod)
    return is_probed or any(_is_target(each, port) for each in _declared(pod))


def _port_text(declared: JsonObject) -> str:
    name = f" ({declared['name']})" if declared.get("name") else ""
    return f"{declared.get('containerPort')}/{declared.get('protocol', 'TCP')}{name}"


def _wrong_ports(snapshot: Snapshot, service: JsonObject, pods: list[JsonObject]) -> list[Finding]:
    """Return findings for targetPorts that match no port of the pods.

    A pod need not declare its ports, so a number counts as wrong only if some declared port is not targeted.
    """
    ports, found = meta.spec(service).get("ports") or (), []
    spare = [each for each in _declared(pods[0]) if not any(_is_target(each, port) for port in ports)]
    distinct = _shared(snapshot, service, "distinct", lambda: _with_distinct_ports(pods))
    for at, port in enumerate(ports):
        target = _target(port)
        if any(_is_served(pod, port) for pod in distinct) or (isinstance(target, int) and not spare):
            continue
        what = (
            "is not a port that its pods declare"
            if isinstance(target, int)
            else ("does not match any named port of its pods")
        )
        cause = f"its targetPort {target} {what}"
        protocol = port.get("protocol", "TCP")
        meant = [each["containerPort"] for each in spare if each.get("protocol", "TCP") == protocol]
        next_step = "fix its targetPort or its protocol", about(snapshot, "edit", service)
        if meant:
            next_step = (
                f"if the pods listen on {meant[0]}, use that as the targetPort",
                replacement(snapshot, service, f"/spec/ports/{at}/targetPort", meant[0]),
            )
        evidence = (f"{subject(pods[0])} declares {listed(map(_port_text, _declared(pods[0])))}",)
        found.append(Finding(Reason.PORT, subject(service), cause, evidence, *next_step))
    return found


def _template_labels(obj: JsonObject) -> ItemsView[str, str]:
    return meta.labels(meta.spec(obj).get("template") or {}).items()


def _workloads_with(snapshot: Snapshot, namespace: str, selector: Mapping[str, str]) -> Iterator[JsonObject]:
    """Yield the workloads whose pod template has the selector's rarest label."""
    for kind in _WORKLOADS:
        by_label = snapshot.index(kind, namespace, _template_labels)
        yield from min((by_label.get(label, []) for label in selector.items()), key=len)


def _no_pods(snapshot: Snapshot, service: JsonObject) -> list[Finding]:
    namespace, selector = meta.namespace(service), meta.spec(service).get("selector") or {}
    if not selector:
        cause = "it has no selector and no manually created EndpointSlice"
        next_step = (
            "set a selector that matches its pods",
            snapshot.kubectl(namespace, "set", "selector", subject(service), "KEY=VALUE"),
        )
        return [Finding(Reason.NO_ENDPOINTS, subject(service), cause, (), *next_step)]
    for each in _workloads_with(snapshot, namespace, selector):
        if selector.items() <= _template_labels(each):
            if meta.spec(each).get("replicas") != 0:
                verdict = snapshot.cached(
                    ("workload", subject(each), namespace), partial(workload.judge, snapshot, each)
                )
                found = list(verdict.findings)
                return found or [_not_yet(snapshot, service, "it has no pods yet")]
            next_step = "scale it up", about(snapshot, "scale", each, "--replicas=1")
            return [Finding(Reason.NO_ENDPOINTS, subject(service), f"{subject(each)} is scaled to 0", (), *next_step)]
    cause = f"its selector {pairs(selector)} matches no pod"
    next_step = "compare it with the pods' labels", snapshot.kubectl(namespace, "get", "pods", "--show-labels")
    evidence = ""
    if miss := _near_miss(snapshot, namespace, selector):
        evidence = f"the closest match is {subject(miss[0])}, with {pairs(miss[1])}"
        next_step = "if you meant that pod, select it", about(snapshot, "set selector", service, pairs(miss[1]))
    elif snapshot.knows("Pod", namespace):  # Until then, a near miss may still avoid listing every namespace.
        matching = snapshot.pods("", selectors.from_labels(selector))
        if others := sorted({meta.namespace(pod) for pod in matching} - {namespace}):
            evidence = f"pods in {listed(others)} match it, but a Service selects only in its own namespace"
    return [Finding(Reason.SELECTOR, subject(service), cause, (evidence,), *next_step)]


def _near_miss(
    snapshot: Snapshot, namespace: str, selector: Mapping[str, str]
) -> tuple[JsonObject, dict[str, str]] | None:
    """Return a pod and a selector that matches it, found by fixing a misspelled key or value or dropping a label."""
    values = snapshot.pod_labels(namespace)
    corrected = []
    for key, value in selector.items():
        rest = {each: selector[each] for each in selector if each != key}
        known = snapshot.cached(("label values", namespace, key), partial(Names, values.get(key, ())))
        if near := nearest(value, [each for each in known.around(value.lower()).values() if each != value]):
            corrected.append(rest | {key: near})
        corrected += [rest | {other: value} for other in values if other != key and value in values[other]]
    corrected += [{each: selector[each] for each in selector if each != key} for key in selector]
    for labels in filter(None, corrected):
        for pod in snapshot.pods(namespace, selectors.from_labels(labels)):
            if not pod_rules.is_over(pod):
                return pod, {key: meta.labels(pod)[key] for key in (*selector, *labels) if key in meta.labels(pod)}
    return None
