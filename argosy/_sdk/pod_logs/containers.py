"""Reads from a pod which containers have run, and which of their logs the kubelet still serves. Does no I/O.

A request cannot name a run: it gets the current one or the previous one. Upstream: `validateContainerLogStatus` in
pkg/kubelet/kubelet_pods.go.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from argosy._kube.objects import meta, restarts
from argosy._kube.objects.types import JsonObject

HOPELESS_REASONS: Final = ("InvalidImageName", "ErrImageNeverPull")
"""The reasons for which a container waits that no retry of the kubelet can change."""
START_ERROR_REASONS: Final = ("StartError", "ContainerCannotRun")
"""The reasons of a run whose program the runtime could not start. It has no log."""
_STATUS_FIELDS: Final = ("initContainerStatuses", "containerStatuses", "ephemeralContainerStatuses")


@dataclass(frozen=True)
class Run:
    """One run of a container, as the pod's status describes it."""

    state: JsonObject
    """The `running` or `terminated` state."""
    is_over: bool
    is_previous: bool
    """Whether a request needs `previous` to reach this run's log."""


def list_statuses(pod: JsonObject) -> list[JsonObject]:
    """Return the statuses of a pod's init, main and ephemeral containers."""
    status = meta.status(pod)
    return [each for field in _STATUS_FIELDS for each in status.get(field) or ()]


def list_containers(pod: JsonObject) -> list[JsonObject]:
    """Return a pod's init containers and then its main ones."""
    return [*(meta.spec(pod).get("initContainers") or ()), *meta.spec(pod)["containers"]]


def find_status(pod: JsonObject, container: str) -> JsonObject:
    """Return a container's status, or an empty one."""
    return next((each for each in list_statuses(pod) if each["name"] == container), {})


def find_waiting(status: JsonObject) -> JsonObject:
    """Return the `waiting` state of a container status, or an empty one."""
    return (status.get("state") or {}).get("waiting") or {}


def find_waiting_for(pod: JsonObject, reasons: Sequence[str], container: str = "") -> JsonObject | None:
    """Return the status of a container that waits for one of these reasons.

    With `container`, only that one counts, and the init containers on which it depends.
    """
    main = meta.status(pod).get("containerStatuses") or ()
    for status in (*(meta.status(pod).get("initContainerStatuses") or ()), *main):
        is_relevant = not container or status["name"] == container or status not in main
        if is_relevant and find_waiting(status).get("reason") in reasons:
            return dict(status)
        if status["name"] == container:
            break
    return None


def list_runs(status: JsonObject) -> dict[int, Run]:
    """Return the runs in a container status by their restart count. There are at most two."""
    count, state = status.get("restartCount", 0), status.get("state") or {}
    current = state.get("running", state.get("terminated"))
    last = (status.get("lastState") or {}).get("terminated")
    if current is None:
        runs = {} if last is None else {count: Run(last, is_over=True, is_previous=False)}
    else:
        runs = {count - 1: Run(last, is_over=True, is_previous=True)} if last and count else {}
        runs[count] = Run(current, is_over="running" not in state, is_previous=False)
    # The kubelet makes up this state for a container that it cannot find, or that never started.
    return {number: run for number, run in runs.items() if run.state.get("reason") != "ContainerStatusUnknown"}


def may_restart(pod: JsonObject, container: str) -> bool:
    """Return whether a container can run more than once in this pod."""
    spec = meta.spec(pod)
    found = next((each for each in list_containers(pod) if each["name"] == container), {})
    has_rules = bool(found.get("restartPolicyRules")) or restarts.has_restart_all_rule(spec)
    return has_rules or restarts.restart_policy(spec, found) != "Never"


def has_ended(pod: JsonObject, container: str) -> bool:
    """Return whether a container has exited, and will not run again in this pod."""
    ended = (find_status(pod, container).get("state") or {}).get("terminated")
    if ended is None or not may_restart(pod, container):
        return ended is not None
    spec = meta.spec(pod)
    found = next((each for each in list_containers(pod) if each["name"] == container), {})
    is_init = found not in spec["containers"] and found.get("restartPolicy") != "Always"
    return ended.get("exitCode") == 0 and (is_init or restarts.restart_policy(spec, found) != "Always")
