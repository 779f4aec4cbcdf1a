"""Works out what a custom metric or KEDA trigger measures, and reads that from the model instead of a server.

The model has two quantities to offer: a workload's request rate and the length of its queue. A metric that is clearly
neither, such as a latency, has no source, because feeding it either would give wrong replica counts without a
warning.
"""

from __future__ import annotations

import math
import re
from dataclasses import dataclass
from typing import Final, Literal

from argosy.objects import durations
from argosy.simulation.model.workload import WorkloadState

Quantity = Literal["rate", "queue"]

DEFAULT_RATE_WINDOW_S: Final = 60.0
_OTHER_WORDS: Final = re.compile(
    r"latency|duration|quantile|(?<![a-z])p\d\d|response.?time|errors?(?![a-z])|utili[sz]ation|percent|bytes"
    r"|cpu|memory|(?<![a-z])age(?![a-z])|in.?flight|concurren"
)
_RATE_FUNCTION: Final = re.compile(r"(?<![a-z_])(i?rate|increase)\s*\(")
_RATE_WORDS: Final = re.compile(r"per.?sec|[rqt]ps|rate(?![a-z])|throughput")
_QUEUE_WORDS: Final = re.compile(r"queue|lag(?![a-z])|backlog|messages|pending|depth|length|waiting|undelivered")
_REQUEST_WORDS: Final = re.compile(r"request|reqs?(?![a-z])|hits|traffic")
_LABEL_MATCHERS: Final = re.compile(r"\{[^}]*\}")
_RANGE: Final = re.compile(r"\[\s*((?:\d+[hms])+)\s*[\]:]")


class NoSourceError(Exception):
    """The model has no value for a metric. The message says why and what to do."""


@dataclass(frozen=True)
class MetricSource:
    """How to compute one metric from a workload."""

    workload: WorkloadState
    quantity: Quantity
    window_s: float = DEFAULT_RATE_WINDOW_S
    factor: float = 1.0
    is_per_pod: bool = False

    def read(self, sampled_s: float) -> float:
        """Return the queue's present length, or the mean rate in the window that ends at `sampled_s`."""
        workload = self.workload
        assert workload.curve is not None
        is_queue = self.quantity == "queue"
        total = _count_messages(workload) if is_queue else workload.curve.mean(sampled_s - self.window_s, sampled_s)
        return total * self.factor / (max(workload.ready, 1) if self.is_per_pod else 1)

    def describe(self) -> str:
        """Return a phrase that says what the metric is taken to be."""
        if self.quantity == "queue":
            what = "the length of the queue"
        else:
            unit = "number of requests in" if self.factor != 1 else "requests per second, averaged over"
            what = f"the {unit} the last {self.window_s:g} s"
        return f"{what}, divided by the ready pods" if self.is_per_pod else what


def _count_messages(workload: WorkloadState) -> int:
    """Return the whole messages that wait in a queue or, as most brokers count them too, are being processed."""
    model = workload.model
    processing_s = max(model.cpu_per_request_s, 1 / (model.max_rate_per_pod_per_s or math.inf))
    return math.floor(workload.queue_length + 1e-6) + round(workload.served_rate * processing_s)


def infer_quantity(text: str) -> Quantity | None:
    """Return what a metric measures, judging by its name or query, or None if it is neither a rate nor a queue."""
    text = _LABEL_MATCHERS.sub("", text.lower())
    # Counting a latency histogram's observations is a common way to get the request rate.
    text = re.sub(r"\w+_count\b", "requests", text) if _RATE_FUNCTION.search(text) else text
    if _OTHER_WORDS.search(text):
        return None
    if _RATE_FUNCTION.search(text) or _RATE_WORDS.search(text):
        return "rate"
    if _QUEUE_WORDS.search(text):
        return "queue"
    return "rate" if _REQUEST_WORDS.search(text) else None


def build_source(
    workload: WorkloadState | None, names: tuple[str, ...], inferred: Quantity | None, query: str = ""
) -> MetricSource:
    """Return the source of a metric that scales `workload`. Raises NoSourceError if there is none.

    The workload's model can override `inferred` under any of `names`. A PromQL `query` sets the window of a rate.
    """
    if workload is None or workload.curve is None:
        raise NoSourceError("its workload has no load; give it one with --load")
    quantity = next((workload.model.metrics[name] for name in names if name in workload.model.metrics), inferred)
    if quantity is None:
        raise NoSourceError(
            "the simulator has only request rates and queue lengths; if it is one of those, set "
            f"workloads.{workload.label}.metrics to {{{names[0]}: rate}} or {{{names[0]}: queue}} in the model file"
        )
    if quantity == "queue" and not workload.has_queue:
        raise NoSourceError(
            f"its workload has no queue; set workloads.{workload.label}.serves to queue in the model file"
        )
    found = _RANGE.search(query)
    window_s = (durations.parse_go_duration(found[1]) if found else 0) or DEFAULT_RATE_WINDOW_S
    function = _RATE_FUNCTION.search(query)
    factor = window_s if quantity == "rate" and function and function[1] == "increase" else 1.0
    return MetricSource(workload, quantity, window_s, factor, is_per_pod=bool(re.match(r"\s*avg\b", query)))
