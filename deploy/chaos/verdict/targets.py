"""Finds the pods that a test's target, such as `statefulset/db`, stands for."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from typing import Final

from argosy.client import Client
from argosy.deploy.chaos.fault import FaultError
from argosy.objects import meta, selectors
from argosy.objects.errors import ApiError
from argosy.objects.types import JsonObject

FORMS: Final = "statefulset/NAME, deployment/NAME, daemonset/NAME, pod/NAME, service/NAME or a label selector"
_KINDS: Final = {
    "statefulsets": ("apps", "sts"),
    "deployments": ("apps", "deploy"),
    "daemonsets": ("apps", "ds"),
    "replicasets": ("apps", "rs"),
    "services": ("", "svc"),
    "pods": ("", "po"),
}
"""The API group and short name of each resource that can be a target."""


@dataclass
class Target:
    """A set of pods. One that has matched stays in it, even if it loses a label such as `role=primary`."""

    text: str
    name: str
    matches: Callable[[JsonObject], bool]
    replicas: int = 0
    """How many pods there should be, or 0 if that is not known."""
    _members: set[str] = field(default_factory=set)

    def select(self, pods: Iterable[JsonObject]) -> list[JsonObject]:
        """Return those of the pods that belong to the target and have not ended, sorted by name."""
        found = [pod for pod in pods if meta.uid(pod) in self._members or self.matches(pod)]
        self._members.update(map(meta.uid, found))
        return sorted(filter(_is_alive, found), key=meta.name)


async def find_target(client: Client, text: str, namespace: str) -> Target:
    """Look up a target. Raises FaultError if it is malformed or does not exist."""
    if any(sign in text for sign in "=!("):
        try:
            selector = selectors.parse(text)
        except selectors.SelectorError as error:
            raise FaultError(f"{text}: invalid label selector: {error}") from None
        return Target(text, "", lambda pod: selector.matches(meta.labels(pod)))
    kind, slash, name = text.rpartition("/")
    kind = kind.lower().removesuffix(".apps") if slash else "pod"
    plural = next((each for each, (_, short) in _KINDS.items() if kind in (each, each[:-1], short)), "")
    if not plural or not name:
        raise FaultError(f"{text}: expected {FORMS}")
    try:
        found = await client.resource(_KINDS[plural][0], "v1", plural).get(name, namespace=namespace)
    except ApiError as error:
        raise FaultError(f"{error.message} in namespace {namespace}; the target is {FORMS}") from None
    replicas = meta.spec(found).get("replicas") or meta.status(found).get("desiredNumberScheduled") or 0
    return Target(text, name, _build_matcher(plural, found), replicas)


def _build_matcher(plural: str, owner: JsonObject) -> Callable[[JsonObject], bool]:
    name = meta.name(owner)
    if plural == "pods":
        return lambda pod: meta.name(pod) == name
    if plural == "services":
        labels = meta.spec(owner).get("selector") or {}
        return lambda pod: bool(labels) and labels.items() <= meta.labels(pod).items()
    if plural == "deployments":
        return lambda pod: (
            (meta.controller_of(pod) or {}).get("name") == (f"{name}-{meta.labels(pod).get('pod-template-hash')}")
        )
    return lambda pod: meta.is_controlled_by(pod, owner)


def _is_alive(pod: JsonObject) -> bool:
    return not meta.is_deleting(pod) and meta.status(pod).get("phase") not in ("Succeeded", "Failed")
