"""Explains why a node's pods have no network: a CNI plugin is missing, or the host blocks their traffic."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from argosy.objects import conditions, meta
from argosy.objects.types import JsonObject
from argosy.pod_network import condition, other_cni
from argosy.why.explanation import Finding, Reason
from argosy.why.rules.phrases import about, change, subject
from argosy.why.snapshot import Snapshot

CONFIGURATION: Final = "/etc/cni/net.d"
_ASKED_BY: Final = {
    "CALICO_IPV4POOL_IPIP": "IPIP",
    "CALICO_IPV4POOL_VXLAN": "VXLAN",
    "FELIX_WIREGUARDENABLED": "WireGuard",
    "FELIX_BPFENABLED": "BPF",
}
"""The environment variables with which a CNI plugin's manifest enables a kernel feature."""
_NOT_ASKED: Final = ("", "never", "off", "false")


def is_plugin(pod: JsonObject) -> bool:
    """Return whether the pod looks like a CNI plugin: it uses hostNetwork and has a hostPath in /etc/cni."""
    paths = ((each.get("hostPath") or {}).get("path", "") for each in meta.spec(pod).get("volumes") or ())
    return bool(meta.spec(pod).get("hostNetwork")) and any(path.startswith("/etc/cni") for path in paths)


def awaited(snapshot: Snapshot, node: JsonObject, evidence: tuple[str, ...]) -> Finding:
    """Explain a node that is not Ready because it has no CNI configuration (`other_cni.is_awaited`)."""
    for pod in filter(is_plugin, snapshot.pods_on(meta.name(node))):
        cause = f"it has no pod network: {subject(pod)} has not written a CNI configuration to {CONFIGURATION}"
        if conditions.is_true(pod, "Ready"):
            return Finding(Reason.NODE, subject(node), cause, evidence, "read its log", about(snapshot, "logs", pod))
        command = snapshot.argosy("why", subject(pod), "-n", meta.namespace(pod))
        return Finding(Reason.NODE, subject(node), cause, evidence, "diagnose that pod", command)
    cause = f"it has no pod network: no CNI plugin has written a configuration to {CONFIGURATION}"
    advice = "install a CNI plugin, such as flannel, Calico or Cilium; until then, only hostNetwork pods can start"
    return Finding(
        Reason.NODE, subject(node), cause, evidence, advice, snapshot.kubectl("", "apply", "-f", "MANIFEST")
    )


def blocked(snapshot: Snapshot, node: JsonObject) -> list[Finding]:
    """Return why the node's pods cannot reach the network, as its kubelet reports it."""
    findings = []
    for cause, fix in condition.problems(node):
        log = "read the proxy's log on the node", snapshot.argosy("logs", f"{meta.name(node)}/proxy", "--tail", "20")
        next_step = ("run this on the node, as root", fix) if fix else log
        findings.append(
            Finding(Reason.NODE, subject(node), "its pods cannot reach the network", (cause,), *next_step)
        )
    return findings


def cut_off(snapshot: Snapshot, pods: Iterable[JsonObject]) -> list[Finding]:
    """Return why the nodes of these pods give them no network."""
    names = {meta.spec(pod).get("nodeName", "") for pod in pods if not meta.spec(pod).get("hostNetwork")}
    nodes = (snapshot.get("Node", "", name) for name in sorted(names - {""}))
    return [finding for node in nodes if node for finding in blocked(snapshot, node)]


def beyond_kernel(snapshot: Snapshot, pod: JsonObject) -> list[Finding]:
    """Return a finding if a CNI plugin's pod enables a feature that its node's kernel lacks."""
    lacked = _lacked(snapshot, pod)
    for container in meta.spec(pod).get("containers") or ():
        for variable in container.get("env") or ():
            feature, value = _ASKED_BY.get(variable.get("name")), str(variable.get("value") or "")
            if feature in lacked and value.lower() not in _NOT_ASKED:
                evidence = (f"{variable['name']} is {value}", f"the kernel lacks {other_cni.described(feature)}")
                cause = f"it enables {feature}, which its node's kernel does not support"
                next_step = change(snapshot, pod, "disable that feature")
                return [Finding(Reason.CANNOT_START, subject(pod), cause, evidence, *next_step)]
    return []


def kernel_limit(snapshot: Snapshot, pod: JsonObject) -> str:
    """Describe the kernel's missing features, as evidence for a failing CNI plugin configured outside its pod."""
    lacked = _lacked(snapshot, pod)
    return f"its node's kernel lacks {', '.join(lacked)}" if lacked else ""


def _lacked(snapshot: Snapshot, pod: JsonObject) -> list[str]:
    node = snapshot.get("Node", "", meta.spec(pod).get("nodeName", "")) if is_plugin(pod) else None
    return other_cni.lacked_by(node) if node else []
