"""Test how failures are grouped, checked against runs without a fault, and reported."""

from xml.etree import ElementTree

import pytest

from argosy._faults.explore.core.findings import Difference, Failure, Finding, find_group, have_same_cause, subtract
from argosy._faults.explore.core.points import Point
from argosy._faults.explore.core.report import Report, build_junit, format_report
from tests.unit.argosy._faults.explore.core.traces import ref


def missing(kind: str, name: str = "web") -> Difference:
    return Difference("count", ref(kind, name), "", "1", "0")


def differs(*differences: Difference) -> Failure:
    return Failure("differs", 1, list(differences))


def test_failures_have_one_cause_if_one_loses_a_part_of_what_the_other_loses() -> None:
    assert have_same_cause(differs(missing("Pod", "web-0"), missing("Secret")), differs(missing("Pod", "web-1")))
    assert not have_same_cause(differs(missing("Pod")), differs(missing("Secret")))


def test_a_field_that_is_never_set_and_one_with_a_wrong_value_have_different_causes() -> None:
    def phase(actual: str) -> Difference:
        return Difference("field", ref("App", "web"), "status.phase", '"Running"', actual)

    assert not have_same_cause(differs(missing("Pod"), phase("unset")), differs(phase('"Pending"')))
    assert have_same_cause(differs(phase('"Creating"')), differs(phase('"Pending"')))


def test_exits_have_one_cause_if_their_last_lines_begin_alike() -> None:
    def exits(line: str) -> Failure:
        return Failure("exit", 1, detail="the operator exits with code 1", output=[line])

    assert have_same_cause(exits("KeyError: 'uid' at 17"), exits("KeyError: 'uid' at 42"))
    assert not have_same_cause(exits("KeyError: 'uid'"), exits("ApiException: 500"))


def test_what_also_happens_without_a_fault_is_not_reported() -> None:
    control = differs(missing("Pod"))
    assert subtract(differs(missing("Pod")), [control]) is None
    assert subtract(differs(missing("Pod"), missing("Secret")), [control]) == differs(missing("Secret"))


def test_long_values_are_cut_to_where_they_differ() -> None:
    text = str(Difference("field", ref("ConfigMap", "web"), "data.a", "x" * 900 + "old", "x" * 900 + "new"))
    assert text.endswith(f"…{'x' * 25}new instead of …{'x' * 25}old")


def example_report() -> Report:
    points = [Point("crash", 1), Point("error", 1), Point("lag", 1), Point("drop", 1, 1)]
    failure = Failure("exit", 1, detail="the operator exits with code 1", output=["\x1b[31m<panic> & \x00more"])
    finding = Finding(points[0], failure, recording="crash.html", similar=[points[1]])
    results = {points[0]: "failed", points[1]: "failed", points[2]: "passed"}
    return Report(["start the operator", "apply a.yaml"], points, results, [finding])


def test_junit_has_a_case_for_each_point_and_keeps_output_as_text() -> None:
    (suite,) = ElementTree.fromstring(build_junit(example_report(), lambda point: f"replay {point}"))
    assert [suite.get(name) for name in ("tests", "failures", "skipped", "errors")] == ["4", "2", "1", "0"]
    assert "<panic> & more" in suite.findtext("testcase/failure")


def test_the_text_says_how_to_replay_and_that_points_were_left_out() -> None:
    text = format_report(example_report(), lambda point: f"replay {point}")
    assert "replay crash,step=1" in text
    assert "1 finding at 3 of 4 fault points" in text and "the budget ran out" in text


def test_kopfs_progress_identifies_a_failure_only_if_nothing_else_differs() -> None:
    progress = Difference("field", ref("App", "web"), "status.kopf.progress", "unset", "1")
    assert differs(progress, missing("Pod")).symptoms == differs(missing("Pod")).symptoms
    assert not have_same_cause(differs(progress), differs(missing("Pod")))
    assert differs(progress, missing("Pod")).summarize().endswith("is missing")
    assert differs(progress).summarize() == f"kopf has not finished its handlers for {progress.target}"


def test_another_handled_configuration_is_not_taken_for_an_unfinished_handler() -> None:
    path = "metadata.annotations.kopf.zalando.org/last-handled-configuration"
    handled = Difference("field", ref("App", "web"), path, "1", "2")
    assert differs(handled, missing("Pod")).list_differences() == [str(missing("Pod"))]
    assert differs(handled).list_differences() == [str(handled)]


def test_a_duplicate_is_one_failure_whether_or_not_it_is_cleaned_up() -> None:
    created = Difference("created", ref("Pod", "web"), "", "1", "2")
    extra = Difference("count", ref("Pod", "web"), "", "1", "2")
    assert differs(created, extra).symptoms == differs(created).symptoms
    assert not have_same_cause(differs(extra), differs(missing("Pod")))


@pytest.mark.parametrize(
    ("aspect", "expected", "actual", "text"),
    [
        ("count", "1", "0", "{} is missing"),
        ("count", "0", "1", "{} exists but should not"),
        ("count", "2", "3", "there are 3 of {} instead of 2"),
        ("created", "1", "2", "the operator created {} twice instead of once"),
        ("deleted", "0", "3", "the operator deleted {} 3 times but never in a clean run"),
        ("field", "a", "b", "{} has data.x b instead of a"),
        ("field", "<secret>", "<secret>", "{} has another value in data.x"),
        ("copy", "data.y", "", "data.x of {} no longer equals data.y"),
        ("replaced", "", "", "the operator replaced the generated value in data.x of {}"),
    ],
)
def test_each_difference_is_described(aspect: str, expected: str, actual: str, text: str) -> None:
    target = ref("Secret", "web")
    assert str(Difference(aspect, target, "data.x", expected, actual)) == text.format(target)


def test_the_text_lists_only_unconfirmed_points_as_such() -> None:
    report = example_report()
    assert "failed once" not in format_report(report, str)
    report.results[report.points[-1]] = "not confirmed"
    text = format_report(report, str)
    assert "without a fault:\n   drop,step=1,until=1\nCoverage" in text and "were not tested" not in text


@pytest.mark.parametrize(("count", "more"), [(5, []), (6, []), (26, ["  - and 20 more"])])
def test_a_finding_shows_a_bounded_part_of_its_evidence(count: int, more: list[str]) -> None:
    report = example_report()
    differences = [missing("Pod", f"web-{number}") for number in range(count)]
    output = [f"line {number}" for number in range(30)]
    report.findings[0].failure = Failure("differs", 1, differences, output=output)
    first, when, *lines = format_report(report, str).partition("\n   Rule:")[0].split("\n   ")
    assert first == f"1. {differences[0]}." and when.startswith("This happens when ")
    assert lines == [
        "Compared with the clean runs after step 1 (apply a.yaml):",
        *(f"  - {each}" for each in differences[:6]),
        *more,
        "Last output:",
        *(f"  {line}" for line in output[-13:]),
        "Other points with the same effect: 1 error.",
    ]


def test_a_failure_prefers_the_finding_with_exactly_its_symptoms() -> None:
    wider = Finding(Point("crash", 1), differs(missing("Pod"), missing("Secret")))
    exact = Finding(Point("crash", 2), differs(missing("Pod")))
    assert find_group(exact.failure, [wider, exact]) is exact
    assert find_group(wider.failure, [exact, wider]) is wider
