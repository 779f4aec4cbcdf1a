"""Tests that a spot interruption notice drains the node, in virtual time."""

from argosy._kube.objects.errors import ApiError
from argosy._servers.lookup.instance_metadata import MetadataError
from argosy.node_agent.node.interruption import SpotInterruptionHandler
from tests.support.scene import scene
from tests.unit.control_plane.autoscaler.nodes_world import node, pod
from tests.unit.control_plane.controllers.world import World, run


class FakeMetadataService:
    said: str | None = None

    async def termination_notice(self) -> str:
        if self.said is None:
            raise MetadataError("away")
        return self.said


@scene(run)
async def test_spot_notice_cordons_the_node_and_evicts_within_pdbs(world: World) -> None:
    service, events, protected = FakeMetadataService(), [], {"guarded"}
    world.api.put("nodes", node("spot"))
    for made in (pod("web"), pod("guarded"), pod("logs", owner="DaemonSet")):
        world.api.put("pods", made)
    check = world.api._check

    def budget(verb: str, resource: str, obj: dict) -> None:
        if obj.get("kind") == "Eviction" and obj["metadata"]["name"] in protected:
            raise ApiError(429, "TooManyRequests", "Cannot evict pod")
        check(verb, resource, obj)

    world.api._check = budget
    pods = lambda: world.api.all("pods")  # noqa: E731
    world.start(
        SpotInterruptionHandler("spot", service, world.client, pods, lambda *event: events.append(event)).run()
    )
    for service.said in (None, ""):
        await world.settle(60)
        assert len(pods()) == 3 and not world.api.one("nodes", "spot")["spec"]
    service.said = "the instance is preempted"
    await world.settle(5)
    assert world.api.one("nodes", "spot")["spec"] == {"unschedulable": True}
    assert world.names("pods") == ["guarded", "logs"]
    protected.clear()
    await world.settle(5)
    assert world.names("pods") == ["logs"]
    assert events == [("SpotInterruption", "Draining the node: the instance is preempted")]
