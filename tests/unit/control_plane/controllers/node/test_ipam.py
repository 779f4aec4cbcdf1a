"""Tests for allocating and releasing a unique pod CIDR for each node."""

import ipaddress

import pytest
from hypothesis import given
from hypothesis import strategies as st

from argosy._kube.objects import errors, meta
from argosy._kube.objects.types import JsonObject
from argosy.control_plane.controllers.config import Config
from argosy.control_plane.controllers.node.ipam import CidrSet, pod_cidrs
from tests.support.scene import scene
from tests.unit.control_plane.controllers.world import World, run

IPAM = "node-ipam-controller"


def node(name: str, **spec: object) -> JsonObject:
    return {"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}, "spec": spec}


def pod_cidrs_by_node(world: World) -> dict[str, list[str]]:
    return {meta.name(each): pod_cidrs(each) for each in world.api.all("nodes")}


@scene(run)
async def test_each_node_gets_its_own_pod_cidr_which_is_released_on_deletion(world: World) -> None:
    world.api.put("nodes", node("old", podCIDR="10.244.1.0/24"))
    world.start_controllers(
        IPAM, cluster_cidr=("10.244.0.0/22", "fd00::/62"), service_cluster_ip_range=("10.244.2.0/24",)
    )
    for name in ("a", "b"):
        world.api.put("nodes", node(name))
    await world.settle()
    assert pod_cidrs_by_node(world) == {
        "old": ["10.244.1.0/24"],
        "a": ["10.244.0.0/24", "fd00::/64"],
        "b": ["10.244.3.0/24", "fd00:0:0:1::/64"],
    }
    found = world.api.one("nodes", "a")
    assert found is not None and found["spec"]["podCIDR"] == "10.244.0.0/24"
    world.api.put("nodes", node("c"))
    await world.settle()
    assert pod_cidrs_by_node(world)["c"] == []
    assert world.events("CIDRNotAvailable") == ["Node c status is now: CIDRNotAvailable"]
    world.api.remove("nodes", "old")
    await world.settle(3600)
    assert pod_cidrs_by_node(world)["c"] == ["10.244.1.0/24", "fd00:0:0:2::/64"]


@scene(run)
async def test_returning_node_gets_its_previous_cidr_if_still_free(world: World) -> None:
    world.start_controllers(IPAM, cluster_cidr=("10.244.0.0/22",))
    for name in ("a", "b"):
        world.api.put("nodes", node(name))
        await world.settle(1)
    for name in ("a", "b"):
        world.api.remove("nodes", name)
    await world.settle(1)
    world.api.put("nodes", node("b"))
    await world.settle(1)
    assert pod_cidrs_by_node(world) == {"b": ["10.244.1.0/24"]}
    for name in ("c", "d", "e"):
        world.api.put("nodes", node(name))
    await world.settle(1)
    world.api.remove("nodes", "c")
    world.api.put("nodes", node("a"))
    await world.settle(1)
    assert sorted(cidr for given_ in pod_cidrs_by_node(world).values() for cidr in given_) == [
        f"10.244.{number}.0/24" for number in range(4)
    ]


@scene(run)
async def test_stale_cache_does_not_allocate_a_cidr_twice(world: World) -> None:
    """The new leader's cache still shows the node without the CIDR that the old leader assigned."""
    manager = world.start_controllers(IPAM, cluster_cidr=("10.244.0.0/16",))
    await world.settle(0)
    world.api.put("nodes", node("a", podCIDR="10.244.0.0/24"))
    [controller] = manager.controllers
    controller._nodes._apply = lambda _obj: None  # type: ignore[attr-defined]
    await world.settle()
    controller._nodes._cache.put("b", world.api.put("nodes", node("b")))  # type: ignore[attr-defined]
    controller.queue.add("b")
    await world.settle()
    assert pod_cidrs_by_node(world) == {"a": ["10.244.0.0/24"], "b": ["10.244.1.0/24"]}


@scene(run)
async def test_cache_lagging_its_own_write_does_not_release_the_cidr(world: World) -> None:
    manager = world.start_controllers(IPAM, cluster_cidr=("10.244.0.0/23",))
    await world.settle()
    [controller] = manager.controllers
    controller._nodes._apply = lambda _obj: None  # type: ignore[attr-defined]
    for name in ("a", "a", "b", "c"):
        if world.api.one("nodes", name) is None:
            controller._nodes._cache.put(name, world.api.put("nodes", node(name)))  # type: ignore[attr-defined]
        controller.queue.add(name)
        await world.settle()
    assert pod_cidrs_by_node(world) == {"a": ["10.244.0.0/24"], "b": ["10.244.1.0/24"], "c": []}


@scene(run)
async def test_write_of_unknown_outcome_keeps_its_cidr_reserved(world: World) -> None:
    world.start_controllers(IPAM, cluster_cidr=("10.244.0.0/16",))
    world.api.fail = lambda verb, _resource, obj: (
        errors.timeout("?") if verb == "patch" and meta.name(obj) == "a" else None
    )
    world.api.put("nodes", node("a"))
    await world.settle(1)
    world.api.put("nodes", node("b"))
    await world.settle(1)
    taken = pod_cidrs_by_node(world)["b"]
    world.api.fail = lambda _verb, _resource, _obj: None
    await world.settle(60)
    assert pod_cidrs_by_node(world)["a"] and pod_cidrs_by_node(world)["a"] != taken


def test_bad_flags_are_refused_by_name() -> None:
    for options, flag in (
        ({"cluster_cidr": ("10.0.0.1/8",)}, "--cluster-cidr"),
        ({"cluster_cidr": ("10.0.0.0/25",)}, "--cluster-cidr"),
        ({"service_cluster_ip_range": ("x",)}, "--service-cluster-ip-range"),
        ({"pod_gc_period": 0.0}, "--pod-gc-period"),
        ({"cluster_signing_key": "k"}, "--cluster-signing-certificate"),
        ({"max_endpoints_per_slice": 0}, "--max-endpoints-per-slice"),
    ):
        with pytest.raises(ValueError, match=flag):
            Config(api_servers=("a",), **options).validate()  # type: ignore[arg-type]


def test_invalid_cluster_cidrs_are_rejected() -> None:
    with pytest.raises(ValueError, match="does not fit"):
        CidrSet("10.0.0.0/25", 24)
    with pytest.raises(ValueError, match=r"10\.0\.0\.1"):
        CidrSet("10.0.0.1/16", 24)


@given(st.lists(st.tuples(st.sampled_from(["allocate", "release", "occupy"]), st.integers(0, 9)), max_size=60))
def test_no_subnet_is_allocated_twice(steps: list[tuple[str, int]]) -> None:
    shares = CidrSet("10.0.0.0/21", 24, ["10.0.3.128/25"])
    held: dict[str, list[object]] = {}
    for step, number in steps:
        holder = f"node-{number}"
        if step == "release":
            shares.release(holder)
            held.pop(holder, None)
        elif step == "occupy":
            wanted = ipaddress.ip_network(f"10.0.{number}.0/24")
            other = shares.occupy(wanted, holder)
            taken = [name for name, items in held.items() if wanted in items and name != holder]
            assert ([other] if other else []) == taken
            if not other and number < 8:
                held.setdefault(holder, []).append(wanted)
        else:
            share = shares.allocate(holder)
            all_held = [item for items in held.values() for item in items]
            if share is None:
                assert {str(item) for item in all_held} >= {f"10.0.{n}.0/24" for n in range(8) if n != 3}
            else:
                assert share not in all_held
                assert str(share) != "10.0.3.0/24"
                held.setdefault(holder, []).append(share)


@scene(run)
async def test_node_waiting_for_a_cidr_gets_one_that_another_releases(world: World) -> None:
    world.start_controllers("node-ipam-controller", cluster_cidr=("10.244.0.0/23",))
    for name in ("a", "b", "c"):
        world.api.put("nodes", node(name))
    await world.settle(3600)
    waiting = [meta.name(each) for each in world.api.all("nodes") if not each["spec"].get("podCIDR")]
    assert waiting == ["c"]
    assert world.events("CIDRNotAvailable")
    gone = world.api.one("nodes", "a")
    world.api.remove("nodes", "a")
    await world.settle(1)
    heir = world.api.one("nodes", "c")
    assert heir is not None and gone is not None
    assert heir["spec"]["podCIDRs"] == gone["spec"]["podCIDRs"]


@scene(run)
async def test_terminating_node_keeps_its_cidr(world: World) -> None:
    world.start_controllers(IPAM, cluster_cidr=("10.244.0.0/24",))
    world.api.put("nodes", node("a"))
    await world.settle()
    world.api.change(
        "nodes", "a", {"metadata": {"deletionTimestamp": "2026-01-01T00:00:00Z", "finalizers": ["a.b/c"]}}
    )
    world.api.put("nodes", node("b"))
    await world.settle(60)
    assert pod_cidrs_by_node(world) == {"a": ["10.244.0.0/24"], "b": []}
