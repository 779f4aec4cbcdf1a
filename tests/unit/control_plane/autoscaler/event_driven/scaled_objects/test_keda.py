"""Tests for KEDA ScaledObjects as KEDA's documentation writes them, against an in-memory API."""

import base64
import json
from typing import Any, ClassVar

import pytest

from argosy._kube.objects import conditions, meta
from argosy._kube.objects.times import rfc3339, rfc3339_micro
from argosy._kube.objects.types import JsonObject
from argosy._sdk.controllers.controller import Context, run_controllers
from argosy._wire.http import HttpClient, MemoryHttpClient, Request, Response
from argosy.control_plane.autoscaler.config import Config
from argosy.control_plane.autoscaler.event_driven import keda_crds
from argosy.control_plane.autoscaler.event_driven.scaled_jobs.controller import ScaledJobController
from argosy.control_plane.autoscaler.event_driven.scaled_objects.keda import KedaController, connect_to_hpa_controller
from argosy.control_plane.autoscaler.horizontal.controller import HorizontalPodAutoscalerController
from tests.support.scene import scene
from tests.unit.control_plane.autoscaler.event_driven.queues import FakeQueues
from tests.unit.control_plane.autoscaler.horizontal.test_controller import FakeMetrics, autoscaler, backdate_pods
from tests.unit.control_plane.controllers.world import World, deployment, run

REDIS = {
    "type": "redis",
    "metadata": {
        "address": "redis.default.svc.cluster.local:6379",
        "listName": "mylist", "listLength": "10", "activationListLength": "5",
        "enableTLS": "false", "databaseIndex": "0",
    },
}  # fmt: skip
PROMETHEUS = {
    "type": "prometheus",
    "metadata": {
        "serverAddress": "http://prometheus.monitoring.svc:9090",
        "query": 'sum(rate(http_requests_total{deployment="my-deployment"}[2m]))',
        "threshold": "100.50", "activationThreshold": "5.5",
    },
}  # fmt: skip
CPU = {"type": "cpu", "metricType": "Utilization", "metadata": {"value": "50"}}


def scaled_object(name: str = "web", notes: dict[str, str] | None = None, **spec: Any) -> JsonObject:
    return {
        "apiVersion": "keda.sh/v1alpha1",
        "kind": "ScaledObject",
        "metadata": {"name": name, "namespace": "default", "annotations": notes or {}},
        "spec": {"scaleTargetRef": {"name": "web"}, "triggers": [REDIS], **spec},
    }


class Scaler(KedaController):
    http: ClassVar[HttpClient] = MemoryHttpClient()


class Hpa(HorizontalPodAutoscalerController):
    metrics_source = FakeMetrics


async def start_controllers(world: World, replicas: int = 0, **config: Any) -> FakeQueues:
    queues = FakeQueues()
    Scaler.http, Scaler.network = MemoryHttpClient(), world.network.host("one")
    FakeMetrics.usage_milli, FakeMetrics.broken = 0, ""
    if not world.api.all("deployments"):
        world.api.put("deployments", deployment(replicas=replicas))
    for space, name, address, port in (
        ("default", "redis", "10.244.0.7", 6379),
        ("monitoring", "prometheus", "10.244.0.8", 9090),
    ):
        item: JsonObject = {
            "metadata": {"name": name, "namespace": space, "labels": {"kubernetes.io/service-name": name}},
            "endpoints": [{"addresses": [address], "conditions": {"ready": True}}],
            "ports": [{"port": port}],
        }
        world.api.put("endpointslices", item)
    context = Context(Config(api_servers=("api:6444",), **config), world.host, world.client)
    world.start(run_controllers(context, [Scaler, Hpa, ScaledJobController], connect_to_hpa_controller))
    return queues


def replicas(world: World) -> int:
    found = world.api.one("deployments", "default/web")
    assert found is not None
    return int(meta.spec(found)["replicas"])


def status(world: World, name: str = "web") -> JsonObject:
    item = world.api.one("scaledobjects", f"default/{name}")
    assert item is not None
    return meta.status(item)


def get_condition(world: World, type_: str, name: str = "web") -> tuple[str, str, str]:
    found = conditions.get({"status": status(world, name)}, type_)
    assert found is not None
    return found["status"], found.get("reason", ""), found.get("message", "")


@scene(run)
async def test_never_active_target_scales_to_zero_at_once(world: World) -> None:
    await start_controllers(world, replicas=3)
    world.api.put("scaledobjects", scaled_object(cooldownPeriod=300))
    await world.settle(3)
    assert replicas(world) == 0
    assert get_condition(world, "Active")[:2] == ("False", "ScalerNotActive")
    assert world.events("KEDAScaleTargetDeactivated") == ["Scaled apps/v1.Deployment default/web from 3 to 0"]
    found = status(world)
    assert (found["scaleTargetKind"], found["triggersTypes"]) == ("apps/v1.Deployment", "redis")
    assert found["originalReplicaCount"] == 3


@scene(run)
async def test_initial_cooldown_period_delays_the_first_scale_to_zero(world: World) -> None:
    await start_controllers(world, replicas=3)
    world.api.put("scaledobjects", scaled_object(initialCooldownPeriod=120, pollingInterval=10))
    await world.settle(100)
    assert replicas(world) == 3
    await world.settle(40)
    assert replicas(world) == 0


@scene(run)
async def test_cooldown_starts_when_the_trigger_goes_inactive(world: World) -> None:
    queues = await start_controllers(world)
    queues.jobs = 35
    down = {"scaleDown": {"stabilizationWindowSeconds": 30}}
    advanced = {"horizontalPodAutoscalerConfig": {"behavior": down}}
    world.api.put("scaledobjects", scaled_object(cooldownPeriod=120, pollingInterval=10, advanced=advanced))
    await world.settle(3)
    assert replicas(world) == 4
    queues.jobs = 0
    await world.settle(60)
    assert replicas(world) == 1, "sized by its triggers until the cool-down is over"
    assert get_condition(world, "Active")[:2] == ("False", "ScalerCooldown")
    await world.settle(90)
    assert replicas(world) == 0


@scene(run)
async def test_hpa_behavior_limits_the_scale_up_rate(world: World) -> None:
    queues = await start_controllers(world)
    queues.jobs = 1000
    up = {"scaleUp": {"policies": [{"type": "Pods", "value": 2, "periodSeconds": 10}]}}
    advanced = {"horizontalPodAutoscalerConfig": {"behavior": up}}
    world.api.put("scaledobjects", scaled_object(pollingInterval=10, advanced=advanced))
    seen = []
    for _ in range(4):
        await world.settle(14.9)
        seen.append(replicas(world))
    assert seen == [3, 5, 7, 9]


@scene(run)
async def test_idle_replica_count_applies_below_min_replica_count(world: World) -> None:
    queues = await start_controllers(world, replicas=5)
    world.api.put(
        "scaledobjects", scaled_object(idleReplicaCount=0, minReplicaCount=4, cooldownPeriod=20, pollingInterval=5)
    )
    await world.settle(3)
    assert replicas(world) == 0
    queues.jobs = 6
    await world.settle(6)
    assert replicas(world) == 4
    queues.jobs = 0
    await world.settle(40)
    assert replicas(world) == 0


@scene(run)
async def test_fallback_replicas_apply_while_a_trigger_fails(world: World) -> None:
    queues = await start_controllers(world, replicas=1)
    queues.jobs = None
    fallback = {"failureThreshold": 3, "replicas": 6}
    world.api.put("scaledobjects", scaled_object(fallback=fallback, pollingInterval=10))
    await world.settle(25)
    assert replicas(world) == 1 and status(world)["health"]["s0-redis-mylist"] == {
        "numberOfFailures": 3, "status": "Failing",
    }  # fmt: skip
    ready = get_condition(world, "Ready")
    assert ready[:2] == ("True", "ScaledObjectReady"), "the fallback covers the failure"
    assert ready[2].endswith("redis.default.svc.cluster.local:6379: connection refused")
    await world.settle(40)
    assert replicas(world) == 6 and get_condition(world, "Fallback")[:2] == ("True", "FallbackExists")
    assert get_condition(world, "Ready")[0] == "True"
    queues.jobs = 10
    await world.settle(10)
    assert get_condition(world, "Fallback")[:2] == ("False", "NoFallbackFound")
    assert get_condition(world, "Ready")[0] == "True"


@pytest.mark.parametrize(
    ("notes", "expected"),
    [
        ({"autoscaling.keda.sh/paused": "true"}, 2),
        ({"autoscaling.keda.sh/paused": "false"}, 10),
        ({"autoscaling.keda.sh/paused-replicas": "0"}, 0),
        ({"autoscaling.keda.sh/paused-replicas": "5", "autoscaling.keda.sh/paused": "true"}, 5),
        ({"autoscaling.keda.sh/paused-scale-out": "true"}, 2),
        ({"autoscaling.keda.sh/paused-scale-in": "true"}, 10),
    ],
)
@scene(run)
async def test_pause_annotations_suspend_scaling(world: World, *, notes: dict[str, str], expected: int) -> None:
    queues = await start_controllers(world, replicas=2)
    queues.jobs = 100
    world.api.put("scaledobjects", scaled_object(notes=notes))
    await world.settle(35)
    assert replicas(world) == expected
    paused = "False" if notes == {"autoscaling.keda.sh/paused": "false"} else "True"
    assert get_condition(world, "Paused")[0] == paused
    free: dict[str, None] = dict.fromkeys(notes)
    world.api.change("scaledobjects", "default/web", {"metadata": {"annotations": free}})
    await world.settle(50)
    assert replicas(world) == 10 and get_condition(world, "Paused")[0] == "False"


@scene(run)
async def test_activation_can_be_forced(world: World) -> None:
    await start_controllers(world)
    world.api.put("scaledobjects", scaled_object(notes={"autoscaling.keda.sh/force-activation": "true"}))
    await world.settle(3)
    assert replicas(world) == 1
    assert "forced by annotation" in get_condition(world, "Active")[2]


@scene(run)
async def test_prometheus_trigger_sends_trigger_authentication_credentials(world: World) -> None:
    asked: list[Request] = []

    async def answer(request: Request) -> Response:
        asked.append(request)
        result = {"resultType": "vector", "result": [{"metric": {}, "value": [1, "301.6"]}]}
        return Response(200, {}, json.dumps({"status": "success", "data": result}).encode())

    await start_controllers(world)
    assert isinstance(Scaler.http, MemoryHttpClient)
    Scaler.http.serve("10.244.0.8:9090", answer)
    world.api.put("secrets", secret("prom", user="me", password="pass"))
    references = [
        {"parameter": "username", "name": "prom", "key": "user"},
        {"parameter": "password", "name": "prom", "key": "password"},
    ]
    world.api.put("triggerauthentications", authentication("keda-prom-creds", secretTargetRef=references))
    metadata = {**PROMETHEUS["metadata"], "authModes": "basic", "customHeaders": "X-Scope-OrgID=a"}  # type: ignore[dict-item]
    trigger = {**PROMETHEUS, "metadata": metadata, "authenticationRef": {"name": "keda-prom-creds"}}
    world.api.put("scaledobjects", scaled_object(triggers=[trigger]))
    await world.settle(3)
    assert replicas(world) == 4, "301.6 of 100.5 each"
    assert asked[0].headers["Authorization"] == "Basic " + base64.b64encode(b"me:pass").decode()
    assert (asked[0].headers["X-Scope-OrgID"], asked[0].headers["Host"]) == ("a", "prometheus.monitoring.svc:9090")
    assert status(world)["authenticationsTypes"] == "keda-prom-creds"


def secret(name: str, **data: str) -> JsonObject:
    encoded = {key: base64.b64encode(value.encode()).decode() for key, value in data.items()}
    return {"metadata": {"name": name, "namespace": "default"}, "data": encoded}


def authentication(name: str, **spec: Any) -> JsonObject:
    return {"metadata": {"name": name, "namespace": "default"}, "spec": spec}


@scene(run)
async def test_password_is_resolved_from_the_workload_environment(world: World) -> None:
    made = deployment(replicas=0)
    made["spec"]["template"]["spec"]["containers"][0]["env"] = [
        {"name": "REDIS_PASSWORD", "valueFrom": {"secretKeyRef": {"name": "redis", "key": "password"}}}
    ]
    world.api.put("deployments", made)
    queues = await start_controllers(world)
    queues.jobs = 6
    trigger = {**REDIS, "metadata": {**REDIS["metadata"], "passwordFromEnv": "REDIS_PASSWORD"}}  # type: ignore[dict-item]
    world.api.put("scaledobjects", scaled_object(triggers=[trigger], pollingInterval=5))
    await world.settle(3)
    assert get_condition(world, "Ready") == ("False", "TriggerError", 'secrets "redis" not found')
    world.api.put("secrets", secret("redis", password="hush"))
    await world.settle(6)
    assert replicas(world) == 1 and queues.password == "hush"


@scene(run)
async def test_queue_trigger_activates_and_cpu_trigger_only_sizes(world: World) -> None:
    world.start_controllers("deployment-controller", "replicaset-controller")
    world.start_kubelet()
    made = deployment(replicas=2)
    made["spec"]["template"]["spec"]["containers"][0]["resources"] = {"requests": {"cpu": "1"}}
    world.api.put("deployments", made)
    await world.settle(20)
    backdate_pods(world)
    queues = await start_controllers(world)
    queues.jobs = 6
    FakeMetrics.usage_milli = 900
    world.api.put("scaledobjects", scaled_object(triggers=[REDIS, CPU], cooldownPeriod=30))
    await world.settle(3)
    assert replicas(world) == 4
    FakeMetrics.broken = "no metrics returned from resource metrics API"
    await world.settle(32)
    assert replicas(world) == 4, "held without data"
    assert get_condition(world, "HPAActive")[:2] == ("False", "FailedGetResourceMetric")
    assert get_condition(world, "Ready")[0] == "True"
    queues.jobs = 0
    await world.settle(65)
    assert replicas(world) == 0, "cpu has no say in whether there is work"


@scene(run)
async def test_cpu_alone_never_goes_to_zero(world: World) -> None:
    await start_controllers(world)
    world.api.put("scaledobjects", scaled_object(triggers=[CPU]))
    await world.settle(3)
    assert replicas(world) == 1


@pytest.mark.parametrize(
    ("spec", "message"),
    [
        ({"triggers": [{"type": "nsq", "metadata": {}}]}, "spec.triggers[0].type: 'nsq' is not supported"),
        (
            {"advanced": {"scalingModifiers": {"formula": "a"}}},
            "spec.advanced.scalingModifiers.target must be a number",
        ),
        ({"idleReplicaCount": 2, "minReplicaCount": 2}, "IdleReplicaCount=2 must be less than MinReplicaCount=2"),
        ({"scaleTargetRef": {"name": "gone"}}, 'deployments.apps "gone" not found'),
        ({"triggers": [{**REDIS, "authenticationRef": {"name": "vault"}}]}, "spec.hashiCorpVault is not supported"),
        (
            {"triggers": [CPU], "fallback": {"failureThreshold": 1, "replicas": 1}},
            "spec.fallback needs at least one trigger that is not cpu or memory",
        ),
    ],
)
@scene(run)
async def test_unsupported_features_fail_the_check_and_are_named(
    world: World, *, spec: dict[str, Any], message: str
) -> None:
    await start_controllers(world, replicas=2)
    world.api.put("triggerauthentications", authentication("vault", hashiCorpVault={"address": "http://vault"}))
    world.api.put("scaledobjects", scaled_object(**spec))
    await world.settle(3)
    ready = get_condition(world, "Ready")
    assert ready[:2] == ("False", "ScaledObjectCheckFailed") and message in ready[2]
    assert get_condition(world, "Active")[0] == "Unknown" and replicas(world) == 2
    assert message in world.events("ScaledObjectCheckFailed")[0]


@scene(run)
async def test_workload_managed_by_another_autoscaler_is_not_scaled(world: World) -> None:
    queues = await start_controllers(world, replicas=2)
    queues.jobs = 100
    world.api.put("horizontalpodautoscalers", autoscaler())
    world.api.put("scaledobjects", scaled_object(pollingInterval=5))
    await world.settle(3)
    problem = "the workload 'web' of type 'apps/v1.Deployment' is already managed by the hpa 'web'"
    assert get_condition(world, "Ready")[2] == problem and replicas(world) == 2
    world.api.remove("horizontalpodautoscalers", "default/web")
    await world.settle(40)
    assert replicas(world) == 10
    world.api.put("scaledobjects", scaled_object("second"))
    await world.settle(3)
    assert get_condition(world, "Ready", "second")[2].endswith("is already managed by the ScaledObject 'web'")


@scene(run)
async def test_built_in_scaler_yields_while_the_keda_operator_holds_its_lease(world: World) -> None:
    def lease() -> JsonObject:
        spec = {"holderIdentity": "keda-operator-x", "renewTime": rfc3339_micro(world.host.clock.now())}
        return {"metadata": {"name": "operator.keda.sh", "namespace": "keda"}, "spec": spec}

    world.api.put("leases", lease())
    queues = await start_controllers(world)
    queues.jobs = 100
    world.api.put("scaledobjects", scaled_object())
    for _ in range(10):
        await world.settle(15)
        world.api.put("leases", lease())
    assert replicas(world) == 0 and status(world) == {}
    await world.settle(130)
    assert replicas(world) == 10, "its operator is gone"


@scene(run)
async def test_original_replica_count_is_restored_on_deletion_if_requested(world: World) -> None:
    queues = await start_controllers(world, replicas=3)
    queues.jobs = 80
    world.api.put("scaledobjects", scaled_object(advanced={"restoreToOriginalReplicaCount": True}))
    await world.settle(20)
    item = world.api.one("scaledobjects", "default/web")
    assert replicas(world) == 8 and item is not None and meta.finalizers(item) == ["finalizer.keda.sh"]
    await world.client.resource("keda.sh", "v1alpha1", "scaledobjects").delete("web", namespace="default")
    await world.settle(3)
    assert replicas(world) == 3 and world.api.one("scaledobjects", "default/web") is None


@scene(run)
async def test_hanging_triggers_do_not_block_other_scaledobjects(world: World) -> None:
    async def never(_request: Request) -> Response:
        await world.settle(10**6)
        raise AssertionError

    queues = await start_controllers(world)
    assert isinstance(Scaler.http, MemoryHttpClient)
    Scaler.http.serve("10.244.0.8:9090", never)
    for number in range(50):
        world.api.put("deployments", deployment(f"other-{number}", replicas=1))
        target = {"scaleTargetRef": {"name": f"other-{number}"}}
        world.api.put("scaledobjects", scaled_object(f"a-{number}", triggers=[PROMETHEUS] * 10, **target))
    queues.jobs = 100
    world.api.put("scaledobjects", scaled_object())
    await world.settle(1)
    assert replicas(world) == 4
    await world.settle(5)
    assert get_condition(world, "Ready", "a-49")[:2] == ("False", "TriggerError")
    assert "no response within 3 s" in get_condition(world, "Ready", "a-49")[2]


@scene(run)
async def test_unreachable_prometheus_gives_a_stable_error_message(world: World) -> None:
    """A message that differed on each poll would cause a new Event and status write every time."""
    await start_controllers(world)
    world.api.put("scaledobjects", scaled_object(triggers=[PROMETHEUS], pollingInterval=5))
    await world.settle(100)
    assert set(world.events("KEDAScalerFailed")) == {
        "http://10.244.0.8:9090/api/v1/query: dial tcp 10.244.0.8:9090: connect: connection refused"
    }
    assert len([call for call in world.api.calls if call[1] == "scaledobjects"]) == 2, "Ready, then HPAActive"


def test_unchanged_status_is_not_rewritten() -> None:
    @scene(run)
    async def body(world: World) -> None:
        await start_controllers(world)
        world.api.put("scaledobjects", scaled_object(pollingInterval=1))
        await world.settle(5)
        before = len(world.api.calls)
        await world.settle(30)
        assert len(world.api.calls) == before

    body()


def test_crd_names_match_keda() -> None:
    assert [meta.name(item) for item in keda_crds.KEDA_CRDS] == [
        "scaledobjects.keda.sh", "scaledjobs.keda.sh",
        "triggerauthentications.keda.sh", "clustertriggerauthentications.keda.sh",
    ]  # fmt: skip
    assert rfc3339(0.0)


@scene(run)
async def test_fallback_of_zero_replicas_lets_a_failing_trigger_scale_to_zero(world: World) -> None:
    queues = await start_controllers(world, replicas=2)
    queues.jobs = None
    fallback = {"failureThreshold": 1, "replicas": 0}
    world.api.put("scaledobjects", scaled_object(fallback=fallback, pollingInterval=10))
    await world.settle(5)
    assert replicas(world) == 0, "it was never active, so there is no cooldown"
    await world.settle(60)
    assert replicas(world) == 0
