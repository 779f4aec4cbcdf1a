"""Tests for PVC expansion, against the real API server."""

from tests.support.scene import scene
from tests.unit.control_plane.controllers.cluster import Cluster, run
from tests.unit.control_plane.controllers.volume.test_binder import (
    CLASSES,
    PVCS,
    PVS,
    make_pvc,
    storage_class,
    volume,
)


@scene(run)
async def test_pvc_expansion_emits_an_external_expanding_event(cluster: Cluster) -> None:
    cluster.start_controllers("persistentvolume-binder-controller", "persistentvolume-expander-controller")
    await cluster.create(CLASSES, storage_class("grows", allowVolumeExpansion=True))
    await cluster.create(PVS, volume("v", "2Gi", storageClassName="grows"))
    await cluster.create(PVCS, make_pvc("c", storageClassName="grows"))
    for size, told in (("2Gi", []), ("3Gi", ["waiting for an external controller to expand this PVC"])):
        await cluster.settle(1)
        await cluster.patch(PVCS, "default/c", {"spec": {"resources": {"requests": {"storage": size}}}})
        await cluster.settle(1)
        assert await cluster.events("ExternalExpanding") == told
