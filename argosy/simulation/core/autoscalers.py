"""Connects the real autoscalers to the simulation's metrics, trigger values and machines."""

from __future__ import annotations

from argosy.control_plane.autoscaler.config import Config
from argosy.control_plane.autoscaler.event_driven.scaled_jobs.controller import ScaledJobController
from argosy.control_plane.autoscaler.event_driven.scaled_objects.controller import ScaledObjectController
from argosy.control_plane.autoscaler.event_driven.scaled_objects.keda import KedaController
from argosy.control_plane.autoscaler.event_driven.triggers.credentials import WorkloadEnvSource
from argosy.control_plane.autoscaler.event_driven.triggers.cron import CronTrigger
from argosy.control_plane.autoscaler.event_driven.triggers.parameters import NO_RESOLVED_PARAMETERS, TriggerParameters
from argosy.control_plane.autoscaler.event_driven.triggers.poller import TriggerPoller, TriggerReadings
from argosy.control_plane.autoscaler.event_driven.triggers.registry import (
    KEDA_TRIGGER_PARSERS,
    UNCACHEABLE_TRIGGER_TYPES,
)
from argosy.control_plane.autoscaler.event_driven.triggers.trigger import MetricTarget, TriggerReadError
from argosy.control_plane.autoscaler.horizontal.controller import HorizontalPodAutoscalerController
from argosy.control_plane.autoscaler.horizontal.metrics_client import MetricsClient
from argosy.control_plane.autoscaler.nodes.controller import NodeAutoscaler
from argosy.controller import Context, Controller
from argosy.host import Clock
from argosy.objects import meta
from argosy.objects.types import JsonObject
from argosy.simulation.core.nodes import NodePool, SimulatedCloud
from argosy.simulation.core.settings import Hooks


class SimulatedPoller(TriggerPoller):
    """A trigger poller that asks `Hooks.read_trigger` instead of servers, and therefore needs no credentials."""

    def __init__(self, hooks: Hooks, clock: Clock) -> None:
        self._hooks = hooks
        self._clock = clock
        self._states = {}

    async def poll_triggers(
        self,
        item: JsonObject,
        workload: WorkloadEnvSource,
        warnings: list[str],
        *,
        is_keda: bool,
        feed_formula: bool = False,
    ) -> list[TriggerReadings]:
        """Return one result for each of the object's triggers. Raises InvalidTriggerError if one is invalid."""
        results = []
        for index, given in enumerate(meta.spec(item)["triggers"]):
            if given["type"] not in UNCACHEABLE_TRIGGER_TYPES:
                results.append(self._read(item, given))
                continue
            where = f"spec.triggers[{index}]"
            parameters = TriggerParameters(where, given, NO_RESOLVED_PARAMETERS, warnings, not is_keda, feed_formula)
            trigger = KEDA_TRIGGER_PARSERS[given["type"]](parameters)
            if isinstance(trigger, CronTrigger):
                replicas = trigger.demand_at(self._clock.now()).replicas
                results.append(TriggerReadings(trigger, [MetricTarget(1).make_reading(replicas)]))
            else:
                results.append(TriggerReadings(trigger))
        return results

    def _read(self, item: JsonObject, trigger: JsonObject) -> TriggerReadings:
        try:
            return TriggerReadings(None, self._hooks.read_trigger(item, trigger))
        except TriggerReadError as error:
            return TriggerReadings(None, problem=str(error))


def build_autoscalers(hooks: Hooks, clock: Clock, pool: NodePool) -> list[type[Controller[Config]]]:
    """Return the autoscaler controllers of one simulated cluster."""

    class SimulatedHpa(HorizontalPodAutoscalerController):
        @property
        def metrics(self) -> MetricsClient:
            return hooks.metrics or super().metrics

    class SimulatedScaler(ScaledObjectController):
        def __init__(self, context: Context[Config]) -> None:
            super().__init__(context)
            self.poller = SimulatedPoller(hooks, clock)

        @property
        def metrics(self) -> MetricsClient:
            return hooks.metrics or super().metrics

    class SimulatedKeda(SimulatedScaler, KedaController):
        pass

    class SimulatedScaledJobs(ScaledJobController):
        def __init__(self, context: Context[Config]) -> None:
            super().__init__(context)
            self.poller = SimulatedPoller(hooks, clock)

    class SimulatedNodeAutoscaler(NodeAutoscaler):
        provider = SimulatedCloud(pool)

    kinds: list[type[Controller[Config]]] = [SimulatedHpa, SimulatedScaler, SimulatedKeda, SimulatedScaledJobs]
    if any(group.min_size < group.max_size for group in pool.groups.values()):
        kinds.append(SimulatedNodeAutoscaler)
    return kinds
