"""Tests how an object's status is read."""

import pytest

from argosy._faults.explore.core import health
from tests.unit.argosy._faults.explore.core.traces import make, ref_of


def condition(name: str, status: str = "True", **fields: str) -> dict:
    return {"type": name, "status": status, **fields}


@pytest.mark.parametrize(
    ("status", "is_unhealthy", "is_finished"),
    [
        ({"phase": "Running", "note": "done"}, False, False),
        ({"phase": "Succeeded"}, False, True),
        ({"syncState": "Pending"}, True, False),
        ({"ready": False}, True, False),
        ({"observedGeneration": 1}, True, False),
        ({"observedGeneration": 2}, False, False),
        ({"conditions": [condition("Complete")]}, False, True),
        ({"conditions": [condition("Complete", "False"), condition("Done", "Unknown")]}, False, False),
        ({"conditions": [condition("Ready"), condition("Degraded", "Unknown")]}, False, False),
        ({"conditions": [condition("Ready", "Unknown")]}, True, False),
    ],
)
def test_a_status_is_classified(status: dict, is_unhealthy: bool, is_finished: bool) -> None:
    app = make("App", "web", {"generation": 2}, status=status)
    assert (bool(health.list_unhealthy_fields(app)), health.is_finished(app)) == (is_unhealthy, is_finished)


@pytest.mark.parametrize(
    ("name", "status", "time", "count"),
    [
        ("ready", "True", "3", 0),
        ("Ready", "True", "2", 1),
        ("Ready", "False", "3", 1),
        ("Ready", "Unknown", "3", 1),
        ("Scaled", "True", "3", 1),
    ],
)
def test_only_a_later_success_supersedes_an_error(name: str, status: str, time: str, count: int) -> None:
    log = [
        condition("Started", lastTransitionTime="1"),
        condition("Error", reason="Disk", message="full", lastTransitionTime="2"),
    ]
    errors = health.find_errors({"status": {"conditions": [*log, condition(name, status, lastTransitionTime=time)]}})
    assert list(errors) == [("status.conditions[Error].status", "the condition Error=True (Disk: full)")] * count


def test_a_failed_phase_is_quoted_with_the_start_of_the_latest_message() -> None:
    status = {"phase": "Failed", "note": "error", "conditions": [{"message": "old"}, {"message": "x" * 999}]}
    assert list(health.find_errors({"status": status})) == [("status.phase", f"status.phase Failed ({'x' * 400})")]


@pytest.mark.parametrize("kind", ["App", "Pod", "Widget"])
def test_only_a_live_pod_that_always_restarts_is_a_server(kind: str) -> None:
    def is_server(policy: str | None, phase: str = "Running", **metadata: str) -> bool:
        obj = make(kind, "web", metadata, spec={"restartPolicy": policy}, status={"phase": phase})
        return health.is_server(ref_of(obj), obj)

    assert is_server("Always") == (kind == "Pod")
    assert not any(
        [
            is_server("Never"),
            is_server(None),
            is_server("Always", "Failed"),
            is_server("Always", deletionTimestamp="now"),
        ]
    )


@pytest.mark.parametrize("field", ["initContainerStatuses", "containerStatuses"])
def test_a_waiting_container_explains_an_unready_pod(field: str) -> None:
    containers = [{}, {"state": {"waiting": {"message": "no image"}}}]
    status = {field: containers, "conditions": [condition("Ready", "False", message="unready")]}
    assert health.explain_unready({"status": status}) == "no image"
    assert health.explain_unready({}) == "it has not started"
