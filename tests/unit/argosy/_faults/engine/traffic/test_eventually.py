"""Test `--eventually` from its text to the cause of a lost write."""

from dataclasses import replace
from unittest.mock import Mock

import pytest

from argosy._faults.engine.evidence import Dependency, Exit, Write
from argosy._faults.engine.traffic.eventually import _Reader
from argosy._faults.engine.traffic.interface import Pace
from argosy._faults.engine.traffic.ledger import MAX_ASKED, Ledger
from argosy._faults.engine.traffic.sending import parse_requests
from argosy.deploy.faults.fault import FaultError
from tests.unit.argosy._faults.engine.builders import assess_evidence, evidence, request, stream, timeline

WRITE, READ = "PUT service/api/orders/{key}", "GET service/api/shipments/{key}"


@pytest.mark.parametrize("text", [f"PUT service/api/ --eventually '{READ}'", f"{WRITE} --eventually service/api/"])
def test_both_requests_need_the_key(text: str) -> None:
    with pytest.raises(FaultError, match=r"needs \{key\}"):
        parse_requests([text], [])


def test_an_audit_counts_only_what_was_found_after_it_began() -> None:
    ledger = Ledger(READ, patience_s=60.0)
    for key, sent_s in (("old", 1.0), ("seen", 5.0), ("racing", 6.0)):
        ledger.add_write(key, request(WRITE, sent_s, 0.1))
    assert ledger.take_due(7.0) == ["old", "seen", "racing"]
    ledger.add_read("seen", request(READ, 7.0, 0.1))
    ledger.begin_audit(since_s=4.0, now_s=8.0)
    ledger.add_read("racing", request(READ, 7.0, 1.5))
    ledger.add_write("later", request(WRITE, 8.5, 0.1))
    assert [(each.key, each.is_kept) for each in ledger.list_audited()] == [("seen", False), ("racing", False)]
    assert ledger.take_due(10.0) == ["seen", "racing", "later"]
    ledger.add_read("seen", request(READ, 10.0, 0.1, "HTTP 404"))
    ledger.add_read("racing", request(READ, 10.0, 0.1))
    assert [(each.is_kept, each.seen_s) for each in ledger.list_audited()] == [(False, 7.0), (True, 10.0)]
    assert ledger.take_due(13.0) == ["seen"]
    ledger.end_audit()
    assert not ledger.list_audited()


def test_few_keys_wait_for_the_reader_and_one_without_a_result_is_asked_for_again() -> None:
    ledger = Ledger(READ, patience_s=60.0)
    for number in range(100):
        ledger.add_write(str(number), request(WRITE, 0.0, 0.1))
    assert len(first := ledger.take_due(1.0)) == MAX_ASKED
    assert not ledger.take_due(30.0)
    assert ledger.take_due(62.0) == first


def lose(sent_s: float, error: str = "HTTP 404", **fields) -> Write:
    return Write(
        "7", request(WRITE, sent_s, 0.01, pod="a"), READ, last_read=request(READ, 140.0, 0.01, error), **fields
    )


def explain(kind: str, write: Write, **fields) -> tuple[str, list[tuple[str, str]]]:
    run = evidence(kind, stream(97.0, 130.0), writes=[lose(99.0, ""), replace(write, key="8")], **fields)
    attempt = assess_evidence(run)
    return attempt.outcome, [(each.rule, each.workload) for one in attempt.findings for each in one.causes]


def test_a_lost_key_fails_any_scenario_and_names_the_pod_that_lost_it() -> None:
    worker = [timeline("a"), timeline("w", "deployment/worker")]
    killed = {"pods": worker, "hit": ["w"], "workers": ["deployment/worker"], "noticed_s": 110.0}
    assert explain("pod-kill", lose(99.5, ""), **killed) == ("passed", [])
    assert explain("pod-kill", lose(99.5), **killed) == ("failed", [("job-lost-with-worker", "deployment/worker")])
    assert explain("dependency-refuses", lose(105.0)) == ("failed", [("dropped-on-error", "deployment/api")])
    rolled = [timeline("b", deleted_s=101.0), timeline("a", deleted_s=104.0, exits=[Exit("api", 105.0, 0)])]
    assert explain("rollout", lose(100.5), pods=rolled) == ("failed", [("accepted-before-stored", "deployment/api")])
    store = [timeline("a"), timeline("db-0", "statefulset/db", deleted_s=101.0)]
    found = explain("dependency-restarts", lose(98.0, seen_s=99.0), pods=store)
    assert found == ("failed", [("data-lost-with-pod", "statefulset/db")])
    store[1].pod = {"spec": {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]}}
    found = explain("dependency-restarts", lose(98.0, seen_s=99.0), pods=store)
    assert found == ("failed", [("unsynced-data-lost", "statefulset/db")])


def test_a_starting_pod_or_a_stuck_worker_is_told_from_a_pod_that_ended() -> None:
    def blame(kind: str, *writes: Write, **fields) -> list[str]:
        keyed = [replace(each, key=str(at)) for at, each in enumerate(writes)]
        attempt = assess_evidence(evidence(kind, stream(97.0, 130.0), writes=keyed, **fields))
        return [each.rule for one in attempt.findings for each in one.causes]

    new = timeline("b", created_s=100.0, starts=[(101.0, "api")], ready=[(100.0, False), (105.0, True)])
    pods = [timeline("a", deleted_s=105.0, exits=[Exit("api", 111.0, 0)]), new]
    assert blame("rollout", lose(101.5), lose(106.0, ""), pods=pods) == ["job-lost-at-start"]
    assert blame("rollout", lose(101.5), lose(106.0), pods=pods) == ["accepted-before-stored"]
    used = {"dependency": Dependency("redis", ("deployment/worker",)), "workers": ["deployment/worker"]}
    assert blame("dependency-refuses", lose(105.0), lose(125.0), **used) == ["consumer-stopped"]
    assert blame("dependency-refuses", lose(105.0), lose(125.0, "", seen_s=126.0), **used) == ["dropped-on-error"]


def test_looks_that_a_busy_machine_has_held_up_prove_no_loss() -> None:
    assert explain("rollout", lose(101.0, "timed out"), is_overloaded=True) == ("inconclusive", [])
    assert explain("rollout", replace(lose(101.0), last_read=None)) == ("inconclusive", [])


@pytest.mark.parametrize(("later", "changed_key"), [(1, None), (2, "7")])
def test_the_first_audit_learns_whether_a_response_changes(later: int, changed_key: str | None) -> None:
    ledger = Ledger(READ, patience_s=60.0, compares=True)
    ledger.add_write("7", request(WRITE, 1.0, 0.1))
    assert ledger.take_due(1.1) == ["7"]
    ledger.add_read("7", replace(request(READ, 1.2, 0.1), checksum=1))
    ledger.begin_audit(since_s=0.0, now_s=8.0)
    ledger.add_read("7", replace(request(READ, 8.5, 0.1), checksum=later))
    assert ledger.changed_key == changed_key


@pytest.mark.parametrize(("since_s", "is_complete"), [(1.0, False), (2.0, True)])
def test_an_audit_knows_if_its_writes_had_to_make_room(
    since_s: float, is_complete: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("argosy._faults.engine.traffic.ledger.MAX_WRITES", 2)
    ledger = Ledger(READ, patience_s=60.0)
    for number in (1, 2, 3):
        ledger.add_write(str(number), request(WRITE, number, 0.1))
    ledger.begin_audit(since_s, now_s=8.0)
    ledger.add_write("4", request(WRITE, 9.0, 0.1))
    assert ([each.key for each in ledger.list_audited()], ledger.is_complete) == (["2", "3"], is_complete)


@pytest.mark.parametrize(("status", "is_kept"), [(200, True), (202, False)])
def test_a_202_does_not_show_that_the_work_is_done(status: int, is_kept: bool) -> None:
    reader = _Reader(read := Mock(), Pace("test", "default", 1.0, 1.0), Mock())
    reader.ledger.add_write("7", request(WRITE, 1.0, 0.1))
    reader.ledger.begin_audit(since_s=0.0, now_s=2.0)
    on_sample = read.start_with_keys.call_args.args[2]
    on_sample("7", replace(request(READ, 3.0, 0.1), status=status))
    assert [each.is_kept for each in reader.ledger.list_audited()] == [is_kept]


@pytest.mark.parametrize("is_strict", [False, True])
def test_while_two_versions_serve_a_key_that_was_found_must_stay_readable(is_strict: bool) -> None:
    misreads = []
    reader = _Reader(read := Mock(), Pace("test", "default", 1.0, 1.0), misreads.append)
    reader.ledger.is_strict, on_sample = is_strict, read.start_with_keys.call_args.args[2]
    reader.ledger.add_write("7", request(WRITE, 1.0, 0.1))
    for at_s, error in ((2.0, "HTTP 404"), (3.0, ""), (4.0, "HTTP 500")):
        on_sample("7", request(READ, at_s, 0.1, error))
    assert [each.error for each in misreads] == ["HTTP 500"] * is_strict
