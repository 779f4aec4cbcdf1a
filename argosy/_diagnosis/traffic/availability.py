"""Explains the requests that were lost while a workload had no pod: its replicas, strategy, PDB or placement."""

import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import islice

from argosy._diagnosis.traffic import patches, placement
from argosy._diagnosis.traffic.findings import Cause, Edit, Fix
from argosy._diagnosis.traffic.samples import Request
from argosy._diagnosis.traffic.scene import PROXY_LAG_S, SLACK_S, Explained, Scene, format_seconds, group, shorten
from argosy._diagnosis.traffic.timelines import PodTimeline
from argosy._kube.objects import conditions, helm_hooks, meta
from argosy._kube.objects.intstr import resolve_int_or_percent


@dataclass(frozen=True)
class Gap:
    """A period in which a workload had no pod that was ready and staying."""

    workload: str
    begun_s: float
    ended_s: float
    last: PodTimeline
    """The pod whose departure began it."""

    def __str__(self) -> str:
        if self.ended_s == math.inf:
            return "no pod was ready afterwards"
        return f"no pod was ready for {format_seconds(self.ended_s - self.begun_s)}"


def find_gaps(scene: Scene, workload: str) -> list[Gap]:
    """Return the periods in which a workload that had been serving could not."""
    pods = scene.pods_of(workload)
    times = {at_s for pod in pods for at_s in (*(each for each, _ in pod.ready), pod.deleted_s) if at_s is not None}
    times |= {at_s for loss in scene.losses for at_s in (loss.begun_s, math.nextafter(loss.ended_s, math.inf))}
    gaps: list[Gap] = []
    before: list[PodTimeline] = []
    for at_s in sorted(times):
        alive = [pod for pod in pods if pod.was_ready(at_s) and pod.existed(at_s) and not scene.find_loss(pod, at_s)]
        if before and not alive:
            gaps.append(Gap(workload, at_s, math.inf, before[0]))
        elif alive and not before and gaps:
            gaps[-1] = Gap(workload, gaps[-1].begun_s, at_s, gaps[-1].last)
        before = alive
    return gaps


def explain_gaps(scene: Scene, lost: Sequence[Request]) -> Iterator[Explained]:
    """Explain the requests that failed while their workload, or one that it needs, had no pod."""
    gaps = {workload: find_gaps(scene, workload) for workload in {pod.workload for pod in scene.pods}}
    hits, late_s = [], scene.endpoint_delay_s + PROXY_LAG_S
    for request in lost:
        workloads = *scene.serving.get(request.name, ()), *scene.list_upstream(request)
        for gap in (gap for workload in workloads for gap in gaps.get(workload, ())):
            if gap.begun_s - SLACK_S <= request.ended_s and request.sent_s <= gap.ended_s + late_s:
                hits.append((gap, request))
                break
    for same in group(hits, lambda hit: (hit[0].workload, hit[0].begun_s)).values():
        if cause := describe_gap(scene, same[0][0]):
            yield Explained(cause, [request for _, request in same])


def describe_gap(scene: Scene, gap: Gap) -> Cause | None:
    """Say why a workload had no pod, or return None if that was not observed."""
    pod, name, replicas = gap.last, shorten(gap.workload), scene.count_replicas(gap.workload)
    if loss := scene.find_loss(pod, gap.begun_s):
        return placement.describe_loss(scene, pod, loss)
    if pod.existed(gap.begun_s + SLACK_S):
        return _describe_unready(scene, gap)
    is_evicted = (conditions.get(pod.pod, "DisruptionTarget") or {}).get("reason") == "EvictionByEvictionAPI"
    if not is_evicted and _was_replaced(scene, pod) and (cause := _describe_strategy(scene, gap)):
        return cause
    if not is_evicted and (cause := _describe_hook(scene, gap)):
        return cause
    if replicas == 1:
        return placement.describe_one_replica(
            scene, pod, f"when it was {'evicted' if is_evicted else 'deleted'}, {gap}"
        )
    if not is_evicted:
        text = f"every pod of {name} was deleted before another was ready, and {gap}"
        return Cause("all-pods-deleted", gap.workload, text, "Replace the pods a few at a time, as a rollout does.")
    edit, pdbs = patches.build_pdb_edit(scene, pod), scene.list_pdbs(pod)
    why = f"poddisruptionbudget/{meta.name(pdbs[0])} allows that" if pdbs else "no PDB selects them"
    text = f"every pod of {name} was evicted from {pod.node} before another was ready, because {why}, and {gap}"
    fix = Fix(f"{'add' if edit.is_new else 'correct'} {edit.target}, with maxUnavailable: 1", (edit,))
    return Cause("all-pods-evicted", gap.workload, text, fix=fix if gap.workload in scene.workloads else None)


def _describe_hook(scene: Scene, gap: Gap) -> Cause | None:
    """Explain a gap by Helm, which deletes a hook's object before it creates the next one."""
    workload = scene.workloads.get(gap.workload, {})
    if helm_hooks.list_hook_events(workload).isdisjoint(helm_hooks.UPGRADE_EVENTS | helm_hooks.ROLLBACK_EVENTS):
        return None
    owner = meta.controller_of(gap.last.pod)
    later = (each for each in scene.pods_of(gap.workload) if (each.created_s or 0.0) >= gap.begun_s - SLACK_S)
    if owner and any(meta.controller_of(each.pod) == owner for each in later):
        return None  # Only its pods were deleted.
    annotation = helm_hooks.ANNOTATION
    events = meta.annotations(workload)[annotation]
    text = (
        f"{gap.workload} is a Helm hook ({annotation}: {events}), which Helm deletes and creates again instead of "
        f"updating it: all its pods were deleted, and {gap}"
    )
    advice = (
        f"Remove its {annotation} annotations. The next upgrade must then adopt the existing object, for example "
        "with `--take-ownership`. If it has to start after a Job, make only that Job a hook."
    )
    return Cause("workload-is-hook", gap.workload, text, advice)


def _was_replaced(scene: Scene, pod: PodTimeline) -> bool:
    def revision(of: PodTimeline) -> str | None:
        return meta.labels(of.pod).get("pod-template-hash")

    later = (each for each in scene.pods_of(pod.workload) if (each.created_s or 0.0) > (pod.created_s or 0.0))
    return any(revision(each) != revision(pod) for each in later)


def _describe_strategy(scene: Scene, gap: Gap) -> Cause | None:
    workload, replicas = gap.workload, scene.count_replicas(gap.workload)
    strategy = meta.spec(scene.workloads.get(workload, {})).get("strategy") or {}
    rolling = {"type": "RollingUpdate", "rollingUpdate": {"maxUnavailable": 0, "maxSurge": "25%"}}
    edit = Edit(workload, {"spec": {"strategy": rolling}})
    fix: Fix | None = Fix(f"give {workload} a rolling update with maxUnavailable: 0", (edit,))
    advice = ""
    if data := placement.describe_data(scene, gap.last):
        fix, advice = None, f"Old and new pods can run side by side only if they need no such volume: {data}."
        if replicas == 1:
            advice = placement.advise_on_only_pod(scene, workload, data)
    stopped = f"the rollout stopped every pod of {shorten(workload)} before a new one was ready"
    if strategy.get("type") == "Recreate":
        return Cause(
            "recreate-strategy", workload, f"{stopped}, because its strategy is Recreate, and {gap}", advice, fix
        )
    allowed = (strategy.get("rollingUpdate") or {}).get("maxUnavailable", 0)
    # With maxSurge 0, Kubernetes rounds a maxUnavailable of 0 up to 1.
    if allowed and max(1, resolve_int_or_percent(allowed, replicas, round_up=False)) >= replicas:
        text = f"{stopped}, because maxUnavailable is {allowed} and replicas is {replicas}, and {gap}"
        return Cause("max-unavailable", workload, text, advice, fix)
    return None


def _describe_unready(scene: Scene, gap: Gap) -> Cause | None:
    pod = gap.last
    failures = [
        each for each in pod.events if each.message.startswith("Readiness probe") and each.at_s >= scene.begun_s
    ]
    if not failures or any(abs(each.at_s - gap.begun_s) <= PROXY_LAG_S for each in pod.exits):
        return None
    containers = meta.spec(pod.pod)["containers"]
    container = next((each for each in containers if each["name"] == failures[0].container), containers[0])
    probe = patches.describe_probe(container.get("readinessProbe") or {})
    text = f"every pod of {shorten(gap.workload)} failed its readiness probe ({probe}), and {gap}"
    advice = (
        "If the probe checks something that all pods share, its failure removes them all. Check only the pod itself."
    )
    return Cause("all-pods-unready", gap.workload, text, advice)


def explain_unselected_pods(scene: Scene, lost: Sequence[Request]) -> Iterator[Explained]:
    """Explain the requests that found no endpoint although pods were ready, because a Service selected others."""
    hits = []
    for request in (each for each in lost if not each.pod):
        for workload in scene.serving.get(request.name, ()):
            pods = scene.pods_of(workload)
            since_s = request.sent_s - scene.endpoint_delay_s - PROXY_LAG_S
            ready = [
                pod
                for pod in pods
                if pod.was_ready(since_s) and pod.was_ready(request.ended_s) and pod.existed(request.ended_s)
            ]
            if ready and not any(pod.was_endpoint(request.sent_s) for pod in pods):
                hits.append((workload, request))
                break
    for workload, same in group(hits, lambda hit: hit[0]).items():
        pods = scene.pods_of(workload)
        changed = (
            (meta.name(service), label)
            for pod in pods
            for service in scene.list_services(pod)
            for label in meta.spec(service)["selector"]
            if len({meta.labels(each.pod).get(label) for each in pods}) > 1
        )
        text = f"no pod of {shorten(workload)} was an endpoint, although some were ready"
        for name, label in islice(changed, 1):
            text += f": service/{name} selects the label {label}, which differs between the old and the new pods"
            advice = f"Remove {label} from the selector of service/{name}, so that it selects both during a rollout."
            yield Explained(Cause("selector-changes", workload, text, advice), [request for _, request in same])
