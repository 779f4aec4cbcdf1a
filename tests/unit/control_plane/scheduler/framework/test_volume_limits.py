"""Tests that nodes get no more volumes of a CSI driver than their CSINode allows."""

import asyncio
from unittest import mock

from argosy._base.host import Host
from argosy._kube.objects import meta
from argosy.control_plane.autoscaler.nodes.simulation import ClusterSimulation, node_from_template
from argosy.control_plane.scheduler.framework.plugins import default_profile
from argosy.control_plane.scheduler.framework.pod_info import PodInfo
from argosy.control_plane.scheduler.scheduler import Scheduler
from tests.support.scene import scene
from tests.unit.control_plane.scheduler.framework.test_volume_claims import (
    make_pvc,
    pod_with_pvcs,
    scheduling_message,
    storage_class,
    volume,
)
from tests.unit.control_plane.scheduler.world import FakeApi, node, run

DRIVER = "disk.example.com"
FULL = "1 node(s) exceed max volume count"


def set_volume_limit(api: FakeApi, count: int) -> None:
    drivers = [{"name": DRIVER, "nodeID": "a", "allocatable": {"count": count}}]
    api.put("csinodes", {"metadata": {"name": "a"}, "spec": {"drivers": drivers}})


def create_limited_node(api: FakeApi, count: int, *claims: str) -> None:
    """Create node `a` with a volume limit, and bound PVCs that use the driver."""
    api.put("nodes", node("a"))
    set_volume_limit(api, count)
    for name in claims:
        spec = {"csi": {"driver": DRIVER, "volumeHandle": name}, "claimRef": {"namespace": "default", "name": name}}
        api.put("persistentvolumes", volume(name, spec=spec))
        api.put("persistentvolumeclaims", make_pvc(name, volume=name))


@scene(run)
async def test_a_volume_counts_once_and_a_higher_limit_wakes_pods(api: FakeApi, _s: Scheduler, _h: Host) -> None:
    create_limited_node(api, 2, "x", "y", "z")
    api.put("persistentvolumes", volume("other", spec={"csi": {"driver": "other", "volumeHandle": "x"}}))
    api.put("persistentvolumeclaims", make_pvc("other", volume="other"))
    for name, claims in (("p", ("x", "y")), ("q", ("x", "other")), ("r", ("z",))):
        api.put("pods", pod_with_pvcs(name, *claims))
        await asyncio.sleep(1)
    assert (api.node_of("p"), api.node_of("q")) == ("a", "a")
    assert FULL in scheduling_message(api, "r")
    set_volume_limit(api, 3)
    await asyncio.sleep(3)
    assert api.node_of("r") == "a"


@scene(run)
async def test_a_volume_counts_until_it_is_detached(api: FakeApi, _s: Scheduler, _h: Host) -> None:
    create_limited_node(api, 1, "x", "y")
    spec = {"attacher": DRIVER, "nodeName": "a", "source": {"persistentVolumeName": "x"}}
    api.put("volumeattachments", {"metadata": {"name": "left"}, "spec": spec})
    await asyncio.sleep(1)
    api.put("pods", pod_with_pvcs("other", "y"))
    api.put("pods", pod_with_pvcs("again", "x"))
    await asyncio.sleep(1)
    assert api.node_of("again") == "a"
    api.remove("pods", "default/again")
    await asyncio.sleep(10)
    assert FULL in scheduling_message(api, "other") and not api.node_of("other")
    api.remove("volumeattachments", "left")
    await asyncio.sleep(3)
    assert api.node_of("other") == "a"


@scene(run)
async def test_volume_counts_before_it_is_provisioned(api: FakeApi, _s: Scheduler, _h: Host) -> None:
    create_limited_node(api, 1)
    api.put("storageclasses", storage_class("local", provisioner=DRIVER))
    for name in "pq":
        api.put("persistentvolumeclaims", make_pvc(name))
        api.put("pods", pod_with_pvcs(name, name))
        await asyncio.sleep(1)
    assert FULL in scheduling_message(api, "q") and not scheduling_message(api, "p")


@scene(run)
async def test_lower_priority_pod_is_preempted_to_free_a_volume_slot(api: FakeApi, _s: Scheduler, _h: Host) -> None:
    create_limited_node(api, 1, "x", "y")
    api.put("pods", pod_with_pvcs("bystander", nodeName="a"))
    api.put("pods", pod_with_pvcs("low", "x", nodeName="a"))
    await asyncio.sleep(1)
    api.put("pods", pod_with_pvcs("high", "y", priority=10))
    await asyncio.sleep(1)
    assert len(api.event_texts("Preempted")) == 1 and not meta.is_deleting(api.pod("bystander"))


@scene(run)
async def test_simulated_node_inherits_the_volume_limits_of_its_template(
    api: FakeApi, scheduler: Scheduler, _h: Host
) -> None:
    create_limited_node(api, 1, "x", "y")
    await asyncio.sleep(1)
    simulation = ClusterSimulation(
        [node_from_template(node("a"), "new")], [], profile=default_profile(claims=scheduler._volumes)
    )
    assert [simulation.schedule_pod(PodInfo.from_pod(pod_with_pvcs(name, name))) for name in "xy"] == ["new", ""]


@scene(run)
async def test_pods_of_nodes_below_the_limit_are_not_scanned(api: FakeApi, scheduler: Scheduler, _h: Host) -> None:
    create_limited_node(api, 3, "x", "y", "z")
    for name in "xy":
        api.put("pods", pod_with_pvcs(name, name, nodeName="a"))
        spec = {"attacher": DRIVER, "nodeName": "a", "source": {"persistentVolumeName": name}}
        api.put("volumeattachments", {"metadata": {"name": name}, "spec": spec})
    await asyncio.sleep(1)
    limits, snapshot, info = scheduler._volumes.limits, scheduler.snapshot, PodInfo.from_pod(pod_with_pvcs("z", "z"))
    assert limits.rows_over_limit(info, snapshot) == []
    with mock.patch.object(snapshot, "pods_on_node", side_effect=AssertionError):
        assert limits.rows_over_limit(info, snapshot) == []
