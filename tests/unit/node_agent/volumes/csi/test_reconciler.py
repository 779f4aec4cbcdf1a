"""Tests for attaching, staging, publishing and tearing down CSI volumes, with a driver that fails or hangs."""

import asyncio
import hashlib
import os

import pytest

from argosy._kube.objects import errors
from argosy._wire.rpc import Code
from tests.support.csi_driver import NAME
from tests.support.scene import scene
from tests.unit.node_agent.node_world import NODE
from tests.unit.node_agent.volumes.csi.csi_world import UNIQUE_VOLUME_NAME, run_with_driver

LIFECYCLE_CALLS = ["Stage", "Publish", "Unpublish", "Unstage"]
DEVICE = {"volumeDevices": [{"name": "v", "devicePath": "/dev/v"}]}


@scene(run_with_driver)
async def test_volume_is_staged_once_and_published_per_pod_at_upstreams_paths(world):
    world.claim()
    uids = [await world.run_pod(name) for name in ("a", "b")]
    digest = hashlib.sha256(b"vol-1").hexdigest()
    assert world.driver.staged == {"vol-1": f"{world.root}/plugins/kubernetes.io/csi/{NAME}/{digest}/globalmount"}
    targets = [f"{world.root}/pods/{uid}/volumes/kubernetes.io~csi/pv-1/mount" for uid in uids]
    assert list(world.driver.published) == targets
    (mount,) = world.agent.context.volumes.mounts(pod := world.pod("default/a"), pod["spec"]["containers"][0], {})
    assert (mount.host_path, mount.readonly) == (targets[0], False)
    await asyncio.sleep(200)
    await world.end_pod("a")
    assert world.driver.staged
    await world.end_pod("b")
    assert [name for name, _ in world.driver.requests if name.endswith("Volume")] == [
        *("StageVolume", "PublishVolume", "PublishVolume", "UnpublishVolume", "UnpublishVolume", "UnstageVolume")
    ]
    assert (world.left(), os.listdir(world.root / "pods"), world.in_use()) == ([], [], [])


@scene(run_with_driver)
async def test_a_driver_that_does_not_stage_only_publishes(world):
    world.driver.abilities.clear()
    world.claim()
    await world.run_pod()
    await world.end_pod()
    assert (world.driver.history(), world.left()) == (["Publish", "Unpublish"], [])


@scene(run_with_driver)
async def test_a_volume_that_no_container_uses_is_left_alone(world):
    world.claim()
    await world.run_pod(use={})
    assert not world.driver.history()


@scene(run_with_driver, registered=False)
async def test_a_pod_waits_for_its_driver_and_starts_when_that_registers(world):
    world.claim()
    world.add_pod()
    words = f'MountVolume.MountDevice failed for volume "pv-1" : driver name {NAME} not found in the list'
    await world.told("FailedMount", words)
    await asyncio.sleep(100)
    await world.register()
    await world.wait_until(lambda: world.condition("default/web", "Ready") == "True", limit_s=2)


@pytest.mark.parametrize(
    ("call", "code", "history"),
    [
        ("StageVolume", Code.INVALID_ARGUMENT, ["Stage"]),
        ("StageVolume", Code.DEADLINE_EXCEEDED, ["Stage", "Unstage"]),
        ("PublishVolume", Code.INTERNAL, ["Stage", "Publish", "Unstage"]),
        ("PublishVolume", Code.ABORTED, LIFECYCLE_CALLS),
    ],
)
@scene(run_with_driver)
async def test_only_calls_that_may_have_succeeded_are_rolled_back(world, *, call, code, history):
    world.driver.failing[call] = code
    world.claim()
    world.add_pod()
    await world.told("FailedMount", f"rpc error: code = {code.go_name} desc = told to fail")
    await world.wait_until(lambda: len(world.driver.asked(call)) > 2)
    await world.end_pod()
    assert (world.driver.history(), world.left()) == (history, [])


@scene(run_with_driver)
async def test_a_final_error_does_not_clear_an_uncertain_one(world):
    world.driver.failing["PublishVolume"] = Code.UNAVAILABLE
    world.claim()
    world.add_pod()
    await world.told("FailedMount", "Unavailable")
    world.driver.failing["PublishVolume"] = Code.INTERNAL
    await world.told("FailedMount", "Internal")
    await world.end_pod()
    assert world.driver.history() == LIFECYCLE_CALLS


@scene(run_with_driver)
async def test_a_pod_that_is_deleted_during_a_call_waits_for_its_end(world):
    held = world.driver.held["PublishVolume"] = asyncio.Event()
    world.claim()
    world.add_pod()
    await world.wait_until(lambda: world.driver.asked("PublishVolume"))
    await world.delete("web", 1)
    await asyncio.sleep(30)
    assert world.pod("default/web")
    assert world.driver.history() == ["Stage", "Publish"]
    held.set()
    await world.wait_until(lambda: world.pod("default/web") is None)
    assert (world.driver.history(), world.driver.published, world.left()) == (LIFECYCLE_CALLS, {}, [])


@scene(run_with_driver)
async def test_a_pod_stays_until_it_is_unpublished_and_the_data_is_never_touched(world):
    world.claim()
    await world.run_pod()
    (target,) = world.driver.published
    data = world.root / target / "data"
    data.write_text("precious")
    world.driver.failing["UnpublishVolume"] = Code.INTERNAL
    await world.delete("web", 1)
    await world.told("FailedUnMount", 'UnmountVolume.TearDown failed for volume "pv-1" : rpc error')
    world.driver.failing.clear()
    await world.told("FailedUnMount", "Directory not empty")
    assert world.pod("default/web")
    assert data.read_text() == "precious"
    data.unlink()
    await world.wait_until(lambda: world.pod("default/web") is None)


@scene(run_with_driver)
async def test_volume_unknown_to_its_driver_is_released_once_empty(world):
    world.claim()
    await world.run_pod()
    (data := world.root / next(iter(world.driver.published)) / "data").touch()
    world.driver.failing = dict.fromkeys(("UnpublishVolume", "UnstageVolume"), Code.NOT_FOUND)
    await world.delete("web", 1)
    await world.told("FailedUnMount", "Directory not empty")
    data.unlink()
    await world.wait_until(lambda: world.pod("default/web") is None and not world.left())


@pytest.mark.parametrize("code", [Code.INVALID_ARGUMENT, Code.DEADLINE_EXCEEDED])
@scene(run_with_driver)
async def test_after_unstaging_has_failed_the_next_pod_has_it_staged_again(world, *, code):
    world.driver.failing["UnstageVolume"] = code
    world.claim()
    await world.run_pod()
    await world.end_pod()
    await world.run_pod("next")
    world.driver.failing.clear()
    await world.end_pod("next")
    assert (world.driver.history(), world.left()) == (LIFECYCLE_CALLS * 2, [])


@scene(run_with_driver)
async def test_a_volume_is_in_use_from_before_it_is_attached_until_it_is_unstaged(world):
    world.api.remove("csidrivers", NAME)
    world.claim()
    world.add_pod()
    await world.told("FailedMount", 'MountVolume.WaitForAttach failed for volume "pv-1" : the volume is not attached')
    assert (world.in_use(), world.driver.history()) == ([UNIQUE_VOLUME_NAME], [])
    world.attachment(attached=True, attachmentMetadata={"device": "/dev/x"})
    await world.wait_until(lambda: world.condition("default/web", "Ready") == "True", limit_s=2)
    for call in ("StageVolume", "PublishVolume"):
        assert world.driver.asked(call)[0].publish_context == {"device": "/dev/x"}
    world.api.change("nodes", NODE, {"status": {"volumesInUse": None}})
    world.driver.failing["UnstageVolume"] = Code.INTERNAL
    await world.end_pod()
    assert world.in_use() == [UNIQUE_VOLUME_NAME]
    world.driver.failing.clear()
    await world.wait_until(lambda: not world.in_use())


@scene(run_with_driver)
async def test_volume_is_not_staged_before_it_is_reported_in_use(world):
    world.describe(attachRequired=True)
    world.attachment(attached=True)
    world.api.fail = lambda _verb, resource, _obj: errors.internal("away") if resource == "nodes" else None
    world.claim()
    world.add_pod()
    await asyncio.sleep(30)
    assert not world.driver.history()
    world.api.fail = lambda *_: None
    await world.wait_for_ready("default/web")


@scene(run_with_driver)
async def test_attach_limit_fails_the_pod_and_refreshes_the_limit(world):
    world.describe(attachRequired=True, nodeAllocatableUpdatePeriodSeconds=3600)
    world.attachment(attached=False, attachError={"errorCode": 8, "message": "full"})
    world.driver.info.max_volumes_per_node = 3
    world.claim()
    world.add_pod()
    await world.wait_until(lambda: world.status("default/web").get("phase") == "Failed", limit_s=180)
    assert world.status("default/web")["reason"] == "VolumeAttachmentLimitExceeded"
    assert world.api.one("csinodes", NODE)["spec"]["drivers"][0]["allocatable"] == {"count": 3}
    await world.wait_until(lambda: not world.in_use())


@scene(run_with_driver)
async def test_second_pod_waits_for_a_read_write_once_pod_volume(world):
    world.claim(accessModes=["ReadWriteOncePod"])
    await world.run_pod("a")
    world.add_pod("b")
    await world.told(
        "FailedMount", "volume uses the ReadWriteOncePod access mode and is already in use by another pod"
    )
    await world.end_pod("a")
    await world.wait_for_ready("default/b")


@scene(run_with_driver)
async def test_failed_republish_leaves_the_pods_mount_intact(world):
    world.describe(requiresRepublish=True)
    world.claim()
    await world.run_pod()
    notes, world.driver.failing["PublishVolume"] = world.left(), Code.INTERNAL
    await world.told("FailedMount", "Internal", limit_s=90)
    assert (world.left(), world.condition("default/web", "Ready")) == (notes, "True")
    await world.end_pod()
    assert world.driver.history() == LIFECYCLE_CALLS


@scene(run_with_driver)
async def test_a_block_volume_is_a_device_of_the_container(world):
    world.claim(volumeMode="Block")
    uid = await world.run_pod(use=DEVICE)
    devices = f"{world.root}/plugins/kubernetes.io/csi/volumeDevices"
    assert world.driver.staged == {"vol-1": f"{devices}/staging/pv-1"}
    assert world.driver.asked("PublishVolume")[0].volume_capability.HasField("block")
    (device,) = world.agent.context.volumes.devices(pod := world.pod("default/web"), pod["spec"]["containers"][0])
    assert (device.container_path, device.host_path) == ("/dev/v", f"{devices}/publish/pv-1/{uid}")
    assert os.readlink(f"{world.root}/pods/{uid}/volumeDevices/kubernetes.io~csi/pv-1") == device.host_path
    await world.end_pod()
    assert (world.driver.history(), world.left(), os.listdir(world.root / "pods")) == (LIFECYCLE_CALLS, [], [])


@pytest.mark.parametrize(("mode", "use", "field"), [("Block", None, "Mounts"), ("Filesystem", DEVICE, "Devices")])
@scene(run_with_driver)
async def test_volume_mode_mismatch_fails_the_mount(world, *, mode, use, field):
    world.claim(volumeMode=mode)
    world.add_pod(use=use)
    await world.told("FailedMount", f"volume v has volumeMode {mode}, but is specified in volume{field}")
    assert not world.driver.history()
