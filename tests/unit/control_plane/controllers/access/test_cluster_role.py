"""Tests for ClusterRole aggregation, against the real API server."""

from argosy._kube.objects.types import JsonObject
from tests.support.scene import scene
from tests.unit.control_plane.controllers.cluster import Cluster, run


def cluster_role(name: str, verbs: list[str], **labels: str) -> JsonObject:
    rules = [{"apiGroups": ["example.com"], "resources": ["things"], "verbs": verbs}]
    metadata = {"name": name, "labels": labels}
    return {"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole", "metadata": metadata, "rules": rules}


@scene(run)
async def test_aggregated_cluster_roles_track_the_selected_roles(cluster: Cluster) -> None:
    roles = "clusterroles.rbac.authorization.k8s.io"
    cluster.start_controllers("clusterrole-aggregation-controller")
    whole = cluster_role("whole", [])
    whole["rules"] = []
    whole["aggregationRule"] = {"clusterRoleSelectors": [{"matchLabels": {"to-whole": "yes"}}]}
    await cluster.create(roles, whole)
    await cluster.create(roles, cluster_role("b", ["get"], **{"to-whole": "yes"}))
    await cluster.create(roles, cluster_role("a", ["list"], **{"to-whole": "yes"}))
    await cluster.create(roles, cluster_role("c", ["delete"]))
    await cluster.settle()

    async def verbs() -> list[str]:
        found = await cluster.get(roles, "whole")
        assert found is not None
        return [verb for rule in found.get("rules") or [] for verb in rule["verbs"]]

    assert await verbs() == ["list", "get"]
    await cluster.patch(roles, "a", {"metadata": {"labels": {"to-whole": None}}})
    await cluster.settle()
    assert await verbs() == ["get"]
    await cluster.delete(roles, "b")
    await cluster.settle()
    assert await verbs() == []
    admin = await cluster.get(roles, "admin")
    assert admin is not None and len(admin["rules"]) > 10
