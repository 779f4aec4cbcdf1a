"""Why a node has no network for its pods, where that is left to a plug-in that others install."""

from __future__ import annotations

from typing import Final

from argosy.objects import conditions, meta
from argosy.objects.types import JsonObject
from argosy.pod_network import other_cni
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
"""Variables by which a manifest asks for a feature of the kernel."""
_NOT_ASKED: Final = ("", "never", "off", "false")


def is_plugin(pod: JsonObject) -> bool:
    """Whether it may bring a CNI configuration."""
    paths = ((each.get("hostPath") or {}).get("path", "") for each in meta.spec(pod).get("volumes") or ())
    return bool(meta.spec(pod).get("hostNetwork")) and any(path.startswith("/etc/cni") for path in paths)


def awaited(snapshot: Snapshot, node: JsonObject, evidence: tuple[str, ...]) -> Finding:
    """Of a node that `other_cni.is_awaited`."""
    for pod in filter(is_plugin, snapshot.pods_on(meta.name(node))):
        cause = f"it has no network for pods: {subject(pod)} has put no configuration into its {CONFIGURATION}"
        if conditions.is_true(pod, "Ready"):
            return Finding(Reason.NODE, subject(node), cause, evidence, "read its log", about(snapshot, "logs", pod))
        command = snapshot.argosy("why", subject(pod), "-n", meta.namespace(pod))
        return Finding(Reason.NODE, subject(node), cause, evidence, "see what holds that pod up", command)
    cause = f"it has no network for pods: no network plug-in has put a configuration into its {CONFIGURATION}"
    advice = "install one, such as flannel, Calico or Cilium; until then only pods with hostNetwork start"
    return Finding(
        Reason.NODE, subject(node), cause, evidence, advice, snapshot.kubectl("", "apply", "-f", "MANIFEST")
    )


def beyond_kernel(snapshot: Snapshot, pod: JsonObject) -> list[Finding]:
    """What a pod asks of its node's kernel in vain."""
    lacked = _lacked(snapshot, pod)
    for container in meta.spec(pod).get("containers") or ():
        for variable in container.get("env") or ():
            feature, value = _ASKED_BY.get(variable.get("name")), str(variable.get("value") or "")
            if feature in lacked and value.lower() not in _NOT_ASKED:
                evidence = (f"{variable['name']} is {value}", f"the kernel lacks {other_cni.described(feature)}")
                cause = f"it asks for {feature}, which its node's kernel lacks"
                next_step = change(snapshot, pod, "have it do without")
                return [Finding(Reason.CANNOT_START, subject(pod), cause, evidence, *next_step)]
    return []


def kernel_limit(snapshot: Snapshot, pod: JsonObject) -> str:
    """For a plug-in that fails, and whose settings are not in its pod."""
    lacked = _lacked(snapshot, pod)
    return f"its node's kernel lacks {', '.join(lacked)}" if lacked else ""


def _lacked(snapshot: Snapshot, pod: JsonObject) -> list[str]:
    node = snapshot.get("Node", "", meta.spec(pod).get("nodeName", "")) if is_plugin(pod) else None
    return other_cni.lacked_by(node) if node else []
