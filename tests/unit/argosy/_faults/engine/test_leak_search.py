"""Test the order in which suspects are watched."""

import asyncio
from unittest.mock import Mock

import pytest

from argosy._faults.engine import leak_search
from argosy._faults.engine.application.topology import Topology
from argosy._faults.engine.judges.growth import Gauge, Reading, Resource
from argosy._faults.engine.usage_log import UsageLog

API = "deployment/api"


def test_a_fast_leak_is_still_watched_after_a_slow_suspect(monkeypatch: pytest.MonkeyPatch) -> None:
    log, times_s, watched = UsageLog(), [0], list[Resource]()

    def pass_time() -> None:
        for at_s in range(times_s[-1] + 1, times_s[-1] + 30):
            log.add(Gauge(API, "a", Resource.THREADS, "api", 0), Reading(at_s, at_s // 8))
            log.add(Gauge(API, "a", Resource.DESCRIPTORS, "api", 0), Reading(at_s, 2 * at_s))
            times_s.append(at_s)

    async def examine(bench: Mock, suspects: list, *, needs_requests: bool) -> None:
        watched.extend(each.kind for each in suspects)
        with log.mark_fault(bench.now):  # `Bench.inject` does so even without senders.
            pass_time()

    pass_time()
    monkeypatch.setattr(leak_search, "_examine", examine)
    bench = Mock(usage=log, topology=Topology(targets=[API], components=[API]), now=lambda: times_s[-1])
    bench.application.list_problems.return_value = bench.traffic.list_since.return_value = []
    asyncio.run(leak_search.search_for_leaks(bench))
    assert watched[:2] == [Resource.THREADS, Resource.DESCRIPTORS]
