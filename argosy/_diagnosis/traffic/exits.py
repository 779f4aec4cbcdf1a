"""Explains the containers that ended in a pod that nobody deleted: a failed probe, too little memory, a crash."""

import math
from collections.abc import Iterator, Sequence
from typing import Final

from argosy._diagnosis.traffic import patches
from argosy._diagnosis.traffic.findings import Cause
from argosy._diagnosis.traffic.samples import Request
from argosy._diagnosis.traffic.scene import PROXY_LAG_S, SLACK_S, Explained, Scene, format_seconds, group, shorten
from argosy._diagnosis.traffic.timelines import Exit, PodTimeline
from argosy._kube.objects import meta, quantity
from argosy._kube.objects.types import JsonObject

STARTUP_PERIOD_S: Final = 2
MIN_STARTUP_S: Final = 120
_SIGNALLED: Final = (137, 143)
"""The exit codes after SIGKILL and SIGTERM, which someone else must have sent."""


def list_own_exits(scene: Scene, pod: PodTimeline) -> list[Exit]:
    """Return the exits that neither a deletion nor a lost node explains, without init containers that completed."""
    regular = {each["name"] for each in meta.spec(pod.pod)["containers"]}
    return [
        each
        for each in pod.exits
        if each.at_s >= scene.begun_s and pod.existed(each.at_s + SLACK_S) and not scene.find_loss(pod, each.at_s)
        if each.code or each.container in regular
    ]


def find_container(pod: PodTimeline, name: str) -> JsonObject:
    """Return the spec of one of a pod's containers or init containers."""
    spec = meta.spec(pod.pod)
    listed = (*spec["containers"], *(spec.get("initContainers") or ()))
    return next((each for each in listed if each["name"] == name), {"name": name})


def find_start_s(pod: PodTimeline, ended: Exit) -> float:
    """Return when the run of a container that ended began, or 0 if that was not seen."""
    return max((at_s for at_s, name in pod.starts if name == ended.container and at_s < ended.at_s), default=0.0)


def explain_exits(scene: Scene, lost: Sequence[Request]) -> Iterator[Explained]:
    """Explain the requests that went to a pod whose container had ended, or ended under them."""
    hits = []
    for request in lost:
        if pod := scene.find_pod(request):
            for ended in list_own_exits(scene, pod):
                restarts_s = (at_s for at_s, name in pod.starts if name == ended.container and at_s >= ended.at_s)
                if ended.at_s - PROXY_LAG_S <= request.ended_s and request.sent_s <= min(
                    restarts_s, default=math.inf
                ):
                    hits.append((pod, ended, request))
                    break
    for same in group(hits, lambda hit: (hit[0].workload, hit[1].failed_probe, hit[1].reason)).values():
        if cause := describe_exit(scene, *same[0][:2]):
            yield Explained(cause, [request for _, _, request in same])


def describe_exit(scene: Scene, pod: PodTimeline, ended: Exit) -> Cause | None:
    """Say why a container ended. Return None if something unknown sent it a signal."""
    name, container = shorten(pod.workload), find_container(pod, ended.container)
    if ended.reason == "OOMKilled":
        return _describe_memory(pod, container)
    if ended.failed_probe and is_slow_start(scene, pod, ended):
        return _describe_slow_start(pod, ended, container)
    if ended.failed_probe:
        probe = patches.describe_probe(container.get(f"{ended.failed_probe}Probe") or {})
        text = f"the kubelet restarted {name}, because its {ended.failed_probe} probe ({probe}) failed"
        advice = "Let the probe fail only when a restart would help, and give it time to respond under load."
        return Cause("probe-restarts-container", pod.workload, text, advice)
    if ended.code in _SIGNALLED:
        return None
    text = f"container {ended.container} of {name} exited by itself with code {ended.code}"
    if (started_s := find_start_s(pod, ended)) >= scene.begun_s:
        text += f", {format_seconds(ended.at_s - started_s)} after it started"
    return Cause("crashes", pod.workload, text, scene.advise_log(pod, "-c", ended.container, "--previous"))


def is_slow_start(scene: Scene, pod: PodTimeline, ended: Exit) -> bool:
    """Return whether a container that started during the scene ended before it had served anything."""
    started_s = find_start_s(pod, ended)
    has_readiness = "readinessProbe" in find_container(pod, ended.container)
    was_ready = has_readiness and any(is_ready and started_s <= at_s <= ended.at_s for at_s, is_ready in pod.ready)
    has_served = any(scene.list_successes(pod, name, started_s, ended.at_s) for name in scene.serving)
    return started_s >= scene.begun_s and not was_ready and not has_served


def _describe_slow_start(pod: PodTimeline, ended: Exit, container: JsonObject) -> Cause:
    probe = container.get(f"{ended.failed_probe}Probe") or {}
    allowed_s = probe.get("initialDelaySeconds", 0) + probe.get("periodSeconds", 10) * probe.get(
        "failureThreshold", 3
    )
    text = (
        f"the kubelet killed {shorten(pod.workload)} before it had finished starting: its {ended.failed_probe} probe "
        f"({patches.describe_probe(probe)}) allows about {allowed_s} s"
    )
    seconds = max(MIN_STARTUP_S, 4 * allowed_s)
    handler = {name: probe[name] for name in (*patches.PROBE_HANDLERS, "timeoutSeconds") if name in probe}
    new = {
        **patches.replace_handler(container.get("startupProbe") or {}, handler),
        "periodSeconds": STARTUP_PERIOD_S,
        "failureThreshold": seconds // STARTUP_PERIOD_S,
    }
    what = f"give {pod.workload} a startup probe that allows {seconds} s"
    advice = "Add a startup probe."
    if container.get("startupProbe"):
        what = f"let the startup probe of {pod.workload} allow {seconds} s"
        advice = "Let its startup probe wait until the program has started."
    fix = patches.fix_container(pod.workload, what, container, startupProbe=new)
    return Cause("killed-while-starting", pod.workload, text, "" if fix else advice, fix)


def _describe_memory(pod: PodTimeline, container: JsonObject) -> Cause:
    subject = f"container {container['name']} of {shorten(pod.workload)}"
    advice = "Bound what the program keeps in memory, such as the requests that wait."
    if not (limit := ((container.get("resources") or {}).get("limits") or {}).get("memory")):
        return Cause("out-of-memory", pod.workload, f"{subject} was killed for lack of memory", advice)
    doubled = quantity.add(limit, limit)
    what = f"raise the memory limit of {pod.workload} to {doubled}"
    fix = patches.fix_container(pod.workload, what, container, resources={"limits": {"memory": doubled}})
    return Cause("out-of-memory", pod.workload, f"{subject} was killed at its memory limit of {limit}", advice, fix)
