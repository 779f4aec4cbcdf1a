"""Test when a run with a fault takes the operator for one that never settles."""

import asyncio
from collections import Counter
from unittest import mock

import pytest

from argosy._faults.explore.run.injection import RECOVERY_QUIET_S
from argosy._faults.explore.run.settling import SLOW_CHANGE_S, Settling
from argosy._faults.explore.run.world import RunFailed

TICK_MS = 100


class PeriodicActivity:
    """An operator that writes once per period, with or without changing an object."""

    def __init__(self, period_ms: int, is_change: bool) -> None:
        self._period_ms, self._is_change, self._now_ms = period_ms, is_change, 0
        self.elapsed_s = self.quiet_s = self.unchanged_s = self.unwritten_s = 0.0

    async def next_tick(self) -> None:
        self._now_ms += TICK_MS
        self.elapsed_s = self._now_ms / 1000
        self.quiet_s = self.unwritten_s = self._now_ms % self._period_ms / 1000
        self.unchanged_s = self.quiet_s if self._is_change else self.elapsed_s
        assert self.elapsed_s < 300, "the wait never ends"


def wait_for_state(activity: PeriodicActivity, *wrong: str, fired_s: float = 1) -> None:
    """Wait with little patience, while the objects are right but one watch has not been reopened."""
    world = mock.Mock(activity=activity, operators=[])
    world.trace.calls = []
    world.list_logged_errors.return_value = []
    world.tracer.watches = Counter()
    world.objects.count_unfinished.return_value = 0
    baseline = mock.Mock(steps=[mock.Mock(unfinished=0, watches={"pods"})], is_polling=False)
    baseline.compare.return_value = [mock.Mock(target="web", path=path) for path in wrong]
    baseline.find_extra_effects.return_value = []
    job = mock.Mock(settings=mock.Mock(patience_s=2.0), racy_fields={("web", "racy")})
    injection = mock.Mock(is_crashing=False, fired_s=fired_s, required_quiet_s=RECOVERY_QUIET_S)
    asyncio.run(Settling(world, job, injection, mock.Mock()).wait_for_state(baseline, 0))


def test_a_timer_that_fires_after_the_patience_has_run_out_is_no_failure() -> None:
    activity = PeriodicActivity(5000, is_change=False)
    wait_for_state(activity)
    assert activity.elapsed_s == pytest.approx(SLOW_CHANGE_S, abs=1)


@pytest.mark.parametrize(("period_ms", "limit_s"), [(200, 9), (5000, 45)])
def test_an_operator_that_keeps_changing_objects_fails(period_ms: int, limit_s: float) -> None:
    activity = PeriodicActivity(period_ms, is_change=True)
    with pytest.raises(RunFailed):
        wait_for_state(activity)
    assert activity.elapsed_s < limit_s


def test_a_racy_field_is_tolerated_only_before_the_fault() -> None:
    wait_for_state(PeriodicActivity(5000, is_change=False), "racy", fired_s=0)
    for path, fired_s in (("racy", 1), ("other", 0)):
        with pytest.raises(RunFailed):
            wait_for_state(PeriodicActivity(5000, is_change=False), path, fired_s=fired_s)
