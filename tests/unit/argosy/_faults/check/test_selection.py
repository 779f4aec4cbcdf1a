"""Test which scenarios `--skip`, `--shard` and `--failed` run, and how shards are judged together."""

import copy
import os
from dataclasses import replace
from pathlib import Path

import pytest

from argosy._base.errors import UserError
from argosy._faults.check.judging.acceptance import Policy
from argosy._faults.check.judging.conclusion import conclude
from argosy._faults.check.judging.shards import join_shards
from argosy._faults.check.logbook import Logbook, Obstacle, Reason, Share
from argosy._faults.check.options import CheckOptions, Skip
from argosy._faults.check.planning import Planned, list_prerequisites, plan_change, plan_stages
from argosy._faults.check.repeating import choose_repeats, repeat_failed
from argosy._faults.check.reporting import saved_run
from argosy._faults.check.reporting.report import Destinations
from argosy._faults.check.run import judge_again
from argosy._faults.check.selection import find_skip, share_out
from argosy._faults.engine.evidence import Cause
from argosy._faults.report.console import Console
from tests.unit.argosy._faults.check.saved import ARCHIVE, NO_HOOK, accepting, load_shop, report

API = "deployment/api"
ROLLOUT, STEP = Planned("rollout", API), Planned("step", "1")


def plan_shop(steps: int = 0) -> list[Planned]:
    return [each for stage in plan_stages(load_shop().checked[0].topology, steps) for each in stage]


def make_shard(number: int, *kinds: str, **inputs: str) -> tuple[str, Logbook]:
    whole = load_shop("dependency-refuses", "rollout").plan
    return f"{number}.run.xz", load_shop(*kinds, share=Share(number, 2, {"a": "1", **inputs}, whole))


def judge(*shards: tuple[str, Logbook], policy: Policy | None = None):
    return conclude(join_shards(shards, policy or Policy()), policy or Policy()).result


def accept_all() -> Policy:
    return accepting(
        *(
            name
            for each in conclude(load_shop("dependency-refuses", "rollout"), Policy()).result.findings
            for name in each.names
        )
    )


@pytest.mark.parametrize("count", [1, 2, 3, 7, 100])
@pytest.mark.parametrize("steps", [0, 2])
def test_the_shares_add_up_and_each_has_what_its_scenarios_build_on(count: int, steps: int) -> None:
    plan = plan_shop(steps)
    shares = share_out(plan, count)
    assert set().union(*shares) == set(plan)
    assert count == 1 or max(map(len, shares)) < 0.8 * len(plan)
    for share, planned in ((own, each) for own in shares for each in own):
        earlier = plan[: plan.index(planned)]
        assert {*list_prerequisites(planned, earlier), *(each for each in earlier if each.kind == "step")} <= share


def test_scenarios_that_need_no_other_run_once() -> None:
    plan = [Planned(kind, API) for kind in ("pod-kill", "scale-down", "rollout")]
    assert sorted(map(len, share_out(plan, 3))) == [1, 1, 1]


def test_a_skip_names_a_kind_a_subject_or_a_phase() -> None:
    topology, plan = load_shop().checked[0].topology, [*plan_shop(1), *plan_change()]

    def list_skipped(name: str) -> list[str]:
        return [str(each) for each in plan if find_skip(topology, [Skip(name, "Why.")], each)]

    assert list_skipped("rollout:api") == [f"rollout-after-step:{API}", f"rollout:{API}"]
    assert list_skipped("step") == ["step:1", f"rollout-after-step:{API}"]
    assert list_skipped("rollback") == ["rollback-after-upgrade"]
    assert list_skipped("rollout:other") == []


def test_a_pass_says_what_was_skipped_and_why(tmp_path: Path) -> None:
    logbook = load_shop("rollout", only=[ROLLOUT, Planned("drain")])
    logbook.plan = [*logbook.plan, Planned("drain")]
    logbook.add_unrun(Planned("drain"), Obstacle(Reason.SKIPPED, "it was skipped: We never do"))
    result, written = report(tmp_path, logbook, accepting(NO_HOOK))
    assert written.qualified_verdict == "passed only with 1 accepted finding and 1 skipped scenario"
    assert all(
        "We never do" in each for each in (result.summary, *(one.read_text() for one in tmp_path.glob("*.[hx]*ml")))
    )


@pytest.mark.parametrize("fields", [{"share": Share(1, 3)}, {"repeated": ["rollout"]}])
def test_a_part_says_that_it_is_no_whole_check(tmp_path: Path, fields: dict) -> None:
    result, _ = report(tmp_path, load_shop("rollout", **fields), accepting(NO_HOOK))
    texts = [result.summary, *((tmp_path / each).read_text() for each in ("a.html", "junit.xml", "summary.md"))]
    assert result.verdict == "passed" and result.part and all("not a whole check" in each for each in texts)


def test_joined_shards_have_the_findings_and_trials_of_the_whole_check() -> None:
    whole = conclude(load_shop("dependency-refuses", "rollout"), Policy()).result
    shards = make_shard(2, "dependency-refuses"), make_shard(1, "rollout")
    joined = judge(*shards)
    assert joined.scenarios == whole.scenarios and len(joined.findings) == 2 and not joined.part
    assert judge(*shards, policy=accept_all()).verdict == "passed"


def test_the_worst_outcome_counts_if_two_shards_have_run_a_scenario() -> None:
    _, first = shard = make_shard(1, "dependency-refuses")
    first.plan = [*first.plan, ROLLOUT]
    first.add_unrun(ROLLOUT, Obstacle(Reason.DOES_NOT_APPLY, "no"))
    result = judge(shard, make_shard(2, "rollout"))
    assert [each.outcome for each in result.scenarios if each.kind == "rollout"] == ["failed"]


def test_a_set_that_is_not_whole_cannot_pass() -> None:
    first, second = make_shard(1, "rollout"), make_shard(2, "dependency-refuses")

    def change(**fields) -> tuple[str, Logbook]:
        return "other", replace(second[1], **fields)

    rebuilt = copy.deepcopy(second[1].versions)
    rebuilt[0].objects.pods[0].pod["status"]["containerStatuses"][0]["imageID"] = "sha256:1"
    for others, said in [
        ([], "shard 2/2 is missing"),
        ([first], "shard 1/2 is given 2 times"),
        ([second, second], "shard 2/2 is given 2 times"),
        ([make_shard(2, "dependency-refuses", a="2")], "differ in a"),
        ([change(share=None)], "other is no shard"),
        ([change(share=replace(second[1].share, count=3))], "the number of shards"),
        ([change(share=replace(second[1].share, whole=[ROLLOUT]))], "the scenarios that they planned"),
        ([change(versions=rebuilt)], "differ in the build of"),
        ([change(stand_in_doubts=[Cause("stand-in", API, "nothing scales it")])], "nothing scales it"),
        ([change(is_finished=False)], "shard 2/2 has not finished"),
        ([change(is_finished=False, is_interrupted=True)], "interrupted"),
        ([("early", Logbook("", share=Share(2, 2), doubts=["no cluster"]))], "no cluster"),
    ]:
        result = judge(first, *others, policy=accept_all())
        assert result.verdict == "inconclusive" and said in " ".join(result.doubts), said
    assert judge(first).verdict == "failed"
    assert judge(first, make_shard(2, "dependency-refuses", a="2")).verdict == "inconclusive"


def save(path: Path, logbook: Logbook, age_s: int = 0) -> None:
    path.parent.mkdir(exist_ok=True)
    path.write_bytes(saved_run.encode(saved_run.SavedRun(accept_all(), logbook)))
    os.utime(path, (1e9 - age_s, 1e9 - age_s))


def test_a_directory_of_shards_can_be_judged_twice(tmp_path: Path) -> None:
    def judge_paths(*paths: Path) -> int:
        to = Destinations(f"{tmp_path}/whole.html")
        return judge_again(list(map(str, paths)), (), to, Console(), keeps_accepted=True, is_strict=None).exit_code

    save(first := tmp_path / "a/report.run.xz", make_shard(1, "rollout")[1])
    save(tmp_path / "b/report.run.xz", make_shard(2, "dependency-refuses")[1])
    assert [judge_paths(first), judge_paths(tmp_path), judge_paths(tmp_path / "whole.run.xz")] == [3, 0, 0]
    assert judge_paths(tmp_path, ARCHIVE) == 3


def test_failed_repeats_the_failures_and_what_was_not_reached_after_the_steps() -> None:
    logbook = load_shop("dependency-refuses", "rollout")
    assert choose_repeats(conclude(logbook, accepting(NO_HOOK)))[0] == ["dependency-refuses:db"]
    logbook = load_shop("rollout")
    logbook.plan = [STEP, Planned("burst", API), *logbook.plan]
    logbook.add_unrun(STEP, Obstacle(Reason.DOES_NOT_APPLY, "no"))
    assert choose_repeats(conclude(logbook, Policy()))[0] == ["step:1", f"burst:{API}", f"rollout:{API}"]
    assert choose_repeats(conclude(Logbook("", repeated=["drain"]), Policy()))[0] == ["drain"]
    assert choose_repeats(conclude(load_shop("rollout", doubts=["a"]), accepting(NO_HOOK)))[0] == ["without-faults"]


def test_failed_reads_the_newest_run_of_its_own_check(tmp_path: Path) -> None:
    def repeat(origin: str, policy: Policy | None = None) -> list[str]:
        logbook = Logbook(load_shop().target, report=f"{tmp_path}/new.html", origin=origin)
        return repeat_failed(CheckOptions(policy=policy), logbook).only

    save(tmp_path / "old.run.xz", load_shop("dependency-refuses", origin="a"), 3)
    save(tmp_path / "last.run.xz", load_shop("rollout", origin="a"), 2)
    save(tmp_path / "other.run.xz", load_shop("dependency-refuses", origin="b"), 1)
    assert repeat("a") == [f"rollout:{API}"]
    with pytest.raises(UserError, match="no saved run"):
        repeat("c")
    with pytest.raises(UserError, match="nothing to repeat"):
        repeat("a", accepting(NO_HOOK))
