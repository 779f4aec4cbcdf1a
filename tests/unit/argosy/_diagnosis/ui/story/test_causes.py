"""Test which cause the web UI ranks first for a failed test, and that normal activity yields no findings."""

import pytest

from argosy._diagnosis.recording.history import resolve_patches
from argosy._diagnosis.ui import page
from argosy._diagnosis.ui.story.story import TimelineBuilder
from tests.page.recordings import CONTROLLERS, CRASHING, NO_IMAGE, RUNNING, RecordingBuilder


def start_run() -> RecordingBuilder:
    run = RecordingBuilder()
    run.node("node-1")
    run.begin()
    return run


def likely_causes(run: RecordingBuilder, failed_at: float | None = 50) -> list[str]:
    if failed_at is not None:
        run.fail(failed_at)
    return [finding["title"] for finding in TimelineBuilder().build_part(resolve_patches(run.lines))["findings"]]


def add_refusal(run: RecordingBuilder, t: float, code: int, key: str = "secrets/default/tls", **fields: str) -> None:
    request = {"user": "operator", "manager": "operator", "verb": "create", "message": "no", **fields}
    run.add(t, "refusal", key=key, code=code, **request)


def add_warning(run: RecordingBuilder, t: float, key: str, message: str) -> None:
    run.add(t, "warning", user="operator", manager="operator", verb="patch", key=key, message=message)


def findings_of(run: RecordingBuilder) -> list[dict]:
    run.fail(50)
    return TimelineBuilder().build_part(resolve_patches(run.lines))["findings"]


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


def test_the_likeliest_cause_is_returned_for_the_tests_report(tmp_path) -> None:
    run = start_run()
    add_refusal(run, 4, 403)
    run.fail(5)
    title, text, evidence = page.write_recording_html(run.lines, tmp_path / "page.html").splitlines()
    assert title == "The API server rejects requests by operator to create secrets"
    assert "with status 403" in text and evidence == f"  {run.lines[-2]['message']}"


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


def test_pruned_status_field_comes_before_the_pods_that_it_causes() -> None:
    run = start_run()
    key = run.create(1, "Widget", "w", spec={})
    for turn in range(3):
        run.pod(2 + 10 * turn, f"init-{turn}", status={"phase": "Pending"}, owner=key)
        add_warning(run, 2 + 10 * turn, key, 'unknown field "status.kopf"')
        add_warning(run, 2 + 10 * turn, key, 'unknown field "status.initJob"')
    first, *others = findings_of(run)
    assert first["title"] == "The API server drops status.initJob, which operator writes to Widget w"
    assert "CRD's schema" in first["text"]
    assert others == []


def test_other_warnings_come_after_unhealthy_objects() -> None:
    run = start_run()
    add_warning(run, 1, run.create(1, "ConfigMap", "settings"), "this version is deprecated")
    run.pod(2, "shop", status=CRASHING)
    assert likely_causes(run) == [
        "Container app crashes with exit code 3",
        "The API server warned operator about its request to patch configmaps",
    ]


def test_status_write_to_a_crd_without_the_subresource_is_a_cause_at_once() -> None:
    run = start_run()
    key = run.create(1, "Widget", "w", spec={})
    add_refusal(run, 2, 404, key, verb="patch", subresource="status")
    run.patch(3, key, "operator", metadata={"annotations": {"handled": "yes"}})
    (finding,) = findings_of(run)
    assert finding["title"] == "The API server rejects requests by operator to patch widgets.example.com/status"
    assert "no status subresource" in finding["text"]


def test_request_for_an_unknown_resource_is_a_cause_until_its_crd_exists() -> None:
    run = start_run()
    for plural in ("widgets", "gadgets"):
        add_refusal(run, 1, 404, f"{plural}.example.com/", verb="list")
    spec = {"group": "example.com", "names": {"kind": "Widget"}}
    run.create(2, "CustomResourceDefinition", "widgets.example.com", spec=spec)
    assert likely_causes(run) == ["The API server rejects requests by operator to list gadgets.example.com"]


def test_deleting_or_patching_what_is_gone_is_routine() -> None:
    run = start_run()
    for turn in range(10):
        add_refusal(run, 1 + turn, 404, verb="delete")
    add_refusal(run, 20, 404, "pods/default/gone", verb="patch", subresource="status")
    assert likely_causes(run) == []


def test_operator_exit_is_the_first_cause_and_shows_its_last_output() -> None:
    run = start_run()
    run.pod(1, "shop", status=CRASHING)
    run.add(2, "log", source="kopf run op.py", text="KeyError: 'size'")
    run.add(3, "exit", source="kopf run op.py", code=1)
    first, second, _logged_error = findings_of(run)
    assert first["title"] == "kopf run op.py exited with code 1"
    assert [each["text"] for each in first["evidence"]] == ["KeyError: 'size'", "it exited with code 1"]
    assert second["title"] == "Container app crashes with exit code 3"


def test_exit_of_a_program_that_the_test_started_again_is_not_a_cause() -> None:
    run = start_run()
    run.add(3, "exit", source="operator", code=-9, restarted=True)
    assert likely_causes(run) == []


def test_container_that_restarted_during_the_test_is_a_cause() -> None:
    run = RecordingBuilder()
    run.node("node-1")
    key = run.pod(0, "operator")
    run.begin()
    restarted = {**RUNNING["containerStatuses"][0], "restartCount": 1, "lastState": {"terminated": {"exitCode": 2}}}
    run.patch(1, key, "system:node:node-1", status={"containerStatuses": [restarted]})
    assert likely_causes(run) == ["Container app of Pod operator restarted once"]


@pytest.mark.parametrize(
    ("text", "is_error"),
    [
        ("[default/w] Creation is processed: 1 succeeded; 0 failed.", False),
        ("Creation is processed: 0 succeeded; 10 failed.", True),
        ("reconciled error=<nil> failed=false", False),
        ('{"level":"info","msg":"watching","kind":"ErrorBudget failed"}', False),
        ("[2026-01-01 10:00:00,000] kopf.objects [INFO    ] Handler 'on_error' succeeded.", False),
        ("[2026-01-01 10:00:00,000] kopf.objects [ERROR   ] Handler 'create' failed: no INFO key", True),
        ("I0101 10:00:00.000000 1 main.go:7] retrying failed pods", False),
        ("E0101 10:00:00.000000 1 main.go:7] no leader", True),
    ],
)
def test_log_line_counts_as_an_error_only_if_it_reports_one(text: str, is_error: bool) -> None:
    run = start_run()
    run.add(1, "log", source="operator", text=text)
    assert likely_causes(run) == ["operator logged an error once"] * is_error


def run_with_leftover() -> tuple[RecordingBuilder, str]:
    """Return a run in which the operator still fails at an earlier test's Widget, and the key of that Widget."""
    run = RecordingBuilder()
    run.node("node-1")
    old = run.create(0, "Widget", "old", spec={})
    run.begin()
    run.add(0, "log", source="operator", text="ValueError: earlier", written=run.lines[0]["t"] - 5)
    run.pod(1, "old-1", status=CRASHING, owner=old)
    for turn in range(4):
        add_refusal(run, 2 + turn, 422, old, verb="patch")
        run.add(2 + turn, "log", source="operator", text="[default/old] Handler failed")
    return run, old


def test_leftovers_of_earlier_tests_never_come_before_the_tests_own_objects() -> None:
    run, _ = run_with_leftover()
    run.pod(10, "new", status={"phase": "Pending"})
    first, *others = findings_of(run)
    assert (first["title"], first["leftover"]) == ("Pod new is waiting for the kubelet on node-1 to accept it", False)
    assert others
    assert all(each["leftover"] for each in others)


@pytest.mark.parametrize("use", ["changes it", "waits for it"])
def test_older_object_that_the_test_uses_is_not_a_leftover(use: str) -> None:
    run, old = run_with_leftover()
    if use == "changes it":
        run.patch(10, old, spec={"size": 2})
    else:
        spec = {"group": "example.com", "names": {"kind": "Widget", "plural": "widgets", "shortNames": ["wg"]}}
        run.create(9, "CustomResourceDefinition", "widgets.example.com", spec=spec)
        run.step(10, "wait wg/old condition=Ready")
    first = findings_of(run)[0]
    assert ("rejects requests by operator" in first["title"], first["leftover"]) == (True, False)


@pytest.mark.parametrize(
    ("step", "has_namesake", "is_leftover"),
    [
        ("wait service/db create -n one", False, False),
        ("kubectl get svc db --namespace=one", True, False),
        ("wait svc/db create", True, True),
        ("wait service/db create -n two", False, True),
        ("wait deployment.apps/db create -n one", False, True),
        ("wait service create -l db=main -n one", False, True),
    ],
)
def test_a_step_names_an_older_object_only_by_its_kind_and_namespace(
    step: str, has_namesake: bool, is_leftover: bool
) -> None:
    run = RecordingBuilder()
    run.create(0, "Service", "db", metadata={"namespace": "one"}, spec={"selector": {"app": "bd"}})
    run.begin()
    if has_namesake:
        run.create(1, "Service", "db", metadata={"namespace": "two"}, spec={"type": "ExternalName"})
    run.step(10, step)
    assert [each["leftover"] for each in findings_of(run) if "app=bd" in each["title"]] == [is_leftover]


@pytest.mark.parametrize("sign", ["none", "namesake", "ending namespace"])
def test_an_older_pod_that_fails_during_the_test_is_a_leftover_only_with_a_sign_of_that(sign: str) -> None:
    run = RecordingBuilder()
    run.node("node-1")
    ending = {"deletionTimestamp": "2027-01-15T08:00:00Z"} if sign == "ending namespace" else {}
    run.create(0, "Namespace", "one", metadata=ending)
    old = run.pod(0, "api", metadata={"namespace": "one"})
    run.begin()
    if sign == "namesake":
        run.create(1, "Pod", "api", spec=run.objects[old]["spec"], status=RUNNING)
    run.patch(5, old, "system:node:node-1", status=CRASHING)
    assert {each["leftover"] for each in findings_of(run)} == {sign != "none"}


@pytest.mark.parametrize(
    ("status", "is_healed", "first"),
    [(NO_IMAGE, False, "image"), (CRASHING, True, "crashes"), (CRASHING, False, "Injected fault")],
    ids=["own cause", "healed fault", "active fault"],
)
def test_only_an_active_fault_comes_before_what_was_awaited_and_only_before_a_symptom(
    status: dict, is_healed: bool, first: str
) -> None:
    run = start_run()
    run.pod(1, "awaited", status=status)
    for t, state in [(40, "begun"), (41, "healed")][: 1 + is_healed]:
        run.add(t, "fault", id="1", state=state, kind="partition", targets=[], text="node-1 | cp-1")
    run.step(42, "wait pod/awaited condition=Ready", fails_at=50)
    assert first in likely_causes(run)[0]


def test_an_older_operator_that_fails_explains_the_awaited_custom_resource() -> None:
    run = RecordingBuilder()
    run.node("node-1")
    spec = {"group": "example.com", "names": {"kind": "Widget"}}
    run.create(0, "CustomResourceDefinition", "widgets.example.com", spec=spec)
    operator = run.pod(0, "operator")
    run.begin()
    run.create(1, "Widget", "w", spec={}, status={"conditions": [{"type": "Ready", "status": "False"}]})
    run.patch(2, operator, "system:node:node-1", status=CRASHING)
    run.step(3, "wait widget/w condition=Ready", fails_at=50)
    first = findings_of(run)[0]
    assert (first["title"], first["leftover"]) == ("Container app crashes with exit code 3", False)


def test_a_recording_names_the_permission_that_a_crashing_pod_lacked_until_a_role_changes() -> None:
    for is_granted in (False, True):
        run = start_run()
        uid = run.objects[run.pod(1, "operator", status=CRASHING)]["metadata"]["uid"]
        add_refusal(run, 2, 403, "jobs.batch/default/", verb="list", uid=uid)
        if is_granted:
            run.create(3, "Role", "reader")
        causes = likely_causes(run)
        assert any("may not list jobs.batch in namespace default" in each for each in causes) != is_granted
