"""Explains the requests that were lost with a node, a zone or a killed pod, from where the replicas ran."""

from collections.abc import Iterator, Sequence

from argosy._base.well_known import ZONE_LABEL
from argosy._diagnosis.traffic import patches
from argosy._diagnosis.traffic.findings import Cause, Edit, Fix
from argosy._diagnosis.traffic.own_data import list_own_volumes
from argosy._diagnosis.traffic.samples import Request
from argosy._diagnosis.traffic.scene import PROXY_LAG_S, Explained, Loss, Scene, format_seconds, group, shorten
from argosy._diagnosis.traffic.timelines import PodTimeline
from argosy._diagnosis.why.rules.phrases import format_list
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject


def describe_loss(scene: Scene, pod: PodTimeline, loss: Loss) -> Cause | None:
    """Say why a loss took every pod of this pod's workload, or return None if it did not."""
    pods = [each for each in scene.pods_of(pod.workload) if each.existed(loss.begun_s) and each.node]
    if not all(scene.find_loss(each, loss.begun_s) for each in pods):
        return None
    if len(pods) <= 1:
        return describe_one_replica(scene, pod, f"it was lost with {pod.node}" if loss.nodes else "it was killed")
    nodes = sorted({each.node for each in pods})
    if not loss.nodes or (len(nodes) > 1 and len({each.zone or each.node for each in pods}) > 1):
        return None
    place = f"on {nodes[0]}" if len(nodes) == 1 else f"in {pod.zone}"
    place += f" in {pod.zone}" if len(nodes) == 1 and len(loss.nodes) > 1 and pod.zone else ""
    why, _ = _explain_placement(meta.spec(pod.pod), patches.HOSTNAME_LABEL if len(nodes) == 1 else ZONE_LABEL)
    text = f"all {len(pods)} replicas of {shorten(pod.workload)} ran {place}, which was lost: {why}"
    if all(meta.name(node) in loss.nodes for node in scene.nodes) and scene.nodes:
        text = (
            f"all {len(pods)} replicas of {shorten(pod.workload)} ran {place}, which was lost: there is no other node"
        )
        return Cause("replicas-in-one-place", pod.workload, text, "Add nodes, and spread the replicas over them.")
    return propose_spread(scene, pod, text)


def propose_spread(scene: Scene, pod: PodTimeline, text: str, shared: JsonObject | None = None) -> Cause:
    """Return the cause for replicas that are not kept apart. `shared` selects those of several workloads."""
    is_on_node = any(each.is_on_node for each in list_own_volumes(pod.pod, pod.workload))
    spread = "Add a topology spread constraint."
    if meta.spec(pod.pod).get("topologySpreadConstraints"):
        spread = "Let its topology spread constraints cover nodes and zones, with maxSkew: 1 and DoNotSchedule."
    if patches.has_volume_claim(pod) or is_on_node:
        advice = f"{spread} Its volumes may tie the pods to where they are, so move those too."
        return Cause("replicas-in-one-place", pod.workload, text, advice)
    _, unpin = _explain_placement(meta.spec(pod.pod), patches.HOSTNAME_LABEL)
    what = f"add topology spread constraints to {pod.workload}"
    if meta.spec(pod.pod).get("topologySpreadConstraints"):
        what = f"tighten the topology spread constraints of {pod.workload}"
    if unpin:
        what += ", and do not pin it to one place"
    fix = patches.fix_template(pod.workload, what, {**unpin, **patches.build_spread(scene, pod, shared)})
    return Cause("replicas-in-one-place", pod.workload, text, "" if fix else spread, fix)


def _explain_placement(spec: JsonObject, key: str) -> tuple[str, JsonObject]:
    """Return what in a pod spec let its replicas gather, and the patch that removes a pin, if there is one."""
    affinity, required = spec.get("affinity") or {}, "requiredDuringSchedulingIgnoredDuringExecution"
    places = patches.HOSTNAME_LABEL, ZONE_LABEL
    if pinned := [each for each in spec.get("nodeSelector") or () if each in places]:
        return f"its nodeSelector names one {pinned[0]}", {"nodeSelector": dict.fromkeys(pinned)}
    terms = ((affinity.get("nodeAffinity") or {}).get(required) or {}).get("nodeSelectorTerms") or ()
    if any(each["key"] in places for term in terms for each in term.get("matchExpressions") or ()):
        return "its required node affinity names that place", {"affinity": {"nodeAffinity": {required: None}}}
    if (affinity.get("podAffinity") or {}).get(required):
        return "its required pod affinity keeps them together", {"affinity": {"podAffinity": {required: None}}}
    if spec.get("nodeSelector") or terms:
        return "it may run only on some nodes, and nothing spread it over those", {}
    spread = [each["topologyKey"] for each in spec.get("topologySpreadConstraints") or ()]
    if key in spread:
        return "its topology spread constraint did not keep them apart", {}
    if spread or affinity.get("podAntiAffinity"):
        return f"nothing requires them to be in different {'zones' if key == ZONE_LABEL else 'places'}", {}
    drawn = (
        ", and its affinity draws them together"
        if affinity.get("podAffinity") or affinity.get("nodeAffinity")
        else ""
    )
    return f"it has no topology spread constraint or anti-affinity{drawn}", {}


def describe_one_replica(scene: Scene, pod: PodTimeline, happened: str) -> Cause:
    """Return the cause for a workload whose only pod went away, as `happened` says."""
    workload, text = pod.workload, f"{shorten(pod.workload)} has one replica, and {happened}"
    is_serving = any(workload in each for each in scene.serving.values())
    is_last = not scene.upstream.get(workload) and any(workload in each for each in scene.upstream.values())
    # A second copy of a database or a cache would split its data. What others call and calls nothing may be one.
    if (data := describe_data(scene, pod)) or is_last or not is_serving or not workload.startswith("deployment/"):
        return Cause("one-replica", workload, text, advise_on_only_pod(scene, workload, data))
    scale = Edit(workload, {"spec": {"replicas": 2, "template": {"spec": patches.build_spread(scene, pod)}}})
    edits = scale, patches.build_pdb_edit(scene, pod)
    what = f"run 2 replicas of {workload}, spread out and with a PDB, unless it keeps data in its memory or container"
    return Cause("one-replica", workload, text, fix=Fix(what, edits))


def advise_on_only_pod(scene: Scene, workload: str, data: str | None) -> str:
    """Return the advice for a workload with one pod that may keep data. `data` is what `describe_data` says."""
    advice = "Run a second replica, in a way that keeps its data consistent" + (f": {data}." if data else ".")
    if workload not in scene.possible_singletons:
        return advice
    return (
        f"If it is meant to have one pod and to be down while that restarts, list {workload} under `singletons` in "
        f"the check file, or pass `--singleton {workload}`. Otherwise, {advice[0].lower()}{advice[1:]}"
    )


def describe_data(scene: Scene, pod: PodTimeline) -> str | None:
    """Say which data a further pod beside this one would lack, or write to at the same time, if any."""
    if patches.has_volume_claim(pod):
        return "it has a PVC"
    for volume in list_own_volumes(pod.pod, pod.workload):
        # Replicas that already run side by side cannot rely on an emptyDir.
        if volume.is_on_node or scene.count_replicas(pod.workload) <= 1:
            return str(volume)
    return None


def explain_lost_pods(scene: Scene, lost: Sequence[Request]) -> Iterator[Explained]:
    """Explain the requests that went to a lost pod before Kubernetes had noticed. No manifest prevents those."""
    hits = [
        (pod, loss, request)
        for request in lost
        if (pod := scene.find_pod(request))
        and (loss := scene.find_loss(pod, request.ended_s) or scene.find_loss(pod, request.sent_s))
    ]
    for (workload, _), same in group(hits, lambda hit: (hit[0].workload, hit[1].begun_s)).items():
        loss, pods = same[0][1], {pod.name: pod for pod, _, _ in same}
        total = sum(each.existed(loss.begun_s) for each in scene.pods_of(workload))
        places = format_list(sorted({f"{pod.node} in {pod.zone}" if pod.zone else pod.node for pod in pods.values()}))
        removals = [
            at_s for pod in pods.values() for at_s, is_up in pod.endpoint if not is_up and at_s > loss.begun_s
        ]
        last_s = max(request.sent_s for _, _, request in same)
        until = "Kubernetes had not yet removed them from the endpoints"
        if removals and max(removals) <= last_s + PROXY_LAG_S:
            until = (
                f"they stayed endpoints for {format_seconds(max(removals) - loss.begun_s)}, until Kubernetes noticed"
            )
        text = f"{len(pods)} of {total} replicas of {shorten(workload)} were lost on {places}, and {until}"
        advice = "Every cluster loses these requests. Let clients retry them, with a short timeout for connecting."
        yield Explained(Cause("sent-to-lost-pods", workload, text, advice), [request for _, _, request in same])
