"""Tests for CSI volumes across kubelet restarts and node shutdown, and for their statistics."""

import asyncio
import os

import pytest

from argosy._wire.metrics.exposition import render_body
from argosy._wire.rpc import Code
from argosy.node_agent.kubelet_api import metrics
from tests.support.csi_driver import NAME
from tests.support.scene import scene
from tests.unit.node_agent.volumes.csi.csi_world import UNIQUE_VOLUME_NAME, run_with_driver

MODES = [("Filesystem", None), ("Block", {"volumeDevices": [{"name": "v", "devicePath": "/dev/v"}]})]


def kill(world) -> None:
    world.runtime.kill(world.container("default/web")["containerID"].partition("://")[2], 1)


@scene(run_with_driver, registered=False)
async def test_csi_manager_is_not_started_without_drivers(world):
    await world.run_pod(source={"emptyDir": {}})
    assert world.agent.context.volumes._manager is None
    assert not world.api.all("csinodes")


@scene(run_with_driver)
async def test_after_the_agents_restart_a_pod_goes_on_although_its_driver_is_away(world):
    world.describe(attachRequired=True)
    world.attachment(attached=True)
    world.claim()
    await world.run_pod()
    await world.stop()
    notes, writes = world.left(), len(world.api.history)
    world.start()
    kill(world)
    await world.wait_until(lambda: world.container("default/web")["restartCount"] == 1)
    world.driver.failing["PublishVolume"] = Code.INTERNAL
    await world.register()
    await world.told("FailedMount", "Internal")
    assert world.left() == notes
    nodes = [obj for _, _, key, obj, _ in world.api.history[writes:] if key[0] == "nodes"]
    assert all(node["status"]["volumesInUse"] == [UNIQUE_VOLUME_NAME] for node in nodes)
    await world.end_pod()
    assert (world.driver.published, world.driver.staged, world.in_use()) == ({}, {}, [])


@scene(run_with_driver)
async def test_volume_is_republished_after_a_reboot_before_containers_start(world):
    world.claim()
    await world.run_pod()
    await world.stop()
    kill(world)
    world.driver.published.clear()
    world.driver.staged.clear()
    world.start()
    await asyncio.sleep(100)
    assert not world.container("default/web")["restartCount"]
    await world.register()
    await world.wait_until(lambda: world.container("default/web")["restartCount"] == 1)
    assert world.driver.history() == ["Stage", "Publish"] * 2


@pytest.mark.parametrize("forced", [False, True])
@pytest.mark.parametrize(("mode", "use"), MODES)
@scene(run_with_driver)
async def test_volume_of_a_pod_deleted_while_kubelet_was_down_is_released(world, *, mode, use, forced):
    world.describe(attachRequired=True)
    world.attachment(attached=True)
    world.claim(volumeMode=mode)
    await world.run_pod(use=use)
    await world.stop()
    await world.delete("web", 0 if forced else 1)
    world.api.remove("persistentvolumes", "pv-1")
    world.start()
    await asyncio.sleep(100)
    assert world.in_use() == [UNIQUE_VOLUME_NAME]
    await world.register()
    await world.wait_until(lambda: not os.listdir(world.root / "pods") and not world.in_use(), limit_s=120)
    assert (world.driver.history(), world.left()) == (["Stage", "Publish", "Unpublish", "Unstage"], [])


@pytest.mark.parametrize(("mode", "use"), MODES)
@scene(run_with_driver)
async def test_a_volume_that_was_left_staged_without_a_pod_is_unstaged(world, *, mode, use):
    world.driver.failing["UnstageVolume"] = Code.INTERNAL
    world.claim(volumeMode=mode)
    await world.run_pod(use=use)
    await world.end_pod()
    await world.stop()
    world.driver.failing.clear()
    world.start()
    await world.register()
    await world.wait_until(lambda: not world.driver.staged and not world.left())


@pytest.mark.parametrize("content", [b"", b'{"driverName": "x', b"[]", b"\xff"])
@scene(run_with_driver)
async def test_truncated_vol_data_does_not_block_cleanup(world, *, content):
    await world.stop()
    folder = world.root / "pods/gone/volumes/kubernetes.io~csi/pv-1"
    folder.mkdir(parents=True)
    (folder / "vol_data.json").write_bytes(content)
    world.start()
    await world.wait_until(lambda: not os.listdir(world.root / "pods"))


@scene(run_with_driver)
async def test_pod_with_a_block_volume_terminates_without_its_vol_data(world):
    world.claim(volumeMode="Block")
    await world.run_pod(use=MODES[1][1])
    await world.stop()
    next(world.root.rglob("vol_data.json")).unlink()
    await world.delete("web", 1)
    world.start()
    await world.wait_until(lambda: world.pod("default/web") is None and not os.listdir(world.root / "pods"))


@scene(run_with_driver)
async def test_node_shutdown_releases_volumes_of_pods_that_will_not_return(world):
    world.describe(attachRequired=True)
    world.attachment(attached=True)
    world.claim()
    await world.run_pod(restartPolicy="Never")
    held = world.driver.held["UnpublishVolume"] = asyncio.Event()
    asyncio.get_running_loop().call_later(21, held.set)
    await world.agent.shut_down()
    assert (world.driver.published, world.driver.staged, world.in_use()) == ({}, {}, [])


@scene(run_with_driver)
async def test_volume_stats_come_from_the_driver_and_survive_a_hung_call(world):
    world.claim()
    await world.run_pod()
    volumes = world.agent.context.volumes

    async def shown() -> str:
        await asyncio.wait_for(volumes.refresh_usage(60), 3)
        return render_body(
            [
                *metrics.volume_metrics([world.pod("default/web")], volumes),
                *metrics.operation_metrics(volumes._metrics),
            ]
        ).decode()

    held = world.driver.held["GetVolumeStats"] = asyncio.Event()
    assert "kubelet_volume_stats_used_bytes{" not in await shown()
    held.set()
    await asyncio.sleep(1)
    found = await shown()
    assert 'kubelet_volume_stats_used_bytes{namespace="default",persistentvolumeclaim="data"} 4096' in found
    assert f'operation_name="volume_mount",status="success",volume_plugin="kubernetes.io/csi:{NAME}"}} 1\n' in found
    assert 'grpc_status_code="OK",method_name="/csi.v1.Node/NodeStageVolume",migrated="false"} 1\n' in found
    assert len(world.driver.asked("GetVolumeStats")) == 1
