"""Evicts pods as k8s.io/kubectl's `pkg/drain` does, and says what that would destroy."""

from argosy._kube.objects import meta
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.types import JsonObject
from argosy._sdk.caller import RequestSender
from argosy._sdk.resource import Resource


def is_exempt_from_drain(pod: JsonObject) -> bool:
    """Return whether a drain leaves the pod on its node, as it does with DaemonSet and static pods."""
    owner = meta.controller_of(pod)
    return meta.is_mirror(pod) or (owner is not None and owner.get("kind") == "DaemonSet")


def is_finished(pod: JsonObject) -> bool:
    """Return whether the pod's phase is Succeeded or Failed."""
    return meta.status(pod).get("phase") in ("Succeeded", "Failed")


def describe_loss(pod: JsonObject) -> str:
    """Return what evicting the pod would destroy, or an empty string.

    These are the pods that `kubectl drain` refuses without `--force` or `--delete-emptydir-data` (`filters.go`).
    """
    if is_exempt_from_drain(pod) or is_finished(pod) or meta.is_deleting(pod):
        return ""
    if meta.controller_of(pod) is None:
        return f"pod {meta.key(pod)}, which no controller replaces"
    names = [volume["name"] for volume in meta.spec(pod).get("volumes") or () if "emptyDir" in volume]
    return f"pod {meta.key(pod)} with the data in its emptyDir {', '.join(names)}" if names else ""


async def evict_pod(api: RequestSender, pod: JsonObject, *, dry_run: bool = False) -> str:
    """Evict a pod. Return why the eviction was rejected, or an empty string."""
    eviction: JsonObject = {
        "apiVersion": "policy/v1",
        "kind": "Eviction",
        "metadata": {"name": meta.name(pod), "namespace": meta.namespace(pod)},
        "deleteOptions": {"preconditions": {"uid": meta.uid(pod)}},
    }
    try:
        pods = Resource(api, "", "v1", "pods")
        await pods.create(eviction, name=meta.name(pod), subresource="eviction", dry_run=dry_run)
    except ApiError as error:
        if error.code == 404:
            return ""
        causes = (error.status.get("details") or {}).get("causes") or ()
        details = "".join(f" {cause['message']}." for cause in causes if cause.get("message"))
        return f"pod {meta.key(pod)}: {error.message}{details}"
    return ""
