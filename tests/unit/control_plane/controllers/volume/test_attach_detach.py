"""Tests for VolumeAttachments against the real API server, with the test acting as attacher and kubelets."""

from typing import Any

import pytest

from argosy.control_plane.controllers.__main__ import metrics
from argosy.control_plane.controllers.manager import ControllerManager
from argosy.daemon import exposition
from argosy.lookup.resource_names import NODES
from argosy.objects import meta, storage
from argosy.objects.types import JsonObject
from tests.scene import scene
from tests.unit.control_plane.controllers.cluster import Cluster, run
from tests.unit.control_plane.controllers.volume.test_binder import PVCS, PVS, claim, volume
from tests.unit.control_plane.controllers.world import node, pod

ATTACHMENTS, DRIVERS = "volumeattachments.storage.k8s.io", "csidrivers.storage.k8s.io"
NAMES = ("persistentvolume-binder-controller", "persistentvolume-attach-detach-controller")
DRIVER = "disk.example.com"
UNIQUE = f"kubernetes.io/csi/{DRIVER}^disk-1"
FORCED = "attach_detach_controller_attachdetach_controller_forced_detaches"


def name_on(at: str) -> str:
    return storage.attachment_name(DRIVER, "disk-1", at)


async def begin(cluster: Cluster, mode: str = "ReadWriteOnce", **options: Any) -> ControllerManager:
    """Start the controllers and create nodes `a` and `b`, and PVC `c` with a CSI volume."""
    manager = cluster.controllers(*NAMES, **options)
    for name in "ab":
        made = node(name)
        made["metadata"]["annotations"] = {storage.CONTROLLER_ATTACHES: "true"}
        await cluster.create("nodes", made)
        await report(cluster, name, conditions=[{"type": "Ready", "status": "True"}])
    disk = volume("v", accessModes=[mode], csi={"driver": DRIVER, "volumeHandle": "disk-1"})
    del disk["spec"]["hostPath"]
    await cluster.create(PVS, disk)
    await cluster.create(PVCS, claim("c", accessModes=[mode]))
    await cluster.settle(1)
    return manager


async def report(cluster: Cluster, at: str, **status: Any) -> None:
    await cluster.patch("nodes", at, {"status": status}, "status")
    await cluster.settle(0.5)


async def start(cluster: Cluster, name: str, at: str) -> None:
    volumes = [{"name": "d", "persistentVolumeClaim": {"claimName": "c"}}]
    await cluster.create("pods", pod(name, node=at, spec={"volumes": volumes}))
    await cluster.settle(0.5)


async def stop(cluster: Cluster, name: str) -> None:
    await cluster.delete("pods", f"default/{name}", grace_period_s=0)
    await cluster.settle(0.5)


async def attacher_says(cluster: Cluster, at: str, **status: Any) -> None:
    await cluster.patch(ATTACHMENTS, name_on(at), {"metadata": {"finalizers": ["external-attacher/disk"]}})
    await cluster.patch(ATTACHMENTS, name_on(at), {"status": status}, "status")
    await cluster.settle(0.5)


async def attacher_lets_go(cluster: Cluster, at: str) -> None:
    await cluster.patch(ATTACHMENTS, name_on(at), {"metadata": {"finalizers": None}})
    await cluster.settle(0.5)


async def mounted(cluster: Cluster, name: str = "p", at: str = "a") -> None:
    await start(cluster, name, at)
    await attacher_says(cluster, at, attached=True)
    await report(cluster, at, volumesInUse=[UNIQUE])


async def states(cluster: Cluster) -> dict[str, str]:
    """Return each VolumeAttachment's state, keyed by node."""

    def state(attachment: JsonObject) -> str:
        if meta.is_deleting(attachment):
            return "detaching"
        return "attached" if meta.status(attachment)["attached"] else "attaching"

    return {meta.spec(each)["nodeName"]: state(each) for each in await cluster.list(ATTACHMENTS)}


async def listed(cluster: Cluster, at: str) -> list[str]:
    return [each["name"] for each in meta.status(await cluster.get("nodes", at) or {}).get("volumesAttached") or ()]


def shown(manager: ControllerManager) -> str:
    return exposition.text(metrics(manager)).decode()


@scene(run)
async def test_volume_is_attached_for_its_pods_and_detached_once_unmounted(cluster: Cluster) -> None:
    manager = await begin(cluster)
    assert await states(cluster) == {}
    await start(cluster, "p", "a")
    [made] = await cluster.list(ATTACHMENTS)
    assert meta.name(made) == "csi-81fdbefea07fdaa894c41e1e8a089d481df3f78d3c2016392618041f935fc800"
    assert meta.spec(made) == {"attacher": DRIVER, "nodeName": "a", "source": {"persistentVolumeName": "v"}}
    assert await listed(cluster, "a") == []
    await attacher_says(cluster, "a", attached=True)
    assert await listed(cluster, "a") == [UNIQUE]
    assert await cluster.events("SuccessfulAttachVolume") == ['AttachVolume.Attach succeeded for volume "v" ']
    assert f'attachable_volumes_in_use{{node="a",volume_plugin="kubernetes.io/csi:{DRIVER}"}} 1' in shown(manager)
    await start(cluster, "q", "a")
    await stop(cluster, "p")
    assert await states(cluster) == {"a": "attached"}
    await report(cluster, "a", volumesInUse=[UNIQUE])
    await cluster.patch("pods", "default/q", {"status": {"phase": "Succeeded"}}, "status")
    await cluster.settle(400)
    assert (await states(cluster), await listed(cluster, "a")) == ({"a": "attached"}, [UNIQUE])
    await report(cluster, "a", volumesInUse=None)
    assert (await states(cluster), await listed(cluster, "a")) == ({"a": "detaching"}, [])
    await attacher_lets_go(cluster, "a")
    assert await states(cluster) == {}
    assert 'operation_name="volume_detach"' in shown(manager) and FORCED not in shown(manager)


@scene(run)
async def test_single_node_volume_attaches_only_after_detaching_from_the_other(cluster: Cluster) -> None:
    await begin(cluster)
    await mounted(cluster)
    await start(cluster, "q", "b")
    assert await cluster.events("FailedAttachVolume") == [
        'Multi-Attach error for volume "v" Volume is already used by pod(s) p'
    ]
    await stop(cluster, "p")
    await report(cluster, "a", volumesInUse=None)
    await attacher_says(cluster, "a", detachError={"message": "busy"})
    await cluster.settle(130)
    assert await states(cluster) == {"a": "detaching"}
    assert any("exclusively attached to one node" in each for each in await cluster.events("FailedAttachVolume"))
    await attacher_lets_go(cluster, "a")
    assert await states(cluster) == {"b": "attaching"}


@pytest.mark.parametrize(("mode", "count"), [("ReadWriteOnce", 1), ("ReadWriteMany", 2)])
def test_simultaneous_attach_requests_respect_the_access_mode(mode: str, count: int) -> None:
    async def test(cluster: Cluster) -> None:
        await cluster.crash(await begin(cluster, mode))
        await start(cluster, "p", "a")
        await start(cluster, "q", "b")
        cluster.controllers(*NAMES)
        await cluster.settle(2)
        assert len(await states(cluster)) == count

    run(test)


@pytest.mark.parametrize("loss", ["not ready", "deleted", "never forced"])
def test_volume_on_a_lost_node_is_force_detached_after_six_minutes(loss: str) -> None:
    async def test(cluster: Cluster) -> None:
        manager = await begin(cluster, disable_force_detach_on_timeout=loss == "never forced")
        await mounted(cluster)
        if loss == "deleted":
            await cluster.delete("nodes", "a")
        else:
            await report(cluster, "a", conditions=[{"type": "Ready", "status": "Unknown"}])
        await stop(cluster, "p")
        await cluster.settle(355)
        assert await states(cluster) == {"a": "attached"}
        await cluster.settle(10)
        assert await states(cluster) == {"a": "attached" if loss == "never forced" else "detaching"}
        assert (f'{FORCED}{{reason="timeout"}} 1' in shown(manager)) is (loss != "never forced")

    run(test)


@scene(run)
async def test_out_of_service_node_has_its_volumes_detached_at_once(cluster: Cluster) -> None:
    manager = await begin(cluster)
    await mounted(cluster)
    taint = {"key": "node.kubernetes.io/out-of-service", "effect": "NoExecute"}
    await cluster.patch("nodes", "a", {"spec": {"taints": [taint]}})
    await cluster.settle(1)
    assert await states(cluster) == {"a": "attached"}
    await stop(cluster, "p")
    assert (await states(cluster), await listed(cluster, "a")) == ({"a": "detaching"}, [])
    assert f'{FORCED}{{reason="out-of-service"}} 1' in shown(manager)


@scene(run)
async def test_volume_in_use_is_not_detached_because_of_a_stale_cache(cluster: Cluster) -> None:
    manager = await begin(cluster)
    await start(cluster, "p", "a")
    await attacher_says(cluster, "a", attached=True)
    [nodes] = {each.informer(NODES) for each in manager.controllers if NODES in each.watches}
    held: list[JsonObject] = []
    apply, nodes._apply = nodes._apply, held.append
    await report(cluster, "a", volumesInUse=[UNIQUE])
    await stop(cluster, "p")
    assert await states(cluster) == {"a": "attached"}
    nodes._apply = apply
    for each in held:
        apply(each)
    await cluster.settle(1)
    assert await listed(cluster, "a") == [UNIQUE]


@scene(run)
async def test_a_pod_that_comes_during_detachment_gets_a_new_attachment(cluster: Cluster) -> None:
    await begin(cluster)
    await start(cluster, "p", "a")
    await attacher_says(cluster, "a", attached=True)
    await stop(cluster, "p")
    await start(cluster, "q", "a")
    assert (await states(cluster), await listed(cluster, "a")) == ({"a": "detaching"}, [])
    await attacher_lets_go(cluster, "a")
    assert await states(cluster) == {"a": "attaching"}


@scene(run)
async def test_new_manager_adopts_existing_attachments_and_leaves_foreign_ones(cluster: Cluster) -> None:
    manager = await begin(cluster, "ReadWriteMany")
    await mounted(cluster)
    await start(cluster, "q", "b")
    await cluster.crash(manager)
    await stop(cluster, "q")
    spec = {"attacher": DRIVER, "nodeName": "c", "source": {"persistentVolumeName": "v"}}
    await cluster.create(ATTACHMENTS, {"metadata": {"name": "by-hand"}, "spec": spec})
    await report(cluster, "b", volumesAttached=[{"name": UNIQUE + "x", "devicePath": ""}])
    cluster.controllers(*NAMES)
    await cluster.settle(2)
    assert await states(cluster) == {"a": "attached", "c": "attaching"}
    assert (await listed(cluster, "a"), await listed(cluster, "b")) == ([UNIQUE], [])


@scene(run)
async def test_a_volume_is_detached_after_its_objects_are_gone(cluster: Cluster) -> None:
    await begin(cluster)
    await mounted(cluster)
    await stop(cluster, "p")
    await cluster.delete(PVS, "v")
    await cluster.patch(PVS, "v", {"metadata": {"finalizers": None}})
    await report(cluster, "a", volumesInUse=None)
    assert await states(cluster) == {"a": "detaching"}


@scene(run)
async def test_failing_or_unresponsive_attacher_emits_pod_events(cluster: Cluster) -> None:
    await begin(cluster)
    await start(cluster, "p", "a")
    await cluster.settle(121)
    failed = 'AttachVolume.Attach failed for volume "v" : '
    silent = f"timed out waiting for external-attacher of {DRIVER} CSI driver to attach volume disk-1"
    assert await cluster.events("FailedAttachVolume") == [failed + silent]
    await attacher_says(cluster, "a", attachError={"message": "no slot"})
    assert failed + "no slot" in await cluster.events("FailedAttachVolume")


@scene(run)
async def test_attach_required_false_gets_no_attachment_even_if_set_late(cluster: Cluster) -> None:
    await begin(cluster)
    await start(cluster, "p", "a")
    assert await states(cluster) == {"a": "attaching"}
    await cluster.create(DRIVERS, {"metadata": {"name": DRIVER}, "spec": {"attachRequired": False}})
    await cluster.settle(61)
    assert await states(cluster) == {}
    await cluster.delete(DRIVERS, DRIVER)
    await cluster.settle(1)
    assert await states(cluster) == {"a": "attaching"}


@scene(run)
async def test_volume_that_failed_to_detach_is_not_reported_as_attached(cluster: Cluster) -> None:
    await begin(cluster)
    await start(cluster, "p", "a")
    await attacher_says(cluster, "a", attached=True)
    await stop(cluster, "p")
    await attacher_says(cluster, "a", attached=True, detachError={"message": "busy"})
    await start(cluster, "q", "a")
    assert await listed(cluster, "a") == []


@scene(run)
async def test_volume_is_detached_when_its_pvc_is_deleted_before_its_pod(cluster: Cluster) -> None:
    await begin(cluster)
    await mounted(cluster)
    await cluster.delete(PVCS, "default/c")
    await cluster.patch(PVCS, "default/c", {"metadata": {"finalizers": None}})
    await cluster.settle(1)
    assert await states(cluster) == {"a": "attached"}
    await stop(cluster, "p")
    await report(cluster, "a", volumesInUse=None)
    assert await states(cluster) == {"a": "detaching"}


@scene(run)
async def test_attach_required_turning_false_detaches_volumes_of_running_pods(cluster: Cluster) -> None:
    manager = await begin(cluster)
    await mounted(cluster)
    await cluster.create(DRIVERS, {"metadata": {"name": DRIVER}, "spec": {"attachRequired": False}})
    await cluster.settle(59)
    assert await states(cluster) == {"a": "attached"}
    await cluster.settle(2)
    assert (await states(cluster), await listed(cluster, "a")) == ({"a": "detaching"}, [])
    assert FORCED not in shown(manager)
