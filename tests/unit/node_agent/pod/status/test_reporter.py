"""Tests for the status writes and syncs per pod start, and that bursts of writes delay no status for long."""

import asyncio

from argosy.node_agent.pod.status.reporter import MAX_PENDING_STATUS_DELAY_S
from argosy.node_agent.runtime.fake import FAKE_ANNOTATION_PREFIX
from tests.support.rush import simulate_write_burst
from tests.support.scene import scene
from tests.unit.node_agent.node_world import World, make_pod, run_on_node

WEB = "default/web"


def status_writes(world: World) -> int:
    return world.api.calls.count(("patch", "pods", WEB, "status"))


@scene(run_on_node)
async def test_pod_start_writes_status_three_times(world: World) -> None:
    """The writes follow admission, sandbox creation and container start."""
    world.api.put("pods", make_pod())
    await world.wait_for_ready(WEB)
    assert status_writes(world) == 3


@scene(run_on_node)
async def test_write_burst_skips_no_status_by_default(world: World) -> None:
    await asyncio.sleep(5)
    with simulate_write_burst(world.client.traffic):
        world.api.put("pods", make_pod())
        await world.wait_for_ready(WEB)
    assert status_writes(world) == 3


@scene(run_on_node)
async def test_write_burst_skips_intermediate_statuses(world: World) -> None:
    await asyncio.sleep(5)
    world.client.traffic.defers_writes = True
    with simulate_write_burst(world.client.traffic):
        world.api.put("pods", make_pod())
        await asyncio.sleep(0.5)
        assert (world.condition(WEB, "Ready"), status_writes(world)) == ("True", 1)


@scene(run_on_node)
async def test_start_failure_is_reported_during_a_write_burst(world: World) -> None:
    await asyncio.sleep(5)
    world.client.traffic.defers_writes = True
    with simulate_write_burst(world.client.traffic):
        world.api.put("pods", make_pod(annotations={FAKE_ANNOTATION_PREFIX + "create": "fail"}))
        await asyncio.sleep(MAX_PENDING_STATUS_DELAY_S + 0.5)
        assert world.container(WEB)["state"]["waiting"]["reason"] == "CreateContainerError"


@scene(run_on_node)
async def test_own_status_writes_and_container_starts_trigger_no_sync(world: World, *, monkeypatch) -> None:
    await asyncio.sleep(5)
    assert world.agent is not None
    passes: list[str] = []
    monkeypatch.setattr(world.agent.machine.files, "create_directories", lambda _pod: passes.append("") or "/logs")
    world.api.put("pods", make_pod())
    await asyncio.sleep(10)
    assert (world.condition(WEB, "Ready"), len(passes)) == ("True", 1)
    world.api.change("pods", WEB, {"metadata": {"labels": {"new": "yes"}}})
    await asyncio.sleep(1)
    assert len(passes) == 2


@scene(run_on_node)
async def test_containers_share_twelve_kilobytes_of_termination_messages(world: World, *, monkeypatch) -> None:
    assert world.agent is not None
    monkeypatch.setattr(world.agent.machine.files, "termination_message", lambda *_arguments: "x" * 4096)
    containers = [{"name": name, "image": "busybox:1"} for name in ("main", "b", "c", "d")]
    annotations = {FAKE_ANNOTATION_PREFIX + "exit-after-s": "1"}
    world.api.put("pods", make_pod(containers=containers, restartPolicy="Never", annotations=annotations))
    await world.wait_until(lambda: world.status(WEB)["phase"] == "Succeeded")
    assert world.container(WEB)["state"]["terminated"]["message"] == "x" * 3072
