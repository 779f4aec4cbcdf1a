"""Test the scheduling queue's timing."""

from argosy.control_plane.scheduler.framework.pod_info import PodInfo
from argosy.control_plane.scheduler.queue import SchedulingQueue
from tests.clock import ManualClock
from tests.unit.control_plane.scheduler.world import pod


def test_an_unschedulable_pod_is_ready_at_the_very_moment_that_the_queue_wakes_for_it() -> None:
    """Otherwise the scheduler waits for 0 s in a loop, which never ends on a virtual clock."""
    clock = ManualClock()
    clock.time_s = 212.3
    queue = SchedulingQueue(clock, flush_s=300.0)
    queue.put(PodInfo.from_pod(pod("big")))
    queued = queue.pop_ready()
    assert queued is not None
    queue.add_unschedulable(queued, ("NodeResourcesFit",))
    clock.time_s += 300.0
    assert clock.time_s - 212.3 < 300.0, "the sum is rounded down"
    assert queue.pop_ready() is queued
