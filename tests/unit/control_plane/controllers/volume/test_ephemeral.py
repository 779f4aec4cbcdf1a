"""Tests for the PVCs of generic ephemeral volumes."""

from argosy._kube.objects import meta
from tests.support.scene import scene
from tests.unit.control_plane.controllers.cluster import Cluster
from tests.unit.control_plane.controllers.volume.test_binder import NAMES, PVCS, make_pvc
from tests.unit.control_plane.controllers.world import pod


@scene("with_tokens")
async def test_ephemeral_volume_pvcs_are_created_and_owned_by_the_pod(cluster: Cluster) -> None:
    cluster.start_controllers(*NAMES)
    await cluster.settle(1)
    template = {"metadata": {"labels": {"a": "b"}}, "spec": make_pvc("x")["spec"]}
    volumes = [{"name": "scratch", "ephemeral": {"volumeClaimTemplate": template}}]
    await cluster.create(PVCS, make_pvc("other-scratch"))
    owner = await cluster.create("pods", pod("p", spec={"volumes": volumes}))
    await cluster.create("pods", pod("other", spec={"volumes": volumes}))
    await cluster.settle()
    made = await cluster.get(PVCS, "default/p-scratch")
    assert made is not None
    assert meta.labels(made) == {"a": "b"}
    assert meta.controller_of(made) == {
        "apiVersion": "v1", "kind": "Pod", "name": "p", "uid": meta.uid(owner), "controller": True,
        "blockOwnerDeletion": True,
    }  # fmt: skip
    taken = await cluster.get(PVCS, "default/other-scratch")
    assert taken is not None
    assert meta.owner_references(taken) == []
    assert set(await cluster.events("FailedBinding")) >= {
        "ephemeral volume scratch: PVC default/other-scratch was not created for pod default/other (pod is not owner)"
    }
    # Once the unrelated PVC is gone, the pod gets its own.
    await cluster.delete(PVCS, "default/other-scratch")
    await cluster.settle(20)
    taken = await cluster.get(PVCS, "default/other-scratch")
    assert taken is not None
    assert (meta.controller_of(taken) or {})["name"] == "other"


@scene("with_tokens")
async def test_foreground_pod_deletion_does_not_deadlock_with_its_pvc(
    cluster: Cluster,
) -> None:
    cluster.start_controllers(*NAMES, "garbage-collector-controller")
    await cluster.settle(1)
    volumes = [{"name": "scratch", "ephemeral": {"volumeClaimTemplate": {"spec": make_pvc("x")["spec"]}}}]
    await cluster.create("pods", pod("p", node="a", spec={"volumes": volumes}))
    await cluster.settle()
    await cluster.delete("pods", "default/p", propagation="Foreground")
    await cluster.settle()
    assert meta.is_deleting(await cluster.get(PVCS, "default/p-scratch") or {})
    await cluster.delete("pods", "default/p", grace_period_s=0)  # as the kubelet does once the pod has stopped
    await cluster.settle()
    assert (await cluster.list(PVCS), await cluster.list("pods")) == ([], [])
