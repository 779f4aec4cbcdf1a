"""Tests for VolumeAttachments against the real API server, with the test acting as attacher and kubelets."""

from typing import Any

import pytest

from argosy._kube.objects import meta, storage
from argosy._kube.objects.types import JsonObject
from argosy._servers.lookup.resource_names import NODES
from argosy._wire.metrics import exposition
from argosy.control_plane.controllers.__main__ import collect_metrics
from argosy.control_plane.controllers.manager import ControllerManager
from tests.support.scene import scene
from tests.unit.control_plane.controllers.cluster import Cluster, run
from tests.unit.control_plane.controllers.volume.test_binder import PVCS, PVS, make_pvc, volume
from tests.unit.control_plane.controllers.world import node, pod

ATTACHMENTS, DRIVERS = "volumeattachments.storage.k8s.io", "csidrivers.storage.k8s.io"
NAMES = ("persistentvolume-binder-controller", "persistentvolume-attach-detach-controller")
DRIVER = "disk.example.com"
UNIQUE = f"kubernetes.io/csi/{DRIVER}^disk-1"
FORCED = "attach_detach_controller_attachdetach_controller_forced_detaches"


def attachment_name_for(at: str) -> str:
    return storage.attachment_name(DRIVER, "disk-1", at)


async def set_up_cluster(cluster: Cluster, mode: str = "ReadWriteOnce", **options: Any) -> ControllerManager:
    """Start the controllers and create nodes `a` and `b`, and PVC `c` with a CSI volume."""
    manager = cluster.start_controllers(*NAMES, **options)
    for name in "ab":
        made = node(name)
        made["metadata"]["annotations"] = {storage.CONTROLLER_ATTACH_ANNOTATION: "true"}
        await cluster.create("nodes", made)
        await report_node_status(cluster, name, conditions=[{"type": "Ready", "status": "True"}])
    disk = volume("v", accessModes=[mode], csi={"driver": DRIVER, "volumeHandle": "disk-1"})
    del disk["spec"]["hostPath"]
    await cluster.create(PVS, disk)
    await cluster.create(PVCS, make_pvc("c", accessModes=[mode]))
    await cluster.settle(1)
    return manager


async def report_node_status(cluster: Cluster, at: str, **status: Any) -> None:
    await cluster.patch("nodes", at, {"status": status}, "status")
    await cluster.settle(0.5)


async def start_pod(cluster: Cluster, name: str, at: str) -> None:
    volumes = [{"name": "d", "persistentVolumeClaim": {"claimName": "c"}}]
    await cluster.create("pods", pod(name, node=at, spec={"volumes": volumes}))
    await cluster.settle(0.5)


async def delete_pod(cluster: Cluster, name: str) -> None:
    await cluster.delete("pods", f"default/{name}", grace_period_s=0)
    await cluster.settle(0.5)


async def set_attachment_status(cluster: Cluster, at: str, **status: Any) -> None:
    await cluster.patch(
        ATTACHMENTS, attachment_name_for(at), {"metadata": {"finalizers": ["external-attacher/disk"]}}
    )
    await cluster.patch(ATTACHMENTS, attachment_name_for(at), {"status": status}, "status")
    await cluster.settle(0.5)


async def remove_attacher_finalizer(cluster: Cluster, at: str) -> None:
    await cluster.patch(ATTACHMENTS, attachment_name_for(at), {"metadata": {"finalizers": None}})
    await cluster.settle(0.5)


async def start_mounted_pod(cluster: Cluster, name: str = "p", at: str = "a") -> None:
    await start_pod(cluster, name, at)
    await set_attachment_status(cluster, at, attached=True)
    await report_node_status(cluster, at, volumesInUse=[UNIQUE])


async def attachment_states(cluster: Cluster) -> dict[str, str]:
    """Return each VolumeAttachment's state, keyed by node."""

    def state(attachment: JsonObject) -> str:
        if meta.is_deleting(attachment):
            return "detaching"
        return "attached" if meta.status(attachment)["attached"] else "attaching"

    return {meta.spec(each)["nodeName"]: state(each) for each in await cluster.list(ATTACHMENTS)}


async def attached_volumes(cluster: Cluster, at: str) -> list[str]:
    return [each["name"] for each in meta.status(await cluster.get("nodes", at) or {}).get("volumesAttached") or ()]


def metrics_text(manager: ControllerManager) -> str:
    return exposition.render_body(collect_metrics(manager)).decode()


@scene(run)
async def test_volume_is_attached_for_its_pods_and_detached_once_unmounted(cluster: Cluster) -> None:
    manager = await set_up_cluster(cluster)
    assert await attachment_states(cluster) == {}
    await start_pod(cluster, "p", "a")
    [made] = await cluster.list(ATTACHMENTS)
    assert meta.name(made) == "csi-81fdbefea07fdaa894c41e1e8a089d481df3f78d3c2016392618041f935fc800"
    assert meta.spec(made) == {"attacher": DRIVER, "nodeName": "a", "source": {"persistentVolumeName": "v"}}
    assert await attached_volumes(cluster, "a") == []
    await set_attachment_status(cluster, "a", attached=True)
    assert await attached_volumes(cluster, "a") == [UNIQUE]
    assert await cluster.events("SuccessfulAttachVolume") == ['AttachVolume.Attach succeeded for volume "v" ']
    assert f'attachable_volumes_in_use{{node="a",volume_plugin="kubernetes.io/csi:{DRIVER}"}} 1' in metrics_text(
        manager
    )
    await start_pod(cluster, "q", "a")
    await delete_pod(cluster, "p")
    assert await attachment_states(cluster) == {"a": "attached"}
    await report_node_status(cluster, "a", volumesInUse=[UNIQUE])
    await cluster.patch("pods", "default/q", {"status": {"phase": "Succeeded"}}, "status")
    await cluster.settle(400)
    assert (await attachment_states(cluster), await attached_volumes(cluster, "a")) == ({"a": "attached"}, [UNIQUE])
    await report_node_status(cluster, "a", volumesInUse=None)
    assert (await attachment_states(cluster), await attached_volumes(cluster, "a")) == ({"a": "detaching"}, [])
    await remove_attacher_finalizer(cluster, "a")
    assert await attachment_states(cluster) == {}
    assert 'operation_name="volume_detach"' in metrics_text(manager) and FORCED not in metrics_text(manager)


@scene(run)
async def test_single_node_volume_attaches_only_after_detaching_from_the_other(cluster: Cluster) -> None:
    await set_up_cluster(cluster)
    await start_mounted_pod(cluster)
    await start_pod(cluster, "q", "b")
    assert await cluster.events("FailedAttachVolume") == [
        'Multi-Attach error for volume "v" Volume is already used by pod(s) p'
    ]
    await delete_pod(cluster, "p")
    await report_node_status(cluster, "a", volumesInUse=None)
    await set_attachment_status(cluster, "a", detachError={"message": "busy"})
    await cluster.settle(130)
    assert await attachment_states(cluster) == {"a": "detaching"}
    assert any("exclusively attached to one node" in each for each in await cluster.events("FailedAttachVolume"))
    await remove_attacher_finalizer(cluster, "a")
    assert await attachment_states(cluster) == {"b": "attaching"}


@pytest.mark.parametrize(("mode", "count"), [("ReadWriteOnce", 1), ("ReadWriteMany", 2)])
def test_simultaneous_attach_requests_respect_the_access_mode(mode: str, count: int) -> None:
    async def test(cluster: Cluster) -> None:
        await cluster.crash(await set_up_cluster(cluster, mode))
        await start_pod(cluster, "p", "a")
        await start_pod(cluster, "q", "b")
        cluster.start_controllers(*NAMES)
        await cluster.settle(2)
        assert len(await attachment_states(cluster)) == count

    run(test)


@pytest.mark.parametrize("loss", ["not ready", "deleted", "never forced"])
def test_volume_on_a_lost_node_is_force_detached_after_six_minutes(loss: str) -> None:
    async def test(cluster: Cluster) -> None:
        manager = await set_up_cluster(cluster, disable_force_detach_on_timeout=loss == "never forced")
        await start_mounted_pod(cluster)
        if loss == "deleted":
            await cluster.delete("nodes", "a")
        else:
            await report_node_status(cluster, "a", conditions=[{"type": "Ready", "status": "Unknown"}])
        await delete_pod(cluster, "p")
        await cluster.settle(355)
        assert await attachment_states(cluster) == {"a": "attached"}
        await cluster.settle(10)
        assert await attachment_states(cluster) == {"a": "attached" if loss == "never forced" else "detaching"}
        assert (f'{FORCED}{{reason="timeout"}} 1' in metrics_text(manager)) is (loss != "never forced")

    run(test)


@scene(run)
async def test_out_of_service_node_has_its_volumes_detached_at_once(cluster: Cluster) -> None:
    manager = await set_up_cluster(cluster)
    await start_mounted_pod(cluster)
    taint = {"key": "node.kubernetes.io/out-of-service", "effect": "NoExecute"}
    await cluster.patch("nodes", "a", {"spec": {"taints": [taint]}})
    await cluster.settle(1)
    assert await attachment_states(cluster) == {"a": "attached"}
    await delete_pod(cluster, "p")
    assert (await attachment_states(cluster), await attached_volumes(cluster, "a")) == ({"a": "detaching"}, [])
    assert f'{FORCED}{{reason="out-of-service"}} 1' in metrics_text(manager)


@scene(run)
async def test_volume_in_use_is_not_detached_because_of_a_stale_cache(cluster: Cluster) -> None:
    manager = await set_up_cluster(cluster)
    await start_pod(cluster, "p", "a")
    await set_attachment_status(cluster, "a", attached=True)
    [nodes] = {each.informer(NODES) for each in manager.controllers if NODES in each.watches}
    held: list[JsonObject] = []
    apply, nodes._apply = nodes._apply, held.append
    await report_node_status(cluster, "a", volumesInUse=[UNIQUE])
    await delete_pod(cluster, "p")
    assert await attachment_states(cluster) == {"a": "attached"}
    nodes._apply = apply
    for each in held:
        apply(each)
    await cluster.settle(1)
    assert await attached_volumes(cluster, "a") == [UNIQUE]


@scene(run)
async def test_a_pod_that_comes_during_detachment_gets_a_new_attachment(cluster: Cluster) -> None:
    await set_up_cluster(cluster)
    await start_pod(cluster, "p", "a")
    await set_attachment_status(cluster, "a", attached=True)
    await delete_pod(cluster, "p")
    await start_pod(cluster, "q", "a")
    assert (await attachment_states(cluster), await attached_volumes(cluster, "a")) == ({"a": "detaching"}, [])
    await remove_attacher_finalizer(cluster, "a")
    assert await attachment_states(cluster) == {"a": "attaching"}


@scene(run)
async def test_new_manager_adopts_existing_attachments_and_leaves_foreign_ones(cluster: Cluster) -> None:
    manager = await set_up_cluster(cluster, "ReadWriteMany")
    await start_mounted_pod(cluster)
    await start_pod(cluster, "q", "b")
    await cluster.crash(manager)
    await delete_pod(cluster, "q")
    spec = {"attacher": DRIVER, "nodeName": "c", "source": {"persistentVolumeName": "v"}}
    await cluster.create(ATTACHMENTS, {"metadata": {"name": "by-hand"}, "spec": spec})
    await report_node_status(cluster, "b", volumesAttached=[{"name": UNIQUE + "x", "devicePath": ""}])
    cluster.start_controllers(*NAMES)
    await cluster.settle(2)
    assert await attachment_states(cluster) == {"a": "attached", "c": "attaching"}
    assert (await attached_volumes(cluster, "a"), await attached_volumes(cluster, "b")) == ([UNIQUE], [])


@scene(run)
async def test_a_volume_is_detached_after_its_objects_are_gone(cluster: Cluster) -> None:
    await set_up_cluster(cluster)
    await start_mounted_pod(cluster)
    await delete_pod(cluster, "p")
    await cluster.delete(PVS, "v")
    await cluster.patch(PVS, "v", {"metadata": {"finalizers": None}})
    await report_node_status(cluster, "a", volumesInUse=None)
    assert await attachment_states(cluster) == {"a": "detaching"}


@scene(run)
async def test_failing_or_unresponsive_attacher_emits_pod_events(cluster: Cluster) -> None:
    await set_up_cluster(cluster)
    await start_pod(cluster, "p", "a")
    await cluster.settle(121)
    failed = 'AttachVolume.Attach failed for volume "v" : '
    silent = f"timed out waiting for external-attacher of {DRIVER} CSI driver to attach volume disk-1"
    assert await cluster.events("FailedAttachVolume") == [failed + silent]
    await set_attachment_status(cluster, "a", attachError={"message": "no slot"})
    assert failed + "no slot" in await cluster.events("FailedAttachVolume")


@scene(run)
async def test_attach_required_false_gets_no_attachment_even_if_set_late(cluster: Cluster) -> None:
    await set_up_cluster(cluster)
    await start_pod(cluster, "p", "a")
    assert await attachment_states(cluster) == {"a": "attaching"}
    await cluster.create(DRIVERS, {"metadata": {"name": DRIVER}, "spec": {"attachRequired": False}})
    await cluster.settle(61)
    assert await attachment_states(cluster) == {}
    await cluster.delete(DRIVERS, DRIVER)
    await cluster.settle(1)
    assert await attachment_states(cluster) == {"a": "attaching"}


@scene(run)
async def test_volume_that_failed_to_detach_is_not_reported_as_attached(cluster: Cluster) -> None:
    await set_up_cluster(cluster)
    await start_pod(cluster, "p", "a")
    await set_attachment_status(cluster, "a", attached=True)
    await delete_pod(cluster, "p")
    await set_attachment_status(cluster, "a", attached=True, detachError={"message": "busy"})
    await start_pod(cluster, "q", "a")
    assert await attached_volumes(cluster, "a") == []


@scene(run)
async def test_volume_is_detached_when_its_pvc_is_deleted_before_its_pod(cluster: Cluster) -> None:
    await set_up_cluster(cluster)
    await start_mounted_pod(cluster)
    await cluster.delete(PVCS, "default/c")
    await cluster.patch(PVCS, "default/c", {"metadata": {"finalizers": None}})
    await cluster.settle(1)
    assert await attachment_states(cluster) == {"a": "attached"}
    await delete_pod(cluster, "p")
    await report_node_status(cluster, "a", volumesInUse=None)
    assert await attachment_states(cluster) == {"a": "detaching"}


@scene(run)
async def test_attach_required_turning_false_detaches_volumes_of_running_pods(cluster: Cluster) -> None:
    manager = await set_up_cluster(cluster)
    await start_mounted_pod(cluster)
    await cluster.create(DRIVERS, {"metadata": {"name": DRIVER}, "spec": {"attachRequired": False}})
    await cluster.settle(59)
    assert await attachment_states(cluster) == {"a": "attached"}
    await cluster.settle(2)
    assert (await attachment_states(cluster), await attached_volumes(cluster, "a")) == ({"a": "detaching"}, [])
    assert FORCED not in metrics_text(manager)
