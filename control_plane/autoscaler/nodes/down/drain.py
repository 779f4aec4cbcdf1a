"""Decide which pods block a node's removal and which must be rescheduled before it.

Upstream: simulator/drainability, utils/drain, and FAQ.md, "What types of pods can prevent CA from removing a node?".
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from enum import Enum
from typing import Final

from argosy.control_plane.autoscaler.node_config import Settings
from argosy.control_plane.autoscaler.nodes.cluster_state import created_s
from argosy.objects import meta, selectors
from argosy.objects.selectors import Selector, SelectorError
from argosy.objects.types import JsonObject

SAFE_TO_EVICT: Final = "cluster-autoscaler.kubernetes.io/safe-to-evict"
ON_COMPLETION: Final = "on-completion"
"""A value of SAFE_TO_EVICT: the pod is not evicted, and its node is removed after it completes."""
DAEMON_EVICTION: Final = "cluster-autoscaler.kubernetes.io/enable-ds-eviction"
LIKE_A_DAEMON: Final = "cluster-autoscaler.kubernetes.io/daemonset-pod"
SAFE_VOLUMES: Final = "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes"
SYSTEM: Final = "kube-system"
KNOWN_CONTROLLERS: Final = frozenset(("ReplicationController", "ReplicaSet", "Job", "StatefulSet"))


class Blocked(Enum):
    """The reason why a pod blocks its node's removal. The names are those of upstream's drain.BlockingPodReason."""

    NOT_SAFE = "NotSafeToEvictAnnotation"
    NOT_REPLICATED = "NotReplicated"
    LOCAL_STORAGE = "LocalStorageRequested"
    SYSTEM_UNMOVABLE = "UnmovableKubeSystemPod"
    BUDGET = "NotEnoughPdb"


@dataclass(frozen=True)
class Blocking:
    pod: JsonObject
    reason: Blocked


@dataclass
class Move:
    """The pods on a node, grouped by how they are handled when it is drained."""

    pods: list[JsonObject] = field(default_factory=list)
    """The pods that must be rescheduled on other nodes."""
    daemons: list[JsonObject] = field(default_factory=list)
    finishing: list[JsonObject] = field(default_factory=list)
    """The pods that must complete before the node is removed."""
    blocking: Blocking | None = None

    @property
    def empty(self) -> bool:
        return self.blocking is None and not self.pods and not self.finishing


class Budgets:
    """The disruptions that each PDB currently allows. `spend` deducts evictions that are planned but not yet done."""

    def __init__(self, objects: Iterable[JsonObject]) -> None:
        self._left: dict[str, int] = {}
        self._selectors: dict[str, list[tuple[str, Selector]]] = {}
        for budget in objects:
            try:
                selector = selectors.from_object(meta.spec(budget).get("selector"))
            except SelectorError:
                continue
            key = meta.key(budget)
            self._left[key] = int(meta.status(budget).get("disruptionsAllowed") or 0)
            self._selectors.setdefault(meta.namespace(budget), []).append((key, selector))

    def of(self, pod: JsonObject) -> list[str]:
        labels = meta.labels(pod)
        return [key for key, selector in self._selectors.get(meta.namespace(pod), ()) if selector.matches(labels)]

    def short_of(self, pods: Iterable[JsonObject]) -> JsonObject | None:
        """Return the first pod whose eviction, together with those before it, a PDB would block, or None."""
        needed: dict[str, int] = {}
        for pod in pods:
            found = self.of(pod)
            for key in found:
                needed[key] = needed.get(key, 0) + 1
            # The Eviction API rejects a pod that is covered by more than one PDB.
            if len(found) > 1 or any(needed[key] > self._left[key] for key in found):
                return pod
        return None

    def spend(self, pods: Iterable[JsonObject]) -> None:
        for pod in pods:
            for key in self.of(pod):
                self._left[key] -= 1


def move(pods: Iterable[JsonObject], budgets: Budgets, settings: Settings, now_s: float) -> Move:
    """Classify a node's pods for a drain, and find the first one that blocks it."""
    result = Move()
    for pod in pods:
        if is_over(pod) or is_mirror(pod):
            continue
        if is_daemon(pod):
            result.daemons.append(pod)
            continue
        if meta.is_deleting(pod):
            result.pods.append(pod)
            continue
        if meta.annotations(pod).get(SAFE_TO_EVICT) == ON_COMPLETION:
            result.finishing.append(pod)
            continue
        if int(meta.spec(pod).get("priority") or 0) < settings.expendable_pods_priority_cutoff:
            continue
        reason = _kept_by(pod, budgets, settings, now_s)
        if reason is not None and result.blocking is None:
            result.blocking = Blocking(pod, reason)
        result.pods.append(pod)
    if result.blocking is None:
        short = budgets.short_of(pod for pod in result.pods if not meta.is_deleting(pod))
        if short is not None:
            result.blocking = Blocking(short, Blocked.BUDGET)
    return result


def _kept_by(pod: JsonObject, budgets: Budgets, settings: Settings, now_s: float) -> Blocked | None:
    annotation = meta.annotations(pod).get(SAFE_TO_EVICT)
    if annotation == "true":
        return None
    if annotation == "false":
        return Blocked.NOT_SAFE
    owner = meta.controller_of(pod)
    if owner is None:
        return Blocked.NOT_REPLICATED
    if settings.skip_nodes_with_custom_controller_pods and str(owner.get("kind")) not in KNOWN_CONTROLLERS:
        return Blocked.NOT_REPLICATED
    is_young = now_s < created_s(pod, now_s) + settings.blocking_system_pod_distruption_timeout
    if settings.skip_nodes_with_system_pods and is_young and meta.namespace(pod) == SYSTEM and not budgets.of(pod):
        return Blocked.SYSTEM_UNMOVABLE
    if settings.skip_nodes_with_local_storage and has_local_storage(pod):
        return Blocked.LOCAL_STORAGE
    return None


def has_local_storage(pod: JsonObject) -> bool:
    """Return whether the pod has a hostPath or on-disk emptyDir volume that is not annotated as safe to lose."""
    safe = {name.strip() for name in meta.annotations(pod).get(SAFE_VOLUMES, "").split(",")}
    for volume in meta.spec(pod).get("volumes") or ():
        empty = volume.get("emptyDir")
        local = "hostPath" in volume or (isinstance(empty, Mapping) and empty.get("medium") != "Memory")
        if local and volume.get("name") not in safe:
            return True
    return False


def is_over(pod: JsonObject) -> bool:
    return meta.status(pod).get("phase") in ("Succeeded", "Failed")


def is_mirror(pod: JsonObject) -> bool:
    return meta.is_mirror(pod)


def is_evicted_daemon(pod: JsonObject, usual: bool) -> bool:
    """Return whether a DaemonSet pod is evicted during a drain: as its annotation says, or else `usual`."""
    asked = meta.annotations(pod).get(DAEMON_EVICTION)
    return asked == "true" if asked in ("true", "false") else usual


def is_daemon(pod: JsonObject) -> bool:
    owner = meta.controller_of(pod) or {}
    return owner.get("kind") == "DaemonSet" or meta.annotations(pod).get(LIKE_A_DAEMON) == "true"
