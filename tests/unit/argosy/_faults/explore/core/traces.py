"""Builds the traces of imaginary runs."""

import itertools
from collections.abc import Sequence

from argosy._faults.explore.core.trace import Call, Effect, Ref, Step, Trace

_numbers = itertools.count(1)


def make(kind: str, name: str, metadata: dict | None = None, **fields: object) -> dict:
    """Return an object with a UID, a resourceVersion and a creation time that no other has."""
    number = next(_numbers)
    own = {"name": name, "namespace": "default", "uid": f"{number:08x}-0000-4000-8000-000000000000"}
    own |= {"resourceVersion": str(number), "creationTimestamp": f"2026-01-01T00:00:{number % 60:02}Z"}
    version = "example.com/v1" if kind == "App" else "v1"
    return {"apiVersion": version, "kind": kind, "metadata": own | (metadata or {}), **fields}


def ref(kind: str, name: str) -> Ref:
    return Ref(kind, "apps.example.com" if kind == "App" else f"{kind.lower()}s", "default", name)


def ref_of(obj: dict) -> Ref:
    return ref(obj["kind"], obj["metadata"]["name"])


def trace_of(*states: Sequence[dict], calls: Sequence[Call] = (), effects: Sequence[Effect] = ()) -> Trace:
    """Return a run that starts the operator and then edits the App `web` once for each state."""
    trace = Trace(calls=list(calls), effects=list(effects))
    watches = {"apps.example.com", "pods"}
    trace.steps.append(Step("start the operator", is_start=True, watches=watches))
    for number, objects in enumerate(states, start=1):
        listed = [(ref_of(obj), obj) for obj in objects]
        trace.steps.append(Step(f"apply {number}.yaml", written=[ref("App", "web")], objects=listed, watches=watches))
        for name, obj in listed:
            trace.written.add(name)
            trace.uids[obj["metadata"]["uid"]] = name
            if prefix := obj["metadata"].get("generateName"):
                trace.generated[name.name] = prefix
    return trace
