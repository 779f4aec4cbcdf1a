"""Tests for what survives restarts of the kubelet, runtime, API server and node, on a hollow node."""

import asyncio

import pytest

from argosy._base.tasks.background import EssentialTaskFailed
from argosy._kube.objects import conditions
from argosy._kube.objects import errors as status
from argosy.node_agent.hollow.hollow_agent import build_hollow_kubelet
from argosy.node_agent.runtime.interface import ContainerState
from argosy.node_agent.runtime.shield import finish_despite_cancel
from tests.support.scene import scene
from tests.unit.node_agent.node_world import NODE, World, make_pod, run_on_node

READY = {"name": "main", "image": "busybox:1", "readinessProbe": {"httpGet": {"port": 80}, "periodSeconds": 5}}


@pytest.mark.async_errors
@scene(run_on_node)
async def test_the_agent_ends_when_its_relister_fails(world: World) -> None:
    await world.stop()
    agent = build_hollow_kubelet(NODE, "10.77.3.1", world.host, world.client, world.runtime)

    async def fail() -> None:
        raise KeyError("a bug")

    setattr(agent.relister, "run", fail)  # noqa: B010
    with pytest.raises(EssentialTaskFailed, match="'relist' failed"):
        await asyncio.wait_for(agent.run(), 60)


@scene(run_on_node)
async def test_a_new_agent_adopts_what_runs(world: World) -> None:
    world.api.put("pods", make_pod(containers=[READY]))
    await world.wait_for_ready("default/web")
    before = world.status("default/web")
    await world.stop()
    written = len(world.api.calls)
    world.start()
    await asyncio.sleep(30)
    assert world.status("default/web") == before
    assert [call for call in world.api.calls[written:] if call[1] == "pods"] == []
    assert len(await world.runtime.list_containers()) == 1


@scene(run_on_node)
async def test_a_container_that_died_while_the_agent_was_away_starts_again(world: World) -> None:
    world.api.put("pods", make_pod())
    await world.wait_for_ready("default/web")
    (container,) = await world.runtime.list_containers()
    await world.stop()
    world.runtime.kill(container.id, 137, "OOMKilled")
    world.start()
    await world.wait_until(lambda: world.container("default/web")["restartCount"] == 1)
    assert world.container("default/web")["lastState"]["terminated"]["reason"] == "OOMKilled"


@scene(run_on_node)
async def test_pods_deleted_while_the_agent_was_away_are_ended(world: World) -> None:
    world.api.put("pods", make_pod("gone"))
    world.api.put("pods", make_pod("going"))
    await world.wait_for_ready("default/gone")
    await world.wait_for_ready("default/going")
    await world.stop()
    world.api.remove("pods", "default/gone")
    await world.delete("going")
    world.start()
    await world.wait_until(lambda: world.pod("default/going") is None)
    await asyncio.sleep(5)
    assert await world.runtime.list_sandboxes() == []


@scene(run_on_node)
async def test_a_lagging_api_server_ends_no_pod(world: World) -> None:
    world.api.put("pods", make_pod())
    await world.wait_for_ready("default/web")
    before = world.container("default/web")
    await world.stop()
    world.api.lagging = True
    world.start()
    await asyncio.sleep(90)
    assert world.container("default/web") == before
    assert len(await world.runtime.list_containers()) == 1
    await world.delete("web")
    await world.wait_until(lambda: world.pod("default/web") is None)


@scene(run_on_node)
async def test_force_deleted_pod_is_replaced_by_one_with_the_same_name(world: World) -> None:
    world.api.put("pods", make_pod(annotations={"fake.argosy.dev/stop-after-s": "5"}))
    await world.wait_for_ready("default/web")
    world.api.remove("pods", "default/web")
    world.api.put("pods", make_pod())
    await world.wait_for_ready("default/web")
    await asyncio.sleep(10)
    assert world.status("default/web")["phase"] == "Running"
    assert len(await world.runtime.list_sandboxes()) == 1


@scene(run_on_node)
async def test_after_a_node_crash_pods_start_again(world: World) -> None:
    world.api.put("pods", make_pod())
    await world.wait_for_ready("default/web")
    await world.stop()
    world.runtime.crash()
    world.start()
    await world.wait_until(lambda: world.container("default/web")["restartCount"] == 1)
    await world.wait_for_ready("default/web")
    assert len(await world.runtime.list_sandboxes()) == 1


@scene(run_on_node)
async def test_a_pod_that_never_restarts_is_lost_with_its_node(world: World) -> None:
    world.api.put("pods", make_pod(restartPolicy="Never"))
    await world.wait_for_ready("default/web")
    (sandbox,) = await world.runtime.list_sandboxes()
    world.runtime.kill_sandbox(sandbox.id)
    await world.wait_until(lambda: world.status("default/web")["phase"] == "Failed")


@pytest.mark.parametrize("loaded", [True, False])
@scene(run_on_node, start=False)
async def test_starting_node_waits_a_bounded_time_for_pinned_images(world: World, *, loaded: bool) -> None:
    loop = asyncio.get_running_loop()
    world.start(pinned_images=("busybox:1", "example/own:1"))
    await world.wait_until(lambda: conditions.get(world.api.one("nodes", NODE) or {}, "Ready") is not None)
    await asyncio.sleep(3)
    ready = conditions.get(world.api.one("nodes", NODE) or {}, "Ready")
    assert ready is not None and ready["status"] == "False"
    assert ready["message"].endswith("still loading images: example/own:1")
    if loaded:
        await world.runtime.pull_image("docker.io/example/own:1", None, None)
    begun_s = loop.time()
    await world.wait_until(lambda: conditions.is_true(world.api.one("nodes", NODE) or {}, "Ready"))
    assert (loop.time() - begun_s < 2) == loaded


@scene(run_on_node)
async def test_a_dead_runtime_makes_the_node_not_ready_and_loses_no_pod(world: World) -> None:
    world.api.put("pods", make_pod())
    await world.wait_for_ready("default/web")
    before = world.container("default/web")
    world.runtime.is_up = False
    await world.wait_until(lambda: not conditions.is_true(world.api.one("nodes", NODE) or {}, "Ready"))
    ready = conditions.get(world.api.one("nodes", NODE) or {}, "Ready")
    assert ready is not None and ready["reason"] == "KubeletNotReady"
    assert ready["message"].startswith("container runtime is down")
    world.runtime.is_up = True
    await world.wait_until(lambda: conditions.is_true(world.api.one("nodes", NODE) or {}, "Ready"))
    await asyncio.sleep(20)
    assert world.container("default/web") == before


@scene(run_on_node)
async def test_nothing_is_lost_while_the_api_server_is_away(world: World) -> None:
    world.api.put("pods", make_pod())
    await world.wait_for_ready("default/web")
    (container,) = await world.runtime.list_containers()
    world.api.fail = lambda _verb, _resource, _obj: status.unavailable("away")
    world.runtime.kill(container.id, 1)
    await asyncio.sleep(60)
    running = [item for item in await world.runtime.list_containers() if item.state is ContainerState.RUNNING]
    assert len(running) == 1
    world.api.fail = lambda _verb, _resource, _obj: None
    await world.wait_until(lambda: world.container("default/web")["restartCount"] == 1)
    await world.wait_for_ready("default/web")


@scene(run_on_node)
async def test_an_interrupted_watch_and_a_compacted_store_lose_no_pod(world: World) -> None:
    world.api.put("pods", make_pod("one"))
    await world.wait_for_ready("default/one")
    world.api.break_watches()
    world.api.put("pods", make_pod("two"))
    world.api.compact()
    await world.wait_for_ready("default/two")


@scene(run_on_node)
async def test_the_node_controllers_unknown_is_overwritten_at_once(world: World) -> None:
    node = world.api.one("nodes", NODE)
    assert node is not None
    changed = conditions.with_condition(
        node["status"]["conditions"],
        conditions.new_condition("Ready", "Unknown", "2026-01-01T00:00:00Z", "NodeStatusUnknown"),
    )
    world.api.change("nodes", NODE, {"status": {"conditions": changed}})
    await world.wait_until(lambda: conditions.is_true(world.api.one("nodes", NODE) or {}, "Ready"), limit_s=1)


@scene(run_on_node)
async def test_existing_node_recovers_although_node_creation_is_denied(
    world: World, *, caplog: pytest.LogCaptureFixture
) -> None:
    """A policy against new Nodes does not affect existing ones. A deleted Node waits until creation is allowed."""
    denied = status.invalid("", "Node", NODE, [status.forbidden_field("", "no new nodes")])
    world.api.fail = lambda verb, resource, _obj: denied if (verb, resource) == ("create", "nodes") else None
    await world.stop()
    world.api.put("pods", make_pod())
    world.start()
    await world.wait_for_ready("default/web")
    await world.stop()
    world.api.remove("nodes", NODE)
    world.start()
    await asyncio.sleep(30)
    assert world.api.one("nodes", NODE) is None
    assert "no new nodes" in caplog.text
    world.api.fail = lambda *_: None
    await world.wait_until(lambda: conditions.is_true(world.api.one("nodes", NODE) or {}, "Ready"), limit_s=10)


@scene(run_on_node)
async def test_a_deleted_node_registers_again(world: World) -> None:
    world.api.remove("nodes", NODE)
    await world.wait_until(lambda: conditions.is_true(world.api.one("nodes", NODE) or {}, "Ready"), limit_s=400)


@scene(run_on_node)
async def test_reregistered_node_is_not_ready_without_a_pod_cidr(world: World) -> None:
    """Otherwise pods would get IPs from its previous CIDR, which may now belong to another node."""
    world.api.pod_cidr = ""
    world.api.remove("nodes", NODE)
    seen = []

    def is_back() -> bool:
        node = world.api.one("nodes", NODE)
        seen.extend([node] if node else [])
        return bool(node)

    await world.wait_until(is_back, limit_s=400)
    await asyncio.sleep(2)
    is_back()
    assert not any(conditions.is_true(node, "Ready") for node in seen)
    world.api.assign_pod_cidr(NODE, "10.244.7.0/24")
    await world.wait_until(lambda: conditions.is_true(world.api.one("nodes", NODE) or {}, "Ready"), limit_s=1)


@scene(run_on_node)
async def test_pods_move_to_the_reregistered_nodes_new_pod_cidr(world: World) -> None:
    world.api.put("pods", make_pod())
    await world.wait_for_ready("default/web")
    assert world.status("default/web")["podIP"].startswith("10.244.1.")
    world.api.pod_cidr = "10.244.7.0/24"
    world.api.remove("nodes", NODE)
    await world.wait_until(lambda: world.status("default/web")["podIP"].startswith("10.244.7."), limit_s=400)
    await world.wait_for_ready("default/web")


@scene(run_on_node)
async def test_an_agent_ends_at_once_while_a_slow_call_holds_up_a_deleted_pod(
    world: World, *, monkeypatch: pytest.MonkeyPatch
) -> None:
    world.api.put("pods", make_pod(annotations={"fake.argosy.dev/stop-after-s": "30"}))
    await world.wait_for_ready("default/web")
    assert world.agent is not None
    called = asyncio.Event()

    @finish_despite_cancel
    async def set_up(_pod: object, _around: object, _warn: object) -> None:
        called.set()
        await asyncio.sleep(2)

    monkeypatch.setattr(world.agent.context.volumes, "set_up", set_up)
    world.agent.pods.wake_all()
    await world.wait_until(called.is_set)
    await world.delete("web")
    await asyncio.sleep(0.5)
    begun_s = asyncio.get_running_loop().time()
    await world.stop()
    assert asyncio.get_running_loop().time() - begun_s < 3


@scene(run_on_node)
async def test_terminated_pod_is_not_readmitted_and_keeps_its_ip(world: World) -> None:
    world.api.put("pods", make_pod(restartPolicy="Never", annotations={"fake.argosy.dev/exit-after-s": "1"}))
    await world.wait_until(lambda: world.status("default/web")["phase"] == "Succeeded")
    await asyncio.sleep(5)
    before = world.status("default/web")
    await world.stop()
    world.start(max_pods=0)
    await asyncio.sleep(90)
    assert world.status("default/web") == before and before["podIP"] == "10.244.1.2"


@scene(run_on_node)
async def test_restarted_kubelet_finishes_terminating_a_pod(world: World) -> None:
    world.api.put("pods", make_pod(annotations={"fake.argosy.dev/stop-after-s": "1000"}))
    await world.wait_for_ready("default/web")
    await world.delete("web")
    await asyncio.sleep(5)
    await world.stop()
    world.start()
    await world.wait_until(lambda: world.pod("default/web") is None)
    assert world.runtime.sandboxes() == []
