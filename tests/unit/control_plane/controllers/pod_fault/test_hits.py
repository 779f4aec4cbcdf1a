"""A kubelet's count of hits reaches the PodFault's status, and a fault that hit nothing says so."""

from pathlib import Path

import pytest

from argosy._diagnosis.recording import fault_lines
from argosy._kube.objects import meta
from argosy._kube.objects.chaos import hits
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.types import JsonObject
from argosy.chaos import FaultNeverFired, NoHitsWarning
from argosy.deploy.faults.hits.misses import Miss, find_misses, report_misses
from argosy.deploy.faults.pods.waiting import wait_until_healed
from argosy.node_agent.faults.hit_counters import HitCounters, HitFiles
from tests.support.scene import scene
from tests.unit.control_plane.controllers.pod_fault.world import World, with_world


async def start_counting(world: World, directory: Path, **spec: object) -> HitCounters:
    world.agent._fault_reporter._hit_files = HitFiles(str(directory))
    await world.add_pod("web-0")
    await world.inject({"partition": {}}, **spec)
    return HitCounters(world.injector.active)


async def heal(world: World) -> JsonObject:
    return await wait_until_healed(world.cluster.client, await world.faults.delete("f"))


@scene(with_world)
async def test_hits_show_while_active_and_the_last_one_counts(world: World, *, tmp_path: Path) -> None:
    counters, key = await start_counting(world, tmp_path), world.injector.active[0].id
    assert (await world.status())["hits"] == 0
    counters.add(key)
    assert (await world.status())["hits"] == 1
    counters.add(key)
    final = await heal(world)
    assert meta.status(final)["hits"] == 2 and find_misses([final]) == []
    await world.cluster.settle(2)
    assert not list(tmp_path.glob("hits/*"))


@scene(with_world)
async def test_fault_that_expires_without_a_hit_says_so_everywhere(world: World, *, tmp_path: Path) -> None:
    await start_counting(world, tmp_path, duration="10s")
    before = await world.faults.get("f")
    await world.cluster.settle(10)
    text = "hit no packet: the pods exchanged nothing while it was active"
    assert (await world.status())["message"] == f"it {text}"
    final = await heal(world)
    events = [each["message"] for each in await world.cluster.list("events") if each["reason"] == hits.EVENT_REASON]
    lines = [each["text"] for each in fault_lines.derive(0, before, final, is_change=True)]
    assert events == lines[:1] == [f"fault f {text}"]
    (miss,) = find_misses([final])
    report_misses([miss._replace(must_hit=False)])
    with pytest.raises(FaultNeverFired, match=text):
        report_misses([miss])


@scene(with_world)
async def test_traffic_that_chance_spared_is_not_a_miss(world: World, *, tmp_path: Path) -> None:
    counters = await start_counting(world, tmp_path)
    counters.mark_traffic(world.injector.active[0].id)
    final = await heal(world)
    assert (meta.status(final)["hits"], hits.describe_miss(final), find_misses([final])) == (0, "", [])


@pytest.mark.parametrize(
    ("trigger", "matched", "is_miss"),
    [({}, 0, True), ({"probability": 0.1}, 0, True), ({"probability": 0.1}, 1, False), ({"nth": 3}, 2, True)],
)
def test_an_api_fault_may_miss_only_by_chance(trigger: JsonObject, matched: int, is_miss: bool) -> None:
    spec = {"trigger": trigger, "effect": {"status": {"code": 500}}}
    fault = {"kind": "ApiFault", "metadata": {"name": "f"}, "spec": spec, "status": {"fired": 0, "matched": matched}}
    assert [miss.is_failure for miss in find_misses([fault])] == [True] * is_miss


def test_a_miss_does_not_replace_another_exception() -> None:
    with pytest.warns(NoHitsWarning, match="hit nothing"), pytest.raises(KeyError) as caught:
        try:
            raise KeyError
        finally:
            report_misses([Miss("it hit nothing", True, None)])
    assert caught.value.__notes__[0].startswith("it hit nothing. ")


@scene(with_world)
async def test_count_that_no_node_reports_is_unknown_and_fails_only_a_fault_that_must_hit(world: World) -> None:
    await world.add_pod("web-0")
    await world.inject({"partition": {}})
    with pytest.raises(ApiError, match="its own entry"):
        patch = {"status": {"hitsByNode": {"b": {"count": 1}}}}
        await world.node_client.resource("chaos.argosy.dev", "v1alpha1", "podfaults").patch(
            "f", patch, subresource="status"
        )
    final = await heal(world)
    (miss,) = find_misses([final])
    assert "hits" not in meta.status(final)
    report_misses([miss])
    with pytest.raises(FaultNeverFired, match="could not be counted"):
        report_misses([miss._replace(must_hit=True)])
