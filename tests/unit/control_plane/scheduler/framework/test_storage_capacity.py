"""Tests that new volumes are provisioned only where their CSI driver reports capacity."""

import asyncio

import pytest

from argosy._base.host import Host
from argosy._base.well_known import HOSTNAME_LABEL
from argosy._kube.objects import meta, storage
from argosy._kube.objects.types import JsonObject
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

ON_B = {"matchLabels": {HOSTNAME_LABEL: "b"}}
NOT_A = {"matchExpressions": [{"key": HOSTNAME_LABEL, "operator": "NotIn", "values": ["a"]}]}


def publish_capacity(api: FakeApi, fields: JsonObject) -> None:
    metadata = {"name": "room", "namespace": "driver"}
    api.put("csistoragecapacities", {"metadata": metadata, "storageClassName": "local", **fields})


def driver(api: FakeApi, tells: bool) -> None:
    api.put("csidrivers", {"metadata": {"name": "disk"}, "spec": {"storageCapacity": tells}})


async def create_pending_pod(api: FakeApi) -> None:
    """Create a pod that needs a new 1Gi volume and prefers node `a`, and assert that it is pending."""
    api.put("nodes", node("a", cpu="64"))
    api.put("nodes", node("b"))
    api.put("storageclasses", storage_class("local", provisioner="disk"))
    driver(api, True)
    api.put("persistentvolumeclaims", make_pvc("c"))
    await asyncio.sleep(1)
    api.put("pods", pod_with_pvcs("p", "c", cpu="1"))
    await asyncio.sleep(1)
    assert "2 node(s) did not have enough free storage" in scheduling_message(api, "p")


async def get_selected_node(api: FakeApi) -> str:
    await asyncio.sleep(3)
    return storage.selected_node(api.objects["persistentvolumeclaims", "default/c"])


@pytest.mark.parametrize(
    ("fields", "where"),
    [
        ({"nodeTopology": ON_B, "capacity": "1Gi"}, "b"),
        ({"nodeTopology": NOT_A, "capacity": "1Gi"}, "b"),
        ({"nodeTopology": {}, "capacity": "1Gi"}, "a"),
        ({"nodeTopology": ON_B, "capacity": "1G"}, ""),
        ({"nodeTopology": ON_B, "capacity": "1Ti", "maximumVolumeSize": "1Mi"}, ""),
        ({"nodeTopology": ON_B, "capacity": "1Gi", "storageClassName": "other"}, ""),
        ({"nodeTopology": ON_B}, ""),
        ({"capacity": "1Gi"}, ""),
    ],
)
@scene(run)
async def test_pod_waits_for_sufficient_csi_storage_capacity(
    api: FakeApi, _s: Scheduler, _h: Host, *, fields: JsonObject, where: str
) -> None:
    await create_pending_pod(api)
    publish_capacity(api, fields)
    assert await get_selected_node(api) == where


@scene(run)
async def test_driver_without_capacity_tracking_fits_on_any_node(api: FakeApi, _s: Scheduler, _h: Host) -> None:
    await create_pending_pod(api)
    driver(api, False)
    assert await get_selected_node(api) == "a"


@scene(run)
async def test_existing_pv_needs_no_storage_capacity(api: FakeApi, _s: Scheduler, _h: Host) -> None:
    await create_pending_pod(api)
    api.put("persistentvolumes", volume("v", "b"))
    assert await get_selected_node(api) == ""
    assert meta.spec(api.objects["persistentvolumes", "v"])["claimRef"]["name"] == "c"


@pytest.mark.parametrize("has_free_pvs", [False, True])
@pytest.mark.parametrize(("version", "where"), [("1.36", "a"), ("1.37", "b")])
def test_more_free_storage_outweighs_more_free_cpu_since_1_37(emulate, version, where, has_free_pvs) -> None:
    async def body(api: FakeApi, _s: Scheduler, _h: Host) -> None:
        api.put("nodes", node("a", cpu="64"))
        api.put("nodes", node("b"))
        api.put("storageclasses", storage_class("local", provisioner="disk"))
        driver(api, True)
        for name, size, topology in (
            ("a", "1Gi", {"matchLabels": {HOSTNAME_LABEL: "a"}}),
            ("b", "1Ti", NOT_A),
        ):
            publish_capacity(
                api, {"metadata": {"name": name, "namespace": "driver"}, "nodeTopology": topology, "capacity": size}
            )
            if has_free_pvs:
                made = volume(name)
                on_node = {"key": HOSTNAME_LABEL, "operator": "In", "values": [name]}
                affinity = {"required": {"nodeSelectorTerms": [{"matchExpressions": [on_node]}]}}
                made["spec"] |= {"capacity": {"storage": size}, "nodeAffinity": affinity}
                api.put("persistentvolumes", made)
        api.put("persistentvolumeclaims", make_pvc("c"))
        await asyncio.sleep(1)
        api.put("pods", pod_with_pvcs("p", "c", cpu="1"))
        assert await get_selected_node(api) == ("" if has_free_pvs else where)
        assert not has_free_pvs or meta.spec(api.objects["persistentvolumes", where])["claimRef"]["name"] == "c"

    emulate(version)
    run(body)


def test_pod_waits_for_a_node_with_a_driver_that_asks_for_it(emulate) -> None:
    async def body(api: FakeApi, _s: Scheduler, _h: Host) -> None:
        api.put("nodes", node("a", cpu="64"))
        api.put("nodes", node("b"))
        api.put("storageclasses", storage_class("local", provisioner="disk"))
        api.put("csidrivers", {"metadata": {"name": "disk"}, "spec": {"preventPodSchedulingIfMissing": True}})
        api.put("persistentvolumeclaims", make_pvc("c"))
        await asyncio.sleep(1)
        api.put("pods", pod_with_pvcs("p", "c", cpu="1"))
        await asyncio.sleep(1)
        assert "2 disk CSI driver is not installed on the node" in scheduling_message(api, "p")
        api.put("csinodes", {"metadata": {"name": "b"}, "spec": {"drivers": [{"name": "disk", "nodeID": "b"}]}})
        assert await get_selected_node(api) == "b"

    emulate("1.37")
    run(body)
