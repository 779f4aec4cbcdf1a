"""Collects a pod's ResourceClaims and classifies them by what the scheduler still has to do for them."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field

from argosy.control_plane.scheduler.framework.device_inventory import DeviceInventory
from argosy.control_plane.scheduler.framework.pod_info import PodInfo
from argosy.objects import meta
from argosy.objects.types import JsonObject
from argosy.scheduling.devices import claims, extended, requests


@dataclass
class PodDevices:
    allocated: list[JsonObject] = field(default_factory=list)
    waiting: list[JsonObject] = field(default_factory=list)
    """The claims that are allocated once a node has been chosen."""
    resources: dict[str, str] = field(default_factory=dict)
    """The DeviceClass name for each of the pod's extended resources that a DeviceClass provides."""
    left_over: JsonObject | None = None
    """An extended resource claim left over from a failed attempt, which must be deleted first."""
    missing: str = ""
    """Why one of the pod's claims is missing or unusable, or ""."""
    problem: str = ""
    """Why the pod cannot be scheduled on any node now, or ""."""

    def extended_claim(self, info: PodInfo, lacking: Iterable[str]) -> tuple[JsonObject, list[JsonObject]]:
        """Build the claim for the extended resources that a node lacks, with its request mappings for containers."""
        return extended.claim_for(info.pod, {name: self.resources[name] for name in lacking})


def may_need_devices(info: PodInfo) -> bool:
    return bool(info.spec.get("resourceClaims")) or any("/" in name for name in info.requests)


def devices_of(info: PodInfo, inventory: DeviceInventory) -> PodDevices | None:
    """Return a pod's claims and DRA-backed extended resources, or None if it has none."""
    if not may_need_devices(info):
        return None
    found = PodDevices()
    own: dict[str, JsonObject] = {}
    for entry in claims.entries(info.pod):
        claim = inventory.claim(f"{info.namespace}/{entry.claim}")
        found.missing = found.problem = _missing(info, entry, claim)
        if claim is None or found.missing:
            return found
        own[meta.name(claim)] = claim
    for claim in own.values():
        (found.waiting if claims.allocation(claim) is None else found.allocated).append(claim)
        found.problem = found.problem or _problem(info, claim, inventory)
    classes = inventory.resources
    found.resources = {name: classes[name] for name, amount in info.requests.items() if amount and name in classes}
    if found.resources:
        found.left_over = next(
            (item for item in inventory.owned_by(info.uid) if extended.is_for(item, info.pod)), None
        )
    return found if own or found.resources else None


def _missing(info: PodInfo, entry: claims.Entry, claim: JsonObject | None) -> str:
    if entry.claim is None:
        return claims.not_created(info.pod)
    if claim is None:
        return f'could not find ResourceClaim "{info.namespace}/{entry.claim}"'
    if meta.is_deleting(claim):
        return f'resourceclaim "{entry.claim}" is being deleted'
    return claims.not_owned(info.pod, entry, claim)


def _problem(info: PodInfo, claim: JsonObject, inventory: DeviceInventory) -> str:
    if claims.allocation(claim) is not None:
        is_full = len(claims.consumers(claim)) >= claims.MAX_CONSUMERS
        return "resourceclaim in use" if is_full and not claims.is_reserved_for(claim, info.pod) else ""
    if inventory.is_promised(meta.key(claim)):
        return f"resource claim {meta.key(claim)} is in the process of being allocated"
    return requests.missing_class(claim, inventory.cluster.classes)
