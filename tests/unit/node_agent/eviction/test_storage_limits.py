"""Tests that pods over their ephemeral storage limits are evicted, with upstream's messages."""

import pytest

from argosy._kube.objects.types import JsonObject
from argosy.node_agent.eviction.storage_limits import StorageUsage, find_exceeded_limit
from tests.support.scene import scene
from tests.unit.node_agent.node_world import World, make_pod, run_on_node


def pod_with_storage_limits(*limits: str, **spec: object) -> JsonObject:
    containers = [
        {"name": name, "image": "busybox:1", "resources": {"limits": {"ephemeral-storage": limit}} if limit else {}}
        for name, limit in zip(("main", "other"), limits, strict=False)
    ]
    return make_pod(containers=containers, **spec)


SIZED = [
    {"name": "v", "emptyDir": {"sizeLimit": "1Mi"}},
    {"name": "m", "emptyDir": {"sizeLimit": "1", "medium": "Memory"}},
]


@pytest.mark.parametrize(
    ("pod", "usage", "wanted"),
    [
        (make_pod(), StorageUsage({"v": 1 << 40}, {"main": 1 << 40}), ""),
        (make_pod(volumes=SIZED), StorageUsage({"v": 1 << 20}), ""),
        (
            make_pod(volumes=SIZED),
            StorageUsage({"v": (1 << 20) + 1}),
            'Usage of EmptyDir volume "v" exceeds the limit "1Mi". ',
        ),
        (pod_with_storage_limits("2Mi", "2Mi"), StorageUsage({}, {"main": 1 << 20, "other": 1 << 20}), ""),
        (
            pod_with_storage_limits("2Mi", "2Mi"),
            StorageUsage({}, {"main": (2 << 20) + 1, "other": 1}),
            'Container main exceeded its local ephemeral storage limit "2Mi". ',
        ),
        (
            pod_with_storage_limits("1Mi", ""),
            StorageUsage({"v": 1 << 20}, {"other": 1}),
            "Pod ephemeral local storage usage exceeds the total limit of containers 1Mi. ",
        ),
    ],
)
def test_overuse(pod: JsonObject, usage: StorageUsage, wanted: str) -> None:
    signal, why = find_exceeded_limit(pod, usage)
    assert why == wanted
    assert bool(signal) == bool(wanted)


@scene(run_on_node)
async def test_a_pod_that_fills_its_volume_is_evicted(world: World) -> None:
    pod = make_pod(volumes=SIZED, annotations={"fake.argosy.dev/stop-after-s": "1000"})
    world.api.put("pods", pod)
    await world.wait_for_ready("default/web")
    change = {"metadata": {"annotations": {"fake.argosy.dev/uses-bytes.v": str(2 << 20)}}}
    world.api.change("pods", "default/web", change)
    await world.wait_until(lambda: world.status("default/web").get("phase") == "Failed", limit_s=20)
    status = world.status("default/web")
    message = 'Usage of EmptyDir volume "v" exceeds the limit "1Mi". '
    assert (status["reason"], status["message"]) == ("Evicted", message)
    assert world.events("Evicted") == [message]
    assert world.condition("default/web", "DisruptionTarget") == "", "its own fault, which a Job is to count"
    assert world.container("default/web")["state"]["terminated"]["exitCode"] == 137


@scene(run_on_node)
async def test_a_critical_pod_stays_whatever_it_uses(world: World) -> None:
    uses = {"fake.argosy.dev/uses-bytes.v": str(2 << 20)}
    world.api.put("pods", make_pod("system", volumes=SIZED, annotations=uses, priority=2_000_000_000))
    world.api.put("pods", make_pod("plain", volumes=SIZED, annotations=uses))
    await world.wait_until(lambda: world.status("default/plain").get("reason") == "Evicted")
    assert world.status("default/system")["phase"] == "Running"
