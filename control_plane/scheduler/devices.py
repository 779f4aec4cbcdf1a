"""Connects dynamic resource allocation (DRA) to scheduling: before a pod's cycle, before binding, and on failure."""

from __future__ import annotations

from collections.abc import Awaitable, Callable

import numpy as np

from argosy.client import Client
from argosy.control_plane.scheduler.device_writer import DeviceWriter
from argosy.control_plane.scheduler.framework.cycle import Misfit, Placement
from argosy.control_plane.scheduler.framework.device_claims import devices_of, may_need_devices
from argosy.control_plane.scheduler.framework.device_inventory import DeviceInventory
from argosy.control_plane.scheduler.framework.plugins.dynamic_resources import DynamicResources
from argosy.control_plane.scheduler.framework.pod_info import PodInfo
from argosy.control_plane.scheduler.framework.snapshot import Snapshot
from argosy.control_plane.scheduler.queue import Change, QueuedPod, SchedulingQueue
from argosy.host import Host
from argosy.informer import Informer, InformerFactory
from argosy.objects import meta
from argosy.objects.types import JsonObject
from argosy.scheduling.devices import claims


class Devices:
    def __init__(
        self,
        factory: InformerFactory,
        client: Client,
        host: Host,
        pods: Informer,
        snapshot: Snapshot,
        queue: SchedulingQueue,
        requeue: Callable[[JsonObject], None],
    ) -> None:
        """Create the device inventory and writer. `requeue` handles an unscheduled pod as if it were new."""
        self._pods, self._snapshot, self._queue, self._requeue = pods, snapshot, queue, requeue
        self.inventory = DeviceInventory(
            factory,
            client,
            host,
            pods,
            snapshot,
            freed=lambda: queue.changed(Change.DEVICES),
            reconsider=self._reconsider,
        )
        self.writer = DeviceWriter(client, host.clock, self.inventory)

    async def run(self) -> None:
        """Wait until the device inventory has synced, then requeue its pods. It starts only when a pod needs it."""
        await self.inventory.run()
        for pod in self._pods.list():
            if not meta.spec(pod).get("nodeName") and may_need_devices(PodInfo.of(pod)):
                self._requeue(pod)

    def _reconsider(self, pod: JsonObject) -> None:
        if not meta.spec(pod).get("nodeName"):
            self._requeue(pod)

    def holds_back(self, info: PodInfo) -> bool:
        """Return whether a pod must stay out of the queue because its ResourceClaims are not available yet."""
        if not may_need_devices(info):
            return False
        if not self.inventory.is_ready:
            self.inventory.want()
            return True
        found = devices_of(info, self.inventory)
        return bool(found and found.missing)

    def reserve(
        self, info: PodInfo, rule: DynamicResources, placement: Placement, waits: Callable[[], None]
    ) -> Callable[[], Awaitable[None]] | None:
        """Reserve the pod's devices, and return the step to run before binding, if there is one.

        Raises AllocationError if the devices cannot be allocated.
        """
        plan = rule.plan(info, self._snapshot, placement.node_name, placement.fitting)
        if plan is None:
            return None
        self.writer.promise(info, plan)
        return lambda: self.writer.carry_out(info, plan, rule.binding_timeout_s, waits)

    def give_back(self, queued: QueuedPod, rule: DynamicResources, misfit: Misfit) -> str:
        """Release a claim that ties the pod to nodes where it does not fit, and requeue the pod afterwards.

        Return a status message, or "" if there was nothing to release.
        """
        info = queued.info
        found = devices_of(info, self.inventory)
        own = [rejection for rejection in misfit.rejections if rejection.plugin == rule.name]
        if found is None or found.problem or not own:
            return ""
        rows = np.concatenate([rows for rejection in own for _, rows in rejection.reasons])
        unusable = (
            claim
            for claim in rule.unusable(found, self._snapshot, rows)
            if not claims.consumers(claim) or claims.is_reserved_for(claim, info.pod)
        )
        claim = found.left_over or next(unusable, None)
        if claim is None:
            return ""
        delete = claim is found.left_over

        def ended() -> None:
            if self._queue.end(queued):
                self._queue.retry(queued)

        self._queue.begin(queued)
        self.writer.release(info, claim, ended, delete=delete)
        return f"{'deletion' if delete else 'deallocation'} of ResourceClaim completed"
