"""Test that a check accounts for every workload, and does not pass what it was asked for and did not run."""

import random
from dataclasses import replace

import pytest

from argosy._diagnosis.pod_facts import PodFacts
from argosy._faults.check.judging.acceptance import Policy
from argosy._faults.check.judging.attempts import Attempt
from argosy._faults.check.judging.conclusion import conclude
from argosy._faults.check.judging.coverage import list_gaps, list_unrun, list_untested
from argosy._faults.check.judging.records import Record
from argosy._faults.check.logbook import Decision, Obstacle, Reason, Run
from argosy._faults.check.planning import Planned, parse_planned, plan_stages
from argosy._faults.engine.application.topology import Topology
from argosy._faults.engine.evidence import Dependency, Exchange
from tests.unit.argosy._faults.check.saved import load_shop
from tests.unit.argosy._faults.check.test_topology import HTTP, learn, made
from tests.unit.argosy._faults.engine.builders import EMPTY_DIR, PVC, evidence, pod, timeline


def record(planned: Planned, outcome: str, *, needs_more_nodes: bool = False, **fields) -> Record:
    found = evidence("rollout", [], [timeline("x", planned.subject)], hit=["x"], **fields)
    obstacle = Obstacle(Reason.TOO_FEW_NODES, "a reason") if needs_more_nodes else None
    return Record(Decision(planned), Attempt(Run(planned, planned.subject, found, obstacle), outcome, "a reason"))


@pytest.mark.parametrize("seed", range(100))
def test_each_workload_is_tested_or_listed(seed: int) -> None:
    rng, pods, facts = random.Random(seed), [], {}
    for number in range(5):
        workload = f"{rng.choice(['deployment', 'statefulset', 'pod'])}/w{number}"
        options = {"volumes": rng.choice([(), (), [PVC], [EMPTY_DIR]]), **rng.choice([{}, HTTP])}
        pods += [
            pod(workload, each, ip=f"10.244.{number + 1}.{each}", **options) for each in range(rng.randint(1, 2))
        ]
    for name in ("api-1", *(each["metadata"]["name"] for each in pods)):
        facts[name] = PodFacts(
            connections=tuple(made(f"10.244.{each}.0") for each in range(1, 6) if rng.random() < 0.2)
        )
    topology = learn(pods, facts["api-1"], more_facts=facts, is_temporary=rng.random() < 0.5)
    planned = [each for stage in plan_stages(topology, 0) for each in stage if rng.random() < 0.5]
    records = [record(each, rng.choice(["passed", "inconclusive", "not covered"])) for each in planned]
    listed = " ".join(list_untested(replace(topology, idle={"cronjob/nightly": {}, "deployment/off": {}}), records))
    tested = {each.planned.subject for each in records if each.attempt.outcome == "passed"}
    assert [
        each
        for each in ("cronjob/nightly", "deployment/off", *topology.targets)
        if each not in tested and each not in listed
    ] == []


def test_a_worker_with_an_idle_connection_is_not_covered() -> None:
    facts = {"mailer-0": PodFacts(connections=(made("10.244.1.0"),))}
    topology = learn([pod("deployment/mailer"), pod("statefulset/db", ip="10.244.1.0")], PodFacts(), more_facts=facts)
    for exchanges in ([], [Exchange("deployment/mailer", "db", ("mailer-0",))]):
        records = [record(parse_planned("rollout:deployment/mailer"), "passed", exchanges=exchanges)]
        assert any("was idle" in each for each in list_untested(topology, records)) is not bool(exchanges)


def test_each_scenario_that_only_names_must_run() -> None:
    rollout, kill, zone = map(parse_planned, ("rollout", "pod-kill", "zone-loss"))
    records = [record(rollout, "passed"), record(rollout, "not covered"), record(zone, "not covered")]
    assert not list(list_unrun(Topology(), records, []))
    doubts = list(list_unrun(Topology(), records, [rollout, kill, zone]))
    assert [each.partition(" could not")[0] for each in doubts] == ["--only pod-kill", "--only zone-loss"]


def test_a_cluster_that_is_too_small_leaves_a_doubt_with_the_flag_that_mends_it() -> None:
    rollout, drain = map(parse_planned, ("rollout", "drain"))
    records = [record(rollout, "passed"), record(drain, "not covered", needs_more_nodes=True)]
    for only in ([], [rollout, drain]):
        (doubt,) = list_unrun(Topology(), records, only)
        assert "too few nodes for drain" in doubt and doubt.endswith("--only rollout")


def test_an_experiment_alone_is_no_pass_unless_it_was_asked_for() -> None:
    logbook = load_shop("idle-connections")
    assert conclude(logbook, Policy()).result.doubts == ["no scenario could run"]
    logbook.only = logbook.plan
    assert conclude(logbook, Policy()).result.verdict == "passed"


def test_a_failover_is_not_covered() -> None:
    counts = {"statefulset/db": 2, "statefulset/cache": 1, "deployment/backend": 3}
    dependencies = [Dependency(name, (), name, replicas=count) for name, count in counts.items()]
    logbook = load_shop(is_finished=False)
    topology = Topology(components=["deployment/backend"], dependencies=dependencies)
    logbook.versions = [replace(logbook.versions[0], topology=topology)]
    failover, change = list_gaps(logbook, [])
    assert "statefulset/db" in failover and "earlier version" in change
