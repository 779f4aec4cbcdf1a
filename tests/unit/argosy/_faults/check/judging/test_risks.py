"""Test the rules that read only objects, each beside a correct application that comes close to it."""

import json
from pathlib import Path
from xml.etree import ElementTree

import pytest

from argosy._diagnosis.traffic import placement
from argosy._diagnosis.traffic.scene import Scene
from argosy._diagnosis.traffic.timelines import name_workload
from argosy._faults.check.judging.risks import find_rendered_risks, find_risks
from argosy._faults.check.options import CheckOptions, build_replay_command
from argosy._faults.check.planning import parse_planned
from argosy._faults.check.reporting.report import MAX_LINES
from argosy._faults.engine.evidence import Cause, PodTimeline
from argosy._faults.report.text import format_json
from argosy._kube.objects.types import JsonObject
from tests.unit.argosy._faults.check.saved import accepting, load_shop, report
from tests.unit.argosy._faults.engine.builders import PVC, pod, service

HOST = "kubernetes.io/hostname"
OWN = {"matchLabels": {"app": "api"}}
TERM = {"topologyKey": HOST, "labelSelector": OWN}
PROBE = {"tcpSocket": {"port": "http"}}
PORTS = [{"name": "http", "containerPort": 80}]


def spread(**fields) -> JsonObject:
    return {"topologySpreadConstraints": [{**TERM, "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule", **fields}]}


def anti_affinity(kind: str, term: JsonObject) -> JsonObject:
    return {"affinity": {"podAntiAffinity": {f"{kind}DuringSchedulingIgnoredDuringExecution": [term]}}}


def pdb(selector: JsonObject = OWN, **spec) -> JsonObject:
    return {"metadata": {"name": "budget"}, "spec": {"selector": selector, **(spec or {"maxUnavailable": 1})}}


def replicas(count: int, spec: JsonObject | None = None, workload: str = "deployment/api", **container) -> list:
    pods = [pod(workload, each, **{"ports": PORTS, "readinessProbe": PROBE} | container) for each in range(count)]
    for each in pods:
        each["spec"] |= spread() if spec is None else spec
        each["metadata"]["labels"]["app"] = "api"
    return pods


def build_scene(pods: list, pdbs=None, owners=(), **fields) -> Scene:
    timelines = [PodTimeline(each["metadata"]["name"], name_workload(each), each) for each in pods]
    workload = {"metadata": {"ownerReferences": list(owners)}, "spec": {"selector": OWN}}
    workloads = {each.workload: workload for each in timelines}
    pdbs = [pdb()] if pdbs is None else pdbs
    return Scene(0.0, (), timelines, {"GET": list(workloads)}, workloads, [service("api")], pdbs, **fields)


def find(pods: list, pdbs=None, **fields) -> list[Cause]:
    scene = build_scene(pods, pdbs, **fields)
    return find_risks(scene, scene.workloads)


def name_rules(pods: list, pdbs=None) -> list[str]:
    return [each.rule for each in find(pods, pdbs)]


@pytest.mark.parametrize(
    ("spec", "is_risk"),
    [
        ({}, True),
        (spread(), False),
        (spread(whenUnsatisfiable="ScheduleAnyway"), False),
        (spread(maxSkew=2), True),
        (spread(labelSelector={"matchLabels": {"app": "web"}}), True),
        (spread(labelSelector=None), True),
        (spread(topologyKey="topology.kubernetes.io/region"), True),
        (anti_affinity("required", TERM), False),
        (anti_affinity("required", {**TERM, "namespaces": ["other"]}), True),
        (anti_affinity("preferred", {"weight": 1, "podAffinityTerm": TERM}), False),
    ],
)
def test_replicas_need_a_rule_that_really_keeps_them_apart(spec: JsonObject, is_risk: bool) -> None:
    assert name_rules(replicas(2, spec)) == ["not-spread"] * is_risk


@pytest.mark.parametrize(
    ("pdbs", "is_risk"),
    [
        ([], True),
        ([pdb({"matchLabels": {"app": "web"}})], True),
        ([pdb({"matchExpressions": [{"key": "app", "operator": "In", "values": ["api"]}]})], False),
        ([pdb(minAvailable=0)], True),
        ([pdb(maxUnavailable="51%")], True),
        ([pdb(maxUnavailable="50%")], False),
        ([pdb({}, minAvailable=1)], True),
        ([pdb({}, maxUnavailable=1)], False),
    ],
)
def test_a_pdb_must_keep_a_pod_of_the_service(pdbs: list, is_risk: bool) -> None:
    scene = build_scene([*replicas(2), pod("deployment/worker")], pdbs)
    assert [each.rule for each in find_risks(scene, ["deployment/api"])] == ["no-pdb"] * is_risk


def test_a_daemonset_and_a_host_port_keep_pods_apart() -> None:
    pods = replicas(2, {})
    assert name_rules(replicas(2, {}, ports=[{**PORTS[0], "hostPort": 80}])) == []
    for each in pods:
        each["metadata"]["ownerReferences"] = [{"kind": "DaemonSet", "name": "api", "controller": True}]
    assert name_rules(pods, []) == name_rules(pods[:1], []) == []


def test_replicas_are_counted_by_service_and_spread_together() -> None:
    pods = [*replicas(1, {}), *replicas(1, {}, "deployment/canary")]
    (risk,) = find(pods)
    assert risk.rule == "not-spread"
    assert [each.target for each in risk.fix.edits] == ["deployment/api", "deployment/canary"]
    assert "pod-template-hash" not in str(risk.fix.edits)
    for each, zone in zip(pods, "ab", strict=True):
        each["spec"]["nodeSelector"] = {"topology.kubernetes.io/zone": zone}
    assert find(pods) == []


def test_a_serving_container_needs_a_probe_of_its_own() -> None:
    assert name_rules(replicas(2, readinessProbe=None, startupProbe=PROBE)) == []
    pods = replicas(2, readinessProbe=None)
    for each in pods:
        each["spec"]["containers"].append({"name": "logs", "readinessProbe": {"exec": {}}})
    (risk,) = find(pods)
    (container,) = risk.fix.edits[0].body["spec"]["template"]["spec"]["containers"]
    assert (container["name"], container["readinessProbe"]["tcpSocket"]) == ("api", {"port": "http"})


@pytest.mark.parametrize(
    ("volume", "is_proposed"),
    [
        (PVC, False),
        ({"name": "data", "emptyDir": {}}, False),
        ({"name": "data", "hostPath": {"path": "/srv"}}, False),
        ({"name": "tmp", "emptyDir": {}}, True),
        ({"name": "data", "configMap": {}}, True),
    ],
)
def test_a_second_replica_is_proposed_only_without_data(volume: JsonObject, is_proposed: bool) -> None:
    (risk,) = find(replicas(1, volumes=[volume]))
    assert (risk.rule, bool(risk.fix), bool(risk.advice)) == ("one-replica", is_proposed, not is_proposed)


def test_what_may_be_a_database_gets_only_advice_unless_it_is_optional() -> None:
    scene = build_scene(replicas(1), upstream={"deployment/web": ["deployment/api"]})
    assert [each.fix for each in find_risks(scene, scene.workloads)] == [None]
    assert [each.fix for each in find(replicas(1, workload="statefulset/api"))] == [None]
    assert find_risks(scene, scene.workloads, optional=scene.workloads) == []


def test_replicas_that_share_a_directory_of_their_node_are_not_moved_or_surged() -> None:
    for source, has_data in (({"hostPath": {"path": "/srv"}}, True), ({"emptyDir": {}}, False)):
        scene = build_scene(replicas(2, {}, volumes=[{"name": "data", **source}]))
        assert [each.fix is None for each in find_risks(scene, scene.workloads)] == [has_data]
        assert bool(placement.describe_data(scene, scene.pods[0])) == has_data


def test_an_operators_workload_gets_no_patch() -> None:
    (risk,) = find(replicas(2, {}), owners=[{"kind": "Shop", "name": "main", "controller": True}])
    assert risk.fix is None and "shop/main" in risk.advice


def find_in_shop(monkeypatch: pytest.MonkeyPatch, risks: list[Cause]) -> None:
    monkeypatch.setattr("argosy._faults.check.judging.conclusion.find_risks_of_version", lambda _: risks)


@pytest.mark.parametrize(("is_strict", "is_accepted", "code"), [(False, False, 0), (True, False, 1), (True, True, 0)])
def test_a_risk_is_in_every_format_and_fails_only_a_strict_check(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, is_strict: bool, is_accepted: bool, code: int
) -> None:
    find_in_shop(monkeypatch, find(replicas(2), []))
    accepted = [report(tmp_path, load_shop("burst"))[0].risks[0].id] * is_accepted
    result, built = report(tmp_path, load_shop("burst"), accepting(*accepted, is_strict=is_strict))
    assert result.exit_code == code
    assert ('"maxUnavailable": 1' in result.summary) != is_accepted
    assert "kind: PodDisruptionBudget" in Path(result.report).read_text()
    assert "kind: PodDisruptionBudget" in json.loads(format_json(built))["risks"][0]["patch"]
    case = ElementTree.parse(tmp_path / "junit.xml").find("*/testcase[@name='no-pdb deployment/api']")
    assert [each.tag for each in case] == ["failure" if code else "skipped"]


def test_many_risks_fit_on_one_screen_and_a_reported_cause_is_not_repeated(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    shown = Cause("replicas-in-one-place", "deployment/a", "they shared a node")
    monkeypatch.setattr("argosy._faults.check.judging.attempts.find_causes", lambda *_: [shown])
    risks = [
        Cause(rule, f"deployment/{name}", "text") for rule in ("not-spread", "no-pdb") for name in "abcdefghijkl"
    ]
    find_in_shop(monkeypatch, risks)
    result, _ = report(tmp_path, load_shop("rollout"))
    assert [(each.rule, each.workload) for each in result.risks] == [(each.rule, each.workload) for each in risks[1:]]
    assert len(result.summary.splitlines()) <= MAX_LINES and result.summary.count("RISK ") == 2


def test_only_the_replay_of_the_whole_check_is_strict() -> None:
    options = CheckOptions(["helm/shop"], strict=True)
    assert "--strict" in build_replay_command("argosy", options)
    assert "--strict" not in build_replay_command("argosy", options, [parse_planned("drain")])


def test_replicas_in_the_manifest_of_an_autoscaled_workload_are_a_risk() -> None:
    target = {"scaleTargetRef": {"kind": "Deployment", "name": "api"}}
    scaler = {"kind": "HorizontalPodAutoscaler", "metadata": {"name": "api"}, "spec": target}
    for name, spec, expected in (
        ("api", {"replicas": 1}, ["deployment/api"]),
        ("api", {}, []),
        ("db", {"replicas": 1}, []),
    ):
        workload = {"kind": "Deployment", "metadata": {"name": name}, "spec": spec}
        assert [each.workload for each in find_rendered_risks([scaler, workload])] == expected
