"""A pod whose volumes do not come about on the chosen node is placed anew, without waiting for the timeout."""

import asyncio

from argosy.control_plane.scheduler.scheduler import Scheduler
from argosy.host import Host
from argosy.objects import meta, storage
from tests.scene import scene
from tests.unit.control_plane.scheduler.framework.test_volume_claims import bind, claim, storage_class, using, volume
from tests.unit.control_plane.scheduler.world import FakeApi, node, run

CLAIM = ("persistentvolumeclaims", "default/c")


async def chosen(api: FakeApi) -> None:
    """Pod `p` waits for a volume on `a`; `b` comes too late."""
    api.put("nodes", node("a"))
    api.put("storageclasses", storage_class("local", provisioner="example.com/x"))
    api.put("persistentvolumeclaims", claim("c"))
    api.put("pods", using("p", "c"))
    await asyncio.sleep(1)
    assert storage.selected_node(api.objects[CLAIM]) == "a"
    api.put("nodes", node("b"))


def told(api: FakeApi, text: str) -> bool:
    return any(text in each for each in api.event_texts("FailedScheduling"))


@scene(run)
async def test_a_provisioner_that_takes_the_node_away_gets_another(api: FakeApi, _s: Scheduler, _h: Host) -> None:
    await chosen(api)
    api.put("nodes", node("a", unschedulable=True))
    api.put("persistentvolumeclaims", claim("c"))
    await asyncio.sleep(3)
    assert told(api, 'provisioning failed for PVC "c"')
    assert storage.selected_node(api.objects[CLAIM]) == "b"


@scene(run)
async def test_a_pod_follows_a_volume_that_was_made_elsewhere(api: FakeApi, _s: Scheduler, _h: Host) -> None:
    await chosen(api)
    api.put("persistentvolumes", volume("v", "b"))
    bind(api, "c", "v")
    await asyncio.sleep(3)
    assert told(api, 'pv "v" node affinity doesn\'t match node "a"')
    assert api.where("p") == "b"


@scene(run)
async def test_no_pod_is_bound_to_a_node_that_went_meanwhile(api: FakeApi, _s: Scheduler, _h: Host) -> None:
    await chosen(api)
    api.remove("nodes", "a")
    await asyncio.sleep(1)
    bind(api, "c", "v")
    await asyncio.sleep(3)
    assert api.where("p") == "b"


@scene(run)
async def test_a_volume_that_was_taken_away_is_replaced(api: FakeApi, _s: Scheduler, _h: Host) -> None:
    api.put("nodes", node("a"))
    api.put("storageclasses", storage_class("local"))
    api.put("persistentvolumes", volume("v", "a"))
    api.put("persistentvolumeclaims", claim("c"))
    api.put("pods", using("p", "c"))
    await asyncio.sleep(1)
    api.put("persistentvolumes", volume("v", "a", spec={"claimRef": {"namespace": "x", "name": "y", "uid": "z"}}))
    api.put("persistentvolumes", volume("w", "a"))
    await asyncio.sleep(3)
    assert told(api, 'ClaimRef got reset for pv "v"')
    assert meta.spec(api.objects["persistentvolumes", "w"])["claimRef"]["name"] == "c"
