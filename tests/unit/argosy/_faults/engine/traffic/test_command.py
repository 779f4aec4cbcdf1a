"""Test how the runs of `--traffic` are judged. tests/e2e/faults/test_check.py runs one in a cluster."""

from types import SimpleNamespace

import pytest

from argosy._diagnosis.traffic.samples import Outcome
from argosy._faults.check.judging.attempts import Attempt
from argosy._faults.engine.causes.explain import build_scene
from argosy._faults.engine.causes.facts import read_output
from argosy._faults.engine.changes.running import Failure
from argosy._faults.engine.evidence import Request
from argosy._faults.engine.judges.requests import is_quiet
from argosy._faults.engine.traffic.command import Runs
from argosy._faults.engine.traffic.network.commands import Run
from argosy._faults.engine.traffic.sending import parse_requests
from argosy.deploy.faults.fault import FaultError
from tests.unit.argosy._faults.engine.builders import assess_evidence, evidence, stream

NAME = "`k6 run smoke.js`"


def run(begun_s: float, ended_s: float, output: str = "") -> Request:
    error, outcome = ("exited with code 99", Outcome.UNEXPECTED) if output else ("", Outcome.OK)
    return Request(NAME, begun_s, ended_s - begun_s, error, outcome=outcome, is_command=True, output=output)


def roll_out(*runs: Request) -> Attempt:
    return assess_evidence(evidence("rollout", runs, baseline=[run(0, 9)]))


def test_a_few_long_runs_pass_a_rollout_without_counting_as_a_stall() -> None:
    assert roll_out(run(95, 104), run(104, 125)).outcome == "passed"


def test_a_run_that_began_before_the_rollout_fails_it_and_shows_its_output() -> None:
    (finding,) = roll_out(run(80, 95, "earlier"), run(95, 104, "thresholds crossed"), run(104, 125)).findings
    assert finding.failure.text.startswith(f"1 of 2 runs of {NAME} failed (exited with code 99)")
    assert read_output(finding.failure.requests) == "thresholds crossed"


def test_the_length_of_a_run_does_not_lengthen_a_fix() -> None:
    assert build_scene(evidence("rollout", [run(95, 125), *stream(100, 101)])).longest_success_s < 1.0


def test_errors_have_ended_once_a_whole_run_has_passed() -> None:
    assert not is_quiet([run(95, 115)], {NAME: []}, 100, 115)
    assert not is_quiet([run(105, 115, "failed")], {NAME: []}, 100, 115)
    assert is_quiet([run(105, 115, "failed"), run(115, 125)], {NAME: []}, 100, 125)


@pytest.mark.parametrize(
    ("text", "problem"), [("true && true", "without a shell"), ("no-such-k6", "no such program")]
)
def test_a_command_that_cannot_run_is_rejected(text: str, problem: str) -> None:
    with pytest.raises(FaultError, match=f"--traffic.*{problem}"):
        parse_requests([], [], [text])


@pytest.mark.parametrize(("has_timed_out", "slack_s"), [(True, 0), (False, 1200)])
def test_a_command_that_never_ends_is_not_waited_for_twice(has_timed_out: bool, slack_s: float) -> None:
    failure = Failure("was stopped: at last", "its: output", has_timed_out)
    host = SimpleNamespace(read_runs=lambda: [Run(0.0), Run(0.0, 600.0, failure)], stop=list)
    samples: list[Request] = []
    (runs := Runs(host, NAME, samples.append)).stop()
    assert runs.slack_s == slack_s
    assert [(each.error, each.output) for each in samples] == [(failure.ending, failure.output)]
