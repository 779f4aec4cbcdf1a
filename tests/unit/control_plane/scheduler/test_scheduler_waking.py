"""Tests for which cluster events requeue a pending pod. Without one, the pod waits five minutes."""

import asyncio
from collections.abc import Callable
from typing import Any

import pytest

from argosy._base.host import Host
from argosy._kube.objects import conditions, errors
from argosy._kube.objects.types import JsonObject
from argosy.control_plane.scheduler.scheduler import Scheduler
from tests.support.scene import scene
from tests.unit.control_plane.scheduler.framework.test_volume_claims import (
    make_pvc,
    pod_with_pvcs,
    storage_class,
    volume,
)
from tests.unit.control_plane.scheduler.world import FakeApi, node, pod, run

ZONE = "topology.kubernetes.io/zone"
WEB = {"app": "web"}
SPREAD = [
    {"maxSkew": 1, "topologyKey": ZONE, "whenUnsatisfiable": "DoNotSchedule", "labelSelector": {"matchLabels": WEB}}
]
TAINT = [{"key": "closed", "effect": "NoSchedule"}]
GATE = [{"name": "example.com/wait"}]
REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"


def web_affinity(sort: str) -> JsonObject:
    return {sort: {REQUIRED: [{"labelSelector": {"matchLabels": WEB}, "topologyKey": "kubernetes.io/hostname"}]}}


def node_name_affinity(*names: str) -> JsonObject:
    terms = [{"matchFields": [{"key": "metadata.name", "operator": "In", "values": [name]}]} for name in names]
    return {"nodeAffinity": {REQUIRED: {"nodeSelectorTerms": terms}}}


def with_nomination(obj: JsonObject, node_name: str) -> JsonObject:
    return {**obj, "status": {"phase": "Pending", "nominatedNodeName": node_name}}


def as_terminating(obj: JsonObject) -> JsonObject:
    return {**obj, "metadata": {**obj["metadata"], "deletionTimestamp": "2027-01-01T00:00:00Z"}}


def put(obj: JsonObject) -> Callable[[FakeApi], object]:
    return lambda api: api.put(f"{obj['kind'].lower()}s", obj)


def remove_action(plural: str, key: str) -> Callable[[FakeApi], object]:
    return lambda api: api.remove(plural, key)


A, FULL_B = node("a", labels={ZONE: "1"}), node("b", pods=0, labels={ZONE: "2"})
UNEVEN = [A, FULL_B, pod("web", labels=WEB, nodeName="a")]
SPREADS = {"labels": WEB, "topologySpreadConstraints": SPREAD}
HONOURS = {"labels": WEB, "topologySpreadConstraints": [{**SPREAD[0], "nodeTaintsPolicy": "Honor"}]}
CORDONED = node("a", unschedulable=True)
NOMINATED_SPEC = {"priority": 9, "preemptionPolicy": "Never", "schedulingGates": GATE}
NOMINATED_POD = with_nomination(pod("first", "4", **NOMINATED_SPEC), "a")
CASES: dict[str, tuple[list[JsonObject], dict[str, Any], Callable[[FakeApi], object]]] = {
    "spread: the emptier zone's node is deleted": (UNEVEN, SPREADS, remove_action("nodes", "b")),
    "spread: that node leaves its zone": (UNEVEN, SPREADS, put(node("b", pods=0))),
    "spread: that node is tainted": (UNEVEN, HONOURS, put({**FULL_B, "spec": {"taints": TAINT}})),
    "spread: a pod comes to that zone": (UNEVEN, SPREADS, put(pod("other", labels=WEB, nodeName="b"))),
    "spread: a pod leaves the group": (UNEVEN, SPREADS, put(pod("web", nodeName="a"))),
    "spread: a pod begins to end": (UNEVEN, SPREADS, put(as_terminating(UNEVEN[2]))),
    "spread: the pod itself leaves the group": (UNEVEN, SPREADS, put(pod("p", topologySpreadConstraints=SPREAD))),
    "a node is uncordoned": ([CORDONED], {}, put(A)),
    "the pod comes to tolerate that": ([CORDONED], {}, put(pod("p", tolerations=[{"operator": "Exists"}]))),
    "a new node loses its taint": ([node("a", taints=TAINT), node("b", cpu="1")], {"cpu": "2"}, put(A)),
    "a node gets the label": ([node("a")], {"nodeSelector": {ZONE: "1"}}, put(A)),
    "the node that it names comes": ([node("b")], {"affinity": node_name_affinity("a")}, put(A)),
    "the node that it names gets room": (
        [node("b"), node("a", pods=0)],
        {"affinity": node_name_affinity("a")},
        put(A),
    ),
    "of the nodes that it names, the one that exists gets room": (
        [node("b"), node("a", pods=0)],
        {"affinity": node_name_affinity("absent", "a")},
        put(A),
    ),
    "affinity: a pod gets the label": (
        [A, pod("x", nodeName="a")],
        {"affinity": web_affinity("podAffinity")},
        put(pod("x", labels=WEB, nodeName="a")),
    ),
    "anti-affinity: a pod loses the label": (
        UNEVEN,
        {"affinity": web_affinity("podAntiAffinity")},
        put(pod("web", nodeName="a")),
    ),
    "anti-affinity: who shuns it is deleted": (
        [A, pod("x", nodeName="a", affinity=web_affinity("podAntiAffinity"))],
        {"labels": WEB},
        remove_action("pods", "default/x"),
    ),
    "a nominated pod is deleted": (
        [A, {**NOMINATED_POD, "spec": {**pod("first", "5")["spec"], "priority": 9, "preemptionPolicy": "Never"}}],
        {"cpu": "1"},
        remove_action("pods", "default/first"),
    ),
    "a nominated pod is bound elsewhere": ([A, NOMINATED_POD], {"cpu": "1"}, put(pod("first", "4", nodeName="b"))),
    "a pod is nominated elsewhere": ([A, NOMINATED_POD], {"cpu": "1"}, put(with_nomination(NOMINATED_POD, "b"))),
    "a pod is nominated no longer": ([A, NOMINATED_POD], {"cpu": "1"}, put(with_nomination(NOMINATED_POD, ""))),
    "a nominated pod loses the label": (
        [A, with_nomination(pod("first", labels=WEB, **NOMINATED_SPEC), "a")],
        {"affinity": web_affinity("podAntiAffinity")},
        put(with_nomination(pod("first", **NOMINATED_SPEC), "a")),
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
    assert api.node_of("p") == ""
    change(api)
    await asyncio.sleep(0.1)
    assert api.node_of("p") == "a"


@scene(run)
async def test_a_new_volume_wakes_the_pod_that_it_suits(api: FakeApi, _scheduler: Scheduler, _host: Host) -> None:
    api.put("nodes", A)
    api.put("storageclasses", storage_class("local"))
    api.put("persistentvolumeclaims", make_pvc("data"))
    api.put("pods", pod_with_pvcs("p", "data"))
    await asyncio.sleep(30)
    api.put("persistentvolumes", volume("disk", "a"))
    await asyncio.sleep(0.1)
    assert api.objects["persistentvolumes", "disk"]["spec"]["claimRef"]["name"] == "data"


@pytest.mark.parametrize(
    "end", [remove_action("pods", "default/slow"), lambda api: api.put("pods", as_terminating(api.pod("slow")))]
)
@scene(run)
async def test_pod_deleted_during_binding_releases_its_reservation(
    api: FakeApi, _scheduler: Scheduler, _host: Host, *, end: Callable[[FakeApi], object]
) -> None:
    api.put("nodes", A)
    api.put("storageclasses", storage_class("local", provisioner="example.com/slow"))
    api.put("persistentvolumeclaims", make_pvc("data"))
    api.put("pods", pod_with_pvcs("slow", "data", cpu="4"))
    api.put("pods", pod("p", "4"))
    await asyncio.sleep(30)
    assert api.node_of("p") == ""
    end(api)
    await asyncio.sleep(0.1)
    assert api.node_of("p") == "a"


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
    assert (api.node_of("p"), api.bindings) == ("a", 2)


@scene(run, pod_max_backoff_s=0.0)
async def test_zero_max_backoff_disables_backoff(api: FakeApi, _scheduler: Scheduler, _host: Host) -> None:
    api.put("pods", pod("p"))
    await asyncio.sleep(0.01)
    api.put("nodes", A)
    await asyncio.sleep(0.01)
    assert api.node_of("p") == "a"


async def create_full_nodes(api: FakeApi, *names: str) -> None:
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
    await create_full_nodes(api, "a", "b")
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
    await create_full_nodes(api, "a")
    api.delete_takes_s = 20
    api.put("pods", pod("p", "4", priority=9))
    await asyncio.sleep(5)
    api.put("nodes", node("new"))
    await asyncio.sleep(17)
    assert api.node_of("p") == "new"


@pytest.mark.parametrize("change", [remove_action("nodes", "a"), put(node("a", taints=TAINT))])
@scene(run)
async def test_preemptor_does_not_wait_for_victims_on_a_node_it_can_no_longer_use(
    api: FakeApi, _scheduler: Scheduler, _host: Host, *, change: Callable[[FakeApi], object]
) -> None:
    await create_full_nodes(api, "a", "b")
    api.put("pods", pod("p", "4", priority=9))
    await asyncio.sleep(30)
    assert api.deletions == ["on-a"]
    change(api)
    await asyncio.sleep(1)
    assert api.deletions == ["on-a", "on-b"]


@scene(run)
async def test_pod_with_a_missing_pvc_preempts_nothing(api: FakeApi, _scheduler: Scheduler, _host: Host) -> None:
    await create_full_nodes(api, "a")
    api.put("pods", pod_with_pvcs("p", "data", cpu="4", priority=9))
    await asyncio.sleep(30)
    assert not api.deletions
    assert (conditions.get(api.pod("p"), "PodScheduled") or {})["message"] == (
        '0/1 nodes are available: persistentvolumeclaim "data" not found. '
        "preemption: 0/1 nodes are available: 1 Preemption is not helpful for scheduling."
    )
