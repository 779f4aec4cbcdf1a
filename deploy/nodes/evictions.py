"""What evictions and reboots destroy, for the drains of nodes and of `argosy chaos test`. The rules are the SDK's."""

from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject
from argosy._sdk.draining.evictions import describe_loss, evict_pod, is_exempt_from_drain, is_finished

__all__ = ["describe_loss", "describe_reboot_loss", "evict_pod", "is_exempt_from_drain", "is_finished"]


def describe_reboot_loss(pod: JsonObject) -> str:
    """Return what a reboot of the pod's node without a drain would destroy, or an empty string."""
    if not describe_loss(pod):
        return ""
    if meta.controller_of(pod) is None and meta.spec(pod).get("restartPolicy") != "Always":
        return f"pod {meta.key(pod)}, which is neither restarted nor replaced"
    volumes = meta.spec(pod).get("volumes") or ()
    names = [volume["name"] for volume in volumes if (volume.get("emptyDir") or {}).get("medium")]
    return f"the data of pod {meta.key(pod)} in its emptyDir {', '.join(names)}, which is in memory" if names else ""
