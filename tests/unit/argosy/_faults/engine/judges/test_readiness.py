"""Test the risks of pods that were unready in a scenario which they passed."""

from dataclasses import replace

from argosy._faults.engine.evidence import Dependency, Exit
from argosy._faults.engine.judges.bursts import BurstFacts
from argosy._faults.engine.judges.readiness import judge_readiness_at_start, judge_readiness_under_load
from tests.unit.argosy._faults.engine.builders import NAME, evidence, pod, timeline

API = "deployment/api"


def rules(run, **changes) -> list[str]:
    judge = judge_readiness_under_load if run.kind == "burst" else judge_readiness_at_start
    return [each.rule for each in judge(replace(run, **changes)).risks]


def test_a_burst_that_leaves_no_pod_ready_is_a_risk_unless_the_machine_was_busy() -> None:
    def burst(*gaps: tuple[float, float]):
        pods = [
            timeline(f"p{start_s}", ready=[(0.0, True), (start_s, False), (end_s, True)]) for start_s, end_s in gaps
        ]
        return evidence("burst", [], pods, serving={NAME: [API]})

    assert rules(burst((102, 108), (104, 109))) == ["unready-under-load"]
    assert (
        rules(burst((102, 104), (105, 109)))
        == rules(burst((102, 108), (104, 109)), own=BurstFacts(0.99, False))
        == []
    )


def test_a_pod_that_crashes_without_an_optional_dependency_is_a_risk_and_a_slow_one_is_not() -> None:
    def start(*exits: Exit, is_optional: bool = True):
        new = replace(
            timeline("new", created_s=101.0, ready=[(101.0, False), (120.0, True)], exits=list(exits)), pod=pod(API)
        )
        dependency = Dependency("redis", (API,), is_optional=is_optional)
        return evidence("start-without-dependency", [], [new], dependency=dependency, hit=["new"])

    crash = Exit("api", 103.0, 1)
    assert rules(start(crash), usual_length_s=60.0) == rules(start()) == ["needs-optional-to-start"]
    assert rules(start(), usual_length_s=60.0) == rules(start(crash, is_optional=False)) == []
    assert rules(start(crash), is_overloaded=True) and not rules(start(), is_overloaded=True)
