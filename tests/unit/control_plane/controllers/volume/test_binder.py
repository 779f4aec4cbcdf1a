"""Tests for PVC and PV binding, phases and reclaiming, against the real API server."""

from typing import Any

import pytest

from argosy._kube.objects import meta, storage
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.types import JsonObject
from argosy.control_plane.controllers.__main__ import collect_metrics
from tests.support.scene import scene
from tests.unit.control_plane.controllers.cluster import Cluster, run
from tests.unit.control_plane.controllers.world import pod

PVS, PVCS, CLASSES = "persistentvolumes", "persistentvolumeclaims", "storageclasses.storage.k8s.io"
NAMES = (
    "persistentvolume-binder-controller",
    "persistentvolumeclaim-protection-controller",
    "persistentvolume-protection-controller",
    "ephemeral-volume-controller",
)


def volume(name: str, size: str = "1Gi", **spec: Any) -> JsonObject:
    full = {"capacity": {"storage": size}, "accessModes": ["ReadWriteOnce"], "hostPath": {"path": "/d"}, **spec}
    return {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name}, "spec": full}


def make_pvc(name: str, size: str = "1Gi", **spec: Any) -> JsonObject:
    full = {
        "accessModes": ["ReadWriteOnce"],
        "resources": {"requests": {"storage": size}},
        "storageClassName": "",
        **spec,
    }
    metadata = {"name": name, "namespace": "default"}
    return {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": full}


def storage_class(name: str, mode: str = "Immediate", *, default: bool = False, **fields: Any) -> JsonObject:
    metadata: JsonObject = {"name": name}
    if default:
        metadata["annotations"] = {storage.DEFAULT_CLASS_ANNOTATION: "true"}
    return {
        "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": metadata,
        "provisioner": "example.com/disk", "volumeBindingMode": mode, **fields,
    }  # fmt: skip


async def pvc_state(cluster: Cluster, name: str) -> tuple[str, str]:
    found = await cluster.get(PVCS, f"default/{name}")
    assert found is not None
    return str(meta.status(found).get("phase")), str(meta.spec(found).get("volumeName", ""))


async def pv_phase(cluster: Cluster, name: str) -> str:
    found = await cluster.get(PVS, name)
    return "gone" if found is None else str(meta.status(found).get("phase"))


@scene(run)
async def test_smallest_matching_pv_is_bound(cluster: Cluster) -> None:
    cluster.start_controllers(*NAMES)
    for name, size in (("big", "10Gi"), ("fit", "2Gi"), ("small", "500Mi")):
        await cluster.create(PVS, volume(name, size))
    await cluster.create(PVS, volume("many", "2Gi", accessModes=["ReadWriteOnce", "ReadWriteMany"]))
    await cluster.create(PVS, volume("other", "2Gi", storageClassName="slow"))
    await cluster.settle()
    assert await pv_phase(cluster, "fit") == "Available"
    await cluster.create(PVCS, make_pvc("a"))
    await cluster.create(PVCS, make_pvc("b", accessModes=["ReadWriteMany"]))
    await cluster.create(PVCS, make_pvc("c", volumeMode="Block"))
    await cluster.settle()
    assert await pvc_state(cluster, "a") == ("Bound", "fit")
    assert await pvc_state(cluster, "b") == ("Bound", "many")
    assert await pvc_state(cluster, "c") == ("Pending", "")
    found = await cluster.get(PVCS, "default/a")
    assert found is not None
    assert meta.status(found)["capacity"] == {"storage": "2Gi"}
    assert meta.annotations(found)[storage.BIND_COMPLETED_ANNOTATION] == "yes"
    taken = await cluster.get(PVS, "fit")
    assert taken is not None
    assert meta.spec(taken)["claimRef"]["uid"] == meta.uid(found)
    assert meta.status(taken)["phase"] == "Bound"
    assert await pv_phase(cluster, "big") == "Available"
    assert (await cluster.events("FailedBinding"))[0].startswith("no persistent volumes available for this claim")


@scene(run)
async def test_no_pv_is_bound_to_two_pvcs(cluster: Cluster) -> None:
    cluster.start_controllers(*NAMES)
    for number in range(5):
        await cluster.create(PVS, volume(f"v{number}"))
    for number in range(8):
        await cluster.create(PVCS, make_pvc(f"c{number}"))
    await cluster.settle(10)
    states = [await pvc_state(cluster, f"c{number}") for number in range(8)]
    assert sorted(name for found, name in states if found == "Bound") == [f"v{number}" for number in range(5)]
    await cluster.create(PVS, volume("late"))
    await cluster.settle()
    states = [await pvc_state(cluster, f"c{number}") for number in range(8)]
    assert ("Bound", "late") in states


@scene(run)
async def test_binding_honors_selectors_volume_name_and_claim_ref(cluster: Cluster) -> None:
    cluster.start_controllers(*NAMES)
    labelled = volume("labelled")
    labelled["metadata"]["labels"] = {"kind": "fast"}
    await cluster.create(PVS, labelled)
    await cluster.create(PVS, volume("kept", claimRef={"namespace": "default", "name": "mine"}))
    await cluster.create(PVS, volume("asked", "5Gi"))
    await cluster.settle()
    await cluster.create(PVCS, make_pvc("picky", selector={"matchLabels": {"kind": "fast"}}))
    await cluster.create(PVCS, make_pvc("asks", volumeName="asked"))
    await cluster.create(PVCS, make_pvc("greedy", "50Gi", volumeName="kept"))
    await cluster.create(PVCS, make_pvc("mine"))
    await cluster.settle()
    assert await pvc_state(cluster, "picky") == ("Bound", "labelled")
    assert await pvc_state(cluster, "asks") == ("Bound", "asked")
    assert await pvc_state(cluster, "mine") == ("Bound", "kept")
    assert await pvc_state(cluster, "greedy") == ("Pending", "kept")
    kept = await cluster.get(PVS, "kept")
    assert kept is not None
    assert storage.BOUND_BY_CONTROLLER_ANNOTATION not in meta.annotations(kept)
    await cluster.create(PVS, volume("tiny", "1Mi"))
    await cluster.create(PVCS, make_pvc("large", volumeName="tiny"))
    await cluster.settle()
    assert await cluster.events("VolumeMismatch") == [
        'Cannot bind to requested volume "tiny": requested PV is too small'
    ]


@scene("with_tokens")
async def test_pvcs_wait_for_their_provisioner_and_first_consumer(cluster: Cluster) -> None:
    cluster.start_controllers(*NAMES)
    await cluster.create(CLASSES, storage_class("now"))
    await cluster.create(CLASSES, storage_class("later", storage.WAIT_FOR_FIRST_CONSUMER))
    await cluster.create(CLASSES, storage_class("by-hand", provisioner=storage.NO_PROVISIONER))
    for name in ("now", "later", "missing", "by-hand"):
        await cluster.create(PVCS, make_pvc(f"c-{name}", storageClassName=name))
    await cluster.settle()
    found = await cluster.get(PVCS, "default/c-now")
    assert found is not None
    assert meta.annotations(found)[storage.PROVISIONER_ANNOTATION] == "example.com/disk"
    waiting = await cluster.get(PVCS, "default/c-later")
    assert waiting is not None
    assert storage.PROVISIONER_ANNOTATION not in meta.annotations(waiting)
    assert await cluster.events("WaitForFirstConsumer") == ["waiting for first consumer to be created before binding"]
    assert sorted(await cluster.events("ProvisioningFailed")) == [
        "no volume plugin matched name: kubernetes.io/no-provisioner",
        'storageclass.storage.k8s.io "missing" not found',
    ]
    assert (await cluster.events("ExternalProvisioning"))[0].startswith("Waiting for a volume to be created")
    await cluster.patch(
        PVCS, "default/c-later", {"metadata": {"annotations": {storage.SELECTED_NODE_ANNOTATION: "node-1"}}}
    )
    await cluster.settle()
    waiting = await cluster.get(PVCS, "default/c-later")
    assert waiting is not None
    assert meta.annotations(waiting)[storage.PROVISIONER_ANNOTATION] == "example.com/disk"
    # Create the PV as the provisioner would.
    await cluster.create(
        PVS,
        volume(
            "made",
            storageClassName="later",
            claimRef={"namespace": "default", "name": "c-later", "uid": meta.uid(waiting)},
        ),
    )
    await cluster.settle()
    assert await pvc_state(cluster, "c-later") == ("Bound", "made")


@scene(run)
async def test_the_default_class_is_given_at_once_or_as_soon_as_there_is_one(cluster: Cluster) -> None:
    cluster.start_controllers(*NAMES)
    unsaid = make_pvc("early")
    del unsaid["spec"]["storageClassName"]
    for existing in await cluster.list(CLASSES):
        await cluster.delete(CLASSES, meta.name(existing))
    await cluster.create(PVCS, unsaid)
    await cluster.settle()
    await cluster.create(CLASSES, storage_class("older", default=True))
    await cluster.settle()
    found = await cluster.get(PVCS, "default/early")
    assert found is not None
    assert meta.spec(found)["storageClassName"] == "older"
    await cluster.create(CLASSES, storage_class("newer", default=True))
    unsaid["metadata"]["name"] = "late"
    made = await cluster.create(PVCS, unsaid)
    assert meta.spec(made)["storageClassName"] == "newer"
    none = await cluster.create(PVCS, make_pvc("none"))
    assert meta.spec(none)["storageClassName"] == ""


@scene(run)
async def test_released_pvs_follow_their_reclaim_policy(cluster: Cluster) -> None:
    cluster.start_controllers(*NAMES)
    for name, policy in (("keep", "Retain"), ("drop", "Delete"), ("clean", "Recycle")):
        await cluster.create(
            PVS,
            volume(name, persistentVolumeReclaimPolicy=policy, claimRef={"namespace": "default", "name": name}),
        )
        await cluster.create(PVCS, make_pvc(name))
    await cluster.settle()
    for name in ("keep", "drop", "clean"):
        assert await pvc_state(cluster, name) == ("Bound", name)
        await cluster.delete(PVCS, f"default/{name}")
    await cluster.settle()
    assert await pv_phase(cluster, "keep") == "Released"
    for name, reason in (("drop", "VolumeFailedDelete"), ("clean", "VolumeFailedRecycle")):
        found = await cluster.get(PVS, name)
        assert found is not None
        assert meta.status(found)["phase"] == "Failed"
        assert await cluster.events(reason) == [meta.status(found)["message"]]
    # A new claim does not get a released volume.
    await cluster.create(PVCS, make_pvc("keep"))
    await cluster.settle()
    assert await pvc_state(cluster, "keep") == ("Pending", "")
    # An administrator frees it.
    await cluster.patch(PVS, "keep", {"spec": {"claimRef": None}})
    await cluster.settle()
    assert await pvc_state(cluster, "keep") == ("Bound", "keep")


@scene(run)
async def test_pvc_becomes_lost_when_its_pv_is_deleted(cluster: Cluster) -> None:
    manager = cluster.start_controllers(*NAMES)
    await cluster.create(PVS, volume("v"))
    await cluster.create(PVCS, make_pvc("c"))
    await cluster.settle()
    assert await pvc_state(cluster, "c") == ("Bound", "v")
    await cluster.crash(manager)
    await cluster.delete(PVS, "v")
    await cluster.patch(PVS, "v", {"metadata": {"finalizers": None}})
    cluster.start_controllers(*NAMES)
    await cluster.settle()
    assert await pvc_state(cluster, "c") == ("Lost", "v")
    assert await cluster.events("ClaimLost") == [
        "Bound claim has lost its PersistentVolume. Data on the volume is lost!"
    ]


@scene(run)
async def test_pvc_expansion_requires_allow_volume_expansion(cluster: Cluster) -> None:
    cluster.start_controllers(*NAMES)
    bigger = {"spec": {"resources": {"requests": {"storage": "2Gi"}}}}
    for name, grows in (("fixed", False), ("grows", True)):
        await cluster.create(CLASSES, storage_class(name, allowVolumeExpansion=grows))
        await cluster.create(PVS, volume(name, storageClassName=name))
        await cluster.create(PVCS, make_pvc(name, storageClassName=name))
    await cluster.settle()
    with pytest.raises(ApiError) as caught:
        await cluster.patch(PVCS, "default/fixed", bigger)
    assert caught.value.code == 403
    assert caught.value.message == (
        'persistentvolumeclaims "fixed" is forbidden: only dynamically provisioned pvc can be resized and the '
        "storageclass that provisions the pvc must support resize"
    )
    grown = await cluster.patch(PVCS, "default/grows", bigger)
    assert meta.spec(grown)["resources"]["requests"] == {"storage": "2Gi"}


@pytest.mark.parametrize(
    ("spec", "notes"),
    [
        ({"hostPath": None, "csi": {"driver": "example.com", "volumeHandle": "1"}}, {}),
        ({}, {"pv.kubernetes.io/migrated-to": "example.com"}),
    ],
)
@scene(run)
async def test_csi_pv_stays_released_for_its_driver_to_delete(
    cluster: Cluster, *, spec: JsonObject, notes: dict[str, str]
) -> None:
    cluster.start_controllers(*NAMES)
    made = volume("v", persistentVolumeReclaimPolicy="Delete", **spec)
    await cluster.create(PVS, {**made, "metadata": {"name": "v", "annotations": notes}})
    await cluster.create(PVCS, make_pvc("c"))
    await cluster.settle()
    await cluster.delete(PVCS, "default/c")
    await cluster.settle()
    assert await pv_phase(cluster, "v") == "Released"


@scene(run)
async def test_a_claim_of_the_empty_class_does_not_get_the_default_one(cluster: Cluster) -> None:
    cluster.start_controllers(*NAMES)
    await cluster.create(PVCS, make_pvc("c"))
    await cluster.create(CLASSES, storage_class("usual", default=True))
    await cluster.settle()
    assert meta.spec(await cluster.get(PVCS, "default/c") or {})["storageClassName"] == ""


@scene(run)
async def test_populator_pvc_becomes_lost_once_its_pv_is_rebound(cluster: Cluster) -> None:
    cluster.start_controllers(*NAMES)
    await cluster.create(PVS, volume("v"))
    await cluster.create(PVCS, make_pvc("prime"))
    await cluster.settle()
    source = {"apiGroup": "hello.example.com", "kind": "Hello", "name": "h"}
    wanted = await cluster.create(PVCS, make_pvc("wanted", dataSourceRef=source))
    await cluster.patch(PVS, "v", {"spec": {"claimRef": {"name": "wanted", "uid": meta.uid(wanted)}}})
    await cluster.settle()
    assert await pvc_state(cluster, "wanted") == ("Bound", "v")
    assert meta.status(await cluster.get(PVCS, "default/prime") or {}) == {"phase": "Lost"}


@scene(run)
async def test_bound_pvc_gets_the_attributes_class_and_capacity_of_its_pv(cluster: Cluster) -> None:
    manager = cluster.start_controllers(*NAMES)
    disk = volume("v", "2Gi", csi={"driver": "d", "volumeHandle": "h"}, volumeAttributesClassName="gold")
    del disk["spec"]["hostPath"]
    disk["metadata"]["annotations"] = {storage.PRE_RESIZE_CAPACITY_ANNOTATION: "1Gi"}
    await cluster.create(PVS, disk)
    await cluster.create(PVCS, make_pvc("plain"))
    await cluster.create(PVCS, make_pvc("c", "2Gi", volumeAttributesClassName="gold"))
    await cluster.settle()
    status = meta.status(await cluster.get(PVCS, "default/c") or {})
    assert (status["capacity"], status["currentVolumeAttributesClassName"]) == ({"storage": "1Gi"}, "gold")
    lines = [line for family in collect_metrics(manager) for line in family]
    assert 'pv_collector_total_pv_count{plugin_name="kubernetes.io/csi:d",volume_mode="Filesystem"} 1' in lines
    assert (
        'pv_collector_unbound_pvc_count{namespace="default",storage_class="",volume_attributes_class=""} 1' in lines
    )


@scene(run)
async def test_pvc_of_an_unscheduled_pod_gets_a_wait_for_pod_scheduled_event(cluster: Cluster) -> None:
    cluster.start_controllers(*NAMES)
    await cluster.create(CLASSES, storage_class("late", storage.WAIT_FOR_FIRST_CONSUMER))
    await cluster.create(PVCS, make_pvc("c", storageClassName="late"))
    await cluster.settle()
    await cluster.create(
        "pods", pod("p", spec={"volumes": [{"name": "d", "persistentVolumeClaim": {"claimName": "c"}}]})
    )
    await cluster.settle(16)
    assert await cluster.events("WaitForPodScheduled") == ["waiting for pod p to be scheduled"]


@scene(run)
async def test_prebound_pv_with_another_volume_mode_emits_volume_mismatch(cluster: Cluster) -> None:
    cluster.start_controllers(*NAMES)
    made = await cluster.create(PVCS, make_pvc("c", volumeMode="Block"))
    await cluster.create(PVS, volume("v", claimRef={"namespace": "default", "name": "c", "uid": meta.uid(made)}))
    await cluster.settle()
    assert sorted(await cluster.events("VolumeMismatch")) == [
        'Cannot bind PersistentVolume "v" to requested PersistentVolumeClaim due to incompatible volumeMode.',
        'Cannot bind PersistentVolume to requested PersistentVolumeClaim "c" due to incompatible volumeMode.',
    ]


@pytest.mark.parametrize(
    ("options", "period_s"), [({"upstream_timing": True}, 15), ({"pvclaimbinder_sync_period": 40}, 40)]
)
@scene(run)
async def test_a_pending_pvc_finds_a_later_pv_at_the_next_periodic_sync(
    cluster: Cluster, *, options: dict[str, Any], period_s: float
) -> None:
    cluster.start_controllers(*NAMES, **options)
    await cluster.create(PVCS, make_pvc("early"))
    await cluster.settle(2 * period_s - cluster.host.clock.monotonic() % period_s + 1)
    await cluster.create(PVS, volume("late"))
    for wait_s, phase in ((period_s - 2, "Pending"), (3, "Bound")):
        await cluster.settle(wait_s)
        assert meta.status(await cluster.get(PVCS, "default/early") or {})["phase"] == phase
