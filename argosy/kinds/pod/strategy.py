"""What the registry does to a pod on create and update (pkg/registry/core/pod/strategy.go)."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from argosy.kinds import columns
from argosy.kinds.kind import Kind, keep_status
from argosy.kinds.pod.affinity_validation import PREFERRED, REQUIRED
from argosy.kinds.pod.annotation_rules import adopt_apparmor
from argosy.kinds.pod.defaults import TERMINATION_GRACE_S
from argosy.objects import meta
from argosy.objects.pod_qos import qos_class
from argosy.objects.types import JsonObject

_SPECS: Final[Mapping[str, tuple[str, ...]]] = {
    "Pod": ("spec",),
    "PodTemplate": ("template", "spec"),
    "CronJob": ("spec", "jobTemplate", "spec", "template", "spec"),
    **dict.fromkeys(
        ("DaemonSet", "Deployment", "Job", "ReplicaSet", "ReplicationController", "StatefulSet"),
        ("spec", "template", "spec"),
    ),
}
"""Where kinds have a pod's."""


def drop_unreleased(kind: Kind, obj: JsonObject) -> None:
    """Fields of features that are off, in place: whoever sets them owns them nevertheless."""
    path = _SPECS.get(kind.kind)
    if path is None or kind.custom:
        return
    spec = columns.at(obj, *path)
    if isinstance(spec, dict):
        spec.pop("schedulingGroup", None)  # GenericWorkload


def prepare_create(pod: JsonObject) -> None:
    """A new pod is Pending; its QoS class follows from its resources and never changes."""
    status: JsonObject = {"phase": "Pending", "qosClass": qos_class(pod)}
    spec = pod.get("spec") or {}
    _end_in_time(spec)
    _join_label_keys(spec, meta.labels(pod))
    adopt_apparmor(pod)
    if spec.get("schedulingGates"):
        status["conditions"] = [
            {
                "type": "PodScheduled",
                "status": "False",
                "lastTransitionTime": meta.metadata(pod).get("creationTimestamp"),
                "reason": "SchedulingGated",
                "message": "Scheduling is blocked due to non-empty scheduling gates",
            }
        ]
    pod["status"] = status


def _join_label_keys(spec: JsonObject, labels: Mapping[str, str]) -> None:
    """Selectors get the pod's own values of their `matchLabelKeys`, where every scheduler looks for them.

    The copy of a pod has them already.
    """
    terms = list(spec.get("topologySpreadConstraints") or ())
    for name in ("podAffinity", "podAntiAffinity") if spec.get("affinity") else ():
        affinity = spec["affinity"].get(name) or {}
        terms += affinity.get(REQUIRED) or ()
        terms += [item.get("podAffinityTerm") or {} for item in affinity.get(PREFERRED) or ()]
    for term in terms:
        selector = term.get("labelSelector")
        if selector is None:
            continue
        present = selector.get("matchExpressions") or []
        held = {(each.get("key"), each.get("operator"), *(each.get("values") or ())) for each in present}
        joined = [
            {"key": key, "operator": operator, "values": [labels[key]]}
            for field, operator in (("matchLabelKeys", "In"), ("mismatchLabelKeys", "NotIn"))
            for key in term.get(field) or ()
            if key in labels and (key, operator, labels[key]) not in held
        ]
        if joined:
            selector["matchExpressions"] = present + joined


def _end_in_time(spec: JsonObject) -> None:
    """No pod ends before it is asked to: what is negative becomes the shortest period."""
    if int(spec.get("terminationGracePeriodSeconds") or 0) < 0:
        spec["terminationGracePeriodSeconds"] = 1


def prepare_update(new: JsonObject, old: JsonObject) -> None:
    keep_status(new, old)
    _end_in_time(new.get("spec") or {})


def prepare_status_update(new: JsonObject, old: JsonObject, _now: str) -> None:
    """What an old or careless writer of status leaves out stays: the QoS class, and which generation was seen."""
    status, before = new.setdefault("status", {}), old.get("status") or {}
    for field in ("qosClass", "observedGeneration"):
        if not status.get(field) and before.get(field):
            status[field] = before[field]
    seen: dict[object, list[object]] = {}
    for condition in before.get("conditions") or ():
        seen.setdefault(condition.get("type"), []).append(condition.get("observedGeneration"))
    for condition in status.get("conditions") or ():
        generations = seen.get(condition.get("type"))
        generation = generations.pop(0) if generations else None
        if generation and not condition.get("observedGeneration"):
            condition["observedGeneration"] = generation


def grace_period_s(pod: JsonObject, wanted_s: int | None) -> int:
    """Pods that never ran, or have finished, need none."""
    if not meta.spec(pod).get("nodeName") or meta.status(pod).get("phase") in ("Succeeded", "Failed"):
        return 0
    if wanted_s is not None:
        return wanted_s
    period = meta.spec(pod).get("terminationGracePeriodSeconds")
    if period is None:
        return TERMINATION_GRACE_S
    return 1 if int(period) < 0 else int(period)
