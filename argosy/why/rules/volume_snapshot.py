"""Explains why a VolumeSnapshot is not ready or not deleted, and why a PVC waits for its data source."""

from __future__ import annotations

from typing import Final

from argosy.objects import conditions, meta, snapshots
from argosy.objects.types import JsonObject
from argosy.why.explanation import Finding, Reason
from argosy.why.rules.phrases import Verdict, about, hint, listed, subject
from argosy.why.snapshot import Snapshot, kind_of

KIND: Final = "VolumeSnapshot"
CONTENT: Final = "VolumeSnapshotContent"
CLAIM: Final = "PersistentVolumeClaim"


def judge(snapshot: Snapshot, obj: JsonObject) -> Verdict:
    if snapshots.is_ready(obj):
        return Verdict("ready to use")
    return Verdict("not ready", [_unready(snapshot, obj)])


def _unready(snapshot: Snapshot, obj: JsonObject) -> Finding:
    claim, space = snapshots.source(obj, "persistentVolumeClaimName"), meta.namespace(obj)
    content = snapshot.get(CONTENT, "", snapshots.content_name(obj))
    if content is None and "creationTime" not in meta.status(obj) and snapshot.lacks(CLAIM, space, claim):
        evidence = (hint(claim, snapshot.names(CLAIM, space)),)
        next_step = "recreate the snapshot from an existing PVC", snapshot.kubectl(space, "get", "pvc")
        return Finding(Reason.MISSING, subject(obj), f"its PVC {claim} does not exist", evidence, *next_step)
    if message := snapshots.error_message(obj):
        cause, advice = "the snapshot cannot be taken", "fix the error above; the snapshot is retried automatically"
        if "creationTime" in meta.status(obj):
            cause, advice = "it cannot be used", "if its data is lost, delete it and take another snapshot"
        return Finding(Reason.STORAGE, subject(obj), cause, (message,), advice, about(snapshot, "describe", obj))
    age = (f"it was created {snapshot.age(meta.metadata(obj).get('creationTimestamp'))} ago",)
    if not meta.status(obj):
        advice = "if no snapshot-controller is running, install the snapshots add-on"
        cause = "no snapshot controller has processed it"
        return Finding(Reason.STORAGE, subject(obj), cause, age, advice, about(snapshot, "describe", obj))
    if away := _node_away(snapshot, obj, content):
        return away
    cause = f"{meta.spec(content or {}).get('driver') or 'its driver'} has not taken the snapshot yet"
    next_step = "wait for it", about(snapshot, "wait", obj, "--for=jsonpath={.status.readyToUse}=true")
    return Finding(Reason.IN_PROGRESS, subject(obj), cause, age, *next_step)


def _node_away(snapshot: Snapshot, obj: JsonObject, content: JsonObject | None) -> Finding | None:
    name = snapshots.local_node(content or {})
    node = snapshot.get("Node", "", name)
    if node is None or conditions.is_true(node, "Ready"):
        return None
    next_step = "bring that node back", snapshot.why("", subject(node))
    return Finding(Reason.STORAGE, subject(obj), f"its data is on {name}, which is not Ready", (), *next_step)


def of_claim(snapshot: Snapshot, claim: JsonObject) -> list[Finding]:
    """Return the problems with an unbound PVC's data source."""
    source = snapshots.data_source(claim)
    if source is None or source[0] not in (snapshots.FROM_CLAIM, snapshots.FROM_SNAPSHOT):
        return []
    kind, (space, name) = source[0][1], meta.split_key(source[1])
    if snapshot.lacks(kind, space, name):
        evidence = (hint(name, snapshot.names(kind, space)),)
        next_step = (
            "create it, or recreate the PVC with another data source",
            snapshot.kubectl(space, "get", kind.lower()),
        )
        cause = f"its data source, {kind} {name}, does not exist"
        return [Finding(Reason.MISSING, subject(claim), cause, evidence, *next_step)]
    found = snapshot.get(kind, space, name) if kind == KIND else None
    if found is None:
        return []
    away = _node_away(snapshot, found, snapshot.get(CONTENT, "", snapshots.content_name(found)))
    return [away] if away else list(judge(snapshot, found).findings)


def _sources(claim: JsonObject) -> list[tuple[object, str]]:
    kinds = snapshots.FROM_SNAPSHOT, snapshots.FROM_CLAIM
    return [(kind, key) for kind in kinds for key in snapshots.source_keys(claim, kind)]


def _awaited_claim(taken: JsonObject) -> list[str]:
    return [] if snapshots.is_ready(taken) else [snapshots.source(taken, "persistentVolumeClaimName")]


def held(snapshot: Snapshot, obj: JsonObject) -> Finding | None:
    """Return what blocks the deletion of a snapshot or PVC: pending copies of it, or the removal of its data."""
    space, is_snapshot = meta.namespace(obj), kind_of(obj) == KIND
    waiting: list[JsonObject] = []
    if is_snapshot or snapshots.CLONING_PROTECTION in meta.finalizers(obj):
        kind = snapshots.FROM_SNAPSHOT if is_snapshot else snapshots.FROM_CLAIM
        waiting += snapshot.index(CLAIM, space, _sources).get((kind, meta.key(obj)), ())
    if snapshots.CLAIM_PROTECTION in meta.finalizers(obj):
        waiting += snapshot.index(KIND, space, _awaited_claim).get(meta.name(obj), ())
    if waiting:
        next_step = (
            "it will be removed once that object is ready or deleted",
            snapshot.why(space, subject(waiting[0])),
        )
        cause = f"it is still the data source of {listed(map(subject, waiting))}"
        return Finding(Reason.FINALIZER, subject(obj), cause, (), *next_step)
    content = snapshot.get(CONTENT, "", snapshots.content_name(obj)) if is_snapshot else None
    if content is None or not meta.is_deleting(content):
        return None
    cause = f"{meta.spec(content).get('driver')} has not removed its data yet"
    evidence = (snapshots.error_message(content),)
    next_step = "check its VolumeSnapshotContent", about(snapshot, "describe", content)
    return _node_away(snapshot, obj, content) or Finding(Reason.FINALIZER, subject(obj), cause, evidence, *next_step)
