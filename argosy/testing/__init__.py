"""Real clusters in pytest: the plugin with its `cluster` fixture, and the `Cluster` it gives.

    def test_my_operator(cluster):
        cluster.kubectl("apply", "-f", "operator.yaml")
        cluster.wait("deployment/operator", "condition=Available")

A cluster is a real one: `argosy up` in namespaces of its own, without an uplink, stopped and removed at the end of
the test session even when tests fail. `Cluster.start` gives further ones. Without root it is `argosy up --api-only`,
whose nodes only pretend to run containers; what needs real ones fails there, or is skipped where that is asked for.

pytest finds hooks and fixtures by their names here, in every project that has Argosy installed. So what a test
without a cluster does not need is loaded later.
"""

from argosy.testing.clusters import Cluster, Process
from argosy.testing.commands import BRIEF, Spawned, run
from argosy.testing.failures import CommandFailed, NoContainers, NotSo
from argosy.testing.fixtures import _containers, cluster, cluster_flags, cluster_kubectl, heal_faults
from argosy.testing.options import pytest_addoption, pytest_load_initial_conftests
from argosy.testing.reports import pytest_configure

__all__ = [
    "BRIEF",
    "Cluster",
    "CommandFailed",
    "NoContainers",
    "NotSo",
    "Process",
    "Spawned",
    "_containers",
    "cluster",
    "cluster_flags",
    "cluster_kubectl",
    "heal_faults",
    "pytest_addoption",
    "pytest_configure",
    "pytest_load_initial_conftests",
    "run",
]
