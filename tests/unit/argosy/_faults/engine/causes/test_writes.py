"""Test that a cause for lost keys claims only those that it explains, and blames whoever can have lost them."""

from dataclasses import replace

import pytest

from argosy._faults.engine.causes.writes import assign_lost_writes, list_unexplained_writes
from argosy._faults.engine.evidence import Evidence
from tests.support.scenarios import API, Scenario
from tests.unit.argosy._faults.engine.causes.jobs import POST, WORKER, kill_worker, queue_jobs


def blame(evidence: Evidence) -> dict[str, list[int]]:
    """Return the lost keys by the rule and the workload of their cause."""
    lost = [each for each in evidence.writes if not each.is_kept]
    found = {f"{cause.rule} {cause.workload}": writes for cause, writes in assign_lost_writes(evidence, lost)}
    found[""] = list_unexplained_writes(evidence, lost)
    return {name: [int(each.key) for each in writes] for name, writes in found.items() if writes}


def test_a_killed_worker_cannot_have_held_later_jobs() -> None:
    assert blame(kill_worker([99, 100, 120])) == {f"job-lost-with-worker {WORKER}": [99, 100], "": [120]}


def test_a_skipped_backlog_is_not_blamed_on_early_acknowledgement() -> None:
    evidence = kill_worker([95, *range(100, 112)], exit_s=100.5, restart_s=110.0)
    assert blame(evidence) == {
        f"job-lost-at-start {WORKER}": list(range(100, 112)),
        f"job-lost-with-worker {WORKER}": [95],
    }


@pytest.mark.parametrize(
    ("stopped", "expected"), [(0, {f"accepted-before-stored {API}": [104], "": [80]}), (1, {"": [80, 104]})]
)
def test_a_server_loses_only_its_own_recent_writes(stopped: int, expected: dict[str, list[int]]) -> None:
    run = Scenario("rollout")
    run.delete(run.old[stopped], 105, 105.1)
    assert blame(queue_jobs(run, [80, 104], workers=[])) == expected


@pytest.mark.parametrize(
    ("kind", "users", "errors", "name"),
    [
        ("dependency-refuses", [API, WORKER], 0, f"dropped-on-error {API}"),
        ("dependency-refuses", [API, WORKER], 9, f"dropped-on-error {WORKER}"),
        ("dependency-refuses", [WORKER], 0, f"dropped-on-error {WORKER}"),
        ("connections-dropped", [API, WORKER], 0, f"job-lost-on-dead-connection {WORKER}"),
        ("connections-dropped", [API], 0, f"dropped-on-error {API}"),
    ],
)
def test_jobs_that_are_lost_in_an_outage(kind: str, users: list[str], errors: int, name: str) -> None:
    run = Scenario(kind)
    run.use_db()
    run.send(run.old[0], [102.5] * errors, "HTTP 503", name=POST)
    dependency = replace(run.fields["dependency"], users=tuple(users))
    assert blame(queue_jobs(run, [101, 102], dependency=dependency, healed_s=110.0)) == {name: [101, 102]}
