"""Wording that all rules share: naming, counting and listing objects, and suggesting names and commands."""

import bisect
import difflib
import json
from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Final, NamedTuple

from argosy._diagnosis.why.explanation import Finding, FindingReason, sanitize_line
from argosy._diagnosis.why.snapshot import Snapshot, object_kind, qualified_kind
from argosy._kube.objects import conditions, meta
from argosy._kube.objects.types import JsonObject

MAX_LISTED_ITEMS: Final = 5
MAX_COMPARED_NAMES: Final = 60
MAX_SUSPICIONS: Final = 3
_SHORT: Final = {"PersistentVolumeClaim": "pvc", "PersistentVolume": "pv"}


class RuleResult(NamedTuple):
    """The result of diagnosing one object: a summary and the problems found.

    The object is healthy if it was checked and there are no findings.
    """

    summary: str
    findings: Sequence[Finding] = ()
    may_be_intentional: bool = False
    """Whether the state may be intentional, as for a suspended Job. If so, it is reported only when the user asks
    about this object or its kind.
    """
    is_checked: bool = True
    """Whether the rule could tell if the object is healthy. If not, `summary` says why."""
    sounds_healthy: bool = False
    """Whether `summary` describes only what works, so that it needs a caveat if there are findings."""


class Suspicion(NamedTuple):
    """A cause that fits the evidence, which does not rule out others, and what to do if it is the true one."""

    text: str
    advice: str = ""
    command: str = ""


def add_suspicions(finding: Finding, suspicions: Sequence[Suspicion]) -> Finding:
    """Return the finding with these possible causes first. The first one's advice replaces its own."""
    texts = tuple(dict.fromkeys([*(each.text for each in suspicions), *finding.possible_causes]))[:MAX_SUSPICIONS]
    if not suspicions or not suspicions[0].advice:
        return replace(finding, possible_causes=texts)
    advice = f"if {'it is the first' if texts[1:] else 'so'}, {suspicions[0].advice}"
    return replace(finding, possible_causes=texts, advice=advice, command=suspicions[0].command)


def append_suspicions(finding: Finding, suspicions: Sequence[Suspicion]) -> Finding:
    """Return the finding with weaker possible causes. Any that it has keep their place and their advice."""
    if not finding.possible_causes:
        return add_suspicions(finding, suspicions)
    return replace(finding, possible_causes=(*finding.possible_causes, *(each.text for each in suspicions[:1])))


def format_kind_name(kind: str, name: str) -> str:
    """Format a kind and a name as a kubectl argument, such as `pvc/data`."""
    return f"{_SHORT.get(kind) or kind.lower()}/{name}"


def format_object_name(obj: JsonObject) -> str:
    """Format an object as a kubectl argument, such as `pvc/data`."""
    return format_kind_name(object_kind(obj), meta.name(obj))


def pluralize(number: int, noun: str) -> str:
    """Format a number with a noun, such as `1 pod` or `3 pods`."""
    return f"{number} {noun}{'' if number == 1 else 's'}"


def format_list(words: Iterable[object]) -> str:
    """Join the first few items with commas and count the rest. Return `none` if there are no items."""
    some = words if isinstance(words, list) else list(words)
    more = f" and {len(some) - MAX_LISTED_ITEMS} more" if len(some) > MAX_LISTED_ITEMS else ""
    return ", ".join(map(str, some[:MAX_LISTED_ITEMS])) + more or "none"


def format_unchecked(names: Iterable[str]) -> str:
    """Return the line that lists the objects which no rule could check."""
    return f"Not checked, because no rule applies: {sanitize_line(format_list(names))}"


def format_labels(labels: dict[str, str]) -> str:
    """Format labels as a selector sorted by key, such as `app=web,tier=db`."""
    return ",".join(f"{key}={value}" for key, value in sorted(labels.items()))


def selects(service: JsonObject, pod: JsonObject) -> bool:
    """Return whether a Service has a selector that matches a pod, or a pod template, of its namespace."""
    selector = meta.spec(service).get("selector")
    return bool(selector and selector.items() <= meta.labels(pod).items())


def closest_name(name: str, names: Sequence[str]) -> str:
    """Return the entry of `names` that `name` is probably a misspelling of, or an empty string."""
    lower_name = name.lower()
    # difflib is too slow for thousands of names. Of a long list, this takes those that begin alike.
    names = sorted(names)
    at = max(0, bisect.bisect(names, name) - MAX_COMPARED_NAMES // 2) if len(names) > MAX_COMPARED_NAMES else 0
    by_lower = {each.lower(): each for each in names[at : at + MAX_COMPARED_NAMES]}
    close = difflib.get_close_matches(lower_name, by_lower, n=1, cutoff=0.75)
    close += [each for each in by_lower if sorted(each) == sorted(lower_name)]
    close += [each for each in by_lower if each.startswith(f"{lower_name}-")]
    return by_lower[close[0]] if close else ""


def suggest_names(name: str, names: Sequence[str]) -> str:
    """Return a line of evidence for a missing name: the closest match, or else the existing `names`."""
    if near := closest_name(name, names):
        return f"did you mean {near}?"
    return f"available: {format_list(names)}" if names else ""


def find_missing(snapshot: Snapshot, obj: JsonObject, kind: str, namespace: str, name: str) -> list[Finding]:
    """Return a finding if an object that `obj` refers to does not exist."""
    if not snapshot.is_known_missing(kind, namespace, name):
        return []
    cause = f"its {'PVC' if kind == 'PersistentVolumeClaim' else kind} {name} does not exist"
    evidence = (suggest_names(name, snapshot.list_names(kind, namespace)),)
    next_step = (
        "create it, or fix the name",
        snapshot.kubectl_command(namespace, "get", _SHORT.get(kind, kind.lower())),
    )
    return [Finding(FindingReason.MISSING, format_object_name(obj), cause, evidence, *next_step)]


def describe_similar_kinds(snapshot: Snapshot, kind: str) -> str:
    """Return a line of evidence for a kind that was not found: where the cluster serves one of that name."""
    served = snapshot.served.resources if snapshot.served else ()
    similar = [f"{each.kind} in {each.api_version}" for each in served if each.is_called(kind)]
    return f"the cluster serves {format_list(similar)}" if similar else f"the cluster has no kind {kind}"


def describe_age(snapshot: Snapshot, obj: JsonObject) -> str:
    """Return the line of evidence that says when an object was created."""
    return f"it was created {snapshot.format_age(meta.metadata(obj).get('creationTimestamp'))} ago"


def last_event_message(snapshot: Snapshot, obj: JsonObject, *reasons: str) -> str:
    """Return the message of the object's newest event with one of these reasons, or an empty string."""
    events = snapshot.events_for(obj, *reasons)
    return str(events[-1].get("message") or "") if events else ""


def kubectl_command(snapshot: Snapshot, verb: str, obj: JsonObject, *words: str) -> str:
    """Return a kubectl command line that applies `verb` to an object, with `words` as further arguments."""
    return snapshot.kubectl_command(meta.namespace(obj), *verb.split(), format_object_name(obj), *words)


def merge_patch_command(snapshot: Snapshot, obj: JsonObject, change: JsonObject) -> str:
    """Return the kubectl command that applies `change` to an object as a JSON merge patch."""
    return kubectl_command(snapshot, "patch", obj, "--type=merge", "-p", json.dumps(change, separators=(",", ":")))


def json_replace_command(snapshot: Snapshot, obj: JsonObject, path: str, value: object) -> str:
    """Return the kubectl command that replaces the field at a JSON pointer."""
    change = [{"op": "replace", "path": path, "value": value}]
    return kubectl_command(snapshot, "patch", obj, "--type=json", "-p", json.dumps(change, separators=(",", ":")))


def pod_template_owner(snapshot: Snapshot, pod: JsonObject) -> JsonObject:
    """Return the workload, such as a Deployment or CronJob, whose pod template produced `pod`.

    That is the object to edit in order to change the pod's spec. Return the pod itself if it has no such workload.
    """
    found = pod
    for kinds in (
        ("ReplicaSet", "StatefulSet", "DaemonSet", "Job", "ReplicationController"),
        ("Deployment", "CronJob"),
    ):
        owner = meta.controller_of(found) or {}
        above = (
            snapshot.get(owner["kind"], meta.namespace(pod), owner["name"]) if owner.get("kind") in kinds else None
        )
        found = above or found
    return found


def find_outliving_object(snapshot: Snapshot, pod: JsonObject) -> JsonObject | None:
    """Return the pod or its Job if it must be deleted before a change of its workload's template can help."""
    source = pod_template_owner(snapshot, pod)
    kind, spec = object_kind(source), meta.spec(source)
    if meta.is_deleting(pod):
        return None
    if kind == "CronJob":
        job = snapshot.get("Job", meta.namespace(pod), (meta.controller_of(pod) or {})["name"]) or {}
        return None if conditions.is_true(job, "Failed") or conditions.is_true(job, "Complete") else job
    if meta.status(pod).get("phase") in ("Succeeded", "Failed"):
        return None
    is_ordered = kind == "StatefulSet" and spec.get("podManagementPolicy") != "Parallel"
    is_manual = (spec.get("updateStrategy") or {}).get("type") == "OnDelete"
    has_no_rollout = kind in ("ReplicaSet", "ReplicationController")
    return pod if is_manual or has_no_rollout or (is_ordered and not conditions.is_true(pod, "Ready")) else None


def suggest_change_or(snapshot: Snapshot, pod: JsonObject, change: str, other: str) -> str:
    """Return the advice to change a pod's spec or do something `other`, with what makes a change take effect."""
    if old := find_outliving_object(snapshot, pod):
        change += f" and then delete {format_object_name(old)}, which keeps the old template"
    return f"{change}, or {other}"


def suggest_template_change(
    snapshot: Snapshot, pod: JsonObject, advice: str, verb: str, *words: str
) -> tuple[str, str]:
    """Return (advice, command) to change a pod's workload with `kubectl VERB`, and to make that reach the pod."""
    source = pod_template_owner(snapshot, pod)
    command = kubectl_command(snapshot, verb, source, *words)
    if (manager := meta.controller_of(source)) and source is not pod:
        advice += f"; {manager.get('kind')} {manager.get('name')} may undo this, so prefer changing that"
    if old := find_outliving_object(snapshot, pod):
        advice += f"; then delete {format_object_name(old)}, which keeps the old template"
        command += f" && {kubectl_command(snapshot, 'delete', old)}"
    return advice, command


def suggest_spec_change(
    snapshot: Snapshot, pod: JsonObject, advice: str, verb: str = "edit", *words: str
) -> tuple[str, str]:
    """Return (advice, command) that tell the user how to change a pod's spec.

    Normally the command is `kubectl VERB` on the pod's workload, with `words` as further arguments. For a static pod,
    the advice points to its manifest on the node. A bare pod or a Job has to be recreated instead.
    """
    if meta.is_mirror(pod):
        node = str(meta.spec(pod).get("nodeName"))
        command = snapshot.argosy_command("node", "exec", node) + " -- ls /etc/kubernetes/manifests"
        return f"{advice}; it is a static pod, so edit its manifest on {node}", command
    source = pod_template_owner(snapshot, pod)
    if object_kind(source) not in ("Pod", "Job"):
        return suggest_template_change(snapshot, pod, advice, verb, *words)
    owner = meta.controller_of(source) or {}
    if "." in (kind := qualified_kind(owner.get("apiVersion", ""), owner.get("kind", ""))):
        name = format_kind_name(kind, owner["name"])
        return f"{advice}; {name} creates it, so change that", snapshot.kubectl_command(
            meta.namespace(pod), "edit", name
        )
    return suggest_recreate(snapshot, source, advice)


def suggest_recreate(snapshot: Snapshot, obj: JsonObject, advice: str) -> tuple[str, str]:
    """Return the advice and command to change an immutable field by recreating the object."""
    again = snapshot.kubectl_command(meta.namespace(obj), "apply", "-f", "FILE")
    return f"{advice}; then recreate it from its manifest", f"{kubectl_command(snapshot, 'delete', obj)} && {again}"
