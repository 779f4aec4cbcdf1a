"""Tests for node-side PVC expansion, after the external resizer has finished."""

import asyncio

import pytest

from argosy._kube.objects import conditions
from argosy._wire.rpc import Code
from tests.support.scene import scene
from tests.unit.node_agent.volumes.csi.csi_world import PVCS, PVS, run_with_driver

EXPANDED_STATUS = {"phase": "Bound", "capacity": {"storage": "2Gi"}, "allocatedResources": {"storage": "2Gi"}}


def resize(world, state: str | None = "NodeResizePending", **status) -> None:
    size = {"storage": "2Gi"}
    world.api.change(PVS, "pv-1", {"spec": {"capacity": size}})
    waits = {"conditions": [{"type": "FileSystemResizePending", "status": "True"}]}
    if state:
        waits |= {"allocatedResources": size, "allocatedResourceStatuses": {"storage": state}}
    world.api.change(PVCS, "default/data", {"spec": {"resources": {"requests": size}}, "status": status or waits})


def status(world):
    return world.api.one(PVCS, "default/data")["status"]


def state(world):
    return status(world).get("allocatedResourceStatuses", {}).get("storage")


@scene(run_with_driver)
async def test_volume_is_expanded_online_when_node_resize_is_pending(world):
    world.claim()
    await world.run_pod()
    resize(world, "ControllerResizeInProgress")
    await asyncio.sleep(100)
    assert not world.driver.sizes
    resize(world)
    await world.wait_until(lambda: status(world) == EXPANDED_STATUS, limit_s=2)
    await world.told("FileSystemResizeSuccessful", 'MountVolume.NodeExpandVolume succeeded for volume "pv-1" node-1')
    await asyncio.sleep(100)
    (request,) = world.driver.asked("ExpandVolume")
    assert (world.driver.sizes, request.staging_target_path) == ({"vol-1": 2 << 30}, world.driver.staged["vol-1"])


@scene(run_with_driver)
async def test_offline_expansion_finishes_before_the_next_pod_starts(world):
    world.claim()
    resize(world)
    world.driver.failing["ExpandVolume"] = Code.UNAVAILABLE
    world.add_pod()
    await world.told("FailedMount", "Expander.NodeExpand failed to expand the volume")
    assert (state(world), len(status(world)["conditions"])) == ("NodeResizeInProgress", 1)
    assert not world.container("default/web").get("containerID")
    world.driver.failing.clear()
    await world.wait_for_ready("default/web")
    assert status(world) == EXPANDED_STATUS


@scene(run_with_driver)
async def test_expansion_works_with_a_resizer_that_sets_no_resize_status(world):
    world.claim()
    await world.run_pod()
    resize(world, None)
    await world.wait_until(lambda: status(world) == {"phase": "Bound", "capacity": {"storage": "2Gi"}})


@pytest.mark.parametrize(("mode", "sizes"), [("ReadWriteMany", {"vol-1": 2 << 30}), ("ReadWriteOnce", {})])
@scene(run_with_driver)
async def test_shared_pvc_expanded_on_another_node_is_expanded_here_too(world, *, mode, sizes):
    world.claim(accessModes=[mode])
    await world.run_pod()
    resize(world, **EXPANDED_STATUS)
    await asyncio.sleep(200)
    assert (world.driver.sizes, len(world.driver.asked("ExpandVolume"))) == (sizes, len(sizes))


@scene(run_with_driver)
async def test_infeasible_expansion_is_not_retried(world):
    world.driver.failing["ExpandVolume"] = Code.OUT_OF_RANGE
    world.claim()
    await world.run_pod()
    resize(world)
    await world.told("VolumeResizeFailed", "OutOfRange")
    await asyncio.sleep(200)
    assert (state(world), len(world.driver.asked("ExpandVolume"))) == ("NodeResizeInfeasible", 1)
    assert "OutOfRange" in conditions.get({"status": status(world)}, "NodeResizeError")["message"]


@scene(run_with_driver)
async def test_failing_expansion_is_abandoned_when_the_request_changes(world):
    world.driver.failing["ExpandVolume"] = Code.INTERNAL
    world.claim()
    await world.run_pod()
    resize(world)
    await asyncio.sleep(100)
    assert state(world) == "NodeResizeInProgress"
    assert 3 < len(world.driver.asked("ExpandVolume")) < 12
    world.api.change(PVCS, "default/data", {"spec": {"resources": {"requests": {"storage": "1500Mi"}}}})
    await world.wait_until(lambda: state(world) == "NodeResizeInfeasible")


@scene(run_with_driver)
async def test_offline_only_expansion_is_retried_for_the_next_pod(world):
    world.driver.failing["ExpandVolume"] = Code.FAILED_PRECONDITION
    world.claim()
    await world.run_pod()
    resize(world)
    await asyncio.sleep(200)
    assert len(world.driver.asked("ExpandVolume")) == 1
    world.driver.failing.clear()
    await world.end_pod()
    await world.run_pod("next")
    assert status(world) == EXPANDED_STATUS


@scene(run_with_driver)
async def test_read_only_volume_is_not_expanded(world):
    world.claim()
    resize(world)
    await world.run_pod(source={"persistentVolumeClaim": {"claimName": "data", "readOnly": True}})
    await world.told("FileSystemResizeFailed", "requested read-only file system")
    assert not world.driver.sizes


@pytest.mark.parametrize("why", ["the driver has no such call", "the resizer says so"])
@scene(run_with_driver)
async def test_shared_pvc_that_needs_no_node_expansion_is_left_alone(world, *, why):
    if why == "the driver has no such call":
        world.driver.abilities.clear()
    world.claim(accessModes=["ReadWriteMany"])
    await world.run_pod()
    if why == "the resizer says so":
        notes = {"volume.kubernetes.io/node-expansion-not-required": "true"}
        world.api.change(PVCS, "default/data", {"metadata": {"annotations": notes}})
    resize(world, **EXPANDED_STATUS)
    await asyncio.sleep(200)
    assert (status(world), world.driver.asked("ExpandVolume"), world.events("VolumeResizeFailed")) == (
        EXPANDED_STATUS,
        [],
        [],
    )


@scene(run_with_driver)
async def test_file_system_expands_to_the_allocated_not_the_requested_size(world):
    world.claim()
    await world.run_pod()
    resize(world, "ControllerResizeInProgress")
    await asyncio.sleep(100)
    assert world.events("VolumeResizeFailed") == []
    later = {"spec": {"resources": {"requests": {"storage": "3Gi"}}}}
    world.api.change(
        PVCS, "default/data", {**later, "status": {"allocatedResourceStatuses": {"storage": "NodeResizePending"}}}
    )
    await world.wait_until(lambda: status(world) == EXPANDED_STATUS)
    assert world.driver.sizes == {"vol-1": 2 << 30}
