"""An unmodified kopf operator survives what it survives on kube-apiserver."""

import sys
from pathlib import Path

from argosy.testing import Cluster
from tests.e2e import namespaces

OPERATOR = Path(__file__).with_name("kopf_operator.py")


def test_a_kopf_operator_survives_an_api_server_restart(cluster: Cluster) -> None:
    namespaces.create(cluster, "kopf")
    command = (sys.executable, "-m", "kopf", "run", "--standalone", "--namespace=kopf", OPERATOR)
    with cluster.spawn(*command) as operator:

        def create_and_wait(name: str) -> None:
            cluster.kubectl("create", "configmap", name, "-n", "kopf")
            cluster.eventually(
                lambda: (
                    operator.process.poll() is not None
                    or "seen" in cluster.get("configmap", name, "-n", "kopf")["metadata"].get("labels", {})
                )
            )
            assert operator.process.poll() is None, operator.output()

        create_and_wait("before")
        # A write that the operator does not watch: the next API server cannot resume the operator's watch.
        cluster.kubectl("create", "secret", "generic", "unwatched", "-n", "kopf")
        old_pid = cluster.processes()["apiserver-1"].pid
        cluster.chaos.restart("apiserver-1")
        cluster.eventually(lambda: cluster.processes()["apiserver-1"].pid not in (0, old_pid))
        cluster.eventually(lambda: cluster.kubectl_result("get", "--raw", "/readyz").returncode == 0)
        create_and_wait("after")
    cluster.kubectl("delete", "namespace", "kopf", "--wait=false")
