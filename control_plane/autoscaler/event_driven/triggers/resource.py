"""The `cpu` and `memory` triggers, which scale a running workload like an HPA but never activate it from zero."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final

from argosy.control_plane.autoscaler.event_driven.triggers.parameters import AVERAGE_VALUE, Parameters
from argosy.control_plane.autoscaler.event_driven.triggers.trigger import IDLE, Demand, Running, TriggerError
from argosy.control_plane.autoscaler.horizontal.metrics_client import MetricsClient
from argosy.control_plane.autoscaler.horizontal.replica_calculator import Readiness, by_average, by_utilization
from argosy.objects import quantity

OF_RESOURCES: Final = ("cpu", "memory")
UTILIZATION: Final = "Utilization"


@dataclass(frozen=True)
class ResourceTrigger:
    resource: str
    container: str
    percent: int | None
    """The target utilization as a percentage of requests. If None, `milli` is the target average value."""
    milli: int = 0

    async def demand(
        self,
        metrics: MetricsClient,
        namespace: str,
        selector: str,
        running: Running,
        readiness: Readiness,
        now_s: float,
    ) -> Demand:
        """Return the replica demand from the metrics of the `running` pods, which `selector` matches.

        Raises CalculationError if the metrics are unavailable or unusable.
        """
        if not running.replicas:
            return IDLE
        samples = await metrics.resource(namespace, selector, self.resource, self.container)
        shared = (running.pods, samples, running.tolerances, readiness, now_s)
        if self.percent is None:
            found = by_average(running.replicas, self.milli, self.resource, *shared)
        else:
            found = by_utilization(running.replicas, self.percent, self.resource, self.container, *shared)
        return Demand(found.replicas, False)


def parse(given: Parameters) -> ResourceTrigger:
    given.check(("value", "containerName", "type"))
    text, container = given.require("value"), given.text("containerName")
    resource, kind = str(given.trigger["type"]), given.trigger.get("metricType") or given.text("type")
    if kind == UTILIZATION:
        return ResourceTrigger(resource, container, given.number("value", None, 1))
    if kind != AVERAGE_VALUE:
        raise TriggerError(f"{given.where}.metricType must be {UTILIZATION} or {AVERAGE_VALUE}")
    try:
        milli = quantity.milli(text)
    except quantity.QuantityError as error:
        raise given.wrong("value", f"is not a valid quantity: {error}") from None
    if milli <= 0:
        raise given.wrong("value", "must be more than 0")
    return ResourceTrigger(resource, container, None, milli)
