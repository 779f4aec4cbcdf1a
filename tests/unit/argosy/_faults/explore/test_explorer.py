"""Test how an exploration judges the outcomes of its runs."""

import asyncio
import base64
import contextlib
import json
import tarfile
from collections import Counter
from collections.abc import Callable
from functools import partial

import pytest
from msgspec.structs import replace

from argosy._faults.errors import SetupError
from argosy._faults.explore import checkpoint, explorer
from argosy._faults.explore.core.coverage import Shard
from argosy._faults.explore.core.findings import Difference, Failure
from argosy._faults.explore.core.identity import abbreviate, identify
from argosy._faults.explore.core.points import Point
from argosy._faults.explore.core.report import Report, build_json, build_junit, format_report
from argosy._faults.explore.core.trace import Call, Effect
from argosy._faults.explore.explorer import Listener
from argosy._faults.explore.html_report import save_report
from argosy._faults.explore.learning import Learning
from argosy._faults.explore.run.job import Job, Outcome
from argosy._faults.explore.settings import PATIENCE_S, Action, Settings
from argosy._faults.explore.trials import MAX_REPLAYS, Trials
from tests.root import ROOT
from tests.unit.argosy._faults.explore.core.traces import make, ref, trace_of

RACE = Failure("differs", 1, [Difference("field", ref("App", "web"), "status.phase", '"Running"', '"Pending"')])
EXIT = Failure("exit", 1, detail="the operator exits with code 1")
EARLY, LATE = Point("lag", 1), Point("crash", 2)
Script = dict[Point | None, Outcome | list[Outcome]]


class ScriptedPool:
    """Gives each point a fixed outcome, or one for each of its runs. The point None is the run without a fault."""

    max_runs = 1
    idle = 0
    finished = 0
    job = Job(settings=Settings(actions=[]))

    def __init__(self, outcomes: Script) -> None:
        self._outcomes = outcomes
        self.jobs: list[Job] = []

    async def run(self, build_job: Callable[[], Job | None], *_: object, **__: object) -> Outcome | None:
        if (job := build_job()) is None:
            return None
        self.jobs.append(job)
        outcome = self._outcomes.get(job.point, Outcome())
        return outcome.pop(0) if isinstance(outcome, list) else outcome


def judge(outcomes: Script, **fields) -> Report:
    report = Report(["start", "apply a.yaml", "delete a.yaml"], [point for point in outcomes if point], **fields)

    async def test_each_point() -> None:
        pool = ScriptedPool(outcomes)
        async with asyncio.TaskGroup() as tasks:
            trials = Trials(pool, pool, report, tasks, report.notes.append)
            for point in report.points:
                await trials.test(point, lambda _: True)

    asyncio.run(test_each_point())
    return report


def test_a_failure_after_its_fault_joins_the_finding_with_the_same_cause() -> None:
    report = judge({EARLY: Outcome(RACE), LATE: Outcome(RACE)})
    assert [(finding.point, finding.similar) for finding in report.findings] == [(EARLY, [LATE])]
    assert "no fault" not in format_report(report, str)


def test_a_finding_with_many_symptoms_has_a_short_id_that_accepts_no_further_one() -> None:
    def fail(count: int) -> Outcome:
        fields = [Difference("field", ref("App", "web"), f"spec.f{number}", "1", "2") for number in range(count)]
        return Outcome(Failure("differs", 1, fields))

    outcomes: Script = {EARLY: fail(40), LATE: fail(60)}
    report = judge(outcomes)
    (finding,) = report.findings
    short = abbreviate(finding)
    assert len(short) == 13 and f"ID:        {short}\n" in format_report(report, str)
    for known in (short, finding.id):
        for same in (outcomes, {EARLY: fail(40)}, {EARLY: fail(30), LATE: fail(60)}):
            assert set(judge(same, accepted={known: ""}).results.values()) == {"accepted"}
        assert judge({EARLY: fail(60), LATE: fail(61)}, accepted={known: ""}).results[LATE] == "failed"


def test_a_failure_before_its_fault_is_not_blamed_on_it_and_marks_the_finding_as_a_race() -> None:
    report = judge({EARLY: Outcome(RACE), LATE: Outcome(RACE, is_tested=False, has_fired=False)})
    assert report.results == {EARLY: "failed", LATE: "not confirmed"}
    assert [finding.similar for finding in report.findings] == [[]]
    assert "probably a race that needs no fault: it also happened in 2 runs" in format_report(report, str)
    assert build_json(report, str)["findings"][0]["runs_without_fault"] == 2


def test_a_point_whose_run_fails_before_its_fault_gets_another_run() -> None:
    report = judge({LATE: [Outcome(RACE, is_tested=False, has_fired=False), Outcome(EXIT), Outcome(EXIT)]})
    assert [finding.failure for finding in report.findings] == [EXIT]


def test_another_failure_without_a_fault_gets_a_note_of_its_own() -> None:
    unprovoked = Outcome(EXIT, is_tested=False, has_fired=False)
    report = judge({EARLY: Outcome(RACE), LATE: unprovoked, Point("error", 2): unprovoked})
    assert build_json(report, str)["findings"][0]["runs_without_fault"] == 0
    (note,) = report.notes
    assert note.startswith("A run failed in step 1 although no fault had fired: the operator exits with code 1.")


@pytest.mark.parametrize("failure", [RACE, EXIT])
def test_a_failure_that_the_control_run_shares_is_not_a_finding(failure: Failure) -> None:
    report = judge({EARLY: Outcome(failure), None: Outcome(failure)})
    assert (report.results, report.findings) == ({EARLY: "not confirmed"}, [])


def test_a_finding_has_only_the_differences_that_the_control_run_lacks() -> None:
    missing = Difference("count", ref("Pod", "web"), "", "1", "0")
    report = judge({EARLY: Outcome(Failure("differs", 1, [*RACE.differences, missing])), None: Outcome(RACE)})
    assert report.results == {EARLY: "failed"}
    assert [finding.failure.differences for finding in report.findings] == [[missing]]


def test_another_failure_of_the_control_run_excuses_nothing() -> None:
    report = judge({EARLY: Outcome(EXIT), None: Outcome(RACE)})
    assert [finding.failure for finding in report.findings] == [EXIT]


@pytest.mark.parametrize("replay", [Outcome(), Outcome(EXIT), Outcome(RACE, is_tested=False)])
@pytest.mark.parametrize(("misses", "result"), [(MAX_REPLAYS - 1, "failed"), (MAX_REPLAYS, "not confirmed")])
def test_one_of_the_replays_must_fail_in_the_same_way(replay: Outcome, misses: int, result: str) -> None:
    report = judge({EARLY: [Outcome(RACE), *[replay] * misses, Outcome(RACE)]})
    assert report.results == {EARLY: result}
    assert len(report.findings) == (result == "failed")


def test_a_failure_that_does_not_repeat_is_described_and_can_be_accepted() -> None:
    (known,) = judge({EARLY: Outcome(RACE)}).findings
    (note,) = judge({EARLY: [Outcome(RACE), *[Outcome()] * MAX_REPLAYS]}).notes
    assert RACE.summarize() in note and known.id in note
    report = judge({EARLY: [Outcome(RACE), *[Outcome()] * MAX_REPLAYS]}, accepted={known.id: ""})
    assert report.results == {EARLY: "accepted"}


def test_a_point_passes_only_if_its_fault_was_tested() -> None:
    report = judge({EARLY: Outcome(), LATE: Outcome(is_tested=False)})
    assert report.results == {EARLY: "passed", LATE: "not reached"}


def test_a_run_that_could_not_be_carried_out_is_repeated_once() -> None:
    broken = Outcome(error="no memory")
    assert judge({EARLY: [broken, Outcome()]}).results == {EARLY: "passed"}
    report = judge({EARLY: [broken, broken, Outcome()], LATE: Outcome()})
    assert (report.results, report.verdict) == ({EARLY: "error", LATE: "passed"}, "inconclusive")
    assert report.notes == [f"The run of {EARLY} failed twice: no memory"]


def test_a_broken_control_run_or_replay_neither_confirms_nor_dismisses_a_failure() -> None:
    broken = Outcome(error="no memory")
    for script in ({EARLY: Outcome(RACE), None: broken}, {EARLY: [Outcome(RACE), broken, broken]}):
        report = judge({**script, LATE: Outcome()})
        assert (report.results[EARLY], report.findings, report.verdict) == ("error", [], "inconclusive")
    assert judge({EARLY: Outcome(RACE), None: [broken, Outcome()]}).verdict == "failed"


class LearningPool(ScriptedPool):
    """Also serves the clean runs of an operator that creates a Secret in the first of two steps."""

    user_agent = ""

    async def run(self, build_job: Callable[[], Job | None], *_: object, **__: object) -> Outcome | None:
        if (job := build_job()) is None or job.baseline_file:
            return await super().run(lambda: job)
        objects = [make("Secret", "web")]
        trace = trace_of(objects, objects, calls=[Call(1, "create", ref("Secret", "web"), is_change=True)])
        trace.user_agent = self.user_agent
        return Outcome(trace=trace)


@pytest.fixture
def explore(monkeypatch: pytest.MonkeyPatch, tmp_path) -> Callable[..., Report]:
    def run(pool: LearningPool, replay: Point | None = None, plan_only: bool = False, **settings) -> Report:
        pool.directory = tmp_path
        monkeypatch.setattr(explorer, "open_pool", lambda _: contextlib.nullcontext(pool))
        return explorer.explore(
            Settings(**{"actions": []} | settings), Listener(), replay=replay, plan_only=plan_only
        )

    return run


def test_an_exploration_passes_after_trying_every_selected_fault(explore) -> None:
    report = explore(LearningPool({}), faults=["crash", "lag"])
    assert {point.fault for point in report.points} == {"crash", "lag"}
    assert report.results == dict.fromkeys(report.points, "passed")
    assert (report.verdict.exit_code, report.is_replay) == (0, False)


def test_an_operator_that_rbac_keeps_from_working_gets_no_faults(explore) -> None:
    class DeniedPool(LearningPool):
        async def run(self, *_: object) -> Outcome:
            denied = Call(1, "list", ref("Pod", ""), code=403, message='User "op" cannot list pods')
            return Outcome(trace=trace_of([], calls=[denied]))

    assert [point.fault for point in explore(DeniedPool({}), plan_only=True).points] == ["denied"]


def test_a_project_with_a_race_is_explored_in_parallel_but_cannot_pass(explore) -> None:
    class RacingPool(LearningPool):
        async def run(self, build_job: Callable[[], Job | None], *_: object, **__: object) -> Outcome | None:
            job = build_job()
            outcome = await super().run(lambda: job)
            if outcome.trace:
                outcome.trace.ports = {8080}
                del outcome.trace.steps[-1].objects[job.revision_offset % 2 :]
            return outcome

    pool = RacingPool({})
    pool.max_runs = 2
    report = explore(pool, directory="project", is_offline=True)
    assert (set(report.results.values()), report.verdict, pool.max_runs) == ({"passed"}, "inconclusive", 2)
    with pytest.raises(SetupError, match="only some of them end with Secret"):
        explore(pool)


def test_listing_the_plan_judges_nothing(explore) -> None:
    report = explore(LearningPool({}), plan_only=True)
    assert report.points and (report.results, report.verdict, report.doubts) == ({}, None, [])


def test_a_spent_budget_leaves_only_the_first_point_and_no_pass(explore) -> None:
    report = explore(LearningPool({}), budget_s=1e-9)
    assert (list(report.results), report.verdict.exit_code) == (report.points[:1], 3)


def test_an_interrupted_exploration_is_inconclusive(explore) -> None:
    class InterruptedPool(LearningPool):
        async def run(self, *_: object) -> Outcome:
            raise KeyboardInterrupt

    assert "Inconclusive: The exploration was interrupted." in format_report(explore(InterruptedPool({})), str)


def test_a_replay_tries_only_its_point_which_must_be_within_the_scenario(explore) -> None:
    report = explore(LearningPool({LATE: Outcome(EXIT)}), LATE, faults=["lag"])
    assert (report.results, report.verdict.exit_code, report.is_replay) == ({LATE: "failed"}, 1, True)
    for point in (Point("crash", 3), Point("stall", 1, until=4)):
        with pytest.raises(SetupError, match="last step is 2"):
            explore(LearningPool({}), point)


@pytest.mark.parametrize(
    ("settings", "user_agent", "patience_s"),
    [
        ({}, "", PATIENCE_S),
        ({"budget_s": 61.5}, "", 20.5),
        ({"budget_s": 3}, "", 10),
        ({"budget_s": 60}, "kopf/1", PATIENCE_S),
        ({"budget_s": 60, "patience_s": 5}, "", 5),
    ],
)
def test_a_budget_shortens_the_default_patience_except_for_kopf(explore, settings, user_agent, patience_s) -> None:
    pool = LearningPool({})
    pool.user_agent = user_agent
    explore(pool, LATE, **settings)
    assert {job.settings.patience_s for job in pool.jobs} == {patience_s}


@pytest.mark.parametrize(
    ("failure", "step"),
    [(RACE, 1), (EXIT, None), (Failure("differs", 1, [Difference("created", ref("Pod", "a"), "", "1", "2")]), None)],
)
def test_the_control_run_lingers_only_where_the_failed_run_waited(explore, failure, step) -> None:
    pool = LearningPool({LATE: Outcome(failure)})
    explore(pool, LATE)
    assert [job.linger_step for job in pool.jobs if job.point is None] == [step]


def lacking(*names: str, step: int = 1) -> Outcome:
    return Outcome(
        Failure("differs", step, [Difference("count", ref("Secret", name), "", "1", "0") for name in names])
    )


def test_an_id_depends_on_neither_the_order_nor_the_points_nor_the_release() -> None:
    for script in ({EARLY: lacking("a"), LATE: lacking("a", "b")}, {LATE: lacking("b", "a", step=2)}):
        assert [finding.id for finding in judge(script).findings] == ["6ae38c-ce4296"]


def test_an_accepted_finding_covers_fewer_symptoms_but_no_others() -> None:
    known = {judge({EARLY: lacking("a", "b")}).findings[0].id: "known"}
    report = judge({LATE: lacking("a")}, accepted=known)
    assert (report.results, report.verdict) == ({LATE: "accepted"}, "passed")
    assert b"<failure" not in build_junit(report, str)
    actor = Point("child-deleted", 1)
    report = judge({EARLY: lacking("a"), LATE: lacking("a", "c"), actor: lacking("a")}, accepted=known)
    assert [finding.point for finding in report.new_findings] == [LATE, actor]


def test_shards_test_every_point_exactly_once(explore) -> None:
    parts = [explore(LearningPool({}), faults=["faults"], shard=Shard(number, 2)) for number in (1, 2)]
    whole = explore(LearningPool({}), faults=["faults"])
    assert Counter(point for part in parts for point in part.results) == Counter(whole.points)
    assert [part.verdict for part in parts] == ["passed", "passed"]


@pytest.fixture
def resume(explore, tmp_path, monkeypatch: pytest.MonkeyPatch) -> Callable[..., Report]:
    monkeypatch.chdir(tmp_path)
    return partial(explore, faults=["crash", "lag"], results_dir=str(tmp_path), resumes=True)


def test_resuming_keeps_the_findings_and_runs_only_the_other_points(resume) -> None:
    first, *others = resume(LearningPool({}), plan_only=True).points
    (finding,) = resume(LearningPool({first: Outcome(RACE)}), budget_s=1e-9).findings
    resume(LearningPool({}), LATE)  # A replay leaves the checkpoint alone.
    report = resume(pool := LearningPool({}))
    assert ([job.point for job in pool.jobs], report.findings, report.verdict) == (others, [finding], "failed")
    report = resume(pool := LearningPool({}), accepted={finding.id: ""})
    assert (pool.jobs, report.results[first], report.verdict) == ([], "accepted", "passed")


@pytest.mark.parametrize(
    ("name", "content", "settings", "message"),
    [
        ("log", "", {"nodes": 1}, "have changed: nodes. "),
        ("manager", "rebuilt", {}, "have changed: programs and source files"),
        ("imported.py", "edited", {}, "have changed: programs and source files"),
        ("checkpoint.json", '{"format": 2}', {}, "it has format 2"),
        ("checkpoint.json", '{"format": 1, ', {}, "truncated"),
    ],
)
def test_resuming_rejects_the_results_of_other_inputs(resume, tmp_path, name, content, settings, message) -> None:
    (tmp_path / "manager").touch()
    resume(LearningPool({}), operator="./manager > log")
    (tmp_path / name).write_text(content)
    with pytest.raises(SetupError, match=message):
        resume(LearningPool({}), operator="./manager > log", **settings)


@pytest.mark.parametrize("name", ["report.html", "checkpoint.json"])
def test_only_an_explorations_own_results_are_overwritten(resume, tmp_path, name: str) -> None:
    for _ in range(2):
        assert not save_report(resume(LearningPool({}), resumes=False), str)
    (tmp_path / name).write_text("another program's")
    with pytest.raises(SetupError, match=f"{name} was not written by an exploration"):
        resume(LearningPool({}), resumes=False)


def test_resuming_keeps_the_results_of_an_earlier_release(resume, tmp_path) -> None:
    first = resume(LearningPool({}), plan_only=True).points[0]
    findings = resume(LearningPool({first: Outcome(RACE)})).findings
    saved = json.loads((tmp_path / "checkpoint.json").read_text())
    saved["inputs"]["Argosy's version"] = "that of 0.5.0"
    del saved["inputs"]["created_by"], saved["effects"]
    (tmp_path / "checkpoint.json").write_text(json.dumps(saved))
    with pytest.raises(SetupError, match=r"have changed: nodes\. "):
        resume(LearningPool({}), nodes=1)
    report = resume(pool := LearningPool({}))
    assert (pool.jobs, report.findings) == ([], findings) and "Another release" in report.notes[-1]


def test_the_certificates_that_a_chart_generates_are_no_input(tmp_path) -> None:
    def digest(data: bytes) -> dict[str, str]:
        webhooks = [("chart", {"caBundle": base64.b64encode(data).decode()})]
        return checkpoint.digest_inputs(Settings(actions=[], webhooks=webhooks, directory=str(tmp_path)))

    assert digest(b"-----BEGIN CERTIFICATE-----a") == digest(b"-----BEGIN CERTIFICATE-----b")
    assert digest(b"a") != digest(b"b")


def test_another_inherited_search_path_does_not_prevent_resuming(tmp_path, monkeypatch) -> None:
    def digest(own: str, inherited: str) -> dict:
        monkeypatch.setenv("PATH", inherited)
        environment = {"PATH": f"{own}:{inherited}"}
        return checkpoint.digest_inputs(Settings(actions=[], environment=environment, directory=str(tmp_path)))

    assert digest("/own", "/a") == digest("/own", "/own:/b") != digest("/other", "/a")


def test_a_checkpoint_of_the_first_format_still_opens(tmp_path) -> None:
    with tarfile.open(ROOT / "tests/stored/exploration-1.tar.xz") as archive:
        data = archive.extractfile("checkpoint.json").read()
    (tmp_path / "saved").write_bytes(data)
    saved = checkpoint.load(f"{tmp_path}/saved", json.loads(data)["inputs"])
    (finding,) = saved.findings
    assert (finding.point, "failed") in saved.results and finding.timeline.blamed.call.verb == "delete"
    assert identify(finding.point, finding.failure) == finding.id


class LateLearning(Learning):
    """Finds that the operator needs more time, once the points have had their runs."""

    problem = ""

    async def check_slowly(self) -> bool:
        for _ in range(100):  # The scripted runs take only turns of the event loop.
            await asyncio.sleep(0)
        if self.problem:
            raise SetupError(self.problem)
        self.job = replace(self.job, settings=replace(self.job.settings, settle_s=7))
        return True


@pytest.mark.parametrize(
    ("later", "result", "findings"),
    [(Outcome(RACE), "failed", 1), (Outcome(), "passed", 0), (Outcome(error="no memory"), "error", 1)],
)
def test_a_new_baseline_keeps_a_finding_until_it_is_retested_first(explore, monkeypatch, later, result, findings):
    monkeypatch.setattr(explorer, "Learning", LateLearning)
    points = explore(LearningPool({}), plan_only=True, faults=["crash", "lag"]).points
    pool = LearningPool({points[-1]: [Outcome(RACE), Outcome(RACE), later, later]})
    report = explore(pool, faults=["crash", "lag"])
    repeated = [job.point for job in pool.jobs if job.point and job.settings.settle_s == 7]
    assert repeated[0] == points[-1] and set(repeated) == set(points)
    assert (report.results[points[-1]], len(report.findings)) == (result, findings)


def test_a_failure_of_the_slow_clean_run_prevents_a_pass_but_discards_no_finding(explore, monkeypatch) -> None:
    monkeypatch.setattr(explorer, "Learning", LateLearning)
    monkeypatch.setattr(LateLearning, "problem", "the scenario failed")
    assert explore(LearningPool({}), LATE).verdict == "inconclusive"
    assert explore(LearningPool({LATE: Outcome(RACE)}), LATE).verdict == "failed"


def test_an_operator_that_only_sets_finalizers_passes_no_point(explore) -> None:
    class IdlePool(LearningPool):
        async def run(self, *arguments: Callable, **_: object) -> Outcome | None:
            outcome = await super().run(*arguments)
            if outcome.trace:
                outcome.trace.calls = [Call(1, "patch", ref("App", "web"), is_change=True, is_marker=True)]
            return outcome

    report = explore(IdlePool({}))
    assert set(report.results.values()) == {"not reached"}
    assert ["no visible work" in doubt.reason for doubt in report.doubts] == [True]


def test_a_panic_on_the_only_sample_is_a_finding(explore) -> None:
    panic = replace(EXIT, output=["panic: nil map"])

    class PanickingPool(LearningPool):
        async def run(self, build_job: Callable[[], Job], *_: object, **__: object) -> Outcome:
            job = build_job()
            return Outcome(panic if job.point or job.settings.actions else None, trace=trace_of())

    actions = [Action("apply", "the samples", [("", make("App", "web"))])]
    report = explore(PanickingPool({}), actions=actions, creating_steps=1, directory="project")
    assert [(finding.point.fault, finding.point.name) for finding in report.findings] == [("panic", "web")]


def test_a_replay_passes_only_if_each_of_its_runs_does(explore) -> None:
    script: Script = {LATE: [*[Outcome()] * (MAX_REPLAYS - 1), Outcome(EXIT), Outcome(EXIT)]}
    assert explore(LearningPool(script), LATE).verdict == "failed"
    assert explore(LearningPool({}), LATE).verdict == "passed"


def test_a_replay_does_not_pass_if_one_of_its_runs_breaks_down(explore) -> None:
    broken = Outcome(error="the run crashed")
    report = explore(LearningPool({LATE: [Outcome(), broken, broken, Outcome()]}), LATE)
    assert (report.results[LATE], report.verdict) == ("error", "inconclusive")


def test_a_replay_cannot_pass_if_the_clean_runs_create_an_object_unequally_often(explore) -> None:
    class RacingPool(LearningPool):
        async def run(self, build_job: Callable[[], Job | None], *_: object, **__: object) -> Outcome | None:
            job = build_job()
            outcome = await super().run(lambda: job)
            if outcome.trace:
                outcome.trace.effects = [Effect("created", 1, ref("Secret", "web"))] * (1 + job.revision_offset % 2)
            return outcome

    assert ["unequally often" in doubt.reason for doubt in explore(RacingPool({}), LATE).doubts] == [True]


class HangingPool(LearningPool):
    """Ends no run of a point but the first."""

    async def run(self, *arguments: Callable, **_: object) -> Outcome | None:
        outcome = await super().run(*arguments)
        if outcome and not outcome.trace and len(self.jobs) > 1:
            self.on_hang()
            await asyncio.Event().wait()
        return outcome

    def on_hang(self) -> None:
        pass


def test_a_timeout_ends_the_runs_and_keeps_the_results(resume, monkeypatch: pytest.MonkeyPatch) -> None:
    # The hour passes when a run hangs, however slow the machine is.
    limits, hanging = {}, HangingPool({})
    real = asyncio.timeout
    monkeypatch.setattr(asyncio, "timeout", lambda s: limits.setdefault(s, real(s)) if s == 3600 else real(s))
    hanging.on_hang = lambda: limits[3600].expired() or limits[3600].reschedule(0)
    report = resume(hanging, timeout_s=3600, min_coverage=0)
    assert (report.doubts, report.verdict.exit_code) == ([explorer.TIMED_OUT], 3)
    resumed = resume(pool := LearningPool({}))
    assert len(pool.jobs) == len(resumed.points) - len(report.results)


def test_points_that_outlast_the_budget_by_far_are_stopped(explore, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(explorer, "MIN_OVERTIME_S", 0)
    monkeypatch.setattr(explorer._Exploration, "_admit", lambda *_: True)
    report = explore(HangingPool({}), budget_s=0.01, patience_s=0.01, min_coverage=0)
    assert (len(report.results), report.doubts) == (1, [explorer.OVERDUE])


def test_an_operator_that_is_stuck_on_a_request_does_not_hide_another_bug() -> None:
    stuck = lacking("a", "b")
    stuck.failure.repeated_codes = {409}
    report = judge({EARLY: lacking("a"), LATE: stuck})
    assert [finding.id for finding in report.findings] == ["ce4296", "6ae38c-ce4296"]


def test_only_kopfs_own_finalizer_may_be_missing() -> None:
    marker = Difference(
        "field", ref("App", "web"), "metadata.finalizers[]", '"kopf.zalando.org/KopfFinalizerMarker"', "unset"
    )
    assert Failure("differs", 1, [marker]).lacks_only_kopf_finalizer
    for others in ([marker, *RACE.differences], [replace(marker, expected='"example.com/a"')]):
        assert not Failure("differs", 1, others).lacks_only_kopf_finalizer
