"""Tests for the kubelet's pod metrics at `/metrics`."""

import asyncio

from argosy._wire.metrics.exposition import render_body
from argosy.node_agent.kubelet_api import metrics
from argosy.node_agent.runtime.fake import FakeLatencies
from tests.support.scene import scene
from tests.unit.node_agent.node_world import NODE, World, make_pod, run_on_node


def samples(world: World, name: str) -> dict[str, float]:
    """Return the values of samples that start with `name`, keyed by the rest of their name and labels."""
    assert world.agent is not None
    lines = render_body(metrics.operation_metrics(world.agent.context.metrics)).decode().splitlines()
    pairs = [line.removeprefix(name).rpartition(" ") for line in lines if line.startswith(name)]
    return {labels: float(value) for labels, _, value in pairs}


@scene(run_on_node)
async def test_admission_rejection_reason_label_is_bounded(world: World) -> None:
    world.api.change("nodes", NODE, {"status": {"allocatable": {"example.com/gpu": "1"}}})
    await asyncio.sleep(0.1)
    for name, resource in (("a", "cpu"), ("b", "cpu"), ("c", "example.com/gpu")):
        container = {"name": "main", "image": "busybox:1", "resources": {"limits": {resource: "1000000000000"}}}
        world.api.put("pods", make_pod(name, containers=[container]))
    world.api.put("pods", make_pod("d", nodeSelector={"disk": "ssd"}))
    await asyncio.sleep(200)
    assert samples(world, "kubelet_admission_rejections_total") == {
        '{reason="OutOfcpu"}': 2,
        '{reason="OutOfExtendedResources"}': 1,
        '{reason="Other"}': 1,
    }


@scene(run_on_node)
async def test_each_end_of_a_container_is_counted_once(world: World) -> None:
    notes = {"fake.argosy.dev/exit-after-s": "1", "fake.argosy.dev/exit-code.main": "139"}
    world.api.put("pods", make_pod(initContainers=[{"name": "init", "image": "busybox:1"}], annotations=notes))
    await world.wait_until(lambda: world.container("default/web").get("restartCount") == 2)
    await asyncio.sleep(5)
    assert samples(world, "kubelet_terminated_containers_total") == {
        '{container_type="init_container",exit_code="0",reason="Completed"}': 1,
        '{container_type="container",exit_code="139",reason="Error"}': 3,
    }
    await world.stop()
    world.start()
    await asyncio.sleep(0.5)
    assert "init_container" not in str(samples(world, "kubelet_terminated_containers_total"))


@scene(run_on_node)
async def test_pod_start_sli_excludes_pulls_init_containers_and_stateful_pods(
    world: World,
) -> None:
    world.runtime.times = FakeLatencies(pull_s=20)
    inits, notes = [{"name": "init", "image": "pulled:1"}], {"fake.argosy.dev/exit-after-s.init": "30"}
    world.api.put("pods", make_pod(initContainers=inits, annotations=notes))
    await world.wait_for_ready("default/web")
    assert 50 < samples(world, "kubelet_pod_start_total_duration_seconds")["_sum"] < 53
    assert 0 < samples(world, "kubelet_pod_start_sli_duration_seconds")["_sum"] < 3
    world.api.put("pods", make_pod("stateful", volumes=[{"name": "v", "hostPath": {"path": "/data"}}]))
    await world.wait_for_ready("default/stateful")
    await asyncio.sleep(200)
    assert samples(world, "kubelet_pod_start_total_duration_seconds")["_count"] == 2
    assert samples(world, "kubelet_pod_start_sli_duration_seconds")["_count"] == 1
    buckets = samples(world, "kubelet_pod_start_duration_seconds_bucket")
    assert (buckets['{le="45"}'], buckets['{le="60"}'], buckets['{le="3600"}']) == (1, 2, 2)
