"""Tests that a VPA acts only on the pods whose topmost controller is its target."""

from argosy._kube.objects import conditions, meta
from argosy.control_plane.autoscaler.vertical.dry_run import build_replacement_pod
from argosy.control_plane.autoscaler.vertical.owners import OwnerCache
from argosy.control_plane.autoscaler.vertical.updater import Updater
from tests.support.scene import scene
from tests.unit.control_plane.autoscaler.vertical_world import (
    MeasuredRecommender,
    autoscaler,
    count_evictions,
    get_vpa,
    simulate_webhook,
    start_vpa,
)
from tests.unit.control_plane.controllers.world import World, deployment, run


@scene(run)
async def test_topmost_controller_is_the_last_well_known_or_scalable_owner(world: World) -> None:
    await start_vpa(world, kinds=())
    pod = world.api.all("pods")[0]
    operator = {"apiVersion": "v1", "kind": "ConfigMap", "name": "x", "uid": "1", "controller": True}
    world.api.change("deployments", "default/web", {"metadata": {"ownerReferences": [operator]}})
    owners = OwnerCache(world.client, world.host.clock)
    for each in (pod, build_replacement_pod(pod)):
        assert await owners.find_pod_controller("default", each) == ("Deployment", "web")
    for references in ([], [operator], [{**operator, "kind": "Node"}], [{**operator, "kind": "ReplicaSet"}]):
        assert await owners.find_pod_controller("default", {"metadata": {"ownerReferences": references}}) is None


@scene(run)
async def test_pods_of_another_workload_with_the_same_labels_are_not_evicted(world: World) -> None:
    await start_vpa(world, 4, (MeasuredRecommender, Updater))
    simulate_webhook(world)
    world.api.put("deployments", deployment("empty", replicas=0))
    world.api.put("verticalpodautoscalers", autoscaler(targetRef={"kind": "Deployment", "name": "empty"}))
    await world.settle(130)
    assert conditions.is_true(get_vpa(world), "RecommendationProvided") and count_evictions(world) == 0


@scene(run)
async def test_target_with_a_controller_of_its_own_is_unsupported(world: World) -> None:
    await start_vpa(world)
    (name,) = world.names("replicasets")
    world.api.put("verticalpodautoscalers", autoscaler(targetRef={"kind": "ReplicaSet", "name": name}))
    await world.settle(70)
    assert "has a parent" in (conditions.get(get_vpa(world), "ConfigUnsupported") or {})["message"]


@scene(run)
async def test_every_vpa_of_a_workload_gets_its_samples(world: World) -> None:
    await start_vpa(world)
    for name in ("web", "second"):
        world.api.put(
            "verticalpodautoscalers", {**autoscaler("Off"), "metadata": {"name": name, "namespace": "default"}}
        )
    await world.settle(130)
    first, second = (meta.status(each).get("recommendation") for each in world.api.all("verticalpodautoscalers"))
    assert first and first == second


@scene(run)
async def test_history_is_dropped_when_a_vpa_gets_another_target(world: World) -> None:
    await start_vpa(world)
    empty = deployment("empty", replicas=0)
    empty["spec"]["selector"] = {"matchLabels": {"app": "empty"}}
    empty["spec"]["template"]["metadata"]["labels"] = {"app": "empty"}
    world.api.put("deployments", empty)
    world.api.put("verticalpodautoscalers", autoscaler("Off"))
    await world.settle(130)
    world.api.change("verticalpodautoscalers", "default/web", {"spec": {"targetRef": {"name": "empty"}}})
    await world.settle(70)
    assert not conditions.is_true(get_vpa(world), "RecommendationProvided")
    assert "recommendation" not in meta.status(get_vpa(world))
