"""Finds the rate of requests that the application can just serve, and makes sure that the limit is its own.

Each step keeps a fixed number of requests in flight, so that no queue can grow and the search starts no storm. The
number doubles until that no longer brings more successes.
"""

import asyncio
import functools
from collections.abc import Collection, Mapping
from contextlib import AsyncExitStack
from dataclasses import dataclass, field, replace
from statistics import median
from typing import Final

from argosy._faults.engine.application.observer import read_cpu_times
from argosy._faults.engine.bench import Bench
from argosy._faults.engine.costs import CPU, read_metrics
from argosy._faults.engine.holding import build_options
from argosy._faults.engine.judges.bursts import MAX_CPU_USE
from argosy._kube.objects import meta
from argosy.deploy.faults.fault import FaultError

STEP_S: Final = 1.5
IN_FLIGHT: Final = (2, 4, 8, 16, 32, 64)
MIN_GAIN: Final = 1.15
SENDER_RATE: Final = 400.0
FAST_RATE: Final = 100.0
"""An application that serves more is slowed down, because its load would hinder the check's other clusters."""
MAX_RATE: Final = 300.0
"""Beyond this, the sender may be the limit."""
AIMED_RATE: Final = 70.0
CALLERS_SHARE: Final = 1.5
"""The callers of a dependency get more CPU time, so that work queues up in the dependency."""
MIN_MILLI: Final = 10
AT_LIMIT: Final = 0.7
SLOW_RATE: Final = 40.0
IDLE_MILLI: Final = 100.0
"""Even a busy machine gives so much CPU time to a process, and lets the sender reach `SLOW_RATE`."""


@dataclass(frozen=True)
class Capacity:
    """How many requests the application serves at most."""

    rate: float
    """Successes per second."""
    is_level: bool
    """Whether more requests at once no longer brought more successes."""
    cpu_use: float
    """The share of the machine's CPU time that was in use."""
    milli: Mapping[str, float]
    """How many thousandths of a CPU the busiest pod of each workload used."""
    limits: Mapping[str, int] = field(default_factory=dict)
    """The CPU limits that the check has set, in the same unit."""

    @property
    def is_own(self) -> bool:
        """Whether the application was the bottleneck, and not the sender or the machine."""
        is_throttled = any(self.milli[name] >= AT_LIMIT * limit for name, limit in self.limits.items())
        is_waiting = self.rate < SLOW_RATE and max(self.milli.values(), default=0.0) < IDLE_MILLI
        return self.is_level and (self.cpu_use <= MAX_CPU_USE or is_throttled or is_waiting)


async def find_capacity(
    bench: Bench, stack: AsyncExitStack, names: Collection[str], path: Collection[str], last: Collection[str]
) -> Capacity:
    """Return the capacity for some requests. Any CPU limits last until `stack` closes. Raises Interrupted.

    `path` are the workloads that the requests go through, and `last` those at its end.
    """
    found = await _search(bench, names, path, FAST_RATE)
    # A database is left alone: its fixed costs, such as that of a new connection, would grow out of all proportion.
    limitable = [each for each in path if each in bench.topology.stateless and each in found.milli]
    # The steady requests must still fit.
    aimed = max(min(AIMED_RATE, found.rate / 2 if found.is_level else found.rate), 2.5 * bench.settings.rate)
    if found.is_own or not limitable or aimed >= found.rate:
        return found
    limits = {
        each: max(MIN_MILLI, round(found.milli[each] * aimed / found.rate * (1 if each in last else CALLERS_SHARE)))
        for each in limitable
    }
    inject = functools.partial(bench.chaos.pod.inject, **build_options(bench))
    faults = (functools.partial(inject, {"cpuLimit": {"cpu": f"{milli}m"}}, name) for name, milli in limits.items())
    try:
        await stack.enter_async_context(bench.inject(*faults))
    except FaultError:  # A rootless cluster may have no CPU controller.
        return found
    return replace(await _search(bench, names, path, MAX_RATE), limits=limits)


async def _search(bench: Bench, names: Collection[str], path: Collection[str], enough: float) -> Capacity:
    latest = [each.latency_s for each in bench.traffic.list_since(bench.calm_s) if each.name in names]
    length_s = min(bench.settings.timeout_s, max(STEP_S, 5 * median(latest or [0.0])))
    best, _ = await _measure(bench, names, path, IN_FLIGHT[0], length_s)
    for in_flight in IN_FLIGHT[1:]:
        if best.rate >= enough:
            break
        step, has_failed = await _measure(bench, names, path, in_flight, length_s)
        if has_failed or step.rate < MIN_GAIN * best.rate:
            return replace(step if step.rate > best.rate else best, is_level=True)
        best = step
    return best


async def _measure(
    bench: Bench, names: Collection[str], path: Collection[str], in_flight: int, length_s: float
) -> tuple[Capacity, bool]:
    """Return what is served with so many requests in flight, and whether more than a stray one has failed."""
    pods = {name: own for name in path if (own := bench.list_pods(name))}
    all_pods = [pod for each in pods.values() for pod in each]
    load = await asyncio.to_thread(bench.traffic.start_load, names, SENDER_RATE, in_flight)
    try:
        before, times, begun_s = await read_metrics(bench, all_pods), read_cpu_times(), bench.now()
        await bench.sleep(length_s, "while the rate is raised")
        after, cpu_use, ended_s = (
            await read_metrics(bench, all_pods),
            read_cpu_times().measure_use(times),
            bench.now(),
        )
    finally:
        await asyncio.to_thread(load.heal)
    steady = (each for each in bench.traffic.list_since(begun_s - bench.settings.timeout_s) if each.name in names)
    ended = [each for each in (*load.list_completed(), *steady) if begun_s <= each.ended_s < ended_s]
    served, length_s = sum(not each.has_failed for each in ended), ended_s - begun_s
    milli = {
        name: max(after[meta.name(pod), CPU] - before[meta.name(pod), CPU] for pod in own) * 1000 / length_s
        for name, own in pods.items()
    }
    return Capacity(served / length_s, False, cpu_use, milli), len(ended) - served > 1
