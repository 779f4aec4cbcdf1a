"""Tests for nodes that stop sending heartbeats: conditions, taints, eviction timing and rate, and recovery."""

import asyncio
from typing import Any

import pytest

from argosy._base.well_known import ZONE_LABEL
from argosy._kube.objects import conditions, meta
from argosy._kube.objects.times import rfc3339, rfc3339_micro
from argosy._kube.objects.types import JsonObject
from argosy._kube.scheduling.taints import NODE_DOWN_TAINTS
from argosy.control_plane.controllers.config import Config
from argosy.control_plane.controllers.node import health
from tests.support.scene import scene
from tests.unit.control_plane.controllers.world import World, pod, ready_status, run

NAMES = ("node-lifecycle-controller", "taint-eviction-controller")
TOLERATIONS = [
    {"key": key, "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 300} for key in NODE_DOWN_TAINTS
]


class FakeNodes:
    """Fake nodes that renew their Leases unless they are listed in `silent`."""

    def __init__(self, world: World, *names: str, zone: str = "") -> None:
        self.world = world
        self.silent: set[str] = set()
        for name in names:
            labels = {ZONE_LABEL: zone} if zone else {}
            node = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": name, "labels": labels}, "spec": {}}
            world.api.put("nodes", node)
            self.report_conditions(name, "True")
            world.start(self._beat(name))

    def report_conditions(self, name: str, ready: str, **others: str) -> None:
        now = rfc3339(self.world.host.clock.now())
        found = [
            {"type": type_, "status": status, "lastHeartbeatTime": now, "lastTransitionTime": now}
            for type_, status in {"Ready": ready, **others}.items()
        ]
        self.world.api.change("nodes", name, {"status": {"conditions": found}})

    async def _beat(self, name: str) -> None:
        while True:
            if name not in self.silent:
                lease = {
                    "kind": "Lease",
                    "metadata": {"name": name, "namespace": "kube-node-lease"},
                    "spec": {"holderIdentity": name, "renewTime": rfc3339_micro(self.world.host.clock.now())},
                }
                self.world.api.put("leases", lease)
            await asyncio.sleep(10)


def get_node(world: World, name: str) -> JsonObject:
    found = world.api.one("nodes", name)
    assert found is not None
    return found


def taints(world: World, name: str) -> list[tuple[str, str]]:
    return [
        (each["key"].removeprefix("node.kubernetes.io/"), each["effect"])
        for each in health.node_taints(get_node(world, name))
    ]


def ready_pod(world: World, name: str, node: str, **spec: Any) -> JsonObject:
    return pod(name, node=node, spec={"tolerations": TOLERATIONS, **spec}, **ready_status(world.host))


def test_default_periods_and_rates_match_upstream() -> None:
    config = Config(api_servers=("a",))
    assert (config.node_monitor_period, config.node_monitor_grace_period, config.node_startup_grace_period) == (
        5,
        50,
        60,
    )
    assert (config.node_eviction_rate, config.secondary_node_eviction_rate) == (0.1, 0.01)
    assert (config.unhealthy_zone_threshold, config.large_cluster_size_threshold) == (0.55, 50)
    assert (config.leader_elect_lease_duration, config.leader_elect_renew_deadline) == (15, 10)
    assert (config.terminated_pod_gc_threshold, config.leader_elect_retry_period) == (12500, 2)


@scene(run)
async def test_unresponsive_node_is_tainted_and_pods_evicted_after_their_toleration(
    world: World,
) -> None:
    fleet = FakeNodes(world, "a", "b", "c")
    world.start_controllers(*NAMES)
    world.api.put("pods", ready_pod(world, "patient", "a"))
    world.api.put("pods", ready_pod(world, "steadfast", "a", tolerations=[{"operator": "Exists"}]))
    world.api.put("pods", ready_pod(world, "hasty", "a", tolerations=[]))
    world.api.put("pods", ready_pod(world, "elsewhere", "b"))
    await world.settle(120)
    assert [taints(world, name) for name in "abc"] == [[], [], []]
    fleet.silent.add("a")
    await world.settle(35)
    assert health.ready_status(get_node(world, "a")) == "True"
    await world.settle(20)
    ready = conditions.get(get_node(world, "a"), "Ready")
    assert ready is not None
    assert (ready["status"], ready["reason"], ready["message"]) == (
        "Unknown", "NodeStatusUnknown", "Kubelet stopped posting node status.",
    )  # fmt: skip
    assert taints(world, "a") == [("unreachable", "NoSchedule"), ("unreachable", "NoExecute")]
    assert world.events("NodeNotReady")[0] == "Node a status is now: NodeNotReady"
    patient = world.api.one("pods", "default/patient")
    assert patient is not None and not conditions.is_true(patient, "Ready")
    hasty = world.api.one("pods", "default/hasty")
    assert hasty is not None and meta.is_deleting(hasty)
    target = conditions.get(hasty, "DisruptionTarget")
    assert target is not None and target["reason"] == "DeletionByTaintManager"
    await world.settle(270)
    assert not meta.is_deleting(patient)
    await world.settle(30)
    deleting = [meta.name(each) for each in world.api.all("pods") if meta.is_deleting(each)]
    assert sorted(deleting) == ["hasty", "patient"]
    elsewhere = world.api.one("pods", "default/elsewhere")
    assert elsewhere is not None and conditions.is_true(elsewhere, "Ready")


@scene(run)
async def test_recovered_node_is_untainted_and_keeps_its_pods(world: World) -> None:
    fleet = FakeNodes(world, "a", "b", "c")
    world.start_controllers(*NAMES)
    world.api.put("pods", ready_pod(world, "web", "a"))
    await world.settle(60)
    fleet.silent.add("a")
    await world.settle(100)
    assert taints(world, "a") == [("unreachable", "NoSchedule"), ("unreachable", "NoExecute")]
    fleet.silent.clear()
    fleet.report_conditions("a", "True")
    await world.settle(600)
    assert taints(world, "a") == []
    web = world.api.one("pods", "default/web")
    assert web is not None and not meta.is_deleting(web)
    assert world.events("TaintManagerEviction") == ["Cancelling deletion of Pod default/web"]


@scene(run)
async def test_not_ready_and_unreachable_taints_follow_the_ready_condition(world: World) -> None:
    fleet = FakeNodes(world, "a", "b", "c")
    world.start_controllers(*NAMES)
    await world.settle(60)
    fleet.report_conditions("a", "False", MemoryPressure="True")
    await world.settle(20)
    assert sorted(taints(world, "a")) == [
        ("memory-pressure", "NoSchedule"), ("not-ready", "NoExecute"), ("not-ready", "NoSchedule"),
    ]  # fmt: skip
    fleet.silent.add("a")
    await world.settle(60)
    assert sorted(taints(world, "a")) == [("unreachable", "NoExecute"), ("unreachable", "NoSchedule")]


@scene(run)
async def test_cordon_adds_the_unschedulable_taint_and_keeps_other_taints(world: World) -> None:
    FakeNodes(world, "a")
    mine = [{"key": "dedicated", "value": "x", "effect": "NoSchedule"}]
    world.api.change("nodes", "a", {"spec": {"unschedulable": True, "taints": mine}})
    world.start_controllers(*NAMES)
    await world.settle(10)
    assert taints(world, "a") == [("dedicated", "NoSchedule"), ("unschedulable", "NoSchedule")]
    world.api.change("nodes", "a", {"spec": {"unschedulable": None}})
    await world.settle(10)
    assert taints(world, "a") == [("dedicated", "NoSchedule")]


@scene(run)
async def test_node_that_never_reports_is_marked_after_the_startup_grace_period(world: World) -> None:
    FakeNodes(world, "a", "b")
    world.api.put("nodes", {"kind": "Node", "metadata": {"name": "new"}, "spec": {}})
    world.start_controllers(*NAMES)
    await world.settle(55)
    assert conditions.get(get_node(world, "new"), "Ready") is None
    await world.settle(15)
    ready = conditions.get(get_node(world, "new"), "Ready")
    assert ready is not None and ready["reason"] == "NodeStatusNeverUpdated"


@scene(run)
async def test_node_evictions_are_rate_limited(world: World) -> None:
    names = [f"n{number}" for number in range(8)]
    fleet = FakeNodes(world, *names)
    world.start_controllers(*NAMES)
    await world.settle(60)
    fleet.silent |= {"n0", "n1", "n2"}
    for _ in range(100):
        await world.settle(1)
        if all(health.ready_status(get_node(world, name)) == "Unknown" for name in sorted(fleet.silent)):
            break
    evicted = []
    for _ in range(4):
        evicted.append(sum(("unreachable", "NoExecute") in taints(world, name) for name in names))
        await world.settle(10)
    assert evicted[0] <= 1
    assert evicted == sorted(evicted)
    assert evicted[-1] == 3


@scene(run)
async def test_no_pods_are_evicted_when_all_nodes_are_unreachable(world: World) -> None:
    fleet = FakeNodes(world, "a", "b", "c")
    world.start_controllers(*NAMES)
    world.api.put("pods", ready_pod(world, "hasty", "a", tolerations=[]))
    await world.settle(60)
    fleet.silent |= {"a", "b", "c"}
    await world.settle(600)
    assert [taints(world, name) for name in "abc"] == [[("unreachable", "NoSchedule")]] * 3
    hasty = world.api.one("pods", "default/hasty")
    assert hasty is not None and not meta.is_deleting(hasty)
    fleet.silent -= {"b", "c"}
    fleet.report_conditions("b", "True")
    fleet.report_conditions("c", "True")
    await world.settle(120)
    assert [taints(world, name) for name in "bc"] == [[], []]
    assert ("unreachable", "NoExecute") in taints(world, "a")


@scene(run)
async def test_node_whose_conditions_were_removed_is_still_monitored(world: World) -> None:
    fleet = FakeNodes(world, "a", "b", "c")
    world.start_controllers(*NAMES)
    await world.settle(20)
    world.api.change("nodes", "c", {"status": {"conditions": None}})
    await world.settle(20)
    fleet.silent.add("c")
    await world.settle(120)
    ready = conditions.get(get_node(world, "c"), "Ready")
    assert ready is not None and ready["status"] == "Unknown"


@pytest.mark.parametrize("upstream_timing", [False, True])
@scene(run)
async def test_upstream_timing_adds_the_no_execute_taint_a_monitor_period_later(
    world: World, *, upstream_timing: bool
) -> None:
    fleet = FakeNodes(world, "a", "b", "c")
    world.start_controllers(*NAMES, upstream_timing=upstream_timing)
    await world.settle()
    fleet.report_conditions("a", "False")
    await world.settle(4)
    assert (("not-ready", "NoExecute") in taints(world, "a")) != upstream_timing
    await world.settle(2)
    assert ("not-ready", "NoExecute") in taints(world, "a")
