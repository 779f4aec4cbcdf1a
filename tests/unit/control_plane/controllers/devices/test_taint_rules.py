"""Tests that DeviceTaintRules keep the scheduler from devices, evict pods and report their progress."""

import pytest

from argosy._kube.objects import conditions, meta
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.types import JsonObject
from tests.support.scene import scene
from tests.unit.argosy._kube.scheduling.devices.builders import (
    claim,
    device,
    device_request,
    pod_with_claims,
    resource_slice,
)
from tests.unit.control_plane.controllers.cluster import Cluster, run
from tests.unit.control_plane.scheduler.device_world import DeviceCluster

RULES = "devicetaintrules.resource.k8s.io"
TOLERATION = {"key": "hot", "operator": "Exists", "effect": "NoExecute"}


@pytest.fixture(autouse=True)
def _kubernetes_1_37(emulate) -> None:
    emulate("1.37")


def rule(effect: str, selector: JsonObject | None) -> JsonObject:
    spec = {"taint": {"key": "hot", "effect": effect}, **({} if selector is None else {"deviceSelector": selector})}
    return {"apiVersion": "resource.k8s.io/v1", "kind": "DeviceTaintRule", "metadata": {"name": "r"}, "spec": spec}


@scene(run)
async def test_scheduler_avoids_the_selected_devices_until_the_rule_goes(cluster: Cluster) -> None:
    tolerant = claim("tolerant", device_request(tolerations=[{"key": "hot", "operator": "Exists"}]))
    claims = [tolerant, claim("one", device_request()), claim("two", device_request())]
    devices = resource_slice("a", device("d0"), device("d1"), device("d2"))
    world = await DeviceCluster.start(cluster, rule("NoSchedule", {}), devices, *claims)
    await world.add(*(pod_with_claims(name, name) for name in ("tolerant", "one")))
    assert (await world.devices("tolerant"), await world.node_of("one")) == (["a/d0"], "")
    await world.add(rule("NoSchedule", {"pool": "a", "device": "d1"}), pod_with_claims("two", "two"))
    assert sorted([await world.devices("one"), await world.devices("two")]) == [[], ["a/d2"]]
    await cluster.delete(RULES, "r")
    await cluster.settle(15)
    assert sorted([await world.devices("one"), await world.devices("two")]) == [["a/d1"], ["a/d2"]]


@scene(run)
async def test_rule_previews_and_then_reports_its_evictions(cluster: Cluster) -> None:
    tolerations = {"never": [], "briefly": [{**TOLERATION, "tolerationSeconds": 60}], "always": [TOLERATION]}
    world = await DeviceCluster.start(
        cluster,
        resource_slice("a", *(device(f"d{at}") for at in range(4))),
        *(claim(name, device_request(tolerations=own)) for name, own in tolerations.items()),
        *(pod_with_claims(name, name) for name in tolerations),
    )

    async def state() -> tuple[list[str], str, str, str]:
        evicted = [name for name in tolerations if meta.is_deleting(await world.pod(name))]
        condition = conditions.get(await cluster.get(RULES, "r"), "EvictionInProgress")
        return evicted, condition["status"], condition["reason"], condition["message"].partition(" This")[0]

    for selector in (None, {"driver": "other.example.com"}):
        await world.add(rule("NoExecute", selector))
        assert await state() == ([], "False", "NotStarted", "")
    await world.add(rule("None", {"pool": "a"}), settle_s=100)
    preview = (
        "4 published devices selected. 3 allocated devices selected. "
        "2 pods would be evicted in 1 namespace if the effect was NoExecute."
    )
    assert await state() == ([], "False", "NoEffect", preview)
    # The toleration counts from the change of the effect.
    await cluster.patch(RULES, "r", {"spec": {"taint": {"effect": "NoExecute"}}})
    await cluster.settle(15)
    progress = "1 pod needs to be evicted in 1 namespace. 1 pod evicted since starting the controller."
    assert await state() == (["never"], "True", "PodsPendingEviction", progress)
    await cluster.settle(60)
    done = "2 pods evicted since starting the controller."
    assert await state() == (["never", "briefly"], "False", "Completed", done)


@scene(run)
async def test_deleting_a_rule_cancels_its_evictions(cluster: Cluster) -> None:
    patient = claim("p", device_request(tolerations=[{**TOLERATION, "tolerationSeconds": 60}]))
    objects = resource_slice("a", device("d0")), rule("NoExecute", {}), patient, pod_with_claims("p", "p")
    world = await DeviceCluster.start(cluster, *objects)
    assert conditions.is_true(await cluster.get(RULES, "r"), "EvictionInProgress")
    await cluster.delete(RULES, "r")
    await cluster.settle(90)
    assert not meta.is_deleting(await world.pod("p"))
    assert await cluster.events("DeviceTaintManagerEviction") == ["Cancelling deletion"]


@scene(run)
async def test_selector_and_taint_are_validated(cluster: Cluster) -> None:
    with pytest.raises(ApiError) as caught:
        await cluster.create(RULES, rule("PreferNoSchedule", {"driver": "", "pool": "A", "device": "a.b"}))
    fields = [cause["field"] for cause in caught.value.status["details"]["causes"]]
    assert fields == [*(f"spec.deviceSelector.{each}" for each in ("driver", "pool", "device")), "spec.taint.effect"]
