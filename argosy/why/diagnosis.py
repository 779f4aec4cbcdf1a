"""Runs the rules for each object's kind and sorts their findings, with the likely root cause first."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Final

from argosy.objects import meta
from argosy.objects.types import JsonObject
from argosy.why.explanation import Explanation, Finding, Reason
from argosy.why.rules import claim, custom, deletion, devices, ingress, node, pod, service, volume_snapshot, workload
from argosy.why.rules.phrases import Verdict, count, hint, listed, named, nearest, subject
from argosy.why.snapshot import EVERY_KIND, Snapshot, event_time, kind_name, kind_of

MAX_FINDINGS: Final = 5
MAX_EVENTS: Final = 3
MAX_DEPTH: Final = 5
"""The deepest chain of ownership that is followed. Owner references may form a cycle."""
RULES: Final[Mapping[str, Callable[[Snapshot, JsonObject], Verdict]]] = {
    "Node": node.judge,
    "PersistentVolumeClaim": claim.judge,
    "VolumeSnapshot": volume_snapshot.judge,
    "ResourceClaim": devices.judge,
    "Deployment": workload.judge,
    "StatefulSet": workload.judge,
    "DaemonSet": workload.judge,
    "ReplicaSet": workload.judge,
    "ReplicationController": workload.judge,
    "CronJob": workload.judge_cron_job,
    "Job": workload.judge_job,
    "Pod": pod.judge,
    "Service": service.judge,
    "Ingress": ingress.judge,
}
"""The rule for each kind. A problem that two objects share is reported under the kind listed first."""
_WHICH_POD: Final = re.compile(r" in pod \S+\([0-9a-f-]{36}\)$")
_RANKS: Final = {reason: rank for rank, reason in enumerate(Reason)}
_KIND_RANKS: Final = {kind: rank for rank, kind in enumerate(RULES)}


def explain(snapshot: Snapshot, obj: JsonObject) -> Explanation:
    """Explain whether `obj` is healthy, and if not, why. It must have `apiVersion` and `kind`."""
    told = _explanation(obj, _judge(snapshot, obj))
    return told if told.is_well else replace(told, events=_last_events(snapshot, obj, told.findings))


def absent(snapshot: Snapshot, kind: str, namespace: str, name: str) -> Explanation:
    """Explain that an object does not exist, and suggest which one may have been meant."""
    asked, names = named(kind, name), snapshot.names(kind, namespace)
    evidence = hint(name, names)
    next_step = "list the existing ones", snapshot.kubectl("", "get", kind.lower(), *(["-A"] if namespace else []))
    if elsewhere := [meta.namespace(each) for each in snapshot.namesakes(kind, name) if namespace]:
        evidence = f"an object with this name exists in namespace {listed(elsewhere)}"
        next_step = "diagnose that object instead", snapshot.why(elsewhere[0], asked)
    elif near := nearest(name, names):
        next_step = "diagnose that object instead", snapshot.why(namespace, named(kind, near))
    finding = Finding(Reason.MISSING, asked, "it does not exist", (evidence,), *next_step)
    return Explanation(asked, namespace, False, finding.cause, (finding,))


def unwell(snapshot: Snapshot, namespace: str | None = None, kinds: Sequence[str] = ()) -> list[Explanation]:
    """Explain the unhealthy objects in one or all namespaces, and unhealthy nodes, with the likely root cause first.

    An owned object is reported under its owner. Similar pods are reported once, and so is the evidence for a shared
    cause. With `kinds`, such as `Pod`, only objects of those kinds are reported, whether or not they have owners.
    """
    if namespace and snapshot.lacks("Namespace", "", namespace):
        return [absent(snapshot, "Namespace", "", namespace)]
    found = list(_troubles(snapshot, namespace or "", kinds))
    found.sort(key=lambda each: (_RANKS[each[1].findings[0].reason], _KIND_RANKS.get(each[0], len(RULES))))
    told: set[tuple[str, str, str]] = set()
    result = []
    for kind, each in found:
        findings = []
        inside = each.subject.partition("/")[2] if kind == "Namespace" else each.namespace
        for finding in each.findings:
            key = ("" if finding.reason is Reason.NODE else inside, finding.subject, finding.cause)
            again = replace(finding, cause=f"{finding.cause} (see above)", evidence=(), advice="", command="")
            findings.append(again if key in told else finding)
            told.add(key)
        result.append(replace(each, findings=tuple(findings)))
    return result


def _candidates(snapshot: Snapshot, namespace: str, kinds: Sequence[str]) -> list[JsonObject]:
    if kinds:
        return [obj for kind in kinds for obj in snapshot.all(kind, namespace)]
    objects = snapshot.all(EVERY_KIND, namespace)
    if namespace:
        own = snapshot.get("Namespace", "", namespace)
        objects = [*objects, *snapshot.all("Node"), *([own] if own else [])]
    return [obj for obj in objects if not _is_told_by_owner(snapshot, obj)]


def _troubles(snapshot: Snapshot, namespace: str, kinds: Sequence[str] = ()) -> Iterator[tuple[str, Explanation]]:
    pods = []
    for obj in sorted(_candidates(snapshot, namespace, kinds), key=meta.key):
        kind = kind_of(obj)
        if deletion.is_in_time(snapshot, obj):
            continue
        if kind == "Pod":
            pods.append(obj)
        elif kind != "Namespace" or meta.is_deleting(obj):
            verdict = _judge(snapshot, obj)
            if verdict.findings and (kinds or not verdict.may_be_meant):
                yield kind, _explanation(obj, verdict)
    for group in pod.alike(snapshot, pods):
        verdict = pod.judge(snapshot, group[0])
        more = f"; {count(len(group) - 1, 'more pod')} with the same problem" if group[1:] else ""
        yield "Pod", _explanation(group[0], Verdict(verdict.summary + more, pod.of_group(snapshot, group)))


def _is_told_by_owner(snapshot: Snapshot, obj: JsonObject) -> bool:
    """Return whether the object is reported under its owner, which is a workload or, for a ResourceClaim, a pod.

    It is not if the owner is being deleted, or if finalizers block the object's own deletion.
    """
    ref = meta.controller_of(obj)
    if ref is None or kind_of(obj) not in ("Pod", "ReplicaSet", "Job", "ResourceClaim"):
        return False
    kind = kind_name(ref.get("apiVersion", ""), ref.get("kind", ""))
    owner = snapshot.get(kind, meta.namespace(obj), ref.get("name", "")) if kind in RULES else None
    is_owner = owner is not None and meta.uid(owner) == ref.get("uid") and not meta.is_deleting(owner)
    return is_owner and not (meta.is_deleting(obj) and meta.finalizers(obj))


def _judge(snapshot: Snapshot, obj: JsonObject, above: tuple[str, ...] = ()) -> Verdict:
    kind = kind_of(obj)
    if meta.is_deleting(obj) and kind != "Pod":
        own, below = deletion.findings(snapshot, obj), _below(snapshot, obj, deletion.awaited(snapshot, obj), above)
        kept = [each for each in own if not below or each.reason is not Reason.IN_PROGRESS]
        return Verdict(deletion.summary(snapshot, obj), [*below, *kept])
    if kind in RULES:
        return RULES[kind](snapshot, obj)
    if kind == "Namespace":
        inside = [told for _, told in _troubles(snapshot, meta.name(obj)) if told.namespace]
        summary = f"it contains {count(len(inside), 'unhealthy object')}" if inside else "all its objects are healthy"
        return Verdict(summary, [finding for told in inside for finding in told.findings])
    verdict = custom.judge(snapshot, obj)
    owned = snapshot.owned(obj) if "." in kind else []
    if below := _below(snapshot, obj, owned, above):
        summary = "an object that it owns is unhealthy" if verdict.summary == custom.SILENT else verdict.summary
        return Verdict(summary, [*below, *(() if verdict.may_be_meant else verdict.findings)])
    return verdict


def _below(
    snapshot: Snapshot, obj: JsonObject, others: Sequence[JsonObject], above: tuple[str, ...]
) -> list[Finding]:
    """Return the findings for the objects that `obj` owns or waits for."""
    path = (*above, meta.uid(obj))
    if len(path) > MAX_DEPTH:
        return []
    found = pod.of_many(snapshot, (each for each in others if kind_of(each) == "Pod"))
    for each in others:
        if kind_of(each) != "Pod" and meta.uid(each) not in path:
            verdict = _judge(snapshot, each, path)
            found += () if verdict.may_be_meant else verdict.findings
    return found


def _explanation(obj: JsonObject, verdict: Verdict) -> Explanation:
    distinct = {(each.subject, each.cause): each for each in verdict.findings}
    findings = sorted(distinct.values(), key=lambda each: _RANKS[each.reason])
    # Work in progress is not worth reporting next to a real problem.
    findings = [each for each in findings if each.reason is not Reason.IN_PROGRESS] or findings
    more = len(findings) - MAX_FINDINGS
    summary = verdict.summary + (f" ({count(more, 'more cause')} not shown)" if more > 0 else "")
    return Explanation(subject(obj), meta.namespace(obj), not findings, summary, tuple(findings[:MAX_FINDINGS]))


def _last_events(snapshot: Snapshot, obj: JsonObject, findings: Sequence[Finding]) -> tuple[str, ...]:
    """Return the last events of the first pod in the findings, or else of `obj`; only warnings for a known cause."""
    names = [each.subject.removeprefix("pod/") for each in findings if each.subject.startswith("pod/")]
    pods = [snapshot.get("Pod", meta.namespace(obj), name) for name in names[:1] if meta.namespace(obj)]
    events = snapshot.events(pods[0] if pods and pods[0] else obj)
    is_open = any(each.reason in (Reason.IN_PROGRESS, Reason.CONDITION) for each in findings)
    events = [each for each in events if is_open or each.get("type") == "Warning"]
    events = [each for each in events if each.get("reason") != "FailedScheduling"]  # The findings cover these.
    quoted = [line for each in findings for line in each.evidence if len(line) > 20]
    events = [each for each in events if not any(line in str(each.get("message")) for line in quoted)]
    lines = []
    for event in events[-MAX_EVENTS:]:
        message = _WHICH_POD.sub("", str(event.get("message") or ""))
        times = (event.get("series") or event).get("count") or 1
        again = f" (x{times})" if times > 1 else ""
        lines.append(f"{snapshot.age(event_time(event))} ago, {event.get('reason')}{again}: {message}")
    return tuple(lines)
