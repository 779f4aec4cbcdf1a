"""Tests that input which may not mean what is simulated still runs, but with a warning."""

import json
from typing import Any

import pytest

from argosy._faults.simulation.model import problems
from argosy._faults.simulation.model.run import run_scenario
from tests.unit.argosy._faults.simulation.inputs.samples import build, deployment, manifest, notes, rates_at

HOSTNAME = "kubernetes.io/hostname"


@pytest.mark.parametrize(
    "load",
    ["time,value\n0,60\n5m,90", "time,requests\n0,60\n5m,90", "0,60\n5m,90", json.dumps({"values": [[0, 60]]})],
)
def test_an_assumed_unit_names_the_flag_that_settles_it(load: str) -> None:
    scenario = build(load=load)
    assert (rates_at(scenario, 0), scenario.doubts) == ({"web": [60]}, ())
    assert "`--values per-row`" in notes(scenario.warnings)
    assert not build(load=load, values="per-second").warnings


@pytest.mark.parametrize("column", ["web", "rps", "req/min", "sum(rate(hits[1m]))"])
def test_a_stated_unit_or_the_plain_format_needs_no_warning(column: str) -> None:
    assert not build(load=f"time,{column}\n0,60\n5m,90").warnings


def test_a_peak_that_is_cut_off_is_named() -> None:
    load = "time,rps\n0,10\n5m,10\n6m,900\n9m,10"
    assert "peak of 900/s" in notes(build(load=load, hours="5m").warnings)
    assert not build(load=load, hours="7m").warnings


def test_a_burst_that_long_intervals_flatten_is_named() -> None:
    load = "timeStamp,elapsed,label\n" + "1773478800000,1,a\n" * 200
    assert not build(load=load).warnings
    assert "busiest second has 200 requests" in notes(build(load=f"{load}1773578800000,1,a").warnings)


def test_more_pods_than_were_tested_are_accepted() -> None:
    web = deployment("web")
    web["spec"]["replicas"] = 2000
    assert not build(web).warnings
    assert "more than 2,000 pods" in notes(build(web, deployment("api")).warnings)


def require_node(name: str, operator: str = "In") -> dict[str, Any]:
    terms = [{"matchExpressions": [{"key": HOSTNAME, "operator": operator, "values": [name]}]}]
    required = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": terms}}
    return {"affinity": {"nodeAffinity": required}}


@pytest.mark.parametrize("pod", [require_node("default-1"), require_node("node01", "NotIn")])
def test_a_requirement_that_simulated_nodes_meet_is_kept(pod: dict[str, Any]) -> None:
    scenario = build(deployment("web", **pod))
    assert not scenario.warnings and scenario.objects[0]["spec"] == deployment("web", **pod)["spec"]


def test_pods_run_without_the_volumes_and_nodes_of_their_cluster(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(problems, "TESTED_PODS", 2)
    local = {
        "apiVersion": "storage.k8s.io/v1",
        "kind": "StorageClass",
        "metadata": {"name": "local"},
        "provisioner": "kubernetes.io/no-provisioner",
        "volumeBindingMode": "WaitForFirstConsumer",
    }
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    volumes = [{"name": name, "persistentVolumeClaim": {"claimName": name}} for name in "ab"]
    database = deployment("db", **require_node("node01")) | {"kind": "StatefulSet"}
    database["spec"]["volumeClaimTemplates"] = [{"metadata": {"name": "c"}, "spec": claim | {"storageClassName": ""}}]
    scenario = build(
        local,
        manifest("v1", "PersistentVolumeClaim", "a", storageClassName="local", **claim),
        manifest(
            "v1", "PersistentVolumeClaim", "b", storageClassName="", selector={"matchLabels": {"a": "b"}}, **claim
        ),
        deployment("web", volumes=volumes, nodeSelector={HOSTNAME: "node01"}),
        deployment("cache", nodeName="node01"),
        database,
        load="time,web\n0,5\n10s,5",
        model="settings: {warmUp: 1m}",
    )
    assert [each.name for each in scenario.workloads if each.doubts] == ["web"]
    result = run_scenario(scenario, 1)
    assert [each.ready_pods.values[-1] for each in result.workloads] == [1, 1, 1]
    assert "db: Its pods require the node node01" in notes(result.warnings)
    assert "more than 2,000 pods" in notes(result.warnings)
