"""Test that KEDA's manifests and upstream-style Helm charts coexist with Argosy's built-in autoscaling.
The small test charts install what the KEDA and metrics-server charts do: an APIService, a CRD and a Lease.
"""

import json
import os
import subprocess
import sysconfig
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from argosy._kube.objects import conditions, meta
from argosy.testing import Cluster

WHOLE_YEAR = {"timezone": "UTC", "start": "0 0 1 1 *", "end": "59 23 31 12 *", "desiredReplicas": "2"}


@pytest.fixture(scope="module")
def small(cluster_kubectl: str) -> Iterator[Cluster]:
    if os.geteuid() != 0:
        pytest.skip("a real cluster needs root")
    flags = ["--flag", "autoscaler:--keda-scaling", "--flag", "metrics:--metric-resolution=2"]
    running = Cluster.start(nodes=1, stores=1, flags=flags, kubectl=cluster_kubectl)
    try:
        yield running
    finally:
        running.stop()


def run_helm(cluster: Cluster, *arguments: str) -> str:
    done = subprocess.run(
        [f"{sysconfig.get_path('scripts')}/helm", *arguments],
        env={**os.environ, "KUBECONFIG": str(cluster.kubeconfig)},
        capture_output=True, text=True, timeout=60, check=False,
    )  # fmt: skip
    assert done.returncode == 0, done.stderr
    return done.stdout


def write_chart(folder: Path, name: str, *objects: dict) -> str:
    (folder / name / "templates").mkdir(parents=True)
    (folder / name / "Chart.yaml").write_text(yaml.safe_dump({"apiVersion": "v2", "name": name, "version": "1.0.0"}))
    (folder / name / "templates" / "all.yaml").write_text(yaml.safe_dump_all(objects))
    return str(folder / name)


def api_service(group: str, service: str) -> dict:
    reference = {"name": service, "namespace": "default"}
    spec = {"group": group, "version": "v1beta1", "groupPriorityMinimum": 100, "versionPriority": 100}
    return {
        "apiVersion": "apiregistration.k8s.io/v1",
        "kind": "APIService",
        "metadata": {"name": f"v1beta1.{group}"},
        "spec": {**spec, "service": reference, "insecureSkipTLSVerify": True},
    }


def has_metrics(cluster: Cluster) -> bool:
    return "node-1" in cluster.kubectl_result("top", "nodes").stdout


def test_chart_replaces_the_metrics_server_until_uninstalled(small: Cluster, tmp_path: Path) -> None:
    small.eventually(lambda: has_metrics(small), what="metrics of nodes")
    small.wait("apiservice/v1beta1.metrics.k8s.io", "condition=Available")
    made = write_chart(tmp_path, "metrics-server", api_service("metrics.k8s.io", "metrics-server"))
    run_helm(small, "install", "metrics-server", made)
    small.eventually(lambda: not has_metrics(small), what="the chart's server, which is none")
    run_helm(small, "uninstall", "metrics-server")
    small.eventually(lambda: has_metrics(small), what="metrics of nodes again")


def test_scaled_job_creates_jobs_that_are_deleted_with_it(small: Cluster) -> None:
    container = {"name": "main", "image": "busybox:1.35", "command": ["true"]}
    spec = {
        "jobTargetRef": {"backoffLimit": 2, "template": {"spec": {"containers": [container]}}},
        "rollout": {"strategy": "gradual"},
        "triggers": [{"type": "cron", "metadata": WHOLE_YEAR}],
    }
    small.eventually(lambda: small.kubectl_result("get", "scaledjobs").returncode == 0, what="KEDA's kinds")
    small.apply({"apiVersion": "keda.sh/v1alpha1", "kind": "ScaledJob", "metadata": {"name": "work"}, "spec": spec})
    small.wait("scaledjob/work", "condition=Active")
    small.kubectl("wait", "jobs", "--all", "--for=condition=Complete", "--timeout=120s")
    assert small.kubectl("get", "jobs", "-o", "jsonpath={.items[*].spec.backoffLimit}").startswith("2 2")
    small.delete("scaledjob", "work")
    small.eventually(lambda: not small.kubectl("get", "jobs", "-o", "name"), what="its Jobs to go")


def test_kedas_manifests_apply_and_its_chart_installs(small: Cluster, tmp_path: Path) -> None:
    container = {"name": "main", "image": "busybox:1.35", "command": ["sleep", "1d"]}
    template = {"metadata": {"labels": {"app": "worker"}}, "spec": {"containers": [container]}}
    spec = {"replicas": 0, "selector": {"matchLabels": {"app": "worker"}}, "template": template}
    metadata = {"name": "worker", "namespace": "default"}
    trigger = {"type": "cron", "metadata": WHOLE_YEAR}
    scaled = {
        "apiVersion": "keda.sh/v1alpha1",
        "kind": "ScaledObject",
        "metadata": metadata,
        "spec": {"scaleTargetRef": {"name": "worker"}, "pollingInterval": 1, "triggers": [trigger]},
    }
    small.eventually(
        lambda: small.kubectl_result("get", "scaledobjects.keda.sh").returncode == 0, what="KEDA's kinds"
    )
    small.apply({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": spec}, scaled)
    small.wait("scaledobject/worker", "condition=Active")
    replicas = "{.spec.replicas}"
    small.wait("deployment/worker", f"jsonpath={replicas}=2")
    small.wait("hpa/keda-hpa-worker", "condition=ScalingActive")

    definition = json.loads(small.kubectl("get", "crd", "scaledobjects.keda.sh", "-o", "json"))
    theirs = {
        "apiVersion": definition["apiVersion"],
        "kind": definition["kind"],
        "metadata": {
            "name": meta.name(definition),
            "annotations": {"controller-gen.kubebuilder.io/version": "v0.20.1"},
        },
        "spec": definition["spec"],
    }
    theirs["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["description"] = "KEDA's own"
    made = write_chart(tmp_path, "keda", theirs, api_service("external.metrics.k8s.io", "keda-metrics"))
    run_helm(small, "install", "keda", made, "--namespace", "keda", "--create-namespace")
    small.kubectl("patch", "scaledobject", "worker", "--type=merge", "-p", '{"spec":{"minReplicaCount":3}}')
    small.eventually(
        lambda: small.kubectl("get", "deployment", "worker", "-o", f"jsonpath={replicas}") == "3",
        what="the object to be served by KEDA's definition, while nobody else does",
    )
    found = small.get("scaledobject", "worker")
    assert conditions.is_true(found, "Ready")
