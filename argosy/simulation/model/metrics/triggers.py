"""Answers KEDA's triggers from the model, so that no trigger needs its server or credentials.

The names and defaults of the targets are those of KEDA's scalers (kedacore/keda `pkg/scalers`).
"""

from __future__ import annotations

from typing import Final

from argosy.control_plane.autoscaler.event_driven.triggers.parameters import NO_RESOLVED_PARAMETERS, TriggerParameters
from argosy.control_plane.autoscaler.event_driven.triggers.trigger import (
    MetricReading,
    MetricTarget,
    TriggerReadError,
)
from argosy.objects import meta
from argosy.objects.types import JsonObject
from argosy.simulation.model.journal import Journal
from argosy.simulation.model.metrics.client import ModelMetrics
from argosy.simulation.model.metrics.sources import (
    MetricSource,
    NoSourceError,
    Quantity,
    build_source,
    infer_quantity,
)
from argosy.simulation.model.pods import WorkloadIndex
from argosy.simulation.model.workload import WorkloadState

QUEUE_TRIGGERS: Final[dict[str, tuple[str, float | None]]] = {
    "activemq": ("targetQueueSize", 10),
    "apache-kafka": ("lagThreshold", 10),
    "artemis-queue": ("queueLength", 10),
    "aws-sqs-queue": ("queueLength", 5),
    "azure-eventhub": ("unprocessedEventThreshold", 64),
    "azure-queue": ("queueLength", 5),
    "azure-servicebus": ("messageCount", 5),
    "beanstalkd": ("value", None),
    "gcp-cloudtasks": ("value", 100),
    "gcp-pubsub": ("value", 10),
    "ibmmq": ("queueDepth", 20),
    "kafka": ("lagThreshold", 10),
    "nats-jetstream": ("lagThreshold", 10),
    "nsq": ("depthThreshold", 10),
    "pulsar": ("msgBacklogThreshold", 10),
    "rabbitmq": ("queueLength", 20),
    "redis": ("listLength", 5),
    "redis-cluster": ("listLength", 5),
    "redis-sentinel": ("listLength", 5),
    "redis-streams": ("pendingEntriesCount", 5),
    "redis-cluster-streams": ("pendingEntriesCount", 5),
    "redis-sentinel-streams": ("pendingEntriesCount", 5),
    "temporal": ("targetQueueSize", 5),
}
"""The trigger types that read a queue, each with the parameter that holds its target and that parameter's default."""
TARGET_PARAMETERS: Final = (
    *("threshold", "targetValue", "targetQueryValue", "queryValue", "targetMetricValue", "thresholdValue", "value"),
    *("lagCount", "streamLength"),
)
"""The parameters in which the other types hold their target."""
MONITORING_TRIGGERS: Final = ("prometheus", "datadog", "graphite", "loki", "new-relic", "aws-cloudwatch")
"""The trigger types whose query or metric name says what they measure."""


class ModelTriggers:
    """Reads the triggers of ScaledObjects and ScaledJobs."""

    def __init__(self, workloads: WorkloadIndex, metrics: ModelMetrics, journal: Journal) -> None:
        self._workloads = workloads
        self._metrics = metrics
        self._journal = journal
        self._parsed: dict[tuple[str, int, int], tuple[MetricSource, MetricTarget]] = {}

    def read(self, scaled: JsonObject, trigger: JsonObject) -> list[MetricReading]:
        """Return a trigger's reading. Raises InvalidTriggerError, or TriggerReadError if it has no source."""
        index = meta.spec(scaled)["triggers"].index(trigger)
        key = (meta.uid(scaled), meta.generation(scaled), index)
        if key not in self._parsed:
            self._parsed[key] = self._parse(scaled, trigger, index)
        source, target = self._parsed[key]
        return [target.make_reading(self._metrics.read(source))]

    def _parse(self, scaled: JsonObject, trigger: JsonObject, index: int) -> tuple[MetricSource, MetricTarget]:
        type_, workload = trigger["type"], self._workloads.find_target(scaled)
        has_formula = bool(((meta.spec(scaled).get("advanced") or {}).get("scalingModifiers") or {}).get("formula"))
        given = TriggerParameters(f"spec.triggers[{index}]", trigger, NO_RESOLVED_PARAMETERS, [], False, has_formula)
        names = tuple(filter(None, (trigger.get("name"), type_)))
        try:
            source = build_source(workload, names, _infer_quantity(given, workload), given.get_str("query"))
        except NoSourceError as error:
            problem = f"the {type_} trigger has no source: {error}"
            # With a fallback, KEDA's own status would not show this.
            self._journal.warn(f"{scaled['kind']} {meta.key(scaled)}", "failing", f"It cannot scale: {problem}.")
            raise TriggerReadError(problem) from None
        self._journal.assume(source.workload.label, f"The {type_} trigger reads {source.describe()}.", "metrics")
        return source, _parse_target(given)


def _infer_quantity(given: TriggerParameters, workload: WorkloadState | None) -> Quantity | None:
    type_ = given.trigger["type"]
    if type_ in QUEUE_TRIGGERS:
        return "rate" if given.get_str("mode").endswith("Rate") else "queue"
    if type_ in MONITORING_TRIGGERS:
        return infer_quantity(given.get_str("query", "nrql", "expression", "metricName"))
    hint = infer_quantity(given.get_str("valueLocation", "metricName"))
    return hint or ("queue" if workload is not None and workload.has_queue else None)


def _parse_target(given: TriggerParameters) -> MetricTarget:
    own, default = QUEUE_TRIGGERS.get(given.trigger["type"], (TARGET_PARAMETERS[0], None))
    target = next((name for name in (own, *TARGET_PARAMETERS) if given.get_str(name)), own)
    activation = next((name for name in given.metadata if name.startswith("activation")), "")
    return given.get_metric_target(target, activation, default)
