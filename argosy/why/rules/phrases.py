"""Wording that all rules share: naming, counting and listing objects, and suggesting names and commands."""

from __future__ import annotations

import difflib
import heapq
import json
from collections.abc import Iterable, Sequence
from typing import Final, NamedTuple

from argosy.objects import meta
from argosy.objects.types import JsonObject
from argosy.why.explanation import Finding
from argosy.why.names import Names
from argosy.why.snapshot import Snapshot, kind_of

MAX_LISTED: Final = 5
MAX_COMPARED: Final = 20
_SHORT: Final = {"PersistentVolumeClaim": "pvc", "PersistentVolume": "pv"}


class Verdict(NamedTuple):
    """A rule's result for one object. The object is healthy if there are no findings."""

    summary: str
    findings: Sequence[Finding] = ()
    may_be_meant: bool = False
    """Whether the state may be intentional, as for a suspended Job. If so, it is reported only when the user asks
    about this object or its kind.
    """


def named(kind: str, name: str) -> str:
    """Format a kind and a name as a kubectl argument, such as `pvc/data`."""
    return f"{_SHORT.get(kind) or kind.lower()}/{name}"


def subject(obj: JsonObject) -> str:
    return named(kind_of(obj), meta.name(obj))


def count(number: int, noun: str) -> str:
    return f"{number} {noun}{'' if number == 1 else 's'}"


def listed(words: Iterable[object]) -> str:
    some = words if isinstance(words, list) else list(words)
    more = f" and {len(some) - MAX_LISTED} more" if len(some) > MAX_LISTED else ""
    return ", ".join(map(str, some[:MAX_LISTED])) + more or "none"


def pairs(labels: dict[str, str]) -> str:
    return ",".join(f"{key}={value}" for key, value in sorted(labels.items()))


def nearest(name: str, names: Sequence[str]) -> str:
    """Return the name that was probably meant, or an empty string."""
    asked = name.lower()
    by_lower = names.around(asked) if isinstance(names, Names) else {each.lower(): each for each in names}
    if asked in by_lower:
        return by_lower[asked]
    # difflib is too slow for thousands of names, so it gets only those with similar letters.
    letters = set(asked)
    some = heapq.nsmallest(
        MAX_COMPARED, by_lower, key=lambda each: len(letters.symmetric_difference(each)) + abs(len(each) - len(asked))
    )
    close = difflib.get_close_matches(asked, some, n=1, cutoff=0.75)
    close += [each for each in some if sorted(each) == sorted(asked)]
    close += [each for each in by_lower if each.startswith(f"{asked}-")]
    return by_lower[close[0]] if close else ""


def hint(name: str, names: Sequence[str]) -> str:
    """Return a line of evidence for a missing name: the closest match, or else the existing `names`."""
    if near := nearest(name, names):
        return f"did you mean {near}?"
    return f"available: {listed(names)}" if names else ""


def last_message(snapshot: Snapshot, obj: JsonObject, *reasons: str) -> str:
    """Return the message of the object's newest event with one of these reasons, or an empty string."""
    events = snapshot.events(obj, *reasons)
    return str(events[-1].get("message") or "") if events else ""


def about(snapshot: Snapshot, verb: str, obj: JsonObject, *words: str) -> str:
    """Return a kubectl command for the object."""
    return snapshot.kubectl(meta.namespace(obj), *verb.split(), subject(obj), *words)


def merge_patch(snapshot: Snapshot, obj: JsonObject, change: JsonObject) -> str:
    return about(snapshot, "patch", obj, "--type=merge", "-p", json.dumps(change, separators=(",", ":")))


def replacement(snapshot: Snapshot, obj: JsonObject, path: str, value: object) -> str:
    """Return the kubectl command that replaces the field at a JSON pointer."""
    change = [{"op": "replace", "path": path, "value": value}]
    return about(snapshot, "patch", obj, "--type=json", "-p", json.dumps(change, separators=(",", ":")))


def source_of(snapshot: Snapshot, pod: JsonObject) -> JsonObject:
    """Return the object to edit to change a pod's spec: the workload with its template, or else the pod."""
    found = pod
    for kinds in (("ReplicaSet", "StatefulSet", "DaemonSet", "Job"), ("Deployment", "CronJob")):
        owner = meta.controller_of(found) or {}
        above = (
            snapshot.get(owner["kind"], meta.namespace(pod), owner["name"]) if owner.get("kind") in kinds else None
        )
        found = above or found
    return found


def change(snapshot: Snapshot, pod: JsonObject, what: str, verb: str = "edit", *words: str) -> tuple[str, str]:
    """Return the advice and command to change a pod's spec, through its workload or manifest if it has one."""
    if meta.is_mirror(pod):
        node = str(meta.spec(pod).get("nodeName"))
        command = snapshot.argosy("node", "exec", node) + " -- ls /etc/kubernetes/manifests"
        return f"{what}; it is a static pod, so edit its manifest on {node}", command
    source = source_of(snapshot, pod)
    if kind_of(source) in ("Pod", "Job"):
        return anew(snapshot, source, what)
    return what, about(snapshot, verb, source, *words)


def anew(snapshot: Snapshot, obj: JsonObject, what: str) -> tuple[str, str]:
    """Return the advice and command to change an immutable field by recreating the object."""
    again = snapshot.kubectl(meta.namespace(obj), "apply", "-f", "FILE")
    return f"{what}; then recreate it from its manifest", f"{about(snapshot, 'delete', obj)} && {again}"
