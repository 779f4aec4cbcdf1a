"""The crash sweep of `argosy check` and `argosy chaos test`: kill each in every kind of scenario, and heal.

Each is killed once its scenario has had an effect. tests/unit/deploy/faults/test_undo.py kills a run at every write.
"""

import contextlib
import json
import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from argosy._faults.check.planning import SCENARIOS
from argosy._kube.objects import meta
from argosy.deploy.spec.cluster import require_config
from argosy.deploy.spec.layout import Layout
from argosy.testing import Cluster
from tests.e2e.faults.test_check import SCRIPT, SERVER

PVC = {
    "metadata": {"name": "data"},
    "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}},
}
WORKLOAD = """
stored = {}
def write(server, key, value): stored.setdefault(key, []).append(value)
def read(server, key): return list(stored.get(key, ()))
"""
STEP = "--step=kubectl delete pod -l app=api"
LEAVING_NOTHING = (
    "burst",
    "without-faults",
    "idle-connections",
    "restart-all",
    "upgrade",
    "upgrade-from-released",
    "certificate-renewal",
    "cron-job-hangs",
)
"""The first three end with their process, and the others run only on the temporary cluster."""
KINDS = (
    "partition",
    "split",
    "power-cut",
    "delete",
    "kill",
    "pause",
    "skew-clock",
    "rolling-restart",
    "drain",
    "scale",
)


def build(kind: str, name: str, replicas: int, setup: str, spec: dict, **container: object) -> list[dict]:
    labels = {"app": name}
    probe = {"tcpSocket": {"port": 8080}, "periodSeconds": 1, "timeoutSeconds": 5}
    container |= {"name": name, "image": "busybox:1.35", "command": ["sh", "-c", SERVER.format(setup=setup)]}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [{"readinessProbe": probe, **container}]}}
    spec |= {"replicas": replicas, "selector": {"matchLabels": labels}, "template": template}
    service = {"selector": labels, "ports": [{"port": 80, "targetPort": 8080}]}
    return [
        {"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": name}, "spec": spec},
        {"apiVersion": "v1", "kind": "Service", "metadata": {"name": name}, "spec": service},
    ]


@contextlib.contextmanager
def open_shop(kubectl: str, **options: str) -> Iterator[Cluster]:
    cluster = Cluster.start(nodes=3, stores=1, node_disk="1Gi", kubectl=kubectl, **options)
    try:
        for number in (1, 2, 3):
            cluster.kubectl("label", "node", f"node-{number}", f"topology.kubernetes.io/zone=zone-{number}")
        mounts = [{"name": "data", "mountPath": "/data"}]
        setup = "echo tea | tee /data/rows > /tmp/www/index.html"
        cluster.apply(*build("StatefulSet", "db", 1, setup, {"volumeClaimTemplates": [PVC]}, volumeMounts=mounts))
        setup = 'printf "$SCRIPT" > /tmp/www/cgi-bin/index.cgi; chmod +x /tmp/www/cgi-bin/index.cgi'
        cluster.apply(*build("Deployment", "api", 3, setup, {}, env=[{"name": "SCRIPT", "value": SCRIPT}]))
        yield cluster
    finally:
        cluster.stop()


@pytest.fixture(scope="module")
def shop(cluster_kubectl: str) -> Iterator[Cluster]:
    with open_shop(cluster_kubectl) as cluster:
        yield cluster


def read_state(cluster: Cluster) -> dict[str, object]:
    """Return all that must be as before."""
    listed = cluster.kubectl("get", "deployments,statefulsets,nodes", "--show-managed-fields", "-o", "json")
    objects = json.loads(listed)["items"]
    state: dict[str, object] = {"faults": len(cluster.chaos.active()) + len(cluster.get("podfaults")["items"])}
    for obj in objects:
        entries = meta.metadata(obj)["managedFields"]
        owners = {each["manager"]: each["fieldsV1"]["f:spec"] for each in entries if "f:spec" in each["fieldsV1"]}
        state[meta.name(obj)] = meta.spec(obj), owners
    return state


def list_containers(cluster: Cluster) -> list[object]:
    pods = cluster.get("pods")["items"]
    return [(meta.is_deleting(each), meta.status(each).get("containerStatuses")) for each in pods]


def settle(cluster: Cluster) -> None:
    cluster.eventually(
        lambda: not any(meta.spec(each).get("taints") for each in cluster.get("nodes")["items"]), timeout_s=300
    )
    for workload in ("statefulset/db", "deployment/api"):
        cluster.kubectl("rollout", "status", workload, "--timeout=5m", timeout_s=320)
    cluster.eventually(lambda: not any(map(meta.is_deleting, cluster.get("pods")["items"])), timeout_s=120)


def kill_and_heal(cluster: Cluster, directory: Path, words: list[str], after: str, *, changes_spec: bool) -> None:
    """Kill a command once it has printed `after` and has disturbed the cluster."""
    settle(cluster)
    before, containers, log = read_state(cluster), list_containers(cluster), directory / "log"
    command = [sys.executable, "-m", "argosy.cli", *words, "--name", cluster.name]
    with log.open("w") as output:
        process = subprocess.Popen(command, stdout=output, stderr=output, cwd=directory, env=os.environ)

    def has_effect() -> bool:
        assert process.poll() is None, log.read_text()
        if after not in log.read_text():
            return False
        state = read_state(cluster)
        if changes_spec:
            return state | {"faults": 0} != before and ("fix" not in after or "preStop" in json.dumps(state))
        return state != before or list_containers(cluster) != containers

    try:
        cluster.eventually(has_effect, timeout_s=500)
    finally:
        process.kill()
        process.wait()
    for asking in ("status", "doctor"):
        asked = [sys.executable, "-m", "argosy.cli", asking, "--name", cluster.name]
        assert "was killed, and has left" in subprocess.run(asked, capture_output=True, text=True, check=False).stdout
    assert "Undid" in str(cluster.argosy("chaos heal", "--no-must-hit", timeout_s=300))
    # An upgrade of Kubernetes goes on by itself, and has its own nodes to uncordon.
    cluster.eventually(lambda: not require_config(Layout(cluster.name)).former_version_nodes, timeout_s=300)
    settle(cluster)
    cluster.eventually(lambda: read_state(cluster), equals=before)
    assert "argosy-runs" not in map(meta.name, cluster.get("configmaps", "-n", "kube-system")["items"])


@pytest.mark.timeout(900)
@pytest.mark.parametrize(
    "scenario",
    [
        pytest.param(each, marks=() if each == "scale-down" else pytest.mark.soak)
        for each in (*SCENARIOS, "trial")
        if each not in LEAVING_NOTHING
    ],
)
def test_a_killed_check_is_undone(shop: Cluster, tmp_path: Path, scenario: str) -> None:
    words = [
        "check",
        "deployment/api",
        "--request=GET service/api/",
        f"--only={scenario.replace('trial', 'rollout')}",
    ]
    words += [STEP] if scenario == "step" else []
    changes_spec = scenario in ("scale-down", "rollout", "drain", "trial")
    kill_and_heal(
        shop, tmp_path, words, "Trying a fix" if scenario == "trial" else "[1/1]", changes_spec=changes_spec
    )


@pytest.mark.soak
@pytest.mark.timeout(900)
@pytest.mark.parametrize("kind", [*KINDS, "step", "corrupt"])
def test_a_killed_chaos_test_is_undone(shop: Cluster, tmp_path: Path, kind: str) -> None:
    (tmp_path / "memory.py").write_text(WORKLOAD)
    target = "statefulset/db" if kind == "corrupt" else "deployment/api"
    words = ["chaos", "test", target, "--workload=memory.py", "--duration=60s", f"--kinds={kind}"]
    words += [STEP] if kind == "step" else []
    kill_and_heal(shop, tmp_path, words, "fault 1", changes_spec=kind in ("rolling-restart", "drain", "scale"))


@pytest.mark.soak
@pytest.mark.timeout(900)
@pytest.mark.parametrize("kind", ["lose-volume", "kill-operator", "upgrade-kubernetes"])
def test_a_killed_chaos_test_leaves_the_specs_of_what_it_cannot_undo(
    cluster_kubectl: str, tmp_path: Path, kind: str
) -> None:
    """Each needs a cluster of its own: one with replicated data, or with a version to upgrade to."""
    (tmp_path / "memory.py").write_text(WORKLOAD)
    target = "deployment/api" if kind == "upgrade-kubernetes" else "statefulset/db"
    words = ["chaos", "test", target, "--workload=memory.py", "--duration=60s", f"--kinds={kind}"]
    words += ["--operator=deployment/api"] if kind == "kill-operator" else []
    with open_shop(cluster_kubectl, kubernetes_version="1.35") as cluster:
        cluster.kubectl("scale", "statefulset/db", "--replicas=3")
        kill_and_heal(cluster, tmp_path, words, "fault 1", changes_spec=kind == "upgrade-kubernetes")
