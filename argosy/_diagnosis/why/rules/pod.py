"""Explains why a pod is not running or not ready, stage by stage, and groups pods with the same problem."""

from collections.abc import Hashable, Iterable
from dataclasses import replace
from typing import Final

from argosy._base import component_pods
from argosy._diagnosis.why.explanation import Finding, FindingReason
from argosy._diagnosis.why.rules import (
    autoscaler,
    component,
    deletion,
    devices,
    drivers,
    faults,
    image,
    node,
    placement,
    pvc,
    rbac,
    ready_pod,
    references,
)
from argosy._diagnosis.why.rules.any_kind import owners, warnings
from argosy._diagnosis.why.rules.container import (
    ContainerDiagnoser,
    build_container_diagnosers,
    describe_exit,
    get_container_state,
    problem_termination,
)
from argosy._diagnosis.why.rules.kills import evictions, oom_kills
from argosy._diagnosis.why.rules.networking import names, pod_network, policies
from argosy._diagnosis.why.rules.phrases import (
    RuleResult,
    format_list,
    format_object_name,
    kubectl_command,
    pluralize,
    suggest_spec_change,
)
from argosy._diagnosis.why.rules.progress import pod_start
from argosy._diagnosis.why.rules.progress.step import explain_step
from argosy._diagnosis.why.snapshot import Snapshot, last_event_timestamp, to_unix_seconds
from argosy._kube.objects import conditions, meta, storage
from argosy._kube.objects.types import JsonObject
from argosy._kube.scheduling import lost_volumes

_NOT_YET: Final = ("", "ContainerCreating", "PodInitializing")
_MOUNT: Final = ("FailedMount", "FailedMapVolume")
_SANDBOX: Final = ("FailedPrepareDynamicResources", "FailedCreatePodSandBox")
_SET_UP: Final = (*_MOUNT, *_SANDBOX, "NetworkNotReady", "FailedSync", "PullStalled")
_WHILE_STARTING: Final = (FindingReason.PROBE, FindingReason.IN_PROGRESS, FindingReason.CONNECTION)
_PLACEMENT_FAILURES: Final = ("NodeAffinity", "NodePorts", "TaintToleration")
_OWN_SPEC: Final = ("name", "image", "command", "args", "env", "resources", "readinessProbe", "livenessProbe")


def is_ready(pod: JsonObject) -> bool:
    """Return whether a pod's Ready condition is true and the pod is not being deleted."""
    return conditions.is_true(pod, "Ready") and not meta.is_deleting(pod)


def is_finished(pod: JsonObject) -> bool:
    """Return whether a pod's phase is Succeeded or Failed."""
    return meta.status(pod).get("phase") in ("Succeeded", "Failed")


def _statuses(pod: JsonObject) -> list[JsonObject]:
    status = meta.status(pod)
    return [*(status.get("initContainerStatuses") or ()), *(status.get("containerStatuses") or ())]


def is_healthy(snapshot: Snapshot, pod: JsonObject) -> bool:
    """Return whether the pod looks healthy from its own and its node's status, without events or logs."""
    if component_pods.is_component_pod(pod):
        return conditions.is_true(pod, "Ready")
    if meta.status(pod).get("phase") == "Succeeded":
        return not meta.is_deleting(pod)
    if not is_ready(pod):
        return False
    for each in _statuses(pod):
        if get_container_state(each, "running") is not None and problem_termination(snapshot, pod, each):
            return False
    return True


def diagnose_pod(snapshot: Snapshot, pod: JsonObject) -> RuleResult:
    """Summarize a pod's state, and report why it is not running, is not ready or has no network."""
    if component_pods.is_component_pod(pod):
        return component.diagnose_component_pod(snapshot, pod)
    status, node_name = meta.status(pod), meta.spec(pod).get("nodeName")
    phase = "Terminating" if meta.is_deleting(pod) else status.get("phase") or "Pending"
    summary = f"{phase} on {node_name}" if node_name else f"{phase}, not scheduled"
    if not is_healthy(snapshot, pod):
        ready = sum(bool(each.get("ready")) for each in status.get("containerStatuses") or ())
        total = len(meta.spec(pod).get("containers") or ())
        summary += f", {ready} of {pluralize(total, 'container')} ready" if phase == "Running" else ""
        return RuleResult(summary, _findings(snapshot, pod))
    if phase == "Succeeded":
        is_hurt = evictions.find_eviction(snapshot, pod) or oom_kills.find_kills(snapshot, [pod])
        summary = "it is Succeeded" if is_hurt else "it completed successfully"
        return RuleResult(summary, _findings(snapshot, pod), sounds_healthy=True)
    summary += " and ready"
    for each in build_container_diagnosers(snapshot, pod):
        if ended := get_container_state(each.status, "terminated", "lastState"):
            ago = snapshot.format_age(ended.get("finishedAt"))
            summary += f"; container {each.name} was restarted {ago} ago after {describe_exit(ended)}"
            if probe := each.find_killing_probe(ended):
                summary += f", because its {probe} probe failed"
    summary = "; ".join(filter(None, [summary, policies.describe_egress_limits(snapshot, pod)]))
    found = _findings(snapshot, pod)
    if not found and (wrong_policy := names.explain_dns_policy(snapshot, pod)):
        summary += f"; {wrong_policy.text}"
    return RuleResult(summary, [*pod_network.diagnose_pod_connectivity(snapshot, [pod]), *found], sounds_healthy=True)


def _findings(snapshot: Snapshot, pod: JsonObject) -> list[Finding]:
    if component_pods.is_component_pod(pod):
        return list(component.diagnose_component_pod(snapshot, pod).findings)
    if is_healthy(snapshot, pod):
        return ready_pod.find_hidden_problems(snapshot, pod)
    found = faults.attribute_to_pod_faults(snapshot, pod, _explain_unhealthy(snapshot, pod))
    return [*found, *owners.find_uncollectable_owners(snapshot, pod)]


def _explain_unhealthy(snapshot: Snapshot, pod: JsonObject) -> list[Finding]:
    status, node_name = meta.status(pod), meta.spec(pod).get("nodeName", "")
    if (
        not is_finished(pod)
        and not node.can_run_pod(snapshot, pod)
        and (lost := node.explain_node_down(snapshot, node_name))
    ):
        return [lost]
    if meta.is_deleting(pod):
        return deletion.diagnose_deletion(snapshot, pod)
    if status.get("phase") == "Failed" and status.get("reason"):
        return [_failed_by_kubelet(snapshot, pod)]
    if node_name and (eviction := evictions.find_eviction(snapshot, pod)):
        return [_explain_eviction(snapshot, pod, eviction.message)]  # Its status does not show that yet.
    if not node_name:
        blocking = [*pvc.diagnose_pod_pvcs(snapshot, pod), *devices.diagnose_pod_resource_claims(snapshot, pod)]
        blocking = blocking or [placement.explain_unscheduled(snapshot, pod)]
        if blocking[0].reason is FindingReason.UNSCHEDULABLE:
            blocking += autoscaler.find_scaling_problems(snapshot)
        return [*blocking, *references.find_missing_references(snapshot, pod)]
    containers = build_container_diagnosers(snapshot, pod)
    if impossible := [finding for each in containers if (finding := each.find_impossible_limit())]:
        return impossible
    if blocked := _find_blocked_restart(snapshot, pod):
        return [blocked]
    found = [
        one for each in containers if (finding := _diagnose_container(each)) for one in each.look_inside(finding)
    ]
    # A container that has not been started holds up the pod, whatever the earlier ones are waiting for.
    if any(each.hook("postStart") and each.waiting.get("reason") in _NOT_YET for each in containers if each.waiting):
        step = pod_start.find_container_step(snapshot, pod) if found else None
        is_starting = all(each.reason in _WHILE_STARTING for each in found)
        found += [explain_step(snapshot, pod, step)] if step and is_starting else []
    is_held = any(each.waiting.get("reason") == "CreateContainerConfigError" for each in containers)
    may_lack = is_held or (not found and status.get("phase", "Pending") == "Pending")
    if may_lack and (
        absent := [*references.find_missing_references(snapshot, pod), *pvc.diagnose_pod_pvcs(snapshot, pod)]
    ):
        return [*absent, *(each for each in found if each.reason is not FindingReason.CANNOT_START)]
    has_begun = any(each.get("containerID") for each in _statuses(pod))
    if may_lack and not has_begun and (awaited := drivers.diagnose_pod_csi_volumes(snapshot, pod)):
        return awaited
    found = _add_pod_causes(snapshot, pod, containers, found)
    return [*found, *_find_lingering_sidecars(snapshot, pod)] or [_fallback_finding(snapshot, pod)]


def _add_pod_causes(
    snapshot: Snapshot, pod: JsonObject, containers: list[ContainerDiagnoser], found: list[Finding]
) -> list[Finding]:
    """Return the findings about a pod's containers, after the problems of the pod that explain their symptoms."""
    symptoms = [each for each in found if each.role == "symptom" or each.reason is FindingReason.CRASH]
    if not symptoms:
        return found
    lines = [line for each in symptoms for line in each.evidence if line.startswith("| ") or "probe failed" in line]
    causes = [
        *pod_network.diagnose_pod_connectivity(snapshot, [pod]),
        *names.find_wrong_dns_policy(snapshot, pod, lines),
        # Only where the API server does not report refusals must the log be believed.
        *(() if snapshot.facts_of(pod).now_s else rbac.explain_forbidden_request(snapshot, pod, lines)),
        *(finding for each in containers for finding in each.find_unknown_sub_paths()),
    ]
    if not causes and not any(each.reason in (FindingReason.CONNECTION, FindingReason.RBAC) for each in found):
        return found
    return [
        *causes,
        *(
            replace(each, role="effect", advice="", command="", possible_causes=()) if each in symptoms else each
            for each in found
        ),
    ]


def _find_lingering_sidecars(snapshot: Snapshot, pod: JsonObject) -> list[Finding]:
    """Return a finding if some containers of a run-to-completion pod have finished and the others keep it open."""
    policy, statuses = meta.spec(pod).get("restartPolicy", "Always"), meta.status(pod).get("containerStatuses") or ()
    running = [each["name"] for each in statuses if get_container_state(each, "running") is not None]
    finished = {
        each["name"]: ended
        for each in statuses
        if (ended := get_container_state(each, "terminated")) and (policy == "Never" or not ended.get("exitCode"))
    }
    if policy == "Always" or not running or not finished:
        return []
    cause = f"it cannot finish, because container {format_list(running)} is still running"
    evidence = tuple(
        f"container {name} finished {snapshot.format_age(ended.get('finishedAt'))} ago with {describe_exit(ended)}"
        for name, ended in finished.items()
    )
    advice = "if that is a sidecar, move it to initContainers with restartPolicy: Always, so that it is stopped"
    next_step = suggest_spec_change(snapshot, pod, advice)
    return [Finding(FindingReason.SIDECAR, format_object_name(pod), cause, evidence, *next_step)]


def _diagnose_container(container: ContainerDiagnoser) -> Finding | None:
    reason = container.waiting.get("reason", "")
    if container.has_succeeded():
        return None
    if reason in image.IMAGE_WAITING_REASONS:
        return image.explain_image_error(container)
    if ended := problem_termination(container.snapshot, container.pod, container.status):
        is_sidecar_stopped = is_finished(container.pod) and container.spec.get("restartPolicy") == "Always"
        return None if is_sidecar_stopped else container.explain_termination(ended)
    if reason not in _NOT_YET:
        evidence = [str(container.waiting.get("message") or ""), f"state: {container.describe_state()}"]
        next_step = suggest_spec_change(container.snapshot, container.pod, "fix the error above")
        return container.build_finding(FindingReason.CANNOT_START, "cannot be started", evidence, next_step)
    if get_container_state(container.status, "running") is not None and not container.status.get("ready"):
        return container.explain_not_ready()
    return None


def _explain_eviction(snapshot: Snapshot, pod: JsonObject, message: str) -> Finding:
    next_step = evictions.suggest_fix(snapshot, pod, message)
    return Finding(FindingReason.EVICTED, format_object_name(pod), "its node evicted it", (message,), *next_step)


def _failed_by_kubelet(snapshot: Snapshot, pod: JsonObject) -> Finding:
    reason, evidence = meta.status(pod)["reason"], (str(meta.status(pod).get("message") or ""),)
    if reason == "Evicted":
        return _explain_eviction(snapshot, pod, evidence[0])
    cause = f"its node terminated it: {reason}"
    next_step = "a failed pod is never restarted; see its events", kubectl_command(snapshot, "describe", pod)
    if (reason.startswith("OutOf") or reason in _PLACEMENT_FAILURES) and not conditions.get(pod, "PodScheduled"):
        cause = f"its nodeName bypassed the scheduler, and {meta.spec(pod).get('nodeName')} rejected it: {reason}"
        next_step = suggest_spec_change(
            snapshot, pod, "remove nodeName, so that the scheduler finds a node that fits"
        )
    return Finding(FindingReason.FAILED, format_object_name(pod), cause, evidence, *next_step)


def _set_up_finding(snapshot: Snapshot, pod: JsonObject, event: JsonObject) -> Finding:
    reason, said = event["reason"], (str(event.get("message") or ""),)
    if command := lost_volumes.find_accepting_command(said[0]):
        cause = "the data of its volume is lost, or was not in the backup that the cluster was restored from"
        advice = "restore a backup that has the data, or accept the loss on the node's machine"
        return Finding(FindingReason.STORAGE, format_object_name(pod), cause, said, advice, command)
    cause = "a volume cannot be mounted" if reason in _MOUNT else f"its node cannot set it up: {reason}"
    next_step = ("compare the error with its spec", kubectl_command(snapshot, "describe", pod))
    return Finding(FindingReason.CANNOT_START, format_object_name(pod), cause, said, *next_step)


def _find_blocked_restart(snapshot: Snapshot, pod: JsonObject) -> Finding | None:
    """Return why a pod whose containers have all ended, as with its node, cannot be set up again."""
    ended = [get_container_state(each, "terminated") for each in _statuses(pod)]
    events = snapshot.events_for(pod, *_MOUNT, *_SANDBOX)
    if is_finished(pod) or not events or not ended or None in ended:
        return None
    since = max(
        snapshot.now - warnings.RECENT_S, *(to_unix_seconds(each.get("finishedAt")) for each in ended if each)
    )
    is_current = to_unix_seconds(events[-1].get("lastTimestamp") or events[-1].get("eventTime")) >= since
    return _set_up_finding(snapshot, pod, events[-1]) if is_current else None


def _fallback_finding(snapshot: Snapshot, pod: JsonObject) -> Finding:
    """Explain an unhealthy pod whose container statuses show no problem."""
    describe = kubectl_command(snapshot, "describe", pod)
    if meta.status(pod).get("phase", "Pending") == "Pending" and (events := snapshot.events_for(pod, *_SET_UP)):
        # A failure is over once the kubelet has gone on to a later step.
        progress = map(last_event_timestamp, snapshot.events_for(pod, *pod_start.PROGRESS_REASONS))
        if to_unix_seconds(last_event_timestamp(events[-1])) > max(map(to_unix_seconds, progress), default=0.0):
            return _set_up_finding(snapshot, pod, events[-1])
    if conditions.is_true(pod, "ContainersReady"):
        for gate in meta.spec(pod).get("readinessGates") or ():
            if not conditions.is_true(pod, name := gate.get("conditionType", "")):
                advice = "check the controller that sets this condition"
                return Finding(
                    FindingReason.CONDITION,
                    format_object_name(pod),
                    f"its readiness gate {name} is not True",
                    (),
                    advice,
                    describe,
                )
    if is_finished(pod):
        name = format_object_name(pod)
        return Finding(FindingReason.FAILED, name, "it failed", (), "see its events", describe, role="symptom")
    return explain_step(snapshot, pod, pod_start.find_start_step(snapshot, pod))


def _problem_key(snapshot: Snapshot, pod: JsonObject) -> Hashable:
    """Return a key that is equal for pods with the same problem, without reading events or logs."""
    spec, status = meta.spec(pod), meta.status(pod)
    states: list[object] = []
    for each in _statuses(pod):
        reason = (get_container_state(each, "waiting") or {}).get("reason")
        ended = problem_termination(snapshot, pod, each)
        states.append(
            ended.get("exitCode")
            if ended
            else "image"
            if reason in image.IMAGE_WAITING_REASONS
            else (reason, each.get("ready"))
        )
    origin: object = (meta.controller_of(pod) or {}).get("uid")
    if not origin:
        containers = (*(spec.get("initContainers") or ()), *(spec.get("containers") or ()))
        own = [[each.get(field) for field in _OWN_SPEC] for each in containers]
        origin = repr(
            [
                own,
                spec.get("nodeSelector"),
                spec.get("affinity"),
                spec.get("resourceClaims"),
                references.required_references(pod),
            ]
        )
    node_name = spec.get("nodeName", "")
    return (
        (meta.namespace(pod), origin, meta.is_deleting(pod), tuple(meta.finalizers(pod)), status.get("reason")),
        (bool(node_name) if node.can_run_pod(snapshot, pod) else node_name, tuple(states)),
        () if node_name else (conditions.get(pod, "PodScheduled") or {}).get("message"),
        () if node_name else tuple(pvc.problem_key(snapshot, pod, name) for name in storage.pod_pvc_names(pod)),
    )


def group_by_problem(snapshot: Snapshot, pods: Iterable[JsonObject]) -> list[list[JsonObject]]:
    """Group the pods that have a problem by that problem."""
    groups: dict[Hashable, list[JsonObject]] = {}
    for pod in pods:
        if not is_healthy(snapshot, pod):
            groups.setdefault(_problem_key(snapshot, pod), []).append(pod)
        elif hidden := ready_pod.find_hidden_problems(snapshot, pod):
            groups.setdefault((meta.namespace(pod), *(each.cause for each in hidden)), []).append(pod)
    return sorted((sorted(group, key=meta.name) for group in groups.values()), key=lambda some: meta.key(some[0]))


def diagnose_pod_group(snapshot: Snapshot, group: list[JsonObject]) -> list[Finding]:
    """Return the findings for a group of similar pods by diagnosing only the first."""
    first = format_object_name(group[0])
    found = _findings(snapshot, group[0])
    return [replace(each, alike=len(group) - 1) if each.subject == first else each for each in found]


def diagnose_pods(snapshot: Snapshot, pods: Iterable[JsonObject]) -> list[Finding]:
    """Return the findings for these pods, each cause once. Terminating pods are ignored until they are overdue."""
    found: dict[tuple[str, str], Finding] = {}
    for group in group_by_problem(
        snapshot, (pod for pod in pods if not deletion.is_deleting_on_schedule(snapshot, pod))
    ):
        for each in diagnose_pod_group(snapshot, group):
            is_of_pod = each.subject.startswith("pod/")
            known = found.setdefault(key := ("" if is_of_pod else each.subject, each.cause), each)
            if known is not each and is_of_pod:
                found[key] = replace(known, alike=known.alike + each.alike + 1)
    return list(found.values())
