"""Collects what is worth mentioning about an object without making it unhealthy, such as a single eviction."""

from typing import Final

from argosy._base import component_pods
from argosy._diagnosis.why.explanation import FindingReason
from argosy._diagnosis.why.rules import faults, start_errors, workload
from argosy._diagnosis.why.rules.any_kind.warnings import RECENT_S
from argosy._diagnosis.why.rules.container import ContainerDiagnoser, build_container_diagnosers, get_container_state
from argosy._diagnosis.why.rules.kills import evictions, oom_kills
from argosy._diagnosis.why.rules.networking import service
from argosy._diagnosis.why.rules.observed import failures, permissions
from argosy._diagnosis.why.rules.phrases import format_object_name, pluralize
from argosy._diagnosis.why.snapshot import Snapshot, object_kind, to_unix_seconds
from argosy._kube.objects import conditions, meta
from argosy._kube.objects.types import JsonObject

_WORKLOADS: Final = ("Deployment", "StatefulSet", "DaemonSet", "ReplicaSet", "ReplicationController", "Job")


def list_notes(
    snapshot: Snapshot, obj: JsonObject, reported: set[FindingReason], *, is_named: bool = False
) -> list[str]:
    """Return the notes about a pod or a workload, except those that findings for the `reported` reasons cover.

    Notes that cost requests of their own are made only for an object that `is_named` by the user.
    """
    kind = object_kind(obj)
    if kind == "CronJob":
        jobs = workload.list_jobs(snapshot, obj)
        return list_notes(snapshot, jobs[-1], reported, is_named=is_named) if jobs else []
    if kind == "Service":
        return [
            note
            for pod in service.selected_pods(snapshot, obj)[:is_named]
            for note in _describe_ready_pod(snapshot, pod)
        ]
    if kind == "Pod" and not component_pods.is_component_pod(obj):
        pods = current = [obj]
    elif kind in _WORKLOADS and not component_pods.is_component_workload(kind, obj):
        pods, current = workload.list_pods(snapshot, obj), workload.list_pods(snapshot, obj, current_only=True)
    else:
        return []
    notes = []
    if kind in ("Pod", "Job"):
        notes += [note for pod in pods for note in evictions.describe_cut_short(snapshot, pod)]
    if kind != "Pod" and not notes and FindingReason.EVICTED not in reported:
        notes += [evictions.describe(snapshot, each) for each in workload.find_evictions(snapshot, obj)]
    if FindingReason.OUT_OF_MEMORY not in reported:
        notes += [each.text for each in oom_kills.find_kills(snapshot, current)]
    notes += [note for pod in current[:1] for note in _describe_ready_pod(snapshot, pod)]
    if is_named:
        notes += [note for pod in current[:1] for note in _describe_unapplied_changes(snapshot, pod)]
    return [*notes, *_describe_held_rollout(obj)]


def _describe_ready_pod(snapshot: Snapshot, pod: JsonObject) -> list[str]:
    """Return notes about the faults on a ready pod, and about what it has lately failed to reach or was refused."""
    ready = conditions.get(pod, "Ready") or {}
    if ready.get("status") != "True":
        return []
    # Timestamps are rounded down to seconds.
    since_s = max(to_unix_seconds(ready.get("lastTransitionTime")) + 1, snapshot.now - RECENT_S)
    found = [each.text for each in faults.suspect_pod_faults(snapshot, pod)]
    found = found or list(failures.describe_lasting(snapshot, pod, since_s))
    # A program without a probe is ready at once, and may make its only attempt within the same second.
    found += permissions.describe_lasting(snapshot, pod, snapshot.now - RECENT_S)
    return [f"{format_object_name(pod)} is ready, but {each}" for each in found]


def _describe_unapplied_changes(snapshot: Snapshot, pod: JsonObject) -> list[str]:
    """Return notes about a resize, and about changes to ConfigMaps, that have not reached a running pod."""
    name, notes = format_object_name(pod), []
    if resize := conditions.get(pod, "PodResizePending"):
        notes.append(f"the resize of {name} is {resize.get('reason')}: {resize.get('message')}")
    for container in build_container_diagnosers(snapshot, pod):
        started_s = to_unix_seconds((get_container_state(container.status, "running") or {}).get("startedAt"))
        if not started_s:
            continue
        for source, how in _list_copied_config_maps(container).items():
            writes = meta.metadata(snapshot.get("ConfigMap", meta.namespace(pod), source) or {}).get("managedFields")
            times = [each.get("time") for each in writes or () if "f:data" in (each.get("fieldsV1") or ())]
            if max(map(to_unix_seconds, times), default=0.0) > started_s:
                notes.append(
                    f"ConfigMap {source} was changed after {container.display_name} of {name} started, and {how} "
                    "are not updated until a restart"
                )
    return notes


def _list_copied_config_maps(container: ContainerDiagnoser) -> dict[str, str]:
    """Return the ConfigMaps that a container reads only when it starts, each with the way in which it does."""
    spec = container.spec
    refs = [each.get("configMapRef") for each in spec.get("envFrom") or ()]
    refs += [(each.get("valueFrom") or {}).get("configMapKeyRef") for each in spec.get("env") or ()]
    found = {each.get("name", ""): "environment variables" for each in refs if each}
    for mount in spec.get("volumeMounts") or ():
        if mount.get("subPath") and (source := start_errors.find_volume(container.pod, mount).get("configMap")):
            found[source.get("name", "")] = "files mounted with subPath"
    return found


def _describe_held_rollout(obj: JsonObject) -> list[str]:
    """Return a note if a StatefulSet's or DaemonSet's updateStrategy keeps pods on an earlier template."""
    status, strategy = meta.status(obj), meta.spec(obj).get("updateStrategy") or {}
    total = status.get("currentNumberScheduled") or status.get("replicas") or 0
    old = total - (status.get("updatedNumberScheduled") or status.get("updatedReplicas") or 0)
    partition = (strategy.get("rollingUpdate") or {}).get("partition")
    if old <= 0 or not (partition or strategy.get("type") == "OnDelete"):
        return []
    why = f"its partition is {partition}" if partition else "its updateStrategy OnDelete replaces only deleted pods"
    return [f"{format_object_name(obj)} keeps {pluralize(old, 'pod')} on an earlier template, because {why}"]
