"""Computes a ResourceClaim's quota usage: the maximum number of devices it could get from each DeviceClass.

The devices also count as the class's extended resources, or else a claim could bypass a quota on those. Upstream:
resource_claims.go in pkg/quota/v1/evaluator/core.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Final

from argosy.objects import meta
from argosy.objects.types import JsonObject
from argosy.scheduling import resources
from argosy.scheduling.devices import claims, extended, requests

PER_CLASS: Final = ".deviceclass.resource.k8s.io/devices"


@dataclass(frozen=True)
class Lookups:
    device_class: Callable[[str], JsonObject | None]
    pod: Callable[[str], JsonObject | None]
    """Looks up a pod by its `namespace/name` key."""
    siblings: Callable[[JsonObject], Iterable[JsonObject]]
    """Returns the claims that a pod owns, and possibly others."""


NOTHING_KNOWN: Final = Lookups(lambda _name: None, lambda _key: None, lambda _pod: ())


def is_tracked(name: str) -> bool:
    return name.endswith(PER_CLASS) or (name.startswith("requests.") and "/" in name)


def usage_of(claim: JsonObject, lookups: Lookups) -> dict[str, int]:
    by_class: Counter[str] = Counter()
    for options in requests.requests_of(claim):
        most: Counter[str] = Counter()
        for option in options:
            count = claims.MAX_DEVICES if option.wants_all else option.spec.get("count") or 1
            most[option.class_name] = max(most[option.class_name], count)
        by_class += most
    usage, paid = {name + PER_CLASS: count for name, count in by_class.items()}, _paid_by_pod(claim, lookups)
    for name, count in by_class.items():
        explicit = meta.spec(lookups.device_class(name) or {}).get("extendedResourceName")
        for resource in filter(None, (extended.IMPLICIT + name, explicit)):
            key = f"requests.{resource}"
            usage[key] = usage.get(key, 0) + max(0, count - paid.get(resource, 0))
    return usage


def _paid_by_pod(claim: JsonObject, lookups: Lookups) -> resources.Amounts:
    """Return the requests already charged to the pod if this is its extended resource claim, to count them once.

    Only one claim per pod gets this discount, because any client can set the annotation.
    """
    owner = meta.controller_of(claim)
    pod = lookups.pod(f"{meta.namespace(claim)}/{owner.get('name')}") if owner else None
    if pod is None or not extended.is_for(claim, pod):
        return {}
    if name := claims.extended_claim(pod):
        is_the_one = name == meta.name(claim)
    else:
        is_the_one = all(_age(claim) <= _age(item) for item in lookups.siblings(pod) if extended.is_for(item, pod))
    return resources.spec_requests(pod) if is_the_one else {}


def _age(claim: JsonObject) -> tuple[str, str]:
    """Return a key that sorts claims oldest first. A claim that is still being created sorts last."""
    made = meta.metadata(claim).get("creationTimestamp") if meta.resource_version(claim) else None
    return made or "~", meta.name(claim)
