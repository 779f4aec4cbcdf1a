"""Tells a Job's containers apart: its programs, its sidecars and the helpers for its files. Does no I/O."""

from typing import Final

from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject
from argosy._sdk.pod_logs import containers

INPUT_HELPER: Final = "argosy-inputs"
"""The first init container, which exits once the files have arrived."""
OUTPUT_HELPER: Final = "argosy-outputs"
"""The container that keeps a pod and its volumes until the files have been fetched."""
HELPERS: Final = (INPUT_HELPER, OUTPUT_HELPER)
MAIN_ANNOTATION: Final = "argosy.dev/main-container"
INDEX_ANNOTATION: Final = "batch.kubernetes.io/job-completion-index"


def list_main(pod: JsonObject, main_container: str) -> list[str]:
    """Return the containers whose end is the end of a pod's work."""
    names = [each["name"] for each in meta.spec(pod)["containers"] if each["name"] not in HELPERS]
    return [main_container] if main_container in names else names


def list_sidecars(pod: JsonObject) -> list[str]:
    """Return a pod's native sidecars, which the kubelet kills when the other containers have exited."""
    return [
        each["name"] for each in meta.spec(pod).get("initContainers") or () if each.get("restartPolicy") == "Always"
    ]


def list_programs(pod: JsonObject, main_container: str) -> list[str]:
    """Return the containers that do a pod's work: the main ones, and the init containers that must finish first."""
    others = (*HELPERS, *list_sidecars(pod))
    first = [each["name"] for each in meta.spec(pod).get("initContainers") or () if each["name"] not in others]
    return [*first, *list_main(pod, main_container)]


def find_state(pod: JsonObject, container: str) -> JsonObject:
    """Return a container's state, which has one of the keys `waiting`, `running` and `terminated`, or none yet."""
    return containers.find_status(pod, container).get("state") or {}


def has_main_ended(pod: JsonObject, main_container: str) -> bool:
    """Return whether all main containers have exited for good."""
    return all(containers.has_ended(pod, each) for each in list_main(pod, main_container))


def has_succeeded(pod: JsonObject, main_container: str) -> bool:
    """Return whether a pod has succeeded, or would have if its other containers had exited."""
    if (phase := meta.status(pod).get("phase")) in ("Succeeded", "Failed"):
        return bool(phase == "Succeeded")
    states = (find_state(pod, each) for each in list_main(pod, main_container))
    return not meta.is_deleting(pod) and all((each.get("terminated") or {}).get("exitCode") == 0 for each in states)


def find_index(pod: JsonObject) -> int | None:
    """Return the completion index of an Indexed Job's pod."""
    text = meta.annotations(pod).get(INDEX_ANNOTATION, "")
    return int(text) if text.isdecimal() else None
