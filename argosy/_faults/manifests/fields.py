"""Reads the fields of objects that no API server has validated yet, and that may therefore have any shape."""

from typing import Any, Final

from argosy._kube.objects.types import JsonObject

WORKLOAD_KINDS: Final = (
    *("Deployment", "StatefulSet", "ReplicaSet", "ReplicationController", "DaemonSet"),
    *("Job", "CronJob", "ScaledJob", "Pod"),
)
SCALER_KINDS: Final = ("HorizontalPodAutoscaler", "ScaledObject")


def dig(value: Any, *path: str, default: Any = None) -> Any:
    """Return the value at `path` in an object that is not validated yet.

    Return `default` if the value is missing, or if there is a default and the value has another type.
    """
    for key in path:
        value = value.get(key) if isinstance(value, dict) else None
    return value if default is None or type(value) is type(default) else default


def pod_template(obj: JsonObject) -> JsonObject:
    """Return a workload's pod template, or the object itself if it is a Pod."""
    if obj["kind"] == "Pod":
        return obj
    job = {"CronJob": ("jobTemplate", "spec"), "ScaledJob": ("jobTargetRef",)}.get(obj["kind"], ())
    template: JsonObject = dig(obj, "spec", *job, "template", default={})
    return template
