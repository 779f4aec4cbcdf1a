"""Explains why a node accepts no new pods, or does not run the pods that it has."""

from __future__ import annotations

from typing import Final

from argosy.objects import conditions, meta
from argosy.objects.types import JsonObject
from argosy.pod_network import other_cni
from argosy.pod_network.condition import NETWORK_UNAVAILABLE
from argosy.why.explanation import Finding, Reason
from argosy.why.rules import pod_network
from argosy.why.rules.phrases import Verdict, count, last_message, named, subject
from argosy.why.snapshot import Snapshot, event_time

_PRESSURES: Final = {
    "MemoryPressure": "it is low on memory",
    "DiskPressure": "it is low on disk space",
    "PIDPressure": "it is low on process IDs",
    "NetworkUnavailable": "its network is not set up",
}


def is_lost(snapshot: Snapshot, name: str) -> bool:
    node = snapshot.get("Node", "", name)
    return snapshot.lacks("Node", "", name) if node is None else not conditions.is_true(node, "Ready")


def can_run(snapshot: Snapshot, pod: JsonObject) -> bool:
    """Return whether the pod's node, if it has one, can run it. A hostNetwork pod needs no CNI plugin."""
    name = meta.spec(pod).get("nodeName", "")
    if not name or not is_lost(snapshot, name):
        return True
    return bool(meta.spec(pod).get("hostNetwork")) and other_cni.is_awaited(snapshot.get("Node", "", name) or {})


def lost(snapshot: Snapshot, name: str) -> Finding | None:
    """Return why the named node is missing or not Ready, or None if it is not known to be either."""
    if not is_lost(snapshot, name):
        return None
    node = snapshot.get("Node", "", name)
    if node is None:
        next_step = "list the nodes", snapshot.kubectl("", "get", "nodes")
        return Finding(Reason.NODE, named("Node", name), "it does not exist", (), *next_step)
    ready = conditions.get(node, "Ready") or {}
    since = snapshot.age(ready.get("lastTransitionTime"))
    evidence = (f"Ready has been {ready.get('status')} for {since}: {ready.get('message', '')}" if ready else "",)
    if other_cni.is_awaited(node):
        return pod_network.awaited(snapshot, node, evidence)
    if ready.get("status") == "False":
        next_step = "read the kubelet's log", snapshot.argosy("logs", f"{name}/agent", "--tail", "20")
        return Finding(Reason.NODE, subject(node), "its kubelet reports that it is not ready", evidence, *next_step)
    advice = f"check whether it crashed or is unreachable; `{snapshot.argosy('node', 'start', name)}` restarts it"
    cause = "its kubelet has stopped reporting status" if ready else "its kubelet has never reported status"
    return Finding(Reason.NODE, subject(node), cause, evidence, advice, snapshot.argosy("status"))


def judge(snapshot: Snapshot, node: JsonObject) -> Verdict:
    name = meta.name(node)
    if gone := lost(snapshot, name):
        pods = [pod for pod in snapshot.pods_on(name) if meta.status(pod).get("phase") not in ("Succeeded", "Failed")]
        return Verdict(f"NotReady, with {count(len(pods), 'pod')} on it" if pods else "NotReady", [gone])
    found = pod_network.blocked(snapshot, node)
    explained = [NETWORK_UNAVAILABLE] if found else []
    for kind, cause in _PRESSURES.items():
        if conditions.is_true(node, kind) and kind not in explained:
            condition = conditions.get(node, kind) or {}
            since = snapshot.age(condition.get("lastTransitionTime"))
            evidence = (
                f"{kind} has been True for {since}: {condition.get('message', '')}",
                last_message(snapshot, node, "EvictionThresholdMet"),
            )
            command = snapshot.kubectl("", "get", "pods", "-A", f"--field-selector=spec.nodeName={name}")
            advice = "it accepts no new pods and may evict running ones; check what is running on it"
            found.append(Finding(Reason.NODE, subject(node), cause, evidence, advice, command))
    if meta.spec(node).get("unschedulable"):
        next_step = "uncordon it when it should accept pods again", snapshot.kubectl("", "uncordon", name)
        found.append(
            Finding(Reason.SUSPENDED, subject(node), "it is cordoned and accepts no new pods", (), *next_step)
        )
    summary = "Ready"
    for event in snapshot.events(node, "FailedValidation", "FailedCreateMirrorPod")[-1:]:
        summary += (
            f"; {snapshot.age(event_time(event))} ago its kubelet reported a static pod error: {event.get('message')}"
        )
    return Verdict(summary, found, may_be_meant=all(each.reason is Reason.SUSPENDED for each in found))
