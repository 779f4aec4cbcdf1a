"""Corrects the advice for a pod whose workload already has a newer template, but does not replace the pod."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Final

from argosy._base.well_known import REVISION_ANNOTATION
from argosy._diagnosis.why.explanation import Finding, FindingReason
from argosy._diagnosis.why.rules.any_kind.warnings import last_change_s
from argosy._diagnosis.why.rules.phrases import (
    find_outliving_object,
    format_list,
    format_object_name,
    kubectl_command,
    pod_template_owner,
)
from argosy._diagnosis.why.rules.progress.step import creation_s
from argosy._diagnosis.why.snapshot import Snapshot, object_kind
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject

_CONTAINER_LISTS: Final = ("initContainers", "containers")
_RELEVANT_FIELDS: Final[Mapping[FindingReason, tuple[str, ...]]] = {
    FindingReason.IMAGE: ("image", "imagePullPolicy", "imagePullSecrets", *_CONTAINER_LISTS),
    FindingReason.MISSING: ("env", "envFrom", "volumes", "volumeMounts", *_CONTAINER_LISTS),
}
"""The fields whose change can fix a problem. For any other reason, every field can."""


def is_old_replica_set(deployment: JsonObject, replica_set: JsonObject) -> bool:
    """Return whether a ReplicaSet holds an earlier template of its Deployment."""
    own, current = (meta.annotations(each).get(REVISION_ANNOTATION) for each in (replica_set, deployment))
    return bool(own and current) and own != current


def _template_spec(obj: JsonObject) -> JsonObject:
    if object_kind(obj) == "Pod":
        return meta.spec(obj)
    holder = meta.spec(obj).get("jobTemplate") or obj
    return meta.spec(meta.spec(holder).get("template") or {})


def _is_within(wanted: object, actual: object) -> bool:
    """Return whether `actual` has all of `wanted`. Admission and defaulting add to a pod what its template lacks."""
    if isinstance(wanted, dict) and isinstance(actual, dict):
        return all(_is_within(value, actual.get(key)) for key, value in wanted.items())
    if isinstance(wanted, list) and isinstance(actual, list):
        return all(any(_is_within(each, other) for other in actual) for each in wanted)
    return wanted == actual or not (wanted or actual)


def _changed_fields(new: JsonObject, old: JsonObject, *, is_template: bool) -> list[str]:
    """Return the fields in which the pod spec `new` differs from `old`, which is a template's or else a pod's."""

    def compare(left: JsonObject, right: JsonObject) -> list[str]:
        if is_template:
            return [key for key in {**left, **right} if left.get(key) != right.get(key)]
        return [key for key, value in left.items() if not _is_within(value, right.get(key))]

    found = [key for key in compare(new, old) if key not in _CONTAINER_LISTS]
    for field in _CONTAINER_LISTS:
        before, after = ({each.get("name"): each for each in spec.get(field) or ()} for spec in (old, new))
        if after.keys() - before.keys() or (is_template and before.keys() - after.keys()):
            found.append(field)
        found += [key for name in after.keys() & before.keys() for key in compare(after[name], before[name])]
    return sorted(set(found))


def _find_changes(snapshot: Snapshot, pod: JsonObject, source: JsonObject, holder: JsonObject) -> list[str]:
    """Return the fields that have changed in the template of `source` since `holder` was made from it."""
    if object_kind(source) == "Deployment":
        holder = snapshot.get("ReplicaSet", meta.namespace(pod), (meta.controller_of(pod) or {})["name"]) or holder
    elif meta.generation(source) < 2 or 0 < last_change_s(source) < creation_s(holder):
        return []  # Any difference is the work of an admission webhook.
    changed = _changed_fields(
        _template_spec(source), _template_spec(holder), is_template=object_kind(holder) != "Pod"
    )
    if not (revision := meta.status(source).get("updateRevision")):
        return changed
    # A StatefulSet's revision also shows a field's removal, which a comparison with the pod misses.
    return [] if revision == meta.labels(pod).get("controller-revision-hash") else changed or ["template"]


def correct_advice(snapshot: Snapshot, pod: JsonObject, findings: list[Finding]) -> list[Finding]:
    """Return a pod's findings. Where its template has changed in a way that matters, they advise replacing it."""
    own = [each for each in findings if each.subject == format_object_name(pod)]
    if not own or meta.is_deleting(pod) or (source := pod_template_owner(snapshot, pod)) is pod:
        return findings
    holder, name = find_outliving_object(snapshot, pod), format_object_name(source)
    if object_kind(source) == "Job" or (holder is None and object_kind(source) not in ("Deployment", "CronJob")):
        return findings
    if object_kind(source) == "Deployment":
        verb = "rollout resume" if meta.spec(source).get("paused") else "rollout status"
        next_step = f"let the rollout of {name} replace it", kubectl_command(snapshot, verb, source)
    elif holder is None:
        holder = snapshot.get("Job", meta.namespace(pod), (meta.controller_of(pod) or {})["name"]) or pod
        words = "create", "job", "NAME", f"--from={name}"
        next_step = "try the new template with a new Job", snapshot.kubectl_command(meta.namespace(pod), *words)
    else:
        is_blocking = meta.spec(source).get("concurrencyPolicy") == "Forbid"
        why = "keeps new Jobs from starting" if is_blocking else "is not updated"
        advice = f"delete {format_object_name(holder)}, which has the old template and {why}"
        next_step = advice, kubectl_command(snapshot, "delete", holder)
    changed = _find_changes(snapshot, pod, source, holder or pod)
    fact = f"it was made from an earlier template of {name}, which has changed since: {format_list(changed)}"
    return [
        replace(each, evidence=(*each.evidence, fact), advice=next_step[0], command=next_step[1])
        if each in own and set(changed) & set(_RELEVANT_FIELDS.get(each.reason, changed))
        else each
        for each in findings
    ]
