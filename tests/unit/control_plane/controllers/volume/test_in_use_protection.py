"""Tests that PVCs and PVs are not deleted while in use."""

from argosy._kube.objects import conditions, meta, storage
from tests.support.scene import scene
from tests.unit.control_plane.controllers.cluster import Cluster
from tests.unit.control_plane.controllers.volume.test_binder import (
    NAMES,
    PVCS,
    PVS,
    make_pvc,
    pv_phase,
    pvc_state,
    volume,
)
from tests.unit.control_plane.controllers.world import World, node, pod, run


@scene("with_tokens")
async def test_pvcs_and_pvs_in_use_are_protected_from_deletion(cluster: Cluster) -> None:
    cluster.start_controllers(*NAMES)
    await cluster.create("nodes", node("node-1"))
    await cluster.create(PVS, volume("v"))
    made = await cluster.create(PVCS, make_pvc("c"))
    assert meta.finalizers(made) == [storage.PVC_PROTECTION_FINALIZER]
    await cluster.settle()
    using = pod("p", spec={"volumes": [{"name": "d", "persistentVolumeClaim": {"claimName": "c"}}]})
    using["spec"]["nodeName"] = "node-1"
    await cluster.create("pods", using)
    await cluster.delete(PVCS, "default/c")
    await cluster.delete(PVS, "v")
    await cluster.settle()
    assert await pvc_state(cluster, "c") == ("Bound", "v")
    assert await pv_phase(cluster, "v") == "Bound"
    await cluster.delete("pods", "default/p", grace_period_s=0)
    await cluster.settle()
    assert await cluster.get(PVCS, "default/c") is None
    assert await pv_phase(cluster, "v") == "gone"


@scene(run)
async def test_pvcs_deleted_together_share_pod_list_calls(world: World) -> None:
    ending = {"finalizers": [storage.PVC_PROTECTION_FINALIZER], "deletionTimestamp": "2027-01-01T00:00:00Z"}
    world.start_controllers("persistentvolumeclaim-protection-controller")
    await world.settle()
    before = world.api.lists
    for number in range(50):
        made = make_pvc(f"c{number}")
        world.api.put(PVCS, {**made, "metadata": {**made["metadata"], **ending}})
    await world.settle()
    assert not any(map(meta.finalizers, world.api.all(PVCS)))
    assert 1 <= world.api.lists - before <= 3


@scene("with_tokens")
async def test_attributes_class_in_use_is_protected_from_deletion(cluster: Cluster) -> None:
    cluster.start_controllers(*NAMES, "volumeattributesclass-protection-controller")
    classes = "volumeattributesclasses.storage.k8s.io"
    made = await cluster.create(classes, {"metadata": {"name": "gold"}, "driverName": "d", "parameters": {"a": "b"}})
    assert meta.finalizers(made) == ["kubernetes.io/vac-protection"]
    disk = volume("v", csi={"driver": "d", "volumeHandle": "h"}, volumeAttributesClassName="gold")
    del disk["spec"]["hostPath"]
    await cluster.create(PVS, disk)
    await cluster.create(PVCS, make_pvc("c", volumeAttributesClassName="gold"))
    await cluster.settle(1)
    await cluster.delete(classes, "gold")
    for resource, key, change, subresource in (
        (PVCS, "default/c", {"spec": {"volumeAttributesClassName": "iron"}}, ""),
        (PVS, "v", {"spec": {"volumeAttributesClassName": "iron"}}, ""),
        (PVCS, "default/c", {"status": {"currentVolumeAttributesClassName": "iron"}}, "status"),
    ):
        await cluster.settle(1)
        assert await cluster.get(classes, "gold")
        await cluster.patch(resource, key, change, subresource)
    await cluster.settle(1)
    assert await cluster.get(classes, "gold") is None


def test_a_bound_pvc_reports_since_when_it_is_unused(emulate) -> None:
    async def unused(world: World) -> dict:
        await world.settle()
        return conditions.get(world.api.one(PVCS, "default/c"), "Unused") or {}

    async def body(world: World) -> None:
        world.start_controllers("persistentvolumeclaim-protection-controller")
        world.api.put(PVCS, make_pvc("c"))
        assert await unused(world) == {}
        world.api.change(PVCS, "default/c", {"status": {"phase": "Bound"}})
        first = await unused(world)
        assert (first["status"], first["reason"]) == ("True", "NoPodsUsingPVC")
        world.api.put(
            "pods", pod("p", spec={"volumes": [{"name": "d", "persistentVolumeClaim": {"claimName": "c"}}]})
        )
        assert (await unused(world))["reason"] == "PodUsingPVC"
        await world.settle(60)
        world.api.change("pods", "default/p", {"status": {"phase": "Succeeded"}})
        again = await unused(world)
        assert again["status"] == "True" and again["lastTransitionTime"] > first["lastTransitionTime"]

    emulate("1.37")
    run(body)
