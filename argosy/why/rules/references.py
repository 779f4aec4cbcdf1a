"""Finds missing ConfigMaps, Secrets and keys that a pod needs. It reads only their keys, never their values."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final, NamedTuple

from argosy.objects import meta, storage
from argosy.objects.types import JsonObject
from argosy.why.explanation import Finding, Reason
from argosy.why.names import Names
from argosy.why.rules.phrases import hint, merge_patch, nearest, subject
from argosy.why.snapshot import Snapshot

_KINDS: Final = {"configMap": "ConfigMap", "secret": "Secret"}
_OF_EVERY_NAMESPACE: Final = "kube-root-ca.crt"


class Reference(NamedTuple):
    kind: str
    name: str
    key: str
    """The required key, or empty if the whole object is used."""
    user: str
    """The part of the pod that has the reference, such as `volume config`."""


def of(pod: JsonObject) -> list[Reference]:
    """Return the ConfigMap and Secret references that must resolve before the pod can start."""
    spec = meta.spec(pod)
    containers = (*(spec.get("initContainers") or ()), *(spec.get("containers") or ()))
    found = [each for container in containers for each in _of_container(container)]
    found += [each for volume in storage.used_volumes(pod) for each in _of_volume(volume)]
    return [each for each in found if each.name != _OF_EVERY_NAMESPACE]


def _of_container(container: JsonObject) -> Iterator[Reference]:
    whose = f"of container {container.get('name')}"
    for field, kind in _KINDS.items():
        for source in container.get("envFrom") or ():
            if (ref := source.get(f"{field}Ref")) and not ref.get("optional"):
                yield Reference(kind, ref.get("name", ""), "", f"envFrom {whose}")
        for variable in container.get("env") or ():
            if (ref := (variable.get("valueFrom") or {}).get(f"{field}KeyRef")) and not ref.get("optional"):
                yield Reference(
                    kind, ref.get("name", ""), ref.get("key", ""), f"variable {variable.get('name')} {whose}"
                )


def _of_volume(volume: JsonObject) -> Iterator[Reference]:
    for source in (volume, *((volume.get("projected") or {}).get("sources") or ())):
        for field, kind in _KINDS.items():
            if (ref := source.get(field)) and not ref.get("optional"):
                name = ref.get("name") or ref.get("secretName", "")
                for key in [item.get("key", "") for item in ref.get("items") or ()] or [""]:
                    yield Reference(kind, name, key, f"volume {volume.get('name')}")


def missing(snapshot: Snapshot, pod: JsonObject) -> list[Finding]:
    namespace = meta.namespace(pod)
    needed: dict[tuple[str, str], list[Reference]] = {}
    for each in of(pod):
        needed.setdefault((each.kind, each.name), []).append(each)
    found = []
    for (kind, name), uses in needed.items():
        keys = list(dict.fromkeys(each.key for each in uses if each.key))
        if snapshot.lacks(kind, namespace, name):
            found.append(_no_object(snapshot, pod, uses[0], keys))
        elif keys and (there := snapshot.keys(kind, namespace, name)) is not None:
            absent = {each.key: each for each in uses if each.key and each.key not in there}
            found += [_no_key(snapshot, pod, each, there) for each in absent.values()]
    return found


def _no_object(snapshot: Snapshot, pod: JsonObject, ref: Reference, keys: list[str]) -> Finding:
    every = snapshot.names(ref.kind, meta.namespace(pod))
    names = snapshot.cached(
        ("own names", ref.kind, meta.namespace(pod)),
        lambda: Names(name for name in every if name != _OF_EVERY_NAMESPACE),
    )
    near = nearest(ref.name, names)
    evidence = (f"{ref.user} needs it", hint(ref.name, names) if near else "")
    words = ("configmap",) if ref.kind == "ConfigMap" else ("secret", "generic")
    values = [f"--from-literal={key}=VALUE" for key in keys or ["KEY"]]
    command = snapshot.kubectl(meta.namespace(pod), "create", *words, ref.name, *values)
    advice = f"{'fix the name, or ' if near else ''}create it; the pod then starts automatically"
    return Finding(Reason.MISSING, subject(pod), f"{ref.kind} {ref.name} does not exist", evidence, advice, command)


def _no_key(snapshot: Snapshot, pod: JsonObject, ref: Reference, there: list[str]) -> Finding:
    holder = snapshot.get(ref.kind, meta.namespace(pod), ref.name) or {}
    field = "stringData" if ref.kind == "Secret" else "data"
    command = merge_patch(snapshot, holder, {field: {ref.key: "VALUE"}})
    advice = f"{'fix the key, or ' if nearest(ref.key, there) else ''}add it; the pod then starts automatically"
    evidence = (f"{ref.user} needs it", hint(ref.key, there))
    return Finding(
        Reason.MISSING, subject(pod), f"{ref.kind} {ref.name} has no key {ref.key}", evidence, advice, command
    )
