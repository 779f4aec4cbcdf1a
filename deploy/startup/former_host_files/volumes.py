"""Finds the `hostPath` and `local` volumes that a node's pods use or may come to use."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from argosy._kube.objects import meta, storage, times
from argosy._kube.objects.types import JsonObject
from argosy._kube.scheduling import lost_volumes, node_affinity, uncopied_volumes, volume_binding
from argosy._kube.scheduling.uncopied_volumes import Volume
from argosy._sdk.client import Client


@dataclass(frozen=True)
class Objects:
    """The objects of a cluster that name volumes. A workload counts even while it has no pods."""

    nodes: Sequence[JsonObject]
    pods: Sequence[JsonObject] = ()
    persistent_volumes: Sequence[JsonObject] = ()
    daemon_sets: Sequence[JsonObject] = ()
    other_workloads: Sequence[JsonObject] = ()


async def read_objects(api: Client) -> Objects:
    """Return the objects of a cluster that name volumes. Raises ApiError."""
    kinds = (api.deployments, api.replicasets, api.replicationcontrollers, api.statefulsets, api.cronjobs, api.jobs)
    return Objects(
        (await api.nodes.list()).items,
        (await api.pods.list(namespace="")).items,
        (await api.persistentvolumes.list()).items,
        (await api.daemonsets.list(namespace="")).items,
        [each for kind in kinds for each in (await kind.list(namespace="")).items],
    )


def find_volumes(objects: Objects, node: str, seen_until_s: float) -> dict[str, Volume]:
    """Return the volumes of a node by path, as far as their objects existed at this time."""
    labels = next((meta.labels(each) for each in objects.nodes if meta.name(each) == node), {})
    found: dict[str, Volume] = {}

    def add(owner: JsonObject, path: str, *, holds_data: bool, is_running: bool) -> None:
        path = uncopied_volumes.normalize(path)
        created_s = times.parse_rfc3339(meta.metadata(owner)["creationTimestamp"])
        if uncopied_volumes.may_lack_files(path) and created_s <= seen_until_s:
            volume = found.setdefault(path, Volume())
            volume.holds_data |= holds_data
            volume.is_in_use |= holds_data and is_running

    running_claims = set[str]()
    for owner, pod, is_of_node in _list_pods(objects):
        assigned = meta.spec(pod).get("nodeName")
        if not (assigned == node if assigned else node_affinity.node_matches_pod(pod, labels, node)):
            continue
        is_running = meta.status(pod).get("phase") == "Running"
        if is_running:
            running_claims.update(f"{meta.namespace(pod)}/{name}" for name in storage.pod_pvc_names(pod))
        for source in filter(None, (each.get("hostPath") for each in storage.used_volumes(pod))):
            add(owner, source["path"], holds_data=not is_of_node, is_running=is_running)
    place = volume_binding.NodeTopology(node, labels)
    for each in objects.persistent_volumes:
        if (data := lost_volumes.find_pv_data(each)) and volume_binding.matches_node_affinity(each, place):
            add(each, data.path, holds_data=True, is_running=storage.bound_pvc_key(each) in running_claims)
    return found


def _list_pods(objects: Objects) -> Iterator[tuple[JsonObject, JsonObject, bool]]:
    """Yield (object, the pod or pod template in it, whether that sets a node up)."""
    for pod in objects.pods:
        yield pod, pod, lost_volumes.sets_node_up(pod)
    for each in objects.daemon_sets:
        yield each, meta.spec(each)["template"], True
    for each in objects.other_workloads:
        # The ReplicaSets of a Deployment and the Jobs of a CronJob mostly have templates that were replaced.
        if (meta.controller_of(each) or {}).get("kind") not in ("Deployment", "CronJob"):
            yield each, meta.spec(meta.spec(each).get("jobTemplate") or each).get("template") or {}, False
