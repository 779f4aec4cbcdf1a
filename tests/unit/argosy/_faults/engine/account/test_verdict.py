"""Test what counts against an application, and what is the cluster's or the machine's doing."""

from collections import Counter
from dataclasses import replace

import pytest

from argosy._diagnosis.traffic.samples import Via
from argosy._faults.check.planning import SCENARIOS
from argosy._faults.engine.account import verdict
from argosy._faults.engine.application.observer import ProbeKey
from argosy._faults.engine.evidence import Dependency, Exit, Symptom
from argosy._faults.engine.holding import ProbeWatch
from argosy._faults.engine.judges.requests import is_quiet
from argosy._faults.engine.needs import describe_need
from tests.unit.argosy._faults.engine.builders import NAME, UNDER_TRAFFIC, evidence, stream, timeline

GOOD = stream(100, 130)
LEAVING = [timeline("a", deleted_s=101.0, endpoint=[(0.0, True), (107.0, False)]), timeline("b")]


def judge(found, **fields):
    found, scenario = replace(found, **fields), SCENARIOS[found.kind].scenario
    return verdict.judge(found, verdict.draw_account(found, scenario.allowers), scenario.judges)


def symptoms(found, **circumstances) -> list[Symptom]:
    return [each.symptom for each in judge(found, **circumstances).findings]


def test_one_lost_request_fails_a_planned_change() -> None:
    assert judge(evidence("rollout", GOOD, LEAVING)).covered == ["300 requests, none lost"]
    found = evidence("rollout", GOOD + stream(102, 102.1, "HTTP 502", ["a"]), LEAVING)
    (failure,) = judge(found).findings
    assert failure.text == "1 of 301 requests failed (HTTP 502)"


@pytest.mark.parametrize(
    ("lost", "is_overloaded", "expected"),
    [
        (stream(120, 121.7, "HTTP 503"), False, True),
        (stream(110, 118, "HTTP 503"), False, False),
        (stream(110, 118, "HTTP 503"), True, True),
        (stream(100, 130, "HTTP 503") * 2, True, False),
    ],
)
def test_only_a_few_unexplained_losses_may_be_a_stall_of_the_machine(lost, is_overloaded, expected) -> None:
    found = evidence("step", GOOD + lost)
    (failure,) = judge(found).findings
    assert verdict.may_be_chance(replace(found, is_overloaded=is_overloaded), failure) is expected


def test_requests_that_only_a_retry_saved_count_if_their_pod_was_new_or_stopping() -> None:
    retried = stream(102, 103, pods=["b"], failed_pods=("a",))
    assert symptoms(evidence("drain", GOOD + retried, LEAVING)) == [Symptom.LOST_REQUESTS]
    starting = [timeline("a", created_s=101.0), timeline("b")]
    assert symptoms(evidence("drain", GOOD + retried, starting)) == [Symptom.LOST_REQUESTS]
    assert not symptoms(evidence("drain", GOOD + retried))
    assert not symptoms(evidence("drain", GOOD + retried[:1], LEAVING))


def test_endpoints_that_the_cluster_published_too_late_are_no_failure() -> None:
    found = evidence("rollout", GOOD + stream(106, 107, "HTTP 502", ["a"]), LEAVING)
    judgement = judge(found)
    assert not judgement.findings and judgement.is_busy


def test_a_connection_to_a_service_that_breaks_after_the_prestop_hook_is_a_failure() -> None:
    for via, expected in ((Via.SERVICE, [Symptom.LOST_REQUESTS]), (Via.PROXY, [])):
        lost = stream(106, 106.2, "EOF", ["a"], "POST svc/api/", is_reused=True, via=via)
        assert symptoms(evidence("rollout", GOOD + lost, LEAVING)) == expected


def test_a_readiness_path_may_fail_in_a_pod_that_is_shutting_down() -> None:
    for error, expected in (("HTTP 503", []), ("HTTP 502", [Symptom.LOST_REQUESTS])):
        found = evidence("rollout", GOOD + stream(101.5, 103, error, ["a"]), LEAVING)
        assert symptoms(found, health_requests={NAME}) == expected


def test_a_machine_that_stood_still_proves_nothing_but_what_the_objects_show() -> None:
    lost = GOOD + stream(102, 103, "timed out")
    assert judge(evidence("rollout", lost), stall_s=9).is_busy
    assert symptoms(evidence("node-loss", lost, hit=["a", "b"]), stall_s=9) == [Symptom.OUTAGE]


def test_a_step_may_replace_the_only_pod_of_a_dependency() -> None:
    db = timeline("db-0", "statefulset/db", deleted_s=101.0, ready=[(0.0, True), (101.0, False), (105.0, True)])
    for replicas, expected in ((1, []), (2, [Symptom.LOST_REQUESTS])):
        dependencies = [Dependency("db", ("deployment/api",), "statefulset/db", replicas=replicas)]
        found = evidence("step", stream(102, 106, "HTTP 500"), [timeline("a"), db], dependencies=dependencies)
        assert symptoms(found) == expected


def test_a_loss_may_fail_requests_until_kubernetes_has_noticed() -> None:
    found = evidence("node-loss", GOOD + stream(100, 110, "timed out", ["a"]), hit=["a"], noticed_s=110.0)
    assert not symptoms(found)
    found = evidence("node-loss", GOOD + stream(100, 130, "timed out", ["a"]), hit=["a"], noticed_s=110.0)
    assert symptoms(found, has_recovered=False) == [Symptom.LASTING_ERRORS]


def test_survivors_must_serve_unless_a_dependency_was_lost_too() -> None:
    found = evidence("zone-loss", stream(100, 110, "HTTP 500"), hit=["a"], noticed_s=110.0)
    assert symptoms(found) == [Symptom.OUTAGE]
    assert not symptoms(found, excused={NAME})


@pytest.mark.parametrize("kind", ["dependency-refuses", "dependency-hangs", "dependency-slow"])
def test_only_an_optional_dependency_may_fail_no_request(kind: str) -> None:
    lost = stream(100, 110, "HTTP 500") + stream(110, 130)
    assert not symptoms(evidence(kind, lost, dependency=Dependency("db", ())))
    assert symptoms(evidence(kind, lost, dependency=Dependency("db", (), is_optional=True))) == [
        Symptom.NEEDS_OPTIONAL
    ]


def test_a_restart_counts_during_the_scenario_in_any_pod() -> None:
    for name, at_s, expected in (
        ("a", 105.0, [Symptom.RESTARTS]),
        ("a", 50.0, []),
        ("other", 105.0, [Symptom.RESTARTS]),
    ):
        pods = [timeline(name, exits=[Exit("api", at_s, 1)])]
        assert symptoms(evidence("dns-fails", GOOD, pods, hit=["a"])) == expected


def test_errors_have_ended_once_every_pod_has_served_for_a_while() -> None:
    pods = {NAME: ["a", "b"]}
    assert is_quiet(stream(0, 4), pods, 0, 4)
    assert not is_quiet(stream(0, 2), pods, 0, 2)
    assert not is_quiet(stream(0, 3.5, pods=["a"]), pods, 0, 3.5)
    assert not is_quiet(stream(0, 20, "HTTP 500") + stream(20, 26), pods, 0, 26)
    assert is_quiet(stream(0, 20, "HTTP 500") + stream(20, 31), pods, 0, 31)


def test_the_table_tells_failing_from_waiting_and_from_slow_requests() -> None:
    slow = [type(each)(NAME, each.sent_s, 3.0) for each in GOOD]
    cases = (GOOD, slow, stream(0, 1, "HTTP 500"), GOOD + stream(0, 1, "HTTP 500"), stream(0, 1, "timed out"))
    expected = ["ok", "ok in 3.0 s", "fails (HTTP 500)", "some fail (HTTP 500)", "waits over 10 s"]
    assert [describe_need(each, GOOD, 10).text for each in cases] == expected


def test_a_fault_is_held_until_a_probe_has_passed_and_none_is_failing() -> None:
    a, b = ProbeKey("a", "api", "liveness"), ProbeKey("b", "api", "liveness")
    watch, counts = ProbeWatch({a: "api", b: "api"}), Counter({(a, True): 50})
    states = []
    for gained in ({}, {(a, True): 1}, {(b, False): 1}, {(a, True): 1}, {(b, True): 1}):
        watch.add(counts := counts + Counter(gained))
        states.append(watch.is_harmless)
    assert states == [False, True, False, False, True]


def test_a_change_must_finish_unless_the_cluster_has_no_room_or_no_time() -> None:
    starting = timeline("new", node="node-1", created_s=101.0)
    found = evidence("rollout", GOOD, [starting], stuck="new is not ready")
    assert symptoms(found) == [Symptom.STUCK] and judge(found, is_overloaded=True).is_busy
    condition = {"type": "PodScheduled", "status": "False", "message": "0/1 nodes are available: 1 Insufficient cpu."}
    starting.pod["status"] = {"conditions": [condition]}
    assert not symptoms(found) and "no room" in judge(found).doubts[0]


def test_a_kept_connection_that_closes_before_any_pod_is_a_doubt() -> None:
    judgement = judge(evidence("rollout", GOOD + stream(102, 103, "EOF", [""], is_reused=True)))
    assert not judgement.findings and "they reached no pod" in judgement.doubts[0]


def test_a_pod_that_started_without_its_dependency_may_restart_but_must_serve() -> None:
    pods = [timeline("a", created_s=101.0, exits=[Exit("api", 105.0, 1)])]
    found = evidence("start-without-dependency", GOOD, pods, hit=["a"])
    assert not symptoms(found) and symptoms(found, has_recovered=False) == [Symptom.NOT_SERVING]
    failing = replace(found, requests=stream(97, 130, "HTTP 401"))
    assert "requests failed (HTTP 401)" in judge(failing, has_recovered=False).findings[0].text


def test_a_move_may_restart_pods_and_says_so() -> None:
    judgement = judge(evidence("dependency-moves", GOOD, [timeline("a", exits=[Exit("api", 105.0, 1)])], hit=["a"]))
    assert not judgement.findings and judgement.covered[0] == "containers were restarted in 1 of 1 pods"


@pytest.mark.parametrize("kind", UNDER_TRAFFIC)
def test_no_scenario_passes_without_requests_or_without_an_effect(kind: str) -> None:
    assert judge(evidence(kind, GOOD[:2])).is_busy
    assert judge(evidence(kind, GOOD), fault_s=0.0).doubts == ["the scenario did not record when it acted"]
    assert judge(evidence(kind, GOOD, doubt="it hit nothing")).doubts == ["it hit nothing"]
