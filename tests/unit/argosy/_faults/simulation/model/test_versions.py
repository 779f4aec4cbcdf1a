"""Test that each container of a pod has its own limit and usage."""

import pytest

from argosy._faults.simulation.model.versions import Version
from argosy._faults.simulation.scenario import Sidecar
from tests.unit.argosy._faults.simulation.model.scenarios import web

LIMITS = {"app": "1", "proxy": "100m"}
POD = {
    "spec": {"containers": [{"name": name, "resources": {"limits": {"cpu": cpu}}} for name, cpu in LIMITS.items()]}
}


@pytest.mark.parametrize(("proxy_s", "rate"), [(0.002, 50), (0.0001, 100)])
def test_the_container_that_reaches_its_limit_first_caps_the_pod(proxy_s: float, rate: float) -> None:
    cpu = Version(web(None, sidecars={"proxy": Sidecar(cpu_per_request_s=proxy_s)})).to_cpu(POD)
    assert min(cpu.max_rate_per_s, cpu.limit_cores / cpu.per_request_s) == pytest.approx(rate)


def test_usage_is_split_by_container() -> None:
    proxy = Sidecar(cpu_per_request_s=0.002, idle_cpu_cores=0.01, memory_bytes=3)
    version = Version(web(None, memory_bytes=5, sidecars={"proxy": proxy}))
    assert [version.get_usage_milli(POD, "cpu", name, 130) for name in LIMITS] == [100, 30]
    assert [version.get_usage_milli(POD, "memory", name, 0) for name in ("", "proxy")] == [8000, 3000]


def test_a_cpu_limit_slows_the_start() -> None:
    assert [Version(web(None, startup_cpu_cores=cores)).to_behavior(POD).startup_s for cores in (0.5, 3)] == [10, 30]
