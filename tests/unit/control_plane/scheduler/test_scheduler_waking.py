"""Tests for which cluster events requeue a pending pod. Without one, the pod waits five minutes."""

import asyncio
from collections.abc import Callable
from typing import Any

import pytest

from argosy.control_plane.scheduler.scheduler import Scheduler
from argosy.host import Host
from argosy.objects import conditions, errors
from argosy.objects.types import JsonObject
from tests.scene import scene
from tests.unit.control_plane.scheduler.framework.test_volume_claims import claim, storage_class, using, volume
from tests.unit.control_plane.scheduler.world import FakeApi, node, pod, run

ZONE = "topology.kubernetes.io/zone"
WEB = {"app": "web"}
SPREAD = [
    {"maxSkew": 1, "topologyKey": ZONE, "whenUnsatisfiable": "DoNotSchedule", "labelSelector": {"matchLabels": WEB}}
]
TAINT = [{"key": "closed", "effect": "NoSchedule"}]
GATE = [{"name": "example.com/wait"}]
REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"


def near(sort: str) -> JsonObject:
    return {sort: {REQUIRED: [{"labelSelector": {"matchLabels": WEB}, "topologyKey": "kubernetes.io/hostname"}]}}


def only(*names: str) -> JsonObject:
    terms = [{"matchFields": [{"key": "metadata.name", "operator": "In", "values": [name]}]} for name in names]
    return {"nodeAffinity": {REQUIRED: {"nodeSelectorTerms": terms}}}


def nominated(obj: JsonObject, node_name: str) -> JsonObject:
    return {**obj, "status": {"phase": "Pending", "nominatedNodeName": node_name}}


def leaving(obj: JsonObject) -> JsonObject:
    return {**obj, "metadata": {**obj["metadata"], "deletionTimestamp": "2027-01-01T00:00:00Z"}}


def put(obj: JsonObject) -> Callable[[FakeApi], object]:
    return lambda api: api.put(f"{obj['kind'].lower()}s", obj)


def gone(plural: str, key: str) -> Callable[[FakeApi], object]:
    return lambda api: api.remove(plural, key)


A, FULL_B = node("a", labels={ZONE: "1"}), node("b", pods=0, labels={ZONE: "2"})
UNEVEN = [A, FULL_B, pod("web", labels=WEB, nodeName="a")]
SPREADS = {"labels": WEB, "topologySpreadConstraints": SPREAD}
HONOURS = {"labels": WEB, "topologySpreadConstraints": [{**SPREAD[0], "nodeTaintsPolicy": "Honor"}]}
CORDONED = node("a", unschedulable=True)
KEPT = {"priority": 9, "preemptionPolicy": "Never", "schedulingGates": GATE}
KEPT_FOR = nominated(pod("first", "4", **KEPT), "a")
CASES: dict[str, tuple[list[JsonObject], dict[str, Any], Callable[[FakeApi], object]]] = {
    "spread: the emptier zone's node is deleted": (UNEVEN, SPREADS, gone("nodes", "b")),
    "spread: that node leaves its zone": (UNEVEN, SPREADS, put(node("b", pods=0))),
    "spread: that node is tainted": (UNEVEN, HONOURS, put({**FULL_B, "spec": {"taints": TAINT}})),
    "spread: a pod comes to that zone": (UNEVEN, SPREADS, put(pod("other", labels=WEB, nodeName="b"))),
    "spread: a pod leaves the group": (UNEVEN, SPREADS, put(pod("web", nodeName="a"))),
    "spread: a pod begins to end": (UNEVEN, SPREADS, put(leaving(UNEVEN[2]))),
    "spread: the pod itself leaves the group": (UNEVEN, SPREADS, put(pod("p", topologySpreadConstraints=SPREAD))),
    "a node is uncordoned": ([CORDONED], {}, put(A)),
    "the pod comes to tolerate that": ([CORDONED], {}, put(pod("p", tolerations=[{"operator": "Exists"}]))),
    "a new node loses its taint": ([node("a", taints=TAINT), node("b", cpu="1")], {"cpu": "2"}, put(A)),
    "a node gets the label": ([node("a")], {"nodeSelector": {ZONE: "1"}}, put(A)),
    "the node that it names comes": ([node("b")], {"affinity": only("a")}, put(A)),
    "the node that it names gets room": ([node("b"), node("a", pods=0)], {"affinity": only("a")}, put(A)),
    "of the nodes that it names, the one that exists gets room": (
        [node("b"), node("a", pods=0)],
        {"affinity": only("absent", "a")},
        put(A),
    ),
    "affinity: a pod gets the label": (
        [A, pod("x", nodeName="a")],
        {"affinity": near("podAffinity")},
        put(pod("x", labels=WEB, nodeName="a")),
    ),
    "anti-affinity: a pod loses the label": (
        UNEVEN,
        {"affinity": near("podAntiAffinity")},
        put(pod("web", nodeName="a")),
    ),
    "anti-affinity: who shuns it is deleted": (
        [A, pod("x", nodeName="a", affinity=near("podAntiAffinity"))],
        {"labels": WEB},
        gone("pods", "default/x"),
    ),
    "a nominated pod is deleted": (
        [A, {**KEPT_FOR, "spec": {**pod("first", "5")["spec"], "priority": 9, "preemptionPolicy": "Never"}}],
        {"cpu": "1"},
        gone("pods", "default/first"),
    ),
    "a nominated pod is bound elsewhere": ([A, KEPT_FOR], {"cpu": "1"}, put(pod("first", "4", nodeName="b"))),
    "a pod is nominated elsewhere": ([A, KEPT_FOR], {"cpu": "1"}, put(nominated(KEPT_FOR, "b"))),
    "a pod is nominated no longer": ([A, KEPT_FOR], {"cpu": "1"}, put(nominated(KEPT_FOR, ""))),
    "a nominated pod loses the label": (
        [A, nominated(pod("first", labels=WEB, **KEPT), "a")],
        {"affinity": near("podAntiAffinity")},
        put(nominated(pod("first", **KEPT), "a")),
    ),
}


@pytest.mark.parametrize("case", CASES)
@scene(run)
async def test_unschedulable_pod_is_requeued_by_a_relevant_cluster_event(
    api: FakeApi, _scheduler: Scheduler, _host: Host, *, case: str
) -> None:
    there, spec, change = CASES[case]
    for obj in there:
        put(obj)(api)
    await asyncio.sleep(1)
    api.put("pods", pod("p", **spec))
    await asyncio.sleep(30)
    assert api.where("p") == ""
    change(api)
    await asyncio.sleep(0.1)
    assert api.where("p") == "a"


@scene(run)
async def test_a_new_volume_wakes_the_pod_that_it_suits(api: FakeApi, _scheduler: Scheduler, _host: Host) -> None:
    api.put("nodes", A)
    api.put("storageclasses", storage_class("local"))
    api.put("persistentvolumeclaims", claim("data"))
    api.put("pods", using("p", "data"))
    await asyncio.sleep(30)
    api.put("persistentvolumes", volume("disk", "a"))
    await asyncio.sleep(0.1)
    assert api.objects["persistentvolumes", "disk"]["spec"]["claimRef"]["name"] == "data"


@pytest.mark.parametrize("end", [gone("pods", "default/slow"), lambda api: api.put("pods", leaving(api.pod("slow")))])
@scene(run)
async def test_pod_deleted_during_binding_releases_its_reservation(
    api: FakeApi, _scheduler: Scheduler, _host: Host, *, end: Callable[[FakeApi], object]
) -> None:
    api.put("nodes", A)
    api.put("storageclasses", storage_class("local", provisioner="example.com/slow"))
    api.put("persistentvolumeclaims", claim("data"))
    api.put("pods", using("slow", "data", cpu="4"))
    api.put("pods", pod("p", "4"))
    await asyncio.sleep(30)
    assert api.where("p") == ""
    end(api)
    await asyncio.sleep(0.1)
    assert api.where("p") == "a"


@scene(run)
async def test_pod_is_retried_after_an_error_without_a_cluster_event(
    api: FakeApi, _scheduler: Scheduler, _host: Host
) -> None:
    api.put("nodes", CORDONED)
    api.put("pods", pod("p"))
    await asyncio.sleep(30)
    api.bind_failures.append(errors.internal("the store is away"))
    api.put("nodes", A)
    await asyncio.sleep(2.1)
    assert (api.where("p"), api.bindings) == ("a", 2)


@scene(run, pod_max_backoff_s=0.0)
async def test_zero_max_backoff_disables_backoff(api: FakeApi, _scheduler: Scheduler, _host: Host) -> None:
    api.put("pods", pod("p"))
    await asyncio.sleep(0.01)
    api.put("nodes", A)
    await asyncio.sleep(0.01)
    assert api.where("p") == "a"


async def full(api: FakeApi, *names: str) -> None:
    """Create nodes that are each filled by one pod, which terminates gracefully."""
    api.graceful = True
    for name in names:
        api.put("nodes", node(name))
        api.put("pods", pod(f"on-{name}", "4", nodeName=name, priority=names.index(name)))
    await asyncio.sleep(1)


@scene(run)
async def test_preemptor_is_not_retried_while_its_victims_are_being_deleted(
    api: FakeApi, _scheduler: Scheduler, _host: Host
) -> None:
    await full(api, "a", "b")
    api.delete_takes_s = 60
    api.put("pods", pod("p", "4", priority=9))
    for number in range(3):
        await asyncio.sleep(15)
        api.put("nodes", node(f"small-{number}", cpu="1"))
    await asyncio.sleep(1)
    assert len(api.event_texts("FailedScheduling")) == 1
    await asyncio.sleep(200)
    assert api.deletions == ["on-a"]


@scene(run)
async def test_capacity_appearing_during_victim_deletion_is_used(
    api: FakeApi, _scheduler: Scheduler, _host: Host
) -> None:
    await full(api, "a")
    api.delete_takes_s = 20
    api.put("pods", pod("p", "4", priority=9))
    await asyncio.sleep(5)
    api.put("nodes", node("new"))
    await asyncio.sleep(17)
    assert api.where("p") == "new"


@pytest.mark.parametrize("change", [gone("nodes", "a"), put(node("a", taints=TAINT))])
@scene(run)
async def test_preemptor_does_not_wait_for_victims_on_a_node_it_can_no_longer_use(
    api: FakeApi, _scheduler: Scheduler, _host: Host, *, change: Callable[[FakeApi], object]
) -> None:
    await full(api, "a", "b")
    api.put("pods", pod("p", "4", priority=9))
    await asyncio.sleep(30)
    assert api.deletions == ["on-a"]
    change(api)
    await asyncio.sleep(1)
    assert api.deletions == ["on-a", "on-b"]


@scene(run)
async def test_pod_with_a_missing_pvc_preempts_nothing(api: FakeApi, _scheduler: Scheduler, _host: Host) -> None:
    await full(api, "a")
    api.put("pods", using("p", "data", cpu="4", priority=9))
    await asyncio.sleep(30)
    assert not api.deletions
    assert (conditions.get(api.pod("p"), "PodScheduled") or {})["message"] == (
        '0/1 nodes are available: persistentvolumeclaim "data" not found. '
        "preemption: 0/1 nodes are available: 1 Preemption is not helpful for scheduling."
    )
