"""Graceful node shutdown: terminates the node's pods within a bounded time, critical pods last.

The reasons and messages follow upstream (pkg/kubelet/nodeshutdown/nodeshutdown_manager.go). `ends_for_good` decides
which pods fail and which restart with the node. `NodeAgent.shut_down` runs it when the node's PID 1 is signalled to
stop.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from argosy import logs
from argosy.node_agent.config import Config
from argosy.node_agent.pod.images.pull_records import Store
from argosy.node_agent.pod_spec.resources import SYSTEM_CRITICAL_PRIORITY
from argosy.node_agent.runtime.agent_metrics import AgentMetrics
from argosy.objects import durations, meta
from argosy.objects.types import JsonObject

if TYPE_CHECKING:
    from argosy.node_agent.pod.worker import PodWorker

REASON: Final = "Terminated"
MESSAGE: Final = "Pod was terminated in response to imminent node shutdown."
NOT_ADMITTED: Final = ("NodeShutdown", "Pod was rejected as the node is shutting down.")
KILL_S: Final = 2.0
"""Extra time after the grace period to kill the remaining containers and report their status."""
STAYING: Final = ("DaemonSet", "Node")
"""Controller kinds whose pods are tied to their node and are not replaced elsewhere."""
RECORD: Final = ("graceful_shutdown", "last")
"""The kind and name under which a `Store` holds the times of the last shutdown."""

log = logs.get("node_agent.pod.shutdown")


@dataclass(frozen=True)
class NodeStop:
    """How to terminate a pod whose node is shutting down."""

    grace_s: int
    for_good: bool
    """Whether the pod is marked Failed. Otherwise it restarts with the node."""


def recall_times(store: Store, metrics: AgentMetrics) -> None:
    """Load the last shutdown's times into the metrics, since it is usually the next kubelet that gets scraped."""
    kind, name = RECORD
    match store.load(kind).get(name):
        case {"start_s": int(start_s) | float(start_s), "end_s": int(end_s) | float(end_s)}:
            metrics.shutdown_start_s, metrics.shutdown_end_s = start_s, end_s


def note_times(store: Store, metrics: AgentMetrics, start_s: float, end_s: float = 0.0) -> None:
    """Record the shutdown's times. A failed write is only logged, so that it does not block the shutdown."""
    metrics.shutdown_start_s, metrics.shutdown_end_s = start_s, end_s
    try:
        store.keep(*RECORD, {"start_s": start_s, "end_s": end_s})
    except OSError as error:
        log.warning("cannot save the node shutdown times", error=error)


def periods(config: Config) -> tuple[float, float]:
    """Return the grace periods in seconds for regular and critical pods. Raises ValueError for invalid flags."""
    whole, critical = config.shutdown_grace_period, config.shutdown_grace_period_critical_pods
    whole_s = durations.parse_go(whole)
    critical_s = durations.parse_go(critical) if critical else whole_s / 3
    if not 0 <= critical_s <= whole_s:
        raise ValueError(
            f"--shutdown-grace-period {whole} is less than --shutdown-grace-period-critical-pods {critical}"
        )
    return whole_s - critical_s, critical_s


def ends_for_good(pod: JsonObject, *, hands_over: bool) -> bool:
    """Return whether a pod stopped by node shutdown is marked Failed, rather than restarting with the node.

    Failing a pod lets its controller replace it; a pod without a controller would not be replaced. `hands_over` is
    False when the whole cluster stops: no node can take over then, so pods restart in place where they can.
    """
    policy = meta.spec(pod).get("restartPolicy") or "Always"
    controller = meta.controller_of(pod)
    if controller is None or controller.get("kind") in STAYING:
        return bool(policy == "Never")
    return hands_over or policy != "Always"


async def end_pods(workers: Mapping[str, PodWorker], periods_s: tuple[float, float], *, hands_over: bool) -> None:
    """Terminate regular pods, then critical ones, waiting for each group at most its entry in `periods_s`."""
    for period_s, is_critical in zip(periods_s, (False, True), strict=True):
        group = [worker for worker in workers.values() if _is_critical(worker.pod) == is_critical]
        ending = [
            worker.end_with_node(
                int(min(period_s, meta.spec(worker.pod).get("terminationGracePeriodSeconds", period_s))),
                for_good=ends_for_good(worker.pod, hands_over=hands_over),
            )
            for worker in group
            if not worker.ended
        ]
        log.info("terminating pods for node shutdown", count=len(ending), critical=is_critical, within_s=period_s)
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(period_s + KILL_S):
                await asyncio.gather(*ending)


def _is_critical(pod: JsonObject) -> bool:
    return int(meta.spec(pod).get("priority") or 0) >= SYSTEM_CRITICAL_PRIORITY
