"""Pods that wait for a node: ready ones by priority, failed ones until their pause is over or something changed.

Three places, as upstream (pkg/scheduler/internal/queue): `active` (a heap), `backoff` (a heap by the end of the
pause) and `unschedulable` (until an event concerns a rule that ruled nodes out). The caller moves time by asking.

A pod whose attempt takes a while, as when extenders are asked or its victims are sent away, is `under way`: it is in
none of the three, and what happens meanwhile is remembered for it. Ready pods stand in lanes, by the extenders that
they concern; while a lane is closed, the others go on.
"""

from __future__ import annotations

import asyncio
import contextlib
import heapq
import itertools
from collections import Counter
from collections.abc import Callable, Hashable
from dataclasses import dataclass, field
from enum import Enum

from argosy.control_plane.scheduler.framework.plugins.opinion import EXTENDER
from argosy.control_plane.scheduler.framework.pod_info import PodInfo
from argosy.host import Clock
from argosy.objects import meta


class Change(Enum):
    """What happened in the cluster, and which rules it may satisfy (None: any).

    Not an empty tuple: Python 3.11.2, Debian 12's, makes `object()` of it."""

    NODE_ADDED = None
    NODE_GONE = ("PodTopologySpread",)
    NODE_NOTES = (EXTENDER,)
    """Its annotations or conditions."""
    NODE_ALLOCATABLE = ("NodeResourcesFit", "DynamicResources")
    DEVICES = ("DynamicResources", "NodeResourcesFit")
    NODE_LABELS = (
        "NodeAffinity",
        "PodTopologySpread",
        "InterPodAffinity",
        "NodeName",
        "VolumeBinding",
        "VolumeZone",
        "DynamicResources",
    )
    VOLUME = ("VolumeBinding", "VolumeZone", "VolumeRestrictions", "NodeVolumeLimits")
    NODE_TAINTS = ("TaintToleration", "NodeUnschedulable", "PodTopologySpread")
    POD_GONE = (
        "NodeResourcesFit",
        "NodePorts",
        "PodTopologySpread",
        "InterPodAffinity",
        "VolumeRestrictions",
        "NodeVolumeLimits",
    )
    POD_PLACED = ("PodTopologySpread", "InterPodAffinity")
    NAMESPACE = ("InterPodAffinity", "PodTopologySpread")


@dataclass
class QueuedPod:
    info: PodInfo
    since_s: float
    """When it came, or came back from its last attempt: among equals the one that waits longest is first."""
    attempts: int = 0
    ready_at_s: float = 0.0
    """The end of its pause."""
    rejected_by: tuple[str, ...] = ()
    parked_at_s: float = 0.0
    lane: Hashable = ()
    missed: set[Change] = field(default_factory=set)
    """What happened while it was under way."""
    was_edited: bool = False
    """While it was under way."""
    came_s: float = field(init=False)
    """When it came first."""

    def __post_init__(self) -> None:
        self.came_s = self.since_s


class SchedulingQueue:
    """Not thread-safe: one event loop. Each pod is in one place only; stale entries of heaps are dropped when met."""

    def __init__(
        self,
        clock: Clock,
        *,
        initial_s: float = 1.0,
        max_s: float = 10.0,
        flush_s: float = 300.0,
        lane_of: Callable[[PodInfo], Hashable] | None = None,
    ) -> None:
        self._clock = clock
        self._lane_of = lane_of
        self._initial_s, self._max_s, self._flush_s = initial_s, max_s, flush_s
        self._numbers = itertools.count()
        self._active: dict[Hashable, list[tuple[int, float, int, str]]] = {}
        self._closed: set[Hashable] = set()
        self._backoff: list[tuple[float, int, str]] = []
        self._in_active: dict[str, QueuedPod] = {}
        self._in_backoff: dict[str, QueuedPod] = {}
        self._unschedulable: dict[str, QueuedPod] = {}
        """The longest parked first."""
        self._under_way: dict[str, QueuedPod] = {}
        self._gated: dict[str, PodInfo] = {}
        self._changes: dict[Change, None] = {}
        self._wake = asyncio.Event()

    def __len__(self) -> int:
        return len(self._in_active) + len(self._in_backoff) + len(self._unschedulable)

    @property
    def waiting(self) -> dict[str, int]:
        """How many pods are in each place."""
        return {
            "active": len(self._in_active),
            "backoff": len(self._in_backoff),
            "unschedulable": len(self._unschedulable),
            "gated": len(self._gated),
        }

    def held_back(self) -> Counter[tuple[str, ...]]:
        """How many pods wait, by the rule that they wait for and their scheduler's name."""
        found: Counter[tuple[str, ...]] = Counter(
            ("SchedulingGates" if info.spec.get("schedulingGates") else "DynamicResources", info.scheduler_name)
            for info in self._gated.values()
        )
        for queued in self._unschedulable.values():
            found.update((plugin, queued.info.scheduler_name) for plugin in set(queued.rejected_by))
        return found

    def gate(self, info: PodInfo) -> None:
        """It is only counted, until it is `put`."""
        self.remove(info.key)
        self._gated[info.key] = info

    def put(self, info: PodInfo) -> None:
        """A pod is new or changed. A change of the pod itself is worth another attempt."""
        held = self._under_way.get(info.key)
        if held is not None and held.info.uid == info.uid:
            held.info, held.was_edited = info, True
            return
        held = self._in_active.get(info.key) or self._in_backoff.get(info.key)
        if held is not None and held.info.uid == info.uid:
            if info.priority != held.info.priority and info.key in self._in_active:
                self._activate(info.key, held, info)
            held.info = info
            return
        held = self._unschedulable.pop(info.key, None)
        if held is not None and held.info.uid == info.uid:
            held.info = info
            self._release(info.key, held)
            return
        self.remove(info.key)
        self._activate(info.key, QueuedPod(info, self._clock.now()))

    def update(self, info: PodInfo) -> None:
        """As `put`, for changes that do not make another attempt worth while (status, annotations)."""
        held = self._unschedulable.get(info.key) or self._under_way.get(info.key)
        if held is None or held.info.uid != info.uid:
            self.put(info)
        elif EXTENDER not in held.rejected_by or meta.annotations(held.info.pod) == meta.annotations(info.pod):
            held.info = info
        else:
            self.put(info)

    def remove(self, key: str) -> None:
        for place in (self._in_active, self._in_backoff, self._unschedulable, self._under_way, self._gated):
            place.pop(key, None)

    def begin(self, queued: QueuedPod) -> None:
        """A pod that was popped is under way, until `end`."""
        self._under_way[queued.info.key] = queued

    def end(self, queued: QueuedPod) -> bool:
        """Whether it still wants a node."""
        if self._under_way.get(queued.info.key) is not queued:
            return False
        del self._under_way[queued.info.key]
        return True

    def close_lane(self, lane: Hashable) -> None:
        self._closed.add(lane)

    def open_lane(self, lane: Hashable) -> None:
        self._closed.discard(lane)
        self._wake.set()

    def failed(self, queued: QueuedPod, rejected_by: tuple[str, ...]) -> None:
        """The pod did not fit: it waits for a change that concerns `rejected_by`."""
        is_outdated = queued.was_edited or any(_concerns(change, rejected_by) for change in queued.missed)
        self._punish(queued)
        queued.rejected_by = rejected_by
        if is_outdated:
            self._release(queued.info.key, queued)
            return
        queued.parked_at_s = self._clock.monotonic()
        self._unschedulable.pop(queued.info.key, None)
        self._unschedulable[queued.info.key] = queued
        self._wake.set()

    def retry(self, queued: QueuedPod) -> None:
        """Something else went wrong: it comes again after its pause."""
        self._punish(queued)
        queued.rejected_by = ()
        self._release(queued.info.key, queued)

    def changed(self, change: Change) -> None:
        """Something happened; taken into account with the next `pop_ready`."""
        self._changes[change] = None
        if self._unschedulable:
            self._wake.set()

    def pop_ready(self) -> QueuedPod | None:
        """The most urgent pod; None when all must wait."""
        self._settle()
        while heaps := [heap for lane, heap in self._active.items() if heap and lane not in self._closed]:
            priority, since_s, _, key = heapq.heappop(min(heaps, key=lambda heap: heap[0]))
            queued = self._in_active.get(key)
            is_current = queued is not None and (-queued.info.priority, queued.since_s) == (priority, since_s)
            if queued is not None and is_current and queued.lane not in self._closed:
                del self._in_active[key]
                return queued
        return None

    async def wait(self) -> None:
        """Until a pod may be ready; for who has just got none from `pop_ready`."""
        self._wake.clear()
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(self._next_s()):
                await self._wake.wait()

    def _next_s(self) -> float | None:
        """Seconds to the next pause's end or flush."""
        times = [self._backoff[0][0]] if self._backoff else []
        if self._unschedulable:
            times.append(next(iter(self._unschedulable.values())).parked_at_s + self._flush_s)
        return max(0.0, min(times) - self._clock.monotonic()) if times else None

    def _punish(self, queued: QueuedPod) -> None:
        queued.attempts += 1
        queued.missed.clear()
        queued.was_edited = False
        queued.since_s = self._clock.now()
        pause_s = min(self._max_s, self._initial_s * float(1 << min(queued.attempts - 1, 30)))
        queued.ready_at_s = self._clock.monotonic() + pause_s

    def _release(self, key: str, queued: QueuedPod) -> None:
        """Out of `unschedulable`: to `active`, or to `backoff` while its pause lasts."""
        if queued.ready_at_s <= self._clock.monotonic():
            self._activate(key, queued)
        else:
            self._in_backoff[key] = queued
            heapq.heappush(self._backoff, (queued.ready_at_s, next(self._numbers), key))
            self._wake.set()

    def _activate(self, key: str, queued: QueuedPod, info: PodInfo | None = None) -> None:
        queued.info = info or queued.info
        self._in_active[key] = queued
        if self._lane_of is not None:
            queued.lane = self._lane_of(queued.info)
        entry = (-queued.info.priority, queued.since_s, next(self._numbers), key)
        heapq.heappush(self._active.setdefault(queued.lane, []), entry)
        self._wake.set()

    def _settle(self) -> None:
        """Let changes and the clock take effect."""
        now_s = self._clock.monotonic()
        changes = list(self._changes)
        self._changes.clear()
        for queued in self._under_way.values() if changes else ():
            queued.missed.update(changes)
        while self._unschedulable:
            key, queued = next(iter(self._unschedulable.items()))
            if now_s - queued.parked_at_s < self._flush_s:
                break
            del self._unschedulable[key]
            self._release(key, queued)
        for key, queued in list(self._unschedulable.items()) if changes else ():
            if any(_concerns(change, queued.rejected_by) for change in changes):
                del self._unschedulable[key]
                self._release(key, queued)
        while self._backoff and self._backoff[0][0] <= now_s:
            ready_at_s, _, key = heapq.heappop(self._backoff)
            held = self._in_backoff.get(key)
            if held is not None and held.ready_at_s == ready_at_s:
                del self._in_backoff[key]
                self._activate(key, held)


def _concerns(change: Change, rejected_by: tuple[str, ...]) -> bool:
    """What an extender goes by is not known: anything may change its mind."""
    if change.value is None or not rejected_by or EXTENDER in rejected_by:
        return True
    return any(plugin in change.value for plugin in rejected_by)
