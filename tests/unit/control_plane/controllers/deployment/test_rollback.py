"""Tests for rolling a Deployment back through the rollback annotation."""

from argosy._base.well_known import REVISION_ANNOTATION
from argosy._kube.objects import meta
from argosy.control_plane.controllers.deployment import replica_sets
from tests.support.scene import scene
from tests.unit.control_plane.controllers.deployment.test_controller import (
    get_deployment,
    replicas_by_image,
    set_image,
    start_deployment,
)
from tests.unit.control_plane.controllers.world import World, run


async def request_rollback(world: World, revision: str) -> list[str]:
    """Request a rollback by annotation, as early clients did, and return the resulting Events."""
    change = {"metadata": {"annotations": {replica_sets.ROLLBACK_TO_ANNOTATION: revision}}}
    world.api.change("deployments", "default/web", change)
    await world.settle(30)
    assert replica_sets.ROLLBACK_TO_ANNOTATION not in meta.annotations(get_deployment(world))
    told = [each for each in world.api.all("events") if each["reason"].startswith("DeploymentRollback")]
    return [f"{each['type']} {each['reason']}: {each['message']}" for each in told]


@scene(run)
async def test_rollback_annotation_restores_an_earlier_revision(world: World) -> None:
    await start_deployment(world)
    world.api.change("deployments", "default/web", {"metadata": {"annotations": {"why": "first"}}})
    await world.settle()
    assert await request_rollback(world, "0") == [
        "Warning DeploymentRollbackRevisionNotFound: Unable to find last revision."
    ]
    set_image(world, "app:2")
    world.api.change("deployments", "default/web", {"metadata": {"annotations": {"why": "second"}}})
    await world.settle(30)
    assert "Unable to find the revision to rollback to." in (await request_rollback(world, "7"))[-1]
    assert "Unchanged: The rollback revision contains the same template" in (await request_rollback(world, "2"))[-1]
    assert replicas_by_image(world) == {"app:1": 0, "app:2": 3}
    told = await request_rollback(world, "0")
    assert told[-1] == 'Normal DeploymentRollback: Rolled back deployment "web" to revision 1'
    assert replicas_by_image(world) == {"app:1": 3, "app:2": 0}
    annotations = meta.annotations(get_deployment(world))
    assert (annotations[REVISION_ANNOTATION], annotations["why"]) == ("3", "first")
    assert get_deployment(world)["spec"]["template"]["metadata"]["labels"] == {"app": "web"}
