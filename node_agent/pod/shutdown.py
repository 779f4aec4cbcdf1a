"""An orderly stop of the node: its pods end within a bounded time, system pods last.

Upstream's graceful node shutdown (pkg/kubelet/nodeshutdown/nodeshutdown_manager.go), by its reasons and messages.
Which pods are over, and which run again when the node does, is `ends_for_good`. `NodeAgent.shut_down` calls it when
the node's PID 1 is told to end.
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
"""After the grace period: for what did not end, to be killed and told of."""
STAYING: Final = ("DaemonSet", "Node")
"""Controllers whose pods belong to the node: elsewhere there are others."""
RECORD: Final = ("graceful_shutdown", "last")
"""Kind and name of the last stop's times in a `Store`."""

log = logs.get("node_agent.pod.shutdown")


@dataclass(frozen=True)
class NodeStop:
    """For a pod whose node is about to stop."""

    grace_s: int
    for_good: bool
    """It has Failed; else it runs again when the node does."""


def recall_times(store: Store, metrics: AgentMetrics) -> None:
    """Of the last stop: mostly it is the agent after it that is asked."""
    kind, name = RECORD
    match store.load(kind).get(name):
        case {"start_s": int(start_s) | float(start_s), "end_s": int(end_s) | float(end_s)}:
            metrics.shutdown_start_s, metrics.shutdown_end_s = start_s, end_s


def note_times(store: Store, metrics: AgentMetrics, start_s: float, end_s: float = 0.0) -> None:
    """A disk that fails does not hold up the stop."""
    metrics.shutdown_start_s, metrics.shutdown_end_s = start_s, end_s
    try:
        store.keep(*RECORD, {"start_s": start_s, "end_s": end_s})
    except OSError as error:
        log.warning("the times of the node's stop cannot be kept", error=error)


def periods(config: Config) -> tuple[float, float]:
    """Seconds for pods, then for system pods. Raises ValueError."""
    whole, critical = config.shutdown_grace_period, config.shutdown_grace_period_critical_pods
    whole_s = durations.parse_go(whole)
    critical_s = durations.parse_go(critical) if critical else whole_s / 3
    if not 0 <= critical_s <= whole_s:
        raise ValueError(
            f"--shutdown-grace-period {whole} is less than --shutdown-grace-period-critical-pods {critical}"
        )
    return whole_s - critical_s, critical_s


def ends_for_good(pod: JsonObject, *, hands_over: bool) -> bool:
    """Whether a pod that the node's stop ends has Failed, for its controller to replace it.

    Else it runs again when the node does. Nobody would replace a pod without a controller. Where the whole cluster
    stops, `hands_over` is False: there is nobody to take over, and what can go on does.
    """
    policy = meta.spec(pod).get("restartPolicy") or "Always"
    controller = meta.controller_of(pod)
    if controller is None or controller.get("kind") in STAYING:
        return bool(policy == "Never")
    return hands_over or policy != "Always"


async def end_pods(workers: Mapping[str, PodWorker], periods_s: tuple[float, float], *, hands_over: bool) -> None:
    """Returns when they have ended, or their time is over. `periods_s` are for pods and for system pods."""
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
        log.info("pods end with the node", count=len(ending), critical=is_critical, within_s=period_s)
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(period_s + KILL_S):
                await asyncio.gather(*ending)


def _is_critical(pod: JsonObject) -> bool:
    return int(meta.spec(pod).get("priority") or 0) >= SYSTEM_CRITICAL_PRIORITY
