"""Tests for counting a ReplicaSet's pods incrementally, so that one change does not rescan them all."""

from argosy._kube.objects import meta
from argosy.control_plane.controllers.common import pod_status
from tests.support.scene import scene
from tests.unit.control_plane.controllers.world import World, replica_set, run


@scene(run)
async def test_one_pod_change_does_not_recount_all_pods(world: World, *, monkeypatch) -> None:
    world.start_controllers("replicaset-controller")
    world.api.put("replicasets", replica_set(replicas=60))
    await world.settle()
    looks, is_active = [], pod_status.is_active
    monkeypatch.setattr(pod_status, "is_active", lambda pod: looks.append(pod) or is_active(pod))
    ready = {"type": "Ready", "status": "True", "lastTransitionTime": "2027-01-15T08:00:00Z"}
    world.api.change("pods", meta.key(world.api.all("pods")[7]), {"status": {"conditions": [ready]}})
    await world.settle()
    status = meta.status(world.api.one("replicasets", "default/web") or {})
    assert (status["replicas"], status["readyReplicas"], status["fullyLabeledReplicas"]) == (60, 1, 60)
    assert 0 < len(looks) < 10
