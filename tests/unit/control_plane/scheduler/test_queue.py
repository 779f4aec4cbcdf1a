"""Test the scheduling queue's timing."""

from argosy.control_plane.scheduler.framework.pod_info import PodInfo
from argosy.control_plane.scheduler.queue import ClusterEvent, SchedulingQueue
from tests.support.clock import ManualClock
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


def add_pod(queue: SchedulingQueue, name: str, priority: int = 0) -> None:
    new = pod(name)
    new["spec"]["priority"] = priority
    queue.put(PodInfo.from_pod(new))


def reject_all(queue: SchedulingQueue) -> list[str]:
    """Find no room for each pod that the queue offers, and return their keys in that order."""
    keys = []
    while queued := queue.pop_ready():
        keys.append(queued.info.key)
        queue.add_unschedulable(queued, ("NodeResourcesFit",))
    return keys


def test_an_idle_scheduler_retries_a_pod_that_may_fit_now_without_waiting_for_its_backoff() -> None:
    queue = SchedulingQueue(ManualClock())
    add_pod(queue, "big")
    assert reject_all(queue) == ["default/big"]
    assert reject_all(queue) == [], "nothing has changed"
    queue.record_event(ClusterEvent.POD_GONE)
    assert reject_all(queue) == ["default/big"]


def test_pods_in_backoff_follow_new_pods_in_order_of_priority() -> None:
    queue = SchedulingQueue(ManualClock())
    for name, priority in (("low", 1), ("high", 2)):
        add_pod(queue, name, priority)
        reject_all(queue)
    add_pod(queue, "new")
    queue.record_event(ClusterEvent.POD_GONE)
    assert reject_all(queue) == ["default/new", "default/high", "default/low"]


def test_a_pod_waits_out_its_backoff_after_an_error() -> None:
    clock = ManualClock()
    queue = SchedulingQueue(clock)
    add_pod(queue, "web")
    queued = queue.pop_ready()
    assert queued is not None
    queue.retry_after_backoff(queued)
    queue.record_event(ClusterEvent.NODE_ADDED)
    assert queue.pop_ready() is None
    clock.time_s += 1
    assert queue.pop_ready() is queued
