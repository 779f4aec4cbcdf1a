"""Sends more requests while a pod is stopping and still an endpoint, so that a missing `preStop` hook always shows.

That time is short, and the pod gets only its share of the requests, so the user's rate may bring it none. Only reads
are added, and only while few are in flight, so that they cannot overload a slow application.
"""

import asyncio
import contextlib
import math
from collections import Counter
from collections.abc import AsyncIterator, Collection, Mapping
from typing import Final, NamedTuple

from argosy._base.tasks import background
from argosy._diagnosis.traffic.timelines import name_workload
from argosy._faults.engine.application.topology import Topology
from argosy._faults.engine.bench import Bench
from argosy._faults.engine.evidence import trace_users
from argosy._kube.objects import meta

TICK_S: Final = 0.1
RATE_PER_POD: Final = 8.0
"""Half of the requests use kept connections, which may all lead to other pods."""
MAX_RATE: Final = 80.0
"""For each workload, however many pods it has."""
IN_FLIGHT_PER_POD: Final = 2


class Extra(NamedTuple):
    """How much more one request is sent."""

    rate: float
    max_in_flight: int


def plan_extras(topology: Topology, reads: Collection[str], stopping: Mapping[str, int]) -> dict[str, Extra]:
    """Return what to add, by request. `stopping` has the number of endpoints of each workload with a stopping pod."""
    extras: dict[str, Extra] = {}
    for workload, endpoints in stopping.items():
        direct = [name for name in reads if workload in topology.serving.get(name, ())]
        callers = {workload, *trace_users(topology.dependencies, [workload])}
        names = direct or [name for name in reads if callers.intersection(topology.serving.get(name, ()))]
        for name in names:
            # It is not known which of its callers' requests reach a workload, so each must be enough by itself.
            sharing = len(direct) or 1
            rate = min(RATE_PER_POD * endpoints / sharing, MAX_RATE / len(names))
            extra = Extra(rate, math.ceil(IN_FLIGHT_PER_POD * endpoints / sharing))
            extras[name] = max(extra, extras.get(name, extra))
    return extras


@contextlib.asynccontextmanager
async def reach_stopping_pods(bench: Bench, delay_s: float) -> AsyncIterator[None]:
    """Add requests during a block, for `delay_s` after each pod's deletion."""
    adding = background.spawn(_add_requests(bench, delay_s, _map_running(bench)), "requests for stopping pods")
    try:
        yield
    finally:
        await background.cancel_and_wait(adding)


async def _add_requests(bench: Bench, delay_s: float, running: dict[str, str]) -> None:
    stopping: list[tuple[float, str]] = []
    """Until when each stopping pod is an endpoint, with its workload."""
    while bench.traffic.reads:
        await asyncio.sleep(TICK_S)
        before, running = running, _map_running(bench)
        stopping = [(until_s, workload) for until_s, workload in stopping if until_s > bench.now()]
        # A pod may be gone within one tick, so it need not be seen while it terminates.
        stopping += [(bench.now() + delay_s, workload) for uid, workload in before.items() if uid not in running]
        if not stopping:
            continue
        counts = Counter([*running.values(), *(workload for _, workload in stopping)])
        endpoints = {workload: counts[workload] for _, workload in stopping}
        for name, extra in plan_extras(bench.topology, bench.traffic.reads, endpoints).items():
            bench.traffic.send_more(name, extra.rate * TICK_S, extra.max_in_flight)


def _map_running(bench: Bench) -> dict[str, str]:
    """Return the workload of each pod that runs and is not terminating, by UID."""
    pods = (each for each in bench.application.all_pods() if meta.status(each).get("phase") == "Running")
    return {meta.uid(each): name_workload(each) for each in pods if not meta.is_deleting(each)}
