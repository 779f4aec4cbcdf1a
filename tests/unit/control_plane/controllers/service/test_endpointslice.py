"""Tests for which pods appear in a Service's EndpointSlices."""

from argosy._base import component_pods
from argosy._kube.objects.types import JsonObject
from argosy.control_plane.controllers.service import endpointslice
from tests.support.scene import scene
from tests.unit.control_plane.controllers.service.test_endpoints import endpoint_conditions, service, web_pod
from tests.unit.control_plane.controllers.world import World, run


@scene(run)
async def test_pods_on_an_unknown_node_are_omitted_until_the_node_exists(world: World) -> None:
    world.start_controllers("endpointslice-controller")
    world.api.put("services", service())
    world.api.put("pods", web_pod(world, "a", "10.244.0.1"))
    await world.settle()
    assert endpoint_conditions(world) == {}
    world.api.put("nodes", {"kind": "Node", "metadata": {"name": "node-1"}})
    await world.settle()
    assert endpoint_conditions(world) == {"10.244.0.1": (True, True, False)}


@scene(run)
async def test_a_component_pod_is_an_endpoint_although_it_has_no_node(world: World) -> None:
    world.start_controllers("endpointslice-controller")
    selecting, pod = service(), web_pod(world, "a", "10.77.2.1")
    selecting["metadata"]["namespace"] = pod["metadata"]["namespace"] = component_pods.NAMESPACE
    pod["spec"]["nodeName"] = component_pods.NODE_NAME
    world.api.put("services", selecting)
    world.api.put("pods", pod)
    await world.settle()
    assert endpoint_conditions(world) == {"10.77.2.1": (True, True, False)}


def test_traffic_distribution_sets_zone_and_node_hints() -> None:
    made = web = {"metadata": {"name": "p", "namespace": "default", "uid": "u"}, "spec": {"nodeName": "n"}}
    made = {**web, "status": {"conditions": [{"type": "Ready", "status": "True"}]}}

    def hints(wish: str, pod: JsonObject = made) -> object:
        asked = service(trafficDistribution=wish) if wish else service()
        return endpointslice.build_endpoint(asked, pod, "10.244.0.1", "z1").get("hints")

    assert hints("") is None
    assert hints("PreferClose") == hints("PreferSameZone") == {"forZones": [{"name": "z1"}]}
    assert hints("PreferSameNode") == {"forZones": [{"name": "z1"}], "forNodes": [{"name": "n"}]}
    assert hints("PreferSameZone", web) is None, "only ready ones"
