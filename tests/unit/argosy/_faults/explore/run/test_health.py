"""Test which errors and rejections after a fault count as lasting."""

import asyncio
from unittest import mock

import pytest

from argosy._faults.explore.core.baseline import Baseline
from argosy._faults.explore.core.findings import Failure, subtract
from argosy._faults.explore.core.trace import Call
from argosy._faults.explore.run import health
from argosy._faults.explore.run.world import RunFailed
from tests.unit.argosy._faults.explore.core.traces import ref, trace_of

PATIENCE_S = 10


@pytest.fixture
def watch(monkeypatch: pytest.MonkeyPatch):
    """Return a function that watches an operator from second 2 on. It has a problem at each of the given times."""

    def watch(times: list[float], code: int = 0) -> tuple[Failure | None, list]:
        world = mock.Mock(trace=trace_of([]))
        activity = world.activity
        activity.elapsed_s = 2.0
        world.objects.snapshot.return_value = []
        clean = Baseline([trace_of([])])

        async def next_tick() -> None:
            activity.elapsed_s += 0.25

        def read_problems(_since_s: float) -> list:
            past = [at_s for at_s in times if at_s <= activity.elapsed_s]
            world.trace.calls = [Call(1, "patch", ref("Pod", "a"), code=code, at_s=at, message="no") for at in past]
            world.tracer.throttled = len(past) * (code == 429)
            return [(at_s, "ERROR cannot save") for at_s in past if code != 422]

        activity.next_tick, world.read_problems, world.tracer.throttled = next_tick, read_problems, 0
        monkeypatch.setattr(health, "RealClock", mock.Mock(now=lambda: activity.elapsed_s))
        try:
            asyncio.run(health.require_no_new_error(world, clean, 0, PATIENCE_S, mock.Mock()))
        except RunFailed as failed:
            return failed.failure, health.list_new_signatures(world, clean)
        return None, []

    return watch


@pytest.mark.parametrize(("code", "text"), [(0, "keeps logging an error"), (422, "is rejected with 422")])
def test_a_lasting_problem_fails_unless_a_run_without_the_fault_has_it_too(watch, code: int, text: str) -> None:
    failure, late_errors = watch(list(range(0, 60, 2)), code)
    assert text in failure.summarize()
    assert subtract(failure, [Failure("differs", 1)]) == failure
    assert subtract(failure, [Failure("differs", 1, late_errors=late_errors)]) is None


@pytest.mark.parametrize(("times", "code"), [([0], 500), ([0, 1, 2, 3, 4, 5, 6], 0), ([0, 1, 4, 10], 429)])
def test_an_error_that_ends_or_that_the_fault_causes_passes(watch, times: list[float], code: int) -> None:
    assert watch(times, code)[0] is None
