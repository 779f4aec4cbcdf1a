"""Applies the PodFaults whose `status.pods` name this node's pods, and reports the results in `status.nodes`.

Each sync recomputes everything from the cached faults and the running containers, so faults follow restarts, and
neither applying nor expiring needs the API server. It does no work while no fault selects a pod here.
"""

from __future__ import annotations

import asyncio
import contextlib
import math
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Final

from argosy import logs
from argosy.base.errors import describe_error
from argosy.client import Resource
from argosy.node_agent.faults.injection import Injection, Injector
from argosy.node_agent.faults.planning import NotApplicable, Planner, container_names, running_containers
from argosy.node_agent.node.informers import PODS_BY_NODE, AnyInformer
from argosy.node_agent.pod.context import PodContext
from argosy.node_agent.pod.worker import PodWorker
from argosy.node_agent.runtime.interface import RuntimeFailure
from argosy.objects import meta
from argosy.objects.chaos import pod_faults
from argosy.objects.chaos.pod_faults import APPLIED, FAILED, FINISHED, WAITING
from argosy.objects.errors import ApiError
from argosy.objects.types import JsonObject

log = logs.get("node_agent.faults")

RESYNC_S: Final = 1.0
KILL_TIMEOUT_S: Final = 20.0

Key = tuple[str, str]
"""The UIDs of a fault and of a pod."""


@dataclass
class _Plan:
    """The PodFault effects that the kubelet has decided to apply on this node, with the state to report for each
    affected pod.
    """

    injections: dict[Key, list[Injection]] = field(default_factory=dict)
    held: dict[str, set[str]] = field(default_factory=dict)
    """The names of the containers that must not start, by pod UID."""
    results: dict[Key, tuple[str, str]] = field(default_factory=dict)
    """The state and message for each pod."""


class PodFaultManager:
    """Applies PodFaults to this node's pods, and reports the results in each PodFault's status."""

    def __init__(
        self,
        context: PodContext,
        workers: Mapping[str, PodWorker],
        informer: AnyInformer,
        faults: Resource,
        planner: Planner,
        injector: Injector,
    ) -> None:
        self._context = context
        self._node = context.settings.node_name
        self._workers = workers
        self._informer = informer
        self._faults = faults
        self._planner = planner
        self._injector = injector
        self._deadlines_s: dict[str, float] = {}
        """When each fault with a duration expires on the monotonic clock, by UID."""
        self._results: dict[Key, tuple[str, str]] = {}
        self._is_busy = True
        """Whether effects may be active. At first a previous kubelet may have left some."""
        self._wake = asyncio.Event()
        self._report = asyncio.Event()
        informer.add_handler(added=self._seen, updated=self._updated, deleted=self._deleted)

    def pod_changed(self) -> None:
        """Schedule a sync of the PodFaults because a pod has changed, unless no fault is active on this node."""
        if self._is_busy:
            self._wake.set()

    def _seen(self, fault: JsonObject) -> None:
        clock = self._context.host.clock
        left_s = pod_faults.remaining_s(fault, clock.now())
        if left_s is not None and meta.status(fault).get("startedAt"):
            self._deadlines_s.setdefault(meta.uid(fault), clock.monotonic() + left_s)
        if self._is_busy or self._node in fault[PODS_BY_NODE] or self._reported(fault):
            self._wake.set()

    def _updated(self, old: JsonObject, new: JsonObject) -> None:
        # A start that is seen as it happens does not depend on the wall clock, which may be skewed.
        is_start = meta.status(new).get("startedAt") and not meta.status(old).get("startedAt")
        if is_start and (duration_s := pod_faults.duration_s(new)):
            self._deadlines_s[meta.uid(new)] = self._context.host.clock.monotonic() + duration_s
        self._seen(new)

    def _deleted(self, fault: JsonObject) -> None:
        self._deadlines_s.pop(meta.uid(fault), None)
        self.pod_changed()

    def _reported(self, fault: JsonObject) -> list[JsonObject]:
        return (meta.status(fault).get("nodes") or {}).get(self._node) or []

    async def run(self) -> None:
        """Apply the PodFaults to this node's pods whenever a fault or pod changes, until cancelled.

        While any fault is in effect on this node, the faults are also reapplied every `RESYNC_S` seconds.
        """
        while True:
            self._wake.clear()
            await self._sync()
            self._report.set()
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(RESYNC_S if self._is_busy else None):
                    await self._wake.wait()

    async def _sync(self) -> None:
        plan, now_s = _Plan(), self._context.host.clock.monotonic()
        kills = []
        for fault in self._informer.list():
            effect, is_over = pod_faults.effect_name(fault), meta.status(fault).get("phase") == FINISHED
            is_over |= meta.is_deleting(fault) or self._deadlines_s.get(meta.uid(fault), math.inf) <= now_s
            for uid in () if is_over or effect == "kill" else fault[PODS_BY_NODE].get(self._node, ()):
                if self._plan_pod(plan, fault, uid):
                    kills.append(self._kill(plan, fault, self._workers[uid]))
        held = self._context.held_containers
        released = [uid for uid, names in held.items() if plan.held.get(uid) != names and uid in self._workers]
        held.clear()
        held.update(plan.held)
        for uid in released:
            self._workers[uid].wake()
        try:
            errors = await self._injector.apply([each for items in plan.injections.values() for each in items])
        except OSError as error:
            log.warning("cannot apply pod faults", error=error)
            # Nothing counts as healed until the injector has confirmed it.
            plan.results |= dict.fromkeys([*self._results, *plan.injections], (FAILED, describe_error(error)))
            self._is_busy = True
        else:
            for key, injections in plan.injections.items():
                message = next((errors[each.id] for each in injections if each.id in errors), "")
                plan.results[key] = FAILED if message else APPLIED, message
            self._is_busy = bool(plan.results)
        await asyncio.gather(*kills)
        self._results = plan.results

    def _plan_pod(self, plan: _Plan, fault: JsonObject, uid: str) -> bool:
        """Record in `plan` what the PodFault `fault` must do to the pod with this UID.

        Return whether the pod's containers must be killed, which only the effects `failure` and `containerKill`
        require.
        """
        key, effect, worker = (meta.uid(fault), uid), pod_faults.effect_name(fault), self._workers.get(uid)
        plan.results[key] = WAITING, "it is not running"
        if effect == "containerKill":
            reported = {item["uid"]: (item["state"], item.get("message", "")) for item in self._reported(fault)}
            earlier = self._results.get(key) or reported.get(uid)
            if earlier is not None and earlier[0] != WAITING:
                plan.results[key] = earlier
                return False
        if worker is None or not worker.has_object:
            return False
        try:
            if effect == "failure":
                plan.held.setdefault(uid, set()).update(container_names(fault, worker.pod))
                return True
            if effect == "containerKill":
                return bool(running_containers(fault, worker))
            if injections := self._planner.plan(fault, worker, self._deadlines_s.get(key[0])):
                plan.injections[key] = injections
        except NotApplicable as error:
            plan.results[key] = FAILED, str(error)
        return False

    async def _kill(self, plan: _Plan, fault: JsonObject, worker: PodWorker) -> None:
        result = APPLIED, ""
        try:
            async with asyncio.timeout(KILL_TIMEOUT_S):
                for container in running_containers(fault, worker):
                    await self._context.runtime.stop_container(container.id, 0)
                    worker.wake()
        except (RuntimeFailure, TimeoutError) as error:
            result = FAILED, f"the runtime did not kill the container: {describe_error(error)}"
        plan.results[meta.uid(fault), worker.uid] = result

    async def run_reporter(self) -> None:
        """Write this node's results to the status of each PodFault after every sync, until cancelled.

        This is a separate task so that faults are still applied while the API server is down.
        """
        while True:
            await self._report.wait()
            self._report.clear()
            for fault in self._informer.list():
                results = [
                    {"uid": uid, "state": state, **({"message": message} if message else {})}
                    for (fault_uid, uid), (state, message) in sorted(self._results.items())
                    if fault_uid == meta.uid(fault)
                ]
                if results != self._reported(fault):
                    await self._write(fault, results)

    async def _write(self, fault: JsonObject, results: list[JsonObject]) -> None:
        patch = {"metadata": {"uid": meta.uid(fault)}, "status": {"nodes": {self._node: results or None}}}
        try:
            await self._faults.patch(meta.name(fault), patch, subresource="status")
        except ApiError as error:
            if error.code != 404:
                log.warning("cannot report on a pod fault", fault=meta.name(fault), error=error)
                await asyncio.sleep(RESYNC_S)
                self._report.set()
