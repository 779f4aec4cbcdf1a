"""Tests for who may modify ResourceClaims, ResourceSlices and each part of a ResourceClaim's status."""

import pytest

from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.types import JsonObject
from argosy._sdk.client import Client
from argosy.control_plane.apiserver.access.auth.impersonation import NODE_NAME_EXTRA_KEY
from argosy.control_plane.apiserver.state.request import User
from tests.support.scene import scene
from tests.unit.argosy._kube.scheduling.devices.builders import (
    DRIVER,
    GROUP,
    claim,
    device_class,
    pod_with_claims,
    resource_slice,
)
from tests.unit.control_plane.controllers.cluster import Cluster, run
from tests.unit.control_plane.scheduler.device_world import DeviceCluster

ACCOUNT = "system:serviceaccount:default:driver"


@scene(run)
async def test_driver_may_update_only_its_own_device_status_on_its_own_node(cluster: Cluster) -> None:
    rules = [
        {"verbs": ["patch"], "apiGroups": [GROUP], "resources": ["resourceclaims/status"]},
        {
            "verbs": ["associated-node:patch"],
            "apiGroups": [GROUP],
            "resources": ["resourceclaims/driver"],
            "resourceNames": [DRIVER],
        },
    ]
    head = {"apiVersion": "rbac.authorization.k8s.io/v1", "metadata": {"name": "driver"}}
    reference = {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "driver"}
    binding = {"kind": "ClusterRoleBinding", "roleRef": reference, "subjects": [{"kind": "User", "name": ACCOUNT}]}
    rights = {**head, "kind": "ClusterRole", "rules": rules}, {**head, **binding}
    await DeviceCluster.start(cluster, *rights, resource_slice("a", "d"), claim("c"), pod_with_claims("p", "c"))
    near = await cluster.start_api_server("api:1", User(ACCOUNT, extra={NODE_NAME_EXTRA_KEY: ("a",)}))
    far = await cluster.start_api_server("api:2", User(ACCOUNT, extra={NODE_NAME_EXTRA_KEY: ("b",)}))

    async def write(client: Client, status: JsonObject) -> None:
        await client.resourceclaims.patch("c", {"status": status}, namespace="default", subresource="status")

    said = {"devices": [{"driver": DRIVER, "pool": "a", "device": "d"}]}
    with pytest.raises(ApiError, match=r"status\.devices: Forbidden: .* cannot arbitrary-node:patch resource"):
        await write(far, said)
    await write(near, said)
    with pytest.raises(ApiError, match='requires resource="resourceclaims/binding", verb="patch"'):
        await write(near, {"reservedFor": None})


@scene(run)
async def test_node_may_access_only_its_pods_claims_and_its_own_slices(cluster: Cluster) -> None:
    slices = resource_slice("a", "d"), resource_slice("b", "d", node="b")
    await DeviceCluster.start(cluster, *slices, claim("c"), claim("other"), pod_with_claims("p", "c", nodeName="a"))
    node = await cluster.start_api_server("api:1", User("system:node:a", ("system:nodes",)))
    await node.resourceclaims.get("c", namespace="default")
    await node.resourceslices.patch("a", {"metadata": {"labels": {"seen": "yes"}}})
    for refused in (
        node.resourceclaims.get("other", namespace="default"),
        node.resourceclaims.list(namespace="default"),
        node.resourceslices.delete("b"),
        node.resourceslices.create(resource_slice("c", "d", node="b")),
        node.resourceslices.delete_collection(fields=f"spec.driver={DRIVER}"),
    ):
        with pytest.raises(ApiError, match="forbidden"):
            await refused
    await node.resourceslices.delete_collection(fields=f"spec.nodeName=a,spec.driver={DRIVER}")
    assert [each["metadata"]["name"] for each in await cluster.list(f"resourceslices.{GROUP}")] == ["b"]


@scene(run)
async def test_selectors_that_may_cost_too_much_are_refused(cluster: Cluster) -> None:
    cheap = 'device.attributes["a"].b.lowerAscii().matches("x.*") && device.capacity["a"].m.isLessThan(quantity("1"))'
    each = 'device.attributes.all(d, device.attributes[d].exists(n, n.startsWith("x")))'
    await cluster.client.deviceclasses.create(device_class("cheap", cheap, each))
    dear = "".join(f"device.attributes.all({name}, " for name in "abcd") + "a == d))))"
    with pytest.raises(ApiError, match="expression: Forbidden: too complex, exceeds cost limit"):
        await cluster.client.deviceclasses.create(device_class("dear", dear))
