"""Tests `argosy upgrade`: the order of its steps, blocked drains, resuming, and what it does to stored objects."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from argosy._kube import versions
from argosy.testing import Cluster, CommandFailed
from tests.root import ROOT

TEMPLATE = {
    "metadata": {"labels": {"app": "web"}},
    "spec": {
        "terminationGracePeriodSeconds": 0,
        "containers": [{"name": "main", "image": "busybox:1.35", "command": ["sleep", "10000"]}],
    },
}


def workload(kind: str) -> dict:
    template = {**TEMPLATE, "metadata": {"labels": {"app": kind.lower()}}}
    spec = {"selector": {"matchLabels": template["metadata"]["labels"]}, "template": template}
    return {"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": kind.lower()}, "spec": spec}


def describe_nodes(cluster: Cluster) -> list[tuple[str, bool]]:
    """Return each node's version and whether it is cordoned."""
    nodes = cluster.get("nodes")["items"]
    return [(node["status"]["nodeInfo"]["kubeletVersion"], "unschedulable" in node["spec"]) for node in nodes]


def list_objects(cluster: Cluster) -> dict[str, dict]:
    """Return every object of the default namespace that lasts, by UID."""
    names = set(cluster.kubectl("api-resources", "--verbs=list", "--namespaced", "-oname").split())
    items = json.loads(cluster.kubectl("get", ",".join(names - {"events", "events.events.k8s.io"}), "-ojson"))[
        "items"
    ]
    return {item["metadata"]["uid"]: item for item in items}


def test_objects_open_on_every_later_version_and_no_rollout_starts(tmp_path: Path, cluster_kubectl: str) -> None:
    (tmp_path / "home").mkdir()
    cluster = Cluster(f"upgraded-{os.getpid()}", tmp_path / "home/kubeconfig", cluster_kubectl)
    kinds = ("Deployment", "StatefulSet", "DaemonSet")
    try:
        cluster.argosy("up", "--api-only", "--hollow-nodes=1", "--kubernetes-version", versions.VERSIONS[0])
        cluster.apply(*map(workload, kinds))
        cluster.kubectl("apply", "-f", ROOT / "deploy/examples/crontabs.yaml")
        cluster.kubectl("create", "secret", "generic", "known", "--from-literal=a=b")
        cluster.kubectl("create", "cronjob", "never", "--image=job", "--schedule=0 0 30 2 *")
        cluster.kubectl("create", "job", "once", "--from=cronjob/never")
        cluster.kubectl("expose", "deployment/deployment", "--port=80")
        cluster.eventually(
            lambda: len(cluster.get("pods", "--field-selector=status.phase!=Pending")["items"]), equals=4
        )
        before = list_objects(cluster)
        for version in versions.VERSIONS[1:]:
            cluster.upgrade(version)
            assert describe_nodes(cluster) == [(f"v{version}.0", False)]
        # A controller has compared its revisions with the template once it has seen a new generation.
        for kind in kinds:
            name = f"{kind.lower()}/{kind.lower()}"
            cluster.kubectl("patch", name, "-p", '{"spec": {"revisionHistoryLimit": 5}}')
            cluster.kubectl("rollout", "status", name)
        cluster.kubectl("annotate", "all,controllerrevisions", "--all", "still=writable")
        after = list_objects(cluster)
        assert {uid: item["kind"] for uid, item in after.items()} == {
            uid: item["kind"] for uid, item in before.items()
        }
        assert all(after[uid].get("data") == item.get("data") for uid, item in before.items())
    finally:
        cluster.stop()


def test_nodes_follow_the_control_plane_and_a_blocked_or_killed_upgrade_resumes(cluster_kubectl: str) -> None:
    cluster = Cluster.start(nodes=2, stores=1, kubernetes_version="1.35", kubectl=cluster_kubectl)
    try:
        cluster.kubectl("cordon", "node-1")
        cluster.apply(workload("Deployment"), workload("DaemonSet"))
        cluster.kubectl("create", "pdb", "keeper", "--selector=app=deployment", "--min-available=1")
        cluster.wait("deployment/deployment", "condition=Available")
        cluster.apply({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "lonely"}, "spec": TEMPLATE["spec"]})
        cluster.wait("pod/lonely", "condition=Ready")
        with pytest.raises(CommandFailed, match="pod default/lonely, which no controller replaces"):
            cluster.upgrade("1.36")
        assert json.loads(cluster.kubectl("get", "--raw=/version"))["gitVersion"] == "v1.35.0"

        command = [sys.executable, "-m", "argosy.cli", "upgrade", "--kubernetes-version=1.36", "--name", cluster.name]
        with subprocess.Popen([*command, "--accept-loss"]) as upgrading:
            try:
                cluster.eventually(lambda: describe_nodes(cluster), equals=[("v1.36.0", True), ("v1.35.0", True)])
                assert "another command is upgrading" in cluster.argosy("upgrade", *command[4:5], check=False)
            finally:
                upgrading.kill()
        for blocked in ("status", "node add", "why"):
            assert "--accept-loss` was interrupted" in cluster.argosy(blocked, check=False)
        with pytest.raises(CommandFailed, match=r"node-2.*disruption budget.*keeper"):
            cluster.upgrade("1.36", drain_timeout_s=5, accept_loss=True)
        assert "the former version: node-2" in cluster.argosy("status")
        assert json.loads(cluster.kubectl("get", "--raw=/version"))["gitVersion"] == "v1.36.0"
        assert describe_nodes(cluster) == [("v1.36.0", True), ("v1.35.0", False)]

        cluster.kubectl("delete", "pdb", "keeper")
        cluster.upgrade("1.36")
        assert describe_nodes(cluster) == [("v1.36.0", True), ("v1.36.0", False)]
        cluster.wait("deployment/deployment", "condition=Available")
        cluster.kubectl("rollout", "status", "daemonset/daemonset")
        assert "already has Kubernetes 1.36" in cluster.argosy("upgrade", "--kubernetes-version=1.36")
    finally:
        cluster.stop()
