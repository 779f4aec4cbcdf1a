"""The ScaledObject controller: poll the triggers periodically and set the target's replica count.

`ScaledObjectController` handles Argosy's own API group. Its subclass `keda.KedaController` handles KEDA's.
"""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, replace
from typing import ClassVar, Final

from argosy.client import Resource
from argosy.control_plane.autoscaler.config import Config
from argosy.control_plane.autoscaler.event_driven.argosy_crd import GROUP, VERSION
from argosy.control_plane.autoscaler.event_driven.keda_words import TRIGGER_ERROR, refused_status
from argosy.control_plane.autoscaler.event_driven.scaled_objects.demands import Look, TriggerAnswer, weigh
from argosy.control_plane.autoscaler.event_driven.scaled_objects.scaling import (
    Decision,
    decide,
    idle_s,
    stabilise_decision,
)
from argosy.control_plane.autoscaler.event_driven.scaled_objects.spec import ScaledObject, of_argosy
from argosy.control_plane.autoscaler.event_driven.scaled_objects.status import (
    CHECK_FAILED,
    KIND,
    failures_of,
    status_of,
)
from argosy.control_plane.autoscaler.event_driven.triggers.credentials import Credentials, Workload
from argosy.control_plane.autoscaler.event_driven.triggers.cron import CronTrigger
from argosy.control_plane.autoscaler.event_driven.triggers.poller import Polled, TriggerPoller
from argosy.control_plane.autoscaler.event_driven.triggers.resource import ResourceTrigger
from argosy.control_plane.autoscaler.event_driven.triggers.trigger import NONE_RUNNING, Demand, Running, TriggerError
from argosy.control_plane.autoscaler.horizontal.behavior import Defaults, History, tolerances
from argosy.control_plane.autoscaler.horizontal.metrics_client import ApiMetrics
from argosy.control_plane.autoscaler.horizontal.replica_calculator import CalculationError, Readiness
from argosy.control_plane.autoscaler.status_writer import write_status
from argosy.control_plane.autoscaler.target_ref import UnknownKind, resource_of
from argosy.controller import LABEL_INDEX, Context, Controller, ResourceName, by_labels
from argosy.lookup.pod_lookup import select_pods
from argosy.lookup.resource_names import ENDPOINT_SLICES, PODS
from argosy.lookup.service_lookup import ServiceLookup
from argosy.objects import meta, selectors
from argosy.objects.errors import ApiError
from argosy.objects.times import parse_rfc3339, rfc3339
from argosy.objects.types import JsonObject
from argosy.wire.http import HttpClient, StreamHttp
from argosy.wire.http2.network import Http2Network
from argosy.wire.rpc import Network

SCALED_OBJECTS: Final = ResourceName(GROUP, VERSION, "scaledobjects")


@dataclass(frozen=True)
class Target:
    """The workload being scaled, with its scale subresource as read in this reconcile."""

    resource: Resource
    scale: JsonObject

    @property
    def replicas(self) -> int:
        return int(meta.spec(self.scale).get("replicas") or 0)

    @property
    def selector(self) -> str:
        return str(meta.status(self.scale).get("selector") or "")


class ScaledObjectController(Controller[Config]):
    name = "event-driven-scaler"
    objects: ClassVar[ResourceName] = SCALED_OBJECTS
    watches: ClassVar[tuple[ResourceName, ...]] = (SCALED_OBJECTS, ENDPOINT_SLICES, PODS)
    writes = (SCALED_OBJECTS,)
    http: ClassVar[HttpClient] = StreamHttp()
    network: ClassVar[Network] = Http2Network()
    metrics_source: ClassVar[type[ApiMetrics]] = ApiMetrics
    is_keda: ClassVar[bool] = False
    reasons: ClassVar[str] = ""
    """The prefix of event reasons."""
    failed_reason: ClassVar[str] = TRIGGER_ERROR

    def __init__(self, context: Context[Config]) -> None:
        super().__init__(context)
        config = self.config
        self._objects = self.informer(self.objects)
        self._pods = self.informer(PODS)
        self._pods.add_index(LABEL_INDEX, by_labels)
        self._objects.add_handler(added=self.enqueue, updated=self._changed, deleted=self._gone)
        self._histories: dict[str, History] = {}
        self._defaults = Defaults(
            config.horizontal_pod_autoscaler_downscale_stabilization, config.horizontal_pod_autoscaler_tolerance
        )
        self._metrics = self.metrics_source(context.client, self.host.clock, config.metrics_max_age)
        self._readiness = Readiness(
            config.horizontal_pod_autoscaler_cpu_initialization_period,
            config.horizontal_pod_autoscaler_initial_readiness_delay,
        )
        services = ServiceLookup(self.informer(ENDPOINT_SLICES))
        self.poller = TriggerPoller(
            self.credentials(), self.http, self.network, services, self.host.clock, self.queue.add_after
        )

    @property
    def workers(self) -> int:
        return self.config.concurrent_scaled_object_syncs

    def read(self, item: JsonObject) -> ScaledObject:
        """Parse the object's spec. Raises TriggerError if it is invalid."""
        return of_argosy(item)

    def credentials(self) -> Credentials:
        return Credentials(self._client)

    def _changed(self, old: JsonObject, new: JsonObject) -> None:
        # The controller's own status writes must not cause another poll.
        if any(part(old) != part(new) for part in (meta.spec, meta.annotations, meta.is_deleting)):
            self.enqueue(new)

    def _gone(self, obj: JsonObject) -> None:
        self._histories.pop(meta.key(obj), None)
        self.poller.forget(meta.key(obj))

    async def reconcile(self, key: str) -> float | None:
        item = self._objects.get(key)
        if item is None or meta.is_deleting(item):
            return None
        try:
            scaled = self.read(item)
        except TriggerError as error:
            await self.refuse(item, str(error))
            return None  # Do not requeue: only a change to the object can fix this.
        try:
            return await self.look(key, item, scaled, await self.target(item, scaled))
        except (TriggerError, UnknownKind) as error:
            await self.refuse(item, str(error))
            return scaled.polling_s

    async def look(self, key: str, item: JsonObject, scaled: ScaledObject, target: Target) -> float:
        """Poll the triggers, scale the target, update the status, and return the seconds until the next poll.

        Raises TriggerError if a trigger is invalid, and ApiError if a write fails.
        """
        look = await self._ask(item, scaled, target)
        decision = self._decide(key, item, scaled, target, look)
        if decision.replicas != target.replicas and not await self.scale(item, scaled, target, decision.replicas):
            return scaled.polling_s
        # In Argosy's own group a fallback does not count as activity, so no cooldown follows it.
        active = decision.active if self.is_keda else any(each.demand and each.demand.active for each in look.answers)
        last = rfc3339(self.host.clock.now()) if active else str(meta.status(item).get("lastActiveTime") or "")
        if look.problems():
            self.events.event(item, "Warning", self.failed_reason, look.problems())
        now = rfc3339(self.host.clock.now())
        await write_status(
            self.writer(self.objects),
            item,
            status_of(item, scaled, look, decision, target.replicas, now, last),
        )
        return self.pause_s_of(scaled, decision.replicas)

    def pause_s_of(self, scaled: ScaledObject, replicas: int) -> float:
        return scaled.polling_s

    async def target(self, item: JsonObject, scaled: ScaledObject) -> Target:
        """Fetch the target's scale subresource. Raises UnknownKind if the kind is unknown or the request fails."""
        resource, name = await resource_of(self._client, scaled.target), str(scaled.target["name"])
        try:
            return Target(resource, await resource.get(name, namespace=meta.namespace(item), subresource="scale"))
        except ApiError as error:
            raise UnknownKind(error.message) from None

    async def _ask(self, item: JsonObject, scaled: ScaledObject, target: Target) -> Look:
        """Poll the triggers and convert their readings to replica demands. Raises TriggerError if one is invalid."""
        space, notes = meta.namespace(item), list[str]()

        async def template() -> JsonObject:
            whole = await target.resource.get(str(scaled.target["name"]), namespace=space)
            return dict(meta.spec(whole).get("template") or {})

        workload = Workload(template, str(scaled.target.get("envSourceContainerName") or ""))
        has_formula = scaled.modifiers is not None
        polled = await self.poller.ask(item, workload, notes, is_keda=scaled.is_keda, feed_formula=has_formula)
        running = self._running(space, scaled, target)

        async def answer(each: Polled) -> TriggerAnswer:
            trigger = each.trigger
            if each.problem:
                return TriggerAnswer(None, each.problem)
            try:
                if isinstance(trigger, ResourceTrigger):
                    size = await trigger.demand(
                        self._metrics, space, target.selector, running, self._readiness, self.host.clock.now()
                    )
                    return TriggerAnswer(size, sizes_only=True)
                # A cron trigger's replica count is exact, so no tolerance applies to it.
                by = NONE_RUNNING if has_formula or isinstance(trigger, CronTrigger) else running
                replicas = max(reading.demand(by).replicas for reading in each.readings)
                return TriggerAnswer(Demand(replicas, each.active), value=float(each.readings[0].value))
            except CalculationError as error:
                return TriggerAnswer(None, str(error), isinstance(trigger, ResourceTrigger))

        answers = await asyncio.gather(*map(answer, polled))
        return weigh(scaled, answers, failures_of(item, scaled), notes, running, target.replicas)

    def _running(self, namespace: str, scaled: ScaledObject, target: Target) -> Running:
        """Return the running pods, which KEDA's objects consider as an HPA does. Argosy's use only the metric."""
        if not scaled.is_keda:
            return NONE_RUNNING
        try:
            pods = select_pods(self._pods, namespace, selectors.parse(target.selector)) if target.selector else []
        except selectors.SelectorError:
            pods = []
        return Running(target.replicas, pods, tolerances(scaled.behavior, self._defaults))

    def _decide(self, key: str, item: JsonObject, scaled: ScaledObject, target: Target, look: Look) -> Decision:
        status, limits, now_s = meta.status(item), scaled.limits, self.host.clock.now()
        last, created = status.get("lastActiveTime"), meta.metadata(item).get("creationTimestamp")
        resting_s = idle_s(
            now_s, parse_rfc3339(last) if last else None, parse_rfc3339(created) if created else now_s, limits
        )
        demands = list(look.demands)
        if scaled.is_forced or scaled.only_resources:
            demands.append(Demand(0, True))
        decision = decide(
            target.replicas, demands, limits, idle_s=resting_s, is_partial=bool(look.problems(sizes_only=True))
        )
        decision = stabilise_decision(
            replace(decision, fallback=look.falls_back),
            target.replicas,
            limits,
            self._histories.setdefault(key, History()),
            now_s,
            scaled.behavior,
            self._defaults,
        )
        way = "up" if decision.replicas > target.replicas else "down"
        return replace(decision, replicas=target.replicas) if way in scaled.keeps else decision

    async def scale(self, item: JsonObject, scaled: ScaledObject, target: Target, replicas: int) -> bool:
        """Set the target's replica count and return whether that succeeded.

        Raises ApiError on a conflict, so that the object is reconciled again right away.
        """
        new = {**target.scale, "spec": {**meta.spec(target.scale), "replicas": replicas}}
        try:
            await target.resource.update(new, subresource="scale")
        except ApiError as error:
            if error.reason == "Conflict":
                raise
            await self.refuse(item, error.message, "ScaleFailed")
            return False
        reference, old = scaled.target, target.replicas
        shown = f"{reference['apiVersion']}.{reference['kind']} {meta.namespace(item)}/{reference['name']}"
        self.events.event(
            item, "Normal", self.scaled_reason(scaled, old, replicas), f"Scaled {shown} from {old} to {replicas}"
        )
        return True

    def scaled_reason(self, scaled: ScaledObject, old: int, new: int) -> str:
        rest = scaled.limits.idle or 0
        if old <= rest:
            return f"{self.reasons}ScaleTargetActivated"
        return f"{self.reasons}ScaleTargetDeactivated" if new <= rest else "ScaleTargetScaled"

    async def refuse(self, item: JsonObject, message: str, reason: str = CHECK_FAILED) -> None:
        """Report in an event and in the Ready condition why the object cannot be processed."""
        self.poller.forget(meta.key(item))
        self.events.event(item, "Warning", reason, message)
        now = rfc3339(self.host.clock.now())
        await write_status(
            self.writer(self.objects),
            item,
            refused_status(item, KIND, self.is_keda, (reason, message), now),
        )
