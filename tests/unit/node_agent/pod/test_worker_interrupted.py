"""Tests for pods that are deleted while they start."""

import asyncio

import pytest

from argosy.node_agent.runtime.fake import FakeLatencies
from tests.support.scene import scene
from tests.unit.node_agent.node_world import World, make_pod, run_on_node


@pytest.mark.parametrize("after_s", [0.05, 0.105, 0.13])
@scene(run_on_node)
async def test_deleting_a_starting_pod_does_not_cancel_runtime_calls(world: World, *, after_s: float) -> None:
    """Sandbox creation, container creation and container start all complete, and are then cleaned up."""
    world.api.put("pods", make_pod(annotations={"fake.argosy.dev/stop-after-s": "1"}))
    await asyncio.sleep(after_s)
    await world.delete("web")
    seen = []
    while world.pod("default/web") is not None:
        seen.append(world.container("default/web").get("state", {}).get("terminated", {}).get("reason"))
        await asyncio.sleep(0.01)
    assert "StartError" not in seen
    assert world.runtime.cancelled_calls == []
    assert await world.runtime.list_sandboxes() == []
    world.api.put("pods", make_pod("next"))
    await world.wait_for_ready("default/next")
    assert world.status("default/next")["podIP"] == "10.244.1.2"


@pytest.mark.parametrize(("after_s", "exit_codes"), [(0.05, (143, 143)), (0.105, (143, 143)), (0.05, (143, 137))])
@scene(run_on_node)
async def test_containers_of_a_pod_deleted_during_start_are_all_terminated(
    world: World, *, after_s: float, exit_codes: tuple[int, int]
) -> None:
    """A start runs to its end, and the containers get SIGTERM. One never created gets `ContainerStatusUnknown`."""
    pod = make_pod(containers=[{"name": name, "image": "busybox:1"} for name in ("main", "second")])
    if exit_codes[1] == 137:
        pod["spec"]["containers"][1]["envFrom"] = [{"configMapRef": {"name": "missing"}}]
    pod["metadata"]["finalizers"] = ["example.com/hold"]
    world.api.put("pods", pod)
    await asyncio.sleep(after_s)
    await world.delete("web")
    await world.wait_until(lambda: world.status("default/web").get("phase") == "Failed")
    ends = [world.container("default/web", name)["state"]["terminated"] for name in ("main", "second")]
    assert tuple(end["exitCode"] for end in ends) == exit_codes
    reasons = {143: "Error", 137: "ContainerStatusUnknown"}
    assert [end["reason"] for end in ends] == [reasons[code] for code in exit_codes]
    lost = "The container could not be located when the pod was terminated"
    assert [end.get("message") for end in ends] == [lost if code == 137 else None for code in exit_codes]


@scene(run_on_node)
async def test_containers_after_an_unfinished_init_stay_waiting_on_deletion(world: World) -> None:
    pod = make_pod(initContainers=[{"name": name, "image": "busybox:1"} for name in ("one", "two")])
    pod["metadata"]["finalizers"] = ["example.com/hold"]
    world.api.put("pods", pod)
    await world.wait_until(lambda: "running" in world.container("default/web", "one").get("state", {}))
    await world.delete("web")
    await world.wait_until(lambda: world.status("default/web").get("phase") == "Failed")
    assert world.container("default/web", "one")["state"]["terminated"]["exitCode"] == 143
    for name in ("two", "main"):
        assert world.container("default/web", name)["state"] == {"waiting": {"reason": "PodInitializing"}}


@scene(run_on_node)
async def test_kubelet_exit_does_not_cancel_runtime_calls(world: World) -> None:
    world.api.put("pods", make_pod())
    await asyncio.sleep(0.13)
    await world.stop()
    assert world.runtime.cancelled_calls == []
    (container,) = await world.runtime.list_containers()
    world.start()
    await world.wait_for_ready("default/web")
    assert [item.id for item in await world.runtime.list_containers()] == [container.id]
    world.runtime.times = FakeLatencies(sandbox_s=1000.0)
    world.api.put("pods", make_pod("slow"))
    await asyncio.sleep(1)
    begun_s = world.host.clock.monotonic()
    await world.stop()
    assert world.host.clock.monotonic() - begun_s < 25
