"""Tests that an HPA's cached selection of pods follows changes to pods and to other HPAs."""

from argosy._kube.objects import meta
from argosy._sdk.controllers.informer import InformerFactory
from argosy.control_plane.autoscaler.horizontal.selections import PodSelections
from tests.support.scene import scene
from tests.unit.control_plane.controllers.world import World, run


@scene(run)
async def test_selection_is_reused_until_one_of_its_pods_or_a_selector_changes(world: World) -> None:
    factory = InformerFactory(world.client, world.host)
    selections = PodSelections(factory.informer("", "v1", "pods"))
    factory.start()

    async def put_pod(name: str, **labels: str) -> None:
        world.api.put("pods", {"metadata": {"name": name, "namespace": "default", "labels": labels}})
        await world.settle(1)

    await put_pod("a", app="web", tier="front")
    first = selections.select("default/web", "app=web")
    await put_pod("b", app="db")
    assert selections.select("default/web", "app=web") is first

    await put_pod("b", app="web")
    assert [meta.name(pod) for pod in selections.select("default/web", "app=web").pods] == ["a", "b"]
    assert selections.select("default/tiers", "tier notin (back),app").rivals == ["default/web"]
    assert selections.select("other/web", "app=web").rivals == []
    assert selections.select("default/web", "app=web").rivals == ["default/tiers"]

    selections.forget("default/tiers")
    assert selections.select("default/web", "app=web").rivals == []
    await put_pod("a", app="db")
    assert [meta.name(pod) for pod in selections.select("default/web", "app=web").pods] == ["b"]
