"""Explains the pods and workloads that stand for Argosy's own processes, which no kubelet or ReplicaSet runs."""

from __future__ import annotations

from argosy.base import component_pods
from argosy.objects import conditions, meta
from argosy.objects.types import JsonObject
from argosy.why.explanation import Finding, FindingReason
from argosy.why.rules.phrases import RuleResult, format_object_name, pluralize
from argosy.why.snapshot import Snapshot


def diagnose_component_pod(snapshot: Snapshot, pod: JsonObject) -> RuleResult:
    """Diagnose the pod of a process from the Ready condition that the supervisor wrote."""
    process = component_pods.process_name(pod)
    if conditions.is_true(pod, "Ready"):
        return RuleResult(f"the process {process} is running and ready")
    cause = (conditions.get(pod, "Ready") or {}).get("message") or f"the process {process} is starting"
    reason = FindingReason.DNS if component_pods.is_dns_pod(pod) else FindingReason.NODE
    next_step = "check whether it crashed, is paused or is unreachable", snapshot.argosy_command("status")
    return RuleResult("it is not ready", [Finding(reason, format_object_name(pod), cause, (), *next_step)])


def diagnose_component_workload(snapshot: Snapshot, name: str) -> RuleResult:
    """Diagnose the Deployment or DaemonSet of built-in processes through their pods."""
    listed = filter(component_pods.is_component_pod, snapshot.list_objects("Pod", component_pods.NAMESPACE))
    pods = [pod for pod in listed if component_pods.component_name(pod) == name]
    found = [
        finding for pod in sorted(pods, key=meta.name) for finding in diagnose_component_pod(snapshot, pod).findings
    ]
    return RuleResult(f"{len(pods) - len(found)} of {pluralize(len(pods), 'pod')} ready", found)
