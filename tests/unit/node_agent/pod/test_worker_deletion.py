"""Tests for the grace period of a deleted pod's containers."""

import asyncio

import pytest

from argosy.node_agent.pod.status.pod_status import PodFailure
from argosy.node_agent.runtime.interface import ContainerState
from tests.support.scene import scene
from tests.unit.node_agent.node_world import World, make_pod, run_on_node

IGNORES_SIGTERM = {"fake.argosy.dev/stop-after-s": "1000"}
"""Annotations that make a fake container ignore SIGTERM."""


async def wait_for_containers_stopped(world: World, within_s: float) -> None:
    loop = asyncio.get_running_loop()
    deadline = loop.time() + within_s
    while any(container.state is ContainerState.RUNNING for container in await world.runtime.list_containers()):
        assert loop.time() < deadline, f"it still runs after {within_s} s"
        await asyncio.sleep(0.05)


@scene(run_on_node)
async def test_a_pod_that_is_deleted_by_force_ends_at_once(world: World) -> None:
    world.api.put("pods", make_pod(annotations=IGNORES_SIGTERM, terminationGracePeriodSeconds=600))
    await world.wait_for_ready("default/web")
    await world.delete("web", grace_s=0)
    assert world.pod("default/web") is None
    await wait_for_containers_stopped(world, within_s=2.5)


@pytest.mark.parametrize("second_s", [0, 1])
@pytest.mark.parametrize("is_evicted", [False, True])
@scene(run_on_node)
async def test_a_later_delete_does_not_shorten_a_running_grace_period(
    world: World, *, is_evicted: bool, second_s: int
) -> None:
    world.api.put("pods", make_pod(annotations=IGNORES_SIGTERM))
    await world.wait_for_ready("default/web")
    if is_evicted:
        (worker,) = world.agent.pods.workers.values()
        worker.evict(PodFailure("Evicted", "planned"), 40)
    else:
        await world.delete("web", grace_s=40)
    await asyncio.sleep(5)
    await world.delete("web", grace_s=second_s)
    await asyncio.sleep(34)
    assert [each.state for each in await world.runtime.list_containers()] == [ContainerState.RUNNING]
    await wait_for_containers_stopped(world, within_s=2)


@scene(run_on_node)
async def test_a_forced_pod_that_a_finalizer_holds_ends_at_once(world: World) -> None:
    pod = make_pod(annotations=IGNORES_SIGTERM)
    pod["metadata"]["finalizers"] = ["example.com/hold"]
    world.api.put("pods", pod)
    await world.wait_for_ready("default/web")
    await world.delete("web", grace_s=0)
    await wait_for_containers_stopped(world, within_s=2.5)
    assert world.pod("default/web") is not None


@scene(run_on_node)
async def test_deletion_missed_by_the_watch_keeps_the_grace_period(world: World) -> None:
    """As upstream, a pod that vanishes without a new grace period keeps the one in its spec."""
    world.api.put("pods", make_pod(annotations=IGNORES_SIGTERM, terminationGracePeriodSeconds=20))
    await world.wait_for_ready("default/web")
    world.api.remove("pods", "default/web")
    await asyncio.sleep(15)
    (container,) = await world.runtime.list_containers()
    assert container.state is ContainerState.RUNNING
    await wait_for_containers_stopped(world, within_s=6)


@scene(run_on_node)
async def test_kubelets_own_final_delete_does_not_kill_the_pod_twice(
    world: World, *, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The kubelet's own delete sets the grace period to zero, and its watch may see that before the response."""
    pod = make_pod()
    pod["metadata"]["finalizers"] = ["example.com/hold"]
    world.api.put("pods", pod)
    await world.wait_for_ready("default/web")
    assert world.agent is not None
    (worker,) = world.agent.pods.workers.values()
    delete = worker.reporter.delete_pod

    async def answered_late() -> None:
        await delete()
        await asyncio.sleep(1)

    monkeypatch.setattr(worker.reporter, "delete_pod", answered_late)
    await world.delete("web")
    await asyncio.sleep(10)
    deletions = [call for call in world.api.calls if call[:2] == ("delete", "pods")]
    assert len(deletions) == 2, "the user's and the agent's"
    assert world.events("Killing") == ["Stopping container main"]


@scene(run_on_node)
async def test_a_pod_that_waits_for_a_volume_goes_at_once(world: World) -> None:
    world.api.put("pods", make_pod(annotations={"fake.argosy.dev/volumes": "fail"}))
    await asyncio.sleep(100)
    await world.delete("web")
    await world.wait_until(lambda: world.pod("default/web") is None, limit_s=1)


@scene(run_on_node)
async def test_a_pre_stop_hook_takes_its_time_from_the_grace_period(world: World) -> None:
    container = {"name": "main", "image": "busybox:1", "lifecycle": {"preStop": {"sleep": {"seconds": 20}}}}
    world.api.put("pods", make_pod(containers=[container], annotations={"fake.argosy.dev/stop-after-s": "1000"}))
    await world.wait_for_ready("default/web")
    await world.delete("web")
    await asyncio.sleep(28)
    await world.wait_until(lambda: world.pod("default/web") is None, limit_s=3)
