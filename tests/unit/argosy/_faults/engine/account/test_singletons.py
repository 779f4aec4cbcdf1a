"""A singleton's restart may interrupt the requests that need it, and nothing else."""

import pytest

from argosy._faults.engine.application.groups import Group
from argosy._faults.engine.application.singletons import find_singletons
from argosy._faults.engine.application.topology import Survey, Topology
from argosy._faults.engine.evidence import Dependency
from argosy.deploy.faults.fault import FaultError
from tests.support.scenarios import GET, Scenario
from tests.unit.argosy._faults.engine.builders import NAME, assess_evidence, evidence, stream, timeline

SINGLETON = {"deployment/api": [NAME]}
INTERRUPTED = [*stream(97, 101), *stream(101, 106, "HTTP 503", [""]), *stream(106, 130)]


@pytest.fixture(autouse=True)
def without_causes(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(
        "argosy._faults.check.judging.attempts.find_causes", lambda *_: []
    )  # These pods have no specs.


def decide(kind: str, requests=INTERRUPTED, more=(), **fields) -> tuple[str, str]:
    old = timeline("a", deleted_s=100.5, gone_s=102.0)
    new = timeline("b", created_s=102.0, ready=[(102.0, False), (105.0, True)])
    pods = [old, new] if kind == "rollout" else [timeline("a")]
    run = evidence(kind, requests, [*pods, *more], **{"hit": ["a"], "singletons": SINGLETON} | fields)
    attempt = assess_evidence(run)
    return attempt.outcome, attempt.text


@pytest.mark.parametrize("kind", ["rollout", "pod-kill"])
def test_an_interruption_passes_only_if_it_is_declared_and_ends(kind: str) -> None:
    outcome, text = decide(kind)
    assert outcome == "passed" and "not counting 50 that failed within 5 s" in text
    assert decide(kind, singletons={})[0] == "failed"
    assert decide("rollout", singletons={"deployment/api": ["GET service/other/"]})[0] == "failed"
    lasting = [*stream(97, 101), *stream(101, 130, "HTTP 503")]
    assert decide(kind, lasting, has_recovered=False, trouble="requests fail")[0] == "failed"


def test_errors_long_after_its_return_count() -> None:
    assert decide("rollout", [*INTERRUPTED, *stream(125, 126, "HTTP 500")])[0] == "failed"


def test_the_rollout_of_another_workload_is_judged_as_usual() -> None:
    singleton = timeline("c", "deployment/admin")
    assert decide("rollout", more=[singleton], singletons={"deployment/admin": [NAME]})[0] == "failed"


def test_a_node_that_it_shared_proves_nothing_about_the_other_replicas() -> None:
    others = [timeline(name, "deployment/web") for name in "cd"]
    assert decide("node-loss", more=others, hit=["a", "c"], lost_nodes=["node-1"])[0] == "not covered"
    assert decide("node-loss", more=others, lost_nodes=["node-1"])[0] == "passed"


def test_losing_its_dependency_with_it_is_not_blamed_on_the_machine() -> None:
    assert decide("node-loss", lost_nodes=["node-1"], excused={NAME})[0] == "passed"


def test_a_singleton_excuses_the_requests_that_reach_it_through_others() -> None:
    serving = {"web": ["deployment/web"], "docs": ["deployment/docs"]}
    topology = Topology(serving, dependencies=[Dependency("api", ("deployment/web",), "deployment/api")])
    groups = [Group("default", "deployment/api", [{}]), Group("default", "deployment/web", [{}, {}])]
    survey = Survey("default", groups, (), serving, {})
    assert find_singletons(["API"], topology, survey) == {"deployment/api": ["web"]}
    for word, problem in (("web", "it has 2 pods"), ("apy", "expected one of the workloads deployment/api")):
        with pytest.raises(FaultError, match=problem):
            find_singletons([word], topology, survey)


def test_errors_of_its_pod_count_while_that_should_serve() -> None:
    assert decide("rollout", [*INTERRUPTED, *stream(105.5, 106, "HTTP 500", ["b"])])[0] == "failed"


@pytest.mark.parametrize("kind", ["rollout", "pod-kill"])
def test_it_may_be_away_only_for_its_limit(kind: str) -> None:
    assert [decide(kind, max_downtimes_s={"deployment/api": each})[0] for each in (30, 2)] == ["passed", "failed"]


def test_what_its_old_pod_loses_beside_a_ready_new_one_is_a_risk() -> None:
    run = Scenario("rollout", "1")
    run.delete(run.old[0], 105, 105.1)
    run.send(run.old[0], [105.5, 106], "HTTP 502")
    run.send(run.add_pod("new", created_s=101, ready_s=104), range(107, 160))
    attempt = assess_evidence(run.build(singletons={"deployment/api": [GET]}))
    assert (attempt.outcome, [each.rule for each in attempt.risks]) == ("passed", ["exits-while-endpoint"])
