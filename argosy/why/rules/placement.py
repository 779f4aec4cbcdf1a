"""Explains why a pod is unscheduled: which scheduler filters rejected how many nodes, and what they compared."""

from __future__ import annotations

import re
from collections.abc import Hashable, Iterable
from typing import Final

from argosy.objects import conditions, meta, quantity
from argosy.objects.types import JsonObject
from argosy.scheduling import fit, node_affinity, ports, resources, taints, volume_binding
from argosy.why.explanation import Finding, Reason
from argosy.why.rules.phrases import about, change, count, listed, pairs, subject
from argosy.why.snapshot import Snapshot

_REFUSAL: Final = re.compile(
    r"0/(\d+) nodes are available: (.*?)\.?(?: no new claims.*| preemption: .*| \w+ of ResourceClaim completed)?",
    re.DOTALL,
)
_FILTER: Final = re.compile(r"(?:^|, )(\d+) (.*?)(?=, \d+ |$)")
_NODES: Final = re.compile(r"^node\(s\) (?:were |had )?")
_DEFAULT_SCHEDULER: Final = "default-scheduler"

Detail = tuple[str, tuple[str, str]]
"""The values that a scheduler filter compared, and the suggested next step as (advice, command)."""


def finding(snapshot: Snapshot, pod: JsonObject) -> Finding:
    if gates := meta.spec(pod).get("schedulingGates"):
        cause = f"it is blocked by scheduling gate {listed(gate.get('name') for gate in gates)}"
        command = about(snapshot, "patch", pod, "--type=merge", "-p", '{"spec":{"schedulingGates":null}}')
        return Finding(
            Reason.SUSPENDED,
            subject(pod),
            cause,
            (),
            "wait for the controller that set the gate, or remove the gate",
            command,
        )
    nodes = snapshot.all("Node")
    if not nodes and snapshot.knows("Node"):
        evidence = ("a cluster started with --api-only does not run pods",)
        next_step = "to run pods, start a cluster with nodes", "argosy up --name NAME"
        return Finding(Reason.UNSCHEDULABLE, subject(pod), "the cluster has no nodes", evidence, *next_step)
    said = str((conditions.get(pod, "PodScheduled") or {}).get("message") or "")
    if not said:
        return _unseen(snapshot, pod)
    refusal = _REFUSAL.fullmatch(said)
    lines, steps = [], []
    for number, text in _FILTER.findall(refusal[2]) if refusal else ():
        detail, step = _detail(snapshot, pod, nodes, text)
        compared = f" ({detail})" if detail else ""
        lines.append(f"{count(int(number), 'node')}: {_NODES.sub('', text)}{compared}")
        steps.append(step)
    cause = f"0 of {count(int(refusal[1]), 'node')} can run it" if refusal else "no node can run it"
    step = steps[0] if steps else ("check its scheduling requirements", about(snapshot, "describe", pod))
    return Finding(
        Reason.UNSCHEDULABLE, subject(pod), cause, tuple(lines or [refusal[2] if refusal else said]), *step
    )


def _unseen(snapshot: Snapshot, pod: JsonObject) -> Finding:
    scheduler = meta.spec(pod).get("schedulerName") or _DEFAULT_SCHEDULER
    evidence = (f"it was created {snapshot.age(meta.metadata(pod).get('creationTimestamp'))} ago",)
    if scheduler != _DEFAULT_SCHEDULER:
        cause = f"its scheduler {scheduler} has not tried to schedule it"
        next_step = change(snapshot, pod, "start that scheduler, or remove schedulerName")
        return Finding(Reason.NO_CONTROLLER, subject(pod), cause, evidence, *next_step)
    next_step = "if this persists, check that the scheduler is running", snapshot.argosy("status")
    return Finding(
        Reason.IN_PROGRESS, subject(pod), "the scheduler has not tried to schedule it yet", evidence, *next_step
    )


def _detail(snapshot: Snapshot, pod: JsonObject, nodes: list[JsonObject], text: str) -> Detail:
    if text.startswith(prefix := fit.insufficient("")):
        return _room(snapshot, pod, nodes, text.removeprefix(prefix))
    if text == fit.NODE_AFFINITY:
        return _labels(snapshot, pod, nodes)
    if text.startswith("node(s) had untolerated taint"):
        return _taints(snapshot, pod, nodes)
    if text == fit.UNSCHEDULABLE:
        cordoned = snapshot.cached(
            ("cordoned",), lambda: [meta.name(each) for each in nodes if meta.spec(each).get("unschedulable")]
        )
        command = snapshot.kubectl("", "uncordon", cordoned[0] if cordoned else "NODE")
        return f"cordoned: {listed(cordoned)}", ("uncordon a node", command)
    if text == fit.NODE_PORTS:
        asked = listed(each.port for each in ports.host_ports(pod))
        return f"hostPort {asked}", change(
            snapshot, pod, "only one pod per node can use a hostPort: use a Service instead"
        )
    if text == volume_binding.TOO_MANY_VOLUMES:
        return "", ("add a node, or use fewer volumes", snapshot.kubectl("", "describe", "csinodes"))
    if text == volume_binding.NO_ROOM:
        command = snapshot.kubectl("", "describe", "csistoragecapacities", "--all-namespaces")
        return "", ("request less storage in its PVCs, or give the driver more capacity", command)
    if text in ("cannot allocate all claims", "resourceclaim not available on the node"):
        command = snapshot.kubectl(meta.namespace(pod), "get", "resourceclaims")
        return "", (
            "a single node must have the devices for all its claims and room for the pod; check where the "
            "devices are",
            command,
        )
    if text == fit.TOO_MANY_PODS or "anti-affinity" in text:
        return "", ("add a node, or run fewer pods", snapshot.argosy("node", "add"))
    command = snapshot.kubectl("", "get", "nodes", "--show-labels")
    return "", ("compare the pod's scheduling constraints with the nodes", command)


def _room(snapshot: Snapshot, pod: JsonObject, nodes: list[JsonObject], resource: str) -> Detail:
    show = {resources.CPU: quantity.of_milli, resources.MEMORY: _bytes, "ephemeral-storage": _bytes}.get(
        resource, str
    )
    asked = resources.pod_requests(pod).get(resource, 0)
    largest = snapshot.most_allocatable.get(resource, 0)
    if nodes and asked > largest:
        detail = f"it requests {show(asked)}, " + (
            f"the largest node has {show(largest)}" if largest else "no node has any"
        )
        return detail, change(snapshot, pod, f"request less {resource}")
    detail = f"it requests {show(asked)}, more than is left after other pods' requests"
    return detail, ("request less, or add a node", snapshot.argosy("node", "add"))


def _bytes(number: int) -> str:
    return quantity.of_bytes(number - number % (1 << 20) or number)


def _label_keys(node: JsonObject) -> list[Hashable]:
    """Index a node by each label's key, and by its key and value."""
    return [*meta.labels(node), *meta.labels(node).items()]


def _nodes_with(snapshot: Snapshot, wanted: dict[str, str]) -> list[str]:
    by_label = snapshot.index("Node", "", _label_keys)
    fewest = min((by_label.get(label, []) for label in wanted.items()), key=len)
    return [meta.name(each) for each in fewest if wanted.items() <= meta.labels(each).items()]


def _labels_with_keys(snapshot: Snapshot, keys: Iterable[str]) -> list[str]:
    by_label = snapshot.index("Node", "", _label_keys)
    return sorted({f"{key}={meta.labels(each)[key]}" for key in keys for each in by_label.get(key, ())})


def _labels(snapshot: Snapshot, pod: JsonObject, nodes: list[JsonObject]) -> Detail:
    wanted = meta.spec(pod).get("nodeSelector") or {}
    if wanted and nodes and node_affinity.required_selector(pod) is None:
        fitting = snapshot.cached(("nodes with", pairs(wanted)), lambda: _nodes_with(snapshot, wanted))
        if fitting:
            return f"only {listed(fitting)} has {pairs(wanted)}", change(snapshot, pod, "relax its nodeSelector")
        there = snapshot.cached(("node labels", *wanted), lambda: _labels_with_keys(snapshot, wanted))
        detail = f"no node has {pairs(wanted)}" + (f"; nodes have {listed(there)}" if there else "")
        if there:
            return detail, change(snapshot, pod, "fix its nodeSelector")
        command = snapshot.kubectl("", "label", "node", meta.name(nodes[0]), *pairs(wanted).split(","))
        return detail, ("fix its nodeSelector, or label a node", command)
    terms = (node_affinity.required_selector(pod) or {}).get("nodeSelectorTerms") or ()
    rules = [
        rule for term in terms for field in ("matchExpressions", "matchFields") for rule in term.get(field) or ()
    ]
    asked = [
        f"{rule.get('key')} {rule.get('operator')} {'|'.join(rule.get('values') or ())}".strip() for rule in rules
    ]
    command = snapshot.kubectl("", "get", "nodes", "--show-labels")
    return f"it requires {listed(filter(None, [pairs(wanted), *asked]))}", (
        "compare that with the nodes' labels",
        command,
    )


def _untolerated(nodes: list[JsonObject], tolerations: list[JsonObject]) -> tuple[dict[str, list[str]], str]:
    """Return the nodes by the first taint that is not tolerated, and the same as text."""
    tainted: dict[str, list[str]] = {}
    for each in nodes:
        for taint in meta.spec(each).get("taints") or ():
            is_hard = taint.get("effect") in taints.HARD and taint.get("key") != taints.UNSCHEDULABLE
            if is_hard and not taints.tolerated(taint, tolerations):
                value = f"={taint['value']}" if taint.get("value") else ""
                tainted.setdefault(f"{taint.get('key')}{value}:{taint['effect']}", []).append(meta.name(each))
                break
    return tainted, "; ".join(f"{taint} on {listed(names)}" for taint, names in tainted.items())


def _taints(snapshot: Snapshot, pod: JsonObject, nodes: list[JsonObject]) -> Detail:
    tolerations = meta.spec(pod).get("tolerations") or []
    tainted, detail = snapshot.cached(("untolerated", repr(tolerations)), lambda: _untolerated(nodes, tolerations))
    for taint, names in tainted.items():
        if taint.startswith("node.kubernetes.io/"):
            return detail, (
                "that taint marks an unhealthy node; diagnose the node",
                snapshot.why("", f"node/{names[0]}"),
            )
        command = snapshot.kubectl("", "taint", "node", names[0], f"{taint}-")
        return detail, ("add a toleration to the pod, or remove the taint", command)
    return detail, change(snapshot, pod, "add a toleration to the pod")
