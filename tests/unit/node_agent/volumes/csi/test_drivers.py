"""Tests for publishing a node's CSI drivers to the cluster."""

import asyncio

import pytest

from argosy._kube.objects import errors, meta, storage
from argosy.node_agent.plugins.plugin import PluginError, PluginInfo
from tests.support.csi_driver import NAME, ZONE
from tests.support.scene import scene
from tests.unit.node_agent.node_world import NODE
from tests.unit.node_agent.volumes.csi.csi_world import run_with_driver

IDS = "csi.volume.kubernetes.io/nodeid"
ENTRY = {"name": NAME, "nodeID": "id-1", "topologyKeys": [ZONE]}


def csi_node_drivers(world):
    return meta.spec(world.api.one("csinodes", NODE) or {}).get("drivers")


def owner(world):
    return world.api.one("csinodes", NODE)["metadata"]["ownerReferences"][0]["uid"]


@scene(run_with_driver)
async def test_a_driver_is_listed_while_it_is_registered(world):
    node = world.api.one("nodes", NODE)
    assert (csi_node_drivers(world), owner(world)) == ([ENTRY], meta.uid(node))
    assert (meta.labels(node)[ZONE], meta.annotations(node)[IDS]) == ("a", f'{{"{NAME}":"id-1"}}')
    await world.deregister()
    node = world.api.one("nodes", NODE)
    assert (csi_node_drivers(world), meta.labels(node)[ZONE], meta.annotations(node).get(IDS)) == (None, "a", None)


@scene(run_with_driver)
async def test_deregistration_is_retried_after_an_api_outage(world):
    world.api.fail = lambda *_: errors.internal("away")
    await world.deregister()
    assert csi_node_drivers(world)
    world.api.fail = lambda *_: None
    await world.wait_until(lambda: not csi_node_drivers(world))


@scene(run_with_driver)
async def test_volume_limit_is_refreshed_at_the_update_period(world):
    world.driver.info.max_volumes_per_node = 1 << 40
    world.describe(nodeAllocatableUpdatePeriodSeconds=10)
    await world.wait_until(
        lambda: csi_node_drivers(world) == [{**ENTRY, "allocatable": {"count": 2**31 - 1}}], limit_s=11
    )
    world.driver.info.max_volumes_per_node = 0
    await world.wait_until(lambda: csi_node_drivers(world) == [ENTRY], limit_s=11)
    assert len(world.driver.asked("GetInfo")) == 3


@scene(run_with_driver)
async def test_recreated_node_gets_its_csi_drivers_back(world):
    before = owner(world)
    world.api.remove("nodes", NODE)
    await world.wait_until(lambda: csi_node_drivers(world) == [ENTRY] and owner(world) != before, limit_s=400)
    assert meta.labels(world.api.one("nodes", NODE))[ZONE] == "a"


@scene(run_with_driver, registered=False)
async def test_a_driver_that_contradicts_the_nodes_labels_is_refused(world):
    world.api.change("nodes", NODE, {"metadata": {"labels": {ZONE: "b"}}})
    with pytest.raises(PluginError, match="detected topology value collision"):
        await world.register()
    assert not csi_node_drivers(world)


@scene(run_with_driver, registered=False)
async def test_pod_scheduled_by_the_topology_label_finds_the_driver_registered(world):
    held = world.driver.held["GetInfo"] = asyncio.Event()
    registering = asyncio.create_task(world.register())
    await world.wait_until(lambda: world.driver.asked("GetInfo"))
    world.claim()
    await world.run_pod()
    held.set()
    await registering
    assert (world.events("FailedMount"), len(world.driver.asked("GetInfo"))) == ([], 1)


@scene(run_with_driver, registered=False)
async def test_preexisting_node_gets_the_controller_attach_annotation(world):
    await world.stop()
    world.api.change("nodes", NODE, {"metadata": {"annotations": None}})
    await world.start().registration.registered.wait()
    assert meta.annotations(world.api.one("nodes", NODE)) == {storage.CONTROLLER_ATTACH_ANNOTATION: "true"}


@scene(run_with_driver)
async def test_versions(world):
    world.handler.validate(PluginInfo("CSIPlugin", NAME, "/s", ("0.3.0", "v1.2.0", "2.0.0")))
    with pytest.raises(PluginError, match=r"already registered, of version 1\.0\.0"):
        world.handler.validate(PluginInfo("CSIPlugin", NAME, "/s", ("1.0.0",)))
    for versions in ((), ("0.3.0", "2.0.0", "10.1", "one")):
        with pytest.raises(PluginError, match=r"only 1\.x is"):
            world.handler.validate(PluginInfo("CSIPlugin", "other", "/s", versions))
