"""Tests that NoExecute taints evict pods when their tolerations expire."""

from argosy._kube.objects import meta
from argosy._kube.objects.times import rfc3339
from argosy._kube.objects.types import JsonObject
from argosy.control_plane.controllers.node.taint_eviction import compute_tolerated_s
from tests.support.scene import scene
from tests.unit.control_plane.controllers.common.test_pod_status import running_pod
from tests.unit.control_plane.controllers.world import World, pod, run


def node(taints: list[JsonObject]) -> JsonObject:
    return {"kind": "Node", "apiVersion": "v1", "metadata": {"name": "n"}, "spec": {"taints": taints}}


KUBECTL_TAINT: JsonObject = {"key": "k", "value": "v", "effect": "NoExecute"}
"""A taint as kubectl writes it, without timeAdded."""


@scene(run)
async def test_toleration_of_a_taint_without_time_added_starts_when_first_seen(world: World) -> None:
    world.start_controllers("taint-eviction-controller")
    world.api.put("nodes", node([]))
    world.api.put("pods", running_pod(world))
    await world.settle(3600)
    world.api.put("nodes", node([KUBECTL_TAINT]))
    await world.settle(50)
    assert not meta.is_deleting(world.api.all("pods")[0])
    assert world.events("TaintManagerEviction") == [], "it says so when it does so"
    world.api.change("nodes", "n", {"metadata": {"labels": {"a": "b"}}})
    await world.settle(15)
    assert meta.is_deleting(world.api.all("pods")[0])
    assert world.events("TaintManagerEviction") == ["Marking for deletion Pod default/web"]


def test_the_shortest_toleration_counts() -> None:
    long_ = {"key": "a", "operator": "Exists", "tolerationSeconds": 100}
    short = {"key": "b", "operator": "Exists", "tolerationSeconds": 20}
    ever = {"key": "b", "operator": "Exists"}

    def tolerated_s(*tolerations: JsonObject) -> int | None:
        taints = [{"key": key, "effect": "NoExecute"} for key in "ab"]
        return compute_tolerated_s(pod("p", spec={"tolerations": list(tolerations)}), taints)

    assert tolerated_s(long_, short) == 20
    assert tolerated_s(long_, ever) == 100
    assert tolerated_s(long_) == 0
    assert tolerated_s({"operator": "Exists"}) is None
    assert compute_tolerated_s(pod("p"), []) is None


def put_tolerant_pod(world: World) -> None:
    tolerations = [{"operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 60}]
    world.api.put("pods", pod("p", node="n", spec={"tolerations": tolerations}))


def taint_now(world: World, key: str) -> None:
    world.api.put("nodes", node([{"key": key, "effect": "NoExecute", "timeAdded": rfc3339(world.host.clock.now())}]))


@scene(run)
async def test_replacing_a_taint_does_not_postpone_an_eviction(world: World) -> None:
    world.start_controllers("taint-eviction-controller")
    put_tolerant_pod(world)
    taint_now(world, "not-ready")
    await world.settle(40)
    taint_now(world, "unreachable")
    await world.settle(18)
    assert not world.events("TaintManagerEviction")
    await world.settle(5)
    assert world.events("TaintManagerEviction") == ["Marking for deletion Pod default/p"]


@scene(run)
async def test_tolerations_restart_with_the_controller(world: World) -> None:
    put_tolerant_pod(world)
    taint_now(world, "unreachable")
    await world.settle(100)
    world.start_controllers("taint-eviction-controller")
    await world.settle(58)
    assert not world.events("TaintManagerEviction")
    await world.settle(5)
    assert world.events("TaintManagerEviction")
