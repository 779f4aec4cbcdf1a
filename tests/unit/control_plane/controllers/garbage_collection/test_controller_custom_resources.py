"""Tests for custom resources in the garbage collector and the namespace controller."""

from typing import Any

import pytest

from argosy._kube.objects import conditions, meta
from argosy._kube.objects.types import JsonObject
from argosy.control_plane.controllers.config import DEFAULT_DISCOVERY_PERIOD_S
from argosy.control_plane.controllers.garbage_collection.controller import GarbageCollector
from tests.support.scene import scene
from tests.unit.control_plane.controllers.cluster import Cluster, run
from tests.unit.control_plane.controllers.garbage_collection.test_controller import config_map, names

WIDGETS = "widgets.example.com"
DEFINITIONS = "customresourcedefinitions.apiextensions.k8s.io"
DEFINITION: JsonObject = {
    "apiVersion": "apiextensions.k8s.io/v1",
    "kind": "CustomResourceDefinition",
    "metadata": {"name": WIDGETS},
    "spec": {
        "group": "example.com",
        "scope": "Namespaced",
        "names": {"plural": "widgets", "kind": "Widget"},
        "versions": [
            {
                "name": "v1",
                "served": True,
                "storage": True,
                "schema": {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}},
            }
        ],
    },
}


def widget(name: str, *owners: JsonObject, **metadata: Any) -> JsonObject:
    made = config_map(name, *owners, **metadata)
    return {**made, "apiVersion": "example.com/v1", "kind": "Widget"}


async def widgets(cluster: Cluster, namespace: str = "default") -> list[str]:
    return sorted(meta.name(each) for each in await cluster.list(WIDGETS, namespace))


async def install_crd(cluster: Cluster, wait_s: float = DEFAULT_DISCOVERY_PERIOD_S + 1) -> None:
    """Create the CRD, and by default wait until the controllers have discovered it."""
    await cluster.create(DEFINITIONS, DEFINITION)
    await cluster.settle(wait_s)
    found = await cluster.get(DEFINITIONS, WIDGETS)
    assert found is not None and conditions.is_true(found, "Established")


@scene(run)
async def test_garbage_collection_covers_crds_created_after_startup(cluster: Cluster) -> None:
    cluster.start_controllers("garbage-collector-controller")
    await cluster.settle(2)
    await install_crd(cluster)
    top = await cluster.create(WIDGETS, widget("top"))
    middle = await cluster.create("configmaps", config_map("middle", top))
    await cluster.create(WIDGETS, widget("leaf", middle))
    await cluster.settle()
    assert await names(cluster) == ["middle"] and await widgets(cluster) == ["leaf", "top"]
    await cluster.delete(WIDGETS, "default/top", propagation="Background")
    await cluster.settle()
    assert await names(cluster) == [] and await widgets(cluster) == []


@scene(run)
async def test_foreground_and_orphan_deletion_of_custom_resources(cluster: Cluster) -> None:
    cluster.start_controllers("garbage-collector-controller")
    await install_crd(cluster)
    top = await cluster.create(WIDGETS, widget("top"))
    await cluster.create("configmaps", config_map("held", top, finalizers=["example.com/hold"]))
    await cluster.settle()
    await cluster.delete(WIDGETS, "default/top", propagation="Foreground")
    await cluster.settle(10)
    assert await widgets(cluster) == ["top"]
    await cluster.patch("configmaps", "default/held", {"metadata": {"finalizers": None}})
    await cluster.settle()
    assert await widgets(cluster) == [] and await names(cluster) == []
    top = await cluster.create(WIDGETS, widget("top"))
    await cluster.create("configmaps", config_map("kept", top))
    await cluster.settle()
    await cluster.delete(WIDGETS, "default/top", propagation="Orphan")
    await cluster.settle()
    kept = await cluster.get("configmaps", "default/kept")
    assert kept is not None and not meta.owner_references(kept) and await widgets(cluster) == []


@scene(run)
async def test_dependents_are_collected_when_their_owners_crd_is_deleted(cluster: Cluster) -> None:
    cluster.start_controllers("garbage-collector-controller")
    await install_crd(cluster)
    top = await cluster.create(WIDGETS, widget("top"))
    await cluster.create("configmaps", config_map("below", top))
    await cluster.settle()
    await cluster.delete(DEFINITIONS, WIDGETS)
    await cluster.settle(40)
    assert await cluster.get(DEFINITIONS, WIDGETS) is None
    assert await names(cluster) == []


@scene(run)
async def test_namespace_deletion_deletes_its_custom_resources(cluster: Cluster) -> None:
    cluster.start_controllers("namespace-controller")
    await install_crd(cluster)
    await cluster.create("namespaces", {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "short"}})
    made = widget("held", finalizers=["example.com/hold"])
    made["metadata"]["namespace"] = "short"
    await cluster.create(WIDGETS, made)
    await cluster.delete("namespaces", "short")
    await cluster.settle(5)
    found = await cluster.get("namespaces", "short")
    assert found is not None
    remaining = conditions.get(found, "NamespaceContentRemaining")
    assert remaining is not None and "widgets.example.com has 1 resource instances" in remaining["message"]
    await cluster.patch(WIDGETS, "short/held", {"metadata": {"finalizers": None}})
    await cluster.settle(20)
    assert await cluster.get("namespaces", "short") is None
    assert await widgets(cluster, "short") == []


@scene(run)
async def test_temporarily_unavailable_owner_resource_keeps_its_dependents(cluster: Cluster) -> None:
    manager = cluster.start_controllers("garbage-collector-controller")
    await install_crd(cluster)
    top = await cluster.create(WIDGETS, widget("top"))
    await cluster.create("configmaps", config_map("below", top))
    await cluster.settle()
    collector = next(each for each in manager.controllers if isinstance(each, GarbageCollector))
    (known,) = collector._groups["example.com"].sources
    await collector._stop_watching(known)
    await cluster.settle(60)
    assert await names(cluster) == ["below"]
    assert known in collector._groups["example.com"].sources, "and it was discovered again"
    await cluster.delete(WIDGETS, "default/top")
    await cluster.settle()
    assert await names(cluster) == []


@pytest.mark.parametrize(
    ("options", "period_s"), [({}, 10), ({"upstream_timing": True}, 30), ({"discovery_period": 7}, 7)]
)
@scene(run)
async def test_a_new_crd_is_noticed_at_the_next_discovery(
    cluster: Cluster, *, options: dict[str, Any], period_s: float
) -> None:
    cluster.start_controllers("garbage-collector-controller", **options)
    await cluster.settle(2)
    await install_crd(cluster, 1)
    await cluster.create("configmaps", config_map("owned", await cluster.create(WIDGETS, widget("top"))))
    await cluster.delete(WIDGETS, "default/top", propagation="Background")
    await cluster.settle(period_s - 4)
    assert await names(cluster) == ["owned"]
    await cluster.settle(2)
    assert await names(cluster) == []
