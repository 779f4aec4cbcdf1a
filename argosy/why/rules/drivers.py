"""Explains waits for a CSI driver: registration, attachment, and a PVC's expansion, modification or population."""

from __future__ import annotations

from collections.abc import Iterator

from argosy.objects import conditions, meta, snapshots, storage
from argosy.objects.types import JsonObject
from argosy.scheduling.taints import OUT_OF_SERVICE
from argosy.why.explanation import Finding, Reason
from argosy.why.rules import node
from argosy.why.rules.phrases import about, anew, hint, listed, merge_patch, named, subject
from argosy.why.snapshot import Snapshot, kind_name

CLAIM = "PersistentVolumeClaim"


def _all_pods(snapshot: Snapshot) -> str:
    return snapshot.kubectl("", "get", "pods", "--all-namespaces", "-o", "wide")


# Pods


def of_pod(snapshot: Snapshot, pod: JsonObject) -> list[Finding]:
    """Return the CSI problems of a pod that is scheduled but has not started."""
    where, found = meta.spec(pod)["nodeName"], list[Finding]()
    for name, driver, volume in _volumes(snapshot, pod):
        if storage.CONTROLLER_ATTACHES not in meta.annotations(snapshot.get("Node", "", where) or {}):
            break  # A hollow node needs no driver.
        finding = _unregistered(snapshot, pod, name, driver)
        if finding is None and volume and storage.needs_attachment(snapshot.get("CSIDriver", "", driver)):
            finding = _unattached(snapshot, pod, name, volume)
        if finding is not None:
            found.append(finding)
    return found


def _volumes(snapshot: Snapshot, pod: JsonObject) -> Iterator[tuple[str, str, JsonObject]]:
    """Yield each CSI volume's name in the pod, its driver, and its PV, which is empty for an inline volume."""
    for source in storage.used_volumes(pod):
        claim = snapshot.get(CLAIM, meta.namespace(pod), storage.pod_claim_name(pod, source) or "")
        volume = snapshot.get("PersistentVolume", "", storage.claim_volume(claim or {})) or {}
        if csi := source.get("csi") or storage.csi_source(volume):
            yield source.get("name", ""), csi.get("driver", ""), volume


def _unregistered(snapshot: Snapshot, pod: JsonObject, name: str, driver: str) -> Finding | None:
    where = meta.spec(pod)["nodeName"]
    names = [each["name"] for each in meta.spec(snapshot.get("CSINode", "", where) or {}).get("drivers") or ()]
    if driver in names or not snapshot.knows("CSINode", "", where):
        return None
    cause = f"its volume {name} needs the CSI driver {driver}, which is not registered on {where}"
    evidence = (f"drivers registered on that node: {listed(names) or 'none'}",)
    advice = "install the driver, or check why its pod is not running on that node"
    return Finding(Reason.STORAGE, subject(pod), cause, evidence, advice, _all_pods(snapshot))


def _attached_volume(attachment: JsonObject) -> list[str | None]:
    return [(meta.spec(attachment).get("source") or {}).get("persistentVolumeName")]


def _unattached(snapshot: Snapshot, pod: JsonObject, name: str, volume: JsonObject) -> Finding | None:
    where, csi = meta.spec(pod)["nodeName"], meta.spec(volume)["csi"]
    own = snapshot.get("VolumeAttachment", "", storage.attachment_name(csi["driver"], csi["volumeHandle"], where))
    if own is None:
        if storage.is_shared(volume):
            return None
        others = snapshot.index("VolumeAttachment", "", _attached_volume).get(meta.name(volume))
        return _taken(snapshot, pod, name, volume, others[0]) if others else None
    if meta.is_deleting(own):
        return _with_attacher(snapshot, pod, f"its volume {name} is still being detached from {where}", own)
    if meta.status(own).get("attached"):
        return None
    return _with_attacher(snapshot, pod, f"its volume {name} is not attached to {where}", own)


def _with_attacher(snapshot: Snapshot, pod: JsonObject, cause: str, attachment: JsonObject) -> Finding:
    driver = meta.spec(attachment).get("attacher")
    error = meta.status(attachment).get("detachError" if meta.is_deleting(attachment) else "attachError")
    if error:
        next_step = "fix the error above", about(snapshot, "describe", attachment)
        return Finding(Reason.STORAGE, subject(pod), cause, (f"{driver}: {error.get('message')}",), *next_step)
    asked = meta.metadata(attachment).get("deletionTimestamp") or meta.metadata(attachment).get("creationTimestamp")
    evidence = (f"the attacher of {driver} has not responded to a request made {snapshot.age(asked)} ago",)
    advice = "check that the attacher is running; a driver without one needs attachRequired: false in its CSIDriver"
    return Finding(Reason.STORAGE, subject(pod), cause, evidence, advice, _all_pods(snapshot))


def _taken(snapshot: Snapshot, pod: JsonObject, name: str, volume: JsonObject, attachment: JsonObject) -> Finding:
    other = meta.spec(attachment)["nodeName"]
    cause = f"its volume {name} is attached to {other} and can be attached to only one node"
    if meta.is_deleting(attachment):
        return _with_attacher(snapshot, pod, cause, attachment)
    if node.is_lost(snapshot, other):
        evidence = (f"{other} is down; a volume stays attached for six minutes after its pods are gone",)
        command = snapshot.kubectl("", "taint", "node", other, f"{OUT_OF_SERVICE}=nodeshutdown:NoExecute")
        return Finding(
            Reason.STORAGE,
            subject(pod),
            cause,
            evidence,
            "if that node is really powered off, mark it out of service",
            command,
        )
    users = [each for each in snapshot.pods_on(other) if storage.volume_claim(volume) in storage.pod_claim_keys(each)]
    if not users:
        next_step = "wait for it", about(snapshot, "wait", attachment, "--for=delete")
        return Finding(Reason.IN_PROGRESS, subject(pod), cause, (f"{other} has not unmounted it yet",), *next_step)
    advice = "stop that pod first; a Deployment with such a volume needs the Recreate strategy"
    evidence = (f"it is used there by {listed(map(subject, users))}",)
    return Finding(Reason.STORAGE, subject(pod), cause, evidence, advice, about(snapshot, "delete", users[0]))


# Claims


def of_bound(snapshot: Snapshot, claim: JsonObject) -> list[Finding]:
    """Return findings for a bound PVC's unfinished expansion or VolumeAttributesClass change."""
    found = [_growth(snapshot, claim)] if storage.is_growing(claim) else []
    wanted = meta.spec(claim).get("volumeAttributesClassName")
    if wanted and wanted != meta.status(claim).get("currentVolumeAttributesClassName"):
        found.append(_modification(snapshot, claim, wanted))
    return found


def _said(claim: JsonObject, *types: str) -> str:
    return next((str(each.get("message") or name) for name in types if (each := conditions.get(claim, name))), "")


def _growth(snapshot: Snapshot, claim: JsonObject) -> Finding:
    status, asked = meta.status(claim), meta.spec(claim)["resources"]["requests"]["storage"]
    sizes = f"it requests {asked} and has {(status.get('capacity') or {}).get('storage')}"
    state = storage.growth_state(claim)
    error = _said(claim, "ControllerResizeError", "NodeResizeError")
    if state == "ControllerResizeInfeasible":
        smaller = merge_patch(snapshot, claim, {"spec": {"resources": {"requests": {"storage": "SIZE"}}}})
        next_step = "request a smaller size that is still above its current capacity", smaller
        return Finding(
            Reason.STORAGE, subject(claim), "its volume cannot be expanded to that size", (sizes, error), *next_step
        )
    if conditions.is_true(claim, "FileSystemResizePending") and not error:
        is_used = meta.name(claim) in snapshot.index("Pod", meta.namespace(claim), storage.pod_claim_names)
        advice = (
            ("wait for the kubelet to resize the file system")
            if is_used
            else ("start a pod that uses it, so that the kubelet resizes the file system")
        )
        cause = "its volume has been expanded, but its file system has not been resized yet"
        return Finding(
            Reason.IN_PROGRESS, subject(claim), cause, (sizes,), advice, about(snapshot, "get", claim, "-w")
        )
    if error:
        next_step = "fix the error above", about(snapshot, "describe", claim)
        return Finding(Reason.STORAGE, subject(claim), "expanding its volume failed", (sizes, error), *next_step)
    if state or conditions.is_true(claim, "Resizing"):
        next_step = "wait for it", about(snapshot, "get", claim, "-w")
        return Finding(Reason.IN_PROGRESS, subject(claim), "its volume is being expanded", (sizes,), *next_step)
    next_step = "check that its driver's resizer is running", _all_pods(snapshot)
    return Finding(
        Reason.STORAGE, subject(claim), "the expansion of its volume has not started", (sizes,), *next_step
    )


def _modification(snapshot: Snapshot, claim: JsonObject, wanted: str) -> Finding:
    kind = "VolumeAttributesClass"
    if snapshot.lacks(kind, "", wanted):
        next_step = "create it, or fix volumeAttributesClassName", snapshot.kubectl("", "get", "vac")
        cause = f"its {kind} {wanted} does not exist"
        return Finding(Reason.MISSING, subject(claim), cause, (hint(wanted, snapshot.names(kind)),), *next_step)
    cause = f"its volume has not been modified to match {kind} {wanted}"
    if error := _said(claim, "ModifyVolumeError"):
        next_step = "choose a class that the driver supports", about(snapshot, "edit", claim)
        return Finding(Reason.STORAGE, subject(claim), cause, (error,), *next_step)
    if meta.status(claim).get("modifyVolumeStatus"):
        return Finding(
            Reason.IN_PROGRESS, subject(claim), cause, (), "wait for it", about(snapshot, "get", claim, "-w")
        )
    next_step = "check that its driver's resizer is running", _all_pods(snapshot)
    return Finding(Reason.STORAGE, subject(claim), cause, ("the modification has not started",), *next_step)


def of_populated(snapshot: Snapshot, claim: JsonObject) -> Finding | None:
    """Diagnose an unbound PVC whose data source needs a volume populator. Return None for other PVCs."""
    source = meta.spec(claim).get("dataSourceRef") or {}
    group, name, namespace = source.get("apiGroup") or "", source.get("name", ""), meta.namespace(claim)
    if not source or (group, source.get("kind")) in (snapshots.FROM_CLAIM, snapshots.FROM_SNAPSHOT):
        return None
    kind = kind_name(f"{group}/v1", source.get("kind", ""))
    if snapshot.lacks(kind, namespace, name):
        cause = f"its data source {named(kind, name)} does not exist"
        evidence = (hint(name, snapshot.names(kind, namespace)),)
        next_step = anew(snapshot, claim, "create the data source, or fix dataSourceRef")
        return Finding(Reason.MISSING, subject(claim), cause, evidence, *next_step)
    storage_class = snapshot.get("StorageClass", "", storage.claim_class(claim)) or {}
    if storage.waits_for_consumer(storage_class) and not storage.selected_node(claim):
        return None
    cause = f"no volume populator has populated it from {named(kind, name)} yet"
    advice = f"check that a populator for {source.get('kind')} is running; provisioners ignore such PVCs"
    return Finding(Reason.STORAGE, subject(claim), cause, (), advice, _all_pods(snapshot))
