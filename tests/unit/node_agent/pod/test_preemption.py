"""Tests for which pods the kubelet preempts to admit a critical pod."""

import asyncio

import pytest

from argosy._kube.objects import conditions, meta
from argosy._kube.objects.types import JsonObject
from argosy.node_agent.pod.preemption import select_victims
from tests.support.scene import scene
from tests.unit.node_agent.node_world import World, make_pod, run_on_node

CRITICAL = 2_000_000_000


def pod_with_requests(name: str, cpu: str = "", priority: int = 0, *, guaranteed: bool = False) -> JsonObject:
    amounts = {"cpu": cpu, "memory": "1Mi"} if cpu else {}
    resources = {"requests": amounts, "limits": amounts if guaranteed else {}}
    pod = make_pod(
        name, containers=[{"name": "main", "image": "busybox:1", "resources": resources}], priority=priority
    )
    return {**pod, "metadata": {**pod["metadata"], "uid": name}, "status": {"phase": "Pending"}}


@pytest.mark.parametrize(
    ("cpu", "room_for_pods", "wanted"),
    [
        ("1", "110", ["small"]),
        ("2", "110", ["large"]),
        ("3", "110", ["large", "small"]),
        ("4", "110", ["small", "guaranteed"]),
        ("7", "110", None),
        ("", "5", ["idle"]),
        ("1", "5", ["small"]),
    ],
)
def test_preemption_picks_the_fewest_victims_lowest_qos_first(
    cpu: str, room_for_pods: str, wanted: list[str] | None
) -> None:
    others = [
        pod_with_requests("idle"),
        pod_with_requests("large", "2"),
        pod_with_requests("small", "1"),
        pod_with_requests("guaranteed", "3", guaranteed=True),
        pod_with_requests("equal", "2", CRITICAL),
    ]
    found = select_victims(
        pod_with_requests("new", cpu, CRITICAL), others, {"cpu": "8", "memory": "1Gi", "pods": room_for_pods}
    )
    assert (found and [meta.name(pod) for pod in found]) == wanted


@scene(run_on_node)
async def test_critical_pod_starts_after_its_victim_terminates(world: World) -> None:
    large = pod_with_requests("large", "3")
    large["metadata"]["annotations"] = {"fake.argosy.dev/stop-after-s": "20"}
    world.api.put("pods", large)
    await world.wait_for_ready("default/large")
    world.api.put("pods", pod_with_requests("important", "2", CRITICAL - 1))
    await world.wait_until(lambda: world.status("default/important").get("reason") == "OutOfcpu")
    world.api.put("pods", pod_with_requests("critical", "2", CRITICAL))
    await asyncio.sleep(15)
    assert len(world.runtime.sandboxes()) == 1, "not before the room is free"
    await world.wait_for_ready("default/critical")
    status = world.status("default/large")
    assert (status["phase"], status["reason"]) == ("Failed", "Preempting")
    assert world.events("Preempting") == [status["message"]] == ["Preempted in order to admit critical pod"]
    assert world.container("default/large")["state"]["terminated"]["exitCode"] == 143, "it had its time"
    target = conditions.get(world.pod("default/large") or {}, "DisruptionTarget") or {}
    assert (target["status"], target["reason"]) == ("True", "TerminationByKubelet")
    assert target["message"] == "Pod was preempted by Kubelet to accommodate a critical pod."


@scene(run_on_node)
async def test_no_preemption_for_a_critical_pod_that_cannot_run_anyway(world: World) -> None:
    world.api.put("pods", pod_with_requests("large", "3"))
    await world.wait_for_ready("default/large")
    elsewhere = pod_with_requests("elsewhere", "2", CRITICAL)
    elsewhere["spec"]["nodeSelector"] = {"disk": "ssd"}
    world.api.put("pods", elsewhere)
    world.api.put("pods", pod_with_requests("huge", "5", CRITICAL))
    await asyncio.sleep(40)
    phases = [world.status(f"default/{name}")["phase"] for name in ("large", "elsewhere", "huge")]
    assert phases == ["Running", "Failed", "Failed"]


def test_cluster_level_extended_resource_is_ignored() -> None:
    new = pod_with_requests("new", "1", CRITICAL)
    new["spec"]["containers"][0]["resources"]["requests"]["example.com/licence"] = "1"
    other = pod_with_requests("other", "1")
    assert select_victims(new, [other], {"cpu": "1", "memory": "1Gi", "pods": "110"}) == [other]
