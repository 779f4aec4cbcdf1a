"""Tests for how the HPA controller scales a Deployment and reports status, against an in-memory API."""

import asyncio
from typing import Any, ClassVar

import pytest

from argosy._kube.objects import conditions, errors, meta
from argosy._kube.objects.times import rfc3339
from argosy._kube.objects.types import JsonObject
from argosy._sdk.controllers.controller import Context, run_controllers
from argosy.control_plane.autoscaler.config import Config
from argosy.control_plane.autoscaler.horizontal.controller import HorizontalPodAutoscalerController
from argosy.control_plane.autoscaler.horizontal.metrics_client import ApiMetricsClient
from argosy.control_plane.autoscaler.horizontal.replica_calculator import CalculationError, PodMetric
from tests.support.scene import scene
from tests.unit.control_plane.controllers.world import World, deployment, run


class FakeMetrics(ApiMetricsClient):
    """Metrics that a test sets."""

    usage_milli: ClassVar[int] = 0
    values: ClassVar[dict[str, int]] = {}
    broken: ClassVar[str] = ""
    asked: ClassVar[list[tuple[str, str]]] = []
    """The metrics requested, each as a name and a container or label selector."""

    async def get_resource_metric(
        self, namespace: str, selector: str, resource: str, container: str
    ) -> dict[str, PodMetric]:
        if self.broken:
            raise CalculationError(self.broken)
        self.asked.append((resource, container))
        found = await self._client.resource("", "v1", "pods").list(namespace=namespace, labels=selector)
        now = self._clock.now()
        return {meta.name(pod): PodMetric(self.usage_milli, now, 15) for pod in found.items}

    async def get_pod_metric(self, namespace: str, selector: str, metric: str, labels: str) -> dict[str, PodMetric]:
        return await self.get_resource_metric(namespace, selector, metric, labels)

    async def get_object_metric(self, namespace: str, resource: str, name: str, metric: str, labels: str) -> int:
        return self._value(f"{resource}/{name}/{metric}")

    async def get_external_metric(self, namespace: str, metric: str, labels: str) -> int:
        return self._value(f"{metric}{{{labels}}}")

    def _value(self, key: str) -> int:
        if key not in self.values:
            raise CalculationError(f"there is no {key}")
        return self.values[key]


def cpu(percent: int) -> JsonObject:
    target = {"type": "Utilization", "averageUtilization": percent}
    return {"type": "Resource", "resource": {"name": "cpu", "target": target}}


def autoscaler(name: str = "web", least: int = 1, most: int = 10, *metrics: JsonObject, **spec: Any) -> JsonObject:
    reference = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
    return {
        "apiVersion": "autoscaling/v2",
        "kind": "HorizontalPodAutoscaler",
        "metadata": {"name": name, "namespace": "default"},
        "spec": {
            "scaleTargetRef": reference, "minReplicas": least, "maxReplicas": most,
            "metrics": list(metrics) or [cpu(50)], **spec,
        },
    }  # fmt: skip


def backdate_pods(world: World) -> None:
    """Move every pod's start time into the past, so that its CPU usage counts."""
    for pod in world.api.all("pods"):
        world.api.change("pods", meta.key(pod), {"status": {"startTime": rfc3339(world.host.clock.now() - 900)}})


async def start_controller(
    world: World, replicas: int = 2, metrics: type[ApiMetricsClient] = FakeMetrics, **config: Any
) -> None:
    FakeMetrics.usage_milli, FakeMetrics.broken, FakeMetrics.values, FakeMetrics.asked = 0, "", {}, []
    world.start_controllers("deployment-controller", "replicaset-controller")
    world.start_kubelet()
    made = deployment(replicas=replicas)
    made["spec"]["template"]["spec"]["containers"][0]["resources"] = {"requests": {"cpu": "1"}}
    world.api.put("deployments", made)
    await world.settle(20)
    backdate_pods(world)
    context = Context(Config(api_servers=("api:6444",), **config), world.host, world.client)
    kind = type("Autoscaler", (HorizontalPodAutoscalerController,), {"metrics_source": metrics})
    world.start(run_controllers(context, [kind]))


def status(world: World, name: str = "web") -> JsonObject:
    found = world.api.one("horizontalpodautoscalers", f"default/{name}")
    assert found is not None
    return found


def condition(world: World, type_: str, name: str = "web") -> tuple[str, str]:
    found = conditions.get(status(world, name), type_)
    assert found is not None
    return found["status"], found["reason"]


def replicas(world: World) -> int:
    found = world.api.one("deployments", "default/web")
    assert found is not None
    return int(found["spec"]["replicas"])


@scene(run)
async def test_higher_load_scales_up_and_updates_the_status(world: World) -> None:
    await start_controller(world)
    FakeMetrics.usage_milli = 900
    world.api.put("horizontalpodautoscalers", autoscaler())
    await world.settle(3)
    assert replicas(world) == 4
    assert world.events("SuccessfulRescale") == [
        "New size: 4; reason: cpu resource utilization (percentage of request) above target"
    ]
    assert condition(world, "AbleToScale") == ("True", "SucceededRescale")
    assert condition(world, "ScalingActive") == ("True", "ValidMetricFound")
    assert condition(world, "ScalingLimited") == ("False", "DesiredWithinRange")
    found = status(world)["status"]
    assert (found["currentReplicas"], found["desiredReplicas"]) == (2, 4)
    assert found["currentMetrics"] == [
        {
            "type": "Resource",
            "resource": {"name": "cpu", "current": {"averageUtilization": 90, "averageValue": "900m"}},
        }
    ]
    assert found["lastScaleTime"]


HALF: JsonObject = {"type": "Utilization", "averageUtilization": 50}
RATE: JsonObject = {"name": "rate", "selector": {"matchLabels": {"code": "500"}}}


@pytest.mark.parametrize(
    ("kind", "field", "spec", "asked", "reason", "current"),
    [
        (
            "ContainerResource", "containerResource", {"name": "cpu", "container": "app", "target": HALF},
            ("cpu", "app"), "cpu container resource utilization (percentage of request) above target",
            {"name": "cpu", "container": "app", "current": {"averageUtilization": 90, "averageValue": "900m"}},
        ),
        (
            "Pods", "pods", {"metric": RATE, "target": {"type": "AverageValue", "averageValue": "450m"}},
            ("rate", "code=500"), "pods metric rate above target",
            {"metric": RATE, "current": {"averageValue": "900m"}},
        ),
    ],
)  # fmt: skip
@scene(run)
async def test_container_resource_and_pods_metrics_scale_the_target(
    world: World, *, kind: str, field: str, spec: JsonObject, asked: tuple[str, str], reason: str, current: JsonObject
) -> None:
    await start_controller(world)
    FakeMetrics.usage_milli = 900
    world.api.put("horizontalpodautoscalers", autoscaler("web", 1, 10, {"type": kind, field: spec}))
    await world.settle(3)
    assert replicas(world) == 4
    assert {*FakeMetrics.asked} == {asked}
    assert world.events("SuccessfulRescale") == [f"New size: 4; reason: {reason}"]
    assert status(world)["status"]["currentMetrics"] == [{"type": kind, field: current}]


@scene(run)
async def test_lower_load_scales_down_after_the_stabilization_window(world: World) -> None:
    await start_controller(world, 4)
    FakeMetrics.usage_milli = 100
    world.api.put("horizontalpodautoscalers", autoscaler())
    await world.settle(240)
    assert replicas(world) == 4
    assert condition(world, "AbleToScale") == ("True", "ScaleDownStabilized")
    await world.settle(90)
    assert replicas(world) == 1
    assert world.events("SuccessfulRescale") == ["New size: 1; reason: All metrics below target"]


@scene(run)
async def test_unavailable_metrics_hold_replicas_and_set_a_condition(world: World) -> None:
    await start_controller(world, 3)
    FakeMetrics.broken = "unable to get metrics for resource cpu: no metrics returned from resource metrics API"
    world.api.put("horizontalpodautoscalers", autoscaler())
    await world.settle(400)
    assert replicas(world) == 3
    assert condition(world, "ScalingActive") == ("False", "FailedGetResourceMetric")
    message = "failed to get cpu utilization: " + FakeMetrics.broken
    assert world.events("FailedGetResourceMetric") == [message]
    assert world.events("FailedComputeMetricsReplicas") == [
        f"invalid metrics (1 invalid out of 1), first error is: failed to get cpu resource metric value: {message}"
    ]
    FakeMetrics.broken, FakeMetrics.usage_milli = "", 900
    await world.settle(20)
    assert replicas(world) == 6


@scene(run)
async def test_largest_metric_wins_and_a_failing_one_blocks_only_scale_down(world: World) -> None:
    queue = {
        "type": "External",
        "external": {"metric": {"name": "queue"}, "target": {"type": "AverageValue", "averageValue": "10"}},
    }
    await start_controller(world, 2)
    FakeMetrics.usage_milli = 500
    FakeMetrics.values = {"queue{}": 35_000}
    world.api.put("horizontalpodautoscalers", autoscaler("web", 1, 10, cpu(50), queue))
    await world.settle(3)
    assert replicas(world) == 4
    assert world.events("SuccessfulRescale") == ["New size: 4; reason: external metric queue() above target"]
    FakeMetrics.values, FakeMetrics.usage_milli = {}, 0
    await world.settle(400)
    assert replicas(world) == 4
    backdate_pods(world)
    FakeMetrics.usage_milli = 900
    await world.settle(20)
    assert replicas(world) == 8


@scene(run)
async def test_min_and_max_replicas_are_enforced_even_without_metrics(world: World) -> None:
    await start_controller(world, 2)
    FakeMetrics.broken = "gone"
    world.api.put("horizontalpodautoscalers", autoscaler("web", 3, 5))
    await world.settle(3)
    assert replicas(world) == 3
    assert world.events("SuccessfulRescale") == [
        "New size: 3; reason: Current number of replicas below Spec.MinReplicas"
    ]
    world.api.change("deployments", "default/web", {"spec": {"replicas": 9}})
    await world.settle(20)
    assert replicas(world) == 5


@scene(run)
async def test_a_target_at_zero_is_left_alone(world: World) -> None:
    await start_controller(world, 0)
    FakeMetrics.usage_milli = 900
    world.api.put("horizontalpodautoscalers", autoscaler())
    await world.settle(40)
    assert replicas(world) == 0
    assert condition(world, "ScalingActive") == ("False", "ScalingDisabled")


@scene(run)
async def test_a_missing_target_and_an_unknown_kind_are_named(world: World) -> None:
    await start_controller(world)
    lost = autoscaler("lost")
    lost["spec"]["scaleTargetRef"]["name"] = "nobody"
    odd = autoscaler("odd")
    odd["spec"]["scaleTargetRef"]["kind"] = "Gadget"
    world.api.put("horizontalpodautoscalers", lost)
    world.api.put("horizontalpodautoscalers", odd)
    await world.settle(5)
    assert condition(world, "AbleToScale", "lost") == ("False", "FailedGetScale")
    assert condition(world, "AbleToScale", "odd") == ("False", "FailedGetScale")
    assert 'no matches for kind "Gadget" in group "apps"' in world.events("FailedGetScale")


@scene(run)
async def test_a_target_is_found_by_group_and_kind_whatever_its_version(world: World) -> None:
    await start_controller(world)
    for name, api_version in (("old", "apps/v1beta1"), ("moved", "extensions/v1beta1")):
        hpa = autoscaler(name)
        hpa["spec"]["scaleTargetRef"]["apiVersion"] = api_version
        world.api.put("horizontalpodautoscalers", hpa)
    await world.settle(5)
    assert condition(world, "AbleToScale", "old")[0] == "True"
    assert set(world.events("FailedGetScale")) == {'no matches for kind "Deployment" in group "extensions"'}


@scene(run)
async def test_two_autoscalers_of_the_same_pods_do_nothing(world: World) -> None:
    await start_controller(world)
    world.api.put("horizontalpodautoscalers", autoscaler("one"))
    world.api.put("horizontalpodautoscalers", autoscaler("two"))
    await asyncio.sleep(5)
    FakeMetrics.usage_milli = 900
    await world.settle(40)
    assert replicas(world) == 2
    assert condition(world, "ScalingActive", "one") == ("False", "AmbiguousSelector")
    assert condition(world, "ScalingActive", "two") == ("False", "AmbiguousSelector")
    message = "pods by selector app=web are controlled by multiple HPAs: [default/two default/one]"
    assert message in world.events("FailedComputeMetricsReplicas")
    world.api.change("horizontalpodautoscalers", "default/one", {"spec": {"minReplicas": 4}})
    await world.settle(20)
    assert replicas(world) == 4, "the limits are enforced all the same"


class HangingMetrics(FakeMetrics):
    async def get_external_metric(self, namespace: str, metric: str, labels: str) -> int:
        await asyncio.sleep(10**6)
        return 0


@scene(run)
async def test_hanging_metrics_source_delays_only_the_hpas_that_use_it(world: World) -> None:
    await start_controller(world, metrics=HangingMetrics)
    FakeMetrics.usage_milli = 900
    target = {"type": "Value", "value": "1"}
    hanging = {"type": "External", "external": {"metric": {"name": "queue"}, "target": target}}
    for number in range(40):
        name = f"a-{number}"
        made = deployment(name, replicas=1)
        made["spec"]["selector"] = {"matchLabels": {"app": name}}
        made["spec"]["template"]["metadata"] = {"labels": {"app": name}}
        world.api.put("deployments", made)
        item = autoscaler(name, 1, 3, hanging)
        item["spec"]["scaleTargetRef"] = {"apiVersion": "apps/v1", "kind": "Deployment", "name": name}
        world.api.put("horizontalpodautoscalers", item)
    await world.settle(1)
    world.api.put("horizontalpodautoscalers", autoscaler())
    await world.settle(2)
    assert replicas(world) == 4
    await world.settle(15)
    assert condition(world, "ScalingActive", "a-39") == ("False", "FailedGetExternalMetric")


@pytest.mark.parametrize(("conflicts", "count", "reason"), [(2, 4, "SuccessfulRescale"), (99, 2, "FailedRescale")])
@scene(run)
async def test_scale_conflict_is_retried(world: World, *, conflicts: int, count: int, reason: str) -> None:
    await start_controller(world)
    left = [errors.conflict("apps", "deployments", "web", "changed")] * conflicts
    world.api.fail = lambda _verb, resource, _obj: left.pop() if resource == "deployments" and left else None
    FakeMetrics.usage_milli = 900
    world.api.put("horizontalpodautoscalers", autoscaler())
    await world.settle(3)
    assert replicas(world) == count
    assert [each for each in ("SuccessfulRescale", "FailedRescale") if world.events(each)] == [reason]


@scene(run)
async def test_memory_uses_binary_units_and_a_huge_ratio_scales_to_max_replicas(world: World) -> None:
    await start_controller(world)
    FakeMetrics.usage_milli = (5 << 30) * 1000
    memory = {"name": "memory", "target": {"type": "AverageValue", "averageValue": "1m"}}
    world.api.put("horizontalpodautoscalers", autoscaler("web", 1, 3, {"type": "Resource", "resource": memory}))
    await world.settle(3)
    assert replicas(world) == 3
    assert status(world)["status"]["currentMetrics"][0]["resource"]["current"] == {"averageValue": "5Gi"}


def test_only_a_target_that_the_hpa_scaled_to_zero_comes_back(emulate) -> None:
    target = {"type": "AverageValue", "averageValue": "10"}
    queue = {"type": "External", "external": {"metric": {"name": "queue"}, "target": target}}

    async def sync(world: World, length: int) -> int:
        FakeMetrics.values["queue{}"] = length * 1000
        await asyncio.sleep(60)
        return replicas(world)

    async def body(world: World) -> None:
        await start_controller(world)
        behavior = {"scaleDown": {"stabilizationWindowSeconds": 0, "policies": [{"type": "Percent", "value": 100}]}}
        behavior["scaleUp"] = {"policies": [{"type": "Pods", "value": 4, "periodSeconds": 15}]}
        world.api.put("horizontalpodautoscalers", autoscaler("web", 0, 10, queue, behavior=behavior))
        assert await sync(world, 0) == 0
        assert condition(world, "ScaledToZero") == ("True", "ScaledToZero")
        assert condition(world, "ScalingActive") == ("True", "ValidMetricFound")
        assert await sync(world, 25) == 3
        assert condition(world, "ScaledToZero") == ("False", "NotScaledToZero")

        assert await sync(world, 0) == 0
        world.api.change("horizontalpodautoscalers", "default/web", {"spec": {"minReplicas": 2}})
        assert await sync(world, 0) == 2
        assert meta.status(status(world))["observedGeneration"] == meta.generation(status(world)) > 0

        world.api.change("horizontalpodautoscalers", "default/web", {"spec": {"minReplicas": 0}})
        world.api.change("deployments", "default/web", {"spec": {"replicas": 0}})
        assert await sync(world, 25) == 0
        assert condition(world, "ScalingActive") == ("False", "ScalingDisabled")

    emulate("1.37")
    run(body)
