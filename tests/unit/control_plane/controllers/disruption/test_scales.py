"""Tests for finding the desired replica count of a pod owner of any kind."""

import pytest

from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject
from tests.support.scene import scene
from tests.unit.control_plane.controllers.cluster import Cluster, run
from tests.unit.control_plane.controllers.disruption.test_controller import RUNNING, make_pdb, status
from tests.unit.control_plane.controllers.world import pod, template

PDBS = "poddisruptionbudgets.policy"


async def create_owned_pods(cluster: Cluster, owner: JsonObject, *names: str, ready: bool = True) -> None:
    """Create running pods controlled by `owner`."""
    for name in names:
        made = pod(name, node="a", metadata={"ownerReferences": [meta.owner_reference(owner)]})
        await cluster.create("pods", made)
        await cluster.patch(
            "pods", f"default/{name}", {"status": RUNNING if ready else {"phase": "Running"}}, "status"
        )


@pytest.mark.parametrize("kind", ["StatefulSet", "ReplicationController"])
@scene(run)
async def test_pdb_uses_the_scale_of_statefulsets_and_replication_controllers(cluster: Cluster, *, kind: str) -> None:
    core = kind == "ReplicationController"
    resource = "replicationcontrollers" if core else "statefulsets.apps"
    cluster.start_controllers("disruption-controller")
    await cluster.settle(1)
    labels = {"app": "web"}
    owner = await cluster.create(
        resource,
        {
            "apiVersion": "v1" if core else "apps/v1", "kind": kind,
            "metadata": {"name": "web", "namespace": "default"},
            "spec": {
                "replicas": 4, "template": template(),
                "selector": labels if core else {"matchLabels": labels},
                **({} if core else {"serviceName": "web"}),
            },
        },
    )  # fmt: skip
    await create_owned_pods(cluster, owner, "web-0", "web-1", "web-2")
    await cluster.create(PDBS, make_pdb(maxUnavailable=2))
    await cluster.settle(5)
    found = await status(cluster)
    assert (found["expectedPods"], found["desiredHealthy"], found["disruptionsAllowed"]) == (4, 2, 1)
    await cluster.patch(resource, "default/web", {"spec": {"replicas": 3}})
    await cluster.settle(5)
    found = await status(cluster)
    assert (found["expectedPods"], found["desiredHealthy"], found["disruptionsAllowed"]) == (3, 1, 2)


def rollout_crd() -> JsonObject:
    replicas = {"type": "object", "properties": {"replicas": {"type": "integer"}}}
    version = {
        "name": "v1", "served": True, "storage": True,
        "schema": {"openAPIV3Schema": {"type": "object", "properties": {"spec": replicas, "status": replicas}}},
        "subresources": {
            "status": {}, "scale": {"specReplicasPath": ".spec.replicas", "statusReplicasPath": ".status.replicas"},
        },
    }  # fmt: skip
    names = {"plural": "rollouts", "singular": "rollout", "kind": "Rollout", "listKind": "RolloutList"}
    return {
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": "rollouts.example.com"},
        "spec": {"group": "example.com", "scope": "Namespaced", "names": names, "versions": [version]},
    }  # fmt: skip


@scene(run)
async def test_pdb_uses_the_scale_subresource_of_a_custom_owner(cluster: Cluster) -> None:
    cluster.start_controllers("disruption-controller")
    await cluster.create("customresourcedefinitions.apiextensions.k8s.io", rollout_crd())
    await cluster.settle(5)
    rollout = {
        "apiVersion": "example.com/v1", "kind": "Rollout", "metadata": {"name": "web", "namespace": "default"},
        "spec": {"replicas": 5},
    }  # fmt: skip
    owner = await cluster.create("rollouts.example.com", rollout)
    await create_owned_pods(cluster, owner, "a", "b", "c", "d")
    await cluster.create(PDBS, make_pdb(minAvailable="60%"))
    await cluster.settle(5)
    found = await status(cluster)
    assert (found["expectedPods"], found["desiredHealthy"], found["disruptionsAllowed"]) == (5, 3, 1)


@scene(run)
async def test_pdb_reports_that_jobs_have_no_scale_subresource(cluster: Cluster) -> None:
    cluster.start_controllers("disruption-controller")
    await cluster.settle(1)
    spec = {"restartPolicy": "Never", "containers": [{"name": "c", "image": "i:1"}]}
    owner = await cluster.create(
        "jobs.batch",
        {
            "apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "web", "namespace": "default"},
            "spec": {"template": {"spec": spec}},
        },
    )  # fmt: skip
    await create_owned_pods(cluster, owner, "a", "b")
    await cluster.create(PDBS, make_pdb(maxUnavailable=1))
    await cluster.settle(5)
    assert (await status(cluster)).get("disruptionsAllowed", 0) == 0
    [message] = await cluster.events("CalculateExpectedPodCountFailed")
    assert message.endswith("jobs.batch does not implement the scale subresource")
    await cluster.patch(PDBS, "default/web", {"spec": {"maxUnavailable": None, "minAvailable": 1}})
    await cluster.settle(5)
    assert (await status(cluster))["disruptionsAllowed"] == 1, "a number needs no scale"
