"""Tests for the pod garbage collector, which deletes pods that nothing else cleans up."""

from argosy._base import component_pods
from argosy._kube.objects import conditions, meta
from tests.support.scene import scene
from tests.unit.control_plane.controllers.cluster import Cluster, run
from tests.unit.control_plane.controllers.world import pod

POD_GC = "pod-garbage-collector-controller"


@scene(run)
async def test_excess_terminated_orphaned_and_stuck_pods_are_collected(cluster: Cluster) -> None:
    cluster.start_controllers(POD_GC, terminated_pod_gc_threshold=2)
    await cluster.settle(1)
    node = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "there"}, "spec": {}}
    await cluster.create("nodes", node)
    for name, where in (("lost", "gone"), ("fine", "there"), ("stuck", "there")):
        await cluster.create("pods", pod(name, node=where))
    for number in range(4):
        await cluster.create("pods", pod(f"done-{number}", node="there"))
        await cluster.patch("pods", f"default/done-{number}", {"status": {"phase": "Succeeded"}}, "status")
        await cluster.settle(1)
    await cluster.delete("pods", "default/stuck")
    await cluster.settle(30)
    left = sorted(meta.name(each) for each in await cluster.list("pods"))
    assert left == ["done-2", "done-3", "fine", "lost", "stuck"]
    await cluster.settle(60)
    left = sorted(meta.name(each) for each in await cluster.list("pods"))
    assert left == ["done-2", "done-3", "fine", "stuck"]
    taint = {"key": "node.kubernetes.io/out-of-service", "effect": "NoExecute"}
    await cluster.patch("nodes", "there", {"spec": {"taints": [taint]}})
    await cluster.settle(60)
    left = sorted(meta.name(each) for each in await cluster.list("pods"))
    assert left == ["done-2", "done-3", "fine"]


@scene(run)
async def test_pod_on_a_deleted_node_fails_with_a_disruption_target_condition(cluster: Cluster) -> None:
    cluster.start_controllers(POD_GC)
    await cluster.settle(1)
    await cluster.create("pods", pod("lost", node="gone", metadata={"finalizers": ["example.com/hold"]}))
    await cluster.settle(90)
    found = await cluster.get("pods", "default/lost")
    assert found is not None and found["status"]["phase"] == "Failed"
    target = conditions.get(found, "DisruptionTarget")
    assert target is not None
    assert (target["reason"], target["message"]) == ("DeletionByPodGC", "PodGC: node no longer exists")
    assert target["observedGeneration"] == 1


@scene(run)
async def test_pods_of_argosys_own_processes_are_kept_without_a_node(cluster: Cluster) -> None:
    cluster.start_controllers(POD_GC)
    await cluster.settle(1)
    for namespace in ("kube-system", "default"):
        await cluster.create("pods", pod("etcd", node=component_pods.NODE_NAME, metadata={"namespace": namespace}))
    await cluster.settle(90)
    assert [meta.key(each) for each in await cluster.list("pods")] == ["kube-system/etcd"]
