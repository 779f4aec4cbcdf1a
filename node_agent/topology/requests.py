"""Helpers that the CPU, memory and device managers share to read a pod's requests."""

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
    """Return the pod's containers in start order, without ephemeral ones, which request nothing."""
    spec = meta.spec(pod)
    return [*(spec.get("initContainers") or ()), *(spec.get("containers") or ())]


def passing(pod: JsonObject) -> list[str]:
    """Return the names of the non-sidecar init containers, whose resources later containers may reuse."""
    return [item["name"] for item in meta.spec(pod).get("initContainers") or () if not is_sidecar(item)]


def reusable(pod: JsonObject, held: Mapping[str, Iterable[T]]) -> frozenset[T]:
    """Return the items in `held`, keyed by container name, that only non-sidecar init containers hold."""
    names = passing(pod)
    lasting = {item for name, items in held.items() if name not in names for item in items}
    return frozenset(item for name in names for item in held.get(name, ()) if item not in lasting)


def is_pinned(pod: JsonObject) -> bool:
    """Return whether the pod is eligible for exclusive CPUs and memory: Guaranteed, without pod-level resources."""
    return qos_class(pod) == GUARANTEED and not says_for_itself(pod, "requests", "limits")


def asked(
    pod: JsonObject, container: JsonObject | None, of: Callable[[JsonObject], dict[str, int]]
) -> dict[str, int]:
    """Return the amounts that a container requests, as read by `of`, or the pod's peak if `container` is None."""
    if container is not None:
        return of(container)
    spec = {key: meta.spec(pod).get(key) for key in ("containers", "initContainers")}
    return pod_peak({"spec": spec}, "requests", lambda _: {}, of)
