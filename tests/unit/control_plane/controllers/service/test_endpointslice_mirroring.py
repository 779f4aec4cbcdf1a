"""Tests that manually written Endpoints are mirrored to EndpointSlices."""

from typing import Any

from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject
from argosy.control_plane.controllers.service import endpointslice
from argosy.control_plane.controllers.service.endpointslice_mirroring import MANAGED_BY_VALUE, group_endpoints
from tests.support.scene import scene
from tests.unit.control_plane.controllers.service.test_endpoints import service, start_controllers
from tests.unit.control_plane.controllers.world import World, run

MIRRORING = "endpointslice-mirroring-controller"
EVERYTHING = (MIRRORING, "endpointslice-controller", "endpoints-controller")


def manual_endpoints(*ips: str, port: int = 80, unready: tuple[str, ...] = (), **metadata: Any) -> JsonObject:
    subset: JsonObject = {"ports": [{"name": "http", "port": port, "protocol": "TCP"}]}
    subset |= {"addresses": [{"ip": ip} for ip in ips]} if ips else {}
    subset |= {"notReadyAddresses": [{"ip": ip} for ip in unready]} if unready else {}
    found = {"name": "web", "namespace": "default", **metadata}
    return {"apiVersion": "v1", "kind": "Endpoints", "metadata": found, "subsets": [subset]}


def mirrored_slices(world: World) -> list[JsonObject]:
    managed = endpointslice.MANAGED_BY_LABEL
    return [each for each in world.api.all("endpointslices") if meta.labels(each).get(managed) == MANAGED_BY_VALUE]


@scene(run)
async def test_custom_endpoints_are_mirrored_through_create_update_and_delete(world: World) -> None:
    start_controllers(world, *EVERYTHING)
    world.api.put("services", service(selector=None))
    annotations = {"team": "a", "kubectl.kubernetes.io/last-applied-configuration": "{}"}
    world.api.put(
        "endpoints", manual_endpoints("10.0.0.1", "fd00::1", unready=("10.0.0.2",), annotations=annotations)
    )
    await world.settle()
    found = {each["addressType"]: each for each in mirrored_slices(world)}
    assert sorted(found) == ["IPv4", "IPv6"]
    four = found["IPv4"]
    assert four["endpoints"] == [
        {"addresses": ["10.0.0.1"], "conditions": {"ready": True}},
        {"addresses": ["10.0.0.2"], "conditions": {"ready": False}},
    ]
    assert four["ports"] == [{"name": "http", "port": 80, "protocol": "TCP"}]
    assert meta.labels(four)[endpointslice.SERVICE_NAME_LABEL] == "web"
    assert meta.annotations(four) == {"team": "a"}
    assert (meta.controller_of(four) or {})["kind"] == "Endpoints"

    world.api.put("endpoints", manual_endpoints("10.0.0.3", port=81))
    await world.settle()
    [after] = mirrored_slices(world)
    assert meta.name(after) == meta.name(four), "taken for the new ports instead of made anew"
    assert [each["addresses"] for each in after["endpoints"]] == [["10.0.0.3"]]
    assert after["ports"][0]["port"] == 81

    version = meta.resource_version(after)
    world.api.change("services", "default/web", {"metadata": {"labels": {"x": "y"}}})
    await world.settle()
    assert meta.resource_version(mirrored_slices(world)[0]) == version, "nothing changed for it"

    world.api.remove("endpoints", "default/web")
    await world.settle()
    assert mirrored_slices(world) == []


@scene(run)
async def test_mirroring_skips_opted_out_endpoints_and_services_with_selectors(world: World) -> None:
    start_controllers(world, MIRRORING)
    world.api.put("endpoints", manual_endpoints("10.0.0.1"))
    await world.settle()
    assert mirrored_slices(world) == [], "no Service"
    world.api.put("services", service(selector=None))
    await world.settle()
    assert len(mirrored_slices(world)) == 1
    world.api.change(
        "endpoints", "default/web", {"metadata": {"labels": {"endpointslice.kubernetes.io/skip-mirror": "true"}}}
    )
    await world.settle()
    assert mirrored_slices(world) == [], "asked not to"
    world.api.change("endpoints", "default/web", {"metadata": {"labels": None}})
    await world.settle()
    assert len(mirrored_slices(world)) == 1
    world.api.change("services", "default/web", {"spec": {"selector": {"app": "web"}}})
    await world.settle()
    assert mirrored_slices(world) == [], "the selector's own slices are made instead"


@scene(run)
async def test_excess_addresses_are_not_mirrored_and_emit_an_event(world: World) -> None:
    world.start_controllers(MIRRORING, mirroring_max_endpoints_per_subset=3)
    world.api.put("services", service(selector=None))
    world.api.put("endpoints", manual_endpoints(*(f"10.0.0.{n}" for n in range(1, 6))))
    await world.settle()
    assert len(mirrored_slices(world)[0]["endpoints"]) == 3
    assert world.events("TooManyAddressesToMirror") == [
        "A max of 3 addresses can be mirrored to EndpointSlices per Endpoints subset. 2 addresses were skipped"
    ]


def test_the_same_address_in_two_subsets_of_the_same_ports_is_one_endpoint() -> None:
    twice = manual_endpoints("10.0.0.1")
    twice["subsets"] += manual_endpoints("10.0.0.1", "10.0.0.2")["subsets"]
    [(_, found)] = group_endpoints(twice, 1000)[0].items()
    assert [each["addresses"] for each in found] == [["10.0.0.1"], ["10.0.0.2"]]


@scene(run)
async def test_deleting_a_service_deletes_its_custom_endpoints(world: World) -> None:
    start_controllers(world, *EVERYTHING)
    world.api.put("endpoints", manual_endpoints("10.0.0.9", name="alone"))
    world.api.put("services", service(selector=None))
    world.api.put("endpoints", manual_endpoints("10.0.0.1"))
    await world.settle()
    world.api.remove("services", "default/web")
    await world.settle()
    assert world.names("endpoints") == ["alone"]
    assert mirrored_slices(world) == []


@scene(run)
async def test_modified_mirror_slice_is_restored(world: World) -> None:
    start_controllers(world, MIRRORING)
    world.api.put("services", service(selector=None))
    world.api.put("endpoints", manual_endpoints("10.0.0.1"))
    await world.settle()
    [before] = mirrored_slices(world)
    world.api.change("endpointslices", meta.key(before), {"endpoints": [{"addresses": ["10.0.0.9"]}]})
    await world.settle()
    assert [each["endpoints"] for each in mirrored_slices(world)] == [before["endpoints"]]
    world.api.change(
        "endpointslices", meta.key(before), {"metadata": {"labels": {endpointslice.MANAGED_BY_LABEL: "me"}}}
    )
    await world.settle()
    assert [each["endpoints"] for each in mirrored_slices(world)] == [before["endpoints"]], (
        "another, for the one taken away"
    )


@scene(run)
async def test_recreated_endpoints_adopt_the_existing_mirror_slice(world: World) -> None:
    start_controllers(world, MIRRORING)
    world.api.put("services", service(selector=None))
    world.api.put("endpoints", manual_endpoints("10.0.0.1"))
    await world.settle()
    world.tasks.pop().cancel()
    world.api.remove("endpoints", "default/web")
    again = world.api.put("endpoints", manual_endpoints("10.0.0.1"))
    start_controllers(world, MIRRORING)
    await world.settle()
    assert [each["metadata"]["ownerReferences"][0]["uid"] for each in mirrored_slices(world)] == [meta.uid(again)]
