"""What a simulation measured: the data that the model produces and the reports present.

A `Result` is one run of one scenario with one seed. A `Study` holds all runs of one command. Times are seconds since
the start of the run. Nothing here depends on the wall clock, so one seed gives the same bytes.
"""

from __future__ import annotations

from typing import Final, Literal

from msgspec import Struct

LossReason = Literal["saturated", "node_saturated", "no_ready_pods", "dead_endpoint", "failing_pod"]
LOSS_REASONS: Final[dict[LossReason, str]] = {
    "saturated": "The ready pods were at their CPU limits.",
    "node_saturated": "The pods' nodes had no CPU left.",
    "no_ready_pods": "No pod was ready.",
    "dead_endpoint": "They were sent to a pod that was gone but still listed as an endpoint.",
    "failing_pod": "They were sent to a ready pod that returned errors.",
}


class Series(Struct, frozen=True):
    """A value over time. Each value holds from its time until the next one, and the value before the first is 0."""

    times_s: tuple[float, ...] = ()
    """Strictly increasing. A point is needed only where the value changes."""
    values: tuple[float, ...] = ()


class ScaleUp(Struct, frozen=True, kw_only=True):
    """One rise in load and the wait for enough pods. The five phases add up to the time from spike to capacity."""

    start_s: float
    pods_before: int
    pods_after: int
    metrics_s: float = 0.0
    """From the rise until a metric showed it."""
    hpa_s: float = 0.0
    """Until the HPA or KEDA had asked for enough pods, over all its steps."""
    scheduling_s: float = 0.0
    """Until the last pod that was needed had a node, not counting `node_boot_s`."""
    node_boot_s: float = 0.0
    readiness_s: float = 0.0
    """From that pod's binding until it was a ready endpoint."""
    reached: bool = True
    """False if capacity never caught up. The phases then cover the time until the load fell or the run ended."""

    @property
    def total_s(self) -> float:
        return self.metrics_s + self.hpa_s + self.scheduling_s + self.node_boot_s + self.readiness_s


class WorkloadResult(Struct, frozen=True, kw_only=True):
    """The measurements of one workload. The traffic series are empty if it received no load."""

    kind: str
    namespace: str
    name: str
    requests: float = 0.0
    """All requests or messages that arrived, including those that were lost."""
    lost: dict[LossReason, float] = {}
    load_rps: Series = Series()
    capacity_rps: Series = Series()
    """What the ready pods could serve at most. Saturation is the load divided by this."""
    lost_rps: Series = Series()
    queue_length: Series = Series()
    """Empty unless the workload consumes a queue."""
    desired_pods: Series = Series()
    ready_pods: Series = Series()
    pending_pods: Series = Series()
    """Pods that have no node."""
    restarts: int = 0
    oom_kills: int = 0
    evictions: int = 0
    scale_ups: tuple[ScaleUp, ...] = ()

    @property
    def lost_requests(self) -> float:
        return sum(self.lost.values())


class NodeGroupResult(Struct, frozen=True, kw_only=True):
    """The measurements of one node group."""

    name: str
    nodes: Series = Series()
    """The nodes that are paid for, including those that are booting."""
    ready_nodes: Series = Series()
    node_hours: float = 0.0
    cost: float = 0.0
    """In the currency of the group's price."""


class Marker(Struct, frozen=True):
    """A timed event, such as the loss of a zone, which the charts mark."""

    time_s: float
    text: str
    end_s: float | None = None
    """When an event that takes time, such as an upgrade, was over."""


class Note(Struct, frozen=True):
    """A sentence about one subject, such as `Deployment shop/web`. The reports group notes with the same text."""

    subject: str
    text: str


class Result(Struct, frozen=True, kw_only=True):
    """Everything that one run measured."""

    seed: int
    duration_s: float
    workloads: tuple[WorkloadResult, ...] = ()
    node_groups: tuple[NodeGroupResult, ...] = ()
    events: tuple[Marker, ...] = ()
    warnings: tuple[Note, ...] = ()
    """What went wrong or limited scaling, such as an HPA at its maximum, a quota or a drain that a PDB blocked."""
    assumptions: tuple[Note, ...] = ()
    """The scenario's assumed defaults, and those of the run."""
    ignored: tuple[Note, ...] = ()
    """The objects that were left out, each with the reason."""

    @property
    def requests(self) -> float:
        return sum(workload.requests for workload in self.workloads)

    @property
    def lost_requests(self) -> float:
        return sum(workload.lost_requests for workload in self.workloads)

    @property
    def node_hours(self) -> float:
        return sum(group.node_hours for group in self.node_groups)

    @property
    def cost(self) -> float:
        return sum(group.cost for group in self.node_groups)


class Check(Struct, frozen=True):
    """The outcome of one `--assert` for one variant, over all its seeds."""

    assertion: str
    passed: bool
    observed: str
    """The worst value with its unit, such as `0.42% with seed 3`."""


class Variant(Struct, frozen=True):
    """The runs of one scenario, in the order of their seeds. The charts show the first."""

    name: str
    runs: tuple[Result, ...]
    checks: tuple[Check, ...] = ()


class Study(Struct, frozen=True):
    """All variants of one `argosy simulate`. There is more than one only with `--compare`."""

    variants: tuple[Variant, ...]
