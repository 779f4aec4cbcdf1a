"""A PodFault holds from a pod's first packet to its last, or reports when it did not."""

import asyncio

import pytest

from argosy._kube.objects import meta
from argosy._kube.objects.chaos import lapses, pod_faults
from argosy.deploy.faults.pods.waiting import wait_until_healed
from argosy.node_agent.faults.gate import GATE_TIMEOUT_S
from argosy.node_agent.faults.injection import Deviation, Injection, Lapse
from argosy.node_agent.faults.reporter import FaultReporter
from argosy.node_agent.faults.stand_in import stand_in
from argosy.node_agent.node.informers import build_pod_fault_informer
from tests.support.scene import scene
from tests.unit.control_plane.controllers.pod_fault.world import WEB, World, ip_of, with_world

PARTITION = {"partition": {}}
FROM_DB = {"peers": [{"labelSelector": {"matchLabels": {"app": "db"}}}]}


def watch_calls(world: World, method: str, delay_s: float = 0.0) -> list[list[Injection]]:
    """Return a list that receives the active injections at each call of a runtime method, after a delay."""
    seen, original = [], getattr(world.runtime, method)

    async def call(*arguments):
        await asyncio.sleep(delay_s)
        seen.append(world.injector.active)
        return await original(*arguments)

    setattr(world.runtime, method, call)
    return seen


@scene(with_world)
async def test_new_targets_and_peers_are_partitioned_before_their_containers_start(world: World) -> None:
    await world.add_pod("db-0", "db")
    await world.inject(PARTITION, network=FROM_DB)
    starts = watch_calls(world, "start_container")
    web = await world.add_pod("web-0")
    db = await world.add_pod("db-1", "db")
    ((at_web,), (at_db,)) = starts
    assert at_web.addresses == (ip_of(web),) and ip_of(db) in at_db.peers
    assert "lapses" not in await world.status()


@scene(with_world)
async def test_replacement_of_a_failed_pod_never_starts(world: World) -> None:
    await world.inject({"failure": {}})
    starts = watch_calls(world, "start_container")
    await world.add_pod("web-0")
    assert starts == [] and (await world.container("web-0"))["state"]["waiting"]["reason"] == "PodFault"


@scene(with_world)
async def test_pods_that_a_fault_leaves_out_start_at_once(world: World) -> None:
    await world.add_pod("web-0")
    await world.inject(PARTITION, {**WEB, "count": 1})
    for name, app in (("web-1", "web"), ("other", "other")):
        assert meta.status(await world.add_pod(name, app))["phase"] == "Running"
    assert len(world.addresses()) == 1


@pytest.mark.parametrize("name", ["web-0", "db-0"])
@pytest.mark.parametrize("grace_s", [0, 30])
@scene(with_world)
async def test_deleted_pod_stays_partitioned_until_it_has_stopped(world: World, *, name: str, grace_s: int) -> None:
    await world.add_pod("web-0")
    db = await world.add_pod("db-0", "db")
    await world.inject(PARTITION, network=FROM_DB)
    stops = watch_calls(world, "stop_container", delay_s=3)
    await world.cluster.delete("pods", f"default/{name}", grace_period_s=grace_s)
    await world.cluster.settle(10)
    assert [each.peers for each in stops[0]] == [(ip_of(db),)]
    status = await world.status()
    assert status["phase"] == "NoPods" and "deletedPods" not in status


@scene(with_world)
async def test_restarted_kubelet_never_lifts_a_fault(world: World) -> None:
    await world.add_pod("web-0")
    await world.inject(PARTITION, duration="1h")
    before = world.injector.active
    await world.stop_kubelet()
    world.injector.history.clear()
    watch_calls(world, "list_sandboxes", delay_s=1)
    world.start_kubelet()
    await world.cluster.settle(10)
    assert world.injector.history and all(each == before for each in world.injector.history)


@scene(with_world)
async def test_stand_in_adds_peers_and_heals_while_the_kubelet_is_down(world: World) -> None:
    await world.add_pod("web-0")
    await world.add_pod("db-0", "db")
    later = await world.add_pod("db-1", "later")
    await world.inject(PARTITION, network=FROM_DB)
    await world.stop_kubelet()
    informer = build_pod_fault_informer(world.node_client, world.cluster.host)
    reporter = FaultReporter(
        "a", world.cluster.host.clock, informer, world.node_client.resource(*pod_faults.RESOURCE)
    )
    world.kubelet = asyncio.gather(informer.run(), reporter.run(), stand_in(informer, reporter, world.injector))
    await world.cluster.client.pods.patch("db-1", {"metadata": {"labels": {"app": "db"}}}, namespace="default")
    assert (await world.status())["phase"] == "Active" and ip_of(later) in world.injector.active[0].peers
    await world.heal()
    assert world.addresses() == []


@scene(with_world)
async def test_peer_that_a_silent_node_does_not_confirm_starts_late_and_is_a_lapse(world: World) -> None:
    await world.add_pod("web-0", nodeName="silent")
    await world.inject(PARTITION, network=FROM_DB)
    assert meta.status(await world.add_pod("db-0", "db"))["phase"] == "Pending"
    await world.cluster.settle(GATE_TIMEOUT_S + 5)
    (lapse,) = (await world.status())["lapses"]
    assert (await world.container("db-0"))["ready"]
    assert (lapse["name"], lapse.get("endedAt")) == ("db-0", None) and "before silent had" in lapse["reason"]
    await world.cluster.delete("pods", "default/web-0", grace_period_s=0)
    (lapse,) = (await world.status())["lapses"]
    assert 5 < lapses.lapse_duration_s(lapse) < 15


@scene(with_world)
async def test_lapses_are_recorded_once_and_outlast_their_pod(world: World) -> None:
    await world.add_pod("web-0")
    await world.inject(PARTITION)
    now_s = world.cluster.host.clock.now()
    world.injector.lapses = [Lapse(world.injector.active[0].subject, "the worker died", now_s - 1.5, now_s)]
    status = await world.status()
    assert status["phase"] == "Active" and status["message"].endswith("for up to 1.5 s: the worker died")
    (event,) = [each for each in await world.cluster.list("events") if each["reason"] == lapses.EVENT_REASON]
    assert [event["message"]] == lapses.describe_lapses(await world.faults.get("f"))
    world.injector.error = "iptables failed"
    assert (await world.status())["phase"] == "Failed"
    await world.cluster.delete("pods", "default/web-0", grace_period_s=0)
    found = (await world.status())["lapses"]
    assert [each["reason"] for each in found if each["endedAt"]] == ["the worker died", "iptables failed"]
    await world.heal()


@scene(with_world)
async def test_healing_returns_the_warnings_and_lapses_of_a_faults_last_moment(world: World) -> None:
    await world.add_pod("web-0")
    await world.inject(PARTITION)
    subject = world.injector.active[0].subject
    deleted = await world.faults.delete("f")
    world.injector.warnings = [Deviation(subject, "first"), Deviation(subject, "second")]
    world.injector.lapses = [Lapse(subject, "the worker died", 1.0, 2.0)]
    status = meta.status(await wait_until_healed(world.cluster.client, deleted))
    assert status["warnings"] == ["first", "second"] and len(status["lapses"]) == 1
