"""Tests that init container order and pod phase survive failures of the runtime, kubelet or node."""

import asyncio

import pytest

from argosy._kube.objects.types import JsonObject
from argosy.node_agent.runtime.interface import UNAVAILABLE, ContainerState, RuntimeFailure
from tests.support.scene import scene
from tests.unit.node_agent.node_world import World, make_pod, run_on_node

WEB = "default/web"
INIT = {"name": "init", "image": "busybox:1"}
SIDECAR = {"name": "sidecar", "image": "busybox:1", "restartPolicy": "Always"}
PROBED = {**SIDECAR, "startupProbe": {"exec": {"command": ["x"]}, "periodSeconds": 1, "failureThreshold": 20}}


def fake_annotations(**values: str) -> JsonObject:
    """Build annotations for the fake runtime. By default, `init` runs for five seconds."""
    return {f"fake.argosy.dev/{name}": value for name, value in {"exit-after-s.init": "5", **values}.items()}


def annotate(world: World, **values: str) -> None:
    world.api.change("pods", WEB, {"metadata": {"annotations": fake_annotations(**values)}})


def container_id(world: World, name: str) -> str:
    return str(world.container(WEB, name)["containerID"].rpartition("//")[2])


def is_running(world: World, name: str) -> bool:
    return "running" in world.container(WEB, name).get("state", {})


async def running_names(world: World) -> list[str]:
    return [item.name for item in await world.runtime.list_containers() if item.state is ContainerState.RUNNING]


@pytest.mark.parametrize("first", [INIT, PROBED], ids=["init", "sidecar"])
@scene(run_on_node)
async def test_after_a_reboot_a_pod_is_pending_until_it_is_initialized_again(
    world: World, *, first: JsonObject
) -> None:
    world.api.put("pods", make_pod(initContainers=[first], annotations=fake_annotations()))
    await world.wait_for_ready(WEB)
    await world.stop()
    world.runtime.kill_sandbox(world.runtime.sandboxes()[0].id)
    annotate(world, started="false")
    world.start()
    await asyncio.sleep(4)
    assert await running_names(world) == [first["name"]]
    assert (world.status(WEB)["phase"], world.condition(WEB, "Ready")) == ("Pending", "False")
    annotate(world, started="true")
    await world.wait_for_ready(WEB)
    assert (world.status(WEB)["phase"], world.container(WEB)["restartCount"]) == ("Running", 1)


@scene(run_on_node)
async def test_a_sidecar_that_starts_again_leaves_its_pod_running(world: World) -> None:
    world.api.put("pods", make_pod(initContainers=[PROBED]))
    await world.wait_for_ready(WEB)
    annotate(world, started="false")
    world.runtime.kill(container_id(world, "sidecar"), 1)
    await world.wait_until(lambda: world.container(WEB, "sidecar")["restartCount"] == 1)
    assert world.status(WEB)["phase"] == "Running"


@pytest.mark.parametrize("policy", ["Always", "Never"])
@scene(run_on_node)
async def test_an_init_container_that_was_created_and_not_started_is_started(world: World, *, policy: str) -> None:
    start = world.runtime.start_container

    async def fails_once(container_id: str) -> None:
        world.runtime.start_container = start  # type: ignore[method-assign]
        raise RuntimeFailure("the runtime is down", UNAVAILABLE)

    world.runtime.start_container = fails_once  # type: ignore[method-assign]
    world.api.put("pods", make_pod(initContainers=[INIT], restartPolicy=policy, annotations=fake_annotations()))
    await world.wait_for_ready(WEB)
    assert world.container(WEB, "init")["state"]["terminated"]["exitCode"] == 0


@pytest.mark.parametrize("told", ["running", "waiting", "terminated"])
@scene(run_on_node)
async def test_removed_init_container_counts_as_completed_once_others_run(world: World, *, told: str) -> None:
    """Dead containers were removed externally, and the API server last saw this one in the state `told`."""
    world.api.put("pods", make_pod(initContainers=[INIT], restartPolicy="Never", annotations=fake_annotations()))
    await world.wait_for_ready(WEB)
    await world.stop()
    await world.runtime.remove_container(container_id(world, "init"))
    if told != "terminated":
        status = {**world.container(WEB, "init"), "state": {told: {}}}
        world.api.change("pods", WEB, {"status": {"initContainerStatuses": [status]}})
    world.start()
    await asyncio.sleep(10)
    ended = world.container(WEB, "init")["state"]["terminated"]
    assert (ended["reason"], ended["exitCode"], world.status(WEB)["phase"]) == ("Completed", 0, "Running")
    assert await running_names(world) == ["main"]


@scene(run_on_node)
async def test_a_sidecar_that_passes_its_startup_probe_at_the_second_start_lets_the_others_begin(
    world: World,
) -> None:
    world.api.put(
        "pods",
        make_pod(initContainers=[PROBED], restartPolicy="Never", annotations=fake_annotations(started="false")),
    )
    await world.wait_until(lambda: world.container(WEB, "sidecar").get("restartCount") == 1)
    annotate(world, started="true")
    await world.wait_for_ready(WEB)


@scene(run_on_node)
async def test_a_new_agent_restarts_containers_beside_a_sidecar_with_a_startup_probe(world: World) -> None:
    world.api.put("pods", make_pod(initContainers=[PROBED]))
    await world.wait_for_ready(WEB)
    await world.stop()
    world.runtime.kill(container_id(world, "main"), 1)
    world.start()
    await world.wait_until(lambda: world.container(WEB)["restartCount"] == 1 and is_running(world, "main"))
    assert world.container(WEB, "sidecar")["restartCount"] == 0


@scene(run_on_node)
async def test_sidecars_of_a_pod_that_is_not_initialized_yet_end_by_their_signal(world: World) -> None:
    slow = fake_annotations(**{"exit-after-s.init": "1000", "stop-after-s": "5"})
    world.api.put("pods", make_pod(initContainers=[SIDECAR, INIT], annotations=slow))
    await world.wait_until(lambda: is_running(world, "init"))
    world.api.change("pods", WEB, {"metadata": {"finalizers": ["example.com/keep"]}})
    await world.delete("web")
    await world.wait_until(lambda: world.status(WEB)["phase"] == "Failed", limit_s=15)
    assert world.container(WEB, "sidecar")["state"]["terminated"]["exitCode"] == 143


@pytest.mark.parametrize("policy", ["Always", "OnFailure", "Never"])
@scene(run_on_node)
async def test_an_oom_killed_init_container_has_failed_even_with_exit_code_0(world: World, *, policy: str) -> None:
    """That happens when the kernel kills a child process of a script that ignores the failure."""
    world.api.put("pods", make_pod(initContainers=[{"name": "setup", "image": "busybox:1"}], restartPolicy=policy))
    await world.wait_until(lambda: "running" in world.container(WEB, "setup").get("state", {}))
    world.runtime.kill(container_id(world, "setup"), 0, "OOMKilled")
    if policy == "Never":
        await world.wait_until(lambda: world.status(WEB)["phase"] == "Failed")
    else:
        await world.wait_until(lambda: world.container(WEB, "setup")["restartCount"] == 1)
    assert "containerID" not in world.container(WEB)
