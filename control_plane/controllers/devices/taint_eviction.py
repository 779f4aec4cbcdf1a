"""Evicts pods whose allocated devices have a NoExecute taint, once their tolerations expire.

Queue keys are pods. The tolerations are those that the scheduler copied into the claim's allocation. Upstream:
`pkg/controller/devicetainteviction`.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Final

from argosy.control_plane.controllers.base import Context, Controller
from argosy.control_plane.controllers.common import pod_status
from argosy.control_plane.controllers.devices.resource_claims import CLAIM_INDEX
from argosy.lookup.resource_names import PODS, RESOURCE_CLAIMS, RESOURCE_SLICES
from argosy.objects import meta
from argosy.objects.times import parse_rfc3339
from argosy.objects.types import JsonObject
from argosy.scheduling.devices import claims
from argosy.scheduling.taints import NO_EXECUTE

POOL_INDEX: Final = "pool"
NO_EXECUTE_POOL_INDEX: Final = "pool-with-evicting-taints"
EVENT_REASON: Final = "DeviceTaintManagerEviction"


def _no_execute_taints(device: JsonObject) -> list[JsonObject]:
    return [taint for taint in device.get("taints") or () if taint.get("effect") == NO_EXECUTE]


def _pool_of_slice(obj: JsonObject) -> list[str]:
    return [f"{meta.spec(obj)['driver']}/{meta.spec(obj)['pool']['name']}"]


def _pool_if_evicting(obj: JsonObject) -> list[str]:
    return _pool_of_slice(obj) if any(map(_no_execute_taints, meta.spec(obj).get("devices") or ())) else []


def _pools_of_claim(claim: JsonObject) -> list[str]:
    return [f"{result['driver']}/{result['pool']}" for result in claims.allocation_results(claims.allocation(claim))]


def eviction_time(taint: JsonObject, tolerations: Iterable[JsonObject]) -> float | None:
    """Return the Unix time at which a device's NoExecute taint evicts a pod that has these tolerations.

    Return None if the taint is tolerated forever. Only tolerations whose effect is explicitly NoExecute count.
    """
    seconds = [
        toleration.get("tolerationSeconds")
        for toleration in tolerations
        if toleration.get("effect") == NO_EXECUTE and claims.tolerates(toleration, taint)
    ]
    if None in seconds:
        return None
    added = parse_rfc3339(taint["timeAdded"]) if taint.get("timeAdded") else 0.0
    return added + max(0, min((each or 0 for each in seconds), default=0))


class DeviceTaintEvictionController(Controller):
    """The controller that evicts pods whose allocated devices have a NoExecute taint that is not tolerated."""

    name = "device-taint-eviction-controller"
    watches = (PODS, RESOURCE_CLAIMS, RESOURCE_SLICES)
    writes = (PODS,)

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self._pods, self._claims, self._slices = map(self.informer, self.watches)
        self._pods.add_index(CLAIM_INDEX, claims.claim_keys)
        self._claims.add_index(POOL_INDEX, _pools_of_claim)
        self._slices.add_index(POOL_INDEX, _pool_of_slice)
        self._slices.add_index(NO_EXECUTE_POOL_INDEX, _pool_if_evicting)
        self._waiting: set[str] = set()
        """The keys of pods that are scheduled for eviction."""
        self._pods.add_handler(added=self._pod_put, updated=lambda _, new: self._pod_put(new), deleted=self._pod_put)
        self._claims.add_handler(added=self._claim_put, updated=lambda _, new: self._claim_put(new))
        self._slices.add_handler(added=self._slice_changed, updated=self._slice_changed, deleted=self._slice_changed)

    @property
    def workers(self) -> int:
        """The number of pods that are reconciled concurrently."""
        return 8

    def _pod_put(self, pod: JsonObject) -> None:
        if claims.has_claims(pod) and meta.spec(pod).get("nodeName"):
            self.enqueue(pod)

    def _claim_put(self, claim: JsonObject) -> None:
        if any(self._slices.is_indexed(NO_EXECUTE_POOL_INDEX, pool) for pool in _pools_of_claim(claim)):
            self._enqueue_users(claim)

    def _slice_changed(self, *states: JsonObject) -> None:
        [pool] = _pool_of_slice(states[0])
        if self._slices.is_indexed(NO_EXECUTE_POOL_INDEX, pool) or any(map(_pool_if_evicting, states)):
            for claim in self._claims.by_index(POOL_INDEX, pool):
                self._enqueue_users(claim)

    def _enqueue_users(self, claim: JsonObject) -> None:
        for pod in self._pods.by_index(CLAIM_INDEX, meta.key(claim)):
            self._pod_put(pod)

    async def reconcile(self, key: str) -> float | None:
        """Delete the pod if a device taint requires its eviction now. If the eviction is due later, return the
        seconds until then.
        """
        pod, was_waiting = self._pods.get(key), key in self._waiting
        self._waiting.discard(key)
        if pod is None or not meta.spec(pod).get("nodeName") or meta.is_deleting(pod) or pod_status.is_terminal(pod):
            return None
        at = min((time for time in self._eviction_times(pod) if time is not None), default=None)
        if at is None:
            if was_waiting:
                self.events.event(pod, "Normal", EVENT_REASON, "Cancelling deletion")
            return None
        if (left_s := at - self.host.clock.now()) > 0:
            self._waiting.add(key)
            return left_s
        self.events.event(pod, "Normal", EVENT_REASON, "Marking for deletion")
        message = "Device Taint manager: deleting due to NoExecute taint"
        await pod_status.delete_as_disrupted(
            self.writer(PODS), pod, self.host.clock.now(), "DeletionByDeviceTaintManager", message
        )
        return None

    def _eviction_times(self, pod: JsonObject) -> Iterator[float | None]:
        for claim in filter(None, map(self._claims.get, claims.claim_keys(pod))):
            for result in (
                claims.allocation_results(claims.allocation(claim)) if claims.is_reserved_for(claim, pod) else ()
            ):
                for taint in self._taints(f"{result['driver']}/{result['pool']}", result["device"]):
                    yield eviction_time(taint, result.get("tolerations") or ())

    def _taints(self, pool: str, device_name: str) -> Iterator[JsonObject]:
        """Yield the device's NoExecute taints from the newest generation of its pool."""
        if not self._slices.is_indexed(NO_EXECUTE_POOL_INDEX, pool):
            return
        specs = [meta.spec(obj) for obj in self._slices.by_index(POOL_INDEX, pool)]
        newest = max(spec["pool"].get("generation") or 0 for spec in specs)
        for spec in specs:
            for device in spec.get("devices") or () if (spec["pool"].get("generation") or 0) == newest else ():
                if device["name"] == device_name:
                    yield from _no_execute_taints(device)
