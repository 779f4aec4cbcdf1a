import json
from pathlib import Path

import pytest

from argosy._faults.explore.gotest.explanation import compare_writes, explain
from argosy._faults.explore.gotest.runner import Run
from argosy._faults.explore.gotest.transcript import Name, Request, Transcript


@pytest.mark.parametrize(("has_waited", "clause"), [(True, "never follows"), (False, "a test fails after")])
def test_missing_writes_are_blamed_only_if_the_test_waited(has_waited: bool, clause: str) -> None:
    lost = Request("create", "secrets", name="a", has_fired=True, is_applied=True)
    later = Request("delete", "secrets", name="a", is_applied=True)
    assert clause in compare_writes(lost, [lost], [lost, later], has_waited=has_waited)[0]


def test_a_finding_names_the_last_step_and_a_recovered_panic(tmp_path: Path) -> None:
    write = {"event": "request", "verb": "update", "resource": "apps.example.com/status", "name": "a.b"}
    lines = [
        "\x16=== RUN   TestA",
        f"\x16argosy {json.dumps(write | {'has_fired': True})}",
        "  STEP: Checking the Event @ 01/05/27 08:56:55.032",
        '    a_test.go:1: want "", got "request timed out (injected by ApiFault a)"',
        "  STEP: Cleaning up @ 01/05/27 08:56:56",
        'ERROR\tObserved a panic\t{"name": "a.b", "panic": "nil pointer dereference"}',
        "\x16--- FAIL: TestA (1.00s)",
    ]
    (tmp_path / "log").write_text("\n".join(lines))
    transcript = Transcript()
    for line in lines:
        transcript.feed(line)
    failure = explain(Name("TestA"), Run(transcript, tmp_path / "log", "", 0.0), transcript, "/src")
    assert failure.detail.endswith("its failed update of apps/status a.b")
    assert "The test's last step was: Checking the Event" in failure.evidence
    assert "The controller also panics after the write: nil pointer dereference" in failure.evidence
