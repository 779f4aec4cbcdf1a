"""Test the estimate of latency against a queue in which every request is simulated."""

import heapq
import math
import random

import pytest

from argosy._faults.simulation.model.fluid import PodActivity, PodCpu, PodTable


def estimate(cores: int, *periods: tuple[float, float], base_s: float = 0.0) -> dict[str, float | None]:
    """Return the percentiles of one pod that gets each (rate, seconds) in turn. A request takes 10 ms."""
    table = PodTable(1)
    row = table.add(0, "node", 64.0, PodCpu(0.01, 0.0, 1.0, cores, math.inf))
    table.set_activity(row, PodActivity(is_running=True, is_serving=True, is_ready=True))
    for rate, duration_s in periods:
        table.record_latency(table.solve([rate]), duration_s)
    return table.latency.find_percentiles(0, sum(map(math.prod, periods)), base_s)


@pytest.mark.parametrize(("cores", "rate"), [(1, 10), (1, 70), (4, 280)])
def test_the_estimate_matches_a_queue_with_random_arrivals(cores: int, rate: float) -> None:
    rng = random.Random(1)
    free_s = [0.0] * cores
    now_s = 0.0
    times_s = []
    for _ in range(20_000):
        now_s += rng.expovariate(rate)
        done_s = max(now_s, free_s[0]) + rng.expovariate(100)
        heapq.heapreplace(free_s, done_s)
        times_s.append(done_s - now_s)
    assert estimate(cores, (rate, 60))["p95"] == pytest.approx(sorted(times_s)[19_000], rel=0.2)


def test_requests_during_an_overload_have_no_bound() -> None:
    found = estimate(1, (50, 100), (101, 1), base_s=1.0)
    assert found["p99"] is None and found["p50"] == pytest.approx(1 + 0.02 * math.log(2), abs=0.002)
