"""Test that each type of HPA metric leads to the replica count that its target implies."""

from __future__ import annotations

import pytest

from argosy.objects.types import JsonObject
from argosy.simulation.model.run import run_scenario
from tests.unit.argosy.simulation.model.scenarios import build_deployment, build_hpa, build_scenario, steps, web

RPS = {"name": "requests_per_second", "selector": {"matchLabels": {"app": "web"}}}
SERVICE = {"apiVersion": "v1", "kind": "Service", "name": "web"}


def build_metric(type_: str, average: str, **source: object) -> JsonObject:
    target = {"type": "AverageValue", "averageValue": average}
    return {"type": type_, type_[0].lower() + type_[1:]: {**source, "target": target}}


@pytest.mark.parametrize(
    "metric",
    [
        build_metric("External", "30", metric=RPS),
        pytest.param(build_metric("Pods", "30", metric=RPS), marks=pytest.mark.soak),
        pytest.param(build_metric("Object", "30", metric=RPS, describedObject=SERVICE), marks=pytest.mark.soak),
        pytest.param(build_metric("ContainerResource", "300m", name="cpu", container="app"), marks=pytest.mark.soak),
    ],
    ids=lambda metric: metric["type"],
)
def test_150_requests_per_second_at_30_for_each_pod_need_five_pods(metric: JsonObject) -> None:
    result = run_scenario(build_scenario(web(steps(50, (10, 150))), build_deployment(), build_hpa(metric=metric)), 1)
    desired = result.workloads[0].desired_pods
    assert (desired.values[0], max(desired.values), desired.values[-1]) == (2, 5, 5)
    assert not result.warnings
