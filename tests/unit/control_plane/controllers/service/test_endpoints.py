"""Tests that EndpointSlices and Endpoints track Services and pods."""

import asyncio
from typing import Any

import pytest

from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject
from argosy._sdk.controllers.informer import Informer
from argosy.control_plane.controllers.common import service_pods
from argosy.control_plane.controllers.service import endpoints, endpointslice
from argosy.control_plane.controllers.service.endpoints import build_endpoints
from tests.support.scene import scene
from tests.unit.control_plane.controllers.world import World, pod, ready_status, run

NAMES = ("endpointslice-controller", "endpoints-controller")


def service(name: str = "web", **spec: Any) -> JsonObject:
    return {
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {"name": name, "namespace": "default", "labels": {"team": "a"}},
        "spec": {
            "selector": {"app": "web"}, "ports": [{"name": "http", "port": 80, "targetPort": "http"}],
            "clusterIP": "10.96.0.7", "ipFamilies": ["IPv4"], **spec,
        },
    }  # fmt: skip


def start_controllers(world: World, *names: str) -> None:
    """Start the controllers, after creating the node that all test pods run on."""
    if world.api.one("nodes", "node-1") is None:
        world.api.put("nodes", {"kind": "Node", "metadata": {"name": "node-1"}})
    world.start_controllers(*(names or NAMES))


def web_pod(world: World, name: str, ip: str, *, ready: bool = True, port: int = 8080, **parts: Any) -> JsonObject:
    containers = [{"name": "app", "image": "i", "ports": [{"name": "http", "containerPort": port}]}]
    status = ready_status(world.host, ip, ready)
    return pod(name, node="node-1", spec={"containers": containers, **parts.pop("spec", {})}, **status, **parts)


def endpoint_conditions(world: World) -> dict[str, tuple[bool, bool, bool]]:
    """Return (ready, serving, terminating) by address across all slices, asserting that no address repeats."""
    result: dict[str, tuple[bool, bool, bool]] = {}
    for each in world.api.all("endpointslices"):
        for item in each["endpoints"] or ():
            [address] = item["addresses"]
            assert address not in result
            facts = item["conditions"]
            result[address] = (facts["ready"], facts["serving"], facts["terminating"])
    return result


@scene(run)
async def test_service_pods_appear_in_endpoints_and_endpointslices(world: World) -> None:
    zone = {"topology.kubernetes.io/zone": "z1"}
    world.api.put("nodes", {"kind": "Node", "metadata": {"name": "node-1", "labels": zone}})
    start_controllers(world)
    world.api.put("services", service())
    world.api.put("pods", web_pod(world, "a", "10.244.0.1"))
    world.api.put("pods", web_pod(world, "b", "10.244.0.2", ready=False))
    world.api.put("pods", pod("c", labels={"app": "other"}, **ready_status(world.host, "10.244.0.3")))
    await world.settle()
    [slice_] = world.api.all("endpointslices")
    assert slice_["addressType"] == "IPv4"
    assert slice_["ports"] == [{"name": "http", "port": 8080, "protocol": "TCP"}]
    assert meta.labels(slice_) == {
        "team": "a", "kubernetes.io/service-name": "web",
        "endpointslice.kubernetes.io/managed-by": "endpointslice-controller.k8s.io",
    }  # fmt: skip
    owner = meta.controller_of(slice_)
    assert owner is not None and owner["kind"] == "Service"
    assert slice_["endpoints"][0] | {"targetRef": None} == {
        "addresses": ["10.244.0.1"], "conditions": {"ready": True, "serving": True, "terminating": False},
        "nodeName": "node-1", "zone": "z1", "targetRef": None,
    }  # fmt: skip
    assert endpoint_conditions(world) == {"10.244.0.1": (True, True, False), "10.244.0.2": (False, False, False)}
    old = world.api.one("endpoints", "default/web")
    assert old is not None
    [subset] = old["subsets"]
    assert [item["ip"] for item in subset["addresses"]] == ["10.244.0.1"]
    assert [item["ip"] for item in subset["notReadyAddresses"]] == ["10.244.0.2"]
    assert subset["ports"] == [{"name": "http", "port": 8080, "protocol": "TCP"}]


@scene(run)
async def test_endpoints_follow_pod_changes(world: World) -> None:
    start_controllers(world)
    world.api.put("services", service())
    world.api.put("pods", web_pod(world, "a", "10.244.0.1"))
    await world.settle()
    world.api.change("pods", "default/a", ready_status(world.host, "10.244.0.1", ready=False))
    await world.settle()
    assert endpoint_conditions(world) == {"10.244.0.1": (False, False, False)}
    world.api.change("pods", "default/a", ready_status(world.host, "10.244.0.1"))
    await world.client.resource("", "v1", "pods").delete("a", namespace="default")
    await world.settle()
    assert endpoint_conditions(world) == {"10.244.0.1": (False, True, True)}
    old = world.api.one("endpoints", "default/web")
    assert old is not None and old["subsets"] == []
    world.api.remove("pods", "default/a")
    await world.settle()
    assert endpoint_conditions(world) == {}
    assert len(world.api.all("endpointslices")) == 1
    world.api.put("pods", web_pod(world, "b", "10.244.0.2"))
    await world.settle()
    world.api.change("pods", "default/b", {"metadata": {"labels": {"app": "debug"}}})
    await world.settle()
    assert endpoint_conditions(world) == {}
    world.api.remove("services", "default/web")
    await world.settle()
    assert world.api.all("endpoints") == []


@scene(run)
async def test_pods_of_a_deleted_node_are_removed_from_slices(world: World) -> None:
    start_controllers(world, "endpointslice-controller")
    world.api.put("nodes", {"kind": "Node", "metadata": {"name": "node-2"}})
    world.api.put("services", service())
    world.api.put("pods", web_pod(world, "a", "10.244.0.1"))
    there = web_pod(world, "b", "10.244.1.1")
    world.api.put("pods", {**there, "spec": {**there["spec"], "nodeName": "node-2"}})
    await world.settle()
    assert set(endpoint_conditions(world)) == {"10.244.0.1", "10.244.1.1"}
    world.api.remove("nodes", "node-2")
    await world.settle()
    assert endpoint_conditions(world) == {"10.244.0.1": (True, True, False)}
    world.api.put("nodes", {"kind": "Node", "metadata": {"name": "node-2"}})
    await world.settle()
    assert set(endpoint_conditions(world)) == {"10.244.0.1", "10.244.1.1"}


@scene(run)
async def test_unready_addresses_are_published_on_request_and_hostnames_under_a_headless_service(
    world: World,
) -> None:
    start_controllers(world)
    world.api.put("services", service(clusterIP="None", publishNotReadyAddresses=True, ports=[]))
    names = {"hostname": "db-0", "subdomain": "web"}
    world.api.put("pods", web_pod(world, "a", "10.244.0.1", ready=False, spec=names))
    await world.settle()
    [slice_] = world.api.all("endpointslices")
    assert slice_["endpoints"][0]["hostname"] == "db-0"
    assert meta.labels(slice_)["service.kubernetes.io/headless"] == ""
    assert endpoint_conditions(world) == {"10.244.0.1": (True, False, False)}
    old = world.api.one("endpoints", "default/web")
    assert old is not None and old["subsets"][0]["addresses"][0]["hostname"] == "db-0"


@scene(run)
async def test_pods_with_other_ports_get_slices_of_their_own(world: World) -> None:
    start_controllers(world)
    world.api.put("services", service())
    world.api.put("pods", web_pod(world, "a", "10.244.0.1", port=8080))
    world.api.put("pods", web_pod(world, "b", "10.244.0.2", port=9090))
    await world.settle()
    ports = sorted(each["ports"][0]["port"] for each in world.api.all("endpointslices"))
    assert ports == [8080, 9090]
    old = world.api.one("endpoints", "default/web")
    assert old is not None
    assert sorted(each["ports"][0]["port"] for each in old["subsets"]) == [8080, 9090]


@scene(run)
async def test_dual_stack_has_a_slice_per_family_until_one_is_dropped(world: World) -> None:
    start_controllers(world)
    world.api.put("services", service(ipFamilies=["IPv4", "IPv6"]))
    made = web_pod(world, "a", "10.244.0.1")
    made["status"]["podIPs"] = [{"ip": "10.244.0.1"}, {"ip": "fd00::1"}]
    world.api.put("pods", made)
    await world.settle()
    assert sorted(each["addressType"] for each in world.api.all("endpointslices")) == ["IPv4", "IPv6"]
    assert sorted(endpoint_conditions(world)) == ["10.244.0.1", "fd00::1"]
    world.api.change("services", "default/web", {"spec": {"ipFamilies": ["IPv4"]}})
    await world.settle()
    assert sorted(endpoint_conditions(world)) == ["10.244.0.1"]


@scene(run)
async def test_no_selector_no_endpoints_and_labels_follow_the_service(world: World) -> None:
    start_controllers(world)
    world.api.put("services", service("bare", selector=None))
    world.api.put("services", service("outside", type="ExternalName"))
    world.api.put("services", service())
    await world.settle()
    assert [meta.labels(each)["kubernetes.io/service-name"] for each in world.api.all("endpointslices")] == ["web"]
    world.api.change("services", "default/web", {"metadata": {"labels": {"team": "b"}}})
    await world.settle()
    [slice_] = world.api.all("endpointslices")
    assert meta.labels(slice_)["team"] == "b"


@scene(run)
async def test_one_changed_pod_changes_one_slice_and_nothing_else_makes_writes(world: World) -> None:
    world.api.put("nodes", {"kind": "Node", "metadata": {"name": "node-1"}})
    world.start_controllers("endpointslice-controller", max_endpoints_per_slice=10)
    world.api.put("services", service())
    for number in range(25):
        world.api.put("pods", web_pod(world, f"p{number}", f"10.244.0.{number + 1}"))
    await world.settle(10)
    assert len(endpoint_conditions(world)) == 25
    before = {meta.name(each): meta.resource_version(each) for each in world.api.all("endpointslices")}
    world.api.change("pods", "default/p7", ready_status(world.host, "10.244.0.8", ready=False))
    await world.settle()
    after = {meta.name(each): meta.resource_version(each) for each in world.api.all("endpointslices")}
    assert before.keys() == after.keys()
    assert sum(before[name] != after[name] for name in before) == 1
    revision = world.api.revision
    world.api.change("pods", "default/p7", {"metadata": {"annotations": {"a": "b"}}})
    await world.settle()
    assert world.api.revision == revision + 1


def test_endpoints_over_capacity_are_truncated() -> None:
    ready = {"status": {"conditions": [{"type": "Ready", "status": "True"}]}}
    pods = []
    for number in range(1005):
        each = pod(f"p{number}", **({} if number % 2 else {"status": dict(ready["status"])}))
        each["status"] = {**each.get("status", {}), "podIP": f"10.{number // 256}.{number % 256}.1"}
        pods.append(each)
    built = endpoints.build_endpoints(service(ports=[{"port": 80}]), pods)
    [subset] = built["subsets"]
    assert len(subset["addresses"]) == 503
    assert len(subset["addresses"]) + len(subset["notReadyAddresses"]) == 1000
    assert meta.annotations(built) == {endpoints.OVER_CAPACITY_ANNOTATION: "truncated"}


def test_service_labels_cannot_override_controller_owned_slice_labels() -> None:
    made = service()
    made["metadata"]["labels"] = {endpointslice.SERVICE_NAME_LABEL: "evil", "a": "b"}
    assert endpointslice.slice_labels(made)[endpointslice.SERVICE_NAME_LABEL] == "web"


def test_a_headless_pod_without_the_named_port_is_not_in_endpoints() -> None:
    asked = service(clusterIP="None", ports=[{"name": "x", "port": 1, "targetPort": "absent"}])
    pod: JsonObject = {
        "metadata": {"name": "p", "namespace": "default"}, "spec": {}, "status": {"podIP": "10.244.0.1"},
    }  # fmt: skip
    assert build_endpoints(asked, [pod])["subsets"] == []
    assert build_endpoints(service(clusterIP="None", ports=[]), [pod])["subsets"]


@scene(run)
async def test_recreated_service_adopts_the_existing_slices(world: World) -> None:
    """Otherwise the garbage collector would delete them, leaving the Service without endpoints for a while."""
    world.api.put("services", service())
    world.api.put("pods", web_pod(world, "a", "10.244.0.1"))
    start_controllers(world)
    await world.settle()
    world.api.remove("services", "default/web")
    again = world.api.put("services", service())
    await world.settle()
    [slice_] = world.api.all("endpointslices")
    assert [owner["uid"] for owner in slice_["metadata"]["ownerReferences"]] == [meta.uid(again)]


@scene(run)
async def test_a_headless_service_without_ports_is_written_once(world: World) -> None:
    world.api.put("services", service(clusterIP="None", ports=None))
    world.api.put("pods", web_pod(world, "a", "10.244.0.1"))
    start_controllers(world)
    await world.settle()
    assert list(endpoint_conditions(world)) == ["10.244.0.1"]
    revision = world.api.revision
    world.api.change("services", "default/web", {"metadata": {"annotations": {"a": "b"}}})
    await world.settle(60)
    assert world.api.revision == revision + 1


@scene(run)
async def test_named_port_resolves_on_sidecars_but_not_init_containers(world: World) -> None:
    init = {"name": "side", "image": "i", "ports": [{"name": "side", "containerPort": 9000}]}
    world.api.put("services", service(ports=[{"name": "side", "port": 80, "targetPort": "side"}]))
    world.api.put(
        "pods", web_pod(world, "a", "10.244.0.1", spec={"initContainers": [{**init, "restartPolicy": "Always"}]})
    )
    world.api.put("pods", web_pod(world, "b", "10.244.0.2", spec={"initContainers": [init]}))
    start_controllers(world)
    await world.settle()
    [subset] = world.api.all("endpoints")[0]["subsets"]
    assert ([each["ip"] for each in subset["addresses"]], subset["ports"][0]["port"]) == (["10.244.0.1"], 9000)
    slices = [each for each in world.api.all("endpointslices") if each["ports"]]
    assert [(each["ports"][0]["port"], len(each["endpoints"])) for each in slices] == [(9000, 1)]


@scene(run)
async def test_endpoints_converge_on_the_final_state_of_a_flapping_pod(world: World) -> None:
    world.api.put("services", service())
    world.api.put("pods", web_pod(world, "a", "10.244.0.1"))
    start_controllers(world)
    await world.settle()
    for pause_s in (0.0, 0.001, 0.01, 0.1):
        for ready in (False, True):
            world.api.change("pods", "default/a", ready_status(world.host, "10.244.0.1", ready))
            await asyncio.sleep(pause_s)
        await world.settle()
        assert endpoint_conditions(world) == {"10.244.0.1": (True, True, False)}
        assert "addresses" in world.api.all("endpoints")[0]["subsets"][0]


@scene(run)
async def test_truncated_endpoints_recover_when_under_capacity(
    world: World, *, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(endpoints, "MAX_ADDRESSES", 2)
    world.api.put("services", service())
    for number in (1, 2, 3):
        world.api.put("pods", web_pod(world, f"p{number}", f"10.244.0.{number}"))
    start_controllers(world)
    await world.settle()
    assert endpoints.OVER_CAPACITY_ANNOTATION in meta.annotations(world.api.all("endpoints")[0])
    world.api.remove("pods", "default/p1")
    await world.settle()
    [whole] = world.api.all("endpoints")
    assert endpoints.OVER_CAPACITY_ANNOTATION not in meta.annotations(whole)
    assert [each["ip"] for each in whole["subsets"][0]["addresses"]] == ["10.244.0.2", "10.244.0.3"]


@scene(run)
async def test_slice_whose_service_label_is_removed_is_replaced(world: World) -> None:
    world.api.put("services", service())
    world.api.put("pods", web_pod(world, "a", "10.244.0.1"))
    start_controllers(world)
    await world.settle()
    [taken] = world.api.all("endpointslices")
    world.api.change(
        "endpointslices", meta.key(taken), {"metadata": {"labels": {endpointslice.SERVICE_NAME_LABEL: None}}}
    )
    await world.settle()
    names = [meta.labels(each).get(endpointslice.SERVICE_NAME_LABEL) for each in world.api.all("endpointslices")]
    assert names.count("web") == 1


@scene(run)
async def test_pod_change_skips_services_that_share_only_one_selector_label(world: World, *, monkeypatch) -> None:
    looked_at = []
    by_index = Informer.by_index

    def noting(informer: Informer, name: str, value: str) -> Any:
        found = by_index(informer, name, value)
        if name == service_pods.SELECTOR_INDEX:
            looked_at.extend(map(meta.name, found))
        return found

    monkeypatch.setattr(Informer, "by_index", noting)
    for number in range(20):
        world.api.put("services", service(f"part-{number}", selector={"app": "shop", "part": str(number)}))
    world.api.put("services", service("all", selector={"app": "shop"}))
    world.api.put("services", service("narrow", selector={"app": "shop", "part": "7", "track": "canary"}))
    start_controllers(world)
    await world.settle()
    world.api.put("pods", web_pod(world, "p", "10.244.0.5", labels={"part": "7", "hash": "x", "app": "shop"}))
    await world.settle()
    assert {meta.name(each) for each in world.api.all("endpoints") if each.get("subsets")} == {"all", "part-7"}
    assert set(looked_at) == {"all", "part-7"}


@pytest.mark.parametrize(("cluster_ip", "wanted"), [("10.96.0.7", "10.244.0.1"), ("fd00:96::7", "fd00::1")])
@scene(run)
async def test_service_without_ip_families_uses_the_family_of_its_cluster_ip(
    world: World, *, cluster_ip: str, wanted: str
) -> None:
    start_controllers(world)
    world.api.put("services", service(ipFamilies=[], clusterIP=cluster_ip))
    made = web_pod(world, "a", "10.244.0.1")
    made["status"]["podIPs"] = [{"ip": "10.244.0.1"}, {"ip": "fd00::1"}]
    world.api.put("pods", made)
    await world.settle()
    (endpoints,) = world.api.all("endpoints")
    assert (
        [item["ip"] for item in endpoints["subsets"][0]["addresses"]] == list(endpoint_conditions(world)) == [wanted]
    )


@scene(run)
async def test_large_service_endpoints_writes_are_batched_but_slices_are_not(world: World) -> None:
    start_controllers(world)
    world.api.put("services", service())
    for number in range(250):
        world.api.put("pods", web_pod(world, f"web-{number}", f"10.0.0.{number}"))
    await world.settle()
    world.api.calls.clear()
    for number in range(10):
        world.api.remove("pods", f"default/web-{number}")
        await asyncio.sleep(0.1)
        assert len(endpoint_conditions(world)) == 249 - number
    await asyncio.sleep(0.5)
    assert len(world.api.all("endpoints")[0]["subsets"][0]["addresses"]) == 240
    assert sum(resource == "endpoints" for _, resource, _, _ in world.api.calls) <= 5


@scene(run)
async def test_pod_triggers_a_sync_only_when_it_has_or_loses_an_ip(world: World, *, monkeypatch) -> None:
    start_controllers(world)
    world.api.put("services", service())
    world.api.put("pods", web_pod(world, "a", "10.0.0.1"))
    await world.settle()
    looks, pods_of = [], service_pods.pods_for_service
    monkeypatch.setattr(service_pods, "pods_for_service", lambda *given: looks.append(given) or pods_of(*given))
    world.api.put("pods", pod("b"))
    world.api.change("pods", "default/b", {"spec": {"nodeName": "node-1"}})
    await world.settle()
    assert looks == []
    world.api.change("pods", "default/a", {"status": {"podIP": None, "podIPs": None}})
    await world.settle()
    assert endpoint_conditions(world) == {}


@pytest.mark.parametrize("upstream_timing", [False, True])
@scene(run)
async def test_edited_slices_are_repaired_and_edited_endpoints_only_when_a_pod_changes(
    world: World, *, upstream_timing: bool
) -> None:
    def has_subsets() -> bool:
        return bool(world.api.all("endpoints")[0].get("subsets"))

    world.api.put("nodes", {"kind": "Node", "metadata": {"name": "node-1"}})
    world.start_controllers(*NAMES, upstream_timing=upstream_timing)
    world.api.put("services", service())
    world.api.put("pods", web_pod(world, "a", "10.244.0.1"))
    await world.settle()
    world.api.change("endpointslices", meta.key(world.api.all("endpointslices")[0]), {"endpoints": []})
    world.api.change("endpoints", "default/web", {"subsets": None})
    await world.settle(0.5)
    assert bool(endpoint_conditions(world)) != upstream_timing
    await world.settle(1)
    assert endpoint_conditions(world) and not has_subsets()
    world.api.put("pods", web_pod(world, "b", "10.244.0.2"))
    await world.settle(0.5)
    assert len(endpoint_conditions(world)) == 2 and has_subsets()
