"""Dynamic resource allocation in the scheduler's life of a pod: before its turn, before its binding, and after a turn
without a node."""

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
        """`requeue` takes a pod without a node as if it were new."""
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
        """Ends once devices are known, which they are only when a pod needs them."""
        await self.inventory.run()
        for pod in self._pods.list():
            if not meta.spec(pod).get("nodeName") and may_need_devices(PodInfo.of(pod)):
                self._requeue(pod)

    def _reconsider(self, pod: JsonObject) -> None:
        if not meta.spec(pod).get("nodeName"):
            self._requeue(pod)

    def holds_back(self, info: PodInfo) -> bool:
        """A pod has no turn before its claims are there."""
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
        """Take the devices, and give what must be done before the binding, if anything. Raises AllocationError."""
        plan = rule.plan(info, self._snapshot, placement.node_name, placement.fitting)
        if plan is None:
            return None
        self.writer.promise(info, plan)
        return lambda: self.writer.carry_out(info, plan, rule.binding_timeout_s, waits)

    def give_back(self, queued: QueuedPod, rule: DynamicResources, misfit: Misfit) -> str:
        """Free a claim that ties the pod to nodes where it does not fit, and only then let the pod come again. Says
        so, or nothing."""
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
