"""A test cluster for the VPA: an in-memory API and usage metrics that the test sets."""

import asyncio
from typing import Any

from argosy._kube.objects import meta
from argosy._kube.objects.times import rfc3339, rfc3339_micro
from argosy._kube.objects.types import JsonObject
from argosy._sdk.controllers.controller import Context, run_controllers
from argosy.control_plane.autoscaler.config import Config
from argosy.control_plane.autoscaler.vertical.pod_patch import compute_new_resources
from argosy.control_plane.autoscaler.vertical.recommender import Recommender
from tests.unit.control_plane.controllers.world import World, deployment


class FakeMetrics:
    """A stand-in for metrics.k8s.io that reports the usage a test sets."""

    def __init__(self, world: World) -> None:
        self._world = world
        self.cpu = "500m"
        self.memory = "200Mi"
        self.age_s = 0.0

    def pod_metrics(self, pod: JsonObject) -> JsonObject:
        usage = {"cpu": self.cpu, "memory": self.memory}
        now = rfc3339(self._world.host.clock.now() - self.age_s)
        metadata = {"name": meta.name(pod), "namespace": meta.namespace(pod)}
        return {
            "metadata": metadata,
            "timestamp": now,
            "window": "15s",
            "containers": [{"name": "app", "usage": usage}],
        }


class MeasuredRecommender(Recommender):
    metrics: FakeMetrics

    async def _measurements(self, autoscalers: dict[str, JsonObject]) -> dict[str, JsonObject]:
        return {meta.key(pod): self.metrics.pod_metrics(pod) for pod in self._pods.list()}


def autoscaler(mode: str = "Recreate", **spec: Any) -> JsonObject:
    return {
        "apiVersion": "autoscaling.k8s.io/v1",
        "kind": "VerticalPodAutoscaler",
        "metadata": {"name": "web", "namespace": "default"},
        "spec": {
            "targetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"},
            "updatePolicy": {"updateMode": mode}, **spec,
        },
    }  # fmt: skip


async def start_vpa(world: World, replicas: int = 3, kinds: tuple[Any, ...] = (MeasuredRecommender,)) -> FakeMetrics:
    metrics = MeasuredRecommender.metrics = FakeMetrics(world)
    world.start_controllers("deployment-controller", "replicaset-controller")
    world.start_kubelet()
    made = deployment(replicas=replicas)
    made["spec"]["template"]["spec"]["containers"][0]["resources"] = {"requests": {"cpu": "100m", "memory": "100Mi"}}
    world.api.put("deployments", made)
    await world.settle(20)
    for pod in world.api.all("pods"):
        world.api.change("pods", meta.key(pod), {"status": {"startTime": rfc3339(world.host.clock.now())}})
    start_controllers(world, kinds)
    return metrics


def start_controllers(world: World, kinds: tuple[Any, ...]) -> asyncio.Task[None]:
    context = Context(Config(api_servers=("api:6444",)), world.host, world.client)
    return world.start(run_controllers(context, kinds))


def get_vpa(world: World) -> JsonObject:
    item = world.api.one("verticalpodautoscalers", "default/web")
    assert item is not None
    return item


def recommended_target(world: World) -> JsonObject:
    (item,) = get_vpa(world)["status"]["recommendation"]["containerRecommendations"]
    return dict(item["target"])


def simulate_webhook(world: World, *, mutates_pods: bool = True) -> None:
    """Renew the admission webhook's Lease and, if `mutates_pods`, apply recommendations to new pods."""
    spec = {"renewTime": rfc3339_micro(world.host.clock.now() + 3600)}
    world.api.put(
        "leases", {"metadata": {"name": "vpa-admission-controller", "namespace": "kube-system"}, "spec": spec}
    )

    def admit(resource: str, obj: JsonObject) -> JsonObject:
        if resource == "pods" and world.api.one("verticalpodautoscalers", "default/web"):
            for index, (requests, _) in compute_new_resources(obj, get_vpa(world), ()).items():
                container = obj["spec"]["containers"][index]
                container["resources"] = {**container["resources"], "requests": requests}
        return obj

    if mutates_pods:
        world.api.admit = admit


def count_evictions(world: World) -> int:
    return sum(1 for call in world.api.calls if call[3] == "eviction")
