"""Test the diagnosis of the pods and the Deployment that stand for Argosy's own processes."""

from __future__ import annotations

from argosy.deploy.spec.cluster import ClusterConfig
from argosy.deploy.spec.processes import ProcessSpec
from argosy.deploy.supervisor.components import objects
from argosy.deploy.supervisor.components.objects import ProcessHealth
from tests.unit.argosy.why.objects import causes_of, explain_first, timestamp_ago


def dns_pod(problem: str) -> dict:
    pod, now = objects.build_pod(ClusterConfig(name="a"), ProcessSpec("dns-1", "dns", ())), timestamp_ago(1)
    health = ProcessHealth("10.77.2.1", problem, now, 1, "signal SIGKILL", now)
    return {**pod, "status": objects.build_pod_status(pod, health, now)}


def test_only_the_process_decides_although_the_node_and_the_replicaset_are_missing() -> None:
    deployment = objects.build_workload("coredns")
    assert explain_first(dns_pod("")).is_healthy
    assert explain_first(deployment, dns_pod("")).is_healthy
    assert causes_of(explain_first(dns_pod("is paused"))) == ["the process dns-1 is paused"]
    assert causes_of(explain_first(deployment, dns_pod("is paused"))) == ["the process dns-1 is paused"]
