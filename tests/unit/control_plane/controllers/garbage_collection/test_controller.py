"""Tests for garbage collection, against the real API server with an in-memory etcd."""

from typing import Any

import pytest

from argosy._kube.objects import errors, meta
from argosy._kube.objects.types import JsonObject
from argosy._sdk.resource import Resource
from tests.support.scene import scene
from tests.unit.control_plane.controllers.cluster import Cluster, run
from tests.unit.control_plane.controllers.world import deployment

GC = "garbage-collector-controller"


def config_map(name: str, *owners: JsonObject, block: bool = True, **metadata: Any) -> JsonObject:
    made: JsonObject = {"name": name, "namespace": "default", **metadata}
    if owners:
        made["ownerReferences"] = [meta.owner_reference(owner, controller=False, block=block) for owner in owners]
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": made}


async def names(cluster: Cluster, namespace: str = "default") -> list[str]:
    return sorted(meta.name(each) for each in await cluster.list("configmaps", namespace))


async def create_owner_chain(cluster: Cluster) -> tuple[JsonObject, JsonObject, JsonObject]:
    """Create a chain of three ConfigMaps: grandparent, parent and child."""
    top = await cluster.create("configmaps", config_map("top"))
    middle = await cluster.create("configmaps", config_map("middle", top))
    return top, middle, await cluster.create("configmaps", config_map("leaf", middle))


@scene(run)
async def test_background_deletion_collects_dependents(cluster: Cluster) -> None:
    cluster.start_controllers(GC)
    await create_owner_chain(cluster)
    await cluster.settle()
    assert await names(cluster) == ["leaf", "middle", "top"]
    await cluster.delete("configmaps", "default/top")
    assert "middle" in await names(cluster)
    await cluster.settle()
    assert await names(cluster) == []


@scene(run)
async def test_foreground_deletion_deletes_dependents_first(cluster: Cluster) -> None:
    cluster.start_controllers(GC)
    top = await cluster.create("configmaps", config_map("top"))
    await cluster.create("configmaps", config_map("slow", top, finalizers=["example.com/hold"]))
    await cluster.create("configmaps", config_map("loose", top, block=False, finalizers=["example.com/hold"]))
    await cluster.create("configmaps", config_map("quick", top))
    await cluster.settle()
    await cluster.delete("configmaps", "default/top", propagation="Foreground")
    await cluster.settle(30)
    assert await names(cluster) == ["loose", "slow", "top"]
    await cluster.patch("configmaps", "default/slow", {"metadata": {"finalizers": None}})
    await cluster.settle()
    assert await names(cluster) == ["loose"]


@scene(run)
async def test_orphan_deletion_removes_owner_references_and_keeps_dependents(cluster: Cluster) -> None:
    cluster.start_controllers(GC)
    await create_owner_chain(cluster)
    await cluster.settle()
    await cluster.delete("configmaps", "default/top", propagation="Orphan")
    await cluster.settle()
    assert await names(cluster) == ["leaf", "middle"]
    middle = await cluster.get("configmaps", "default/middle")
    assert middle is not None and meta.owner_references(middle) == []


@scene(run)
async def test_dependent_whose_owner_uid_does_not_match_is_collected(cluster: Cluster) -> None:
    real = await cluster.create("configmaps", config_map("real"))
    impostor = {**real, "metadata": {**real["metadata"], "uid": "00000000-0000-4000-8000-000000000000"}}
    renamed = {**real, "metadata": {**real["metadata"], "name": "other"}}
    await cluster.create("configmaps", config_map("by-uid", impostor))
    await cluster.create("configmaps", config_map("by-name", renamed))
    await cluster.create("configmaps", config_map("right", real))
    cluster.start_controllers(GC)
    await cluster.settle()
    assert await names(cluster) == ["real", "right"]


@scene(run)
async def test_dependent_survives_while_one_of_two_owners_exists(cluster: Cluster) -> None:
    cluster.start_controllers(GC)
    a = await cluster.create("configmaps", config_map("a"))
    b = await cluster.create("configmaps", config_map("b"))
    await cluster.create("configmaps", config_map("shared", a, b))
    await cluster.settle()
    await cluster.delete("configmaps", "default/a")
    await cluster.settle()
    shared = await cluster.get("configmaps", "default/shared")
    assert shared is not None
    assert [ref["name"] for ref in meta.owner_references(shared)] == ["b"]
    await cluster.delete("configmaps", "default/b")
    await cluster.settle()
    assert await names(cluster) == []


@scene(run)
async def test_cluster_scoped_owners_are_followed_and_unknown_kinds_are_not(cluster: Cluster) -> None:
    cluster.start_controllers(GC)
    node = await cluster.create("nodes", {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "n"}})
    foreign = {**node, "apiVersion": "example.com/v1", "kind": "Thing"}
    foreign["metadata"] = {**node["metadata"], "uid": "00000000-0000-4000-8000-000000000001"}
    await cluster.create("configmaps", config_map("of-node", node))
    await cluster.create("configmaps", config_map("of-thing", foreign))
    await cluster.settle()
    assert await names(cluster) == ["of-node", "of-thing"]
    await cluster.delete("nodes", "n")
    await cluster.settle(60)
    assert await names(cluster) == ["of-thing"]


@pytest.mark.parametrize("wrong", [{"apiVersion": "core/v1"}, {"apiVersion": "v1beta1"}, {"kind": "Configmap"}])
@scene(run)
async def test_dependent_outlives_an_owner_that_it_names_wrongly(cluster: Cluster, *, wrong: JsonObject) -> None:
    cluster.start_controllers(GC)
    owner = await cluster.create("configmaps", config_map("owner"))
    await cluster.create("configmaps", config_map("leaked", owner | wrong))
    await cluster.create("configmaps", config_map("also-leaked", owner, owner | wrong))
    await cluster.create("configmaps", config_map("lower-case", owner | {"kind": "configmap"}))
    await cluster.settle()
    await cluster.delete("configmaps", "default/owner")
    await cluster.settle(60)
    assert await names(cluster) == ["also-leaked", "leaked"]
    await cluster.patch("configmaps", "default/leaked", config_map("leaked", owner))
    await cluster.settle(60)
    assert await names(cluster) == ["also-leaked"]


@scene(run)
async def test_cluster_scoped_dependent_outlives_a_namespaced_owner(cluster: Cluster) -> None:
    cluster.start_controllers(GC)
    owner = await cluster.create("configmaps", config_map("owner"))
    await cluster.settle()
    metadata = {"name": "n", "ownerReferences": [meta.owner_reference(owner)]}
    await cluster.create("nodes", {"apiVersion": "v1", "kind": "Node", "metadata": metadata})
    await cluster.settle()
    await cluster.delete("configmaps", "default/owner")
    await cluster.settle(60)
    assert await cluster.get("nodes", "n") is not None
    assert len(await cluster.events("OwnerRefInvalidNamespace")) == 1


@scene(run)
async def test_foreground_deletion_of_an_ownership_cycle_completes(cluster: Cluster) -> None:
    cluster.start_controllers(GC)
    a = await cluster.create("configmaps", config_map("a"))
    b = await cluster.create("configmaps", config_map("b", a))
    await cluster.patch(
        "configmaps",
        "default/a",
        {"metadata": {"ownerReferences": config_map("x", b)["metadata"]["ownerReferences"]}},
    )
    await cluster.settle()
    await cluster.delete("configmaps", "default/a", propagation="Foreground")
    await cluster.settle(30)
    assert await names(cluster) == []


@scene(run)
async def test_deleting_a_deployment_collects_its_replicasets_and_pods(cluster: Cluster) -> None:
    cluster.start_controllers(GC, "deployment-controller", "replicaset-controller")
    cluster.start_kubelet("a")
    await cluster.settle(1)
    for policy in ("Background", "Foreground"):
        await cluster.create("deployments.apps", deployment())
        await cluster.settle(10)
        assert len(await cluster.list("pods")) == 3
        await cluster.delete("deployments.apps", "default/web", propagation=policy)
        await cluster.settle(10)
        for resource in ("deployments.apps", "replicasets.apps", "pods"):
            assert await cluster.list(resource) == []


@scene(run)
async def test_cross_namespace_owner_is_treated_as_absent_with_an_event(cluster: Cluster) -> None:
    cluster.start_controllers(GC)
    await cluster.create("namespaces", {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "other"}})
    owner = await cluster.create("configmaps", config_map("owner", namespace="other"))
    await cluster.settle()
    await cluster.create("configmaps", config_map("child", owner))
    await cluster.settle()
    assert await cluster.get("configmaps", "default/child") is None
    assert await cluster.get("configmaps", "other/owner") is not None
    assert await cluster.events("OwnerRefInvalidNamespace") == [
        f"ownerRef [v1/ConfigMap, namespace: default, name: owner, uid: {meta.uid(owner)}] "
        'does not exist in namespace "default"'
    ]


@pytest.mark.parametrize("is_deleted", [False, True])
@scene(run)
async def test_object_changed_just_before_collection_is_reevaluated(cluster: Cluster, *, is_deleted: bool) -> None:
    manager = cluster.start_controllers(GC)
    top, keeper = [await cluster.create("configmaps", config_map(name)) for name in ("top", "keeper")]
    await cluster.create("configmaps", config_map("leaf", top))
    await cluster.settle()
    collector: Any = next(each for each in manager.controllers if each.name == GC)
    delete = collector._delete

    async def overtaken(*arguments: Any) -> None:
        if is_deleted:
            await cluster.delete("configmaps", "default/leaf")
        else:
            await cluster.patch("configmaps", "default/leaf", config_map("leaf", keeper))
        await delete(*arguments)

    collector._delete = overtaken
    await cluster.delete("configmaps", "default/top")
    await cluster.settle()
    assert await names(cluster) == ["keeper", "leaf"][: 2 - is_deleted]
    assert collector.queue.idle


@scene(run)
async def test_unlistable_resource_does_not_block_collection_for_long(
    cluster: Cluster, *, monkeypatch: pytest.MonkeyPatch
) -> None:
    listing = Resource.list

    async def refusing(resource: Resource, *arguments: Any, **options: Any) -> Any:
        if resource.plural == "secrets":
            raise errors.forbidden("", "secrets", "", "not today")
        return await listing(resource, *arguments, **options)

    monkeypatch.setattr(Resource, "list", refusing)
    await create_owner_chain(cluster)
    await cluster.delete("configmaps", "default/top")
    cluster.start_controllers(GC)
    await cluster.settle(10)
    assert await names(cluster) == ["leaf", "middle"]
    await cluster.settle(30)
    assert await names(cluster) == []
