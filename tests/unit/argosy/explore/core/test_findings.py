"""Test how failures are grouped, checked against runs without a fault, and reported."""

from xml.etree import ElementTree

from argosy.explore.core.findings import Difference, Failure, Finding, have_same_cause, subtract
from argosy.explore.core.points import Point
from argosy.explore.core.report import Report, build_junit, format_report
from tests.unit.argosy.explore.core.traces import ref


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
