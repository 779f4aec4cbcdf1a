"""The state behind the volume plugins: pods' PVCs, and the PVs that are reserved for pods being bound.

Upstream: pkg/scheduler/framework/plugins/volumebinding. A bound PVC restricts a pod to nodes that can reach its PV. A
WaitForFirstConsumer PVC gets a free PV on the chosen node, or has one provisioned: the scheduler then writes the
node's name on the PVC and waits until the PVC is bound before it binds the pod.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import Final

from argosy.client import Client
from argosy.control_plane.scheduler.framework.columns import Mask
from argosy.control_plane.scheduler.framework.pod_info import PodInfo
from argosy.control_plane.scheduler.framework.snapshot import Snapshot
from argosy.control_plane.scheduler.framework.storage_capacity import StorageCapacity
from argosy.control_plane.scheduler.framework.volume_limits import VolumeLimits
from argosy.control_plane.scheduler.framework.volume_writes import PodVolumes
from argosy.informer import Informer, InformerFactory
from argosy.objects import meta, storage
from argosy.objects.types import JsonObject
from argosy.scheduling.volume_binding import NodeView, find_volume, topology_fits

FREE_INDEX: Final = "free-of-class"
CLAIM_INDEX: Final = "kept-for-claim"
POD_INDEX: Final = "claims"
ONCE_POD: Final = "ReadWriteOncePod"


@dataclass
class PodClaims:
    """One pod's PVCs, classified by what the scheduler still has to do for them."""

    bound: list[JsonObject] = field(default_factory=list)
    waiting: list[JsonObject] = field(default_factory=list)
    """The unbound PVCs that get a volume once a node has been chosen."""
    problem: str = ""
    """Why the pod cannot be scheduled on any node now, or ""."""


def _free_class(volume: JsonObject) -> tuple[str, ...]:
    return () if meta.spec(volume).get("claimRef") else (storage.volume_class(volume),)


def _kept_for(volume: JsonObject) -> tuple[str, ...]:
    key = storage.volume_claim(volume)
    return (key,) if key else ()


class VolumeClaims:
    """Tracks PVCs, PVs and StorageClasses. `changed` is called when an event may unblock a waiting pod."""

    def __init__(self, factory: InformerFactory, pods: Informer, client: Client, changed: Callable[[], None]) -> None:
        self._claims = factory.of(client.persistentvolumeclaims)
        self._volumes = factory.of(client.persistentvolumes)
        self._classes = factory.of(client.storageclasses)
        self._pods = pods
        self._volumes.add_index(FREE_INDEX, _free_class)
        self._volumes.add_index(CLAIM_INDEX, _kept_for)
        pods.add_index(POD_INDEX, storage.pod_claim_keys)
        self._promised: dict[str, str] = {}
        """The free PVs that are reserved for pods being bound: PV name to pod UID."""
        self.limits = VolumeLimits(factory, client, changed)
        self._capacity = StorageCapacity(factory, client, changed)
        for informer in (self._claims, self._volumes, self._classes):
            informer.add_handler(
                added=lambda _new: changed(), updated=lambda _old, _new: changed(), deleted=lambda _old: changed()
            )

    # Deciding

    def of(self, info: PodInfo) -> PodClaims | None:
        """Return a pod's classified PVCs, or None if it has none."""
        found: PodClaims | None = None
        for volume in info.spec.get("volumes") or ():
            name = storage.pod_claim_name(info.pod, volume)
            if name is None:
                continue
            found = found or PodClaims()
            problem = self._sort(info, volume, name, found)
            if problem:
                found.problem = problem
                return found
        if found is not None:
            # Match small PVCs first, as they take the smallest PVs and leave large ones to the PVCs that need them.
            found.waiting.sort(key=storage.claim_bytes)
        return found

    def _sort(self, info: PodInfo, volume: JsonObject, name: str, found: PodClaims) -> str:
        claim = self._claims.get(f"{info.namespace}/{name}")
        if claim is None:
            if volume.get("ephemeral"):
                return f'waiting for ephemeral volume controller to create the persistentvolumeclaim "{name}"'
            return f'persistentvolumeclaim "{name}" not found'
        if volume.get("ephemeral") and not storage.is_owned_by(claim, info.pod):
            return f"PVC {meta.key(claim)} was not created for pod {info.key} (pod is not owner)"
        if meta.status(claim).get("phase") == "Lost":
            gone = storage.claim_volume(claim)
            return f'persistentvolumeclaim "{name}" bound to non-existent persistentvolume "{gone}"'
        if meta.is_deleting(claim):
            return f'persistentvolumeclaim "{name}" is being deleted'
        if claim in found.waiting:
            return ""  # two of the pod's volumes use this PVC
        if storage.is_bound(claim):
            found.bound.append(claim)
            return ""
        storage_class = self._classes.get(storage.claim_class(claim))
        if storage.claim_volume(claim) or storage_class is None or not storage.waits_for_consumer(storage_class):
            return "pod has unbound immediate PersistentVolumeClaims"
        found.waiting.append(claim)
        return ""

    def volume_of(self, claim: JsonObject) -> JsonObject | None:
        """Return the PV of a bound PVC, or None if it does not exist."""
        return self._volumes.get(storage.claim_volume(claim))

    def plan(self, claims: PodClaims, node: NodeView, uid: str) -> PodVolumes | None:
        """Plan how the unbound PVCs get volumes on a node. Return None if one of them cannot."""
        plan = PodVolumes()
        excluded = {name for name, owner in self._promised.items() if owner != uid}
        for claim in claims.waiting:
            chosen = storage.selected_node(claim)
            if chosen and chosen != node.name:
                return None
            class_name = storage.claim_class(claim)
            candidates = [
                *self._volumes.by_index(CLAIM_INDEX, meta.key(claim)),
                *self._volumes.by_index(FREE_INDEX, class_name),
            ]
            volume = None if chosen else find_volume(claim, candidates, node=node, excluded=excluded)
            if volume is not None:
                excluded.add(meta.name(volume))
                plan.static.append((claim, volume))
                continue
            storage_class = self._classes.get(class_name) or {}
            if storage_class.get("provisioner", storage.NO_PROVISIONER) == storage.NO_PROVISIONER:
                return None
            if not topology_fits(storage_class, node):
                return None
            plan.dynamic.append(claim)
        return plan

    def rooms(self, claims: PodClaims, snapshot: Snapshot) -> dict[str, Mask]:
        """Return the rows with capacity for each unbound PVC by name, if its driver reports capacity."""
        found = {}
        for claim in claims.waiting:
            storage_class = self._classes.get(storage.claim_class(claim)) or {}
            rows = self._capacity.rows(storage_class, storage.claim_bytes(claim), snapshot)
            if rows is not None:
                found[meta.name(claim)] = rows
        return found

    def go_anywhere(self, claims: PodClaims) -> bool:
        """Return whether all unbound PVCs will be provisioned dynamically, on any node that has capacity."""
        for claim in claims.waiting:
            class_name = storage.claim_class(claim)
            storage_class = self._classes.get(class_name) or {}
            if storage_class.get("provisioner", storage.NO_PROVISIONER) == storage.NO_PROVISIONER:
                return False
            if storage_class.get("allowedTopologies") or storage.selected_node(claim):
                return False
            if self._volumes.by_index(FREE_INDEX, class_name):
                return False
            if self._volumes.by_index(CLAIM_INDEX, meta.key(claim)):
                return False
        return True

    def once_pod_users(self, info: PodInfo) -> Iterator[str]:
        """Yield the UIDs of other pods that use one of this pod's ReadWriteOncePod PVCs."""
        for key in info.claim_keys:
            claim = self._claims.get(key)
            if claim is None or ONCE_POD not in (meta.spec(claim).get("accessModes") or ()):
                continue
            for pod in self._pods.by_index(POD_INDEX, key):
                if meta.uid(pod) != info.uid:
                    yield meta.uid(pod)

    # Reserving

    def promise(self, info: PodInfo, node: NodeView) -> PodVolumes | None:
        """Reserve free PVs for a pod on `node` and return the plan, or None if there is nothing to do."""
        claims = self.of(info)
        if claims is None or not claims.waiting:
            return None
        plan = self.plan(claims, node, info.uid)
        for _, volume in plan.static if plan else ():
            self._promised[meta.name(volume)] = info.uid
        return plan

    def forget(self, uid: str) -> bool:
        """Release the PVs reserved for a pod whose binding has ended, and return whether there were any."""
        kept = [name for name, owner in self._promised.items() if owner == uid]
        for name in kept:
            del self._promised[name]
        return bool(kept)
