"""Tests that a pod is rescheduled without waiting for the timeout when provisioning on its node fails."""

import asyncio

from argosy._base.host import Host
from argosy._kube.objects import meta, storage
from argosy.control_plane.scheduler.scheduler import Scheduler
from tests.support.scene import scene
from tests.unit.control_plane.scheduler.framework.test_volume_claims import (
    bind,
    make_pvc,
    pod_with_pvcs,
    storage_class,
    volume,
)
from tests.unit.control_plane.scheduler.world import FakeApi, node, run

CLAIM = ("persistentvolumeclaims", "default/c")


async def start_provisioning_on_a(api: FakeApi) -> None:
    """Leave pod `p` waiting for a volume on node `a`, then add node `b`."""
    api.put("nodes", node("a"))
    api.put("storageclasses", storage_class("local", provisioner="example.com/x"))
    api.put("persistentvolumeclaims", make_pvc("c"))
    api.put("pods", pod_with_pvcs("p", "c"))
    await asyncio.sleep(1)
    assert storage.selected_node(api.objects[CLAIM]) == "a"
    api.put("nodes", node("b"))


def has_failure_event(api: FakeApi, text: str) -> bool:
    return any(text in each for each in api.event_texts("FailedScheduling"))


@scene(run)
async def test_pod_is_rescheduled_when_the_provisioner_clears_the_selected_node(
    api: FakeApi, _s: Scheduler, _h: Host
) -> None:
    await start_provisioning_on_a(api)
    api.put("nodes", node("a", unschedulable=True))
    api.put("persistentvolumeclaims", make_pvc("c"))
    await asyncio.sleep(3)
    assert has_failure_event(api, 'provisioning failed for PVC "c"')
    assert storage.selected_node(api.objects[CLAIM]) == "b"


@scene(run)
async def test_pod_is_rescheduled_to_where_its_volume_was_provisioned(api: FakeApi, _s: Scheduler, _h: Host) -> None:
    await start_provisioning_on_a(api)
    api.put("persistentvolumes", volume("v", "b"))
    bind(api, "c", "v")
    await asyncio.sleep(3)
    assert has_failure_event(api, 'pv "v" node affinity doesn\'t match node "a"')
    assert api.node_of("p") == "b"


@scene(run)
async def test_pod_is_not_bound_to_a_node_deleted_during_volume_binding(
    api: FakeApi, _s: Scheduler, _h: Host
) -> None:
    await start_provisioning_on_a(api)
    api.remove("nodes", "a")
    await asyncio.sleep(1)
    bind(api, "c", "v")
    await asyncio.sleep(3)
    assert api.node_of("p") == "b"


@scene(run)
async def test_another_pv_is_chosen_when_the_claim_ref_is_reset(api: FakeApi, _s: Scheduler, _h: Host) -> None:
    api.put("nodes", node("a"))
    api.put("storageclasses", storage_class("local"))
    api.put("persistentvolumes", volume("v", "a"))
    api.put("persistentvolumeclaims", make_pvc("c"))
    api.put("pods", pod_with_pvcs("p", "c"))
    await asyncio.sleep(1)
    api.put("persistentvolumes", volume("v", "a", spec={"claimRef": {"namespace": "x", "name": "y", "uid": "z"}}))
    api.put("persistentvolumes", volume("w", "a"))
    await asyncio.sleep(3)
    assert has_failure_event(api, 'ClaimRef got reset for pv "v"')
    assert meta.spec(api.objects["persistentvolumes", "w"])["claimRef"]["name"] == "c"
