"""Test how the runner shares its clusters, with made-up scenarios, which it knows by their properties."""

import asyncio
import contextlib
import functools
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from typing import NamedTuple
from unittest.mock import AsyncMock, MagicMock

import pytest

from argosy._faults.check import planning
from argosy._faults.check.judging.acceptance import Policy
from argosy._faults.check.judging.conclusion import conclude
from argosy._faults.check.logbook import Logbook
from argosy._faults.check.result import CheckResult
from argosy._faults.check.running import attempts, capacity, copies, stages, trials
from argosy._faults.check.running.attempts import Attempts, Shared
from argosy._faults.engine.application.observer import CpuTimes
from argosy._faults.engine.application.topology import Topology
from argosy._faults.engine.disturbance import Disturbance, Phase, Scenario, Subject
from argosy._faults.engine.evidence import Category, Cause, Edit, Evidence, Failure, Fix, Symptom
from argosy._faults.engine.interrupt import Interrupt, Interrupted
from argosy._faults.engine.judges.judgement import Judgement
from argosy._faults.engine.learnt import Learnt
from argosy._faults.errors import MachineTrouble
from argosy._faults.report.progress import Progress
from tests.support.scene import scene, virtual_time
from tests.unit.argosy._faults.engine.builders import stream

API = "deployment/api"
FIX = Fix("add a hook", (Edit(API, {"spec": {"minReadySeconds": 1}}),))
TOPOLOGY = Topology(targets=[API], components=[API])
FAILURE = Judgement([Failure(Symptom.LOST_REQUESTS, "it failed", is_lasting=True)])
BUSY = Judgement(doubts=["it was busy"])


class Run(NamedTuple):
    name: str
    lane: int
    has_fix: bool
    is_alone: bool


def define(name: str, length_s: float = 10, subject: Subject = Subject.APPLICATION, **properties) -> Disturbance:
    """Return a scenario whose outcome `Machine.judge` chooses."""

    async def act(bench: MagicMock, evidence: Evidence) -> None:
        await bench.machine.act(bench, evidence, length_s)

    def explain(*_: object) -> list[Cause]:
        return [Cause("rule", API, "", fix=FIX)]

    scenario = Scenario(name, "", subject, 0, act, explain=explain, **properties)
    return Disturbance(Category.CHANGE, scenario)


def always(*_: object) -> bool:
    return True


ROLL = define("roll", subject=Subject.WORKLOAD)
DRAIN, LONG, SMALL = define("drain", 15), define("long", 200), define("small")
LARGE = define("large", covers=(SMALL,))
UPGRADE = define("upgrade", is_lasting=always, trial_with=ROLL)
CALM = Disturbance(Category.CALM, Scenario("without-faults", "", Subject.CLUSTER, 0, AsyncMock()))


@dataclass
class Machine:
    """Clusters on which the scenarios in `failing` fail until they have the fix."""

    failing: tuple[str, ...] = ()
    judge: Callable[[Run], Judgement | None] = lambda _run: None
    is_overloaded: bool = False
    dies_in: Callable[[Run], bool] = lambda _run: False
    cpu_use: Callable[[float], float] | None = None
    """By the seconds since the start. With this, the check chooses its clusters."""
    removed: list[tuple[int, int]] = field(default_factory=list)
    """Each further cluster that was removed, with the number of runs until then."""
    runs: list[Run] = field(default_factory=list)
    patched: list[int] = field(default_factory=list)
    """The lanes to which the fix was applied, in order."""
    _fixed: set[int] = field(default_factory=set)
    _is_alone: dict[int, bool] = field(default_factory=dict)
    """By each lane that runs a scenario."""

    async def act(self, bench: MagicMock, evidence: Evidence, length_s: float) -> None:
        lane = bench.lane
        self._is_alone = dict.fromkeys(self._is_alone, False) | {lane: not self._is_alone}
        await asyncio.sleep(length_s)
        self.runs.append(own := Run(evidence.kind, lane, lane in self._fixed, self._is_alone.pop(lane)))
        bench.is_lost = self.dies_in(own)
        evidence.fault_s, evidence.healed_s, evidence.ended_s = 100.0, 110.0, 130.0
        evidence.own = self.judge(own) or (FAILURE if own.name in self.failing and not own.has_fix else Judgement())
        bench.observer.is_overloaded = self.is_overloaded and not own.has_fix

    def _open(self, lane: int, shared: Shared) -> Attempts:
        async def require_cluster() -> None:
            if bench.is_lost:
                raise Interrupted

        bench = MagicMock(lane=lane, machine=self, topology=TOPOLOGY, progress=Progress(print), is_lost=False)
        bench.now, bench.require_cluster = asyncio.get_running_loop().time, require_cluster
        bench.wait_for_rollouts = functools.partial(asyncio.sleep, 10, True)
        bench.recover = bench.wait_for_responses = bench.application.lock = AsyncMock(return_value=True)
        bench.traffic.list_since.return_value = stream(100, 130)
        bench.observer.find_stall_s.return_value = 0.0
        bench.settings.cluster = f"cluster-{lane}"
        bench.application.journal.others.take_changes = AsyncMock(return_value=None)
        bench.application.journal.undo = AsyncMock(side_effect=lambda _: self._fixed.remove(lane))
        return Attempts(bench, shared)

    async def check(self, lanes: int, *catalog: Disturbance) -> CheckResult:
        async def apply(bench: MagicMock, _edit: Edit) -> None:
            self._fixed.add(bench.lane)
            self.patched.append(bench.lane)

        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(planning, "_CATALOG", {each.scenario.name: each for each in (*catalog, CALM)})
            patch.setattr(planning, "SCENARIOS", {name: planning.Planned(name) for name in planning._CATALOG})
            patch.setattr("argosy._faults.check.judging.records.SCENARIOS", planning.SCENARIOS)
            patch.setattr("argosy._faults.check.judging.attempts.judge", lambda run, *_: run.own or Judgement())
            patch.setattr(trials, "_apply", apply)
            patch.setattr(attempts, "read_last_words", AsyncMock(return_value={}))
            patch.setattr(attempts, "find_exchanges", AsyncMock(return_value=[]))
            patch.setattr(attempts, "await_recovery", AsyncMock())
            patch.setattr(attempts, "await_last_looks", AsyncMock())
            patch.setattr(attempts, "repair", AsyncMock())
            patch.setattr(stages, "complete_topology", AsyncMock())
            shared, orders = Shared(Logbook(API)), stages.Orders(Policy(), Learnt(), True, lambda *_: "")
            stages.add_version(first := self._open(0, shared), "as installed")
            runner = stages.Runner(first, orders, planning.plan_stages(TOPOLOGY, 0), has_copies=lanes > 1)
            for lane in range(1, lanes):
                runner.add_lane(self._open(lane, shared))
            async with self._serve_copies(patch, first, runner) if self.cpu_use else contextlib.nullcontext():
                await asyncio.wait_for(runner.run_all(), 1000)
            return conclude(shared.logbook, Policy()).result

    def _serve_copies(self, patch: pytest.MonkeyPatch, first: Attempts, runner: stages.Runner):
        now, numbers, times = asyncio.get_running_loop().time, iter(range(1, 100)), [CpuTimes(0, 0)]
        begun_s = now()

        def read_cpu_times() -> CpuTimes:
            idle = round(100 * (1 - self.cpu_use(now() - begun_s)))
            times.append(CpuTimes(times[-1].idle + idle, times[-1].total + 100))
            return times[-1]

        async def install(stack: contextlib.AsyncExitStack, *_: object) -> AsyncMock:
            await asyncio.sleep(20)
            lane = next(numbers)
            stack.callback(lambda: self.removed.append((lane, len(self.runs))))
            return AsyncMock(return_value=self._open(lane, first.shared))

        patch.setattr(capacity, "read_cpu_times", read_cpu_times)
        patch.setattr(capacity, "read_free_bytes", lambda: 1 << 40)
        return copies.Copies(first, runner, install).serve(0, Interrupt(), 1 << 30)

    def list_trials(self) -> list[Run]:
        return [each for each in self.runs if each.has_fix]


@scene(virtual_time)
async def test_clusters_come_after_a_busy_start_and_go_when_the_load_returns() -> None:
    machine = Machine(cpu_use=lambda at_s: 0.3 if 40 < at_s < 110 else 1.0)
    result = await machine.check(1, *(define(f"work-{at}", 30) for at in range(30)))
    assert [each.outcome for each in result.scenarios] == ["passed"] * 30 and len(machine.runs) == 30
    assert {each.lane for each in machine.runs} == {0, 1, 2} and [lane for lane, _ in machine.removed] == [2, 1]
    for lane, count in machine.removed:
        assert count < 25 and lane not in {each.lane for each in machine.runs[count:]}


@scene(virtual_time)
async def test_a_trial_begins_on_a_free_cluster_and_later_ones_join_it() -> None:
    machine = Machine(("drain", "roll"))
    result = await machine.check(3, DRAIN, LONG, ROLL)
    assert [each.is_fixed for each in result.findings] == [True, True]
    assert [each.name for each in machine.list_trials()] == ["roll", "drain"] and len(machine.patched) == 1
    assert machine.runs[-1].name == "long"


@scene(virtual_time)
async def test_a_single_cluster_tries_fixes_after_its_scenarios_and_before_those_that_last() -> None:
    machine = Machine(("drain",))
    await machine.check(1, UPGRADE, DRAIN, LONG)
    assert [each.name for each in machine.runs] == ["drain", "long", "drain", "upgrade"]


@pytest.mark.parametrize("lanes", [1, 2, 3])
@scene(virtual_time)
async def test_a_scenario_that_fails_like_its_stand_in_shares_that_trial(*, lanes: int) -> None:
    machine = Machine(("roll", "upgrade"))
    result = await machine.check(lanes, ROLL, UPGRADE)
    assert [(each.is_fixed, each.trial) for each in result.findings] == [(True, "With it, roll passed: ")] * 2
    assert len(machine.list_trials()) == 1


@scene(virtual_time)
async def test_a_scenario_that_has_changed_objects_gets_its_own_trial() -> None:
    machine = Machine(("roll", "upgrade"))
    await machine.check(2, ROLL, replace(UPGRADE, scenario=replace(UPGRADE.scenario, has_changed_objects=always)))
    assert sorted(each.lane for each in machine.list_trials()) == [0, 1]


@scene(virtual_time)
async def test_a_pass_and_its_trial_stand_for_the_scenarios_that_it_covers() -> None:
    result = await (machine := Machine()).check(2, LARGE, SMALL)
    assert [each.name for each in machine.runs] == ["large"] and result.scenarios[1].text == "covered by large"
    result = await (machine := Machine(("large", "small"))).check(1, LARGE, SMALL)
    assert [each.name for each in machine.list_trials()] == ["large"]
    assert [each.is_fixed for each in result.findings] == [True, True]


@pytest.mark.parametrize("name", ["roll", "upgrade"])
@scene(virtual_time)
async def test_a_trial_and_a_lasting_scenario_are_repeated_alone_if_load_could_explain_them(*, name: str) -> None:
    def judge(run: Run) -> Judgement | None:
        would_pass = run.name == name and (run.has_fix or name != "roll")
        return replace(BUSY, is_busy=True) if would_pass and not run.is_alone else None

    machine = Machine(("roll",), judge)
    result = await machine.check(3, LONG, ROLL, UPGRADE)
    assert [each.outcome for each in result.scenarios] == ["passed", "failed", "passed"]
    assert result.findings[0].is_fixed
    assert [each.is_alone for each in machine.runs if each.name == name][-2:] == [False, True]


@scene(virtual_time)
async def test_failures_with_one_cause_on_an_overloaded_machine_need_one_run_alone() -> None:
    machine = Machine(("drain", "roll"), is_overloaded=True)
    result = await machine.check(2, DRAIN, ROLL)
    assert [each.outcome for each in result.scenarios] == ["failed", "failed"]
    assert [each.is_alone for each in machine.runs if not each.has_fix] == [False, False, True]


@pytest.mark.parametrize(("first", "is_last"), [(DRAIN, True), (LARGE, False)])
@scene(virtual_time)
async def test_a_run_alone_that_nothing_waits_for_comes_last(*, first: Disturbance, is_last: bool) -> None:
    name = first.scenario.name
    machine = Machine(judge=lambda run: BUSY if run.name == name and not run.is_alone else None)
    result = await machine.check(2, first, LONG, SMALL, ROLL, define("other"))
    assert {each.outcome for each in result.scenarios} == {"passed"}
    assert (machine.runs[-1].name == name) == is_last


@scene(virtual_time)
async def test_what_a_lasting_scenario_has_broken_for_good_is_not_repeated() -> None:
    machine = Machine(("upgrade",), is_overloaded=True)
    await machine.check(2, replace(UPGRADE, scenario=replace(UPGRADE.scenario, trial_with=None)))
    assert len([each for each in machine.runs if not each.has_fix]) == 1


@scene(virtual_time)
async def test_a_new_version_is_made_once_and_alone_and_each_of_its_phases_has_a_verdict() -> None:
    phases = Phase(define("hold")), Phase(define("rollback", makes_version=True))
    later = define("restart")
    machine = Machine(judge=lambda run: BUSY if run.name in ("release", "rollback-after-release") else None)
    result = await machine.check(3, LONG, define("release", makes_version=True, then=phases), later)
    assert [each.is_alone for each in machine.runs if each.name == "release"] == [True]
    assert {each.lane for each in machine.runs} == {0}
    assert [(each.kind, each.outcome, each.version) for each in result.scenarios] == [
        ("release", "inconclusive", "as installed"),
        ("hold-after-release", "passed", "after release"),
        ("rollback-after-release", "inconclusive", "after release"),
        ("long", "passed", "after rollback-after-release"),
        ("restart", "passed", "after rollback-after-release"),
    ]


@pytest.mark.parametrize("lane", [0, 1])
@scene(virtual_time)
async def test_the_work_of_a_cluster_that_dies_goes_to_another(*, lane: int) -> None:
    machine = Machine(judge=lambda run: FAILURE if run.lane == lane else None, dies_in=lambda run: run.lane == lane)
    result = await machine.check(2, DRAIN, ROLL, SMALL, UPGRADE)
    assert [each.outcome for each in result.scenarios] == ["passed"] * 4
    assert sum(each.lane == lane for each in machine.runs) == 1 and f"cluster-{lane} stopped" in result.notes[0]


@pytest.mark.parametrize(("lanes", "scenario"), [(1, DRAIN), (2, define("release", makes_version=True))])
@scene(virtual_time)
async def test_work_that_no_other_cluster_can_do_ends_the_check(*, lanes: int, scenario: Disturbance) -> None:
    with pytest.raises(MachineTrouble, match="stopped running"):
        await Machine(dies_in=always).check(lanes, scenario)
