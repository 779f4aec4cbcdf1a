"""Tests that ServiceCIDRs become ready and are deleted only when no Service needs them."""

from typing import Any

from argosy._kube.objects import conditions, meta
from argosy._kube.objects.types import JsonObject
from tests.support.scene import scene
from tests.unit.control_plane.controllers.cluster import Cluster, run

CIDRS, ADDRESSES = "servicecidrs.networking.k8s.io", "ipaddresses.networking.k8s.io"


def cidr(name: str, *ranges: str) -> JsonObject:
    metadata = {"name": name}
    return {
        "apiVersion": "networking.k8s.io/v1", "kind": "ServiceCIDR", "metadata": metadata,
        "spec": {"cidrs": list(ranges)},
    }  # fmt: skip


def service(name: str, **spec: Any) -> JsonObject:
    metadata = {"name": name, "namespace": "default"}
    return {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": {"ports": [{"port": 80}], **spec}}


async def get_ready_condition(cluster: Cluster, name: str) -> tuple[str, str]:
    found = await cluster.get(CIDRS, name)
    condition = conditions.get(found or {}, "Ready") or {}
    return str(condition.get("status")), str(condition.get("reason"))


@scene(run)
async def test_servicecidr_deletion_waits_while_a_service_uses_it(cluster: Cluster) -> None:
    cluster.start_controllers("service-cidr-controller")
    await cluster.create(CIDRS, cidr("more", "203.0.113.0/24"))
    await cluster.settle()
    assert await get_ready_condition(cluster, "more") == ("True", "")
    assert await get_ready_condition(cluster, "kubernetes") == ("True", "")
    await cluster.create("services", service("s", clusterIP="203.0.113.10"))
    await cluster.resource(CIDRS).delete("more")
    await cluster.settle(30)
    assert await get_ready_condition(cluster, "more") == ("False", "Terminating")
    await cluster.resource("services").delete("s", namespace="default")
    await cluster.settle(5)
    assert await cluster.get(CIDRS, "more") is None


@scene(run)
async def test_servicecidr_is_deleted_when_a_wider_one_covers_its_addresses(cluster: Cluster) -> None:
    cluster.start_controllers("service-cidr-controller")
    await cluster.create(CIDRS, cidr("narrow", "203.0.113.0/24"))
    await cluster.settle()
    await cluster.create("services", service("s", clusterIP="203.0.113.10"))
    await cluster.resource(CIDRS).delete("narrow")
    await cluster.settle(5)
    held = await cluster.get(CIDRS, "narrow")
    assert held is not None and meta.is_deleting(held)
    await cluster.create(CIDRS, cidr("wide", "203.0.0.0/16"))
    await cluster.settle(15)
    assert await cluster.get(CIDRS, "narrow") is None
    assert await cluster.get(ADDRESSES, "203.0.113.10") is not None
