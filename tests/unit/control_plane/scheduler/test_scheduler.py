"""Tests for the whole scheduler against a fake API: placement, Events and error handling."""

import asyncio

import pytest

from argosy._base.host import Host
from argosy._kube.objects import conditions, errors, meta
from argosy._kube.objects.types import JsonObject
from argosy.control_plane.scheduler.scheduler import Scheduler
from tests.support.scene import scene
from tests.unit.control_plane.scheduler.world import FakeApi, node, pod, run

CORDON = {"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"}


def replica_set(name: str) -> JsonObject:
    return {
        "apiVersion": "apps/v1",
        "kind": "ReplicaSet",
        "metadata": {"name": name, "namespace": "default", "uid": f"rs-{name}"},
        "spec": {"selector": {"matchLabels": {"app": name}}},
    }


def owner(name: str) -> JsonObject:
    return {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": name, "uid": f"rs-{name}", "controller": True}


@scene(run)
async def test_replicaset_pods_are_spread_across_nodes(api: FakeApi, _scheduler: Scheduler, _host: Host) -> None:
    api.put("replicasets", replica_set("web"))
    for number in range(3):
        api.put("nodes", node(f"node-{number}"))
    for number in range(3):
        api.put("pods", pod(f"web-{number}", "250m", "256Mi", labels={"app": "web"}, owner=owner("web")))
    await asyncio.sleep(1)
    assert api.nodes_of_pods() == {"node-0": 1, "node-1": 1, "node-2": 1}
    assert sorted(api.event_texts("Scheduled")) == sorted(
        f"Successfully assigned default/web-{n} to {api.node_of(f'web-{n}')}" for n in range(3)
    )


@pytest.mark.parametrize(
    ("kind", "selector", "nodes"),
    [
        ("ReplicaSet", {"matchLabels": {"app": "web"}}, 3),
        ("StatefulSet", {"matchLabels": {"app": "web"}}, 3),
        ("ReplicationController", {"app": "web"}, 3),
        ("Unknown", {"app": "web"}, 1),
    ],
)
@scene(run)
async def test_pods_of_one_owner_are_spread_even_if_one_node_has_more_capacity(
    api: FakeApi, _scheduler: Scheduler, _host: Host, *, kind: str, selector: JsonObject, nodes: int
) -> None:
    made = {**replica_set("web"), "kind": kind, "spec": {"selector": selector}}
    api.put(f"{kind.lower()}s", made)
    for name, cpu in (("node-0", "64"), ("node-1", "4"), ("node-2", "4")):
        api.put("nodes", node(name, cpu=cpu))
    for number in range(3):
        of = {**owner("web"), "kind": kind}
        api.put("pods", pod(f"web-{number}", "250m", "256Mi", labels={"app": "web"}, owner=of))
    await asyncio.sleep(1)
    assert len(api.nodes_of_pods()) == nodes


@scene(run)
async def test_unschedulable_pod_reports_why_and_is_bound_once_it_fits(
    api: FakeApi, _scheduler: Scheduler, _host: Host
) -> None:
    api.put("nodes", node("small", cpu="1"))
    for number in range(2):
        api.put("nodes", node(f"tainted-{number}", taints=[{"key": "k", "value": "v", "effect": "NoSchedule"}]))
    api.put("pods", pod("big", "2"))
    await asyncio.sleep(0.5)
    said = (
        "0/3 nodes are available: 1 Insufficient cpu, 2 node(s) had untolerated taint(s). "
        "preemption: 0/3 nodes are available: 3 Preemption is not helpful for scheduling."
    )
    condition = conditions.get(api.pod("big"), "PodScheduled")
    assert condition is not None
    assert (condition["status"], condition["reason"], condition["message"]) == ("False", "Unschedulable", said)
    assert api.event_texts("FailedScheduling") == [said]
    assert api.node_of("big") == ""
    await asyncio.sleep(5)
    api.put("nodes", node("large"))
    await asyncio.sleep(0.5)
    assert api.node_of("big") == "large"
    assert conditions.is_true(api.pod("big"), "PodScheduled")


@scene(run)
async def test_pod_gets_failed_scheduling_when_there_are_no_nodes(
    api: FakeApi, _scheduler: Scheduler, _host: Host
) -> None:
    api.put("pods", pod("a"))
    await asyncio.sleep(1)
    assert api.event_texts("FailedScheduling") == ["no nodes available to schedule pods"]


@scene(run)
async def test_capacity_freed_by_other_pods_is_used(api: FakeApi, _scheduler: Scheduler, _host: Host) -> None:
    api.put("nodes", node("only", cpu="1"))
    api.put("pods", pod("first", "800m"))
    await asyncio.sleep(0.5)
    api.put("pods", pod("second", "800m"))
    await asyncio.sleep(3)
    assert (api.node_of("first"), api.node_of("second")) == ("only", "")
    api.put("pods", {**api.pod("first"), "status": {"phase": "Succeeded"}})
    await asyncio.sleep(0.5)
    assert api.node_of("second") == "only"


@scene(run, parallel_binds=8)
async def test_a_burst_never_overfills_a_node(api: FakeApi, scheduler: Scheduler, _host: Host) -> None:
    api.bind_takes_s = 0.05
    for number in range(5):
        api.put("nodes", node(f"n{number}", cpu="2", pods=30))
    for number in range(120):
        api.put("pods", pod(f"p{number}", "100m"))
    await asyncio.sleep(10)
    assert api.nodes_of_pods() == {f"n{number}": 20 for number in range(5)}
    assert 1 < api.most_bindings_at_once <= 8
    assert scheduler.queue.pending_counts["unschedulable"] == 20
    assert scheduler.placed_count == 100


@scene(run)
async def test_failed_binding_is_retried_and_its_reservation_released(
    api: FakeApi, scheduler: Scheduler, _host: Host
) -> None:
    api.put("nodes", node("only", cpu="1"))
    api.bind_failures = [errors.unavailable("away")]
    api.put("pods", pod("a", "1"))
    await asyncio.sleep(0.5)
    assert api.node_of("a") == ""
    assert scheduler.snapshot.node_of_pod("uid-a") == ""
    await asyncio.sleep(2)
    assert api.node_of("a") == "only"
    assert api.bindings == 2


@scene(run)
async def test_a_pod_that_is_gone_is_not_tried_again(api: FakeApi, scheduler: Scheduler, _host: Host) -> None:
    api.put("nodes", node("only", cpu="1"))
    api.bind_takes_s = 1.0
    api.put("pods", pod("a", "1"))
    await asyncio.sleep(0.5)
    api.remove("pods", "default/a")
    await asyncio.sleep(30)
    assert api.bindings == 1
    assert len(scheduler.queue) == 0
    assert scheduler.snapshot.pods_on_node("only") == []


@scene(run)
async def test_pod_recreated_during_binding_leaves_no_stale_state(
    api: FakeApi, scheduler: Scheduler, _host: Host
) -> None:
    api.put("nodes", node("only", cpu="1"))
    api.bind_takes_s = 1.0
    first, second = pod("a", "1"), pod("a", "1")
    second["metadata"]["uid"] = "another"
    api.put("pods", first)
    await asyncio.sleep(0.5)
    api.remove("pods", "default/a")
    api.put("pods", second)
    await asyncio.sleep(30)
    assert api.node_of("a") == "only" and [info.uid for info in scheduler.snapshot.pods_on_node("only")] == [
        "another"
    ]
    assert len(scheduler.queue) == 0 and not scheduler.queue._in_flight


@scene(run)
async def test_higher_priority_pod_is_scheduled_first(api: FakeApi, _scheduler: Scheduler, _host: Host) -> None:
    api.put("pods", pod("low", "600m"))
    api.put("pods", pod("high", "600m", priority=1000))
    await asyncio.sleep(20)
    api.put("nodes", node("only", cpu="1"))
    await asyncio.sleep(15)
    assert (api.node_of("low"), api.node_of("high")) == ("", "only")


@scene(run)
async def test_gated_deleted_and_foreign_pods_are_left_alone(api: FakeApi, scheduler: Scheduler, _host: Host) -> None:
    api.put("nodes", node("only"))
    api.put("pods", pod("gated", schedulingGates=[{"name": "wait"}]))
    api.put("pods", pod("foreign", schedulerName="mine"))
    dying = pod("dying")
    dying["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z"
    api.put("pods", dying)
    await asyncio.sleep(5)
    assert api.nodes_of_pods() == {}
    assert len(scheduler.queue) == 0
    api.put("pods", pod("gated"))
    await asyncio.sleep(1)
    assert api.node_of("gated") == "only"


@scene(run)
async def test_uncordoning_lets_pods_in(api: FakeApi, _scheduler: Scheduler, _host: Host) -> None:
    api.put("nodes", node("only", unschedulable=True, taints=[CORDON]))
    api.put("pods", pod("a"))
    await asyncio.sleep(30)
    assert api.node_of("a") == ""
    assert "1 node(s) were unschedulable" in api.event_texts("FailedScheduling")[0]
    api.put("nodes", node("only"))
    await asyncio.sleep(0.5)
    assert api.node_of("a") == "only"


@scene(run)
async def test_pods_bound_externally_are_accounted_on_their_nodes(
    api: FakeApi, scheduler: Scheduler, _host: Host
) -> None:
    api.put("nodes", node("n1", cpu="1"))
    api.put("pods", pod("a", "600m", nodeName="n1"))
    api.put("pods", pod("early", "600m", nodeName="n2"))
    await asyncio.sleep(0.5)
    api.put("nodes", node("n2", cpu="1"))
    await asyncio.sleep(0.5)
    api.put("pods", pod("b", "600m"))
    await asyncio.sleep(5)
    assert api.node_of("b") == ""
    assert [meta.name(info.pod) for info in scheduler.snapshot.pods_on_node("n2")] == ["early"]
    api.remove("pods", "default/early")
    await asyncio.sleep(5)
    assert api.node_of("b") == "n2"


@scene(run)
async def test_sidecars_count_in_scores_and_hold_their_host_ports(
    api: FakeApi, _scheduler: Scheduler, _host: Host
) -> None:
    sidecar = {
        "name": "s",
        "restartPolicy": "Always",
        "resources": {"requests": {"cpu": "3"}},
        "ports": [{"hostPort": 80}],
    }
    api.put("nodes", node("a"))
    api.put("nodes", node("b"))
    api.put("pods", pod("heavy", nodeName="a", initContainers=[sidecar]))
    api.put("pods", pod("light", "1", nodeName="b"))
    api.put("pods", pod("p"))
    api.put("pods", pod("port", ports=[{"hostPort": 80}], nodeSelector={"kubernetes.io/hostname": "a"}))
    await asyncio.sleep(1)
    assert api.node_of("p") == "b" and "1 node(s) didn't have free ports" in api.event_texts("FailedScheduling")[0]
