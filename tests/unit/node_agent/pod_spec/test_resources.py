"""Tests for converting requests and limits to cgroup values and OOM scores."""

from argosy._kube.objects.types import JsonObject
from argosy.node_agent.pod_spec import resources
from argosy.node_agent.pod_spec.field_refs import resolve_resource_field_ref
from tests.unit.node_agent.node_world import make_pod


def container_with_resources(**lists: JsonObject) -> JsonObject:
    return {"name": "main", "image": "busybox:1", "resources": lists}


GUARANTEED_RESOURCES: JsonObject = {side: {"cpu": "1", "memory": "1Gi"} for side in ("limits", "requests")}


def test_cgroup_values() -> None:
    limited = container_with_resources(
        limits={"cpu": "500m", "memory": "64Mi"}, requests={"cpu": "250m", "memory": "32Mi"}
    )
    pod = make_pod(containers=[limited])
    found = resources.container_resources(pod, limited, 1 << 30)
    assert (found.cpu_shares, found.cpu_quota_us, found.cpu_period_us) == (256, 50_000, 100_000)
    assert found.memory_limit_bytes == 64 << 20
    assert found.oom_score_adj == 1000 - 1000 * 32 // 1024
    assert resources.pod_limits(pod) == resources.PodCgroupLimits(256, 50_000, 64 << 20)
    assert resources.pod_limits(make_pod(containers=[limited, {"name": "b"}])) == resources.PodCgroupLimits(256, 0, 0)
    assert resources.cpu_shares(0) == 2 and resources.cpu_quota_us(1) == 1000
    assert resources.oom_score(make_pod(), {"name": "main"}, 1 << 30) == 1000


def test_container_without_limits_inherits_pod_level_limits() -> None:
    """This follows upstream's `getMemoryLimit` and `getCPULimit`. The JVM and Go size themselves by the container's
    cgroup.
    """
    own = {"limits": {"cpu": "1", "memory": "512Mi"}, "requests": {"cpu": "500m", "memory": "256Mi"}}
    bare, limited = {"name": "bare"}, container_with_resources(limits={"memory": "64Mi"})
    pod = make_pod(containers=[bare, limited], resources=own)
    found = resources.container_resources(pod, bare, 1 << 30)
    assert (found.cpu_shares, found.cpu_quota_us, found.memory_limit_bytes) == (1024, 100_000, 512 << 20)
    assert resources.container_resources(pod, limited, 1 << 30).memory_limit_bytes == 64 << 20
    assert (
        resolve_resource_field_ref(pod, {"resource": "limits.memory", "divisor": "1Mi"}, "bare", {"memory": "8Gi"})
        == "512"
    )
    assert resolve_resource_field_ref(pod, {"resource": "limits.cpu"}, "main", {"cpu": "4"}) == "1"


def test_oom_score_adjustments() -> None:
    """This follows upstream's `GetContainerOOMScoreAdjust`, on a node with 1000 MiB."""
    node = 1000 << 20
    small, large = (
        container_with_resources(requests={"memory": "100Mi"}),
        {**container_with_resources(requests={"memory": "300Mi"}), "name": "large"},
    )
    side = {"name": "side", "restartPolicy": "Always"}
    pod = make_pod(containers=[small, large], initContainers=[side])
    assert [resources.oom_score(pod, item, node) for item in (small, large, side)] == [900, 700, 900]
    always = {**small, "restartPolicy": "Always"}
    assert resources.oom_score(make_pod(containers=[large, always]), always, node) == 900, "no sidecar"
    shared = make_pod(containers=[small, {"name": "bare"}], resources={"requests": {"memory": "500Mi"}})
    assert resources.oom_score(shared, small, node) == 1000 - 100 - (500 - 100) // 2
    assert resources.oom_score(shared, {"name": "bare"}, node) == 1000 - (500 - 100) // 2
    assert (
        resources.oom_score(
            make_pod(containers=[container_with_resources(**GUARANTEED_RESOURCES)]),
            container_with_resources(**GUARANTEED_RESOURCES),
            node,
        )
        == -997
    )


def test_a_pods_request_counts_sidecars_and_the_greatest_init_container() -> None:
    inits = [
        {**container_with_resources(requests={"cpu": "100m"}), "name": "side", "restartPolicy": "Always"},
        {**container_with_resources(requests={"cpu": "2"}), "name": "init"},
    ]
    pod = make_pod(
        containers=[container_with_resources(requests={"cpu": "1"})], initContainers=inits, overhead={"cpu": "50m"}
    )
    assert resources.pod_total_nano(pod, "cpu") == (2100 + 50) * 10**6
    pod["spec"]["resources"] = {"requests": {"cpu": "3"}}
    assert resources.pod_total_nano(pod, "cpu") == 3050 * 10**6
