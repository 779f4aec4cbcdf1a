"""Test which cause the web UI ranks first for a failed test, and that normal activity yields no findings."""

from __future__ import annotations

from argosy.recording.history import resolve_patches
from argosy.ui.story.story import TimelineBuilder
from tests.page.recordings import CONTROLLERS, CRASHING, RUNNING, RecordingBuilder


def start_run() -> RecordingBuilder:
    run = RecordingBuilder()
    run.node("node-1")
    run.begin()
    return run


def likely_causes(run: RecordingBuilder, failed_at: float | None = 50) -> list[str]:
    if failed_at is not None:
        run.fail(failed_at)
    return [finding["title"] for finding in TimelineBuilder().build_part(resolve_patches(run.lines))["findings"]]


def add_refusal(run: RecordingBuilder, t: float, code: int, key: str = "secrets/default/tls") -> None:
    run.add(t, "refusal", user="operator", manager="operator", verb="create", key=key, code=code, message="no")


def test_conflicting_writers_are_listed_once_before_their_symptoms() -> None:
    run = start_run()
    run.pod(1, "shop", status=CRASHING)
    key = run.create(1, "ConfigMap", "settings", data={"mode": "a"})
    for turn in range(60):
        run.patch(2 + turn / 10, key, ("one", "other")[turn % 2], data={"mode": "ba"[turn % 2]})
    first, second = likely_causes(run)
    assert first == "one and other are fighting over data.mode"
    assert "app" in second


def test_reverted_change_is_a_cause() -> None:
    run = start_run()
    key = run.create(1, "ConfigMap", "settings", data={"mode": "a"})
    run.patch(2, key, "kubectl", data={"mode": "b"})
    run.patch(3, key, "operator", data={"mode": "a"})
    assert likely_causes(run) == ["operator reverted a change by kubectl to data.mode"]


def test_a_hot_loop_is_noticed_without_a_failure_too() -> None:
    run = start_run()
    key = run.create(1, "Widget", "w")
    for turn in range(30):
        run.patch(2 + turn / 10, key, "operator", status={"checked": turn})
    assert likely_causes(run, None) == ["operator rewrites status.checked in a loop"]


def test_create_delete_loop_is_a_cause() -> None:
    run = start_run()
    for turn in range(4):
        run.delete(2 + turn, run.create(1.5 + turn, "Secret", f"tls-x{turn}", metadata={"generateName": "tls-"}))
    assert likely_causes(run) == ["Secret tls-* is repeatedly deleted and recreated"]


def test_unbounded_creation_is_a_cause() -> None:
    run = start_run()
    for turn in range(30):
        run.create(1 + turn, "Secret", f"tls-x{turn}", "operator", metadata={"generateName": "tls-"})
    assert likely_causes(run) == ["operator keeps creating Secret tls-*"]


def test_rejected_request_is_a_cause_unless_routine_or_later_successful() -> None:
    run = start_run()
    add_refusal(run, 1, 409, "configmaps/default/a")
    add_refusal(run, 2, 403, "services/default/b")
    run.create(3, "Service", "b", "operator", spec={"type": "ExternalName", "externalName": "b"})
    add_refusal(run, 4, 403)
    assert likely_causes(run) == ["The API server rejects requests by operator to create secrets"]


def test_a_fault_counts_shortly_before_the_failure_only() -> None:
    run = start_run()
    for t, text in ((1, "long ago"), (45, "node-1 killed")):
        run.add(t, "fault", id="", state="struck", kind="kill", targets=["node-1"], text=text)
    run.fail(50)
    run.add(51, "fault", id="", state="struck", kind="kill", targets=[], text="afterwards")
    assert likely_causes(run, None) == ["Injected fault: node-1 killed"]


def test_dependent_that_ignores_its_owners_change_is_a_cause() -> None:
    run = start_run()
    owner = run.create(1, "Widget", "w", spec={"colour": "red", "size": 1})
    run.create(2, "ConfigMap", "paint", "operator", owner=owner, data={"colour": "red"})
    run.create(2, "ConfigMap", "other", "operator", owner=owner, data={"count": 1})
    run.patch(3, owner, spec={"size": 2})
    run.patch(4, owner, spec={"colour": "blue"})
    assert likely_causes(run) == ["ConfigMap paint was not updated after Widget w changed"]


def test_logged_error_comes_before_a_missing_reaction() -> None:
    run = start_run()
    run.create(1, "Widget", "w", spec={})
    for text in ("Traceback (most recent call last):", "  raise error", "KeyError: 'size'", "0 errors so far"):
        run.add(2, "log", source="stderr", text=text)
    assert likely_causes(run) == ["stderr logged an error once", "Nothing reacted when Widget w was created"]


def test_problems_from_before_the_test_come_last() -> None:
    run = RecordingBuilder()
    run.node("node-1")
    run.pod(0, "leftover", status=CRASHING)
    run.begin()
    run.create(1, "Widget", "w", spec={})
    assert likely_causes(run) == [
        "Nothing reacted when Widget w was created",
        "Container app crashes with exit code 3",
    ]


def test_custom_resource_condition_comes_after_its_cause() -> None:
    run = start_run()
    add_refusal(run, 1, 422)
    complaint = {"conditions": [{"type": "Ready", "status": "False", "reason": "NoCertificate"}]}
    run.patch(3, run.create(2, "Widget", "w", spec={}), "operator", status=complaint)
    assert likely_causes(run) == [
        "The API server rejects requests by operator to create secrets",
        "Ready is False: NoCertificate",
    ]


def test_a_rollout_and_a_leader_election_are_no_suspects() -> None:
    run = start_run()
    lease = run.create(1, "Lease", "leader", spec={})
    old = [run.pod(1, f"web-a-x{number}", metadata={"generateName": "web-a-"}) for number in range(30)]
    for number, key in enumerate(old):
        t = 2 + number / 10
        new = run.pod(t, f"web-b-x{number}", status={"phase": "Pending"}, metadata={"generateName": "web-b-"})
        run.patch(t, new, "system:node:node-1", status=RUNNING)
        run.delete(t, key, CONTROLLERS)
        run.patch(t, lease, "operator", spec={"renewTime": str(number)})
    assert likely_causes(run) == []
