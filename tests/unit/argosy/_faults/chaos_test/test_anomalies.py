"""Test which differences between a history and its final read are anomalies."""

from pathlib import Path
from xml.etree import ElementTree

import pytest
from msgspec.structs import replace

from argosy._faults.chaos_test.anomalies import find_causes, judge_reads, list_uncertain_causes
from argosy._faults.chaos_test.judging.verdict import accept_known, add_judgement
from argosy._faults.chaos_test.report import build_report
from argosy._faults.chaos_test.result import Anomaly, ChaosTestResult, FaultRun, FinalRead
from argosy._faults.report.files import write_junit
from tests.unit.argosy._faults.chaos_test.applications import summarize
from tests.unit.argosy._faults.chaos_test.stores import check_writes, delete, read, write

HISTORY = [write(1, 1, 2), write(2, 3, 4), write(3, 5, error="timed out"), write(4, 6, is_rejected=True)]


@pytest.mark.parametrize(
    ("final", "expected"),
    [
        (FinalRead({"a": [1, 2]}), {}),
        (FinalRead({"a": [3, 2, 1]}), {}),
        (FinalRead({"a": []}), {"lost": [1, 2]}),
        (FinalRead({"a": [1, 2, 2, 3, 3]}), {"doubled": [2, 3]}),
        (FinalRead({"a": [1, 2, 4]}), {"appeared": [4]}),
        (FinalRead({"a": [1, "2x"]}), {"lost": [2], "unwritten": []}),
        (FinalRead({"a": [1, 2], "b": [1, 2]}), {}),
        (FinalRead({"a": [1, 2], "b": [1]}), {"lost": [2]}),
        (FinalRead({"a": [2], "b": []}, is_current=False), {"lost": [1]}),
    ],
)
def test_final_read_is_compared_with_what_clients_were_told(final: FinalRead, expected: dict) -> None:
    found = check_writes(HISTORY, final)
    assert {each.kind: [operation.value for operation in each.operations] for each in found} == expected


@pytest.mark.parametrize(
    ("deletion", "final", "expected"),
    [
        (delete(1, 3, 4), FinalRead({"a": []}), []),
        (delete(1, 3, 4), FinalRead({"a": [], "b": [1]}), ["resurrected"]),
        (delete(1, 3, 4), FinalRead({"a": [], "b": [1]}, is_current=False), []),
        (delete(1, 3, 4), FinalRead({"a": [1], "b": []}, since=int(3.5e9)), []),
        (delete(1, 3, error="timed out"), FinalRead({"a": [1], "b": []}), []),
        (delete(1, 3, is_rejected=True), FinalRead({"a": [1]}), []),
        (delete(1, 3, is_rejected=True), FinalRead({"a": []}), ["lost"]),
    ],
)
def test_only_a_deletion_with_a_known_outcome_accuses(deletion: object, final: FinalRead, expected: list) -> None:
    assert [each.kind for each in check_writes([write(1, 1, 2), deletion], final)] == expected


@pytest.mark.parametrize(
    ("found", "is_stale"),
    [(read([], 2.2, 2.8), True), (read([], 2.5, 3.5), False), (read([1], 3.5, 5), False), (read([1], 5, 6), True)],
)
def test_a_deletion_takes_effect_between_its_request_and_its_response(found: object, is_stale: bool) -> None:
    (result := passing_result()).operations = [write(1, 1, 2), delete(1, 3, 4), found]
    add_judgement(result, judge_reads(result, 100))
    assert [each.kind for each in result.anomalies] == ["stale"] * is_stale


def test_without_a_read_in_between_the_fault_that_hit_the_pod_which_lacks_a_write_is_blamed() -> None:
    faults = [FaultRun(number, "lose-volume", "", number, number, pods=[f"db-{number}"]) for number in (1, 2)]
    assert count_causes(faults, [write(1, 0.1), write(2, 0.2)], lacking={1: {"db-1"}, 2: {"db-2"}}) == {1: 1, 2: 1}


def count_causes(*arguments: object, **options: object) -> dict[int, int]:
    return {number: len(found) for number, found in find_causes(*arguments, **options).items()}


def test_a_loss_on_some_pods_names_them() -> None:
    (anomaly,) = check_writes(HISTORY, FinalRead({"a": [1, 2], "b": [1]}))
    assert anomaly.text.startswith("1 acknowledged write was lost on b; the first is value 2")


def test_a_loss_is_attributed_to_the_next_fault_that_took_effect() -> None:
    faults = [FaultRun(1, "kill", "", 1, 2), FaultRun(2, "kill", "", 3, 4, "failed"), FaultRun(3, "kill", "", 5, 6)]
    assert count_causes(faults, [write(1, 0.5), write(2, 2.5), write(3, 5.5), write(4, 9)]) == {1: 1, 3: 3}
    assert count_causes(faults, [write(1, 0.5)], kept_after={1: 1}) == {3: 1}


@pytest.mark.parametrize(
    ("kind", "was_checked", "causes"),
    [("pause", True, {1: 3}), ("pause", False, {2: 3}), ("partition", False, {1: 1, 2: 2})],
)
def test_without_a_read_in_between_a_power_cut_is_the_likelier_cause(
    kind: str, was_checked: bool, causes: dict
) -> None:
    isolated, elsewhere = write(2, 3, 3), replace(write(3, 3, 3), pod="majority")
    first = FaultRun(1, kind, "", 2, 4, was_checked=was_checked, pods=[isolated.pod])
    faults = [first, FaultRun(2, "power-cut", "", 5, 6, lost=1)]
    assert count_causes(faults, [write(1, 1, 1), isolated, elsewhere]) == causes
    assert bool(list_uncertain_causes(faults)) is not was_checked


def passing_result() -> ChaosTestResult:
    operations = [write(1, 1, 2), read([1], 3, 4)]
    faults = [FaultRun(1, "kill", "", 1, 2)]
    return ChaosTestResult("sts/db", "redis", 1, "argosy_1", operations=operations, faults=faults, read_from=["a"])


@pytest.mark.parametrize("evidence", ["operations", "faults", "read_from"])
def test_passing_needs_writes_faults_and_a_final_read(evidence: str) -> None:
    result = passing_result()
    assert result.exit_code == 0
    setattr(result, evidence, [])
    assert result.exit_code == 3


@pytest.mark.parametrize(("budget", "exit_code"), [(3, 0), (2, 3)])
def test_linearizability_is_inconclusive_beyond_its_budget(budget: int, exit_code: int) -> None:
    add_judgement(result := passing_result(), judge_reads(result, budget))
    assert result.exit_code == exit_code


@pytest.mark.parametrize(("first_lost_s", "verdict"), [(99.5, "passed"), (90, "failed"), (0, "failed")])
def test_accepting_the_loss_of_recent_writes_accepts_no_older_ones(first_lost_s: float, verdict: str) -> None:
    def lose_since(first_s: float, accepted: tuple[str, ...] = (), fault_s: float = 100) -> ChaosTestResult:
        result = passing_result()
        result.operations = [write(number, at_s, at_s + 0.1) for number, at_s in enumerate((0, 1, 90, 99, 99.5), 1)]
        lost = [each for each in result.operations if first_s <= each.begun_s < fault_s]
        result.faults = [FaultRun(1, "kill", "", fault_s, fault_s + 1, lost=len(lost), first_lost_s=first_s)]
        result.anomalies = [Anomaly("lost", "writes were lost", lost)]
        accept_known(result, accepted)
        return result

    recent, total = ((lose_since(each).anomalies[0].id,) for each in (99, 0))
    assert lose_since(first_lost_s, recent).verdict == verdict
    assert lose_since(first_lost_s, total).verdict == "passed"
    assert lose_since(0, recent, fault_s=2).verdict == "failed"


def test_accepting_the_losses_of_one_kind_of_fault_accepts_no_other(tmp_path: Path) -> None:
    def lose_in(*kinds: str, accepted: tuple[str, ...] = ()) -> ChaosTestResult:
        result = passing_result()
        result.faults = [
            FaultRun(number, kind, "", 1, 2, lost=1, first_lost_s=0) for number, kind in enumerate(kinds)
        ]
        result.anomalies = [Anomaly("lost", "1 write was lost", result.operations[:1])]
        accept_known(result, accepted)
        return result

    known = (lose_in("power-cut").anomalies[0].id,)
    assert f"Accept: --accept {known[0]}" in summarize(lose_in("power-cut"))
    for kinds, verdict, tag in (
        (["power-cut"], "passed", "skipped"),
        (["power-cut", "partition"], "failed", "failure"),
    ):
        result = lose_in(*kinds, accepted=known)
        write_junit(str(path := tmp_path / "junit.xml"), build_report(result))
        cases = {
            each.get("name"): [one.tag for one in each] for each in ElementTree.parse(path).findall("*/testcase")
        }
        assert (result.verdict, cases["durability"], cases["availability"]) == (verdict, [tag], [])
