"""Explains why a pod is not running or not ready, stage by stage, and groups pods with the same problem."""

from __future__ import annotations

from collections.abc import Hashable, Iterable
from dataclasses import replace
from typing import Final

from argosy.objects import conditions, meta, storage
from argosy.objects.types import JsonObject
from argosy.why.explanation import Finding, Reason
from argosy.why.rules import (
    claim,
    deletion,
    devices,
    drivers,
    image,
    node,
    placement,
    pod_network,
    policies,
    references,
)
from argosy.why.rules.container import Container, bad_end, containers_of, exit_text, state_of
from argosy.why.rules.phrases import Verdict, about, change, count, subject
from argosy.why.snapshot import Snapshot

_NOT_YET: Final = ("", "ContainerCreating", "PodInitializing")
_MOUNT: Final = ("FailedMount", "FailedMapVolume")
_SANDBOX: Final = ("FailedPrepareDynamicResources", "FailedCreatePodSandBox")
_SET_UP: Final = (*_MOUNT, *_SANDBOX, "NetworkNotReady", "FailedSync", "PullStalled")
_OWN_SPEC: Final = ("name", "image", "command", "args", "env", "resources", "readinessProbe", "livenessProbe")
_NOT_SERVED: Final = {
    "UnexpectedAdmissionError": (
        "its node could not allocate its devices, CPUs or memory",
        "check that the node's device plugin is running and has enough healthy devices, or request less",
    ),
    "TopologyAffinityError": (
        "its devices, CPUs and memory are not available on the same NUMA nodes, which the scheduler does not check",
        "request less, or use another node",
    ),
    "SMTAlignmentError": (
        "its node allocates only whole CPU cores",
        "request a number of CPUs that matches the threads of whole free cores",
    ),
}
"""The admission failures of the kubelet's resource managers, each with its cause and advice."""


def is_ready(pod: JsonObject) -> bool:
    return conditions.is_true(pod, "Ready") and not meta.is_deleting(pod)


def is_over(pod: JsonObject) -> bool:
    return meta.status(pod).get("phase") in ("Succeeded", "Failed")


def _statuses(pod: JsonObject) -> list[JsonObject]:
    status = meta.status(pod)
    return [*(status.get("initContainerStatuses") or ()), *(status.get("containerStatuses") or ())]


def is_well(pod: JsonObject, now: float) -> bool:
    """Return whether the pod looks healthy from its own status, without events or logs."""
    if meta.status(pod).get("phase") == "Succeeded":
        return not meta.is_deleting(pod)
    running = (each for each in _statuses(pod) if state_of(each, "running") is not None)
    return is_ready(pod) and not any(bad_end(each, now) for each in running)


def judge(snapshot: Snapshot, pod: JsonObject) -> Verdict:
    status, where = meta.status(pod), meta.spec(pod).get("nodeName")
    phase = "Terminating" if meta.is_deleting(pod) else status.get("phase") or "Pending"
    summary = f"{phase} on {where}" if where else f"{phase}, not scheduled"
    if not is_well(pod, snapshot.now):
        ready = sum(bool(each.get("ready")) for each in status.get("containerStatuses") or ())
        total = len(meta.spec(pod).get("containers") or ())
        summary += f", {ready} of {count(total, 'container')} ready" if phase == "Running" else ""
        return Verdict(summary, _findings(snapshot, pod))
    if phase == "Succeeded":
        return Verdict("it completed successfully")
    summary += " and ready"
    for each in _statuses(pod):
        if ended := state_of(each, "terminated", "lastState"):
            ago = snapshot.age(ended.get("finishedAt"))
            summary += f"; container {each.get('name')} was restarted {ago} ago after {exit_text(ended)}"
    summary = "; ".join(filter(None, [summary, policies.outward_limit(snapshot, pod)]))
    return Verdict(summary, pod_network.cut_off(snapshot, [pod]))


def _findings(snapshot: Snapshot, pod: JsonObject) -> list[Finding]:
    status, where = meta.status(pod), meta.spec(pod).get("nodeName", "")
    if not is_over(pod) and not node.can_run(snapshot, pod) and (lost := node.lost(snapshot, where)):
        return [lost]
    if meta.is_deleting(pod):
        return deletion.findings(snapshot, pod)
    if status.get("phase") == "Failed" and status.get("reason"):
        return [_ended_by_node(snapshot, pod)]
    if not where:
        blocking = [*claim.of_pod(snapshot, pod), *devices.of_pod(snapshot, pod)]
        return [*(blocking or [placement.finding(snapshot, pod)]), *references.missing(snapshot, pod)]
    if beyond := pod_network.beyond_kernel(snapshot, pod):
        return beyond
    containers = containers_of(snapshot, pod)
    found = [finding for each in containers if (finding := _of_container(each))]
    is_held = any(each.waiting.get("reason") == "CreateContainerConfigError" for each in containers)
    may_lack = is_held or (not found and status.get("phase", "Pending") == "Pending")
    if may_lack and (absent := [*references.missing(snapshot, pod), *claim.of_pod(snapshot, pod)]):
        return [*absent, *(each for each in found if each.reason is not Reason.CANNOT_START)]
    has_begun = any(each.get("containerID") for each in _statuses(pod))
    if may_lack and not has_begun and (awaited := drivers.of_pod(snapshot, pod)):
        return awaited
    if suspects := [each for each in found if each.reason in (Reason.CRASH, Reason.PROBE, Reason.IN_PROGRESS)]:
        limit = policies.outward_limit(snapshot, pod) or pod_network.kernel_limit(snapshot, pod)
        found = [replace(each, evidence=(*each.evidence, limit)) if each is suspects[0] else each for each in found]
        found = [*pod_network.cut_off(snapshot, [pod]), *found]
    return found or [_otherwise(snapshot, pod)]


def _of_container(container: Container) -> Finding | None:
    reason = container.waiting.get("reason", "")
    if container.has_succeeded():
        return None
    if reason in image.WAITING:
        return image.finding(container)
    if ended := bad_end(container.status, container.snapshot.now):
        is_sidecar_stopped = is_over(container.pod) and container.spec.get("restartPolicy") == "Always"
        return None if is_sidecar_stopped else container.crash(ended)
    if reason not in _NOT_YET:
        evidence = [str(container.waiting.get("message") or ""), f"state: {container.state()}"]
        next_step = change(container.snapshot, container.pod, "fix the error above")
        return container.finding(Reason.CANNOT_START, "cannot be started", evidence, next_step)
    if state_of(container.status, "running") is not None and not container.status.get("ready"):
        return container.unready()
    return None


def _ended_by_node(snapshot: Snapshot, pod: JsonObject) -> Finding:
    reason, said = meta.status(pod)["reason"], (str(meta.status(pod).get("message") or ""),)
    if reason == "Evicted":
        next_step = change(snapshot, pod, "reduce its usage, or raise its resource requests")
        return Finding(Reason.EVICTED, subject(pod), "its node evicted it", said, *next_step)
    if reason in _NOT_SERVED:
        cause, advice = _NOT_SERVED[reason]
        return Finding(Reason.FAILED, subject(pod), f"{cause}: {reason}", said, *change(snapshot, pod, advice))
    next_step = "a failed pod is never restarted; check what caused the failure", about(snapshot, "describe", pod)
    return Finding(Reason.FAILED, subject(pod), f"its node terminated it: {reason}", said, *next_step)


def _otherwise(snapshot: Snapshot, pod: JsonObject) -> Finding:
    """Explain an unhealthy pod whose container statuses show no problem."""
    describe = about(snapshot, "describe", pod)
    if meta.status(pod).get("phase", "Pending") == "Pending" and (events := snapshot.events(pod, *_SET_UP)):
        reason, said = events[-1]["reason"], (str(events[-1].get("message") or ""),)
        cause = "a volume cannot be mounted" if reason in _MOUNT else f"its node cannot set it up: {reason}"
        return Finding(Reason.CANNOT_START, subject(pod), cause, said, "compare the error with its spec", describe)
    if conditions.is_true(pod, "ContainersReady"):
        for gate in meta.spec(pod).get("readinessGates") or ():
            if not conditions.is_true(pod, name := gate.get("conditionType", "")):
                advice = "check the controller that sets this condition"
                return Finding(
                    Reason.CONDITION, subject(pod), f"its readiness gate {name} is not True", (), advice, describe
                )
    if is_over(pod):
        return Finding(Reason.FAILED, subject(pod), "it failed", (), "check what caused the failure", describe)
    evidence = [f"it was created {snapshot.age(meta.metadata(pod).get('creationTimestamp'))} ago"]
    evidence += [f"{each.title}: {each.state()}" for each in containers_of(snapshot, pod) if each.status]
    wait = about(snapshot, "wait", pod, "--for=condition=Ready")
    return Finding(Reason.IN_PROGRESS, subject(pod), "it is still starting", tuple(evidence), "wait for it", wait)


def _likeness(snapshot: Snapshot, pod: JsonObject) -> Hashable:
    """Return a key that is equal for pods with the same problem, without reading events or logs."""
    spec, status = meta.spec(pod), meta.status(pod)
    states: list[object] = []
    for each in _statuses(pod):
        reason = (state_of(each, "waiting") or {}).get("reason")
        ended = bad_end(each, snapshot.now)
        states.append(
            ended.get("exitCode") if ended else "image" if reason in image.WAITING else (reason, each.get("ready"))
        )
    origin: object = (meta.controller_of(pod) or {}).get("uid")
    if not origin:
        containers = (*(spec.get("initContainers") or ()), *(spec.get("containers") or ()))
        own = [[each.get(field) for field in _OWN_SPEC] for each in containers]
        origin = repr(
            [own, spec.get("nodeSelector"), spec.get("affinity"), spec.get("resourceClaims"), references.of(pod)]
        )
    where = spec.get("nodeName", "")
    return (
        (meta.namespace(pod), origin, meta.is_deleting(pod), tuple(meta.finalizers(pod)), status.get("reason")),
        (bool(where) if node.can_run(snapshot, pod) else where, tuple(states)),
        () if where else (conditions.get(pod, "PodScheduled") or {}).get("message"),
        () if where else tuple(claim.likeness(snapshot, pod, name) for name in storage.pod_claim_names(pod)),
    )


def alike(snapshot: Snapshot, pods: Iterable[JsonObject]) -> list[list[JsonObject]]:
    """Group the unhealthy pods by their problem."""
    groups: dict[Hashable, list[JsonObject]] = {}
    for pod in pods:
        if not is_well(pod, snapshot.now):
            groups.setdefault(_likeness(snapshot, pod), []).append(pod)
    return sorted((sorted(group, key=meta.name) for group in groups.values()), key=lambda some: meta.key(some[0]))


def of_group(snapshot: Snapshot, group: list[JsonObject]) -> list[Finding]:
    """Return the findings for a group of similar pods by diagnosing only the first."""
    first = subject(group[0])
    found = _findings(snapshot, group[0])
    return [replace(each, alike=len(group) - 1) if each.subject == first else each for each in found]


def of_many(snapshot: Snapshot, pods: Iterable[JsonObject]) -> list[Finding]:
    """Return the findings for these pods, each cause once. Terminating pods are ignored until they are overdue."""
    found: dict[tuple[str, str], Finding] = {}
    for group in alike(snapshot, (pod for pod in pods if not deletion.is_in_time(snapshot, pod))):
        for each in of_group(snapshot, group):
            is_of_pod = each.subject.startswith("pod/")
            known = found.setdefault(key := ("" if is_of_pod else each.subject, each.cause), each)
            if known is not each and is_of_pod:
                found[key] = replace(known, alike=known.alike + each.alike + 1)
    return list(found.values())
