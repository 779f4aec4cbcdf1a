"""Test on Kubernetes 1.37 that an HPA scales to zero and back on a real Prometheus's metric."""

import json
from collections.abc import Iterator
from pathlib import Path

import pytest

from argosy.testing import Cluster
from tests.e2e.autoscaling.test_pods import NAMESPACE, SLEEP, build_hpa, condition, deployment, start_prometheus

CONFIG = f"""
global: {{scrape_interval: 1s}}
scrape_configs:
- job_name: queue
  metrics_path: /metrics.txt
  static_configs: [{{targets: ["queue.{NAMESPACE}.svc:80"], labels: {{namespace: {NAMESPACE}, queue: mail}}}}]
"""


@pytest.fixture
def newest(cluster_kubectl: str) -> Iterator[Cluster]:
    flags = ["--stores", "1", "--flag", "autoscaler:--horizontal-pod-autoscaler-sync-period=1"]
    cluster = Cluster.start(nodes=1, kubernetes_version="1.37", flags=flags, kubectl=cluster_kubectl)
    yield cluster
    cluster.stop()


def test_hpa_scales_to_zero_and_back(newest: Cluster, tmp_path: Path) -> None:
    def set_queue_length(length: int) -> None:
        script = f"echo queue_length {length} > /tmp/new && mv /tmp/new /tmp/metrics.txt"
        newest.exec("queue", "sh", "-c", script, namespace=NAMESPACE)

    def workers() -> list[str]:
        return [pod["status"]["phase"] for pod in newest.get("pods", "-n", NAMESPACE, "-l", "app=worker")["items"]]

    newest.kubectl("create", "namespace", NAMESPACE)
    newest.wait("serviceaccount/default", "create", "-n", NAMESPACE)
    serve = ("--port=80", "--expose", "--", "httpd", "-f", "-h", "/tmp")
    newest.kubectl("run", "queue", "-n", NAMESPACE, "--image=busybox:1.35", *serve)
    newest.wait("pod/queue", "condition=Ready", "-n", NAMESPACE)
    set_queue_length(0)
    start_prometheus(newest, tmp_path, CONFIG, "")

    source = {"metric": {"name": "queue_length"}, "target": {"type": "AverageValue", "averageValue": "10"}}
    hpa = build_hpa("worker", {"type": "External", "external": source})
    hpa["spec"] |= {"minReplicas": 0, "behavior": {"scaleDown": {"stabilizationWindowSeconds": 0}}}
    newest.apply(deployment("worker", *SLEEP), hpa)
    newest.wait("hpa/worker", "condition=ScaledToZero", "-n", NAMESPACE)
    newest.eventually(workers, equals=[])
    set_queue_length(15)
    newest.eventually(workers, equals=["Running"] * 2)
    assert condition(newest, "worker", "ScaledToZero")["status"] == "False"

    assert newest.get("node", "node-1")["status"]["nodeInfo"]["runningInUserNamespace"] is False
    for version in ("v1", "v1beta1"):
        newest.wait(f"apiservice/{version}.metrics.k8s.io", "condition=Available")
        usage = json.loads(newest.kubectl("get", "--raw", f"/apis/metrics.k8s.io/{version}/nodes"))
        assert {usage["apiVersion"], usage["items"][0]["apiVersion"]} == {f"metrics.k8s.io/{version}"}
    theirs = json.dumps({"spec": {"service": {"name": "metrics-server"}}})
    newest.kubectl("patch", "apiservice/v1beta1.metrics.k8s.io", "--type=merge", "-p", theirs)
    newest.wait("apiservice/v1.metrics.k8s.io", "delete")
    newest.kubectl("delete", "apiservice/v1beta1.metrics.k8s.io", "--wait=false")
    newest.wait("apiservice/v1.metrics.k8s.io", "create")
