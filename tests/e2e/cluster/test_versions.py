"""Tests that a cluster's components work together on an emulated Kubernetes version."""

import json

from argosy.testing import Cluster


def test_components_work_without_the_apis_that_1_33_lacks(cluster_kubectl: str) -> None:
    flags = ["--feature-gates", "DeploymentReplicaSetTerminatingReplicas=true"]
    cluster = Cluster.start(
        api_only=True, nodes=1, kubernetes_version="v1.33.4", flags=flags, kubectl=cluster_kubectl
    )
    try:
        cluster.kubectl("create", "quota", "pods", "--hard=pods=5")
        cluster.kubectl("wait", "quota/pods", "--for=jsonpath={.status.hard.pods}=5", "--timeout=100s")
        cluster.kubectl("create", "deployment", "web", "--image=web")
        cluster.kubectl("rollout", "status", "deployment/web")
        items = json.loads(cluster.kubectl("get", "nodes,deployments,pods", "-o", "json"))["items"]
        node, deployment, pod = (item["status"] for item in items)
        assert node["nodeInfo"]["kubeletVersion"] == "v1.33.0"
        assert deployment["terminatingReplicas"] == 0
        assert "observedGeneration" not in pod
    finally:
        cluster.stop()
