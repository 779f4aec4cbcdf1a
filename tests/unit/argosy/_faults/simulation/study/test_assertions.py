"""Tests how `--assert` is parsed and checked."""

import pytest

from argosy._faults.simulation.result import Check, NodeGroupResult, Result, Series, Spike, WorkloadResult
from argosy._faults.simulation.scenario import Load, Scenario, ScenarioError, Workload
from argosy._faults.simulation.study.assertions import parse_assertion

LOAD = Load(times_s=(0,), rates_per_s=(1,))
SCENARIO = Scenario(
    duration_s=60,
    workloads=(
        Workload(name="web", label="web", load=LOAD),
        Workload(name="worker", label="worker", load=LOAD, serves="queue"),
        Workload(name="idle", label="idle"),
    ),
)


def run(seed: int, lost: float, *spikes: Spike) -> Result:
    def workload(name: str, pods: int, **fields: object) -> WorkloadResult:
        ready = Series((0,), (pods,))
        return WorkloadResult(
            kind="Deployment", namespace="default", name=name, requests=500, ready_pods=ready, **fields
        )

    return Result(
        seed=seed,
        duration_s=60,
        workloads=(workload("web", 4, lost={"no_ready_pods": lost}, spikes=spikes), workload("worker", 2)),
        node_groups=(NodeGroupResult(name="default", nodes=Series((0,), (3,)), node_hours=3, cost=0.1 + 0.2),),
    )


@pytest.mark.parametrize(
    ("text", "passed", "observed"),
    [
        ("lost<0.1%", False, "0.1%"),
        ("Lost <= 0.1 %", True, "0.1%"),
        ("web:lost<=0.1%", False, "0.2%"),
        ("lost==0", False, "1"),
        ("peak_pods<6", False, "6"),
        ("default/web:peak pods=4", True, "4"),
        ("worker.peak-pods>=2", True, "2"),
        ("peak-nodes>3", False, "3"),
        ("node-hours<3.5", True, "3.00"),
        ("cost<=0.3", True, "0.30"),
        ("time-to-capacity<1m30s", True, "0s"),
    ],
)
def test_an_assertion_compares_the_total(text: str, passed: bool, observed: str) -> None:
    assertion = parse_assertion(text)
    assertion.validate(SCENARIO)
    assert assertion.check(SCENARIO, [run(1, 1)]) == Check(text, passed, observed)


@pytest.mark.parametrize(
    ("text", "observed"), [("lost<5", "9 with seed 2"), ("lost>1", "0 with seed 3"), ("lost=2", "9 with seed 2")]
)
def test_the_worst_seed_decides(text: str, observed: str) -> None:
    assert parse_assertion(text).check(SCENARIO, [run(1, 2), run(2, 9), run(3, 0)]) == Check(text, False, observed)


def test_capacity_that_never_caught_up_fails_every_limit() -> None:
    spike = Spike(start_s=0, from_rps=1, peak_rps=9, outcome="never")
    check = parse_assertion("time-to-capacity<24h").check(SCENARIO, [run(1, 0, spike)])
    assert (check.passed, check.observed) == (False, "never")


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("lost", "in quotes"),
        ("lost<1<2", "in quotes"),
        ("lsot<1%", "did you mean lost"),
        ("latency<1s", "use lost, time-to-capacity"),
        ("lost<0.1", "write a percentage"),
        ("lost<0,1%", "not a number"),
        ("cost<nan", "not a number"),
        ("time-to-capacity<90", "not a duration"),
        ("web:cost<1", "whole cluster"),
        ("webb:lost<1", "did you mean web"),
        ("idle:lost<1", "idle gets no load"),
        ("worker:lost<1", "a queue loses no messages"),
        ("web:peak-queue<1", "there is no queue"),
    ],
)
def test_an_assertion_that_cannot_be_checked_is_rejected_before_the_run(text: str, message: str) -> None:
    with pytest.raises(ScenarioError, match=f"^--assert {text}: .*{message}"):
        parse_assertion(text).validate(SCENARIO)


@pytest.mark.parametrize(
    ("text", "verdict"), [("lost<1%", "inconclusive"), ("lost>1", "failed"), ("peak-pods<1", "passed")]
)
def test_losing_none_of_no_requests_is_no_pass(text: str, verdict: str) -> None:
    assert parse_assertion(text).check(SCENARIO, [Result(seed=1, duration_s=60)]).verdict == verdict


def test_a_fraction_of_one_request_is_no_pass() -> None:
    web = WorkloadResult(kind="Deployment", namespace="default", name="web", requests=0.3)
    result = Result(seed=1, duration_s=60, workloads=(web,))
    assert parse_assertion("lost<1%").check(SCENARIO, [result]).verdict == "inconclusive"
