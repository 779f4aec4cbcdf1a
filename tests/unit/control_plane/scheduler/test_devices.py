"""Tests for scheduling pods with ResourceClaims, from template to allocation and release."""

import pytest

from argosy._kube.objects import conditions, meta
from argosy._kube.objects.types import JsonObject
from argosy._kube.scheduling.devices import allocator, claims
from argosy.control_plane.autoscaler.nodes.simulation import ClusterSimulation
from argosy.control_plane.scheduler.framework.pod_info import PodInfo
from tests.support.scene import scene
from tests.unit.argosy._kube.scheduling.devices.builders import (
    DRIVER,
    attribute_selector,
    claim,
    device,
    device_class,
    device_request,
    pod_with_claims,
    resource_slice,
    template,
)
from tests.unit.control_plane.controllers.cluster import Cluster, run
from tests.unit.control_plane.scheduler.device_world import CLAIMS, DeviceCluster
from tests.unit.control_plane.scheduler.world import node

GPU = "example.com/gpu"


def node_selector(name: str) -> JsonObject:
    return {"nodeSelector": {"kubernetes.io/hostname": name}}


@scene(run)
async def test_burst_of_pods_never_shares_a_device_and_the_rest_wait(cluster: Cluster) -> None:
    slices = [resource_slice(name, "d0", "d1", "d2", node=name) for name in "ab"]
    world = await DeviceCluster.start(
        cluster, *slices, template("one"), *(pod_with_claims(f"p{at}", "t:one") for at in range(7))
    )
    held = {name: await world.devices(name) for name in (f"p{at}" for at in range(7))}
    assert sorted(each for own in held.values() for each in own) == [f"{n}/d{at}" for n in "ab" for at in range(3)]
    assert all([await world.node_of(name) == own[0][0] for name, own in held.items() if own])
    [last] = [name for name, own in held.items() if not own]
    assert (await world.scheduling_message(last)).startswith(
        "0/2 nodes are available: 2 cannot allocate all claims. preemption: "
    )
    first = next(name for name in held if name != last)
    await world.finish(first)
    assert await world.devices(last) == held[first]
    assert len(await cluster.list(CLAIMS)) == 6


@scene(run)
async def test_pod_is_retried_when_its_claim_class_and_devices_appear(cluster: Cluster) -> None:
    world = await DeviceCluster.start(cluster, pod_with_claims("p", "c"))
    assert (await world.scheduling_message("p"), world.scheduler.queue.blocked_counts()) == (
        "",
        {("DynamicResources", "default-scheduler"): 1},
    )
    await world.add(claim("c", device_request(deviceClassName="late")))
    assert "request r0: device class late does not exist" in await world.scheduling_message("p")
    await world.add(
        device_class("late", "false"),
        resource_slice("s", "d", node="b", of=2),
        resource_slice("t", "d", node="b", of=2),
    )
    assert (
        "1 cannot allocate all claims, 1 invalid resource pools were encountered"
        in await world.scheduling_message("p")
    )
    await world.add(resource_slice("t", "e", node="b", of=2))
    assert "2 cannot allocate all claims" in await world.scheduling_message("p")
    await world.add(device_class("late", "true"))
    assert await world.node_of("p") == "b"


@scene(run)
async def test_shared_claim_is_reallocated_after_its_last_pod_is_gone(cluster: Cluster) -> None:
    slices = [resource_slice(name, "d", node=name) for name in "ab"]
    world = await DeviceCluster.start(
        cluster, *slices, claim("c"), *(pod_with_claims(name, "c", **node_selector("a")) for name in "pqr")
    )
    await world.add(pod_with_claims("far", "c", **node_selector("b")))
    assert sorted(item["name"] for item in claims.consumers(await world.claim("c"))) == ["p", "q", "r"]
    assert "1 resourceclaim not available on the node" in await world.scheduling_message("far")
    for name in "pqr":
        await world.remove(name)
    assert await world.devices("far") == ["b/d"]
    assert meta.finalizers(await world.claim("c")) == [claims.FINALIZER]
    await cluster.delete(CLAIMS, "default/c")
    await world.remove("far")
    assert not await world.claim("c")


@scene(run)
async def test_a_claim_that_nobody_uses_is_deallocated_for_a_pod_that_cannot_reach_it(cluster: Cluster) -> None:
    slices = [resource_slice(name, "d", node=name) for name in "ab"]
    world = await DeviceCluster.start(cluster, *slices, claim("c"))
    result = {"request": "r0", "driver": DRIVER, "pool": "a", "device": "d"}
    term = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": ["a"]}]}
    allocated = {"devices": {"results": [result]}, "nodeSelector": {"nodeSelectorTerms": [term]}}
    await cluster.patch(CLAIMS, "default/c", {"status": {"allocation": allocated}}, "status")
    await world.add(pod_with_claims("p", "c", **node_selector("b")))
    assert await world.devices("p") == ["b/d"]
    [said] = await cluster.events("FailedScheduling")
    assert said.endswith("1 resourceclaim not available on the node. deallocation of ResourceClaim completed")


@scene(run)
async def test_preferred_subrequest_wins_and_node_selectors_reach_shared_devices(
    cluster: Cluster,
) -> None:
    rack = {"nodeSelectorTerms": [{"matchExpressions": [{"key": "rack", "operator": "Exists"}]}]}
    slices = [resource_slice(name, device("d", size=2 if name == "c" else 1), node=name) for name in "abcd"]
    slices.append(resource_slice("net", device("d", size=3), node="", nodeSelector=rack))
    templates = (
        template("best", [device_request(1, attribute_selector("size", 2)), device_request()]),
        template("net", device_request(1, attribute_selector("size", 3))),
    )
    world = await DeviceCluster.start(
        cluster, *slices, *templates, pod_with_claims("p", "t:best"), pod_with_claims("q", "t:net"), nodes="abcdef"
    )
    assert (await world.node_of("p"), await world.node_of("q")) == ("c", "")
    await cluster.patch("nodes", "f", {"metadata": {"labels": {"rack": "1"}}})
    await cluster.settle(15)
    assert await world.node_of("q") == "f"


@scene(run)
async def test_a_selector_that_fails_on_a_possible_node_is_an_error(cluster: Cluster) -> None:
    slices = resource_slice("a", device("d", size=1)), resource_slice("b", "bare", node="b")
    pods = pod_with_claims("p", "t:one"), pod_with_claims("q", "t:one", **node_selector("a"))
    world = await DeviceCluster.start(
        cluster, *slices, template("one", device_request(1, attribute_selector("size", 1))), *pods
    )
    condition = conditions.get(await world.pod("p"), "PodScheduled")
    assert condition["reason"] == "SchedulerError"
    assert condition["message"].endswith("selector #0: CEL runtime error: no such key: size")
    assert await world.node_of("q") == "a"


@scene(run)
async def test_allocation_over_its_step_limit_is_an_error(
    cluster: Cluster, *, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(allocator, "MAX_SEARCH_STEPS", 2)
    world = await DeviceCluster.start(
        cluster, resource_slice("a", "x", "y", "z"), claim("c", device_request(3)), pod_with_claims("p", "c")
    )
    assert (
        await world.scheduling_message("p")
        == 'running "DynamicResources" filter plugin: node a: timed out trying to allocate devices'
    )


@scene(run)
async def test_device_search_is_repeated_only_for_changed_nodes(
    cluster: Cluster, *, monkeypatch: pytest.MonkeyPatch
) -> None:
    names = "abcdefghijklmnop"
    slices = [resource_slice(name, "d0", "d1", node=name) for name in names[:8]]
    world = await DeviceCluster.start(cluster, *slices, template("one"), pod_with_claims("plain"), nodes=names)
    assert await world.node_of("plain") and not world.scheduler._devices.inventory.is_ready
    searches, search = [], allocator.allocate_devices
    monkeypatch.setattr(allocator, "allocate_devices", lambda *given: searches.append(1) or search(*given))
    await world.add(pod_with_claims("first", "t:one"))
    assert len(searches) == 8 + 1 + 1  # each node with devices, all others once, and the chosen node again
    await world.add(pod_with_claims("second", "t:one"))
    assert len(searches) == 10 + 2 and await world.node_of("second")


async def report_device_condition(world: DeviceCluster, condition: str) -> None:
    [result] = claims.allocation_results(claims.allocation(await world.claim("c")))
    said = {
        "type": condition,
        "status": "True",
        "reason": "Said",
        "message": "",
        "lastTransitionTime": "2027-01-01T00:00:00Z",
    }
    status = {key: result[key] for key in ("driver", "pool", "device")} | {"conditions": [said]}
    await world.cluster.patch(CLAIMS, "default/c", {"status": {"devices": [status]}}, "status")
    await world.cluster.settle(15)


@scene(run)
async def test_binding_waits_for_device_conditions_and_retries_on_failure_or_timeout(cluster: Cluster) -> None:
    slow = device("d", offer={"bindingConditions": ["Attached"], "bindingFailureConditions": ["Broken"]})
    world = await DeviceCluster.start(cluster, resource_slice("a", slow), claim("c"), pod_with_claims("p", "c"))
    assert await cluster.events("BindingConditionsPending") == ["waiting for binding conditions for device on node a"]
    stamps = {claims.allocation(await world.claim("c"))["allocationTimestamp"]}
    await report_device_condition(world, "Broken")
    stamps.add(claims.allocation(await world.claim("c"))["allocationTimestamp"])
    await cluster.settle(620)
    stamps.add(claims.allocation(await world.claim("c"))["allocationTimestamp"])
    said = " ".join(await cluster.events("FailedScheduling"))
    assert "device binding failed: claim=c, reason=Said" in said and "device binding timeout: claim=c" in said
    assert len(stamps) == 3 and not await world.node_of("p")
    await report_device_condition(world, "Attached")
    assert await world.node_of("p") == "a"


@scene(run)
async def test_extended_resources_come_from_a_class_where_the_node_has_none(cluster: Cluster) -> None:
    implicit = "deviceclass.resource.kubernetes.io/gpu"
    world = await DeviceCluster.start(
        cluster, resource_slice("a", "d0", "d1"), pod_with_claims("p", limits={GPU: 1, implicit: 1})
    )
    assert f"2 Insufficient {GPU}" in await world.scheduling_message("p")
    await world.add_node("c", extra={GPU: "1"})
    await world.add(device_class(extendedResourceName=GPU))
    await world.add(pod_with_claims("q", limits={GPU: 1}), pod_with_claims("r", limits={GPU: 1}))
    assert (await world.devices("p"), await world.devices("q"), await world.node_of("q")) == (
        ["a/d0", "a/d1"],
        [],
        "c",
    )
    assert claims.extended_resource_mappings(await world.pod("p")) == [
        {"containerName": "c", "resourceName": name, "requestName": f"container-0-request-{at}"}
        for at, name in enumerate((implicit, GPU))
    ]
    assert f"1 Insufficient {GPU}, 2 cannot allocate all claims" in await world.scheduling_message("r")
    await world.finish("p")
    assert await world.devices("r") == ["a/d0"] and len(await cluster.list(CLAIMS)) == 1


@scene(run)
async def test_the_claim_of_an_attempt_that_failed_is_deleted_before_the_next(cluster: Cluster) -> None:
    pod = pod_with_claims("p", limits={GPU: 1}, schedulingGates=[{"name": "wait"}])
    world = await DeviceCluster.start(cluster, resource_slice("a", "d"), device_class(extendedResourceName=GPU), pod)
    left = claim("left")
    left["metadata"] |= {
        "annotations": {claims.EXTENDED_RESOURCE_ANNOTATION: "true"},
        "ownerReferences": claims.pod_owner_references(await world.pod("p")),
        "finalizers": [claims.FINALIZER],
    }
    await world.add(left)
    await cluster.patch("pods", "default/p", {"spec": {"schedulingGates": None}})
    await cluster.settle(15)
    assert await world.devices("p") == ["a/d"] and not await world.claim("left")


def test_the_node_autoscaler_finds_no_other_node_for_a_pod_with_claims() -> None:
    simulation = ClusterSimulation([node("a")], [])
    extended = {**pod_with_claims("q"), "status": {"extendedResourceClaimStatus": {"resourceClaimName": "c"}}}
    assert [
        simulation.schedule_pod(PodInfo.from_pod(pod))
        for pod in (pod_with_claims("p", "c"), extended, pod_with_claims("r"))
    ] == [
        "",
        "",
        "a",
    ]
