"""The view of a pod that Pod Security checks use, and helpers for wording their violations."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass

from argosy.objects import meta
from argosy.objects.types import JsonObject


@dataclass(frozen=True, slots=True)
class Breach:
    """A violated check, in upstream's wording."""

    reason: str
    detail: str

    def __str__(self) -> str:
        return f"{self.reason} ({self.detail})"


@dataclass(frozen=True, slots=True)
class Candidate:
    """A pod or pod template to check, and the policy version to apply."""

    annotations: Mapping[str, str]
    spec: JsonObject
    containers: Sequence[JsonObject]
    minor: int
    """The policy version, as the minor number of a Kubernetes 1.x release."""

    @classmethod
    def of(cls, pod: JsonObject, minor: int) -> Candidate:
        spec = meta.spec(pod)
        fields = ("initContainers", "containers", "ephemeralContainers")
        containers = [container for field in fields for container in spec.get(field) or ()]
        return cls(meta.annotations(pod), spec, containers, minor)

    @property
    def is_windows(self) -> bool:
        return (self.spec.get("os") or {}).get("name") == "windows"

    @property
    def has_own_users(self) -> bool:
        """Whether the pod runs in a user namespace, where root is unprivileged on the host."""
        return self.spec.get("hostUsers") is False


Faults = Callable[[JsonObject], Iterable[str]]
"""A function that returns the forbidden values in a container or a security context."""


def context(holder: JsonObject) -> JsonObject:
    return holder.get("securityContext") or {}


def in_containers(pod: Candidate, faults: Faults) -> tuple[list[str], list[str]]:
    """Return the names of the containers that have forbidden values, and those values sorted."""
    names: list[str] = []
    found: set[str] = set()
    for container in pod.containers:
        here = set(faults(container))
        if here:
            names.append(str(container.get("name")))
            found |= here
    return names, sorted(found)


def in_contexts(pod: Candidate, faults: Faults) -> tuple[str, list[str]]:
    """Return a phrase naming the offending security contexts (`pod and container "c"`), and the forbidden values."""
    own = set(faults(context(pod.spec)))
    names, found = in_containers(pod, lambda container: faults(context(container)))
    who = ["pod"] if own else []
    if names:
        who.append(pluralise("container", names))
    return " and ".join(who), sorted(own.union(found))


def quote(names: Iterable[str]) -> str:
    return ", ".join(f'"{name}"' for name in names)


def plural(noun: str, things: Sequence[str]) -> str:
    return noun if len(things) == 1 else f"{noun}s"


def pluralise(noun: str, names: Sequence[str]) -> str:
    return f"{plural(noun, names)} {quote(names)}"


def using(noun: str, names: Sequence[str]) -> str:
    """Return a phrase such as `containers "a", "b" use`."""
    return f"{pluralise(noun, names)} {'uses' if len(names) == 1 else 'use'}"
