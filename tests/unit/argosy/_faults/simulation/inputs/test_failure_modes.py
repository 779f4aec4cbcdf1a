"""Test the defaults for how a workload fails, which depend on its manifest."""

import pytest

from argosy._base.errors import UserError
from tests.unit.argosy._faults.simulation.inputs.samples import build, deployment, manifest


def test_a_load_balancer_deregisters_more_slowly_than_a_proxy() -> None:
    service = manifest("v1", "Service", "web", type="LoadBalancer", selector={"app": "web"})
    setups = [[deployment("web")], [deployment("web"), service], [deployment("web", readinessGates=[{}])]]
    delays_s = [build(*each, model="workloads: {web: {load: 1}}").workloads[0].deregistration_s for each in setups]
    assert delays_s == [0.5, 10, 10]


@pytest.mark.parametrize(
    ("probe", "stalls"),
    [
        ({"httpGet": {"port": 80}}, True),
        ({"exec": {"command": ["sh", "-c", "curl localhost"]}}, True),
        ({"exec": {"command": ["cat", "alive"]}}, False),
        ({"tcpSocket": {"port": 80}}, False),
    ],
)
def test_only_a_probe_that_the_application_answers_can_stall(probe: object, stalls: bool) -> None:
    web = deployment("web", container={"livenessProbe": probe, "readinessProbe": probe})
    assert build(web, model="workloads: {web: {load: 1}}").workloads[0].stalling_probes == ("livenessProbe",) * stalls


def test_a_sidecars_request_does_not_count_as_the_applications_memory() -> None:
    sizes = {"proxy": "2Gi", "app": "256Mi"}
    containers = [{"name": name, "resources": {"limits": {"memory": size}}} for name, size in sizes.items()]
    [web] = build(deployment("web", containers=containers), model="workloads: {web: {container: app}}").workloads
    assert (web.memory_bytes, web.sidecars["proxy"].memory_bytes) == (128 << 20, 1 << 30)


@pytest.mark.parametrize(
    ("field", "message"),
    [
        ("sidecars: {proxy: {memory: 1Gi}}", "web has no container proxy"),
        ("startupCpuFor: 1m", "no startupCpu"),
        ("overloadAt: 2", "such as 150%"),
    ],
)
def test_a_field_that_cannot_apply_is_rejected(field: str, message: str) -> None:
    with pytest.raises(UserError, match=message):
        build(model=f"workloads: {{web: {{{field}}}}}")
