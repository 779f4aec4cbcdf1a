"""Test which scenarios `--only` chooses, and which wait for others."""

import pytest

from argosy._faults.check.planning import list_prerequisites, parse_planned, plan_stages
from argosy._faults.engine.application.topology import Topology
from argosy._faults.engine.evidence import Dependency
from argosy.deploy.faults.fault import FaultError

BOTH = ["deployment/api", "statefulset/api"]
TOPOLOGY = Topology({}, BOTH, BOTH, [Dependency("db", ("deployment/api",), "statefulset/db", services=("pg",))])


def select(text: str) -> list[str]:
    return [each.subject for stage in plan_stages(TOPOLOGY, 0, [parse_planned(text)]) for each in stage]


@pytest.mark.parametrize(
    ("only", "subjects"),
    [
        ("pod-kill:api", BOTH),
        ("pod-kill:deployment/api", BOTH[:1]),
        ("Pod_Kill: Deployments.apps/API", BOTH[:1]),
        ("pod-kill:sts/api", BOTH[1:]),
        ("dependency-hangs:statefulset/db", ["db"]),
        ("dependency-hangs:svc/pg", ["db"]),
    ],
)
def test_a_subject_is_chosen_by_its_kind_too(only: str, subjects: list[str]) -> None:
    assert select(only) == subjects


@pytest.mark.parametrize("only", ["pod-kill:daemonset/api", "dependency-hangs:deployment/db"])
def test_a_subject_of_another_kind_is_rejected(only: str) -> None:
    with pytest.raises(FaultError, match="choose from"):
        select(only)


def test_a_scenario_waits_only_for_those_that_it_learns_from() -> None:
    outages = [f"dependency-{kind}:{name}" for name in ("db", "cache") for kind in ("refuses", "hangs", "slow")]
    plan = list(map(parse_planned, [*outages, "zone-loss", "node-loss", "rollout:api", "dependency-moves:db"]))
    needs = {str(each): list(map(str, list_prerequisites(each, plan[:at]))) for at, each in enumerate(plan)}
    assert needs["dependency-refuses:cache"] == needs["rollout:api"] == []
    assert needs["dependency-slow:cache"] == ["dependency-refuses:cache"]
    assert needs["dependency-moves:db"] == outages[:3]
    assert needs["node-loss"] == [*outages, "zone-loss"]
