"""Tests which load counts as meant for a workload that is not simulated."""

import pytest

from argosy._faults.simulation.inputs.build import build_scenarios
from argosy._faults.simulation.inputs.flags import InputFlags
from tests.unit.argosy._faults.simulation.inputs.samples import deployment, write

CLONE_SET = {**deployment("web"), "apiVersion": "apps.kruise.io/v1alpha1", "kind": "CloneSet"}
NAMED = {"apiVersion": "example.com/v1", "metadata": {"name": "web"}}
DATABASE = {**NAMED, "kind": "Database", "spec": {"instances": 3}}
SERVICE = {**NAMED, "apiVersion": "v1", "kind": "Service", "spec": {"selector": {"app": "web"}}}


@pytest.mark.parametrize(
    ("other", "columns", "flag", "outcome"),
    [
        (CLONE_SET, "Web (req/s)", "", "it went to redis."),
        (CLONE_SET, "rps", "", "it went to redis."),
        (CLONE_SET, "web,redis", "", "it was left out."),
        (CLONE_SET, "redis", "", ""),
        (CLONE_SET, "web", "redis=", ""),
        (SERVICE, "web", "", "it went to redis."),
        (DATABASE, "web", "", "it went to redis."),
        (DATABASE, "rps", "", ""),
        ({**NAMED, "kind": "Certificate"}, "web", "", ""),
    ],
)
def test_doubts(tmp_path, monkeypatch, other: dict, columns: str, flag: str, outcome: str) -> None:
    monkeypatch.chdir(tmp_path)
    write("redis.yaml", deployment("redis"))
    write("other.yaml", other)
    write("load.csv", f"time,{columns}\n0{',5' * len(columns.split(','))}\n")
    (scenario,) = build_scenarios(InputFlags(files=["redis.yaml", "other.yaml"], loads=[f"{flag}load.csv"]))
    assert "".join(doubt.reason.partition("; ")[2] for doubt in scenario.doubts) == outcome
    assert bool(scenario.workloads[0].doubts) == ("redis" in outcome)


@pytest.mark.parametrize("flag", ["", "web="])
def test_an_external_service_does_not_settle_the_receiver(tmp_path, monkeypatch, flag: str) -> None:
    monkeypatch.chdir(tmp_path)
    external = {"type": "NodePort", "selector": {"app": "ingress"}}
    objects = [deployment("web"), deployment("ingress"), SERVICE]
    objects.append({**SERVICE, "metadata": {"name": "ingress"}, "spec": external})
    write("dump.yaml", {"apiVersion": "v1", "kind": "List", "items": objects})
    write("load.csv", "time,rps\n0,5\n")
    (scenario,) = build_scenarios(InputFlags(files=["dump.yaml"], loads=[f"{flag}load.csv"]))
    expected = [] if flag else ["The load names no workload, and several could be meant; it went to ingress."]
    assert [doubt.reason for doubt in scenario.doubts] == expected
