"""Tests for creating and reserving ResourceClaims for pods, and counting them in quotas."""

import pytest

from argosy._kube.objects import meta
from argosy._kube.objects.errors import ApiError
from argosy._kube.scheduling.devices import claims
from tests.support.scene import scene
from tests.unit.argosy._kube.scheduling.devices.builders import (
    claim,
    device_class,
    device_request,
    pod_with_claims,
    resource_slice,
    template,
)
from tests.unit.control_plane.controllers.cluster import Cluster, run
from tests.unit.control_plane.scheduler.device_world import CLAIMS, DeviceCluster


@scene(run)
async def test_each_claim_template_yields_one_claim_even_if_created_late(cluster: Cluster) -> None:
    first, long = template("first"), "p." * 100 + "p"
    first["spec"]["metadata"] = {"labels": {"team": "a"}}
    world = await DeviceCluster.start(cluster, first, pod_with_claims(long, "t:first", "t:second"))
    [said] = await cluster.events("FailedResourceClaimCreation")
    assert said.startswith('PodResourceClaim second: resource claim template "second": ')
    await world.add(template("second"), settle_s=1)
    made = {meta.annotations(each)[claims.POD_CLAIM_NAME_ANNOTATION]: each for each in await cluster.list(CLAIMS)}
    assert claims.claim_names(await world.pod(long)) == [meta.name(made["first"]), meta.name(made["second"])]
    assert meta.labels(made["first"]) == {"team": "a"} and len(meta.name(made["first"])) <= 63
    assert made["first"]["metadata"]["ownerReferences"] == claims.pod_owner_references(await world.pod(long))
    await cluster.delete(CLAIMS, meta.key(made["first"]))
    await cluster.settle()
    now = {meta.name(each) for each in await cluster.list(CLAIMS)}
    assert set(claims.claim_names(await world.pod(long))) == now and len(now) == 2
    await world.remove(long)
    assert not await cluster.list(CLAIMS)


@scene(run)
async def test_claim_is_reserved_for_a_prebound_pod_keeping_other_consumers(cluster: Cluster) -> None:
    pods = pod_with_claims("placed", "c", nodeName="a"), pod_with_claims("p", "c")
    world = await DeviceCluster.start(cluster, resource_slice("a", "d"), claim("c"), *pods)
    consumers = claims.consumers(await world.claim("c"))
    assert [item["name"] for item in consumers] == ["p", "placed"]
    other = {"apiGroup": "example.com", "resource": "jobs", "name": "j", "uid": "1"}
    await cluster.patch(CLAIMS, "default/c", {"status": {"reservedFor": [*consumers, other]}}, "status")
    await world.finish("p")
    await world.remove("placed")
    assert claims.consumers(await world.claim("c")) == [other]


@scene(run)
async def test_quotas_count_devices_by_class_and_as_its_extended_resources_once(cluster: Cluster) -> None:
    names = [
        "gpu.deviceclass.resource.k8s.io/devices",
        "requests.deviceclass.resource.kubernetes.io/gpu",
        "requests.example.com/gpu",
    ]
    quota = {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "q", "namespace": "default"}}
    quota["spec"] = {"hard": dict(zip(names, "995", strict=True))}
    world = await DeviceCluster.start(
        cluster, resource_slice("a", "d0", "d1"), device_class(extendedResourceName="example.com/gpu"), quota
    )
    await world.add(
        claim("c", [device_request(3), device_request(1)]), pod_with_claims("p", limits={"example.com/gpu": 2})
    )
    assert await world.node_of("p") == "a"
    assert meta.status(await cluster.get("resourcequotas", "default/q"))["used"] == dict.fromkeys(names, "5")
    posing = claim("posing")
    posing["metadata"] |= {
        "annotations": {claims.EXTENDED_RESOURCE_ANNOTATION: "true"},
        "ownerReferences": claims.pod_owner_references(await world.pod("p")),
    }
    for refused, complaint in (
        (posing, "requested: requests.example.com/gpu=1,"),
        (claim("all", device_request(None)), "devices=32"),
    ):
        with pytest.raises(ApiError, match=complaint):
            await cluster.create(CLAIMS, refused)
    await cluster.delete(CLAIMS, "default/c")
    await cluster.settle()
    assert meta.status(await cluster.get("resourcequotas", "default/q"))["used"] == dict.fromkeys(names, "2")
