"""Tests the node groups that Nodes, Karpenter's NodePools and the selectors of pods imply."""

from typing import Any

import pytest

from argosy._faults.simulation.scenario import Scenario
from tests.unit.argosy._faults.simulation.inputs.samples import build, build_all, deployment, manifest, notes, write

TAINT = {"key": "gpu", "effect": "NoSchedule"}


def node(name: str, pool: str, zone: str = "a", label: str = "agentpool", **spec: Any) -> dict[str, Any]:
    labels = {label: pool, "topology.kubernetes.io/zone": zone, "kubernetes.io/hostname": name}
    status = {"capacity": {"cpu": "4"}, "allocatable": {"cpu": "3920m", "memory": "15Gi", "pods": "58"}}
    return {**manifest("v1", "Node", name, {"labels": labels}, **spec), "status": status}


def node_pool(cpus: int, **values: list[str]) -> dict[str, Any]:
    requirements = [{"key": key, "operator": "In", "values": listed} for key, listed in values.items()]
    template = {"spec": {"requirements": requirements}}
    return manifest("karpenter.sh/v1", "NodePool", "apps", limits={"cpu": cpus}, template=template)


def sizes(scenario: Scenario) -> dict[str, tuple[int, int, int]]:
    return {each.name: (each.min_size, each.initial_size, each.max_size) for each in scenario.node_groups}


DUMP = (
    deployment("web"),
    node("n1", "main"),
    node("n2", "main", "b", taints=[{"key": "DeletionCandidateOfClusterAutoscaler", "effect": "PreferNoSchedule"}]),
    node("n3", "main", "b"),
    node("n4", "main", unschedulable=True),
    node("n5", "GPU_1", taints=[TAINT]),
)


def test_nodes_become_groups_with_their_allocatable() -> None:
    scenario = build(*DUMP)
    main, gpu = scenario.node_groups
    assert (main.cpus, main.memory_bytes, main.max_pods, main.labels) == (3.92, 15 << 30, 58, {"agentpool": "main"})
    assert (main.zones, main.initial_zones, main.taints, gpu.taints) == (("a", "b"), ("a", "b", "b"), (), (TAINT,))
    assert notes(scenario.ignored) == "Node n4: It is cordoned."


@pytest.mark.parametrize(
    ("flags", "expected"),
    [
        ({}, {"main": (3, 3, 3), "gpu-1": (1, 1, 1)}),
        ({"nodes": "1:9"}, {"main": (1, 3, 9), "gpu-1": (1, 1, 1)}),
        ({"node_groups": ["gpu-1=2:4"]}, {"main": (3, 3, 3), "gpu-1": (2, 2, 4)}),
        ({"model": "nodeGroups: [{name: main, max: 2}]"}, {"main": (2, 2, 2), "gpu-1": (1, 1, 1)}),
        ({"node_groups": ["other=2:4"]}, {"other": (2, 2, 4)}),
    ],
)
def test_given_groups_change_or_replace_those_of_the_nodes(flags: dict[str, Any], expected: Any) -> None:
    assert sizes(build(*DUMP, **flags)) == expected


def test_a_variant_adds_a_group_to_those_of_the_nodes() -> None:
    _, variant = build_all(*DUMP, compare=[write("more.yaml", "nodeGroups: [{name: more, count: 1}]")])
    assert list(sizes(variant)) == ["main", "gpu-1", "more"]


def test_each_selected_pool_gets_a_group() -> None:
    terms = [{"matchExpressions": [{"key": "pool", "operator": "In", "values": ["c", "d"]}]}]
    affinity = {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": terms}}}
    apps = [deployment(name, nodeSelector={"pool": name}) for name in "abd"]
    scenario = build(*apps, deployment("c", affinity=affinity), nodes="2")
    assert [(each.labels["pool"], each.max_size) for each in scenario.node_groups] == [("a", 2), ("b", 2), ("d", 2)]


def test_a_node_pool_has_a_group_for_each_domain_within_its_limits() -> None:
    web = deployment("web", topologySpreadConstraints=[{"topologyKey": "rack"}])
    scenario = build(web, node_pool(20, rack=["1", "2"], **{"karpenter.sh/capacity-type": ["on-demand", "spot"]}))
    assert sizes(scenario) == {"apps": (1, 1, 3), "apps-2": (1, 1, 2)}
    assert [(each.labels["rack"], each.is_spot) for each in scenario.node_groups] == [("1", True), ("2", True)]
    assert "NodePool apps: The cluster autoscaler scales it in place of Karpenter" in notes(scenario.assumptions)


def test_a_node_pool_grows_from_its_nodes_and_adds_larger_ones_for_large_pods() -> None:
    cluster = deployment("web"), node_pool(24), node("n1", "apps", label="karpenter.sh/nodepool")
    assert sizes(build(*cluster)) == {"apps": (0, 1, 6)}
    large = deployment("large", container={"resources": {"limits": {"cpu": "8"}}})
    assert [each.cpus for each in build(*cluster, large).node_groups] == [3.92, 15.68]


def test_the_labels_of_nodes_choose_the_provider() -> None:
    cluster = deployment("web"), node("n1", "main", label="kubernetes.azure.com/agentpool")
    assert build(*cluster).metrics_resolution_s == 60
    assert build(*cluster, model="settings: {provider: upstream}").metrics_resolution_s == 15


def test_a_static_node_pool_has_a_fixed_size() -> None:
    assert sizes(build(deployment("web"), manifest("karpenter.sh/v1", "NodePool", "apps", replicas=2))) == {
        "apps": (2, 2, 2)
    }


def test_a_workload_that_no_node_pool_suits_is_in_doubt() -> None:
    scenario = build(deployment("web"), deployment("api", nodeSelector={"rack": "9"}), node_pool(8, rack=["1"]))
    assert list(sizes(scenario)) == ["apps", "default"]
    assert "No NodePool suits api," in scenario.doubts[0].reason
