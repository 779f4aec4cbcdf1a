"""What the managers of CPUs, memory and devices all ask of a pod."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from typing import TypeVar

from argosy.node_agent.pod_spec.containers import is_sidecar
from argosy.objects import meta
from argosy.objects.pod_peak import pod_peak, says_for_itself
from argosy.objects.pod_qos import GUARANTEED, qos_class
from argosy.objects.types import JsonObject

T = TypeVar("T")


def in_order(pod: JsonObject) -> list[JsonObject]:
    """Its containers as they start; ephemeral ones ask for nothing."""
    spec = meta.spec(pod)
    return [*(spec.get("initContainers") or ()), *(spec.get("containers") or ())]


def passing(pod: JsonObject) -> list[str]:
    """The init containers that end before the next container starts, which may have what they had."""
    return [item["name"] for item in meta.spec(pod).get("initContainers") or () if not is_sidecar(item)]


def reusable(pod: JsonObject, held: Mapping[str, Iterable[T]]) -> frozenset[T]:
    """Of what a pod's containers hold, by their names, what only passing ones do."""
    names = passing(pod)
    lasting = {item for name, items in held.items() if name not in names for item in items}
    return frozenset(item for name in names for item in held.get(name, ()) if item not in lasting)


def is_pinned(pod: JsonObject) -> bool:
    """Whether its containers get CPUs and memory of their own; not where the pod has one budget for them all."""
    return qos_class(pod) == GUARANTEED and not says_for_itself(pod, "requests", "limits")


def asked(
    pod: JsonObject, container: JsonObject | None, of: Callable[[JsonObject], dict[str, int]]
) -> dict[str, int]:
    """What `of` says of one container; without one, of the whole pod at its peak."""
    if container is not None:
        return of(container)
    spec = {key: meta.spec(pod).get(key) for key in ("containers", "initContainers")}
    return pod_peak({"spec": spec}, "requests", lambda _: {}, of)
