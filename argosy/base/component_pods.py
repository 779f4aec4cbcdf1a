"""Identifies the pods and the Deployment that stand for Argosy's own processes in kube-system.

etcd, the control plane and DNS are processes, but scripts written for kubeadm and kind wait for their pods. Each
supervisor therefore publishes a mirror pod for each such process (`deploy/supervisor/components/`).

The pods name a node that does not exist, so no kubelet, drain or autoscaler sees them and they take no node's
capacity. They cannot be left unbound, because upstream's scheduling tests wait until every pod is bound.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

NAMESPACE: Final = "kube-system"
NODE_NAME: Final = "control-plane.argosy.dev"
FIELD_SELECTOR: Final = f"spec.nodeName={NODE_NAME}"
PROCESS_ANNOTATION: Final = "argosy.dev/process"
"""The name of the pod's process in `argosy status`."""
MACHINE_ANNOTATION: Final = "argosy.dev/machine"
"""The address of the machine that runs the process. It is set only if the cluster can have several control planes."""
DNS_NAME: Final = "coredns"
"""The name of the DNS server's Deployment and container."""
DNS_LABELS: Final = {"k8s-app": "kube-dns"}


def image_name(component: str) -> str:
    """Return the image that a component's container names. Its registry is reserved, so it can never be pulled."""
    return f"argosy.invalid/{component}:built-in"


def is_component_pod(pod: Mapping[str, Any]) -> bool:
    """Return whether a pod stands for one of Argosy's processes."""
    return (pod.get("spec") or {}).get("nodeName") == NODE_NAME and pod["metadata"].get("namespace") == NAMESPACE


def process_name(pod: Mapping[str, Any]) -> str:
    """Return the name of the process that a component pod stands for."""
    return str((pod["metadata"].get("annotations") or {}).get(PROCESS_ANNOTATION, ""))


def machine_address(pod: Mapping[str, Any]) -> str:
    """Return the address of a component pod's machine, or an empty string if there is only one control plane."""
    return str((pod["metadata"].get("annotations") or {}).get(MACHINE_ANNOTATION, ""))


def is_dns_pod(pod: Mapping[str, Any]) -> bool:
    """Return whether a pod stands for a built-in DNS server."""
    return is_component_pod(pod) and pod["spec"]["containers"][0]["name"] == DNS_NAME


def is_dns_deployment(deployment: Mapping[str, Any]) -> bool:
    """Return whether a Deployment stands for the built-in DNS servers. With another image, it is an ordinary one."""
    metadata = deployment["metadata"]
    if (metadata.get("namespace"), metadata.get("name")) != (NAMESPACE, DNS_NAME):
        return False
    return any(
        item.get("image") == image_name(DNS_NAME) for item in deployment["spec"]["template"]["spec"]["containers"]
    )
