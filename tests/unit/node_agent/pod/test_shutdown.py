"""Tests for graceful node shutdown: the timing, order and final status of pods."""

import asyncio
from dataclasses import replace

import pytest

from argosy._kube.objects import conditions, meta
from argosy._kube.objects.types import JsonObject
from argosy.node_agent.agent import NodeAgent
from argosy.node_agent.config import Config
from argosy.node_agent.kubelet_api.metrics import operation_metrics
from argosy.node_agent.pod.images.pull_records import FileCheckpointStore
from argosy.node_agent.runtime.agent_metrics import KubeletMetrics
from tests.support.scene import scene
from tests.unit.node_agent.node_world import NODE, World, make_pod, run_on_node

CRITICAL = 2_000_000_000
"""Upstream's `SystemCriticalPriority`."""
MESSAGE = "Pod was terminated in response to imminent node shutdown."


def with_owner(pod: JsonObject, kind: str) -> JsonObject:
    pod["metadata"]["ownerReferences"] = [{"kind": kind, "name": "o", "uid": "o", "controller": True}]
    return pod


def slow_stopping_pod(name: str, stop_after_s: int, **spec: object) -> JsonObject:
    return make_pod(name, annotations={"fake.argosy.dev/stop-after-s": str(stop_after_s)}, **spec)


async def restart(world: World) -> None:
    await world.stop()
    world.start()
    await world.wait_until(lambda: conditions.is_true(world.api.one("nodes", NODE) or {}, "Ready"))


async def shut_down(world: World) -> float:
    """Shut the node down and return how many seconds it took."""
    assert world.agent is not None
    loop = asyncio.get_running_loop()
    begun_s = loop.time()
    await world.agent.shut_down()
    return loop.time() - begun_s


@scene(run_on_node)
async def test_shutdown_is_reported_and_critical_pods_stop_last(world: World) -> None:
    world.api.put("pods", slow_stopping_pod("web", 5))
    world.api.put("pods", slow_stopping_pod("dns", 1, priority=CRITICAL))
    await world.wait_for_ready("default/web")
    await world.wait_for_ready("default/dns")
    task = asyncio.ensure_future(shut_down(world))
    await asyncio.sleep(2)
    ready = conditions.get(world.api.one("nodes", NODE) or {}, "Ready") or {}
    assert (ready["status"], ready["reason"], ready["message"]) == (
        "False",
        "KubeletNotReady",
        "node is shutting down",
    )
    assert "running" in world.container("default/dns")["state"]
    assert await task == pytest.approx(6, abs=0.5)
    for name in ("web", "dns"):
        assert world.container(f"default/{name}")["state"]["terminated"]["exitCode"] == 143
    assert world.events("NodeShutdown") == ["Shutdown manager detected shutdown event"]


@scene(run_on_node)
async def test_pods_are_killed_within_the_shutdown_grace_period(world: World) -> None:
    world.api.put("pods", slow_stopping_pod("short", 1000, terminationGracePeriodSeconds=3))
    world.api.put("pods", slow_stopping_pod("long", 1000, terminationGracePeriodSeconds=600))
    world.api.put("pods", slow_stopping_pod("deleted", 1000, terminationGracePeriodSeconds=600))
    for name in ("short", "long", "deleted"):
        await world.wait_for_ready(f"default/{name}")
    await world.delete("deleted")
    assert await shut_down(world) == pytest.approx(20, abs=3), "30 s, less 10 s for system pods, of which are none"
    assert world.container("default/long")["state"]["terminated"]["exitCode"] == 137
    assert world.pod("default/deleted") is None


@scene(run_on_node)
async def test_pods_run_again_after_a_whole_cluster_stop(world: World) -> None:
    """No other node could run them meanwhile, and a pod without a controller would be lost."""
    world.api.put("pods", make_pod("bare"))
    world.api.put("pods", with_owner(make_pod("web"), "ReplicaSet"))
    world.api.put("pods", with_owner(make_pod("task", restartPolicy="Never"), "Job"))
    for name in ("bare", "web", "task"):
        await world.wait_for_ready(f"default/{name}")
    await shut_down(world)
    assert world.status("default/bare")["phase"] == world.status("default/web")["phase"] == "Running"
    assert world.condition("default/web", "Ready") == "False"
    assert_terminated(world, "task")
    world.api.put("pods", make_pod("late"))
    await asyncio.sleep(1)
    assert world.status("default/late")["phase"] == "Pending"
    await restart(world)
    for name in ("bare", "web", "late"):
        await world.wait_for_ready(f"default/{name}")
    assert world.container("default/bare")["restartCount"] == 1


def assert_terminated(world: World, name: str) -> None:
    """Assert that a pod has the status that upstream's `nodeshutdown_manager.go` gives it."""
    status = world.status(f"default/{name}")
    assert (status["phase"], status["reason"], status["message"]) == ("Failed", "Terminated", MESSAGE)
    found = conditions.get(world.pod(f"default/{name}") or {}, "DisruptionTarget") or {}
    assert (found["status"], found["reason"], found["message"]) == ("True", "TerminationByKubelet", MESSAGE)


@scene(run_on_node)
async def test_shutdown_fails_and_rejects_pods_when_the_cluster_keeps_running(world: World) -> None:
    await world.stop()
    world.start(shutdown_hands_over=True)
    world.api.put("pods", make_pod("bare"))
    world.api.put("pods", with_owner(make_pod("web"), "ReplicaSet"))
    world.api.put("pods", with_owner(make_pod("collector"), "DaemonSet"))
    for name in ("bare", "web", "collector"):
        await world.wait_for_ready(f"default/{name}")
    await shut_down(world)
    assert_terminated(world, "web")
    world.api.put("pods", with_owner(make_pod("late"), "ReplicaSet"))
    await world.wait_until(lambda: world.status("default/late")["phase"] == "Failed")
    assert world.status("default/late")["reason"] == "NodeShutdown"
    assert "Pod was rejected as the node is shutting down." in world.status("default/late")["message"]
    await restart(world)
    for name in ("bare", "collector"):
        await world.wait_for_ready(f"default/{name}")
    assert meta.status(world.pod("default/web") or {})["phase"] == "Failed"


@scene(run_on_node)
async def test_without_a_grace_period_nothing_is_waited_for(world: World) -> None:
    await world.stop()
    world.start(shutdown_grace_period="0s")
    world.api.put("pods", slow_stopping_pod("web", 5))
    await world.wait_for_ready("default/web")
    assert await shut_down(world) == 0


def shutdown_times(agent: NodeAgent) -> list[float]:
    """Return the shutdown's start and end times from the kubelet's metrics."""
    lines = [line for family in operation_metrics(agent.machine.metrics) for line in family]
    return [float(line.split()[1]) for line in lines if line.startswith("kubelet_graceful_shutdown_")]


@scene(run_on_node)
async def test_shutdown_time_metrics_survive_a_kubelet_restart(world: World, *, tmp_path) -> None:
    agent = world.agent
    assert agent is not None
    agent.machine = replace(agent.machine, shutdown_store=FileCheckpointStore(str(tmp_path)))

    def successor() -> NodeAgent:
        return NodeAgent(agent.config, world.host, world.client, replace(agent.machine, metrics=KubeletMetrics()))

    world.api.put("pods", slow_stopping_pod("web", 5))
    await world.wait_for_ready("default/web")
    assert shutdown_times(successor()) == [0, 0]
    start_s = world.host.clock.now()
    task = asyncio.ensure_future(shut_down(world))
    await asyncio.sleep(2)
    assert shutdown_times(agent) == shutdown_times(successor()) == [start_s, 0]
    await task
    assert shutdown_times(agent) == shutdown_times(successor()) == [start_s, world.host.clock.now()]
    (tmp_path / "graceful_shutdown" / "last").write_text("{")
    assert shutdown_times(successor()) == [0, 0]


def test_impossible_periods_are_refused() -> None:
    from argosy.node_agent.pod.shutdown import parse_grace_periods

    names = {"node_name": "n", "node_ip": "1", "api_servers": ()}
    assert parse_grace_periods(Config(**names)) == (20.0, 10.0)
    assert parse_grace_periods(Config(**names, shutdown_grace_period="0s")) == (0, 0)
    assert parse_grace_periods(Config(**names, shutdown_grace_period="6s")) == (4, 2)
    with pytest.raises(ValueError, match="--shutdown-grace-period 5s is less than"):
        parse_grace_periods(Config(**names, shutdown_grace_period="5s", shutdown_grace_period_critical_pods="10s"))


@scene(run_on_node)
async def test_each_priority_has_its_own_grace_period(world: World) -> None:
    await world.stop()
    world.start(shutdown_grace_period_by_pod_priority=("1000=7", "0=4", "5000=60"))
    priorities = {"below": -5, "low": 999, "high": 1000}
    for name, priority in priorities.items():
        world.api.put("pods", slow_stopping_pod(name, 1000, priority=priority))
        await world.wait_for_ready(f"default/{name}")
    task = asyncio.ensure_future(shut_down(world))
    await asyncio.sleep(6)
    assert [name for name in priorities if "running" in world.container(f"default/{name}")["state"]] == ["high"]
    assert await task == pytest.approx(11, abs=1)
