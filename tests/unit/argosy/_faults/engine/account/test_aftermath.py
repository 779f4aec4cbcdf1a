"""Test the rules about stalls, workers and recovery, each with an application that comes close to it and passes."""

import asyncio
from dataclasses import replace
from types import SimpleNamespace

import pytest

from argosy._diagnosis.pod_facts import Connections, OpenConnections, PodFacts
from argosy._faults.engine.evidence import Dependency, Exchange, Exit, PodTimeline, Symptom
from argosy._faults.engine.exchanges import Link, Tally, find_exchanges, read_use
from argosy._faults.engine.judges.crashes import has_stayed_up, list_broken_additions
from argosy._faults.engine.needs import measure_needs
from tests.unit.argosy._faults.engine.account.test_verdict import GOOD, judge, symptoms
from tests.unit.argosy._faults.engine.builders import (
    NAME,
    UNDER_TRAFFIC,
    assess_evidence,
    evidence,
    pod,
    request,
    service,
    stream,
    timeline,
)

API, WORKER = "deployment/api", "deployment/worker"
DB = Dependency("db", (API, WORKER), "deployment/db", ports=(5432,), replicas=1)


def held(start_s: float, end_s: float) -> list:
    """Return good requests, of which those between two times are answered only at the second."""
    return [replace(each, latency_s=end_s - each.sent_s) if start_s <= each.sent_s < end_s else each for each in GOOD]


@pytest.mark.parametrize("kind", ["rollout", "step", "drain", "scale-down"])
def test_a_stall_is_an_outage_unless_the_machine_is_busy(kind: str) -> None:
    found = evidence(kind, held(105, 113))
    assert [each.text for each in judge(found).findings] == [f"{NAME} got no answer for 8 s"]
    assert judge(found, is_overloaded=True).is_busy


def test_a_slow_but_steady_request_passes_and_so_does_a_usual_pause() -> None:
    slow = [replace(each, latency_s=8.0) for each in GOOD]
    for requests, baseline in ((slow, []), (held(105, 109.5), []), (held(105, 113), held(120, 124))):
        assert judge(evidence("rollout", requests, baseline=baseline)).covered == ["300 requests, none lost"]
    assert not symptoms(evidence("rollout", stream(100, 105) + stream(113, 130)))  # Nothing was waiting.


def test_only_an_optional_dependency_may_stall_no_request() -> None:
    found = evidence("dependency-hangs", held(100.5, 108), dependency=DB)
    assert not symptoms(found) and symptoms(found, dependency=replace(DB, is_optional=True)) == [Symptom.STALL]


def with_workers(kind: str, resumed: list[Exchange], **fields):
    pods = [timeline("a"), timeline("b"), timeline("w1", WORKER, **fields), timeline("w2", WORKER)]
    before = [Exchange(API, "db", ("a", "b")), Exchange(WORKER, "db", ("w1",))]
    usual = {"hit": ["a", "b", "w1", "w2"], "serving": {NAME: [API]}, "baseline": GOOD}
    return evidence(kind, GOOD, pods, exchanges=before, resumed=resumed, workers=[WORKER], **usual)


@pytest.mark.parametrize("kind", ["dependency-refuses", "dependency-restarts", "dns-fails", "rollout", "step"])
def test_what_exchanged_data_must_do_so_again(kind: str) -> None:
    server, worker = Exchange(API, "db", ("b",)), Exchange(WORKER, "db", ("w2",))
    assert symptoms(with_workers(kind, [server])) == symptoms(with_workers(kind, [worker])) == [Symptom.SILENT]
    # One server has a lazy pool, and another worker has become the leader.
    assert f"{WORKER} worked afterwards" in judge(with_workers(kind, [server, worker])).covered


def test_a_worker_may_exit_and_that_says_nothing_about_a_request() -> None:
    resumed = [Exchange(API, "db", ("a",)), Exchange(WORKER, "db", ("w1",))]
    found = with_workers("dependency-refuses", resumed, exits=[Exit("worker", 101.0, 1)])
    assert not symptoms(found) and symptoms(found, workers=[]) == [Symptom.RESTARTS]
    assert measure_needs(found)[NAME].text == "ok"


def test_short_connections_do_not_hide_a_dead_consumer_and_a_smaller_pool_passes() -> None:
    def ask(kept: int):
        found = with_workers("dependency-refuses", [Exchange(WORKER, "db", ("w1",), kept)])
        return judge(found, exchanges=[Exchange(WORKER, "db", ("w1",), 3)])

    assert "long-lived connection" in ask(0).findings[0].text and not ask(1).findings
    assert [f"{WORKER} worked afterwards" in ask(kept).covered for kept in (1, 3)] == [False, True]


def test_an_exchange_is_data_on_an_old_connection_or_a_new_one() -> None:
    def tally(idle_times: dict[str, float], *connections: Connections) -> list[Exchange]:
        held = (OpenConnections("10.0.0.1", 80, 1, "", idle_times), OpenConnections("10.0.0.2", 80, 1, "", {"9": 0}))
        found = Tally(100.0)
        for now_s in (100.0, 102.0):
            found.add(
                Link(API, "db", "a"), read_use(PodFacts((), held, connections, now_s=now_s), ["10.0.0.1"]), now_s
            )
        return found.summarize()

    made = Connections("TCP", "10.0.0.1", 80, "connected", 1, 101.0, 101.0)
    assert tally({"1": 30.0}) == tally({}, replace(made, outcome="refused")) == []
    assert tally({"1": 30.0}, made) == [Exchange(API, "db", ("a",), 0)]
    assert tally({"1": 30.0, "2": 0.1}) == [Exchange(API, "db", ("a",), 1)]


def test_a_node_that_does_not_respond_is_not_taken_for_idle_workers() -> None:
    times_s = iter(range(1000))

    async def read_facts(_pods: list) -> dict[str, PodFacts]:
        return {"w1": PodFacts.unavailable("node-1 did not respond")}

    bench = SimpleNamespace(
        now=lambda: next(times_s),
        sleep=lambda *_: asyncio.sleep(0),
        settings=SimpleNamespace(recovery_timeout_s=10),
        topology=SimpleNamespace(dependencies=[DB]),
        observer=SimpleNamespace(list_pods=lambda _: [], read_facts=read_facts),
    )
    assert asyncio.run(find_exchanges(bench)) is None


@pytest.mark.parametrize(
    ("policy", "phase", "code", "is_broken"),
    [
        ("Always", "Running", 1, True),
        ("Always", "Running", None, False),
        ("Never", "Failed", 1, True),
        ("Never", "Running", None, False),
        ("OnFailure", "Succeeded", 1, False),
    ],
)
def test_what_a_step_adds_must_work(policy: str, phase: str, code: int | None, is_broken: bool) -> None:
    exits = [Exit("main", 103.0, code)] if code else []
    new = timeline(
        "new", "job/new", created_s=101.0, starts=[(102.0, "main")], exits=exits, ready=[(102.0, not code)]
    )
    new.pod = {"spec": {"restartPolicy": policy}, "status": {"phase": phase}}
    assert list_broken_additions([timeline("a"), new], 100.0, 190.0, is_final=True) == ["job/new"] * is_broken


def crashing(*times: float) -> PodTimeline:
    starts = [(0.0, "api"), *((each, "api") for each in times)]
    exits = [Exit("api", 100.0, 137), *(Exit("api", each + 0.5, 1) for each in times)]
    return replace(timeline("a", starts=starts, exits=exits, ready=[(100.0, False)]), pod=pod(API))


def test_a_lasting_crash_loop_fails_even_on_a_busy_machine() -> None:
    fields = {"has_recovered": False, "trouble": "a is in CrashLoopBackOff", "is_overloaded": True}
    pods = [crashing(111, 115, 125), timeline("b")]
    found = evidence("pod-kill", GOOD, pods, hit=["a"], last_words={"a": "already running"}, **fields)
    (finding,) = assess_evidence(found).findings
    failure, (cause,) = finding.failure, finding.causes
    assert failure.symptom is Symptom.NOT_RECOVERED
    assert cause.text.endswith('exited with code 1, 3 times; it last logged "already running"')
    assert judge(found, pods=[crashing(111), timeline("b")]).is_busy


def test_a_container_that_crashed_again_must_outlive_that_run() -> None:
    found = timeline("a", starts=[(111.0, "api"), (122.0, "api")], exits=[Exit("api", 121.0, 1)])
    assert [has_stayed_up(found, 110.0, each) for each in (135.0, 143.0)] == [False, True]
    assert [has_stayed_up(found, 115.0, each) for each in (124.0, 128.0)] == [False, True]


@pytest.mark.parametrize("kind", UNDER_TRAFFIC)
def test_no_scenario_passes_and_leaves_the_application_broken(kind: str) -> None:
    assert symptoms(evidence(kind, GOOD, trouble="a is not ready", gap="no request used it"))


@pytest.mark.parametrize(("connected_s", "symptom"), [(112.0, Symptom.LOST_DATA), (50.0, Symptom.LASTING_ERRORS)])
def test_lost_data_is_the_finding_if_the_application_has_reconnected(connected_s, symptom: Symptom) -> None:
    facts = {"a": [PodFacts(connections=(Connections("TCP", "10.0.0.1", 5432, "connected", 1, 0, connected_s),))]}
    fields = {"has_recovered": False, "trouble": "it fails", "data_at_risk": "it has no PVC", "dependency": DB}
    assert symptoms(evidence("dependency-restarts", stream(100, 130, "HTTP 500"), facts=facts, **fields)) == [symptom]


def test_errors_that_outlast_a_change_need_no_repetition() -> None:
    found = evidence("rollout", stream(100, 105) + stream(105, 130, "HTTP 503"))
    assert [judge(found, trouble=each).findings[0].is_lasting for each in (None, "it fails")] == [False, True]


def test_replicas_are_counted_by_service() -> None:
    pods = [replace(timeline(name, f"deployment/{name}"), pod=pod(API)) for name in ("a", "b")]
    lost = [request(NAME, 101.0, 10.0, "timed out", "a")]
    found = evidence("node-loss", GOOD + lost, pods, hit=["a"], noticed_s=110.0)
    assert symptoms(found) == [Symptom.OUTAGE] and not symptoms(found, services=[service("api")])
