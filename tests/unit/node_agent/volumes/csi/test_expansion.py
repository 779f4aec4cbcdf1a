"""Claims that grow, from where the external resizer leaves them."""

import asyncio

import pytest

from argosy.objects import conditions
from argosy.wire.rpc import Code
from tests.scene import scene
from tests.unit.node_agent.volumes.csi.csi_world import PVCS, PVS, with_driver

GROWN = {"phase": "Bound", "capacity": {"storage": "2Gi"}, "allocatedResources": {"storage": "2Gi"}}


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


@scene(with_driver)
async def test_a_volume_grows_under_a_running_pod_when_it_is_the_nodes_turn(world):
    world.claim()
    await world.run_pod()
    resize(world, "ControllerResizeInProgress")
    await asyncio.sleep(100)
    assert not world.driver.sizes
    resize(world)
    await world.until(lambda: status(world) == GROWN, limit_s=2)
    await world.told("FileSystemResizeSuccessful", 'MountVolume.NodeExpandVolume succeeded for volume "pv-1" node-1')
    await asyncio.sleep(100)
    (request,) = world.driver.asked("ExpandVolume")
    assert (world.driver.sizes, request.staging_target_path) == ({"vol-1": 2 << 30}, world.driver.staged["vol-1"])


@scene(with_driver)
async def test_one_that_grew_without_a_pod_is_finished_before_the_next_starts(world):
    world.claim()
    resize(world)
    world.driver.failing["ExpandVolume"] = Code.UNAVAILABLE
    world.add_pod()
    await world.told("FailedMount", "Expander.NodeExpand failed to expand the volume")
    assert (state(world), len(status(world)["conditions"])) == ("NodeResizeInProgress", 1)
    assert not world.container("default/web").get("containerID")
    world.driver.failing.clear()
    await world.running("default/web")
    assert status(world) == GROWN


@scene(with_driver)
async def test_an_older_resizer_is_followed_by_the_sizes(world):
    world.claim()
    await world.run_pod()
    resize(world, None)
    await world.until(lambda: status(world) == {"phase": "Bound", "capacity": {"storage": "2Gi"}})


@pytest.mark.parametrize(("mode", "sizes"), [("ReadWriteMany", {"vol-1": 2 << 30}), ("ReadWriteOnce", {})])
@scene(with_driver)
async def test_a_claim_that_has_grown_elsewhere_grows_here_if_nodes_share_it(world, *, mode, sizes):
    world.claim(accessModes=[mode])
    await world.run_pod()
    resize(world, **GROWN)
    await asyncio.sleep(200)
    assert (world.driver.sizes, len(world.driver.asked("ExpandVolume"))) == (sizes, len(sizes))


@scene(with_driver)
async def test_a_size_that_cannot_be_is_not_tried_again(world):
    world.driver.failing["ExpandVolume"] = Code.OUT_OF_RANGE
    world.claim()
    await world.run_pod()
    resize(world)
    await world.told("VolumeResizeFailed", "OutOfRange")
    await asyncio.sleep(200)
    assert (state(world), len(world.driver.asked("ExpandVolume"))) == ("NodeResizeInfeasible", 1)
    assert "OutOfRange" in conditions.get({"status": status(world)}, "NodeResizeError")["message"]


@scene(with_driver)
async def test_a_size_that_keeps_failing_is_given_up_when_the_user_asks_for_another(world):
    world.driver.failing["ExpandVolume"] = Code.INTERNAL
    world.claim()
    await world.run_pod()
    resize(world)
    await asyncio.sleep(100)
    assert state(world) == "NodeResizeInProgress"
    assert 3 < len(world.driver.asked("ExpandVolume")) < 12
    world.api.change(PVCS, "default/data", {"spec": {"resources": {"requests": {"storage": "1500Mi"}}}})
    await world.until(lambda: state(world) == "NodeResizeInfeasible")


@scene(with_driver)
async def test_a_driver_that_grows_nothing_in_use_is_asked_again_for_the_next_pod(world):
    world.driver.failing["ExpandVolume"] = Code.FAILED_PRECONDITION
    world.claim()
    await world.run_pod()
    resize(world)
    await asyncio.sleep(200)
    assert len(world.driver.asked("ExpandVolume")) == 1
    world.driver.failing.clear()
    await world.end_pod()
    await world.run_pod("next")
    assert status(world) == GROWN


@scene(with_driver)
async def test_a_pod_that_only_reads_does_not_grow_it(world):
    world.claim()
    resize(world)
    await world.run_pod(source={"persistentVolumeClaim": {"claimName": "data", "readOnly": True}})
    await world.told("FileSystemResizeFailed", "requested read-only file system")
    assert not world.driver.sizes


@pytest.mark.parametrize("why", ["the driver has no such call", "the resizer says so"])
@scene(with_driver)
async def test_a_shared_claim_that_needs_nothing_of_nodes_is_left_alone(world, *, why):
    if why == "the driver has no such call":
        world.driver.abilities.clear()
    world.claim(accessModes=["ReadWriteMany"])
    await world.run_pod()
    if why == "the resizer says so":
        notes = {"volume.kubernetes.io/node-expansion-not-required": "true"}
        world.api.change(PVCS, "default/data", {"metadata": {"annotations": notes}})
    resize(world, **GROWN)
    await asyncio.sleep(200)
    assert (status(world), world.driver.asked("ExpandVolume"), world.events("VolumeResizeFailed")) == (GROWN, [], [])


@scene(with_driver)
async def test_a_file_system_grows_to_what_was_allocated_whatever_is_asked_for_by_now(world):
    world.claim()
    await world.run_pod()
    resize(world, "ControllerResizeInProgress")
    await asyncio.sleep(100)
    assert world.events("VolumeResizeFailed") == []
    later = {"spec": {"resources": {"requests": {"storage": "3Gi"}}}}
    world.api.change(
        PVCS, "default/data", {**later, "status": {"allocatedResourceStatuses": {"storage": "NodeResizePending"}}}
    )
    await world.until(lambda: status(world) == GROWN)
    assert world.driver.sizes == {"vol-1": 2 << 30}
