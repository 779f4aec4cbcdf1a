"""Explains why a deleted object still exists."""

from __future__ import annotations

import re
from typing import Final

from argosy.objects import meta, storage
from argosy.objects.types import JsonObject
from argosy.why.explanation import Finding, Reason
from argosy.why.rules import volume_snapshot
from argosy.why.rules.phrases import about, listed, merge_patch, subject
from argosy.why.snapshot import EVERY_KIND, Snapshot, event_time, kind_of, seconds

SLACK_S: Final = 5.0
"""How long past an object's deletionTimestamp controllers and kubelets may take before the deletion counts as
overdue.
"""
OVERDUE_S: Final = 30.0
"""After this long beyond its grace period a pod is stuck, even if no Event says why."""
_LONG_ID: Final = re.compile(r"\b([0-9a-f]{12})[0-9a-f]{52}\b")
"""Container ids are shortened, so that the end of the runtime's error fits into the line."""
_KILL_FAILURES: Final = ("FailedKillPod", "FailedSync")
_DEPENDENTS: Final = "foregroundDeletion"
_DEFINITION: Final = "customresourcecleanup.apiextensions.k8s.io"


def is_in_time(snapshot: Snapshot, obj: JsonObject) -> bool:
    """Return whether the object is being deleted and not overdue. A pod's timestamp includes its grace period."""
    return meta.is_deleting(obj) and snapshot.now < seconds(meta.metadata(obj)["deletionTimestamp"]) + SLACK_S


def summary(snapshot: Snapshot, obj: JsonObject) -> str:
    since = snapshot.age(meta.metadata(obj).get("deletionTimestamp"))
    return f"it was deleted {since} ago but still exists"


def awaited(snapshot: Snapshot, obj: JsonObject) -> list[JsonObject]:
    """Return the terminating objects that must disappear before this one can."""
    held, found = meta.finalizers(obj), list[JsonObject]()
    if kind_of(obj) == "Namespace":
        found = snapshot.all(EVERY_KIND, meta.name(obj))
    elif _DEPENDENTS in held:
        found = snapshot.owned(obj)
    elif _DEFINITION in held:
        found = snapshot.all(f"{(meta.spec(obj).get('names') or {}).get('kind')}.{meta.spec(obj).get('group')}")
    return [each for each in found if meta.is_deleting(each)]


def _stuck_on_node(snapshot: Snapshot, pod: JsonObject) -> Finding | None:
    """Return why the kubelet has not finished with an overdue pod, or None if something else holds the pod."""
    metadata, node = meta.metadata(pod), meta.spec(pod).get("nodeName")
    grace_s = metadata.get("deletionGracePeriodSeconds")
    # The kubelet confirms a deletion by setting the grace period to 0; after that only finalizers hold a pod.
    if not node or is_in_time(snapshot, pod) or (meta.finalizers(pod) and not grace_s):
        return None
    deleted_s = seconds(metadata["deletionTimestamp"]) - (grace_s or 0)
    events = [each for each in snapshot.events(pod, *_KILL_FAILURES) if seconds(event_time(each)) >= deleted_s]
    next_step = "read the kubelet's log", snapshot.argosy("logs", f"{node}/agent", "--tail", "20")
    if events:
        said = (_LONG_ID.sub(r"\1", str(events[-1].get("message") or "")),)
        return Finding(Reason.NODE, subject(pod), f"the kubelet on {node} cannot terminate it", said, *next_step)
    if meta.finalizers(pod) or snapshot.now < seconds(metadata["deletionTimestamp"]) + OVERDUE_S:
        return None
    cause = f"its grace period has expired, but the kubelet on {node} has not confirmed that it has stopped"
    return Finding(Reason.NODE, subject(pod), cause, (), *next_step)


def _storage_in_use(snapshot: Snapshot, obj: JsonObject) -> list[Finding]:
    """Return a finding if a PVC, PV or VolumeAttributesClass cannot be deleted because it is still in use."""
    held = meta.finalizers(obj)
    if storage.PVC_PROTECTION in held:
        by_claim = snapshot.index("Pod", meta.namespace(obj), storage.pod_claim_names)
        if users := by_claim.get(meta.name(obj)):
            next_step = "delete the pods that use it, and it will be removed", about(snapshot, "delete", users[0])
            cause = f"it is still used by {listed(map(subject, users))}"
            return [
                Finding(Reason.FINALIZER, subject(obj), cause, (f"finalizer {storage.PVC_PROTECTION}",), *next_step)
            ]
    if storage.PV_PROTECTION in held and (ref := meta.spec(obj).get("claimRef")):
        command = snapshot.kubectl(ref.get("namespace", ""), "delete", f"pvc/{ref.get('name')}")
        cause = f"it is still bound to PVC {ref.get('namespace')}/{ref.get('name')}"
        advice = "delete the PVC, which also removes the volume and its data"
        return [Finding(Reason.FINALIZER, subject(obj), cause, (), advice, command)]
    if storage.VAC_PROTECTION in held:
        everything = [*snapshot.all("PersistentVolumeClaim"), *snapshot.all("PersistentVolume")]
        if users := [each for each in everything if meta.name(obj) in storage.attributes_classes(each)]:
            next_step = (
                "move their PVCs to another VolumeAttributesClass",
                snapshot.kubectl("", "get", "pvc", "--all-namespaces"),
            )
            cause = f"it is still used by {listed(map(subject, users))}"
            return [Finding(Reason.FINALIZER, subject(obj), cause, (), *next_step)]
    return []


def findings(snapshot: Snapshot, obj: JsonObject) -> list[Finding]:
    """Return what blocks the deletion of the object itself."""
    held = meta.finalizers(obj)
    wait = "wait for it", about(snapshot, "wait", obj, "--for=delete")
    if in_use := _storage_in_use(snapshot, obj):
        return in_use
    if (copying := volume_snapshot.held(snapshot, obj)) is not None:
        return [copying]
    is_stopping = kind_of(obj) == "Pod" and meta.status(obj).get("phase") == "Running"
    if is_stopping and is_in_time(snapshot, obj):
        grace_s = meta.metadata(obj).get("deletionGracePeriodSeconds")
        evidence = (f"they have {grace_s}s to exit after SIGTERM before they are killed",)
        return [Finding(Reason.IN_PROGRESS, subject(obj), "its containers are being stopped", evidence, *wait)]
    if kind_of(obj) == "Pod" and not held and (events := snapshot.events(obj, "FailedUnMount")):
        said_last = (str(events[-1].get("message") or ""),)
        next_step = "check the CSI driver's pod on its node", snapshot.kubectl("", "get", "csinodes")
        return [Finding(Reason.STORAGE, subject(obj), "a volume cannot be unmounted", said_last, *next_step)]
    if kind_of(obj) == "Pod" and (stuck := _stuck_on_node(snapshot, obj)):
        return [stuck]
    if others := [each for each in held if each not in (_DEPENDENTS, _DEFINITION)]:
        rest = [each for each in held if each != others[0]]
        advice = "start the controller that owns the finalizer, or remove the finalizer to skip its cleanup"
        command = merge_patch(snapshot, obj, {"metadata": {"finalizers": rest or None}})
        evidence = (f"other finalizers: {listed(others[1:])}" if others[1:] else "",)
        cause = f"finalizer {others[0]} blocks its deletion"
        return [Finding(Reason.FINALIZER, subject(obj), cause, evidence, advice, command)]
    reports = meta.status(obj).get("conditions") if kind_of(obj) == "Namespace" else None
    said = [each for each in reports or () if each.get("status") == "True"]
    messages = tuple(str(each.get("message") or "") for each in said)
    if any("Failure" in each["type"] for each in said):
        next_step = "check which API is unavailable", snapshot.kubectl("", "get", "apiservices")
        return [
            Finding(Reason.FINALIZER, subject(obj), "some of its objects cannot be deleted", messages, *next_step)
        ]
    return [Finding(Reason.IN_PROGRESS, subject(obj), "it is being cleaned up", messages, *wait)]
