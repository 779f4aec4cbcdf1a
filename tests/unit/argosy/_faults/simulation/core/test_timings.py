"""Tests the computed probe times against the real kubelet's probe manager, and the parsing of preStop hooks."""

import asyncio
import math
from unittest import mock

import pytest

from argosy._faults.simulation.core import timings, virtual
from argosy._kube.objects.types import JsonObject
from argosy.node_agent.pod.probes.probe import ProbeOutcome, ProbeResult, ProbeTarget
from argosy.node_agent.pod.probes.probe_manager import ProbeManager
from argosy.node_agent.runtime.interface import ContainerState, ContainerStatus, Sandbox
from argosy.node_agent.runtime.pod_state import PodState

POD_AGE_S = 1.25


class SlowStarter:
    def __init__(self, answers_at_s: float) -> None:
        self._answers_at_s = answers_at_s

    async def probe(self, probe: JsonObject, subject: ProbeTarget, timeout_s: float) -> ProbeResult:
        answers = asyncio.get_running_loop().time() >= self._answers_at_s
        return ProbeResult(ProbeOutcome.SUCCESS if answers else ProbeOutcome.FAILURE)


async def run_real_probes(container: JsonObject, startup_s: float) -> tuple[float, float]:
    """Return when the real probe manager first finds the container ready, and when it finds it failed."""
    loop = asyncio.get_running_loop()
    host, times_s = virtual.virtual_host(loop, 0), {"ready": math.inf, "failed": math.inf}

    def on_change(uid: str) -> None:
        is_ready = manager.readiness_results(uid)["id"] and manager.startup_results(uid)["id"]
        if times_s["failed"] == math.inf and (manager.failures(uid) or is_ready):
            name = "failed" if manager.failures(uid) else "ready"
            times_s[name] = min(times_s[name], loop.time() - POD_AGE_S)

    manager = ProbeManager(host, SlowStarter(POD_AGE_S + startup_s), mock.Mock(), on_change)
    pod = {"metadata": {"uid": "u"}, "spec": {"containers": [container]}}
    manager.sync(pod, PodState())
    await asyncio.sleep(POD_AGE_S)
    now_s = host.clock.now()
    run = ContainerStatus("id", "app", 0, ContainerState.RUNNING, now_s, now_s, 0, 0, "", "", "", "", "")
    manager.sync(pod, PodState([Sandbox("s", "", "", "", 0, True, now_s)], [run], {"id": "s"}))
    on_change("u")
    await asyncio.sleep(200)
    return times_s["ready"], times_s["failed"]


@pytest.mark.parametrize("startup_s", [0, 7, 26, 50])
@pytest.mark.parametrize(
    "probes",
    [
        {},
        {"readinessProbe": {"periodSeconds": 10}},
        {"readinessProbe": {"initialDelaySeconds": 5, "periodSeconds": 4, "successThreshold": 3}},
        {"readinessProbe": {"periodSeconds": 3}, "livenessProbe": {"initialDelaySeconds": 12}},
        {"startupProbe": {"periodSeconds": 5, "failureThreshold": 8}, "livenessProbe": {"failureThreshold": 1}},
        {"startupProbe": {"periodSeconds": 2, "failureThreshold": 30}, "readinessProbe": {"initialDelaySeconds": 20}},
    ],
)
def test_probe_times_match_the_real_probe_manager(probes: JsonObject, startup_s: float) -> None:
    container = {"name": "app", **probes}
    ready_s, failed_s = virtual.run(run_real_probes(container, startup_s))
    computed = timings.compute_probe_times(container, startup_s, POD_AGE_S)
    assert computed.failed_s == pytest.approx(failed_s)
    if failed_s == math.inf:
        assert computed.ready_s == pytest.approx(ready_s, abs=1e-6)


@pytest.mark.parametrize(
    ("hook", "seconds"),
    [
        ({"sleep": {"seconds": 7}}, 7),
        ({"exec": {"command": ["/bin/sleep", "15"]}}, 15),
        ({"exec": {"command": ["sh", "-c", "sleep 1m; nginx -s quit; sleep 0.5"]}}, 60.5),
        ({"exec": {"command": ["/wait-shutdown"]}}, 0),
        ({"httpGet": {"port": 80}}, 0),
    ],
)
def test_pre_stop_hook_takes_as_long_as_it_sleeps(hook: JsonObject, seconds: float) -> None:
    assert timings.pre_stop_s({"lifecycle": {"preStop": hook}}) == seconds
