"""Tests for `RestartAllContainers` (KEP-5532), where one container's exit restarts the pod in the same sandbox."""

import asyncio

import pytest

from argosy._kube.objects import conditions
from argosy._kube.objects.types import JsonObject
from tests.support.scene import scene
from tests.unit.node_agent.node_world import World, make_pod, run_on_node

RULE = {"action": "RestartAllContainers", "exitCodes": {"operator": "In", "values": [42]}}
SOURCE = {"restartPolicy": "Never", "restartPolicyRules": [RULE]}


def pod_with_restart_rule(**more: object) -> JsonObject:
    """Build a pod whose `main` has the restart rule. `helper` keeps running, `done` exits, and neither restarts
    alone.
    """
    helper, done = ({"name": name, "image": "busybox:1"} for name in ("helper", "done"))
    containers = [{"name": "main", "image": "busybox:1", **SOURCE}, helper, done]
    inits = [{"name": "init", "image": "busybox:1"}]
    notes = {f"fake.argosy.dev/{what}": "1" for what in ("exit-after-s.init", "exit-after-s.done", "stop-after-s")}
    return make_pod(containers=containers, initContainers=inits, restartPolicy="Never", annotations=notes, **more)


def restarting_condition(world: World) -> str:
    found = conditions.get(world.pod("default/web") or {}, "AllContainersRestarting") or {}
    return f"{found.get('status')} {found.get('reason', '')}".strip()


def restart_counts(world: World) -> list[int]:
    return [
        world.container("default/web", name).get("restartCount", 0) for name in ("init", "main", "helper", "done")
    ]


def kill(world: World, name: str, exit_code: int) -> None:
    world.runtime.kill(world.container("default/web", name)["containerID"].rpartition("//")[2], exit_code)


async def wait_for_startup(world: World) -> None:
    await world.wait_until(lambda: "terminated" in world.container("default/web", "done").get("state", {}))


@scene(run_on_node)
async def test_matching_exit_code_restarts_all_containers(world: World) -> None:
    """The feature is on by default in 1.36. Conditions and messages follow
    `GenerateAllContainersRestartingCondition`.
    """
    world.api.put("pods", pod_with_restart_rule())
    await wait_for_startup(world)
    (sandbox,) = await world.runtime.list_sandboxes()
    phases: list[str] = []
    conditions_seen: list[str] = []

    def all_anew() -> bool:
        phases.append(world.status("default/web")["phase"])
        conditions_seen.append(restarting_condition(world))
        return restart_counts(world) == [1, 1, 1, 1] and "running" in world.container("default/web")["state"]

    kill(world, "main", 42)
    await world.wait_until(all_anew)
    assert not {"Failed", "Succeeded"} & set(phases)
    assert "True RestartAllContainersStarted" in conditions_seen and restarting_condition(world) == "False"
    assert [item.id for item in await world.runtime.list_sandboxes()] == [sandbox.id]
    for name in ("init", "main", "helper", "done"):
        last = world.container("default/web", name)["lastState"]["terminated"]
        assert (last["reason"], last["exitCode"]) == ("RestartingAllContainers", 137), name
    inits = world.container("default/web", "init")["state"]["terminated"]["finishedAt"]
    assert inits <= world.container("default/web", "helper")["state"]["running"]["startedAt"]


@scene(run_on_node)
async def test_another_exit_code_ends_the_pod_as_its_policy_says(world: World) -> None:
    world.api.put("pods", pod_with_restart_rule())
    await wait_for_startup(world)
    kill(world, "main", 1)
    kill(world, "helper", 0)
    await world.wait_until(lambda: world.status("default/web")["phase"] == "Failed")
    assert restart_counts(world) == [0, 0, 0, 0] and restarting_condition(world) == "None"


@scene(run_on_node)
async def test_sidecar_can_restart_all_containers(world: World) -> None:
    side = {"name": "side", "image": "busybox:1", "restartPolicy": "Always", "restartPolicyRules": [RULE]}
    world.api.put("pods", make_pod(initContainers=[side], restartPolicy="Never"))
    await world.wait_for_ready("default/web")
    kill(world, "side", 42)
    await world.wait_until(lambda: world.container("default/web")["restartCount"] == 1)
    await world.wait_for_ready("default/web")
    assert world.container("default/web", "side")["restartCount"] == 1


@scene(run_on_node)
async def test_repeated_restart_all_backs_off(world: World) -> None:
    pod = pod_with_restart_rule()
    pod["metadata"]["annotations"] |= {
        "fake.argosy.dev/exit-after-s.main": "1",
        "fake.argosy.dev/exit-code.main": "42",
    }
    world.api.put("pods", pod)
    await asyncio.sleep(60)
    assert 2 <= restart_counts(world)[1] <= 4
    await world.wait_until(lambda: "waiting" in world.container("default/web")["state"])
    assert world.container("default/web")["state"]["waiting"]["reason"] == "CrashLoopBackOff"


@pytest.mark.parametrize("after_s", [0.0, 0.1, 1.0, 1.99, 2.0, 2.05, 2.2])
@scene(run_on_node)
async def test_interrupted_restart_all_is_finished_after_a_kubelet_restart(world: World, *, after_s: float) -> None:
    """The containers get two seconds to stop."""
    pod = pod_with_restart_rule()
    pod["metadata"]["annotations"]["fake.argosy.dev/stop-after-s"] = "5"
    world.api.put("pods", pod)
    await wait_for_startup(world)
    kill(world, "main", 42)
    await asyncio.sleep(after_s)
    await world.stop()
    world.start()
    await world.wait_until(lambda: restart_counts(world)[1:] == [1, 1, 1])
    await world.wait_until(lambda: "running" in world.container("default/web", "helper")["state"])
    assert world.status("default/web")["phase"] == "Running"
