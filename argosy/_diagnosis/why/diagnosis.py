"""Runs the rules for each object's kind and sorts their findings, with the likely root cause first."""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Final

from argosy._base import component_pods
from argosy._diagnosis.why import notes
from argosy._diagnosis.why.explanation import Explanation, Finding, FindingReason, sanitize_line
from argosy._diagnosis.why.rules import (
    autoscaler,
    component,
    custom,
    deletion,
    devices,
    disruption,
    faults,
    node,
    pod,
    pod_autoscalers,
    rbac,
    volume_snapshot,
    webhook,
    workload,
)
from argosy._diagnosis.why.rules.any_kind import deleted, needless_writes, owners, warnings
from argosy._diagnosis.why.rules.networking import dns, gateway, ingress, service
from argosy._diagnosis.why.rules.phrases import (
    RuleResult,
    closest_name,
    format_kind_name,
    format_list,
    format_object_name,
    kubectl_command,
    pluralize,
    suggest_names,
)
from argosy._diagnosis.why.rules.progress import first_consumer
from argosy._diagnosis.why.snapshot import (
    ALL_KINDS,
    Snapshot,
    last_event_timestamp,
    object_kind,
    qualified_kind,
    to_unix_seconds,
)
from argosy._diagnosis.why.step_references import StepReference, find_referenced
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject

MAX_FINDINGS: Final = 5
MAX_EVENTS: Final = 3
MAX_NOTES: Final = 5
OLDER_NOTE: Final = "it is older than this test, so it may belong to another"
MAX_OWNER_DEPTH: Final = 5
"""The deepest chain of ownership that is followed. Owner references may form a cycle."""
RULES_BY_KIND: Final[Mapping[str, Callable[[Snapshot, JsonObject], RuleResult]]] = {
    "Node": node.diagnose_node,
    "PersistentVolumeClaim": first_consumer.diagnose_pvc_and_consumers,
    "VolumeSnapshot": volume_snapshot.diagnose_volume_snapshot,
    "ResourceClaim": devices.diagnose_resource_claim,
    "Deployment": workload.diagnose_workload,
    "StatefulSet": workload.diagnose_workload,
    "DaemonSet": workload.diagnose_workload,
    "ReplicaSet": workload.diagnose_workload,
    "ReplicationController": workload.diagnose_workload,
    "CronJob": workload.diagnose_cron_job,
    "Job": workload.diagnose_job,
    "Pod": pod.diagnose_pod,
    disruption.KIND: disruption.diagnose_pdb,
    "HorizontalPodAutoscaler": pod_autoscalers.diagnose_pod_autoscaler,
    pod_autoscalers.VPA_KIND: pod_autoscalers.diagnose_pod_autoscaler,
    "Service": service.diagnose_service,
    "Ingress": ingress.diagnose_ingress,
    "Gateway": gateway.diagnose_gateway,
    **dict.fromkeys(gateway.ROUTE_KINDS, gateway.diagnose_route),
    "BackendTLSPolicy": gateway.diagnose_policy,
    "ValidatingWebhookConfiguration": webhook.diagnose_webhook_configuration,
    "MutatingWebhookConfiguration": webhook.diagnose_webhook_configuration,
    "CustomResourceDefinition": webhook.diagnose_crd,
    "RoleBinding": rbac.diagnose_binding,
    "ClusterRoleBinding": rbac.diagnose_binding,
}
"""The rule for each kind. A problem that two objects share is reported under the kind listed first."""
_WHICH_POD: Final = re.compile(r" in pod \S+\([0-9a-f-]{36}\)$")
_RANKS: Final = {reason: rank for rank, reason in enumerate(FindingReason)}
_KIND_RANKS: Final = {kind: rank for rank, kind in enumerate(RULES_BY_KIND)}


def explain(snapshot: Snapshot, obj: JsonObject) -> Explanation:
    """Explain whether `obj` is healthy, and if not, why. It must have `apiVersion` and `kind`."""
    if object_kind(obj) == "Node":
        node.fetch_proxy_pod(snapshot, meta.name(obj))
    reported = _explanation(snapshot, obj, _diagnose(snapshot, obj))
    reported = _add_notes(snapshot, obj, reported, is_named=True)
    return replace(reported, events=_last_events(snapshot, obj, reported.findings)) if reported.findings else reported


def _add_notes(
    snapshot: Snapshot, obj: JsonObject, explanation: Explanation, *, is_named: bool = False
) -> Explanation:
    if object_kind(obj) == "Namespace":
        inside = unwell(snapshot, meta.name(obj))
        found = [note for each in inside for note in each.notes]
        found += list_other_notes(snapshot, meta.name(obj), (), inside)
    else:
        found = notes.list_notes(snapshot, obj, {each.reason for each in explanation.findings}, is_named=is_named)
    return replace(explanation, notes=tuple(found[:MAX_NOTES]))


def _add_context(snapshot: Snapshot, obj: JsonObject, explanation: Explanation) -> Explanation:
    """Add what a list of unhealthy objects shows besides findings: notes, and the events if no cause was found."""
    if object_kind(obj) != "Namespace":
        explanation = _add_notes(snapshot, obj, explanation)
    if any(each.reason is not FindingReason.IN_PROGRESS for each in explanation.findings):
        return explanation
    return replace(explanation, events=_last_events(snapshot, obj, explanation.findings))


def list_other_notes(
    snapshot: Snapshot, namespace: str | None, kinds: Sequence[str], found: Sequence[Explanation]
) -> list[str]:
    """Return the first few notes about the objects that `unwell` examined, but did not return in `found`."""
    shown = {(each.namespace, each.subject) for each in found}
    lines = [
        sanitize_line(note if namespace else f"in namespace {meta.namespace(obj)}, {note}")
        for obj in sorted(_candidates(snapshot, namespace or "", kinds), key=meta.key)
        if (meta.namespace(obj), format_object_name(obj)) not in shown
        for note in notes.list_notes(snapshot, obj, set())
    ]
    more = len(lines) - MAX_NOTES
    return lines[:MAX_NOTES] + ([f"{pluralize(more, 'more note')} not shown"] if more > 0 else [])


def explain_missing(snapshot: Snapshot, kind: str, namespace: str, name: str) -> Explanation:
    """Explain that an object does not exist, and suggest which one may have been meant."""
    requested, names = format_kind_name(kind, name), snapshot.list_names(kind, namespace)
    if namespace and (collected := owners.find_wrongly_collected(snapshot, namespace).get((kind, namespace, name))):
        return Explanation(requested, namespace, False, "it does not exist", (collected,))
    evidence = suggest_names(name, names)
    next_step = (
        "list the existing ones",
        snapshot.kubectl_command("", "get", kind.lower(), *(["-A"] if namespace else [])),
    )
    if elsewhere := [meta.namespace(each) for each in snapshot.find_in_all_namespaces(kind, name) if namespace]:
        evidence = f"an object with this name exists in namespace {format_list(elsewhere)}"
        next_step = "diagnose that object instead", snapshot.why_command(elsewhere[0], requested)
    elif near := closest_name(name, names):
        next_step = "diagnose that object instead", snapshot.why_command(namespace, format_kind_name(kind, near))
    if events := deleted.list_last_events(snapshot, kind, namespace, name):
        evidence = "it was deleted, and only its events remain"
        if kind == "Job":
            next_step = "if `jobs.run` ran it, pass its error to Python's `why`, or run it with keep=True", ""
    finding = Finding(FindingReason.MISSING, requested, "it does not exist", (evidence,), *next_step)
    return Explanation(requested, namespace, False, finding.cause, (finding,), _format_events(snapshot, events))


def unwell(
    snapshot: Snapshot,
    namespace: str | None = None,
    kinds: Sequence[str] = (),
    *,
    since_s: float = 0.0,
    used: Sequence[StepReference] = (),
) -> list[Explanation]:
    """Explain the unhealthy objects in one or all namespaces, and unhealthy nodes, with the likely root cause first.

    An owned object is reported under its owner. Similar pods are reported once, and so is the evidence for a shared
    cause. With `kinds`, such as `Pod`, only objects of those kinds are reported, whether or not they have owners.
    Namespaced objects that a test has neither changed since its start `since_s` nor `used` are listed last, with a
    note.
    """
    if namespace and snapshot.is_known_missing("Namespace", "", namespace):
        return [explain_missing(snapshot, "Namespace", "", namespace)]
    found = list(_find_unhealthy(snapshot, namespace or "", kinds))
    found.sort(key=lambda each: (_RANKS[each[1].findings[0].reason], _KIND_RANKS.get(each[0], len(RULES_BY_KIND))))
    own = _list_with_owners(snapshot, find_referenced(snapshot, used))
    if since_s:
        found.sort(key=lambda each: _is_older(snapshot, each[0], each[1], since_s, own))
    reported: set[tuple[str, str, str]] = set()
    result = []
    for kind, each in found:
        findings = []
        inside = each.subject.partition("/")[2] if kind == "Namespace" else each.namespace
        for finding in each.findings:
            key = (
                "" if finding.reason in (FindingReason.NODE, FindingReason.DNS) else inside,
                finding.subject,
                finding.cause,
            )
            again = Finding(finding.reason, finding.subject, f"{finding.cause} (see above)", alike=finding.alike)
            again = replace(again, role=finding.role)
            findings.append(again if key in reported else finding)
            reported.add(key)
        age = [OLDER_NOTE] if since_s and _is_older(snapshot, kind, each, since_s, own) else []
        result.append(replace(each, findings=tuple(findings), notes=(*each.notes, *age)))
    return result


def _list_with_owners(snapshot: Snapshot, objects: Sequence[JsonObject]) -> set[str]:
    """Return the UIDs of these objects and of the controllers above them."""
    uids: set[str] = set()
    for _ in range(MAX_OWNER_DEPTH):
        uids.update(map(meta.uid, objects))
        refs = [(meta.namespace(obj), ref) for obj in objects if (ref := meta.controller_of(obj))]
        above = (snapshot.get(qualified_kind(ref["apiVersion"], ref["kind"]), at, ref["name"]) for at, ref in refs)
        objects = list(filter(None, above))
    return uids


def _is_older(snapshot: Snapshot, kind: str, explanation: Explanation, since_s: float, own: set[str]) -> bool:
    obj = snapshot.get(kind, explanation.namespace, explanation.subject.partition("/")[2]) or {}
    created_s = to_unix_seconds(meta.metadata(obj).get("creationTimestamp"))
    changed_s = max(created_s, warnings.last_change_s(obj))
    return bool(explanation.namespace) and changed_s < int(since_s) and meta.uid(obj) not in own


def list_unchecked(snapshot: Snapshot, namespace: str | None, kinds: Sequence[str] = ()) -> list[str]:
    """Return the names of the objects that no rule could judge: those of `kinds`, or else custom resources and
    objects whose kind has a rule.
    """
    candidates = (
        obj
        for obj in _candidates(snapshot, namespace or "", kinds)
        if kinds or "." in object_kind(obj) or (object_kind(obj) in RULES_BY_KIND and not _is_part_of_cluster(obj))
    )
    results = ((obj, _diagnose(snapshot, obj)) for obj in candidates if object_kind(obj) != "Pod")
    return sorted(format_object_name(obj) for obj, result in results if not (result.is_checked or result.findings))


def _is_part_of_cluster(obj: JsonObject) -> bool:
    return object_kind(obj) == "Service" and meta.namespace(obj) == component_pods.NAMESPACE


def _candidates(snapshot: Snapshot, namespace: str, kinds: Sequence[str]) -> list[JsonObject]:
    if kinds:
        return [obj for kind in kinds for obj in snapshot.list_objects(kind, namespace)]
    objects = snapshot.list_objects(ALL_KINDS, namespace)
    if namespace:
        own = snapshot.get("Namespace", "", namespace)
        objects = [*objects, *snapshot.list_objects("Node"), *([own] if own else [])]
    return [obj for obj in objects if not _is_reported_under_owner(snapshot, obj)]


def _find_unhealthy(
    snapshot: Snapshot, namespace: str, kinds: Sequence[str] = (), *, shows_nodes: bool = True
) -> Iterator[tuple[str, Explanation]]:
    pods = []
    for obj in sorted(_candidates(snapshot, namespace, kinds), key=meta.key):
        kind = object_kind(obj)
        if deletion.is_deleting_on_schedule(snapshot, obj):
            continue
        if kind == "Pod":
            pods.append(obj)
        elif kind != "Namespace" or meta.is_deleting(obj):
            verdict = _diagnose(snapshot, obj)
            if shows_nodes and not kinds and component_pods.is_component_workload(kind, obj):
                verdict = verdict._replace(findings=component.omit_lost_nodes(snapshot, verdict.findings))
            if verdict.findings and (kinds or not verdict.may_be_intentional):
                yield kind, _add_context(snapshot, obj, _explanation(snapshot, obj, verdict))
    for (kind, inside, _), finding in owners.find_wrongly_collected(snapshot, namespace).items():
        if not kinds or kind in kinds:
            yield kind, Explanation(finding.subject, inside, False, "it does not exist", (finding,))
    for group in pod.group_by_problem(snapshot, pods):
        verdict = pod.diagnose_pod(snapshot, group[0])
        more = f"; {pluralize(len(group) - 1, 'more pod')} with the same problem" if group[1:] else ""
        caveat = ", but it has a problem" if verdict.sounds_healthy else ""
        result = RuleResult(verdict.summary + caveat + more, pod.diagnose_pod_group(snapshot, group))
        yield "Pod", _add_context(snapshot, group[0], _explanation(snapshot, group[0], result))


def _is_reported_under_owner(snapshot: Snapshot, obj: JsonObject) -> bool:
    """Return whether the object is reported under its owner, which is a workload or, for a ResourceClaim, a pod.

    It is not if the owner is being deleted, if finalizers block the object's own deletion, or if the garbage
    collector cannot follow its references.
    """
    if object_kind(obj) == "Pod" and component_pods.is_component_pod(obj):
        return component.has_workload(snapshot, obj)
    ref = meta.controller_of(obj)
    if ref is None or object_kind(obj) not in ("Pod", "ReplicaSet", "Job", "ResourceClaim"):
        return False
    if object_kind(obj) != "Pod" and owners.find_uncollectable_owners(snapshot, obj):
        return False
    named = (ref.get("apiVersion", ""), ref.get("kind", ""), meta.namespace(obj), ref.get("name", ""))
    uid = snapshot.cached(("reporting owner", named), lambda: _reporting_owner_uid(snapshot, *named))
    return uid is not None and uid == ref.get("uid") and not (meta.finalizers(obj) and meta.is_deleting(obj))


def _reporting_owner_uid(snapshot: Snapshot, api_version: str, kind: str, namespace: str, name: str) -> str | None:
    """Return the UID of an owner that exists, has a rule and is not being deleted, or else None."""
    kind = qualified_kind(api_version, kind)
    owner = snapshot.get(kind, namespace, name) if kind in RULES_BY_KIND else None
    return None if owner is None or meta.is_deleting(owner) else meta.uid(owner)


def _diagnose(snapshot: Snapshot, obj: JsonObject, ancestors: tuple[str, ...] = ()) -> RuleResult:
    """Apply the rule of the object's kind, and then the rules for every kind. The rule for pods includes those."""
    kind, verdict = object_kind(obj), _diagnose_by_kind(snapshot, obj, ancestors)
    if kind == "Pod" or meta.is_deleting(obj):
        return verdict
    found = [*owners.find_uncollectable_owners(snapshot, obj), *needless_writes.find_needless_writes(snapshot, obj)]
    if found:
        summary = verdict.summary if verdict.is_checked else "it exists"
        sounds_healthy = verdict.sounds_healthy or not verdict.findings
        return RuleResult(summary, [*found, *verdict.findings], sounds_healthy=sounds_healthy)
    # An Ingress's rule knows which of its controller's warnings outlast their cause.
    return verdict if kind == "Ingress" else warnings.reconcile_with_warning(snapshot, obj, verdict)


def _diagnose_node(snapshot: Snapshot, obj: JsonObject) -> RuleResult:
    """Diagnose a node. If it is cordoned, whatever blocks its drain replaces the advice to uncordon it."""
    verdict = node.diagnose_node(snapshot, obj)
    is_cordoned = any(each.reason is FindingReason.SUSPENDED for each in verdict.findings)
    if not is_cordoned or not (blockers := disruption.find_drain_blockers(snapshot, meta.name(obj))):
        return verdict
    others = [each for each in verdict.findings if each.reason is not FindingReason.SUSPENDED]
    return RuleResult("it is cordoned, and cannot be drained", [*others, *blockers])


def _diagnose_by_kind(snapshot: Snapshot, obj: JsonObject, ancestors: tuple[str, ...]) -> RuleResult:
    kind = object_kind(obj)
    if meta.is_deleting(obj) and kind != "Pod":
        own, below = (
            deletion.diagnose_deletion(snapshot, obj),
            _dependent_findings(snapshot, obj, deletion.blocking_dependents(snapshot, obj), ancestors),
        )
        kept = [each for each in own if not below or each.reason is not FindingReason.IN_PROGRESS]
        return RuleResult(deletion.summarize_deletion(snapshot, obj), [*below, *kept])
    if kind == "Node":
        return _diagnose_node(snapshot, obj)
    if kind in RULES_BY_KIND:
        return RULES_BY_KIND[kind](snapshot, obj)
    if kind == "ConfigMap" and dns.is_corefile(obj):
        return dns.diagnose_corefile(snapshot)
    if kind == "ConfigMap" and autoscaler.is_status(obj):
        return autoscaler.diagnose_status(snapshot, obj)
    if kind == "Namespace":
        inside = [reported for _, reported in _find_unhealthy(snapshot, meta.name(obj), shows_nodes=False)]
        inside = [reported for reported in inside if reported.namespace]
        summary = (
            f"it contains {pluralize(len(inside), 'unhealthy object')}"
            if inside
            else "none of its objects has a known problem"
        )
        return RuleResult(summary, [finding for told in inside for finding in told.findings])
    verdict = custom.diagnose_generic(snapshot, obj)
    owned = snapshot.owned_by(obj) if "." in kind else []
    if below := _dependent_findings(snapshot, obj, owned, ancestors):
        own = [] if verdict.may_be_intentional else list(verdict.findings)
        return RuleResult(verdict.summary if own else "an object that it owns is unhealthy", [*below, *own])
    return verdict


def _dependent_findings(
    snapshot: Snapshot, obj: JsonObject, others: Sequence[JsonObject], ancestors: tuple[str, ...]
) -> list[Finding]:
    """Diagnose `others`, the objects that `obj` owns or waits for, and return their problems.

    `ancestors` holds the UIDs of the objects whose diagnosis led to `obj`. It is used to stop at cycles and to limit
    the depth.
    """
    path = (*ancestors, meta.uid(obj))
    if len(path) > MAX_OWNER_DEPTH:
        return []
    found = pod.diagnose_pods(snapshot, (each for each in others if object_kind(each) == "Pod"))
    for each in others:
        if object_kind(each) != "Pod" and meta.uid(each) not in path:
            verdict = _diagnose(snapshot, each, path)
            found += () if verdict.may_be_intentional else verdict.findings
    return found


def _explanation(snapshot: Snapshot, obj: JsonObject, verdict: RuleResult) -> Explanation:
    # A chain of causes can lead back to this object, and then diagnosing it again would show nothing new.
    itself, describe = snapshot.why_command(meta.namespace(obj), format_object_name(obj)), "see its status and events"
    distinct = {
        (each.subject, each.cause): each
        if each.command != itself
        else replace(each, advice=describe, command=kubectl_command(snapshot, "describe", obj))
        for each in faults.suspect_api_faults(snapshot, meta.namespace(obj), verdict.findings)
    }
    findings = sorted(distinct.values(), key=lambda each: (each.role == "effect", _RANKS[each.reason]))
    # Work in progress is not worth reporting next to a real problem.
    findings = [
        each for each in findings if each.reason is not FindingReason.IN_PROGRESS or each.role == "effect"
    ] or findings
    more = len(findings) - MAX_FINDINGS
    summary = verdict.summary
    if findings and verdict.sounds_healthy:
        summary += f", but it has {pluralize(len(findings), 'problem')}"
    if more > 0:
        summary += f" ({pluralize(more, 'more problem')} not shown)"
    is_healthy = verdict.is_checked and not findings
    return Explanation(
        format_object_name(obj), meta.namespace(obj), is_healthy, summary, tuple(findings[:MAX_FINDINGS])
    )


def _last_events(snapshot: Snapshot, obj: JsonObject, findings: Sequence[Finding]) -> tuple[str, ...]:
    """Format the most recent events of the first pod named in `findings`, or else of `obj`, one per line.

    If the findings already identify a cause, only Warning events are included.
    """
    names = [each.subject.removeprefix("pod/") for each in findings if each.subject.startswith("pod/")]
    pods = [snapshot.get("Pod", meta.namespace(obj), name) for name in names[:1] if meta.namespace(obj)]
    events = snapshot.events_for(pods[0] if pods and pods[0] else obj)
    is_open = any(each.reason in (FindingReason.IN_PROGRESS, FindingReason.CONDITION) for each in findings)
    events = [each for each in events if is_open or each.get("type") == "Warning"]
    events = [each for each in events if each.get("reason") != "FailedScheduling"]  # The findings cover these.
    quoted = [line for each in findings for line in each.evidence if len(line) > 20]
    events = [each for each in events if not any(line in str(each.get("message")) for line in quoted)]
    return _format_events(snapshot, events)


def _format_events(snapshot: Snapshot, events: Sequence[JsonObject]) -> tuple[str, ...]:
    lines = []
    for event in events[-MAX_EVENTS:]:
        message = _WHICH_POD.sub("", str(event.get("message") or ""))
        times = (event.get("series") or event).get("count") or 1
        again = f" (x{times})" if times > 1 else ""
        lines.append(
            f"{snapshot.format_age(last_event_timestamp(event))} ago, {event.get('reason')}{again}: {message}"
        )
    return tuple(lines)
