"""What all rules say alike: how objects are named, counted and listed, and what was probably meant."""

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
    """What a kind's rule says of an object. Without findings it is well."""

    summary: str
    findings: Sequence[Finding] = ()
    may_be_meant: bool = False
    """Then it is told only to who asks about this object."""


def named(kind: str, name: str) -> str:
    """As kubectl takes it."""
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
    """The one that was probably meant, or nothing."""
    asked = name.lower()
    by_lower = names.around(asked) if isinstance(names, Names) else {each.lower(): each for each in names}
    if asked in by_lower:
        return by_lower[asked]
    # difflib is too slow for thousands, so it gets those with about the same letters.
    letters = set(asked)
    some = heapq.nsmallest(
        MAX_COMPARED, by_lower, key=lambda each: len(letters.symmetric_difference(each)) + abs(len(each) - len(asked))
    )
    close = difflib.get_close_matches(asked, some, n=1, cutoff=0.75)
    close += [each for each in some if sorted(each) == sorted(asked)]
    close += [each for each in by_lower if each.startswith(f"{asked}-")]
    return by_lower[close[0]] if close else ""


def hint(name: str, names: Sequence[str]) -> str:
    """A line of evidence about a name that is not among `names`."""
    if near := nearest(name, names):
        return f"did you mean {near}?"
    return f"there {'is' if len(names) == 1 else 'are'}: {listed(names)}" if names else ""


def last_message(snapshot: Snapshot, obj: JsonObject, *reasons: str) -> str:
    """Of its newest event of one of these reasons."""
    events = snapshot.events(obj, *reasons)
    return str(events[-1].get("message") or "") if events else ""


def about(snapshot: Snapshot, verb: str, obj: JsonObject, *words: str) -> str:
    """A kubectl command for that object."""
    return snapshot.kubectl(meta.namespace(obj), *verb.split(), subject(obj), *words)


def merge_patch(snapshot: Snapshot, obj: JsonObject, change: JsonObject) -> str:
    return about(snapshot, "patch", obj, "--type=merge", "-p", json.dumps(change, separators=(",", ":")))


def replacement(snapshot: Snapshot, obj: JsonObject, path: str, value: object) -> str:
    """The command that sets one field, by its JSON pointer."""
    change = [{"op": "replace", "path": path, "value": value}]
    return about(snapshot, "patch", obj, "--type=json", "-p", json.dumps(change, separators=(",", ":")))


def source_of(snapshot: Snapshot, pod: JsonObject) -> JsonObject:
    """Where a pod's spec is changed: the workload whose template it came from, or else the pod."""
    found = pod
    for kinds in (("ReplicaSet", "StatefulSet", "DaemonSet", "Job"), ("Deployment", "CronJob")):
        owner = meta.controller_of(found) or {}
        above = (
            snapshot.get(owner["kind"], meta.namespace(pod), owner["name"]) if owner.get("kind") in kinds else None
        )
        found = above or found
    return found


def change(snapshot: Snapshot, pod: JsonObject, what: str, verb: str = "edit", *words: str) -> tuple[str, str]:
    """(advice, command) for a change of a pod's spec, which only a workload's template allows."""
    if meta.is_mirror(pod):
        node = str(meta.spec(pod).get("nodeName"))
        command = snapshot.argosy("node", "exec", node) + " -- ls /etc/kubernetes/manifests"
        return f"{what}, in its manifest on {node}: it is a static pod", command
    source = source_of(snapshot, pod)
    if kind_of(source) in ("Pod", "Job"):
        return anew(snapshot, source, what)
    return what, about(snapshot, verb, source, *words)


def anew(snapshot: Snapshot, obj: JsonObject, what: str) -> tuple[str, str]:
    """(advice, command) for a change of what cannot be changed."""
    again = snapshot.kubectl(meta.namespace(obj), "apply", "-f", "FILE")
    return f"{what}; then make it anew from its file", f"{about(snapshot, 'delete', obj)} && {again}"
