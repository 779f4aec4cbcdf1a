"""The `cpu` and `memory` triggers, which scale a running workload like an HPA but never activate it from zero."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final

from argosy.control_plane.autoscaler.event_driven.triggers.parameters import AVERAGE_VALUE_TYPE, TriggerParameters
from argosy.control_plane.autoscaler.event_driven.triggers.trigger import (
    IDLE_DEMAND,
    InvalidTriggerError,
    ReplicaDemand,
    RunningReplicas,
)
from argosy.control_plane.autoscaler.horizontal.metrics_client import MetricsClient
from argosy.control_plane.autoscaler.horizontal.replica_calculator import (
    ReadinessPeriods,
    replicas_for_average,
    replicas_for_utilization,
)
from argosy.objects import quantity

RESOURCE_TRIGGER_TYPES: Final = ("cpu", "memory")
UTILIZATION_TYPE: Final = "Utilization"


@dataclass(frozen=True)
class ResourceTrigger:
    """A trigger that scales on the CPU or memory usage of a workload's pods, as an HPA does."""

    resource: str
    container: str
    target_percent: int | None
    """The target utilization as a percentage of requests. If None, `target_milli` is the target average value."""
    target_milli: int = 0

    async def compute_demand(
        self,
        metrics: MetricsClient,
        namespace: str,
        selector: str,
        running: RunningReplicas,
        readiness: ReadinessPeriods,
        now_s: float,
    ) -> ReplicaDemand:
        """Return the replica demand from the metrics of the `running` pods, which `selector` matches.

        Raises CalculationError if the metrics are unavailable or unusable.
        """
        if not running.replicas:
            return IDLE_DEMAND
        samples = await metrics.get_resource_metric(namespace, selector, self.resource, self.container)
        shared = (running.pods, samples, running.tolerances, readiness, now_s)
        if self.target_percent is None:
            found = replicas_for_average(running.replicas, self.target_milli, self.resource, *shared)
        else:
            found = replicas_for_utilization(
                running.replicas, self.target_percent, self.resource, self.container, *shared
            )
        return ReplicaDemand(found.replicas, False)


def parse(given: TriggerParameters) -> ResourceTrigger:
    """Build a `cpu` or `memory` trigger from its parameters. Raises InvalidTriggerError if they are invalid."""
    given.check_keys(("value", "containerName", "type"))
    text, container = given.require("value"), given.get_str("containerName")
    resource, kind = str(given.trigger["type"]), given.trigger.get("metricType") or given.get_str("type")
    if kind == UTILIZATION_TYPE:
        return ResourceTrigger(resource, container, given.get_int("value", None, 1))
    if kind != AVERAGE_VALUE_TYPE:
        raise InvalidTriggerError(f"{given.field_path}.metricType must be {UTILIZATION_TYPE} or {AVERAGE_VALUE_TYPE}")
    try:
        milli = quantity.parse_milli(text)
    except quantity.QuantityError as error:
        raise given.field_error("value", f"is not a valid quantity: {error}") from None
    if milli <= 0:
        raise given.field_error("value", "must be more than 0")
    return ResourceTrigger(resource, container, None, milli)
