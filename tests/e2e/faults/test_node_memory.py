"""A pod that exhausts its node's memory is the one that pays for it, and the node stays up."""

import json
from collections.abc import Iterator

import pytest

from argosy.testing import Cluster

pytestmark = pytest.mark.soak
IMAGE = "busybox:1.35"


@pytest.fixture(scope="module")
def small(cluster_kubectl: str) -> Iterator[Cluster]:
    running = Cluster.start(nodes=1, stores=1, flags=["--node-memory=1Gi", "--no-uplink"], kubectl=cluster_kubectl)
    try:
        yield running
    finally:
        running.stop()


@pytest.mark.faults_may_lapse
def test_node_survives_a_stress_and_a_full_tmpfs(small: Cluster) -> None:
    kubelet = small.processes()["node-1/agent"].pid
    for name in ("stressed", "neighbor"):
        small.kubectl("run", name, f"--image={IMAGE}", "--", "sleep", "3600")
        small.wait(f"pod/{name}", "condition=Ready")
    small.argosy("chaos pod memory-stress", "stressed", "--size=1500M")
    small.eventually(lambda: "OOM killer" in small.get("podfaults")["items"][0]["status"]["lapses"][0]["reason"])
    small.delete("podfaults", "--all")
    assert small.get("pod/neighbor")["status"]["containerStatuses"][0]["restartCount"] == 0

    container = {
        "name": "main",
        "image": IMAGE,
        "command": ["sh", "-c", "cat /dev/zero >>/memory/file"],
        "resources": {"requests": {"cpu": "10m"}},
        "volumeMounts": [{"name": "memory", "mountPath": "/memory"}],
    }
    spec = {"containers": [container], "volumes": [{"name": "memory", "emptyDir": {"medium": "Memory"}}]}
    small.kubectl("run", "filler", f"--image={IMAGE}", f"--overrides={json.dumps({'spec': spec})}")
    small.wait("pod/filler", "jsonpath={.status.reason}=Evicted", timeout_s=180)
    assert small.get("pod/neighbor")["status"]["phase"] == "Running"
    assert small.processes()["node-1/agent"].pid == kubelet
