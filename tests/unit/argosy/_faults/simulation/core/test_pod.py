"""Tests the model of a pod's containers: when they start, fail, restart and stop, and what status that gives."""

import asyncio
from typing import Any

from argosy._faults.simulation.core.pod import PodEnvironment, SimulatedPod
from argosy._faults.simulation.core.settings import PodBehavior, ProcessState
from argosy._faults.simulation.core.virtual import VirtualClock
from argosy._kube.objects import conditions
from argosy._kube.objects.types import JsonObject
from tests.support.scene import scene, virtual_time

SLEEP_10 = {"preStop": {"sleep": {"seconds": 10}}}


class Run:
    """A started pod, with the times at which its process reached each state."""

    def __init__(self, behavior: PodBehavior, container: JsonObject | None = None, **spec: Any) -> None:
        self._clock = VirtualClock(asyncio.get_running_loop())
        self.times_s: dict[ProcessState, list[float]] = {state: [] for state in ProcessState}
        defaults = {"restartPolicy": "Always", "terminationGracePeriodSeconds": 30}
        spec = {"containers": [{"name": "app", **(container or {})}], **defaults, **spec}
        environment = PodEnvironment(self._clock, "10.0.0.1", "10.1.0.1", lambda: None, self._on_process)
        self.pod = SimulatedPod({"metadata": {"name": "p", "uid": "u"}, "spec": spec}, behavior, environment)
        self.pod.start()

    def _on_process(self, _pod: JsonObject, state: ProcessState) -> None:
        self.times_s[state].append(self._clock.monotonic())

    async def status_at(self, time_s: float) -> JsonObject:
        await asyncio.sleep(time_s - self._clock.monotonic())
        return self.pod.build_status()

    async def is_ready_at(self, time_s: float) -> bool:
        return conditions.is_true({"status": await self.status_at(time_s)}, "Ready")


@scene(virtual_time)
async def test_init_containers_and_probes_delay_readiness() -> None:
    inits = [{"name": "migrate"}, {"name": "proxy", "restartPolicy": "Always"}, {"name": "warm"}]
    run = Run(PodBehavior(init_s=4, startup_s=12), {"readinessProbe": {"periodSeconds": 5}}, initContainers=inits)
    assert (await run.status_at(8))["phase"] == "Pending"
    assert not await run.is_ready_at(24.2)
    assert await run.is_ready_at(24.4)
    assert (run.times_s[ProcessState.STARTING], run.times_s[ProcessState.SERVING]) == ([9], [21])


@scene(virtual_time)
async def test_pod_without_a_readiness_probe_is_ready_before_it_serves() -> None:
    run = Run(PodBehavior(startup_s=20))
    assert await run.is_ready_at(2)
    assert run.times_s[ProcessState.SERVING] == []


@scene(virtual_time)
async def test_pod_that_is_never_ready_keeps_running() -> None:
    run = Run(PodBehavior(never_ready=True), {"livenessProbe": {"periodSeconds": 1}})
    assert not await run.is_ready_at(3600)
    assert run.times_s[ProcessState.STOPPED] == []


@scene(virtual_time)
async def test_crashing_container_restarts_with_backoff() -> None:
    run = Run(PodBehavior(crash_after_s=2))
    [status] = (await run.status_at(1000))["containerStatuses"]
    stops_s, starts_s = run.times_s[ProcessState.STOPPED], run.times_s[ProcessState.STARTING][1:]
    assert [start - stop for stop, start in zip(stops_s, starts_s, strict=False)] == [
        1,
        10,
        20,
        40,
        80,
        160,
        300,
        300,
    ]
    assert (status["restartCount"], status["state"]["waiting"]["reason"]) == (8, "CrashLoopBackOff")


@scene(virtual_time)
async def test_pod_above_its_memory_limit_is_killed_instead_of_serving() -> None:
    limited = {"resources": {"limits": {"memory": "1Mi"}}}
    over, within = (Run(PodBehavior(startup_s=5, memory_bytes=size), limited) for size in (2 << 20, 1 << 20))
    [status] = (await over.status_at(8))["containerStatuses"]
    assert status["lastState"]["terminated"]["reason"] == "OOMKilled"
    assert (over.times_s[ProcessState.SERVING], within.times_s[ProcessState.SERVING]) == ([], [6])


@scene(virtual_time)
async def test_liveness_probe_kills_a_slow_starter() -> None:
    run = Run(PodBehavior(startup_s=60), {"livenessProbe": {"periodSeconds": 10}})
    await run.status_at(50)
    assert (run.times_s[ProcessState.STOPPED], run.times_s[ProcessState.SERVING]) == ([30], [])


@scene(virtual_time)
async def test_job_pod_succeeds_and_its_sidecar_is_stopped() -> None:
    sidecar = {"name": "proxy", "restartPolicy": "Always"}
    run = Run(PodBehavior(run_time_s=60), restartPolicy="OnFailure", initContainers=[sidecar])
    assert (await run.status_at(60))["phase"] == "Running"
    assert (await run.status_at(62))["phase"] == "Succeeded"
    assert run.pod.is_terminal


@scene(virtual_time)
async def test_active_deadline_fails_the_pod() -> None:
    run = Run(PodBehavior(run_time_s=60), restartPolicy="Never", activeDeadlineSeconds=20)
    status = await run.status_at(21)
    assert (status["phase"], status["reason"]) == ("Failed", "DeadlineExceeded")


@scene(virtual_time)
async def test_termination_waits_for_pre_stop_and_shutdown_within_the_grace_period() -> None:
    patient, strict, hurried = (Run(PodBehavior(shutdown_s=5), {"lifecycle": SLEEP_10}) for _ in range(3))
    await asyncio.sleep(100)
    for run, grace_s in ((patient, 30), (strict, 12), (hurried, 30)):
        run.pod.terminate(grace_s)
    await asyncio.sleep(4)
    patient.pod.terminate(30)
    hurried.pod.terminate(2)
    phases = [(await run.status_at(200))["phase"] for run in (patient, strict, hurried)]
    assert phases == ["Succeeded", "Failed", "Succeeded"]
    assert [run.times_s[ProcessState.STOPPED] for run in (patient, strict, hurried)] == [[115], [112], [115]]


@scene(virtual_time)
async def test_a_pod_that_is_deleted_during_its_setup_starts_before_it_stops() -> None:
    run = Run(PodBehavior(setup_s=20, shutdown_s=5))
    await asyncio.sleep(1)
    run.pod.terminate(30)
    assert (await run.status_at(100))["phase"] == "Succeeded"
    assert (run.times_s[ProcessState.STARTING], run.times_s[ProcessState.STOPPED]) == ([20], [25])


@scene(virtual_time)
async def test_each_container_has_its_own_memory_limit() -> None:
    containers = [{"name": name, "resources": {"limits": {"memory": "100"}}} for name in ("app", "proxy")]
    runs = [
        Run(PodBehavior(startup_s=5, memory_bytes=app, sidecar_memory_bytes={"proxy": proxy}), containers=containers)
        for app, proxy in ((150, 0), (0, 150))
    ]
    restarts = [[each["restartCount"] for each in (await run.status_at(8))["containerStatuses"]] for run in runs]
    assert restarts == [[1, 0], [0, 1]]


@scene(virtual_time)
async def test_a_stalled_readiness_probe_follows_its_thresholds() -> None:
    run = Run(PodBehavior(), {"readinessProbe": {"periodSeconds": 5, "successThreshold": 2}})
    assert await run.is_ready_at(12)
    run.pod.stall_probes(["readinessProbe"])
    assert [await run.is_ready_at(time_s) for time_s in (25.5, 26.5)] == [True, False]
    run.pod.stall_probes([])
    assert [await run.is_ready_at(time_s) for time_s in (34, 37)] == [False, True]


@scene(virtual_time)
async def test_a_sidecar_can_start_before_the_application() -> None:
    probes = {name: {"periodSeconds": 10} for name in ("livenessProbe", "readinessProbe")}
    behavior = PodBehavior(startup_s=60, sidecar_startup_s=0)
    run = Run(behavior, containers=[{"name": "app"}, {"name": "proxy", **probes}])
    proxy = (await run.status_at(50))["containerStatuses"][1]
    assert (proxy["ready"], proxy["restartCount"], run.times_s[ProcessState.SERVING]) == (True, 0, [])
