"""Tests for a pod's lifecycle on a node, from binding to deletion, as seen through the API."""

import asyncio

from argosy._kube.objects.types import JsonObject
from argosy.node_agent.runtime.interface import ContainerState
from tests.support.scene import scene
from tests.unit.node_agent.node_world import World, make_pod, run_on_node


@scene(run_on_node)
async def test_a_bound_pod_runs_and_says_so(world: World) -> None:
    world.api.put("pods", make_pod())
    await world.wait_for_ready("default/web")
    status = world.status("default/web")
    assert status["phase"] == "Running"
    assert status["podIP"] == "10.244.1.2" and status["podIPs"] == [{"ip": "10.244.1.2"}]
    assert status["hostIP"] == "10.77.3.1"
    assert [c["type"] for c in status["conditions"]] == [
        "PodReadyToStartContainers", "Initialized", "Ready", "ContainersReady", "PodScheduled",
    ]  # fmt: skip
    container = world.container("default/web")
    assert container["ready"] and container["started"] and container["restartCount"] == 0
    assert container["containerID"].startswith("containerd://")
    assert world.events("Started") == ["Container started"]


@scene(run_on_node)
async def test_a_debug_container_joins_a_running_pod_and_never_starts_again(world: World) -> None:
    world.api.put("pods", make_pod(annotations={"fake.argosy.dev/exit-after-s.debugger": "3"}))
    await world.wait_for_ready("default/web")
    debugger = {"name": "debugger", "image": "busybox:1", "targetContainerName": "main"}
    world.api.change("pods", "default/web", {"spec": {"ephemeralContainers": [debugger]}})
    await world.wait_until(lambda: "running" in world.container("default/web", "debugger").get("state", {}))
    await world.wait_until(lambda: "terminated" in world.container("default/web", "debugger")["state"])
    await asyncio.sleep(90)
    assert world.container("default/web", "debugger")["restartCount"] == 0
    assert world.container("default/web")["restartCount"] == 0
    assert world.condition("default/web", "Ready") == "True"
    missing = {"name": "second", "image": "busybox:1", "targetContainerName": "nobody"}
    world.api.change("pods", "default/web", {"spec": {"ephemeralContainers": [debugger, missing]}})
    await world.wait_until(lambda: "waiting" in world.container("default/web", "second").get("state", {}))
    await world.wait_until(
        lambda: (
            world.container("default/web", "second")["state"].get("waiting", {}).get("message")
            == "unable to find target container nobody"
        )
    )


@scene(run_on_node)
async def test_an_idle_pod_is_not_written_again(world: World) -> None:
    world.api.put("pods", make_pod())
    await world.wait_for_ready("default/web")
    await asyncio.sleep(1)
    before = len(world.api.calls)
    await asyncio.sleep(200)
    writes = [call for call in world.api.calls[before:] if call[1] != "leases"]
    assert writes == []


@scene(run_on_node)
async def test_deletion_stops_containers_then_removes_the_object(world: World) -> None:
    world.api.put("pods", make_pod(annotations={"fake.argosy.dev/stop-after-s": "3"}))
    await world.wait_for_ready("default/web")
    await world.delete("web")
    await asyncio.sleep(2)
    assert world.pod("default/web") is not None
    await world.wait_until(lambda: world.pod("default/web") is None)
    assert await world.runtime.list_sandboxes() == []
    assert await world.runtime.list_containers() == []
    assert world.events("Killing") == ["Stopping container main"]
    await asyncio.sleep(1)
    assert world.agent is not None and not world.agent.pods.workers


@scene(run_on_node)
async def test_a_pod_with_a_finalizer_ends_here_but_stays_an_object(world: World) -> None:
    pod = make_pod()
    pod["metadata"]["finalizers"] = ["example.com/hold"]
    world.api.put("pods", pod)
    await world.wait_for_ready("default/web")
    await world.delete("web")
    await world.wait_until(lambda: world.status("default/web").get("phase") == "Failed")
    await asyncio.sleep(5)
    assert await world.runtime.list_containers() == []
    assert world.pod("default/web") is not None
    writes = len(world.api.calls)
    await asyncio.sleep(100)
    assert [call for call in world.api.calls[writes:] if call[1] == "pods"] == []


@scene(run_on_node)
async def test_a_crashing_container_backs_off_and_keeps_its_last_state(world: World) -> None:
    annotations = {"fake.argosy.dev/exit-after-s": "1", "fake.argosy.dev/exit-code": "3"}
    world.api.put("pods", make_pod(annotations=annotations))
    await world.wait_until(lambda: world.container("default/web").get("restartCount") == 1)
    await world.wait_until(lambda: "waiting" in world.container("default/web")["state"])
    container = world.container("default/web")
    assert container["state"]["waiting"]["reason"] == "CrashLoopBackOff"
    assert container["state"]["waiting"]["message"].startswith("back-off 10s restarting failed container=main")
    assert container["lastState"]["terminated"]["exitCode"] == 3
    assert container["lastState"]["terminated"]["reason"] == "Error"
    assert world.status("default/web")["phase"] == "Running"
    await world.wait_until(lambda: world.container("default/web")["restartCount"] == 4, limit_s=120)
    await world.wait_until(lambda: "waiting" in world.container("default/web")["state"])
    assert "back-off 1m20s" in world.container("default/web")["state"]["waiting"]["message"]
    assert len(await world.runtime.list_containers()) == 2


@scene(run_on_node)
async def test_containers_restart_although_a_volume_refresh_fails(world: World) -> None:
    world.api.put("pods", make_pod(annotations={"fake.argosy.dev/exit-after-s": "5"}))
    await world.wait_for_ready("default/web")
    world.api.change("pods", "default/web", {"metadata": {"annotations": {"fake.argosy.dev/volumes": "stale"}}})
    await world.wait_until(lambda: world.container("default/web")["restartCount"] >= 2, limit_s=90)
    assert any("told to fail" in message for message in world.events("FailedMount"))


@scene(run_on_node)
async def test_restart_policies_end_a_pod(world: World) -> None:
    ends = {"fake.argosy.dev/exit-after-s": "1"}
    fails = {**ends, "fake.argosy.dev/exit-code": "1"}
    world.api.put("pods", make_pod("never-good", restartPolicy="Never", annotations=ends))
    world.api.put("pods", make_pod("never-bad", restartPolicy="Never", annotations=fails))
    world.api.put("pods", make_pod("once", restartPolicy="OnFailure", annotations=ends))
    world.api.put("pods", make_pod("again", restartPolicy="OnFailure", annotations=fails))
    rule = {"action": "Restart", "exitCodes": {"operator": "In", "values": [1]}}
    ruled = {"name": "main", "image": "busybox:1", "restartPolicy": "Never", "restartPolicyRules": [rule]}
    world.api.put("pods", make_pod("ruled", containers=[ruled], restartPolicy="Never", annotations=fails))
    await world.wait_until(lambda: world.status("default/never-good")["phase"] == "Succeeded")
    await world.wait_until(lambda: world.status("default/never-bad")["phase"] == "Failed")
    await world.wait_until(lambda: world.status("default/once")["phase"] == "Succeeded")
    await world.wait_until(lambda: world.container("default/again")["restartCount"] == 2)
    await world.wait_until(lambda: world.container("default/ruled")["restartCount"] >= 2)
    terminated = world.container("default/never-good")["state"]["terminated"]
    assert terminated["reason"] == "Completed" and terminated["exitCode"] == 0
    await asyncio.sleep(60)
    assert world.container("default/once")["restartCount"] == 0
    done = [item for item in await world.runtime.list_sandboxes() if item.name not in ("again", "ruled")]
    assert not any(item.ready for item in done)


@scene(run_on_node)
async def test_init_containers_run_one_after_the_other(world: World) -> None:
    inits = [{"name": "one", "image": "busybox:1"}, {"name": "two", "image": "busybox:1"}]
    ends = {"fake.argosy.dev/exit-after-s.one": "5", "fake.argosy.dev/exit-after-s.two": "5"}
    world.api.put("pods", make_pod(initContainers=inits, annotations=ends))
    await world.wait_until(lambda: "running" in world.container("default/web", "one").get("state", {}))
    assert world.status("default/web")["phase"] == "Pending"
    assert world.container("default/web")["state"] == {"waiting": {"reason": "PodInitializing"}}
    assert [world.container("default/web", "one")[field] for field in ("started", "ready")] == [True, False]
    await world.wait_until(lambda: "running" in world.container("default/web", "two").get("state", {}))
    assert world.container("default/web", "one")["state"]["terminated"]["exitCode"] == 0
    await world.wait_for_ready("default/web")
    assert world.condition("default/web", "Initialized") == "True"


@scene(run_on_node)
async def test_a_failing_init_container_fails_a_pod_that_never_restarts(world: World) -> None:
    fails = {"fake.argosy.dev/exit-after-s.one": "1", "fake.argosy.dev/exit-code.one": "7"}
    inits = [{"name": "one", "image": "busybox:1"}]
    world.api.put("pods", make_pod(initContainers=inits, restartPolicy="Never", annotations=fails))
    await world.wait_until(lambda: world.status("default/web").get("phase") == "Failed")
    assert all(item.state is not ContainerState.RUNNING for item in await world.runtime.list_containers())


@scene(run_on_node)
async def test_an_init_container_with_a_policy_of_its_own(world: World) -> None:
    init = {"name": "first", "image": "busybox:1"}
    notes = {"fake.argosy.dev/exit-after-s.first": "1", "fake.argosy.dev/exit-code.first": "1"}
    never = make_pod(initContainers=[{**init, "restartPolicy": "Never"}], annotations=notes)
    again = make_pod("again", initContainers=[{**init, "restartPolicy": "OnFailure"}], annotations=notes)
    again["spec"]["restartPolicy"] = "Never"
    world.api.put("pods", never)
    world.api.put("pods", again)
    await world.wait_until(lambda: world.status("default/web").get("phase") == "Failed")
    await world.wait_until(lambda: world.container("default/again", "first").get("restartCount", 0) >= 2)
    assert world.status("default/again")["phase"] == "Pending"


@scene(run_on_node)
async def test_a_sidecar_starts_first_and_ends_last(world: World) -> None:
    sidecar = {"name": "side", "image": "busybox:1", "restartPolicy": "Always"}
    ends = {"fake.argosy.dev/exit-after-s.main": "10"}
    world.api.put("pods", make_pod(initContainers=[sidecar], restartPolicy="Never", annotations=ends))
    await world.wait_for_ready("default/web")
    side, main = world.container("default/web", "side"), world.container("default/web")
    assert side["started"] and side["state"]["running"]["startedAt"] <= main["state"]["running"]["startedAt"]
    await world.wait_until(lambda: world.status("default/web")["phase"] == "Succeeded")
    assert "terminated" in world.container("default/web", "side")["state"]


@scene(run_on_node)
async def test_a_missing_image_waits_with_its_reason(world: World) -> None:
    seen: list[str] = []

    def reason() -> str:
        found = world.container("default/web").get("state", {}).get("waiting", {}).get("reason", "")
        if found and found not in seen:
            seen.append(found)
        return str(found)

    containers = [{"name": "main", "image": "absent:1"}]
    world.api.put("pods", make_pod(containers=containers, annotations={"fake.argosy.dev/pull": "fail"}))
    await world.wait_until(lambda: reason() == "ImagePullBackOff")
    assert seen[-2:] == ["ErrImagePull", "ImagePullBackOff"]
    world.api.change("pods", "default/web", {"metadata": {"annotations": {"fake.argosy.dev/pull": None}}})
    never = make_pod("never", containers=[{"name": "main", "image": "absent:1", "imagePullPolicy": "Never"}])
    bad = make_pod("bad", containers=[{"name": "main", "image": "UPPER CASE"}])
    world.api.put("pods", never)
    world.api.put("pods", bad)
    for name, expected in (("never", "ErrImageNeverPull"), ("bad", "InvalidImageName")):
        await world.wait_until(
            lambda name=name, expected=expected: (
                world.container(f"default/{name}").get("state", {}).get("waiting", {}).get("reason") == expected
            )
        )


@scene(run_on_node)
async def test_a_missing_config_map_holds_the_container_until_it_is_there(world: World) -> None:
    env = [{"name": "A", "valueFrom": {"configMapKeyRef": {"name": "settings", "key": "a"}}}]
    world.api.put("pods", make_pod(containers=[{"name": "main", "image": "busybox:1", "env": env}]))
    await world.wait_until(lambda: "waiting" in world.container("default/web").get("state", {}))
    await world.wait_until(
        lambda: world.container("default/web")["state"]["waiting"]["reason"] == "CreateContainerConfigError"
    )
    assert world.container("default/web")["state"]["waiting"]["message"] == 'configmap "settings" not found'
    world.api.put(
        "configmaps",
        {"kind": "ConfigMap", "metadata": {"name": "settings", "namespace": "default"}, "data": {"a": "1"}},
    )
    await world.wait_for_ready("default/web")


def large_pod(name: str, **more: object) -> JsonObject:
    """Build a pod so large that two do not fit on the node."""
    resources = {"requests": {"cpu": "3"}}
    return make_pod(name, containers=[{"name": "main", "image": "busybox:1", "resources": resources}], **more)


@scene(run_on_node)
async def test_force_deleted_pods_resources_do_not_block_admission(world: World) -> None:
    """The scheduler counts API objects, so it binds the next pod as soon as the previous object is gone."""
    world.api.put("pods", large_pod("first", annotations={"fake.argosy.dev/stop-after-s": "20"}))
    await world.wait_for_ready("default/first")
    await world.delete("first", grace_s=0)
    world.api.put("pods", large_pod("second"))
    await world.wait_until(lambda: world.status("default/second").get("phase") in ("Running", "Failed"))
    assert world.status("default/second")["phase"] == "Running"


@scene(run_on_node)
async def test_a_pod_that_does_not_fit_is_rejected(world: World) -> None:
    world.api.put("pods", large_pod("first"))
    await world.wait_for_ready("default/first")
    world.api.put("pods", large_pod("second"))
    await world.wait_until(lambda: world.status("default/second").get("phase") == "Failed")
    status = world.status("default/second")
    assert status["reason"] == "OutOfcpu"
    assert status["message"] == (
        "Pod was rejected: Node didn't have enough resource: cpu, requested: 3000, used: 3000, capacity: 4000"
    )
    assert status["observedGeneration"] == 1, "as upstream's SetPodStatus has it for every status"
    assert world.status("default/first")["phase"] == "Running"


@scene(run_on_node)
async def test_a_deadline_ends_a_pod(world: World) -> None:
    world.api.put("pods", make_pod(activeDeadlineSeconds=20))
    await world.wait_for_ready("default/web")
    await world.wait_until(lambda: world.status("default/web")["phase"] == "Failed")
    assert world.status("default/web")["reason"] == "DeadlineExceeded"
    assert all(item.state is ContainerState.EXITED for item in await world.runtime.list_containers())


@scene(run_on_node)
async def test_an_image_change_restarts_the_container(world: World) -> None:
    world.api.put("pods", make_pod())
    await world.wait_for_ready("default/web")
    old = world.container("default/web")["containerID"]
    world.api.change("pods", "default/web", {"spec": {"containers": [{"name": "main", "image": "other:1"}]}})
    await world.wait_until(lambda: world.container("default/web")["containerID"] != old)
    assert world.events("Killing") == ["Container main definition changed, will be restarted"]


@scene(run_on_node)
async def test_dead_sandbox_is_recreated(world: World) -> None:
    world.api.put("pods", make_pod())
    await world.wait_for_ready("default/web")
    (sandbox,) = await world.runtime.list_sandboxes()
    world.runtime.kill_sandbox(sandbox.id)
    await world.wait_until(lambda: world.container("default/web")["restartCount"] == 1)
    await world.wait_for_ready("default/web")
    assert world.events("SandboxChanged") == ["Pod sandbox changed, it will be killed and re-created."]


@scene(run_on_node)
async def test_a_pod_is_ready_to_start_containers_before_its_images_are_there(world: World) -> None:
    world.runtime.stalled_images.append("slow:1")
    world.api.put("pods", make_pod(containers=[{"name": "main", "image": "slow:1"}]))
    await world.wait_until(lambda: world.condition("default/web", "PodReadyToStartContainers") == "True", limit_s=2)
