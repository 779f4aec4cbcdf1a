"""Tests that pods are evicted when their devices get a taint they do not tolerate."""

from argosy._kube.objects import conditions, meta
from argosy._kube.objects.types import JsonObject
from tests.support.scene import scene
from tests.unit.argosy._kube.scheduling.devices.builders import (
    claim,
    device,
    device_request,
    pod_with_claims,
    resource_slice,
)
from tests.unit.control_plane.controllers.cluster import Cluster, run
from tests.unit.control_plane.scheduler.device_world import DeviceCluster

TOLERATION = {"key": "hot", "operator": "Exists", "effect": "NoExecute"}
TOLERATIONS = {
    "never": [],
    "briefly": [{**TOLERATION, "tolerationSeconds": 60}],
    "long": [{**TOLERATION, "tolerationSeconds": 300}],
    "always": [TOLERATION],
}


def tainted_slice(effect: str) -> JsonObject:
    return resource_slice(
        "a", *(device(f"d{at}", offer={"taints": [{"key": "hot", "effect": effect}]}) for at in range(4))
    )


@scene(run)
async def test_device_taint_evicts_pods_when_tolerations_expire_unless_removed(cluster: Cluster) -> None:
    wanted = [claim(name, device_request(tolerations=own)) for name, own in TOLERATIONS.items()]
    world = await DeviceCluster.start(
        cluster, tainted_slice("None"), *wanted, *(pod_with_claims(name, name) for name in TOLERATIONS)
    )

    async def evicted() -> list[str]:
        return [name for name in TOLERATIONS if meta.is_deleting(await world.pod(name))]

    await world.add(tainted_slice("NoSchedule"))
    assert await evicted() == []
    await world.add(tainted_slice("NoExecute"))
    assert await evicted() == ["never"]
    assert conditions.get(await world.pod("never"), "DisruptionTarget")["reason"] == "DeletionByDeviceTaintManager"
    await cluster.settle(60)
    await world.add(tainted_slice("None"), settle_s=300)
    assert await evicted() == ["never", "briefly"]
    assert sorted(await cluster.events("DeviceTaintManagerEviction")) == [
        "Cancelling deletion",
        *["Marking for deletion"] * 2,
    ]
