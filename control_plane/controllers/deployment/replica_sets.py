"""Pure helpers for a Deployment's ReplicaSets: finding the new one, summing replicas and computing annotations.

Upstream: `pkg/controller/deployment/util/deployment_util.go`.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from argosy.control_plane.controllers.common.equality import bare
from argosy.control_plane.controllers.common.workloads import wanted_replicas
from argosy.control_plane.controllers.deployment.strategy import limits
from argosy.objects import meta
from argosy.objects.types import JsonObject

REVISION = "deployment.kubernetes.io/revision"
REVISION_HISTORY = "deployment.kubernetes.io/revision-history"
DESIRED_REPLICAS = "deployment.kubernetes.io/desired-replicas"
MAX_REPLICAS = "deployment.kubernetes.io/max-replicas"
TEMPLATE_HASH = "pod-template-hash"
LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"
ROLLBACK_TO = "deprecated.deployment.rollback.to"
NOT_COPIED = (LAST_APPLIED, REVISION, REVISION_HISTORY, DESIRED_REPLICAS, MAX_REPLICAS, ROLLBACK_TO)
MAX_HISTORY_CHARS = 2000


class Scale(NamedTuple):
    replica_set: JsonObject
    replicas: int


def available(replica_set: JsonObject) -> int:
    return int(meta.status(replica_set).get("availableReplicas", 0))


def total_wanted(sets: Sequence[JsonObject]) -> int:
    return sum(wanted_replicas(each) for each in sets)


def total(sets: Sequence[JsonObject], field: str) -> int:
    return sum(int(meta.status(each).get(field, 0)) for each in sets)


def annotated_replicas(replica_set: JsonObject, annotation: str) -> int | None:
    try:
        return int(meta.annotations(replica_set)[annotation])
    except (KeyError, ValueError):
        return None


def revision(obj: JsonObject) -> int:
    return annotated_replicas(obj, REVISION) or 0


def by_creation(sets: Sequence[JsonObject]) -> list[JsonObject]:
    """Return the ReplicaSets sorted oldest first."""
    return sorted(sets, key=lambda each: (str(meta.metadata(each).get("creationTimestamp", "")), meta.name(each)))


def active(sets: Sequence[JsonObject]) -> list[JsonObject]:
    """Return the ReplicaSets whose spec.replicas is above zero."""
    return [each for each in sets if wanted_replicas(each) > 0]


def same_template(a: JsonObject, b: JsonObject) -> bool:
    """Return whether two pod templates are equal, ignoring the pod-template-hash label."""
    return _without_hash(a) == _without_hash(b)


def _without_hash(template: JsonObject) -> object:
    metadata = template.get("metadata") or {}
    labels = {key: value for key, value in (metadata.get("labels") or {}).items() if key != TEMPLATE_HASH}
    return bare({**template, "metadata": {**metadata, "labels": labels}})


def split(deployment: JsonObject, sets: Sequence[JsonObject]) -> tuple[JsonObject | None, list[JsonObject]]:
    """Return (the ReplicaSet with the current template, all others). If several match, the oldest is the new one."""
    template = meta.spec(deployment)["template"]
    ordered = by_creation(sets)
    new = next((each for each in ordered if same_template(meta.spec(each)["template"], template)), None)
    return new, [each for each in ordered if new is None or meta.uid(each) != meta.uid(new)]


def replica_annotations(deployment: JsonObject) -> dict[str, str]:
    target = wanted_replicas(deployment)
    return {DESIRED_REPLICAS: str(target), MAX_REPLICAS: str(target + limits(deployment)[0])}


def new_set_annotations(deployment: JsonObject, new: JsonObject | None, revision_: int) -> dict[str, str]:
    """Return the new ReplicaSet's annotations: the Deployment's own, the replica counts, revision and history."""
    result = dict(meta.annotations(new)) if new is not None else {}
    result |= {key: text for key, text in meta.annotations(deployment).items() if key not in NOT_COPIED}
    before = result.get(REVISION, "")
    old_revision = int(before) if before.isdecimal() else 0
    if old_revision < revision_:
        result[REVISION] = str(revision_)
        if before:
            history = [part for part in result.get(REVISION_HISTORY, "").split(",") if part]
            if before not in history:
                history.append(before)
            while len(",".join(history)) > MAX_HISTORY_CHARS:
                history.pop(0)
            result[REVISION_HISTORY] = ",".join(history)
    return result | (replica_annotations(deployment) if new is None else {})


def expired_history(deployment: JsonObject, old: Sequence[JsonObject]) -> list[JsonObject]:
    """Return the old, empty ReplicaSets that exceed revisionHistoryLimit, lowest revision first."""
    limit = meta.spec(deployment).get("revisionHistoryLimit")
    if limit is None:
        return []
    alive = [each for each in old if not meta.is_deleting(each)]
    surplus = len(alive) - int(limit)
    lowest_first = sorted(by_creation(alive), key=revision)[: max(0, surplus)]
    return [each for each in lowest_first if _is_empty(each)]


def _is_empty(replica_set: JsonObject) -> bool:
    status = meta.status(replica_set)
    if status.get("replicas") or wanted_replicas(replica_set):
        return False
    return meta.generation(replica_set) <= int(status.get("observedGeneration", 0))
