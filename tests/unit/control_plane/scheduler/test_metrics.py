"""Tests for the scheduler's metrics about pending pods."""

import asyncio

from argosy._base.host import Host
from argosy.control_plane.scheduler.scheduler import Scheduler
from tests.support.scene import scene
from tests.unit.control_plane.scheduler.world import FakeApi, node, pod, run


def metric_values(scheduler: Scheduler, name: str) -> dict[str, float]:
    lines = "\n".join(line for part in scheduler.metrics.metric_families() for line in part).splitlines()
    pairs = (line.removeprefix(name).rpartition(" ") for line in lines if line.startswith(name))
    return {labels: float(value) for labels, _, value in pairs if float(value)}


@scene(run)
async def test_gated_and_unschedulable_pods_are_counted_while_they_are_so(
    api: FakeApi, scheduler: Scheduler, _host: Host
) -> None:
    api.put("nodes", node("a"))
    api.put("pods", pod("gated", schedulingGates=[{"name": "wait"}]))
    api.put("pods", pod("large", "9"))
    await asyncio.sleep(100)
    assert metric_values(scheduler, "scheduler_pending_pods") == {'{queue="gated"}': 1, '{queue="unschedulable"}': 1}
    assert metric_values(scheduler, "scheduler_unschedulable_pods") == {
        '{plugin="NodeResourcesFit",profile="default-scheduler"}': 1,
        '{plugin="SchedulingGates",profile="default-scheduler"}': 1,
    }
    api.bind_takes_s = 2
    api.put("pods", pod("gated"))
    api.remove("pods", "default/large")
    await asyncio.sleep(3)
    assert not metric_values(scheduler, "scheduler_pending_pods") and not metric_values(
        scheduler, "scheduler_unschedulable_pods"
    )
    # Time spent behind a scheduling gate is not counted.
    assert 1.9 < metric_values(scheduler, "scheduler_pod_scheduling_sli_duration_seconds_sum")['{attempts="1"}'] < 2.1
