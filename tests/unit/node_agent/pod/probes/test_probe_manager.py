"""Tests for probe thresholds, periods and effects, in virtual time."""

import asyncio

import pytest

from argosy._faults.simulation.core import virtual
from argosy._kube.objects.types import JsonObject
from argosy.node_agent.pod.probes.probe import ProbeOutcome, ProbeResult
from tests.support.scene import scene
from tests.unit.node_agent.node_world import World, make_pod, run_on_node


def pod_with_probes(**probes: JsonObject) -> JsonObject:
    return make_pod(containers=[{"name": "main", "image": "busybox:1", **probes}])


def annotate(world: World, name: str, value: str) -> None:
    change = {"metadata": {"annotations": {f"fake.argosy.dev/{name}": value}}}
    world.api.change("pods", "default/web", change)


@scene(run_on_node)
async def test_readiness_follows_its_thresholds(world: World) -> None:
    probe = {"exec": {"command": ["x"]}, "periodSeconds": 10, "failureThreshold": 3, "successThreshold": 2}
    world.api.put("pods", pod_with_probes(readinessProbe=probe))
    await world.wait_until(lambda: "running" in world.container("default/web").get("state", {}))
    assert not world.container("default/web")["ready"]
    await asyncio.sleep(5)
    assert not world.container("default/web")["ready"], "one success is not two"
    await world.wait_for_ready("default/web")
    annotate(world, "ready", "false")
    await asyncio.sleep(19)
    assert world.container("default/web")["ready"], "two failures are not three"
    await world.wait_until(lambda: world.condition("default/web", "Ready") == "False", limit_s=15)
    pod = world.pod("default/web")
    assert pod is not None
    message = next(c for c in pod["status"]["conditions"] if c["type"] == "Ready")
    assert message["reason"] == "ContainersNotReady"
    assert message["message"] == "containers with unready status: [main]"
    assert world.container("default/web")["restartCount"] == 0
    annotate(world, "ready", "true")
    await world.wait_for_ready("default/web")


@scene(run_on_node)
async def test_readiness_is_probed_until_a_terminating_container_exits(world: World) -> None:
    """Upstream stops only the liveness and startup probes of a terminating pod (`StopLivenessAndStartup`)."""
    probe = {"exec": {"command": ["x"]}, "periodSeconds": 1, "failureThreshold": 1}
    pod = pod_with_probes(readinessProbe=probe, livenessProbe=probe)
    pod["metadata"]["annotations"] = {"fake.argosy.dev/stop-after-s": "25"}
    world.api.put("pods", pod)
    await world.wait_for_ready("default/web")
    await world.delete("web")
    await asyncio.sleep(5)
    assert world.condition("default/web", "Ready") == "True"
    annotate(world, "live", "false")
    annotate(world, "ready", "false")
    await world.wait_until(lambda: world.condition("default/web", "Ready") == "False", limit_s=3)
    assert "running" in world.container("default/web")["state"]
    annotate(world, "ready", "true")
    await world.wait_until(lambda: world.condition("default/web", "Ready") == "True", limit_s=3)
    await world.stop()
    world.start()
    await asyncio.sleep(5)
    assert world.condition("default/web", "Ready") == "True", "another agent goes on"
    annotate(world, "ready", "false")
    await world.wait_until(lambda: world.condition("default/web", "Ready") == "False", limit_s=3)
    assert not any("iveness" in message for message in world.events("Killing"))


@scene(run_on_node)
async def test_terminating_pod_is_unready_once_a_container_exits(world: World) -> None:
    containers = [{"name": name, "image": "busybox:1"} for name in ("main", "slow")]
    world.api.put("pods", make_pod(containers=containers, annotations={"fake.argosy.dev/stop-after-s.slow": "20"}))
    await world.wait_for_ready("default/web")
    await world.delete("web")
    await world.wait_until(lambda: world.condition("default/web", "Ready") == "False", limit_s=5)
    assert "terminated" in world.container("default/web")["state"]
    assert world.container("default/web", "slow")["ready"]


@scene(run_on_node)
async def test_a_runtime_whose_clock_is_ahead_delays_no_probe(world: World) -> None:
    ahead = virtual.virtual_host(asyncio.get_running_loop(), "runtime")
    ahead.clock.skew_s = 300.0  # type: ignore[attr-defined]
    world.runtime._host = ahead
    probe = {"exec": {"command": ["x"]}, "initialDelaySeconds": 5, "periodSeconds": 5}
    world.api.put("pods", pod_with_probes(readinessProbe=probe))
    await world.wait_until(lambda: world.condition("default/web", "Ready") == "True", limit_s=10)


@scene(run_on_node)
async def test_a_failed_liveness_probe_restarts_the_container(world: World) -> None:
    probe = {"exec": {"command": ["x"]}, "periodSeconds": 2, "failureThreshold": 2, "initialDelaySeconds": 5}
    world.api.put("pods", pod_with_probes(livenessProbe=probe))
    await world.wait_for_ready("default/web")
    annotate(world, "live", "false")
    await world.wait_until(lambda: world.container("default/web")["restartCount"] == 1)
    annotate(world, "live", "true")
    assert "Container main failed liveness probe, will be restarted" in world.events("Killing")
    await world.wait_for_ready("default/web")
    await asyncio.sleep(100)
    assert world.container("default/web")["restartCount"] == 1


@scene(run_on_node)
async def test_a_container_that_keeps_failing_its_liveness_probe_backs_off(world: World) -> None:
    probe = {"exec": {"command": ["x"]}, "periodSeconds": 1, "failureThreshold": 1}
    pod = pod_with_probes(livenessProbe=probe)
    pod["metadata"]["annotations"] = {"fake.argosy.dev/live": "false"}
    world.api.put("pods", pod)
    await asyncio.sleep(60)
    assert 2 <= world.container("default/web")["restartCount"] <= 4
    await world.wait_until(lambda: "waiting" in world.container("default/web")["state"])
    assert world.container("default/web")["state"]["waiting"]["reason"] == "CrashLoopBackOff"


@scene(run_on_node)
async def test_a_startup_probe_holds_the_others_back(world: World) -> None:
    startup = {"exec": {"command": ["s"]}, "periodSeconds": 1, "failureThreshold": 30}
    liveness = {"exec": {"command": ["l"]}, "periodSeconds": 1, "failureThreshold": 1}
    pod = pod_with_probes(startupProbe=startup, livenessProbe=liveness)
    pod["metadata"]["annotations"] = {"fake.argosy.dev/started": "false", "fake.argosy.dev/live": "false"}
    world.api.put("pods", pod)
    await asyncio.sleep(15)
    container = world.container("default/web")
    assert container["restartCount"] == 0 and not container["started"] and not container["ready"]
    annotate(world, "live", "true")
    annotate(world, "started", "true")
    await world.wait_for_ready("default/web")
    assert world.container("default/web")["started"]


@scene(run_on_node)
async def test_a_startup_probe_that_never_succeeds_ends_the_container(world: World) -> None:
    pod = pod_with_probes(startupProbe={"exec": {"command": ["s"]}, "periodSeconds": 1, "failureThreshold": 3})
    pod["metadata"]["annotations"] = {"fake.argosy.dev/started": "false"}
    world.api.put("pods", pod)
    await world.wait_until(lambda: world.container("default/web").get("restartCount") == 1)
    assert "Container main failed startup probe, will be restarted" in world.events("Killing")


@scene(run_on_node)
async def test_readiness_gates_hold_a_pod_back(world: World) -> None:
    world.api.put("pods", make_pod(readinessGates=[{"conditionType": "example.com/gate"}]))
    await world.wait_until(lambda: world.condition("default/web", "ContainersReady") == "True")
    assert world.condition("default/web", "Ready") == "False"
    pod = world.pod("default/web")
    assert pod is not None
    gate = {"type": "example.com/gate", "status": "True"}
    world.api.change("pods", "default/web", {"status": {"conditions": [*pod["status"]["conditions"], gate]}})
    await world.wait_for_ready("default/web")
    assert world.condition("default/web", "example.com/gate") == "True"


@scene(run_on_node)
async def test_a_pod_in_the_nodes_network_is_probed_at_the_nodes_address(world: World) -> None:
    world.api.put("pods", make_pod(hostNetwork=True))
    await world.wait_for_ready("default/web")
    assert world.agent is not None
    (worker,) = world.agent.pods.workers.values()
    assert worker.observer.last_state.ips == ("10.77.3.1",)


@scene(run_on_node)
async def test_probes_stop_after_startup_success_and_container_exit(world: World) -> None:
    assert world.agent is not None
    asked: list[str] = []

    async def probe(probe: JsonObject, *_: object) -> ProbeResult:
        asked.append(probe["exec"]["command"][0])
        return ProbeResult(ProbeOutcome.SUCCESS)

    setattr(world.agent.machine.prober, "probe", probe)  # noqa: B010
    probes = {f"{kind}Probe": {"exec": {"command": [kind]}, "periodSeconds": 1} for kind in ("startup", "liveness")}
    pod = pod_with_probes(**probes)
    pod["spec"]["containers"][0]["restartPolicy"] = "Never"
    pod["spec"]["containers"].append({"name": "other", "image": "busybox:1"})
    world.api.put("pods", pod)
    annotate(world, "exit-after-s.main", "10")
    await asyncio.sleep(60)
    assert asked.count("startup") == 1 and 8 <= asked.count("liveness") <= 10


@scene(run_on_node)
async def test_unknown_probe_result_emits_an_event_and_restarts_nothing(world: World) -> None:
    async def probe(*_: object) -> ProbeResult:
        return ProbeResult(ProbeOutcome.UNKNOWN, "no answer")

    assert world.agent is not None
    setattr(world.agent.machine.prober, "probe", probe)  # noqa: B010
    world.api.put("pods", pod_with_probes(livenessProbe={"exec": {"command": ["x"]}, "periodSeconds": 1}))
    await asyncio.sleep(10)
    assert world.events("Unhealthy") == ["Liveness probe errored and resulted in unknown state: no answer"]
    assert world.container("default/web")["restartCount"] == 0


@scene(run_on_node)
async def test_no_probe_counts_during_a_backup_even_of_a_pod_that_starts_then(world: World) -> None:
    probe = {"exec": {"command": ["x"]}, "periodSeconds": 1, "failureThreshold": 1}
    assert world.agent is not None
    with world.agent.context.probes.suspend_all():
        world.api.put("pods", pod_with_probes(livenessProbe=probe))
        await world.wait_for_ready("default/web")
        annotate(world, "live", "false")
        await asyncio.sleep(60)
        assert not world.events("Unhealthy")
    await world.wait_until(lambda: bool(world.events("Killing")), limit_s=5)


@scene(run_on_node)
async def test_probes_do_not_count_while_the_agent_has_paused_a_pod(world: World) -> None:
    probe = {"exec": {"command": ["x"]}, "periodSeconds": 1, "failureThreshold": 1}
    world.api.put("pods", pod_with_probes(livenessProbe=probe))
    await world.wait_for_ready("default/web")
    pod = world.pod("default/web")
    assert pod is not None and world.agent is not None
    with world.agent.context.probes.suspend_probes(pod["metadata"]["uid"]):
        annotate(world, "live", "false")
        await asyncio.sleep(60)
        assert not world.events("Unhealthy")
    await world.wait_until(lambda: bool(world.events("Killing")), limit_s=5)


@scene(run_on_node)
async def test_readiness_is_reported_while_a_failed_container_is_being_stopped(world: World) -> None:
    probe = {"exec": {"command": ["x"]}, "periodSeconds": 1, "failureThreshold": 1}
    pod = pod_with_probes(readinessProbe=probe, livenessProbe=dict(probe))
    pod["metadata"]["annotations"] = {"fake.argosy.dev/stop-after-s": "25"}
    world.api.put("pods", pod)
    await world.wait_for_ready("default/web")
    annotate(world, "live", "false")
    await world.wait_until(lambda: world.events("Killing"))
    await asyncio.sleep(3)
    assert world.condition("default/web", "Ready") == "True"
    annotate(world, "ready", "false")
    await world.wait_until(lambda: world.condition("default/web", "Ready") == "False", limit_s=3)
    assert "running" in world.container("default/web")["state"]


@scene(run_on_node)
async def test_readiness_is_reported_while_another_containers_image_is_pulled(world: World) -> None:
    pod = pod_with_probes(readinessProbe={"exec": {"command": ["x"]}, "periodSeconds": 1, "failureThreshold": 1})
    world.api.put("pods", pod)
    await world.wait_for_ready("default/web")
    world.runtime.stalled_images.append("debug:1")
    world.api.change("pods", "default/web", {"spec": {"ephemeralContainers": [{"name": "x", "image": "debug:1"}]}})
    await world.wait_until(lambda: world.events("Pulling"))
    annotate(world, "ready", "false")
    await world.wait_until(lambda: world.condition("default/web", "Ready") == "False", limit_s=3)


@pytest.mark.parametrize(("kind", "word"), [("livenessProbe", "live"), ("startupProbe", "started")])
@pytest.mark.parametrize(("delay_s", "killed_at_s"), [(0, 30), (15, 40)])
@scene(run_on_node)
async def test_a_slow_starter_gets_a_whole_period_for_each_allowed_failure(
    world: World, *, kind: str, word: str, delay_s: int, killed_at_s: int
) -> None:
    """Probes that can kill run at multiples of their period, counted from the pod's start."""
    await asyncio.sleep(5)
    probe = {"exec": {"command": ["x"]}, "periodSeconds": 10, "failureThreshold": 3, "initialDelaySeconds": delay_s}
    pod = pod_with_probes(**{kind: probe})
    pod["metadata"]["annotations"] = {f"fake.argosy.dev/{word}": "false"}
    world.api.put("pods", pod)
    await asyncio.sleep(killed_at_s - 1)
    assert world.events("Killing") == []
    await world.wait_until(lambda: world.events("Killing"), limit_s=2)


@pytest.mark.parametrize(("delay_s", "ready_at_s"), [(1, 1), (5, 10), (10, 10), (15, 20)])
@scene(run_on_node)
async def test_readiness_is_first_probed_at_a_whole_period_after_its_initial_delay(
    world: World, *, delay_s: int, ready_at_s: int
) -> None:
    probe = {"exec": {"command": ["x"]}, "periodSeconds": 10, "initialDelaySeconds": delay_s}
    world.api.put("pods", pod_with_probes(readinessProbe=probe))
    await asyncio.sleep(ready_at_s - 0.1)
    assert world.condition("default/web", "Ready") == "False"
    await world.wait_until(lambda: world.condition("default/web", "Ready") == "True", limit_s=1.5)


@scene(run_on_node)
async def test_a_sidecar_that_fails_its_probe_is_called_an_init_container(world: World) -> None:
    probe = {"exec": {"command": ["x"]}, "periodSeconds": 1, "failureThreshold": 1}
    sidecar = {"name": "side", "image": "busybox:1", "restartPolicy": "Always", "livenessProbe": probe}
    world.api.put("pods", make_pod(initContainers=[sidecar], annotations={"fake.argosy.dev/live": "false"}))
    await world.wait_until(lambda: world.events("Killing"))
    assert world.events("Killing") == ["Init container side failed liveness probe"]
