"""Tests that a cluster's components work together on an emulated Kubernetes version, and that gates change."""

import base64
import json
import os
from pathlib import Path

from argosy.testing import Cluster
from tests.e2e import earlier_features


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


def test_an_older_cluster_keeps_its_features_until_their_gates_change(tmp_path: Path, cluster_kubectl: str) -> None:
    (tmp_path / "home").mkdir()
    cluster = Cluster(f"gates-{os.getpid()}", tmp_path / "home/kubeconfig", cluster_kubectl)
    file, backup, switch = cluster.state / "cluster.json", str(tmp_path / "backup"), "MaxUnavailableStatefulSet=false"
    try:
        cluster.argosy("up", "--api-only")
        assert earlier_features.probe(cluster) == {"maxUnavailable": False, "v2beta1": False}
        cluster.argosy("stop")
        saved = json.loads(file.read_bytes())
        del saved["kubernetes_version"], saved["feature_gates"], saved["created_by"]
        file.write_text(json.dumps(saved))
        cluster.argosy("up")
        assert json.loads(file.read_bytes())["created_by"] == "0.4.0"
        assert "run `argosy stop" in cluster.argosy("up", "--feature-gates", switch, check=False)
        assert earlier_features.probe(cluster) == {"maxUnavailable": True, "v2beta1": True}

        cluster.argosy("stop")
        cluster.argosy("start", "--feature-gates", switch)
        assert earlier_features.probe(cluster) == {"maxUnavailable": False, "v2beta1": True}

        cluster.argosy("backup", backup)
        cluster.argosy("down")
        assert "Unknown" in cluster.argosy("restore", backup, "--feature-gates=Unknown=true", check=False)
        assert not cluster.state.exists()
        cluster.argosy("restore", backup, "--feature-gates=MaxUnavailableStatefulSet=true")
        assert earlier_features.probe(cluster) == {"maxUnavailable": True, "v2beta1": True}
    finally:
        cluster.stop()


def test_migration_encrypts_secrets_with_the_new_key(tmp_path: Path, cluster_kubectl: str) -> None:
    file = tmp_path / "encryption.json"

    def use_keys(*names: str) -> None:
        keys = [{"name": name, "secret": base64.b64encode(name.encode().ljust(32)).decode()} for name in names]
        resources = [{"resources": ["secrets"], "providers": [{"aesgcm": {"keys": keys}}]}]
        kind = {"apiVersion": "apiserver.config.k8s.io/v1", "kind": "EncryptionConfiguration"}
        file.write_text(json.dumps({**kind, "resources": resources}))

    def restart_with_keys(*names: str) -> None:
        cluster.argosy("stop")
        use_keys(*names)
        cluster.argosy("start")

    use_keys("old")
    (tmp_path / "home").mkdir()
    cluster = Cluster(f"migration-{os.getpid()}", tmp_path / "home/kubeconfig", cluster_kubectl)
    try:
        flag = f"apiserver:--encryption-provider-config={file}"
        cluster.argosy("up", "--api-only", "--kubernetes-version", "1.37", "--flag", flag)
        cluster.kubectl("create", "secret", "generic", "kept", "--from-literal=a=b")
        restart_with_keys("new", "old")
        kind = {"apiVersion": "storagemigration.k8s.io/v1", "kind": "StorageVersionMigration"}
        spec = {"resource": {"group": "", "resource": "secrets"}}
        cluster.apply({**kind, "metadata": {"name": "secrets"}, "spec": spec})
        cluster.wait("storageversionmigration/secrets", "condition=Succeeded")
        restart_with_keys("new")
        assert cluster.get("secret", "kept")["data"] == {"a": "Yg=="}
    finally:
        cluster.stop()
